"""Store an unfinished download in a hidden partial file next to the target file.

    .NAME.<file ID, shortened>v<version>.part

The partial file is kept after an interruption, and the next download of the same version resumes from it. A process
locks the partial file while writing to it. If a second process downloads the same file at the same time, it uses a
different partial file.
"""

# ruff: noqa: PTH108 - paths are text here, because each Path object slows down a batch of small files

from __future__ import annotations

import os
import re
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import TYPE_CHECKING

from blake3 import blake3

from cloudgrpc.client.transfers.attributes import (
    restore,
)
from cloudgrpc.client.transfers.local_files import destination, local_fault
from cloudgrpc.common.system import files, flushing
from cloudgrpc.core.files.attributes import NO_ATTRIBUTES, FileAttributes
from cloudgrpc.core.transfers.chunking import CHUNK_BYTES

if TYPE_CHECKING:
    from collections.abc import Iterator
    from typing import BinaryIO

NAME = re.compile(r"\..*\.[0-9a-f]{8}(v\d+)?\.part\Z", re.DOTALL)
# The target's name is truncated to this length in the partial file's name, which could otherwise exceed the 255 bytes
# that file systems allow.
MAX_BYTES = 200

# 4 MiB writes use three times as much CPU time as writes of this size.
WRITE_BYTES = 1 << 20

# Renames a finished download to its final path, like `files.replace`. Commands pass one that keeps the old file.
Replace = Callable[[str | Path, Path], None]


class PartialFile:
    """An open partial file and the running hash of its content."""

    def __init__(self, path: str | Path, handle: int, *, is_resumable: bool) -> None:
        """Wrap an open file. `is_resumable` means a later process can find and resume it. Raises: OSError."""
        self.path = path
        self.is_resumable = is_resumable
        # The number of bytes written and hashed.
        self.size = 0
        # The number of bytes left by an earlier process that haven't been hashed yet.
        self.unread = os.fstat(handle).st_size
        self.handle = handle
        self._digest = blake3()
        # The executor's thread exits when this object is garbage-collected.
        self._hasher: ThreadPoolExecutor | None = None

    @property
    def checksum(self) -> str:
        """The checksum of the bytes hashed so far, as "blake3:<hex>"."""
        return f"blake3:{self._digest.hexdigest()}"

    def read_again(self, on_read: Callable[[int], None]) -> None:
        """Hash the bytes left by an earlier process.

        `on_read` is called with the size of each read. Raises: OSError.
        """
        while piece := os.read(self.handle, CHUNK_BYTES):
            self._digest.update(piece)
            self.size += len(piece)
            on_read(len(piece))
        self.unread = 0

    def write(self, piece: memoryview) -> None:
        """Append bytes and hash them. Raises: OSError."""
        if len(piece) <= WRITE_BYTES:
            self._digest.update(piece)
            self._append(piece)
            return
        self._hasher = self._hasher or ThreadPoolExecutor(1, thread_name_prefix="hash")
        # Hash the piece on another core while this thread writes it.
        hashing = self._hasher.submit(self._digest.update, piece)
        try:
            self._append(piece)
        finally:
            hashing.result()

    def _append(self, piece: memoryview) -> None:
        while piece:
            written = os.write(self.handle, piece[:WRITE_BYTES])
            self.size += written
            piece = piece[written:]

    def start_over(self) -> None:
        """Truncate the file and reset its hash. Raises: OSError."""
        os.ftruncate(self.handle, 0)
        os.lseek(self.handle, 0, os.SEEK_SET)
        self.size = 0
        self.unread = 0
        self._digest = blake3()

    def rename_to(
        self,
        target: Path,
        attributes: FileAttributes = NO_ATTRIBUTES,
        *,
        replace: Replace = files.replace,
    ) -> None:
        """Flush the file to disk, and rename it to `target`. Raises: OSError."""
        self.set_attributes(attributes)
        flushing.flush(self.handle)
        self.rename(target, replace)
        flushing.flush_folder(target.parent)

    def set_attributes(self, attributes: FileAttributes) -> None:
        restore(self.handle, attributes)

    def rename(self, target: Path, replace: Replace = files.replace) -> None:
        replace(self.path, target)


