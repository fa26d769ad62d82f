"""Bulk load a backup by inserting the rows first and building the large tables' indexes afterwards.

IDs are random, so each row inserted into a live index touches a different page. Building an index from sorted keys is
several times faster. Both engines can roll back schema changes, so the indexes come back after a failure or crash.
"""

# ruff: noqa: S608 - the caller has checked all names against the models

from __future__ import annotations

from contextlib import contextmanager
from itertools import chain
from typing import TYPE_CHECKING, Any, Protocol

import peewee
from psycopg2.extras import execute_values

from cloudgrpc.gateway.meta import bulk
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.backups import copy_target
from cloudgrpc.gateway.meta.backups.backup import get_table_name
from cloudgrpc.gateway.meta.db import is_postgres, require_temp_files
from cloudgrpc.gateway.meta.files.models import Entry, Extent, Version
from cloudgrpc.gateway.meta.models import DATABASE, Table, get_primary_key
from cloudgrpc.gateway.meta.nodes.models import Node
from cloudgrpc.gateway.meta.photos.models import Media
from cloudgrpc.gateway.meta.replication.models import Chunk, Copy
from cloudgrpc.gateway.meta.sqlite_writer import WRITER_CACHE_KIB

if TYPE_CHECKING:
    from collections.abc import Iterator

    Rows = list[list[Any]]

# The tables that grow with the number of files.
LARGE_TABLES: tuple[type[Table], ...] = (Entry, Version, Chunk, Extent, Copy, Media)

# Tables with several rows per file, which are sorted before they're inserted. The other tables keep their order,
# because folders must come before their contents, and the files in a folder are later read together.
SORTED_TABLES: frozenset[type[Table]] = frozenset({Chunk, Extent, Copy})

# SQLite sorts in cache-sized runs, and small runs are faster. A small cache also evicts dirty pages, which would
# otherwise leave no space for the pages that later queries read.
SORTING_CACHE_KIB = 4_000

# A multi-row INSERT is faster than one INSERT per row. This stays well below SQLite's limit of 32,766 parameters.
ROWS_PER_INSERT = 100

# Selects a table's secondary indexes, and its insert triggers for change tokens and totals. The triggers aren't needed
# because backups already include the change tokens, and a restore recalculates the totals.
SQLITE_DEFERRED_SQL = """
    SELECT type, name, sql FROM sqlite_master WHERE tbl_name = ? AND sql IS NOT NULL
    AND (type = 'index' OR name IN ('note_' || tbl_name || '_insert', 'total_' || tbl_name || '_insert'))
    ORDER BY rowid"""


class BulkLoader(Protocol):
    def insert(self, table: type[Table], columns: list[str], rows: Rows, *, keeps_existing: bool) -> None:
        """Insert rows, which must come after the rows they reference.

        For small tables, `keeps_existing` skips rows that already exist.
        """

    def finish(self) -> None:
        """Insert any buffered rows, and recreate everything that was dropped for the load."""


@contextmanager
def open_loader() -> Iterator[BulkLoader]:
    """Yield a loader for the current transaction. The caller must roll back if an exception is raised.

    Don't query the large tables until the block exits. Their constraints may not be checked until then.

    Raises: peewee.IntegrityError, peewee.DataError.
    """
    require_temp_files()
    # The loaders bypass peewee, which is several times slower for many rows.
    with peewee.__exception_wrapper__, bulk.preserve_change_tokens():  # type: ignore[attr-defined]
        loader = _PostgresLoader() if is_postgres() else _SqliteLoader()
        yield loader
        loader.finish()


