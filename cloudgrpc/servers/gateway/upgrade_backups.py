"""Track the backups left by `cloudgrpc upgrade`, and delete them after the retention period in the terms.

These backups let `upgrade --back` undo a migration. They also contain accounts that have since been erased, so they
can't be kept until the next upgrade.
"""

from __future__ import annotations

import asyncio
import logging
from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc.core.clock import SECOND_US
from cloudgrpc.core.database.node_backups import retention_s
from cloudgrpc.errors import LocalFile
from cloudgrpc.meta import schema_steps
from cloudgrpc.meta.clock.confirmed_time import confirmed_now
from cloudgrpc.servers.data_folder import UPGRADE_BACKUPS

if TYPE_CHECKING:
    from cloudgrpc.config import Upkeep
    from cloudgrpc.meta.db import Database

log = logging.getLogger(__name__)

# The maximum time it takes to write a backup file. A backup reflects the database as it was when writing began.
MAX_WRITE_TIME_S = 3600


def earliest_rollback_time() -> int | None:
    """Return a timestamp just before the oldest backup that `upgrade --back` could restore, if there is one.

    Each file is named after its last migration. A rollback never restores a backup that has the current schema.
    """
    try:
        backups = _list_backups(Path(UPGRADE_BACKUPS))
    except OSError:
        # This must not stop the change log. If the failure persists, `delete_expired` will report it.
        return None
    mtimes_s = [mtime_s for path, mtime_s in backups.items() if path.stem < schema_steps.list_names()[-1]]
    if not mtimes_s:
        return None
    return int((min(mtimes_s) - MAX_WRITE_TIME_S) * SECOND_US)


def can_return_to(migration: str) -> bool:
    """Return whether a backup is kept for going back to a release that ends with this migration or an earlier one."""
    return any(path.stem <= migration for path in Path(UPGRADE_BACKUPS).glob("*.backup"))


async def delete_expired(database: Database, settings: Upkeep) -> None:
    """Delete expired backups from the gateway's working directory.

    Raises: LocalFile.
    """
    folder = Path(UPGRADE_BACKUPS)
    try:
        backups = await asyncio.to_thread(_list_backups, folder)
        if not backups:
            return
        # While the clock is unconfirmed, the confirmed time is 0, so nothing expires.
        now_s = await database.read(confirmed_now) / SECOND_US
        for path, mtime_s in backups.items():
            if now_s - mtime_s > retention_s(settings.backup_s, settings.grace_s):
                await asyncio.to_thread(path.unlink, missing_ok=True)
                log.info("deleted expired backup %s; `upgrade --back` can no longer restore it", path)
    except OSError as error:
        raise LocalFile(path=folder, reason=error.strerror or error) from error


def _list_backups(folder: Path) -> dict[Path, float]:
    """Return the modification time of each backup, keyed by path."""
    return {path: path.stat().st_mtime for path in folder.glob("*.backup")}
