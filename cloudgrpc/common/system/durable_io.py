"""Read and write files on a node's disk, making sure that writes survive a power failure.

The steps are: write a temporary file, flush it, rename it, and flush the folder. Only then can the file be reported as
stored.
"""

from __future__ import annotations

import contextlib
import errno
import fcntl
import os
import threading
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Protocol, TypeVar

from cloudgrpc.common.system.buffers import LargeBuffer
from cloudgrpc.common.system.flushing import flush, flush_folder
from cloudgrpc.common.system.shared_flush import try_syncfs

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence
    from pathlib import Path

T = TypeVar("T")

# Errors that mean the disk or the user's disk quota is full, rather than that the disk is broken.
FULL_ERRNOS = frozenset({errno.ENOSPC, errno.EDQUOT})

# A new chunk may need a subfolder as well as its file.
MIN_FREE_INODES = 2

# Files in this size range bypass the kernel's page cache, because chunks are mostly written and rarely read twice in a
# row. Measured on a virtual machine, in CPU-seconds per GiB: writing takes 0.4 with direct I/O and 0.5 to 3.7 through
# the cache; reading takes 0.25 with direct I/O and 1.5 through the cache.
MIN_DIRECT_BYTES = 256 << 10
MAX_DIRECT_BYTES = 5 << 20
BLOCK_BYTES = 4096

# Files only share one flush (`syncfs`) if the machine has at most this much data waiting to be written. Kept low
# because that flush also waits for other programs' writes, and the gateway is waiting for it.
MAX_UNWRITTEN_KIB = 4 << 10


class FileImage(LargeBuffer):
    """A buffer for a file's content, with space at the start for its header so that `DiskOperations.write` can avoid a
    copy.
    """

    head_bytes = 0
    content_bytes = 0

    def content(self, head_bytes: int, content_bytes: int) -> memoryview:
        """Reserve `head_bytes` for the header, and return the area after it for the caller to fill."""
        self.head_bytes = head_bytes
        self.content_bytes = content_bytes
        return memoryview(self)[head_bytes : head_bytes + content_bytes]


class WorkRunner(Protocol):
    def __call__(self, work: Callable[[T], None], items: Sequence[T]) -> None: ...


class DiskOperations:
    """The system calls made on a node's disk, each wrapped in a method so that tests can replace them."""

    def create(self, path: Path) -> int:
        """Create a file that only its owner can access, and return its descriptor. It must not already exist."""
        return os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, 0o600)

    def write(self, descriptor: int, pieces: Sequence[bytes | memoryview]) -> None:
        """Write the pieces to a new file, in order. Large chunks skip the page cache, which saves CPU time."""
        length = sum(map(len, pieces))
        if MIN_DIRECT_BYTES <= length <= MAX_DIRECT_BYTES and _use_direct_io(descriptor):
            with _fall_back_to_buffered(descriptor):
                _write_directly(descriptor, pieces, length)
                return
            # Only reached if direct I/O was rejected. That attempt may have written part of the file.
            os.ftruncate(descriptor, 0)
        _write_all(descriptor, [memoryview(piece) for piece in pieces if piece])

    def fdatasync(self, descriptor: int) -> None:
        """Wait until the file's data and length are on disk."""
        flush(descriptor, with_times=False)

    def flush_together(self, descriptors: Sequence[int]) -> bool:
        """Sync all these files, like `fdatasync`, in one flush. Return False if each needs its own flush."""
        return try_syncfs(descriptors, MAX_UNWRITTEN_KIB)

    def close(self, descriptor: int) -> None:
        os.close(descriptor)

    def rename(self, source: Path, target: Path) -> None:
        os.rename(source, target)  # noqa: PTH104 - Path would parse the target again

    def fsync_folder(self, folder: Path) -> None:
        """Wait until the folder's directory entries are on disk."""
        flush_folder(folder)

    def unlink(self, path: Path) -> None:
        path.unlink()

    def make_folder(self, folder: Path) -> None:
        folder.mkdir(mode=0o700)

    def read(self, path: Path, head_bytes: int) -> tuple[bytes, bytes | memoryview]:
        """Return the first `head_bytes` bytes of the file, and the rest.

        The rest may be in a buffer that this thread reuses for the next file.
        """
        descriptor = os.open(path, os.O_RDONLY | os.O_CLOEXEC)
        try:
            length = os.fstat(descriptor).st_size
            if MIN_DIRECT_BYTES <= length <= MAX_DIRECT_BYTES and _use_direct_io(descriptor):
                with _fall_back_to_buffered(descriptor):
                    return _read_directly(descriptor, head_bytes, length)
            # Direct I/O saves CPU time, but isn't used at this size or was rejected by the file system.
            return _read_exactly(descriptor, head_bytes), _read_exactly(descriptor, max(length - head_bytes, 0))
        finally:
            os.close(descriptor)

    def open_lock(self, path: Path) -> int:
        """Open the lock file, creating it if necessary, and return its descriptor."""
        return os.open(path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)

    def is_read_only(self, folder: Path) -> bool:
        """Return whether the folder's file system is read-only. Linux remounts a failing disk read-only."""
        return bool(os.statvfs(folder).f_flag & os.ST_RDONLY)

    def free_bytes(self, folder: Path) -> int:
        """Return the free space available to non-root users."""
        volume = os.statvfs(folder)
        return volume.f_bavail * volume.f_frsize


