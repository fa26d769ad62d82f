"""Steps that damage pieces of the backups and the change log on the nodes, leaving a good copy of each piece.

A scrub repairs the damage, and a recovery that happens before the scrub loses nothing.
"""

from __future__ import annotations

import random
from contextlib import suppress
from typing import TYPE_CHECKING

from drive_model.drive import NODE_IDS
from drive_model.history import step
from drive_model.steps import backups

if TYPE_CHECKING:
    from drive_model.drive import Drive
    from drive_model.history import ModelHistory

# The ID prefixes for pieces of full backups and log segments.
PIECE_ID_PREFIXES = ("fffffffffffe", "fffffffffffb")


@step(0, focused=3)
def scrub_damaged_pieces(history: ModelHistory) -> None:
    drive = history.drive
    history.skip_unless(len(drive.running_nodes) == len(NODE_IDS))
    box = history.pick(NODE_IDS)
    history.say(f"bits flip in the backups and the change log on {box}, which is then scrubbed")
    damaged_ids = _flip_bits(history, [box])
    drive.call_as_admin("StartScrub", node_id=box)

    def is_repaired() -> bool:
        copies = _read_pieces(drive)
        # Only check pieces that all the other nodes still have. If one has deleted a piece, that piece was merged or
        # has expired, and needs no repair.
        needed = [
            copies[piece_id] for piece_id in damaged_ids if copies.get(piece_id, {}).keys() | {box} == set(NODE_IDS)
        ]
        return all(map(_is_intact_everywhere, needed))

    drive.eventually(is_repaired, f"{box} has a good copy of each damaged piece")
    history.check()


@step(0, focused=2)
def lose_server_with_damaged_pieces(history: ModelHistory) -> None:
    history.skip_unless(len(history.drive.running_nodes) == len(NODE_IDS))
    history.say("bits flip in the backups and the change log on all boxes")
    _flip_bits(history, list(NODE_IDS))
    backups.lose_server.take(history)


def _flip_bits(history: ModelHistory, boxes: list[str]) -> list[str]:
    """Damage one piece of every backup and log segment, on one of the given nodes. Return the piece IDs."""
    drive = history.drive
    drive.await_backup_and_log()
    history.invariants.record_outage(f"damage {history.serial()}")
    # The number of pieces depends on timing, so use a separate generator to avoid changing the history's later choices.
    rng = random.Random(history.dice.random())
    intact = {piece_id: copies for piece_id, copies in _read_pieces(drive).items() if _is_intact_everywhere(copies)}
    # The last four digits are the piece's position in its file.
    one_per_file = {piece_id[:-4]: piece_id for piece_id in rng.sample(sorted(intact), len(intact))}
    for piece_id in one_per_file.values():
        box = rng.choice(boxes)
        content = intact[piece_id][box]
        offset = rng.randrange(len(content))
        # The node is running, so it may have deleted the file since it was read.
        with suppress(FileNotFoundError), (drive.cluster.node_folder(box) / "ff" / piece_id).open("r+b") as file:
            file.seek(offset)
            file.write(bytes([content[offset] ^ 1 << rng.randrange(8)]))
    return list(one_per_file.values())


def _read_pieces(drive: Drive) -> dict[str, dict[str, bytes]]:
    """Return the content of every copy, by piece ID and node."""
    copies: dict[str, dict[str, bytes]] = {}
    for box in NODE_IDS:
        for chunk_id, path in drive.cluster.chunk_files_and_pieces(box).items():
            if chunk_id.startswith(PIECE_ID_PREFIXES):
                with suppress(FileNotFoundError):
                    content = path.read_bytes()
                    copies.setdefault(chunk_id, {})[box] = content
    return copies


def _is_intact_everywhere(copies: dict[str, bytes]) -> bool:
    return len(copies) == len(NODE_IDS) and len(set(copies.values())) == 1
