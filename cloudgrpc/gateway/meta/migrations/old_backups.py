"""Convert backups, change log segments and journals from an earlier schema to today's.

Their rows are loaded into a scratch SQLite database with their own schema, which is then migrated like a live one. So a
data change is only written once, in its migration. SQLite keeps the database in an anonymous file, which limits memory
use and leaves nothing behind after a crash.

The rows may be incomplete, as in a segment or the backup of a damaged database, so foreign keys aren't enforced.
"""

# ruff: noqa: S608 - every name in these statements is checked against the scratch database

from __future__ import annotations

import sqlite3
from contextlib import closing, contextmanager
from typing import TYPE_CHECKING

import peewee
from playhouse.migrations import Runner

from cloudgrpc.base.old_formats import backups as old_files
from cloudgrpc.core.backups.backup_format import BackupHeader, BackupTableHeading, TableRows
from cloudgrpc.core.backups.change_log import REMOVED_PREFIX
from cloudgrpc.errors import BackupUnreadable, LocalFile
from cloudgrpc.gateway.meta import schema_steps, sqlite_writer
from cloudgrpc.gateway.meta.backups import backup
from cloudgrpc.gateway.meta.models import get_fields, get_primary_key

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator

    from cloudgrpc.gateway.meta.models import Table

    Parts = Iterator[BackupHeader | TableRows]

PRAGMAS = {"temp_store": "file", "cache_size": -16_384}
# This migration rebuilds a table, and relies on a foreign key to empty another. Only whole backups are older.
CASCADING_MIGRATION = "0016_photos_and_devices"
INDEXES_AND_TRIGGERS = "SELECT type, name, sql FROM sqlite_master WHERE type <> 'table' AND sql IS NOT NULL"
BACKED_UP_TABLES = [*backup.TABLES_WITH_KEYS, *backup.MOVE_ONLY_TABLES]


def convert(parts: Parts, tables: Collection[type[Table]] | None = None) -> Parts:
    """Yield one file's header, and then its rows in today's schema. See `BackupConverter`."""
    with closing(BackupConverter(tables)) as converter:
        yield from converter.add(parts)
        yield from converter.finish()


class BackupConverter:
    """Converts a series of files, such as a backup and its segments. Only one thread may use it at a time.

    If the caller only needs some `tables`, the others may be left out, and the migrations then see them as empty.

    Raises: BackupUnreadable, LocalFile.
    """

    def __init__(self, tables: Collection[type[Table]] | None = None) -> None:
        self._tables = tables
        self._scratch: _ScratchDatabase | None = None

    def add(self, parts: Parts, *, is_journal: bool = False) -> Parts:
        """Yield the next file's header and any rows that are ready. Old rows wait for the next schema, or `finish`."""
        for part in parts:
            if isinstance(part, BackupHeader):
                yield from self._begin(part, is_journal=is_journal)
            elif self._scratch is None:
                yield part
            elif self._is_needed(part.heading):
                with _convert_errors():
                    self._scratch.apply(part)
                # The deleted row may be from an earlier file, which had another schema and has already been yielded.
                if _is_deletion_by_current_key(part.heading):
                    yield part

    def finish(self) -> Iterator[TableRows]:
        """Yield the rows that are still waiting. Each comes after the rows that it refers to."""
        if self._scratch is None:
            return
        with _convert_errors():
            self._scratch.migrate()
            for table in BACKED_UP_TABLES:
                if self._tables is None or table in self._tables:
                    yield from self._scratch.read(table)
        self.close()

    def close(self) -> None:
        if self._scratch:
            self._scratch.close()
        self._scratch = None

    def _begin(self, header: BackupHeader, *, is_journal: bool) -> Parts:
        check_schema(header)
        last_migration = old_files.find_last_migration(header.program, header.schema, is_journal=is_journal)
        if self._scratch and self._scratch.last_migration != last_migration:
            yield from self.finish()
        if self._scratch is None and last_migration != schema_steps.list_names()[-1]:
            with _convert_errors():
                self._scratch = _ScratchDatabase(last_migration)
        yield header

    def _is_needed(self, heading: BackupTableHeading) -> bool:
        return self._tables is None or _get_table_name(heading) in map(backup.get_table_name, self._tables)


