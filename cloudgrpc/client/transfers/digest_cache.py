"""Cache the digests of the files in a synced folder, so the next sync doesn't have to read them again.

Size and modification time aren't enough to identify content: files can swap names, and programs can set the
modification time. Each digest is therefore also tied to the inode and its change time (ctime), which no program can
set. A lost or corrupt cache only costs time.
"""

from __future__ import annotations

import os
import time
from typing import TYPE_CHECKING

from cloudgrpc.client.transfers.cache_file import CacheFile
from cloudgrpc.common.system import files

if TYPE_CHECKING:
    from pathlib import Path

# A second write within one tick of the file system clock can't be detected, so files changed this recently aren't
# cached.
TICK_NS = 20_000_000
# A change time that is a multiple of this suggests FAT or a network file system. Those can have coarse timestamps, no
# stable inodes and no separate change time, so the file isn't cached.
COARSE_NS = 10_000_000


def get_change_token(path: Path, state: os.stat_result, *, is_own_write: bool = False) -> str:
    """Return a token that changes whenever the file does, or "" if that can't be guaranteed.

    `state` must be up to date. `is_own_write`: this process has just set the file's modification time, so any later
    write would change it.
    """
    changed_ns = files.get_changed_ns(path, state)
    is_recent = abs(time.time_ns() - changed_ns) < TICK_NS
    if not changed_ns % COARSE_NS or (is_recent and not is_own_write):
        return ""
    return f"{state.st_ino}:{state.st_size}:{state.st_mtime_ns}:{changed_ns}"


class DigestCache:
    """The digests of the files in one local folder, keyed by change token. Thread-safe."""

    def __init__(self, folder: Path) -> None:
        self._file = CacheFile("digests", os.fsencode(os.path.realpath(folder)), str)
        self._current: dict[str, str] = {}

    def get(self, change_token: str) -> str:
        """Return the digest of the file with this change token, or "" if it isn't cached."""
        checksum = self._current.get(change_token) or self._file.content.get(change_token, "")
        self.put(change_token, checksum)
        return checksum

    def put(self, change_token: str, checksum: str) -> None:
        if change_token and checksum:
            self._current[change_token] = checksum

    def save(self) -> None:
        """Save the digests that were used or added, and discard the rest."""
        self._file.save(self._current.copy())
