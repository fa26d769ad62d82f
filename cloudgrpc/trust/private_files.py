"""Read and write files that only their owner may access. They are never left half written."""

from __future__ import annotations

import contextlib
import os
import stat
import sys
from typing import TYPE_CHECKING

from cloudgrpc.errors import LocalFile, SettingsWrong
from cloudgrpc.system import files
from cloudgrpc.system.flushing import flush, flush_folder
from cloudgrpc.text.reasons import system_reason

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

LOCK = ".lock"


def read(path: Path, *, is_secret: bool = True) -> bytes | None:
    """Return the file's content, or None if it does not exist.

    Raises: SettingsWrong if another user can read a secret or owns it; LocalFile.
    """
    try:
        with path.open("rb") as file:
            if is_secret:
                _check(
                    path,
                    os.fstat(file.fileno()),
                    f"other users can read this secret; to fix this, run: chmod 600 {path}",
                )
            return file.read()
    except (FileNotFoundError, NotADirectoryError):
        return None
    except OSError as error:
        raise LocalFile(path=path, reason=system_reason(error)) from error


def write(path: Path, content: bytes) -> None:
    """Create or replace a file in an existing folder. When this returns, the file survives a power failure.

    Raises: LocalFile; then the file has its old content or its new one, but never a part.
    """
    try:
        files.write_private(path, [content])
        flush_folder(path.parent)
    except OSError as error:
        raise LocalFile(path=path, reason=system_reason(error)) from error


def write_new(path: Path, content: bytes, owner: tuple[int, int] | None = None) -> None:
    """Create a file as `write` does, but never replace one. `owner` is a user and a group to give it to.

    Raises: FileExistsError, LocalFile; then no new file is left.
    """
    try:
        descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
    except FileExistsError:
        raise
    except OSError as error:
        raise LocalFile(path=path, reason=system_reason(error)) from error
    try:
        with os.fdopen(descriptor, "wb") as file:
            if owner and sys.platform != "win32":
                # The file system of a USB stick may have no owners.
                with contextlib.suppress(OSError):
                    os.fchown(descriptor, *owner)
            file.write(content)
            file.flush()
            flush(file.fileno())
        flush_folder(path.absolute().parent)
    except OSError as error:
        path.unlink(missing_ok=True)
        raise LocalFile(path=path, reason=system_reason(error)) from error


def rename(source: Path, target: Path) -> None:
    """Rename a file, and wait until that is on the disk. Raises: LocalFile."""
    try:
        source.replace(target)
        flush_folder(target.parent)
    except OSError as error:
        raise LocalFile(path=source, reason=system_reason(error)) from error


def forget(path: Path) -> None:
    """Delete a file if it exists, and wait until that is on the disk. Raises: LocalFile."""
    try:
        path.unlink(missing_ok=True)
        flush_folder(path.parent)
    except OSError as error:
        raise LocalFile(path=path, reason=system_reason(error)) from error


def mark_of(path: Path) -> tuple[int, int, int] | None:
    """Return a value that changes whenever the file does, or None if there is no file."""
    try:
        facts = path.stat()
    except OSError:
        return None
    return facts.st_mtime_ns, facts.st_ino, facts.st_size


def make_folder(folder: Path) -> None:
    """Create the folder if it is missing, and check that only its owner can access it.

    Raises: SettingsWrong, LocalFile.
    """
    try:
        if not folder.is_dir():
            # With `parents`, mkdir gives this mode only to the last folder, so the one above is created separately.
            folder.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
            folder.mkdir(mode=0o700, exist_ok=True)
            flush_folder(folder.parent)
    except OSError as error:
        raise LocalFile(path=folder, reason=system_reason(error)) from error
    check_folder(folder)


def check_folder(folder: Path) -> None:
    """Check that other users cannot access the folder. A missing folder is accepted.

    Raises: SettingsWrong if they can; LocalFile.
    """
    try:
        facts = folder.stat()
    except FileNotFoundError:
        return
    except OSError as error:
        raise LocalFile(path=folder, reason=system_reason(error)) from error
    _check(folder, facts, f"other users can access this secrets folder; to fix this, run: chmod 700 {folder}")


@contextlib.contextmanager
def changing(folder: Path) -> Iterator[None]:
    """Lock the folder while the block changes files in it. It is created if it is missing.

    A running gateway or node and a command may want to change the files at the same time.
    Raises: SettingsWrong, LocalFile.
    """
    make_folder(folder)
    with contextlib.ExitStack() as stack:
        try:
            stack.enter_context(files.locked(folder / LOCK))
        except OSError as error:
            raise LocalFile(path=folder, reason=system_reason(error)) from error
        yield


def _check(path: Path, facts: os.stat_result, open_words: str) -> None:
    """Raise SettingsWrong if another user owns the path, or if group or others have any access to it.

    `open_words` is the message for the second case.
    """
    # Windows has no modes. There, a file is as private as its folder.
    if sys.platform == "win32":
        return
    # Root may own the file, because root can read and write everything anyway.
    if facts.st_uid not in {os.geteuid(), 0}:
        raise SettingsWrong(
            faults=f"{path}: owned by another user; run this command as that user, or run: chown {os.geteuid()} {path}"
        )
    if stat.S_IMODE(facts.st_mode) & 0o077:
        raise SettingsWrong(faults=f"{path}: {open_words}")
