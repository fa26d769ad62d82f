"""Back up a database that still has an older schema, and restore that backup to roll back an upgrade.

The backup is an ordinary backup file with only the tables and columns of the older schema, so the older release can
restore it too.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import peewee

from cloudgrpc.core.backups.backup_format import BackupDigestCheck, BackupHeader
from cloudgrpc.errors import BackupUnreadable
from cloudgrpc.meta import schema, schema_steps
from cloudgrpc.meta.backups import (
    backup,
    change_log,
    database_reset,
    journal,
    money_replay,
    restore_mode,
    restoring,
    revocation_replay,
    snapshots,
)
from cloudgrpc.meta.db import disable_timeouts, is_postgres, require_temp_files
from cloudgrpc.meta.models import DATABASE, Cluster, get_fields
from cloudgrpc.meta.tables import TABLES

if TYPE_CHECKING:
    from collections.abc import Collection
    from typing import BinaryIO

    from cloudgrpc.meta.models import Table


def has_cluster() -> bool:
    """Return whether a gateway has used this database, at any schema version."""
    return backup.get_table_name(Cluster) in database_reset.list_existing_tables() and not schema.is_new()


def is_from_newer_version() -> bool:
    return has_cluster() and not set(schema.list_applied_migrations()) <= set(schema_steps.list_names())


def write(file: BinaryIO, program: str) -> backup.BackupResult:
    """Write a backup from inside the transaction that is about to migrate the database. Raises: OSError."""
    existing = database_reset.list_existing_tables()
    tables = [table for table in backup.INCLUDED_TABLES if backup.get_table_name(table) in existing]
    if is_postgres():
        # A write transaction has no snapshot, and an older gateway on another machine may still be running.
        DATABASE.execute_sql(f"LOCK TABLE {', '.join(map(backup.get_table_name, tables))} IN SHARE MODE")
    return backup.write_rows(file, program, list(map(_build_section, tables)), schema.list_applied_migrations())


def _build_section(table: type[Table]) -> backup.BackupSection:
    """Select the columns that exist in the database, including any that the model no longer defines."""
    name = backup.get_table_name(table)
    known = {field.column_name: field for field in get_fields(table)}
    columns = [column.name for column in DATABASE.obj.get_columns(name)]
    fields: list[Any] = [known.get(column) or peewee.Field(column_name=column) for column in columns]
    selected = [known.get(column) or peewee.Entity(column) for column in columns]
    return backup.BackupSection(name, fields, backup.select_all(table).columns(*selected))


def verify(file: BinaryIO) -> BackupHeader:
    """Check a backup's digest, and return its header. Raises: BackupUnreadable, OSError."""
    digest = BackupDigestCheck()
    while piece := file.read(restoring.PIECE_BYTES):
        digest.update(piece)
    digest.check()
    return next(part for part in restoring.read_parts(file) if isinstance(part, BackupHeader))


def roll_back(file: BinaryIO, newer_tables: Collection[str]) -> restoring.BackupRestoreResult:
    """Replace a newer version's database with a backup, in one transaction, and leave it read-only.

    The current access keys, passkeys, payments and revocations are kept. `newer_tables` lists that version's tables.
    The caller must have called `verify`.

    Raises: BackupUnreadable, MasterKeyMissing.
    """
    require_temp_files()
    disable_timeouts()
    keys = snapshots.read_keys()
    later = _read_later_records()
    _drop_schema(newer_tables)

    schema.migrate()
    schema.cluster_id()
    restored = restoring.restore(file, restore_mode.DOWNGRADE_ADMIN)
    change_log.adopt_history(None, restored.made_at)
    # Replay revocations first, because customers are looked up by email address, which a revocation may change.
    revocation_replay.replay(later)
    money_replay.replay(later)
    snapshots.add_keys(keys)
    return restored


def _read_later_records() -> journal.JournalRecords:
    """Return the database's payments and revocations. Raises: BackupUnreadable if it lacks a column that we need."""
    for table in journal.KEY_COLUMNS:
        columns = {column.name for column in DATABASE.obj.get_columns(backup.get_table_name(table))}
        if not columns >= set(backup.get_column_names(table)):
            reason = "this version can't read the later payments and revocations; roll back one release at a time"
            raise BackupUnreadable(reason=reason)
    return journal.read_database()


def _drop_schema(newer_tables: Collection[str]) -> None:
    # Tables that refer to others come first, so that SQLite has no deletions to cascade.
    known = [backup.get_table_name(table) for table in reversed(TABLES)]
    own = {*newer_tables, *database_reset.OWN_TABLES}
    existing = own.intersection(DATABASE.obj.get_tables())
    names = [*sorted(existing - set(known)), *(name for name in known if name in existing)]
    if is_postgres():
        DATABASE.execute_sql(f"DROP TABLE {', '.join(names)}")
        return
    for trigger, _ in DATABASE.execute_sql(schema.SQLITE_TRIGGERS).fetchall():
        DATABASE.execute_sql(f"DROP TRIGGER {trigger}")
    DATABASE.execute_sql("PRAGMA defer_foreign_keys = ON")
    for name in names:
        DATABASE.execute_sql(f"DROP TABLE {name}")
    DATABASE.execute_sql("PRAGMA defer_foreign_keys = OFF")
