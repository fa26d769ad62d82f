"""Steps in which an honest node goes offline or loses its disk. Only one node is affected at a time."""

from __future__ import annotations

import shutil
from contextlib import suppress
from typing import TYPE_CHECKING

from drive_model.drive import NODE_IDS
from drive_model.history import step
from drive_model.model import HOUR_S

if TYPE_CHECKING:
    from drive_model.drive import Drive
    from drive_model.history import ModelHistory

REPAIR_DELAY_S = 300
PROOF_S = HOUR_S


@step(0, focused=0.3)
def sleep(history: ModelHistory) -> None:
    history.skip_unless(len(history.drive.running_nodes) == len(NODE_IDS))
    _switch_off(history, history.pick(NODE_IDS))


@step(2, focused=2)
def start_node(history: ModelHistory) -> None:
    _switch_on(history, history.pick([box for box in NODE_IDS if box not in history.drive.running_nodes]))


@step(0, focused=0.3)
def stop_node_for_two_nights(history: ModelHistory) -> None:
    history.skip_unless(len(history.drive.running_nodes) == len(NODE_IDS))
    box = history.pick(NODE_IDS)
    for _ in range(2):
        _switch_off(history, box)
        _switch_on(history, box)


@step(0, focused=0.3)
def lose_disk(history: ModelHistory) -> None:
    """Corrupt a node's disk until the node is distrusted, then replace the disk."""
    drive = history.drive
    history.skip_unless(len(drive.running_nodes) == len(NODE_IDS))
    box = history.pick(NODE_IDS)
    history.say(f"the disk of {box} rots, and is replaced some hours later")
    _await_repair(drive)
    history.invariants.record_outage(f"disk {history.serial()}")
    history.memory.pop("backup", None)
    for path in drive.cluster.chunk_files_and_pieces(box).values():
        # The node is running, so it may have deleted the file since it was listed.
        with suppress(FileNotFoundError), path.open("r+b") as file:
            file.write(bytes(path.stat().st_size))
    for _ in range(3):
        history.pass_time(PROOF_S)
    _kill_and_await_offline(drive, box)
    shutil.rmtree(drive.cluster.node_folder(box))
    drive.start_nodes(box)
    history.pass_time(REPAIR_DELAY_S)
    _await_repair(drive)
    history.check_after_time()


def _switch_off(history: ModelHistory, box: str) -> None:
    history.say(f"{box} is switched off, and 8 hours pass")
    history.invariants.record_outage(box)
    _kill_and_await_offline(history.drive, box)
    history.invariants.check_uploads()
    history.pass_time(8 * HOUR_S)
    _await_repair(history.drive)
    history.check_after_time()


def _switch_on(history: ModelHistory, box: str) -> None:
    history.say(f"{box} is switched on, and 16 hours pass")
    history.invariants.record_outage(box)
    history.drive.start_nodes(box)
    history.pass_time(16 * HOUR_S)
    _await_repair(history.drive)
    history.check_after_time()


def _kill_and_await_offline(drive: Drive, box: str) -> None:
    drive.cluster.kill(box)
    drive.eventually(lambda: drive.list_nodes()[box].status == "offline", f"{box} counts as offline")


def _await_repair(drive: Drive) -> None:
    """Wait until every chunk has all its copies.

    Poll the status first, which is cheap but may lag. Then run the check that reads the nodes' own chunk lists.
    """

    def is_repaired() -> bool:
        if drive.call_as_admin("GetSystemStatus").chunks.missing:
            return False
        summary = drive.call_as_admin("CheckCluster")[-1].summary
        return not summary.missing and not summary.wrong

    drive.eventually(is_repaired, "every chunk has all its copies")