def lacks_inodes(folder: Path) -> bool:
    """Return whether the folder's file system can't create more files. One without a fixed number reports none."""
    volume = os.statvfs(folder)
    return volume.f_files > 0 and volume.f_favail < MIN_FREE_INODES


@dataclass(frozen=True)
class NewFile:
    """A file to be written at the temporary path `temp_path` and then renamed to `target`."""

    temp_path: Path
    target: Path
    pieces: Sequence[bytes | memoryview]


def write_durably(disk: DiskOperations, file: NewFile) -> None:
    """Write a file atomically: after a power failure, `target` has all of the new content or none of it.

    Raises: OSError, in which case neither `temp_path` nor a new `target` is left behind.
    """
    (failure,) = write_together(disk, [file])
    if failure is not None:
        raise failure


def run_sequentially[T](work: Callable[[T], None], items: Sequence[T]) -> None:
    for item in items:
        work(item)


def write_together(
    disk: DiskOperations, files: Sequence[NewFile], run_all: WorkRunner = run_sequentially
) -> list[OSError | None]:
    """Write several files like `write_durably`, and return None or an error for each.

    `run_all(work, items)` runs `work` for each item and returns when they're all done. Each step must finish for all
    files before the next step starts.

    The files share a single flush if the file system allows it. Otherwise, they're flushed concurrently: on a busy
    disk, 48 files of 4 KiB took 12 ms each when flushed sequentially, and 5 ms each with eight concurrent flushes.
    """
    writes = [_PendingWrite(disk, file) for file in files]
    # Only the flushes wait for the disk. In the other steps, multiple threads would just block each other.
    run_sequentially(partial(_PendingWrite.attempt, step=_PendingWrite.write), writes)
    if not _flush_together(disk, writes):
        run_all(partial(_PendingWrite.attempt, step=_PendingWrite.flush), writes)
    run_sequentially(partial(_PendingWrite.attempt, step=_PendingWrite.rename), writes)
    # A rename only survives a power failure once its folder has been flushed.
    writes_by_folder: dict[Path, list[_PendingWrite]] = {}
    for pending in writes:
        if pending.failure is None:
            writes_by_folder.setdefault(pending.file.target.parent, []).append(pending)
    run_all(partial(_flush_folder, disk), list(writes_by_folder.items()))
    return [pending.failure for pending in writes]


def _flush_together(disk: DiskOperations, writes: Sequence[_PendingWrite]) -> bool:
    """Try to sync all files in one flush, and return whether that handled them. If it fails, they all fail."""
    try:
        return disk.flush_together([pending.descriptor for pending in writes if pending.descriptor is not None])
    except OSError as error:
        for pending in writes:
            pending.fail(pending.failure or error)
        # Don't retry file by file: after a failed flush, the kernel may wrongly report success.
        return True


def _flush_folder(disk: DiskOperations, folder_and_writes: tuple[Path, Sequence[_PendingWrite]]) -> None:
    """Flush a folder. If that fails, mark every file that was written to it as failed."""
    path, writes = folder_and_writes
    try:
        disk.fsync_folder(path)
    except OSError as error:
        for pending in writes:
            pending.fail(error)


class _PendingWrite:
    """The state of a file write in progress."""

    def __init__(self, disk: DiskOperations, file: NewFile) -> None:
        self.file = file
        self.failure: OSError | None = None
        self._disk = disk
        self.descriptor: int | None = None
        self._path = file.temp_path

    def attempt(self, step: Callable[[_PendingWrite], None]) -> None:
        """Run a step unless an earlier one failed. Record its error, so that the other files can continue."""
        if self.failure is None:
            try:
                step(self)
            except OSError as error:
                self.fail(error)

    def write(self) -> None:
        self.descriptor = self._disk.create(self._path)
        self._disk.write(self.descriptor, self.file.pieces)

    def flush(self) -> None:
        if self.descriptor is not None:
            self._disk.fdatasync(self.descriptor)

    def rename(self) -> None:
        self._close()
        self._disk.rename(self._path, self.file.target)
        self._path = self.file.target

    def fail(self, error: OSError) -> None:
        """Record the failure and delete the file.

        After a failed flush, the kernel may report success for the next one. An unflushed file must not be left behind,
        or it would later count as stored.
        """
        self.failure = error
        for cleanup in (self._close, lambda: self._disk.unlink(self._path)):
            with contextlib.suppress(OSError):
                cleanup()

    def _close(self) -> None:
        if self.descriptor is not None:
            descriptor = self.descriptor
            self.descriptor = None
            self._disk.close(descriptor)


