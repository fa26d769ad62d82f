"""Give each test restore a temporary folder, and clean up folders left by test restores that were killed.

Each folder contains an entire database. It's created in the data folder, because the system's temporary folder is often
small and in memory. Every running test restore holds a shared lock, so a process that gets the exclusive lock knows
that all the folders are leftovers. The lock is on the data folder itself, because a lock file would be owned by root
after a run with sudo.
"""

from __future__ import annotations

import logging
import shutil
import tempfile
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc.common.system import locks

if TYPE_CHECKING:
    from collections.abc import Iterator

log = logging.getLogger(__name__)

PREFIX = "restore-trial-"


@contextmanager
def create_scratch_folder(data_folder: Path) -> Iterator[Path]:
    """Remove leftovers, then yield a temporary folder for one test restore. Raises: OSError."""
    remove_leftovers(data_folder)
    with (
        locks.lock_folder(data_folder, is_shared=True, wait=True),
        tempfile.TemporaryDirectory(prefix=PREFIX, dir=data_folder) as folder,
    ):
        yield Path(folder)


def remove_leftovers(data_folder: Path) -> None:
    """Remove folders left by killed test restores, unless one is running. Failures are only logged."""
    for folder in data_folder.glob(f"{PREFIX}*"):
        try:
            with locks.lock_folder(data_folder):
                shutil.rmtree(folder)
        except BlockingIOError, FileNotFoundError:
            # A test restore is running, or another process has already removed the folder.
            continue
        except OSError as error:
            log.warning("an interrupted test restore left %s behind; delete it manually: %s", folder, error)
