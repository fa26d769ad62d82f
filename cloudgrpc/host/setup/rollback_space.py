"""Reserve the disk space needed to roll back an upgrade, using ballast files that are deleted just before the rollback.

Checking the free space beforehand isn't enough, because the migration or another program could use it up.
"""

from __future__ import annotations

import os
import shutil
from contextlib import contextmanager
from typing import TYPE_CHECKING

from cloudgrpc.common.language import size_words, tr
from cloudgrpc.errors import CloudError
from cloudgrpc.host.setup.machine import RELEASES
from cloudgrpc.host.setup.service_user import HOME, RECORDS

if TYPE_CHECKING:
    from collections.abc import Iterator

# A rollback writes the database, the release symlinks and the units, each of which may be on a different file system.
FOLDERS = (HOME, RELEASES.root, RECORDS.parent)
FILE_NAME = "upgrade.reserve"

# Enough for the symlinks, the units and the first writes of the restarted services.
BASE_BYTES = 16 << 20

# After a failure, a disk with less free space than this is reported as full. The threshold isn't zero because the
# failed step has already deleted what it wrote, which may be a whole release.
MIN_FREE_BYTES = 256 << 20


def allocate(database_bytes: int) -> None:
    """Allocate the reserved space, plus `database_bytes` on the database's disk. Raises: OSError."""
    release()
    for folder in FOLDERS:
        size_bytes = BASE_BYTES + database_bytes if folder == HOME else BASE_BYTES
        # Mode "x" doesn't follow a symlink that the service user may have put there.
        with (folder / FILE_NAME).open("xb") as file:
            os.posix_fallocate(file.fileno(), 0, size_bytes)


def release() -> None:
    for folder in FOLDERS:
        (folder / FILE_NAME).unlink(missing_ok=True)


@contextmanager
def explain_full_disk() -> Iterator[None]:
    """Report a full disk if the block fails while one is full, as the error often shows only a symptom."""
    try:
        yield
    except CloudError, OSError:
        _report_full_disk()
        raise


def _report_full_disk() -> None:
    free_bytes = {folder: shutil.disk_usage(folder).free for folder in FOLDERS if folder.exists()}
    folder = next((folder for folder in free_bytes if free_bytes[folder] < MIN_FREE_BYTES), None)
    if folder is None:
        return
    free = size_words(free_bytes[folder])
    print(
        tr(
            "The disk containing {folder} is full ({free} left). Free up some space, then try the upgrade again. This "
            "command often helps: sudo apt-get clean",
            folder=folder,
            free=free,
        ),
        flush=True,
    )
