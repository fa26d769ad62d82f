"""Wait once for the disk until many small files are on it."""

from __future__ import annotations

import functools
import os
import re
import sys
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Sequence

LEAST_FILES = 16
MOST_UNWRITTEN_KIB = 16 << 10  # `syncfs` also waits for large downloads, and for what other programs have written
OLDEST_LINUX = (5, 17)  # before, `syncfs` did not report every failure
FILE_SYSTEMS = {b"ext4", b"xfs"}  # others may ignore `syncfs`, as FUSE does
MEMORY, MOUNTS = Path("/proc/meminfo"), Path("/proc/self/mountinfo")


def flush_all(handles: Sequence[int]) -> None:
    """Flush files, which must be given in the order in which they were opened. Raises: OSError."""
    if len(handles) >= LEAST_FILES and _suits_syncfs(handles):
        _syncfs(handles[0])  # reports the failures of all files since this one was opened
        os.fsync(handles[0])  # without a journal, ext4 leaves the last blocks in the disk's cache
        return
    if hasattr(os, "posix_fadvise"):
        with suppress(OSError):
            for handle in handles:  # this begins the writing, so that the files share one commit of the journal
                os.posix_fadvise(handle, 0, 0, os.POSIX_FADV_DONTNEED)
    for handle in handles:
        os.fsync(handle)


def _suits_syncfs(handles: Sequence[int]) -> bool:
    if not _has_syncfs():
        return False
    device, *others = {os.fstat(handle).st_dev for handle in handles}
    try:
        unwritten_kib = sum(map(int, re.findall(rb"\n(?:Dirty|Writeback): +(\d+)", MEMORY.read_bytes())))
        mount = re.search(rb"(?m)^\d+ \d+ %d:%d .* - (\S+)" % (os.major(device), os.minor(device)), MOUNTS.read_bytes())
    except OSError:
        return False
    return not others and unwritten_kib <= MOST_UNWRITTEN_KIB and mount is not None and mount[1] in FILE_SYSTEMS


@functools.cache
def _has_syncfs() -> bool:
    try:
        import ctypes
    except ImportError:  # Python can be built without it
        return False
    version = tuple(map(int, re.findall(r"\d+", os.uname().release)[:2]))
    return sys.platform == "linux" and version >= OLDEST_LINUX and hasattr(ctypes.CDLL(None), "syncfs")


def _syncfs(handle: int) -> None:
    import ctypes

    if ctypes.CDLL(None, use_errno=True).syncfs(handle):
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