class _SqliteLoader:
    """Sorts the rows of the largest tables by primary key in a temporary table, so that inserts only append.

    SQLite can't drop a primary key, or turn off foreign keys inside a transaction. Sorting makes both cheap.
    """

    def __init__(self) -> None:
        # The table and columns of the rows in `temp.unsorted`.
        self._buffered: tuple[type[Table], list[str]] | None = None
        # Some SQLite builds would overwrite every freed page with zeros, even though the file is about to be deleted.
        DATABASE.execute_sql("PRAGMA temp.secure_delete = OFF")
        self._postponed: list[str] = []
        for table in LARGE_TABLES:
            for kind, name, statement in DATABASE.execute_sql(SQLITE_DEFERRED_SQL, (get_table_name(table),)).fetchall():
                DATABASE.execute_sql(f'DROP {kind} "{name}"')
                self._postponed.append(statement)

    def insert(self, table: type[Table], columns: list[str], rows: Rows, *, keeps_existing: bool) -> None:
        if self._buffered != (table, columns):
            self._flush()
        if table not in SORTED_TABLES:
            self._insert_values(_insert_target(table, columns), rows, keeps_existing=keeps_existing)
            return
        if self._buffered is None:
            DATABASE.execute_sql(f"CREATE TEMP TABLE unsorted ({', '.join(columns)})")
            self._buffered = (table, columns)
        self._insert_values("temp.unsorted", rows, keeps_existing=False)

    def finish(self) -> None:
        self._flush()
        self._run_sorts(self._postponed)

    def _flush(self) -> None:
        if self._buffered is None:
            return
        table, columns = self._buffered
        key = [field.column_name for field in get_primary_key(table)]
        if not set(key) <= set(columns):
            raise peewee.IntegrityError(f"{get_table_name(table)} has no primary key")
        self._run_sorts(
            [f"INSERT INTO {_insert_target(table, columns)} SELECT * FROM temp.unsorted ORDER BY {', '.join(key)}"]
        )
        DATABASE.execute_sql("DROP TABLE temp.unsorted")
        self._buffered = None

    @staticmethod
    def _run_sorts(statements: list[str]) -> None:
        DATABASE.execute_sql(f"PRAGMA cache_size = -{SORTING_CACHE_KIB}")
        for statement in statements:
            DATABASE.execute_sql(statement)
        DATABASE.execute_sql(f"PRAGMA cache_size = -{WRITER_CACHE_KIB}")

    @staticmethod
    def _insert_values(target: str, rows: Rows, *, keeps_existing: bool) -> None:
        cursor = DATABASE.obj.cursor()
        placeholders = f"({', '.join('?' * len(rows[0]))})"
        on_conflict = " ON CONFLICT DO NOTHING" if keeps_existing else ""
        grouped_count = len(rows) - len(rows) % ROWS_PER_INSERT
        groups = (
            list(chain.from_iterable(rows[start : start + ROWS_PER_INSERT]))
            for start in range(0, grouped_count, ROWS_PER_INSERT)
        )
        if grouped_count:
            cursor.executemany(
                f"INSERT INTO {target} VALUES {', '.join([placeholders] * ROWS_PER_INSERT)}{on_conflict}", groups
            )
        cursor.executemany(f"INSERT INTO {target} VALUES {placeholders}{on_conflict}", rows[grouped_count:])


class _PostgresLoader:
    """Uses COPY, and checks each foreign key of the large tables with one join instead of a lookup per row.

    Other sessions can't read the large tables until the transaction ends.
    """

    def __init__(self) -> None:
        # Keep the foreign keys to accounts and nodes. Dropping one also locks the referenced table, and the status
        # check needs to read both.
        self._postponed = copy_target.drop_indexes_and_foreign_keys(
            [get_table_name(table) for table in LARGE_TABLES],
            keep_references_to=[get_table_name(Account), get_table_name(Node)],
        )

    def insert(self, table: type[Table], columns: list[str], rows: Rows, *, keeps_existing: bool) -> None:
        cursor = DATABASE.obj.cursor()
        if keeps_existing:
            execute_values(
                cursor, f"INSERT INTO {_insert_target(table, columns)} VALUES %s ON CONFLICT DO NOTHING", rows
            )
        else:
            bulk.copy_in(cursor, _insert_target(table, columns), rows)

    def finish(self) -> None:
        for statement in self._postponed:
            DATABASE.execute_sql(statement)


def _insert_target(table: type[Table], columns: list[str]) -> str:
    return f"{get_table_name(table)} ({', '.join(columns)})"
