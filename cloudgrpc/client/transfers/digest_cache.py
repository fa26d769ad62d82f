"""Remember the digests of a synced folder's files, so that the next sync need not read them again.

Size and modification time do not identify a content: files can swap names, and programs can set the time. So a digest
is bound to the inode and its change time, too, which no program can set. A lost or damaged cache costs only time.
"""

from __future__ import annotations

import os
import time
from typing import TYPE_CHECKING

from cloudgrpc.client.transfers.cache_file import CacheFile
from cloudgrpc.system import files

if TYPE_CHECKING:
    from pathlib import Path

# A second write within one tick of the file system's clock leaves no trace, so a file that young is not remembered.
TICK_NS = 20_000_000
# FAT and some network file systems have coarse times, and neither lasting inodes nor a change time of their own.
COARSE_NS = 10_000_000


def stamp_of(path: Path, state: os.stat_result, *, is_own_write: bool = False) -> str:
    """Return a text that changes whenever the file does, or "" if its state cannot promise that.

    `state` must be fresh. `is_own_write`: this process has just set the file's time, which any write would change.
    """
    changed_ns = files.changed_ns(path, state)
    is_young = abs(time.time_ns() - changed_ns) < TICK_NS
    if not changed_ns % COARSE_NS or (is_young and not is_own_write):
        return ""
    return f"{state.st_ino}:{state.st_size}:{state.st_mtime_ns}:{changed_ns}"


class DigestCache:
    """The digests of one local folder's files by their stamps. Safe to use from several threads."""

    def __init__(self, folder: Path) -> None:
        self._file = CacheFile("digests", os.fsencode(os.path.realpath(folder)), str)
        self._current: dict[str, str] = {}

    def get(self, stamp: str) -> str:
        """Return the digest of the file with this stamp, or "" if it is not known."""
        checksum = self._current.get(stamp) or self._file.content.get(stamp, "")
        self.put(stamp, checksum)
        return checksum

    def put(self, stamp: str, checksum: str) -> None:
        if stamp and checksum:
            self._current[stamp] = checksum

    def save(self) -> None:
        """Write the digests that were used or added, and forget the others."""
        self._file.save(self._current.copy())
