"""Read a consistent snapshot of a SQLite database, for copying to PostgreSQL."""

from __future__ import annotations

import sqlite3
from contextlib import contextmanager
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from cloudgrpc.errors import DatabaseUnavailable, LocalFile

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

Row = tuple[Any, ...]

# All tables except SQLite's internal tables and the migration list, which each database creates for itself.
OWN_TABLES = "name <> 'schema_step' AND name NOT LIKE 'sqlite\\_%' ESCAPE '\\'"


@dataclass(frozen=True)
class SqliteTableHeading:
    """A table's name, columns and primary key columns (in key order)."""

    table: str
    columns: tuple[str, ...]
    key: tuple[str, ...]

    def primary_key(self, row: Row) -> Row:
        return tuple(row[self.columns.index(column)] for column in self.key)


class SqliteSource:
    """A snapshot of the database, taken when it was opened."""

    def __init__(self, path: Path) -> None:
        """Open the database. Raises: LocalFile if it is not a gateway's database."""
        try:
            self._connection = sqlite3.connect(f"{path.absolute().as_uri()}?mode=rw", uri=True, isolation_level=None)
        except sqlite3.Error as error:
            raise LocalFile(path=path, reason=error) from error
        try:
            # A gateway that was killed may have left changes in the -wal file. Checkpoint them into the database file,
            # so that its modification time reflects the last change.
            self._query("PRAGMA fullfsync = 1")
            self._query("PRAGMA wal_checkpoint(TRUNCATE)")
            self._query("PRAGMA query_only = 1")
            self._query("BEGIN")
            self.steps = [name for (name,) in self._query("SELECT name FROM schema_step ORDER BY name")]
            tables = self._query(f"SELECT name FROM sqlite_master WHERE type = 'table' AND {OWN_TABLES} ORDER BY name")  # noqa: S608 - our own tables
            self.headings = [self._read_heading(name) for (name,) in tables]
            self.cluster_id = "".join(cluster_id for (cluster_id,) in self._query("SELECT cluster_id FROM cluster"))
        except sqlite3.Error as error:
            self._connection.close()
            raise LocalFile(path=path, reason=f"isn't a gateway database ({error})") from error
        stat = path.stat()
        self.state = f"{self.cluster_id}, {stat.st_size} bytes of {stat.st_mtime_ns}, steps {' '.join(self.steps)}"

    def close(self) -> None:
        self._connection.close()

    def count(self, heading: SqliteTableHeading) -> int:
        with _translate_errors():
            return int(self._query(f"SELECT COUNT(*) FROM {heading.table}")[0][0])  # noqa: S608 - a table of its own

    def after(self, heading: SqliteTableHeading, rowid: int, limit: int) -> tuple[list[Row], int]:
        """Return up to `limit` rows after `rowid`, and the last row's rowid."""
        query = f"SELECT {', '.join(heading.columns)}, rowid FROM {heading.table}"  # noqa: S608 - a table of its own
        with _translate_errors():
            rows = self._query(f"{query} WHERE rowid > ? ORDER BY rowid LIMIT ?", (rowid, limit))
        return [row[:-1] for row in rows], rows[-1][-1] if rows else rowid

    def read_sorted(self, heading: SqliteTableHeading, batch_size: int) -> Iterator[list[Row]]:
        """Yield all rows in batches, ordered by primary key. Text is compared bytewise."""
        query = f"SELECT {', '.join(heading.columns)} FROM {heading.table}"  # noqa: S608 - a table of its own
        with _translate_errors():
            cursor = self._connection.execute(f"{query} ORDER BY {', '.join(heading.key)}")
            while rows := cursor.fetchmany(batch_size):
                yield rows

    def _read_heading(self, table: str) -> SqliteTableHeading:
        columns = self._query(f"PRAGMA table_info({table})")
        key = sorted((position, name) for _, name, _, _, _, position in columns if position)
        return SqliteTableHeading(table, tuple(name for _, name, *_ in columns), tuple(name for _, name in key))

    def _query(self, sql: str, values: tuple[Any, ...] = ()) -> list[Row]:
        return self._connection.execute(sql, values).fetchall()


@contextmanager
def _translate_errors() -> Iterator[None]:
    try:
        yield
    except sqlite3.Error as error:
        raise DatabaseUnavailable(reason=f"SQLite: {error}") from error
