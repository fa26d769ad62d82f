"""Lock the gateway's data folder, so that only one process uses its database."""

from __future__ import annotations

import contextlib
import stat
from typing import TYPE_CHECKING

from cloudgrpc.common.system import locks
from cloudgrpc.errors import FolderInUse, LocalFile

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

LOCK_FILE = "gateway.lock"

# A marker file that exists while `upgrade` might still roll the database back. Nothing else may change during that
# time.
UPGRADE_TEST_MARKER = "on-trial"

# The folder where `upgrade` keeps its database backups. It's in the services' working directory. If `upgrade`
# doesn't manage the gateway, it's in the data folder instead.
UPGRADE_BACKUPS = "before-upgrade"


@contextlib.contextmanager
def lock_data_folder(folder: Path, *, is_shared: bool = False) -> Iterator[None]:
    """Hold a lock on the data folder, creating the folder if necessary.

    Without the lock, two gateways using the same SQLite file would both run maintenance. Commands that copy or empty
    the database also take the lock. `is_shared` shares the lock with the other gateways on this machine, which use
    PostgreSQL.

    Raises: FolderInUse, LocalFile.
    """
    try:
        folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        lock = (folder / LOCK_FILE).open("w")
    except OSError as error:
        raise LocalFile(path=folder, reason=error.strerror or error) from error
    with lock:
        if not locks.try_acquire(lock.fileno(), is_shared=is_shared):
            raise FolderInUse(folder=folder)
        yield


def check_database(path: Path, without: str) -> None:
    """Check that the SQLite file exists, and report `without` as the reason if it doesn't.

    Raises: LocalFile.
    """
    try:
        # Avoid `is_file`, which suppresses all errors.
        exists = stat.S_ISREG(path.stat().st_mode)
    except FileNotFoundError, NotADirectoryError:
        exists = False
    except OSError as error:
        # For example, the folder may be owned by another user.
        raise LocalFile(path=path, reason=error.strerror or error) from error
    if not exists:
        raise LocalFile(path=path, reason=without)
