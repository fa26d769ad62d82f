"""Merge change log segments into a single segment, or into the backup they follow.

The latest value of each changed row is collected in a scratch database to limit memory use. This module doesn't use the
server's database or models, so it also works on logs from an earlier schema. The result is then converted like any
other backup.
"""

from __future__ import annotations

import sqlite3
import tempfile
from contextlib import closing, contextmanager
from itertools import chain, groupby
from typing import TYPE_CHECKING, Any

import msgspec

from cloudgrpc.core.backups.backup_format import BackupHeader, BackupTableHeading, TableRows
from cloudgrpc.core.backups.change_log import REMOVED_PREFIX
from cloudgrpc.errors import BackupUnreadable

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    Parts = Iterator[BackupHeader | TableRows]

# The number of rows to read at a time, to limit memory use.
BATCH = 2_000

# `line` is the row as JSON. For deleted rows in `changed`, it contains only the key.
SCHEMA = """
    PRAGMA journal_mode = OFF;
    PRAGMA synchronous = OFF;
    CREATE TABLE changed (table_name TEXT, key BLOB, is_removed BOOLEAN, line BLOB, PRIMARY KEY (table_name, key));
    CREATE TABLE entry (entry_id TEXT, parent_id TEXT, line BLOB);
"""

FOLDERS_FIRST_SQL = """
    WITH RECURSIVE tree (number, entry_id) AS (
        SELECT rowid, entry_id FROM entry WHERE parent_id IS NULL
        UNION ALL SELECT entry.rowid, entry.entry_id FROM tree JOIN entry ON entry.parent_id = tree.entry_id)
    SELECT (SELECT line FROM entry WHERE rowid = number) FROM tree
"""


@contextmanager
def open_changes(folder: Path | None) -> Iterator[CompactedChanges]:
    """Yield an empty set of changes, backed by a file in `folder` or the system's temporary folder.

    The file is unlinked before any data is stored in it, so a crash leaves nothing behind.

    Raises: OSError.
    """
    try:
        with closing(_open_scratch_database(folder)) as scratch:
            yield CompactedChanges(scratch)
    except sqlite3.OperationalError as error:
        raise OSError(str(error)) from error


def _open_scratch_database(folder: Path | None) -> sqlite3.Connection:
    if folder is None:
        return _connect("")
    with tempfile.NamedTemporaryFile(dir=folder) as file:
        return _connect(file.name)


def _connect(path: str) -> sqlite3.Connection:
    scratch = sqlite3.connect(path, check_same_thread=False)
    scratch.executescript(SCHEMA)
    return scratch


class CompactedChanges:
    """The combined effect of consecutive segments. Only one thread may use it at a time."""

    def __init__(self, scratch: sqlite3.Connection) -> None:
        self._scratch = scratch
        self._header: BackupHeader | None = None
        self._headings: dict[str, BackupTableHeading] = {}

    def add(self, segment: Parts) -> None:
        """Apply the next segment, which must include its empty sections. Raises: BackupUnreadable."""
        for part in segment:
            if isinstance(part, BackupHeader):
                self._check_schema(part)
                self._header = part
                continue
            self._headings[part.heading.table] = part.heading
            table = part.heading.table.removeprefix(REMOVED_PREFIX)
            is_removed = table != part.heading.table
            keyed_rows = zip(self._encode_keys(table, part), part.rows, strict=True)
            values = ((table, key, is_removed, msgspec.json.encode(row)) for key, row in keyed_rows)
            self._scratch.executemany("INSERT OR REPLACE INTO changed VALUES (?, ?, ?, ?)", values)

    def as_segment(self) -> Parts:
        """Yield a single segment that combines all the added segments."""
        if self._header:
            yield self._header
        for heading in self._headings.values():
            yield from self._read_section(heading)

    def apply_to(self, backup: Parts, *, is_ordered: bool = True) -> Parts:
        """Yield the backup as it would have been at the time of the last segment. Raises: BackupUnreadable.

        If `is_ordered` is false, an entry may come before its folder, or its folder may be missing.
        """
        header = next(backup)
        if isinstance(header, BackupHeader):
            self._check_schema(header)
        yield self._header or header

        tables = (part for part in backup if isinstance(part, TableRows))
        for heading, batches in groupby(tables, lambda batch: batch.heading):
            if heading.table not in self._headings:
                yield from batches
                continue
            if heading != self._headings[heading.table]:
                raise BackupUnreadable(reason=f"its change log has different columns for table {heading.table}")
            current = chain(map(self._filter_unchanged, batches), self._read_section(heading))
            yield from (
                self._sort_folders_first(heading, current) if is_ordered and heading.table == "entry" else current
            )

    def _check_schema(self, header: BackupHeader) -> None:
        if self._header and (header.cluster_id, header.schema) != (self._header.cluster_id, self._header.schema):
            raise BackupUnreadable(reason="its change log belongs to a different server or schema")

    def _encode_keys(self, table: str, batch: TableRows) -> list[bytes]:
        """Return each row's primary key. The key columns come from the deleted rows section, which is read first."""
        indexes = [batch.heading.columns.index(column) for column in self._headings[REMOVED_PREFIX + table].columns]
        return [msgspec.json.encode([row[index] for index in indexes]) for row in batch.rows]

    def _filter_unchanged(self, part: TableRows) -> TableRows:
        table = part.heading.table
        keys = self._encode_keys(table, part)
        changed = set[bytes]()
        for first in range(0, len(keys), BATCH):
            batch = keys[first : first + BATCH]
            placeholders = ", ".join("?" * len(batch))
            query = f"SELECT key FROM changed WHERE table_name = ? AND key IN ({placeholders})"  # noqa: S608 - no values
            changed.update(key for (key,) in self._scratch.execute(query, (table, *batch)))
        return TableRows(part.heading, [row for key, row in zip(keys, part.rows, strict=True) if key not in changed])

    def _read_section(self, heading: BackupTableHeading) -> Iterator[TableRows]:
        table = heading.table.removeprefix(REMOVED_PREFIX)
        is_removed = table != heading.table
        yield TableRows(heading, [])
        yield from self._query(
            heading, "SELECT line FROM changed WHERE table_name = ? AND is_removed = ?", table, is_removed
        )

    def _sort_folders_first(self, heading: BackupTableHeading, batches: Iterator[TableRows]) -> Iterator[TableRows]:
        """Put folders before their contents, as a restore requires. An old file may have moved to a new folder."""
        id_index = heading.columns.index("entry_id")
        parent_index = heading.columns.index("parent_id")
        unplaced_count = 0
        for batch in batches:
            values = ((row[id_index], row[parent_index], msgspec.json.encode(row)) for row in batch.rows)
            self._scratch.executemany("INSERT INTO entry VALUES (?, ?, ?)", values)
            unplaced_count += len(batch.rows)
            # Yield an empty part so that the caller can stop between batches.
            yield TableRows(heading, [])

        self._scratch.execute("CREATE INDEX entry_by_parent ON entry (parent_id, entry_id)")
        for batch in self._query(heading, FOLDERS_FIRST_SQL):
            unplaced_count -= len(batch.rows)
            yield batch
        if unplaced_count:
            raise BackupUnreadable(reason="applying its change log would leave files without a parent folder")

    def _query(self, heading: BackupTableHeading, query: str, *values: Any) -> Iterator[TableRows]:
        cursor = self._scratch.execute(query, values)
        while batch := cursor.fetchmany(BATCH):
            yield TableRows(heading, [msgspec.json.decode(line) for (line,) in batch])