def _read_exactly(descriptor: int, length: int) -> bytes:
    """Read `length` bytes, or fewer if the end of the file is reached."""
    data = os.read(descriptor, length) if length else b""
    if len(data) == length or not data:
        return data
    pieces = [data]
    missing = length - len(data)
    while missing:
        data = os.read(descriptor, missing)
        if not data:
            break
        pieces.append(data)
        missing -= len(data)
    return b"".join(pieces)


def _use_direct_io(descriptor: int) -> bool:
    """Enable direct I/O, which bypasses the page cache, and return whether the file system allows it."""
    if not hasattr(os, "O_DIRECT"):
        return False
    try:
        fcntl.fcntl(descriptor, fcntl.F_SETFL, os.O_DIRECT)
    except OSError:
        return False
    return True


@contextlib.contextmanager
def _fall_back_to_buffered(descriptor: int) -> Iterator[None]:
    """If direct I/O fails with EINVAL, suppress the error and rewind the file for buffered I/O.

    Before Linux 6.10, CIFS accepts the O_DIRECT flag but then fails every read and write with EINVAL.
    """
    try:
        yield
    except OSError as error:
        if error.errno != errno.EINVAL:
            raise
        fcntl.fcntl(descriptor, fcntl.F_SETFL, 0)  # Clears O_DIRECT.
        os.lseek(descriptor, 0, os.SEEK_SET)


def _write_all(descriptor: int, remaining: list[memoryview]) -> None:
    """Write all the buffers in `remaining`, continuing after partial writes. This empties the list."""
    while remaining:
        written = os.writev(descriptor, remaining)
        while remaining and written >= len(remaining[0]):
            written -= len(remaining.pop(0))
        if written:
            remaining[0] = remaining[0][written:]


def _round_up_to_block(length: int) -> int:
    return (length + BLOCK_BYTES - 1) // BLOCK_BYTES * BLOCK_BYTES


def _write_directly(descriptor: int, pieces: Sequence[bytes | memoryview], length: int) -> None:
    """Write whole blocks, as direct I/O requires, then truncate the file to its real length."""
    image = memoryview(pieces[-1]).obj
    if isinstance(image, FileImage) and list(map(len, pieces)) == [image.head_bytes, image.content_bytes]:
        # The pieces are a header and content. A `FileImage` is an aligned buffer that already has the content in
        # place, so only the header needs copying.
        memory = memoryview(image)
        pieces = pieces[:1]
    else:
        # Direct I/O needs aligned memory, so copy every piece into this thread's aligned buffer.
        memory = memoryview(_thread_buffer.memory)
    offset = 0
    for piece in pieces:
        memory[offset : offset + len(piece)] = piece
        offset += len(piece)
    _write_all(descriptor, [memory[: _round_up_to_block(length)]])
    os.ftruncate(descriptor, length)


def _read_directly(descriptor: int, head_bytes: int, file_bytes: int) -> tuple[bytes, memoryview]:
    """Read a file in whole blocks, as direct I/O requires, and return its header and the rest.

    The rest is a view into this thread's buffer, and is only valid until the thread's next direct read or write.
    """
    # Only use as much of the buffer as the file needs. The kernel would fill the rest with zeros, which took 2.5% of
    # the nodes' CPU time during a download.
    memory = memoryview(_thread_buffer.memory)[: _round_up_to_block(file_bytes)]
    total_bytes = 0
    # A direct read returns an incomplete block only at the end of the file.
    while read_bytes := os.preadv(descriptor, [memory[total_bytes:]], total_bytes):
        total_bytes += read_bytes
        if total_bytes % BLOCK_BYTES:
            break
    return bytes(memory[:head_bytes]), memory[head_bytes:total_bytes]


class _AlignedBuffer(threading.local):
    """A thread-local aligned buffer for direct I/O."""

    def __init__(self) -> None:
        self.memory = LargeBuffer(MAX_DIRECT_BYTES)


_thread_buffer = _AlignedBuffer()
