"""Compare the chunks in the metadata with the files that nodes really have."""

from __future__ import annotations

from dataclasses import dataclass, field
from enum import StrEnum
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Mapping, Set

GOOD = "good"


class Level(StrEnum):
    PROGRESS = "progress"
    NOTE = "note"
    # Repair creates the missing copies.
    MISSING = "missing"
    LOST = "lost"
    # The metadata contradicts itself.
    WRONG = "wrong"


@dataclass(frozen=True)
class Known:
    """A chunk as the metadata describes it.

    `is_needed` says that a file uses the chunk. `copies` has the state of each copy by node ID.
    """

    is_needed: bool
    copies: dict[str, str] = field(default_factory=dict)


@dataclass(frozen=True)
class IdRange:
    """The metadata of all chunks in a range of IDs. `last` is the last ID of the range, or "" if it has no end."""

    last: str
    chunks: Mapping[str, Known]
    # These are the chunks of running uploads, which may be on any node.
    on_the_way: Set[str]
    # Each pair is a chunk and a node with a file that is not recorded as a copy, and will be deleted.
    doomed: Set[tuple[str, str]]


@dataclass(frozen=True)
class Disagreement:
    level: Level
    chunk_id: str
    message: str


def short_chunks(
    id_range: IdRange, files: Mapping[str, Set[str]], wanted: int, elsewhere: Set[str] = frozenset()
) -> list[Disagreement]:
    """Return the chunks that need more good copies.

    `files` has the chunk IDs in this range that each reachable node stores. `wanted` is the number of good copies that
    a chunk should have. Only other gateways can read the nodes in `elsewhere`, so their copies count unchecked.
    """
    found = [
        _of_chunk(chunk_id, known, files, wanted, elsewhere)
        for chunk_id, known in id_range.chunks.items()
        if known.is_needed
    ]
    return [one for one in found if one is not None]


def unknown_files(id_range: IdRange, files: Mapping[str, Set[str]]) -> list[Disagreement]:
    """Return the files that nodes have but the metadata does not know.

    `files` has the chunk IDs in this range that each node stores. The chunks of running uploads (`on_the_way`) are left
    out, and so are the files that already wait for their deletion (`doomed`). The rest is only a note, because garbage
    collection removes it.
    """
    nobody = Known(is_needed=False)
    return [
        Disagreement(Level.NOTE, chunk_id, f"unreferenced file on {node_id}: garbage collection will remove it")
        for node_id, ids in files.items()
        for chunk_id in sorted(ids - id_range.on_the_way)
        if node_id not in id_range.chunks.get(chunk_id, nobody).copies and (chunk_id, node_id) not in id_range.doomed
    ]


def _of_chunk(
    chunk_id: str, known: Known, files: Mapping[str, Set[str]], wanted: int, elsewhere: Set[str]
) -> Disagreement | None:
    """Compare the good copies that the metadata records for a chunk with the files. Return None if all is well.

    `files` has the chunk IDs of each node that was listed. The nodes in `elsewhere` were not listed, but their copies
    count as present.
    """
    present = []
    absent = []
    unreachable = []
    for node_id, state in known.copies.items():
        if state != GOOD:
            continue
        if node_id in files:
            if chunk_id in files[node_id]:
                present.append(node_id)
            else:
                absent.append(node_id)
        elif node_id in elsewhere:
            present.append(node_id)
        else:
            unreachable.append(node_id)

    if len(present) >= wanted and not absent:
        return None
    words = [f"{len(present)} of {wanted} copies"]
    words += [f"missing from {node_id}" for node_id in absent]
    words += [f"{node_id} is unreachable" for node_id in unreachable]
    # A copy on an unreachable node may still exist, so the chunk does not count as lost.
    level = Level.MISSING if present or unreachable else Level.LOST
    return Disagreement(level, chunk_id, ", ".join(words))
