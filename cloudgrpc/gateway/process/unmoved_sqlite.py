"""Stop a gateway from starting on an empty PostgreSQL before a move, or on the outdated SQLite file after it.

The SQLite file is kept after a move, so a marker file records that it's out of date. With the marker, an empty
PostgreSQL database was lost or reset, and the gateway has to start so that a backup can be restored.
"""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING

from cloudgrpc.common.trust import private_files
from cloudgrpc.core.units import format_minute
from cloudgrpc.errors import DatabaseUnavailable, LocalFile, SqliteNotMoved, SqliteReplaced
from cloudgrpc.gateway.meta.backups import inspection
from cloudgrpc.gateway.meta.db import SQLITE_FILE

if TYPE_CHECKING:
    from pathlib import Path

    from cloudgrpc.config import Config

MARKER_FILE = "sqlite-replaced"


def check(data_folder: Path) -> None:
    """Check that starting on an empty PostgreSQL database leaves no data behind. Raises: SqliteNotMoved."""
    if not _has_current_sqlite(data_folder):
        return
    path = data_folder / SQLITE_FILE
    # A file that can't be read may still contain data.
    with suppress(DatabaseUnavailable):
        if not inspection.is_sqlite_used(path):
            return
    # After a crash, the latest changes are in the write-ahead log.
    parts = (path, data_folder / f"{SQLITE_FILE}-wal")
    changed_ns = max(part.stat().st_mtime_ns for part in parts if part.exists())
    raise SqliteNotMoved(path=path, date=format_minute(changed_ns // 1000))


def check_not_replaced(data_folder: Path) -> None:
    """Check that SQLite is still the server's database. Raises: SqliteReplaced."""
    if is_replaced(data_folder):
        raise SqliteReplaced(marker=data_folder / MARKER_FILE)


def mark_replaced(data_folder: Path) -> None:
    """Record that the SQLite file, if there is one, is no longer the server's database. Raises: LocalFile."""
    if _has_current_sqlite(data_folder):
        private_files.write(data_folder / MARKER_FILE, b"")


def is_replaced(data_folder: Path) -> bool:
    return (data_folder / MARKER_FILE).exists()


def record_start(config: Config) -> None:
    """Record which database the gateway has started on."""
    # The gateway must be able to start on a full disk.
    with suppress(LocalFile, OSError):
        if config.database.host:
            mark_replaced(config.data_folder)


def _has_current_sqlite(data_folder: Path) -> bool:
    return (data_folder / SQLITE_FILE).exists() and not is_replaced(data_folder)
