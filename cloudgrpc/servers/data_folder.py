"""Lock the gateway's data folder, so that only one process uses its database."""

from __future__ import annotations

import contextlib
import fcntl
import stat
from typing import TYPE_CHECKING

from cloudgrpc.errors import FolderInUse, LocalFile

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

LOCK_FILE = "gateway.lock"

# This file exists while `upgrade` may still put the database back, so nothing else may change meanwhile.
ON_TRIAL = "on-trial"

# `upgrade` keeps its copies of the database in this folder. It lies in the services' working folder, not in this one.
UPGRADE_BACKUPS = "before-upgrade"


@contextlib.contextmanager
def held(folder: Path, *, is_shared: bool = False) -> Iterator[None]:
    """Hold a lock on the data folder. Create the folder if it does not exist.

    Two gateways on one SQLite file would both run maintenance. Commands that copy or empty the file take the lock, too.
    `is_shared`: with the other gateways of this machine, which use PostgreSQL.

    Raises: FolderInUse, LocalFile.
    """
    try:
        folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        lock = (folder / LOCK_FILE).open("w")
    except OSError as error:
        raise LocalFile(path=folder, reason=error.strerror or error) from error
    with lock:
        try:
            fcntl.flock(lock, (fcntl.LOCK_SH if is_shared else fcntl.LOCK_EX) | fcntl.LOCK_NB)
        except BlockingIOError as error:
            raise FolderInUse(folder=folder) from error
        yield


def check_database(path: Path, without: str) -> None:
    """Check that the SQLite file exists. `without`: the reason to report if it does not. Raises: LocalFile."""
    try:
        # `is_file` is avoided, because it hides every error since Python 3.14.
        is_there = stat.S_ISREG(path.stat().st_mode)
    except (FileNotFoundError, NotADirectoryError):
        is_there = False
    except OSError as error:
        # For example, the folder may belong to another account.
        raise LocalFile(path=path, reason=error.strerror or error) from error
    if not is_there:
        raise LocalFile(path=path, reason=without)
