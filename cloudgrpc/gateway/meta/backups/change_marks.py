"""Write the marked rows to a change log segment, and delete the marks that are no longer needed.

The marks and the current values of their rows are read in one snapshot, and only those marks are deleted afterwards. A
transaction that commits later adds its own marks, so the commit order doesn't matter.
"""

from __future__ import annotations

import operator
from dataclasses import dataclass
from functools import reduce
from typing import TYPE_CHECKING, Any

from peewee import JOIN, SQL, ModelDelete, ModelSelect, Select, TextField, fn

from cloudgrpc.core.backups.change_log import REMOVED_PREFIX
from cloudgrpc.gateway.meta import prepared, schema, schema_steps
from cloudgrpc.gateway.meta.backups import backup
from cloudgrpc.gateway.meta.backups.change_triggers import KEY_FIELDS
from cloudgrpc.gateway.meta.backups.models import ChangeLog, ChangeMark
from cloudgrpc.gateway.meta.db import disable_timeouts, now, prefer_indexes, rows
from cloudgrpc.gateway.meta.models import DATABASE, get_fields, get_primary_key

if TYPE_CHECKING:
    from typing import BinaryIO

    from cloudgrpc.gateway.meta.models import Table

# Removing a row from these tables is a permanent deletion, so the data must also be removed from the backups within the
# retention period.
ERASABLE_TABLES = ("account", "entry")


@dataclass(frozen=True)
class WrittenSegment:
    """A segment written to a file. It starts at `start` and covers the marks in `id_ranges` (inclusive)."""

    made: backup.BackupResult
    start: str
    id_ranges: list[tuple[int, int]]

    @property
    def has_erasures(self) -> bool:
        return any(self.made.rows.get(REMOVED_PREFIX + table) for table in ERASABLE_TABLES)


@prepared.exists
def has_urgent() -> ModelSelect[ChangeMark]:
    return ChangeMark.select(ChangeMark.mark_id).where(ChangeMark.is_urgent)


@prepared.number
def count() -> ModelSelect[ChangeMark]:
    return ChangeMark.select(fn.COUNT(SQL("*")))


def write_segment(file: BinaryIO, program: str) -> WrittenSegment:
    """Write all marked rows to the file. Call this in a read transaction. Raises: OSError."""
    disable_timeouts()
    # Read the clock first, since PostgreSQL reuses this value as the segment's time. A later time would imply that the
    # segment has changes that aren't in the snapshot.
    now()
    start = ChangeLog.get().position
    id_ranges = _list_id_ranges()
    marked_names = set(ChangeMark.select(ChangeMark.table_name).distinct().scalars())
    marked_tables = [table for table in backup.TABLES_WITH_KEYS if backup.get_table_name(table) in marked_names]
    # The statistics for the marks table are always stale, so PostgreSQL might scan a whole table to find three rows.
    prefer_indexes()
    sections = [section for table in marked_tables for section in _build_sections(table)]
    # An older gateway would leave out the columns that it doesn't know, and a restore would lose them.
    migrations = schema.check_not_newer(schema_steps.list_names())
    return WrittenSegment(backup.write_rows(file, program, sections, migrations), start, id_ranges)


def delete_written(written: WrittenSegment) -> None:
    disable_timeouts()
    for first_id, last_id in written.id_ranges:
        _delete_range(first_id, last_id)


def delete_all() -> None:
    disable_timeouts()
    ChangeMark.delete().execute()


def deduplicate() -> None:
    """Keep only the last urgent mark and the last non-urgent mark for each row.

    Any snapshot that sees the last mark has also seen the earlier ones.
    """
    disable_timeouts()
    same_row = [ChangeMark.table_name, ChangeMark.is_urgent, *KEY_FIELDS]
    last_id = fn.MAX(ChangeMark.mark_id).over(partition_by=same_row)
    marks = ChangeMark.select(ChangeMark.mark_id, last_id.alias("last_id")).alias("marks")
    earlier = Select([marks], [marks.c.mark_id]).where(marks.c.mark_id < marks.c.last_id)
    ChangeMark.delete().where(ChangeMark.mark_id.in_(earlier)).execute()


def _list_id_ranges() -> list[tuple[int, int]]:
    """Return the ranges of consecutive IDs (gaps and islands). A gap may belong to an open transaction."""
    island = ChangeMark.mark_id - fn.ROW_NUMBER().over(order_by=[ChangeMark.mark_id])
    marks = ChangeMark.select(ChangeMark.mark_id, island.alias("island")).alias("marks")
    ranges = Select([marks], [fn.MIN(marks.c.mark_id), fn.MAX(marks.c.mark_id)]).group_by(marks.c.island)
    return rows(ranges.bind(DATABASE.obj))


def _build_sections(table: type[Table]) -> list[backup.BackupSection]:
    """Return two sections for a table: the keys of its deleted rows, and its other marked rows."""
    name = backup.get_table_name(table)
    key = get_primary_key(table)
    typed_key = [
        (stored if field.field_type == TextField.field_type else stored.cast("BIGINT")).alias(field.column_name)
        for stored, field in zip(KEY_FIELDS, key, strict=False)
    ]
    marked = ChangeMark.select(*typed_key).where(ChangeMark.table_name == name).distinct().alias("marked")
    marked_key = [getattr(marked.c, field.column_name) for field in key]
    is_marked_row = reduce(operator.and_, map(operator.eq, key, marked_key, strict=False))

    # The cross join forces SQLite to read the marks first.
    existing: Any = Select([marked], get_fields(table)).join(table, JOIN.CROSS).where(is_marked_row)
    removed: Any = Select([marked], marked_key).where(~fn.EXISTS(table.select(SQL("1")).where(is_marked_row)))
    return [
        backup.BackupSection(REMOVED_PREFIX + name, key, removed.bind(DATABASE.obj)),
        backup.BackupSection(name, get_fields(table), existing.bind(DATABASE.obj)),
    ]


@prepared.change
def _delete_range(first_id: int, last_id: int) -> ModelDelete:
    return ChangeMark.delete().where(ChangeMark.mark_id.between(first_id, last_id))