@contextmanager
def part_of(target: Path, file_id: str, version: int, *, is_private: bool = False) -> Iterator[PartialFile]:
    """Open or create a download's partial file, and keep it locked for the duration of the block.

    On exit, the file is kept if a later download can resume from it, and deleted if it's empty or has a random name.
    With `is_private`, a new partial file isn't readable by other users.

    Raises: LocalFile.
    """
    try:
        resumable_path = _make_partial_path(target, _make_version_label(file_id, version))
        path, handle = _open_locked(target, resumable_path, 0o600 if is_private else 0o666)
        is_resumable = path == resumable_path
        try:
            yield PartialFile(path, handle, is_resumable=is_resumable)
        finally:
            if not (is_resumable and os.fstat(handle).st_size) and files.is_same_file(path, handle):
                os.unlink(path)
            os.close(handle)
    except OSError as error:
        raise local_fault(error, target) from error


@contextmanager
def aside(target: Path, replace: Replace = files.replace) -> Iterator[BinaryIO]:
    """Yield a temporary file that replaces `target` if the block succeeds, and is deleted otherwise.

    Raises: LocalFile.
    """
    path = Path(_make_partial_path(target, _make_random_label()))
    try:
        with path.open("xb") as file:
            yield file
            file.flush()
            flushing.flush(file.fileno())
        replace(path, target)
        flushing.flush_folder(target.parent)
    except OSError as error:
        raise local_fault(error, target) from error
    finally:
        path.unlink(missing_ok=True)


def create_symlink(target: Path, attributes: FileAttributes, replace: Replace = files.replace) -> None:
    """Atomically create a symlink at `target`.

    The caller must already have checked where it points. Raises: LocalFile.
    """
    path = Path(_make_partial_path(destination(target, None), _make_random_label()))
    try:
        path.symlink_to(attributes.link_target)
        try:
            restore(path, attributes)
            replace(path, target)
        finally:
            path.unlink(missing_ok=True)
        flushing.flush_folder(target.parent)
    except OSError as error:
        raise local_fault(error, target) from error


def forget_others(target: Path, file_id: str) -> None:
    """Delete partial files for other versions of the same file, unless another download is using them."""
    start, end = Path(_make_partial_path(target, _make_version_label(file_id, "#"))).name.rsplit("#", 1)
    with suppress(OSError):
        names = [path.name for path in target.parent.iterdir()]
        for name in names:
            if name.startswith(start) and name.endswith(end) and name[len(start) : -len(end)].isdecimal():
                _delete_unused(target.with_name(name))


def make_partial_name(name: str, file_id: str, version: int) -> str:
    """Return the name of the partial file that `part_of` would resume for a target with this name."""
    return _make_partial_path(Path(name), _make_version_label(file_id, version))


def is_part(name: str) -> bool:
    """Return whether a file with this name is a partial file."""
    return NAME.match(name) is not None


def _open_locked(target: Path, resumable_path: str, mode: int) -> tuple[str, int]:
    """Open and lock the partial file `resumable_path`, falling back to a new file with a random name.

    Return its path and descriptor. Raises: OSError.
    """
    if (handle := files.open_locked(resumable_path, mode)) is not None:
        return resumable_path, handle
    path = _make_partial_path(target, _make_random_label())
    return path, files.create(path, mode)


def _delete_unused(path: Path) -> None:
    """Delete a partial file, unless another download holds its lock. Raises: OSError."""
    if (handle := files.open_locked(str(path), 0o600)) is not None:
        try:
            path.unlink()
        finally:
            os.close(handle)


def _make_version_label(file_id: str, version: object) -> str:
    # Like the name, the ID comes from the gateway, so it must not be able to escape the folder.
    return f"{''.join(filter(str.isalnum, file_id[:8]))}v{version}"


def _make_random_label() -> str:
    return os.urandom(4).hex()


def _make_partial_path(target: Path, label: str) -> str:
    name = target.name
    short = os.fsencode(name)[:MAX_BYTES].decode(errors="ignore")
    return f"{str(target).removesuffix(name)}.{short}.{label}.part"
