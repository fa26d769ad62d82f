"""Flush files and folder entries to disk so that they survive a power failure. These functions raise OSError."""

from __future__ import annotations

import errno
import os
import sys
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Sequence
    from pathlib import Path

# Errors meaning that a file system, such as a network share, doesn't support this kind of flush. Any other error means
# that data may be lost.
UNSUPPORTED_ERRNOS = frozenset({errno.ENOTSUP, errno.EOPNOTSUPP, errno.ENOTTY, errno.EINVAL, errno.ENOSYS})


def flush(descriptor: int, *, with_times: bool = True) -> None:
    """Flush a file's contents and size. Skipping its timestamps is faster on Linux."""
    if _flush_disk_cache(descriptor):
        return
    if sys.platform == "linux" and not with_times:
        os.fdatasync(descriptor)
    else:
        os.fsync(descriptor)


def flush_each(descriptors: Sequence[int]) -> None:
    for descriptor in descriptors:
        os.fsync(descriptor)
    # Flushing a disk's cache is slow, but a single flush covers every file that fsync has sent to that disk.
    for descriptor in {os.fstat(fd).st_dev: fd for fd in descriptors}.values():
        _flush_disk_cache(descriptor)


def flush_folder(folder: Path) -> None:
    """Flush a folder's entries, if the system supports it.

    Creating, renaming or deleting a file is only durable after this call. Windows and some network file systems can't
    flush a folder, which isn't treated as an error.
    """
    if sys.platform == "win32":
        return
    descriptor = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    try:
        flush(descriptor)
    except OSError as error:
        if error.errno not in UNSUPPORTED_ERRNOS:
            raise
    finally:
        os.close(descriptor)


def _flush_disk_cache(descriptor: int) -> bool:
    """On macOS, flush a file and the disk's cache, which fsync skips there. Return whether it was flushed."""
    if sys.platform != "darwin":
        return False
    import fcntl

    try:
        fcntl.fcntl(descriptor, fcntl.F_FULLFSYNC)
    except OSError as error:
        if error.errno not in UNSUPPORTED_ERRNOS:
            raise
        return False
    return True
