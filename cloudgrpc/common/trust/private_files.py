"""Read and write files that only their owner may access. Files are never left partially written."""

from __future__ import annotations

import contextlib
import os
import shlex
import stat
import sys
from typing import TYPE_CHECKING

from cloudgrpc.base.text.reasons import describe_os_error
from cloudgrpc.common.system import files, locks
from cloudgrpc.common.system.flushing import flush, flush_folder
from cloudgrpc.errors import LocalFile, SettingsWrong

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

LOCK_FILE = ".lock"


def read(path: Path, *, is_secret: bool = True) -> bytes | None:
    """Return the file's contents, or None if it doesn't exist.

    Raises: SettingsWrong if a secret is owned by or readable by another user; LocalFile.
    """
    try:
        with path.open("rb") as file:
            if is_secret:
                _check_permissions(
                    path,
                    os.fstat(file.fileno()),
                    f"other users can read this secret; to fix this, run: chmod 600 {shlex.quote(str(path))}",
                )
            return file.read()
    except FileNotFoundError, NotADirectoryError:
        return None
    except OSError as error:
        raise LocalFile(path=path, reason=describe_os_error(error)) from error


def write(path: Path, content: bytes) -> None:
    """Create or replace a file in an existing folder, and flush it so that it survives a power failure.

    Raises: LocalFile, in which case the file has either its old or its new contents, never a partial write.
    """
    try:
        files.write_private(path, [content])
        flush_folder(path.parent)
    except OSError as error:
        raise LocalFile(path=path, reason=describe_os_error(error)) from error


def write_new(path: Path, content: bytes, owner: tuple[int, int] | None = None) -> None:
    """Create a file like `write` does, but never overwrite an existing one.

    `owner` is the user ID and group ID to assign to the file.

    Raises: FileExistsError, LocalFile. In either case, no new file is left behind.
    """
    try:
        descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
    except FileExistsError:
        raise
    except OSError as error:
        raise LocalFile(path=path, reason=describe_os_error(error)) from error
    try:
        with os.fdopen(descriptor, "wb") as file:
            if owner and sys.platform != "win32":
                # The file system on a USB stick may not support file ownership.
                with contextlib.suppress(OSError):
                    os.fchown(descriptor, *owner)
            file.write(content)
            file.flush()
            flush(file.fileno())
        flush_folder(path.absolute().parent)
    except OSError as error:
        path.unlink(missing_ok=True)
        raise LocalFile(path=path, reason=describe_os_error(error)) from error


def rename(source: Path, target: Path) -> None:
    """Rename a file and flush the change to disk. Raises: LocalFile."""
    try:
        source.replace(target)
        flush_folder(target.parent)
    except OSError as error:
        raise LocalFile(path=source, reason=describe_os_error(error)) from error


def delete(path: Path) -> None:
    """Delete a file if it exists, and flush the change to disk. Raises: LocalFile."""
    try:
        path.unlink(missing_ok=True)
        flush_folder(path.parent)
    except OSError as error:
        raise LocalFile(path=path, reason=describe_os_error(error)) from error


def change_token(path: Path) -> tuple[int, int, int] | None:
    """Return a value that changes whenever the file changes, or None if the file doesn't exist."""
    try:
        file_stat = path.stat()
    except OSError:
        return None
    return file_stat.st_mtime_ns, file_stat.st_ino, file_stat.st_size


def make_folder(folder: Path) -> None:
    """Create the folder if it is missing, and check that only its owner can access it.

    Raises: SettingsWrong, LocalFile.
    """
    try:
        if not folder.is_dir():
            # With `parents=True`, mkdir applies the mode only to the last folder, so create the parent separately.
            folder.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
            folder.mkdir(mode=0o700, exist_ok=True)
            flush_folder(folder.parent)
    except OSError as error:
        raise LocalFile(path=folder, reason=describe_os_error(error)) from error
    check_folder(folder)


def check_folder(folder: Path) -> None:
    """Check that other users can't access the folder. A missing folder passes the check.

    Raises: SettingsWrong if other users can access it; LocalFile.
    """
    try:
        file_stat = folder.stat()
    except FileNotFoundError:
        return
    except OSError as error:
        raise LocalFile(path=folder, reason=describe_os_error(error)) from error
    command = shlex.join(["chmod", "700", str(folder)])
    _check_permissions(folder, file_stat, f"other users can access this secrets folder; to fix this, run: {command}")


@contextlib.contextmanager
def lock_folder(folder: Path) -> Iterator[None]:
    """Lock the folder while its files are being changed, creating the folder if necessary.

    A command may try to change the files at the same time as a running gateway or node.

    Raises: SettingsWrong, LocalFile.
    """
    make_folder(folder)
    with contextlib.ExitStack() as stack:
        try:
            stack.enter_context(locks.lock_file(folder / LOCK_FILE))
        except OSError as error:
            raise LocalFile(path=folder, reason=describe_os_error(error)) from error
        yield


def _check_permissions(path: Path, facts: os.stat_result, mode_message: str) -> None:
    """Raise SettingsWrong if the path is owned by another user, or has any group or other permissions.

    `mode_message` is the error message for the second case.
    """
    # Windows doesn't have file modes. A file there is as private as its folder.
    if sys.platform == "win32":
        return
    # Allow files owned by root, which can read and write everything anyway.
    if facts.st_uid not in {os.geteuid(), 0}:
        command = shlex.join(["chown", str(os.geteuid()), str(path)])
        raise SettingsWrong(faults=f"{path}: owned by another user; run this command as that user, or run: {command}")
    if stat.S_IMODE(facts.st_mode) & 0o077:
        raise SettingsWrong(faults=f"{path}: {mode_message}")
