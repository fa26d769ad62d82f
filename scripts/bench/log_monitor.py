"""Monitor the change log's lag, and the backup traffic that a node receives, from outside the gateway."""

from __future__ import annotations

import threading
import time
from contextlib import contextmanager, suppress
from typing import TYPE_CHECKING

from cloudgrpc.core.backups.node_backups import is_piece

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from support.clusters.cluster import LocalCluster

SAMPLE_INTERVAL_S = 0.25

LOG_STATE_QUERY = "SELECT position_at, EXISTS (SELECT 1 FROM change_mark WHERE is_urgent) FROM change_log"
FINISHED_BACKUP_QUERY = (
    "SELECT 1 FROM node_backup, change_log WHERE number IS NOT NULL AND log_start = chain_start AND position <> ''"
)


class BackupByteCounter:
    """Adds up the sizes of the backup pieces that appear in a node's folder.

    Merging deletes pieces, so `scan` must be called frequently.
    """

    def __init__(self, node_folder: Path) -> None:
        self._folder = node_folder / "ff"
        self._sizes: dict[str, int] = {}
        self._earlier_bytes = 0
        self._earlier_bytes = self.scan()

    def scan(self) -> int:
        """Scan the folder and return the bytes received since this object was created."""
        for path in self._folder.glob("*"):
            if is_piece(path.name):
                with suppress(FileNotFoundError):
                    self._sizes[path.name] = path.stat().st_size
        return sum(self._sizes.values()) - self._earlier_bytes


@contextmanager
def watching(cluster: LocalCluster, node_folder: Path) -> Iterator[dict[str, float]]:
    """Yield a dict with the maximum age of an unsent change and the log traffic, complete after the block."""
    cluster.wait(lambda: cluster.rows(FINISHED_BACKUP_QUERY), 120, "the first backup")
    figures = {"log_lag_s": 0.0}
    received = BackupByteCounter(node_folder)
    has_ended = threading.Event()
    began_s = time.time()

    def watch() -> None:
        current_at_s = began_s
        with cluster.polling():
            while not has_ended.wait(SAMPLE_INTERVAL_S):
                ((position_at, has_unsent),) = cluster.rows(LOG_STATE_QUERY)
                current_at_s = max(current_at_s, position_at / 1e6) if has_unsent else time.time()
                figures["log_lag_s"] = max(figures["log_lag_s"], time.time() - current_at_s)
                received.scan()

    thread = threading.Thread(target=watch)
    thread.start()
    try:
        yield figures
    finally:
        has_ended.set()
        thread.join()
    figures["log_kb_s"] = received.scan() / 1000 / (time.time() - began_s)
