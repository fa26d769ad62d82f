"""Check that a PostgreSQL table has exactly the same rows as its SQLite source, reading both in key order."""

from __future__ import annotations

from itertools import zip_longest
from typing import TYPE_CHECKING

from cloudgrpc.errors import RowDiffers
from cloudgrpc.gateway.meta.backups import copy_target
from cloudgrpc.gateway.meta.models import DATABASE

if TYPE_CHECKING:
    from collections.abc import Iterator

    from cloudgrpc.gateway.meta.backups.sqlite_source import Row, SqliteSource, SqliteTableHeading


def compare(source: SqliteSource, heading: SqliteTableHeading) -> Iterator[int]:
    """Compare a table batch by batch, yielding the number of matching rows in each. Raises: RowDiffers."""
    batch = copy_target.get_batch_size(heading)
    with copy_target.convert_errors(), DATABASE.obj.atomic():
        copied = copy_target.read_in_key_order(heading, batch)
        sqlite_rows: list[Row]
        postgres_rows: list[Row]
        for sqlite_rows, postgres_rows in zip_longest(source.read_sorted(heading, batch), copied, fillvalue=[]):
            # In Python, PostgreSQL's True equals SQLite's 1, but a string never equals a number.
            if sqlite_rows != postgres_rows:
                raise _find_difference(heading, sqlite_rows, postgres_rows)
            yield len(sqlite_rows)


def _find_difference(heading: SqliteTableHeading, sqlite_rows: list[Row], postgres_rows: list[Row]) -> RowDiffers:
    """Return an error describing the first difference between two batches that start at the same offset."""
    for sqlite_row, postgres_row in zip_longest(sqlite_rows, postgres_rows):
        if sqlite_row == postgres_row:
            continue
        if postgres_row is None or (
            sqlite_row is not None and heading.primary_key(sqlite_row) < heading.primary_key(postgres_row)
        ):
            return _make_row_error(heading, sqlite_row, "wasn't copied")
        if sqlite_row is None or heading.primary_key(postgres_row) < heading.primary_key(sqlite_row):
            return _make_row_error(heading, postgres_row, "doesn't exist in SQLite")
        pairs = zip(heading.columns, sqlite_row, postgres_row, strict=True)
        return _make_row_error(
            heading, sqlite_row, f"has different values for {', '.join((name for name, a, b in pairs if a != b))}"
        )
    raise AssertionError("the batches differ, but no differing row was found")


def _make_row_error(heading: SqliteTableHeading, row: Row, reason: str) -> RowDiffers:
    return RowDiffers(table=heading.table, key=copy_target.format_key(heading, row), reason=reason)
