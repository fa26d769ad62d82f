"""Check local files for transfers: whether they're readable, where a download may write, and which names are valid."""

from __future__ import annotations

import os
import stat
import sys
from contextlib import contextmanager
from socket import gethostname
from typing import TYPE_CHECKING

from blake3 import blake3

from cloudgrpc.base.text.reasons import describe_os_error
from cloudgrpc.client.transfers.disk_names import DiskFolder
from cloudgrpc.common.system import files
from cloudgrpc.core.files.paths import check_name
from cloudgrpc.core.transfers.chunking import CHUNK_BYTES
from cloudgrpc.errors import FileInUse, InvalidField, LocalFile, NameUnfit

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path


@contextmanager
def opened(path: Path) -> Iterator[int]:
    """Open a regular file for reading, and yield its descriptor. Raises: LocalFile."""
    try:
        handle = files.open_for_reading(path)
    except OSError as error:
        raise local_fault(error, path) from error
    try:
        check_regular(os.fstat(handle).st_mode, path)
        yield handle
    finally:
        os.close(handle)


def checksum_of(path: Path, on_read: Callable[[int], None] = lambda _: None) -> str:
    """Return a file's checksum in the server's format, "blake3:<hex>".

    `on_read` is called with the size of each read. Raises: LocalFile.
    """
    digest = blake3()
    with opened(path) as handle:
        try:
            while piece := os.read(handle, CHUNK_BYTES):
                digest.update(piece)
                on_read(len(piece))
        except OSError as error:
            raise local_fault(error, path) from error
    return f"blake3:{digest.hexdigest()}"


def has_content(path: Path, size: int, checksum: str, on_read: Callable[[int], None]) -> bool:
    """Return whether the file at `path` exists and has the given size and checksum.

    `on_read` is called with the size of each read. If the content differs, it's then called with the negated total to
    undo that progress.
    """
    read = 0

    def record_read(count: int) -> None:
        nonlocal read
        read += count
        on_read(count)

    try:
        if checksum and path.lstat().st_size == size and checksum_of(path, record_read) == checksum:
            return True
    except OSError, LocalFile:
        # The transfer that follows will report the reason.
        pass
    on_read(-read)
    return False


def fingerprint(path: Path, state: os.stat_result, folder_id: str, name: str) -> str:
    """Return a key that identifies an unfinished upload across restarts.

    The key depends on the computer, the file, its size and modification time, and its remote destination.
    """
    facts = [gethostname(), str(path.absolute()), state.st_size, state.st_mtime_ns, state.st_ino, folder_id, name]
    return blake3("\0".join(map(str, facts)).encode(errors="surrogateescape")).hexdigest()


def destination(target: Path, name: str | None) -> Path:
    """Return the local path for a file that the gateway calls `name`, or `target` if `name` is None.

    Raises: LocalFile if the path can't be written to, InvalidField if `name` isn't a plain file name.
    """
    path = target
    if name is not None and target.is_dir():
        try:
            path = target / check_name(name, "filename")
        except InvalidField as error:
            # A name such as "../x" must not escape the folder that the user chose.
            reason = f"the gateway returned an invalid file name, {name!r}; specify an output name"
            raise InvalidField(field="filename", reason=reason) from error
        if name_problem := DiskFolder(target).find_name_error_or_clash(name):
            raise NameUnfit(path=name, reason=name_problem)
    elif sys.platform == "win32" and path.name:
        name_problem = DiskFolder(path.parent).fault(path.name)
        if name_problem:
            raise NameUnfit(path=path, reason=name_problem)
    _check_replaceable(path)
    return path


def check_local_name(path: Path, name: str) -> str:
    """Return the name unchanged. Raises: LocalFile if it isn't a valid name on the server."""
    if reason := find_name_error(name):
        raise LocalFile(path=path, reason=f"can't be uploaded; its name {reason}")
    return name


def find_name_error(name: str) -> str:
    """Return the reason the server can't store a name, such as "isn't valid UTF-8", or "" if it can."""
    try:
        name.encode()
        check_name(name, "name")
    except UnicodeEncodeError:
        return "isn't valid UTF-8"
    except InvalidField as error:
        return str(error.reason)
    return ""


def check_regular(mode: int, path: Path) -> None:
    """Check the `st_mode` of an `os.stat_result`. Raises: LocalFile if it isn't a regular file."""
    if not stat.S_ISREG(mode):
        raise LocalFile(path=path, reason="is a folder" if stat.S_ISDIR(mode) else "isn't a regular file")


def local_fault(error: OSError | ValueError, path: Path) -> LocalFile:
    """Convert an operating system error to a LocalFile error."""
    if files.is_in_use(error):
        return FileInUse(path=path)
    return LocalFile(path=path, reason=describe_os_error(error) if isinstance(error, OSError) else error)


def _check_replaceable(path: Path) -> None:
    """Refuse to replace a special file. Other programs would fail without /dev/null, for example.
    An ordinary symlink may be replaced, since that doesn't affect its target.
    Raises: LocalFile.
    """
    try:
        mode = os.lstat(path).st_mode
    except FileNotFoundError:
        return
    except (OSError, ValueError) as error:
        raise local_fault(error, path) from error
    if not files.is_replaceable(path):
        check_regular(mode, path)
