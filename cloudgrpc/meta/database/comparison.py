"""Check that a PostgreSQL table has exactly the same rows as its SQLite source, reading both in key order."""

from __future__ import annotations

from itertools import zip_longest
from typing import TYPE_CHECKING

from cloudgrpc.errors import RowDiffers
from cloudgrpc.meta.database import copy_target
from cloudgrpc.meta.models import DATABASE

if TYPE_CHECKING:
    from collections.abc import Iterator

    from cloudgrpc.meta.database.sqlite_source import Heading, Row, Source


def compare(source: Source, heading: Heading) -> Iterator[int]:
    """Compare a table batch by batch, yielding the number of matching rows in each. Raises: RowDiffers."""
    batch = copy_target.batch_rows(heading)
    with copy_target.converting_errors(), DATABASE.obj.atomic():
        copied = copy_target.in_order(heading, batch)
        sqlite_rows: list[Row]
        postgres_rows: list[Row]
        for sqlite_rows, postgres_rows in zip_longest(source.in_order(heading, batch), copied, fillvalue=[]):
            # In Python, PostgreSQL's True equals SQLite's 1, but a string never equals a number.
            if sqlite_rows != postgres_rows:
                raise _difference(heading, sqlite_rows, postgres_rows)
            yield len(sqlite_rows)


def _difference(heading: Heading, sqlite_rows: list[Row], postgres_rows: list[Row]) -> RowDiffers:
    """Return an error describing the first difference between two batches that start at the same offset."""
    for sqlite_row, postgres_row in zip_longest(sqlite_rows, postgres_rows):
        if sqlite_row == postgres_row:
            continue
        if postgres_row is None or (
            sqlite_row is not None and heading.key_of(sqlite_row) < heading.key_of(postgres_row)
        ):
            return _differs(heading, sqlite_row, "wasn't copied")
        if sqlite_row is None or heading.key_of(postgres_row) < heading.key_of(sqlite_row):
            return _differs(heading, postgres_row, "doesn't exist in SQLite")
        pairs = zip(heading.columns, sqlite_row, postgres_row, strict=True)
        return _differs(
            heading, sqlite_row, f"has different values for {', '.join((name for name, a, b in pairs if a != b))}"
        )
    raise AssertionError("the batches differ, but no differing row was found")


def _differs(heading: Heading, row: Row, reason: str) -> RowDiffers:
    return RowDiffers(table=heading.table, key=copy_target.key_words(heading, row), reason=reason)
