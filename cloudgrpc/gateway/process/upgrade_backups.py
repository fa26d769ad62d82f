"""Back up the database before a migration, and delete those backups after the retention period in the terms.

The previous release can restore these backups. They contain accounts that have since been erased, so they can't be kept
until the next upgrade.
"""

from __future__ import annotations

import asyncio
import logging
import tempfile
import time
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc import __version__
from cloudgrpc.base.text.reasons import describe_os_error
from cloudgrpc.common.system import files
from cloudgrpc.common.system.flushing import flush_folder
from cloudgrpc.core.backups.node_backups import retention_s
from cloudgrpc.core.clock import SECOND_US
from cloudgrpc.errors import LocalFile, UpgradeBackupFailed
from cloudgrpc.gateway.meta import schema
from cloudgrpc.gateway.meta.backups import recent_backups, upgrade_backup
from cloudgrpc.gateway.meta.clock.confirmed_time import confirmed_now
from cloudgrpc.gateway.process.data_folder import UPGRADE_BACKUPS, UPGRADE_TEST_MARKER

if TYPE_CHECKING:
    from cloudgrpc.config import Config
    from cloudgrpc.gateway.meta.db import Database

log = logging.getLogger(__name__)

# The maximum time it takes to write a backup file. A backup reflects the database as it was when writing began.
MAX_WRITE_TIME_S = 3600
PIECE_BYTES = 1 << 20


def get_folder(config: Config) -> Path:
    """Return the folder that `upgrade` has created in the working directory, or else one in the data folder."""
    folder = Path(UPGRADE_BACKUPS)
    return folder if folder.is_dir() else config.data_folder / UPGRADE_BACKUPS


def get_path(config: Config, schema_step: str) -> Path:
    return get_folder(config) / f"{schema_step}.backup"


def back_up_and_migrate(config: Config) -> None:
    """Apply any pending migrations, after backing up the database. Call this in a transaction.

    Raises: UpgradeBackupFailed, in which case the database is unchanged; and anything that `schema.migrate` raises.
    """
    backup_times: list[int] = []

    def back_up() -> None:
        if not upgrade_backup.has_cluster():
            return
        path = get_path(config, schema.list_applied_migrations()[-1])
        try:
            if not _is_written_by_upgrade(config, path):
                backup_times.append(_write_backup(path))
        except OSError as error:
            raise UpgradeBackupFailed(path=path, reason=describe_os_error(error)) from error

    schema.migrate(back_up=back_up)
    # This makes full nodes keep the backup's chunks. It needs the current schema.
    for made_at in backup_times:
        recent_backups.finish(recent_backups.begin(), made_at)


def _is_written_by_upgrade(config: Config, path: Path) -> bool:
    """Return whether the previous release's gateway has just written this backup for the `upgrade` in progress."""
    is_upgrading = (config.data_folder / UPGRADE_TEST_MARKER).exists()
    return is_upgrading and path.exists() and time.time() - path.stat().st_mtime < MAX_WRITE_TIME_S


def _write_backup(path: Path) -> int:
    """Write the backup to disk, and return its timestamp. Raises: OSError."""
    log.info("backing up the database to %s before migrating it", path)
    path.parent.mkdir(mode=0o700, exist_ok=True)
    with tempfile.TemporaryFile(dir=path.parent) as file:
        result = upgrade_backup.write(file, __version__)
        file.seek(0)
        files.write_private(path, iter(partial(file.read, PIECE_BYTES), b""))
    flush_folder(path.parent)
    flush_folder(path.parent.parent)
    return result.made_at


async def delete_expired(database: Database, config: Config) -> None:
    """Delete expired backups. Raises: LocalFile."""
    folder = await asyncio.to_thread(get_folder, config)
    try:
        backups = await asyncio.to_thread(_list_backups, folder)
        if not backups:
            return
        # While the clock is unconfirmed, the confirmed time is 0, so nothing expires.
        now_s = await database.read(confirmed_now) / SECOND_US
        for path, mtime_s in backups.items():
            if now_s - mtime_s > retention_s(config.upkeep.backup_s, config.upkeep.grace_s):
                await asyncio.to_thread(path.unlink, missing_ok=True)
                log.info("deleted expired backup %s", path)
    except OSError as error:
        raise LocalFile(path=folder, reason=error.strerror or error) from error


def _list_backups(folder: Path) -> dict[Path, float]:
    """Return the modification time of each backup, keyed by path."""
    return {path: path.stat().st_mtime for path in folder.glob("*.backup")}
