"""Flush many small files with a single wait for the disk."""

from __future__ import annotations

import functools
import os
import re
import sys
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any

from cloudgrpc.common.system.flushing import flush_each

if TYPE_CHECKING:
    from collections.abc import Sequence

MIN_FILES = 4

# The largest write backlog at which `syncfs` is used, since it also waits for large downloads and other programs'
# writes.
MAX_UNWRITTEN_KIB = 16 << 10

# Before this version, `syncfs` didn't report all errors.
MIN_LINUX_VERSION = (5, 17)

# Other file systems may ignore `syncfs`, as FUSE does.
SYNCFS_FILE_SYSTEMS = {b"ext4", b"xfs"}

MEMINFO = Path("/proc/meminfo")
MOUNTINFO = Path("/proc/self/mountinfo")


def flush_all(handles: Sequence[int]) -> None:
    """Flush files, which must be listed in the order they were opened. Raises: OSError.

    Where it's safe, a single `syncfs` flushes all the files. It only reports errors that occurred since the first file
    was opened. Otherwise, each file is flushed separately.
    """
    if try_syncfs(handles):
        return
    if sys.platform == "linux":
        with suppress(OSError):
            # Start writeback for all the files, so that they share a single journal commit.
            for handle in handles:
                os.posix_fadvise(handle, 0, 0, os.POSIX_FADV_DONTNEED)
    flush_each(handles)


def try_syncfs(handles: Sequence[int], max_unwritten_kib: int = MAX_UNWRITTEN_KIB) -> bool:
    """Flush all the files with a single `syncfs`, or do nothing and return False if that's unsafe or slow.

    `handles` must be in the order they were opened. `syncfs` flushes the whole file system, so it's only used if the
    machine has at most `max_unwritten_kib` waiting to be written.

    Raises: OSError.
    """
    if len(handles) < MIN_FILES or not _can_use_syncfs(handles, max_unwritten_kib):
        return False
    # This reports write errors on any file since the first one was opened.
    _syncfs(handles[0])
    # On ext4 without a journal, `syncfs` leaves the last blocks in the disk's cache, so flush that too.
    os.fsync(handles[0])
    return True


def _can_use_syncfs(handles: Sequence[int], max_unwritten_kib: int) -> bool:
    """Return whether a single `syncfs` would flush these files reliably and quickly.

    The files must all be on the same file system, which must support `syncfs`. The call also waits for other programs'
    writes, so the machine's unwritten data must not exceed `max_unwritten_kib`.
    """
    if sys.platform != "linux" or _find_libc() is None:
        return False
    device, *others = {os.fstat(handle).st_dev for handle in handles}
    try:
        unwritten_kib = sum(map(int, re.findall(rb"\n(?:Dirty|Writeback): +(\d+)", MEMINFO.read_bytes())))
        mount = re.search(
            rb"(?m)^\d+ \d+ %d:%d .* - (\S+)" % (os.major(device), os.minor(device)), MOUNTINFO.read_bytes()
        )
    except OSError:
        return False
    return not others and unwritten_kib <= max_unwritten_kib and mount is not None and mount[1] in SYNCFS_FILE_SYSTEMS


@functools.cache
def _find_libc() -> Any:
    """Return the C library if a reliable `syncfs` is available, otherwise None."""
    if sys.platform != "linux":
        return None
    try:
        import ctypes
    except ImportError:
        # Python can be built without ctypes.
        return None
    version = tuple(map(int, re.findall(r"\d+", os.uname().release)[:2]))
    libc = ctypes.CDLL(None, use_errno=True)
    return libc if version >= MIN_LINUX_VERSION and hasattr(libc, "syncfs") else None


def _syncfs(handle: int) -> None:
    import ctypes

    if _find_libc().syncfs(handle):
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
