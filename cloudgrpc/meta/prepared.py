"""Compile queries once and run them many times.

peewee needs at least 0.3 ms to compile a query. That is ten times as long as running the compiled query. Queries that
run for every file or chunk are therefore prepared.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import peewee

from cloudgrpc.meta.models import DATABASE

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

SOME = 100  # how many IDs one statement takes


class Blank:
    """A placeholder for a value that is known only when the query runs."""

    def __init__(self, name: str) -> None:
        self.name = name


def blank(name: str) -> Any:
    """Return a placeholder for use in a peewee query. Its value is passed to the database unconverted."""
    return peewee.Value(Blank(name), converter=False)


def some(name: str) -> list[Any]:
    """Return placeholders for `SOME` IDs, for a condition such as `column.in_(…)`. `spread` returns their values."""
    return [blank(f"{name}{place}") for place in range(SOME)]


def spread(name: str, ids: Sequence[str]) -> Iterator[dict[str, str]]:
    """Split any number of IDs into batches of values for the placeholders of `some`.

    The last batch is filled up with "", which is never the ID of a row.
    """
    for start in range(0, len(ids), SOME):
        batch = [*ids[start : start + SOME], *[""] * SOME][:SOME]
        yield {f"{name}{place}": one for place, one in enumerate(batch)}


class Prepared:
    """A query that is compiled at its first use.

    `build` returns the query with placeholders. It is called once for each database engine.
    """

    def __init__(self, build: Callable[[], Any]) -> None:
        self._build = build
        self._compiled: dict[type, tuple[str, list[Any]]] = {}

    def one(self, **values: object) -> Any:
        """Return the first row as a tuple of the selected columns, or None if there is none."""
        return self._run(values).fetchone()

    def named(self, **values: object) -> Any:
        """Return the first row as a dictionary by the names of its columns, or None if there is none."""
        cursor = self._run(values)
        row = cursor.fetchone()
        return row and {column[0]: value for column, value in zip(cursor.description, row, strict=True)}

    def all_named(self, **values: object) -> list[dict[str, Any]]:
        cursor = self._run(values)
        names = [column[0] for column in cursor.description]
        return [dict(zip(names, row, strict=True)) for row in cursor.fetchall()]

    def all(self, **values: object) -> list[Any]:
        return list(self._run(values).fetchall())

    def run(self, **values: object) -> int:
        """Return the number of changed rows."""
        return int(self._run(values).rowcount)

    def _run(self, values: dict[str, object]) -> Any:
        engine = type(DATABASE.obj)
        if engine not in self._compiled:
            self._compiled[engine] = self._build().sql()
        sql, slots = self._compiled[engine]
        return DATABASE.execute_sql(sql, [values[slot.name] if isinstance(slot, Blank) else slot for slot in slots])
