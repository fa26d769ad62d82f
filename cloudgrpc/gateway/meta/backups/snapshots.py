"""Take a snapshot of the entire database before an upgrade, and roll back to it if the upgrade fails.

Unlike restoring a backup, this leaves the database exactly as it was, including sessions, keys and open uploads. SQLite
is copied with its backup API, and PostgreSQL table by table with COPY. The database may be at any known schema version,
so this module uses raw SQL instead of the models.

Only call these functions while no gateway is running. All except `restore_sqlite` must be called inside
`database_reset.connect`.
"""

from __future__ import annotations

import errno
import json
import shutil
import sqlite3
from contextlib import closing
from typing import TYPE_CHECKING, Any

import peewee

from cloudgrpc.common.system.files import exists
from cloudgrpc.common.system.flushing import flush_folder
from cloudgrpc.gateway.meta import db, schema
from cloudgrpc.gateway.meta.backups import copy_target, database_reset
from cloudgrpc.gateway.meta.models import DATABASE

if TYPE_CHECKING:
    from pathlib import Path

SEQUENCES = "SELECT sequencename, last_value FROM pg_sequences WHERE schemaname = current_schema() AND last_value > 0"

# The file in a PostgreSQL snapshot that lists its tables, applied migrations and sequence values.
METADATA_FILE = "facts.json"

# A context manager that converts driver errors to peewee errors, for calls that bypass peewee.
_PEEWEE_ERRORS: Any = peewee.__exception_wrapper__  # type: ignore[attr-defined]


def save(folder: Path) -> None:
    """Write a snapshot to an empty folder. The caller must flush it to disk."""
    with _PEEWEE_ERRORS:
        if db.is_postgres():
            _save_postgres(folder)
        else:
            _save_sqlite(folder)


def _save_sqlite(folder: Path) -> None:
    with closing(sqlite3.connect(folder / db.SQLITE_FILE)) as snapshot:
        DATABASE.obj.connection().backup(snapshot)


def restore_sqlite(folder: Path, data_folder: Path) -> None:
    """Replace the closed database with the snapshot in `folder`. The caller must flush the change to disk.

    Renaming doesn't need free space. Reserving space wouldn't work, because ext4 only lets root use its last blocks.
    """
    snapshot = folder / db.SQLITE_FILE
    database = data_folder / db.SQLITE_FILE
    # An interrupted rollback has already moved the snapshot.
    if not exists(snapshot):
        return
    # Otherwise SQLite would apply the old database's write-ahead log to the snapshot.
    for suffix in ("-wal", "-shm"):
        (data_folder / f"{db.SQLITE_FILE}{suffix}").unlink(missing_ok=True)
    flush_folder(data_folder)
    snapshot.chmod(0o600)
    try:
        snapshot.replace(database)
    except OSError as error:
        if error.errno != errno.EXDEV:
            raise
        shutil.copyfile(snapshot, database)


def _save_postgres(folder: Path) -> None:
    """Write one file per table, plus `METADATA_FILE` with the information needed to recreate the schema."""
    with DATABASE.obj.atomic():
        db.disable_timeouts()
        tables = database_reset.list_existing_tables()
        for table in tables:
            with (folder / table).open("wb") as file:
                DATABASE.obj.cursor().copy_expert(f"COPY {table} TO STDOUT", file)
        sequences = dict(DATABASE.execute_sql(SEQUENCES).fetchall())
        migrations = schema.list_applied_migrations() if tables else []
        (folder / METADATA_FILE).write_text(json.dumps([tables, migrations, sequences]))


def restore_postgres(folder: Path) -> None:
    """In a single transaction, drop all tables, migrate to the snapshot's schema and load its rows and sequences."""
    tables, migrations, sequences = json.loads((folder / METADATA_FILE).read_text())
    with _PEEWEE_ERRORS, DATABASE.obj.atomic():
        db.disable_timeouts()
        database_reset.drop_tables()
        if not migrations:
            return
        schema.migrate(migrations[-1])

        # The migrations may have left deferred checks pending, and PostgreSQL cannot alter a table that has any.
        DATABASE.execute_sql("SET CONSTRAINTS ALL IMMEDIATE")

        # Without their foreign keys, the tables can be loaded in any order.
        foreign_keys = DATABASE.execute_sql(copy_target.FOREIGN_KEYS_SQL, (tables,)).fetchall()
        for table, name, _ in foreign_keys:
            DATABASE.execute_sql(f"ALTER TABLE {table} DROP CONSTRAINT {name}")
        for table in tables:
            _load_table(table, folder / table)
        for table, name, definition in foreign_keys:
            DATABASE.execute_sql(f"ALTER TABLE {table} ADD CONSTRAINT {name} {definition}")

        # Sequences only ever move forward, so that no number is issued twice.
        for name, value in sequences.items():
            DATABASE.execute_sql("SELECT setval(%s, GREATEST(%s, nextval(%s)))", (name, value, name))


def _load_table(table: str, path: Path) -> None:
    """Replace a table's rows with triggers disabled, since the snapshot already includes their effects."""
    DATABASE.execute_sql(f"ALTER TABLE {table} DISABLE TRIGGER USER; TRUNCATE {table}")
    with path.open("rb") as file:
        DATABASE.obj.cursor().copy_expert(f"COPY {table} FROM STDIN", file)
    DATABASE.execute_sql(f"ALTER TABLE {table} ENABLE TRIGGER USER; ANALYZE {table}")
