"""Lock open files and folders against other processes (advisory locks).

A lock lasts until its descriptor is closed, even if the process is killed. On Unix, it's an flock(2) lock, which older
releases and systemd-tmpfiles also respect. Windows can't lock folders, and its locks are always exclusive.
"""

from __future__ import annotations

import os
import sys
from contextlib import contextmanager
from typing import TYPE_CHECKING

if sys.platform != "win32":
    import fcntl

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path


def acquire(descriptor: int, *, is_shared: bool = False, wait: bool = False) -> None:
    """Lock an open file or folder.

    Raises: BlockingIOError if another process has a conflicting lock and `wait` is False; another OSError if the file
    system doesn't support locks.
    """
    if sys.platform == "win32":
        # This library is slow to import, so it's only used on Windows. Elsewhere, locking takes a single call.
        from filelock import lock_descriptor

        if not lock_descriptor(descriptor, blocking=wait):
            raise BlockingIOError
    else:
        mode = fcntl.LOCK_SH if is_shared else fcntl.LOCK_EX
        fcntl.flock(descriptor, mode if wait else mode | fcntl.LOCK_NB)


def try_acquire(descriptor: int, *, is_shared: bool = False) -> bool:
    """Lock an open file or folder, or return False if another process has a conflicting lock. Raises: OSError."""
    try:
        acquire(descriptor, is_shared=is_shared)
    except BlockingIOError:
        return False
    return True


def is_locked(path: Path) -> bool:
    """Return whether a process has an exclusive lock on this file. An unreadable file counts as unlocked."""
    try:
        with path.open("rb") as file:
            return not try_acquire(file.fileno(), is_shared=True)
    except OSError:
        return False


@contextmanager
def lock_file(path: Path) -> Iterator[None]:
    """Wait for an exclusive lock on a dedicated lock file, and hold it during the block. Raises: OSError."""
    descriptor = os.open(path, os.O_RDWR | os.O_CREAT, 0o600)
    try:
        acquire(descriptor, wait=True)
        yield
    finally:
        os.close(descriptor)


@contextmanager
def lock_folder(folder: Path, *, is_shared: bool = False, wait: bool = False) -> Iterator[None]:
    """Hold a lock on the folder itself during the block. Raises as `acquire` does."""
    descriptor = os.open(folder, os.O_RDONLY)
    try:
        acquire(descriptor, is_shared=is_shared, wait=wait)
        yield
    finally:
        os.close(descriptor)