def check_schema(header: BackupHeader) -> None:
    """Reject a backup from a newer version. Raises: BackupUnreadable."""
    if not header.schema:
        raise BackupUnreadable(reason="it doesn't list its schema migrations")
    if unknown := sorted(set(header.schema) - set(schema_steps.list_names())):
        raise BackupUnreadable(
            reason=(
                f"it was created by a newer version, CloudGrpc {header.program} (schema migration {', '.join(unknown)})"
            )
        )


class _ScratchDatabase:
    """A database at an earlier schema. Its indexes and triggers are set aside until all rows are loaded."""

    def __init__(self, last_migration: str) -> None:
        self.last_migration = last_migration
        # A URI without a path is an anonymous file.
        self._engine = peewee.SqliteDatabase(
            "file:", uri=True, pragmas=PRAGMAS, thread_safe=False, check_same_thread=False
        )
        self._runner = Runner(self._engine, directory=str(schema_steps.FOLDER), table_name="schema_step")
        self._runner.up(last_migration)
        self._db: sqlite3.Connection = self._engine.connection()  # type: ignore[no-untyped-call]
        self._set_aside = self._db.execute(INDEXES_AND_TRIGGERS).fetchall()
        for kind, name, _ in self._set_aside:
            self._db.execute(f'DROP {kind} "{name}"')
        self._db.execute("BEGIN")

    def apply(self, batch: TableRows) -> None:
        """Store these rows, or delete them if they're a segment's deleted keys."""
        table = _get_table_name(batch.heading)
        columns = batch.heading.columns
        known = {name for (name,) in self._db.execute("SELECT name FROM pragma_table_info(?)", [table])}
        if not columns or not known.issuperset(columns) or table == "schema_step":
            raise BackupUnreadable(reason=f"it contains a table that this version doesn't recognise: {table[:40]!r}")
        placeholders = ", ".join("?" * len(columns))
        if batch.heading.table.startswith(REMOVED_PREFIX):
            statement = f"DELETE FROM {table} WHERE ({', '.join(columns)}) = ({placeholders})"
        else:
            statement = f"INSERT OR REPLACE INTO {table} ({', '.join(columns)}) VALUES ({placeholders})"
        self._db.executemany(statement, batch.rows)

    def migrate(self) -> None:
        for _, _, statement in self._set_aside:
            try:
                self._db.execute(statement)
            except sqlite3.IntegrityError:
                # A damaged database can have duplicate names, which an export accepts and a restore repairs.
                self._db.execute(statement.replace("UNIQUE ", "", 1))
        self._db.execute("COMMIT")
        if self.last_migration < CASCADING_MIGRATION:
            self._db.execute("PRAGMA foreign_keys = ON")
            self._runner.up(CASCADING_MIGRATION)
            self._db.execute("PRAGMA foreign_keys = OFF")
        self._runner.up()
        sqlite_writer.apply_entry_changes(self._db)

    def read(self, table: type[Table]) -> Iterator[TableRows]:
        """Yield a table's rows in the order that they were loaded, which keeps folders before their contents."""
        heading = BackupTableHeading(backup.get_table_name(table), backup.get_column_names(table))
        cursor = self._db.execute(f"SELECT {', '.join(heading.columns)} FROM {heading.table} NOT INDEXED")
        while batch := cursor.fetchmany(backup.BATCH):
            yield TableRows(heading, backup.convert_booleans(batch, get_fields(table)))

    def close(self) -> None:
        self._db.close()


def _get_table_name(heading: BackupTableHeading) -> str:
    return old_files.get_table_name(heading.table.removeprefix(REMOVED_PREFIX))


def _is_deletion_by_current_key(heading: BackupTableHeading) -> bool:
    return any(
        heading.table == REMOVED_PREFIX + backup.get_table_name(table)
        and set(heading.columns) == {field.column_name for field in get_primary_key(table)}
        for table in BACKED_UP_TABLES
    )


@contextmanager
def _convert_errors() -> Iterator[None]:
    try:
        yield
    except (sqlite3.OperationalError, peewee.OperationalError) as error:
        raise LocalFile(path="$TMPDIR, /var/tmp", reason=error) from error
    except (sqlite3.DatabaseError, peewee.DatabaseError, OverflowError, ValueError) as error:
        raise BackupUnreadable(reason=f"its rows are inconsistent: {error}") from error
