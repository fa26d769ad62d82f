"""Rename entries with duplicate names in a backup before it's restored or exported."""

from __future__ import annotations

import logging
from typing import TYPE_CHECKING

from cloudgrpc.core.backups import backup_format
from cloudgrpc.core.backups.duplicate_names import DuplicateNames
from cloudgrpc.errors import BackupUnreadable
from cloudgrpc.gateway.actions.backups.backup_reader import run_in_thread
from cloudgrpc.gateway.meta.backups.restoring import read_parts

if TYPE_CHECKING:
    from collections.abc import AsyncIterator
    from typing import BinaryIO

log = logging.getLogger(__name__)


async def rename_duplicates(file: BinaryIO) -> AsyncIterator[bytes]:
    """Yield the backup in `file` with unique names. Raises: BackupUnreadable, even if there is nothing to rename."""
    duplicates = await run_in_thread(lambda: DuplicateNames(read_parts(file)))
    if not duplicates.entry_ids:
        raise BackupUnreadable(reason="it has no duplicate names to fix")
    log.warning("adding a number to %d duplicate file or folder names", len(duplicates.entry_ids))
    pieces = backup_format.write(duplicates.rename(read_parts(file, with_empty=True)))
    while (piece := await run_in_thread(lambda: next(pieces, None))) is not None:
        yield piece
