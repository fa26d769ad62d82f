"""Give each trial of a restore a temporary folder, and remove the folders that killed trials have left.

Such a folder holds a whole database. It lies in the data folder, because the system's temporary folder is often small
and in memory. Each running trial holds a shared lock, so whoever gets the exclusive lock knows that all folders are
leftovers. The data folder itself is locked, because a lock file would belong to root after a trial with sudo.
"""

from __future__ import annotations

import fcntl
import logging
import os
import shutil
import tempfile
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterator

log = logging.getLogger(__name__)

PREFIX = "restore-trial-"


@contextmanager
def scratch_folder(data_folder: Path) -> Iterator[Path]:
    """Remove leftovers, yield a new folder for one trial, and remove that afterwards. Raises: OSError."""
    remove_leftovers(data_folder)
    with _locked(data_folder, fcntl.LOCK_SH), tempfile.TemporaryDirectory(prefix=PREFIX, dir=data_folder) as folder:
        yield Path(folder)


def remove_leftovers(data_folder: Path) -> None:
    """Remove the folders of killed trials, unless a trial is running. A failure is only logged."""
    for folder in data_folder.glob(f"{PREFIX}*"):
        try:
            with _locked(data_folder, fcntl.LOCK_EX | fcntl.LOCK_NB):
                shutil.rmtree(folder)
        except (BlockingIOError, FileNotFoundError):
            # A trial is running, or another process has removed the folder.
            continue
        except OSError as error:
            log.warning("an interrupted test restore left %s behind; delete it manually: %s", folder, error)


@contextmanager
def _locked(folder: Path, operation: int) -> Iterator[None]:
    descriptor = os.open(folder, os.O_RDONLY)
    try:
        fcntl.flock(descriptor, operation)
        yield
    finally:
        os.close(descriptor)
