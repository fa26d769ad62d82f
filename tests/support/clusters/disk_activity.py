"""Monitor an idle server's disk activity: SQLite commits, and every file that a node opens."""

from __future__ import annotations

import ctypes
import os
import struct
from contextlib import suppress
from typing import TYPE_CHECKING

from cloudgrpc.common.trust import sealed_recovery_kit
from cloudgrpc.core.replication.scrub import PROOFS_FOR_FULL_SHARE
from support.faults.backdating import execute

if TYPE_CHECKING:
    from support.clusters.cluster import LocalCluster

IN_OPEN = 0x20
IN_DELETE = 0x200
INOTIFY_EVENT = struct.Struct("iIII")

# A node reads these every few seconds or minutes to detect a dead file system, so they stay in the kernel's cache.
ALWAYS_CACHED = {"identity.json", sealed_recovery_kit.FILE_NAME, "quarantine", "ff"}

DISK_TASKS = ("clock check", "backups", "change log", "backup copies", "inventories", "scrub", "proofs")


class DiskActivityMonitor:
    """Use inotify to detect which of the nodes' files and folders are opened or deleted."""

    def __init__(self, cluster: LocalCluster) -> None:
        libc = ctypes.CDLL(None)
        self._descriptor = libc.inotify_init1(os.O_NONBLOCK)
        for node_id in cluster.online():
            for folder, _, _ in os.walk(cluster.node_folder(node_id)):
                assert libc.inotify_add_watch(self._descriptor, os.fsencode(folder), IN_OPEN | IN_DELETE) > 0
        self.touched()

    def touched(self) -> set[str]:
        """Return the names of the files and folders that were opened or deleted since the last call."""
        events = b""
        with suppress(BlockingIOError):
            while True:
                events += os.read(self._descriptor, 1 << 20)
        names = set()
        end = 0
        while end < len(events):
            *_, length = INOTIFY_EVENT.unpack_from(events, end)
            end += INOTIFY_EVENT.size + length
            names.add(events[end - length : end].rstrip(b"\0").decode())
        # An event without a name refers to the watched folder itself. Its parent reports the same event by name.
        return names - ALWAYS_CACHED - {""}

    def close(self) -> None:
        os.close(self._descriptor)


def count_commits(cluster: LocalCluster) -> int:
    """Return SQLite's own count of write transactions. Each one flushes the disk once."""
    index_header = (cluster.data / "metadata.sqlite3-shm").read_bytes()
    return int(struct.unpack_from("I", index_header, offset=8)[0])


def advance_and_maintain(cluster: LocalCluster, seconds: float) -> None:
    """Advance the clock in one step, and wait for the disk maintenance that becomes due."""
    cluster.advance(seconds)
    cluster.run_round(*DISK_TASKS)


def age_by_one_week(cluster: LocalCluster) -> None:
    """Age a new cluster by a week, so that its nodes are fully trusted and their first scrub has started."""
    cluster.run_round(*DISK_TASKS)
    advance_and_maintain(cluster, 7 * 86_400)
    advance_and_maintain(cluster, 400)
    execute(cluster, f"UPDATE node SET proofs = {PROOFS_FOR_FULL_SHARE}")
    for _ in range(4):
        advance_and_maintain(cluster, 400)
