"""Keep the disk space that rolling an upgrade back needs, in ballast files that are deleted just before that.

Checking the free space beforehand is not enough, because the migration or another program may use it up.
"""

from __future__ import annotations

import os
import shutil
from contextlib import contextmanager
from typing import TYPE_CHECKING

from cloudgrpc.errors import CloudError
from cloudgrpc.setup.machine import RELEASES
from cloudgrpc.setup.service_user import HOME, RECORDS
from cloudgrpc.terminal.language import size_words, tr

if TYPE_CHECKING:
    from collections.abc import Iterator

# A rollback writes the database, the links to the releases and the units. Each may be on another file system.
FOLDERS = (HOME, RELEASES.root, RECORDS.parent)
FILE_NAME = "upgrade.reserve"

# This holds the links and units, and the first writes of the services that start again.
BASE_BYTES = 16 << 20

# A step that fails deletes what it has written, which may be a whole release. So a disk with less counts as full.
FULL_BYTES = 256 << 20


def hold(database_bytes: int) -> None:
    """Allocate the reserve, with this many further bytes on the database's disk. Raises: OSError."""
    release()
    for folder in FOLDERS:
        size_bytes = BASE_BYTES + database_bytes if folder == HOME else BASE_BYTES
        # This mode follows no link that the services' user may have put there.
        with (folder / FILE_NAME).open("xb") as file:
            os.posix_fallocate(file.fileno(), 0, size_bytes)


def release() -> None:
    for folder in FOLDERS:
        (folder / FILE_NAME).unlink(missing_ok=True)


@contextmanager
def naming_full_disk() -> Iterator[None]:
    """If the block fails while a disk is full, say so. The error itself often shows only a consequence."""
    try:
        yield
    except (CloudError, OSError):
        _name_full_disk()
        raise


def _name_full_disk() -> None:
    free_bytes = {folder: shutil.disk_usage(folder).free for folder in FOLDERS if folder.exists()}
    folder = next((folder for folder in free_bytes if free_bytes[folder] < FULL_BYTES), None)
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
