"""Compile queries once and run them many times.

peewee needs at least 0.3 ms to compile a query. That is ten times as long as running the compiled query. Queries that
run for every file, chunk, sign-in or round of upkeep are therefore prepared.
"""

from __future__ import annotations

import functools
import re
import threading
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any, Generic, TypeVar

import peewee

from cloudgrpc.meta.models import DATABASE

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

Row = TypeVar("Row")

SOME = 128  # how many IDs, or rows to insert, one statement takes

_WORD = re.compile(r"[a-z]*")
_MARK = "\0"  # stands for a list of placeholders until its length is known
_INSERT = re.compile(r"(INSERT .* VALUES )(\([^()]*\))(?: RETURNING .*)?")


class Blank:
    """A placeholder for a value that is known only when the query runs."""

    def __init__(self, name: str) -> None:
        self.name = name


class Blanks(Blank):
    """A placeholder for a list of IDs."""


class _Held(threading.local):
    def __init__(self) -> None:
        self.rows: dict[Prepared, list[dict[str, Any]]] = {}


_held = _Held()
_by_code: dict[object, Prepared] = {}


def prepared(build: Callable[[], Any]) -> Prepared:
    """Prepare a query inside the only function that uses it. `build` must not use that function's variables."""
    if build.__code__ not in _by_code:
        if build.__closure__:
            raise AssertionError(f"the first values of {build.__code__.co_freevars} would stay in the query")
        _by_code[build.__code__] = Prepared(build)
    return _by_code[build.__code__]


def insert_row(table: type[peewee.Model], **values: object) -> None:
    """Insert a row by a prepared statement. The table's defaults must be constants."""
    _inserting(table, *values).run(**values)


def update_row(key: peewee.Field[Any], which: object, /, **values: object) -> None:
    """Change the row whose `key` is `which`, by a prepared statement."""
    _updating(key.model, key.name, *values).run(_which=which, **values)


@functools.cache
def _inserting(table: type[peewee.Model], *columns: str) -> Prepared:
    return Prepared(lambda: table.insert(**{name: blank(name) for name in columns}))


@functools.cache
def _updating(table: type[peewee.Model], key: str, *columns: str) -> Prepared:
    values = {name: blank(name) for name in columns}
    return Prepared(lambda: table.update(**values).where(getattr(table, key) == blank("_which")))


def blank(name: str) -> Any:
    """Return a placeholder for use in a peewee query. Its value is passed to the database unconverted."""
    return peewee.Value(Blank(name), converter=False)


def some(name: str) -> list[Any]:
    """Return a placeholder for up to `SOME` IDs, for a condition such as `column.in_(…)`."""
    return [peewee.Value(Blanks(name), converter=False)]


def spread(name: str, ids: Sequence[str]) -> Iterator[dict[str, Sequence[str]]]:
    """Split any number of IDs into values for the placeholder of `some`."""
    for start in range(0, len(ids), SOME):
        yield {name: ids[start : start + SOME]}


@contextmanager
def inserted_together(*inserts: Prepared) -> Iterator[None]:
    """Hold back the rows that the block gives to these plain INSERTs, and insert many at a time, in this order.

    Queries inside the block may not see these rows.
    """
    _held.rows = {insert: [] for insert in inserts}
    try:
        yield
        _insert_held()
    finally:
        _held.rows = {}


def _insert_held() -> None:
    for insert, rows in _held.rows.items():
        if rows:
            insert.insert_all(rows)
            rows.clear()


class Prepared:
    """A query that is compiled at its first use.

    `build` returns the query with placeholders. It is called once for each database engine.
    """

    def __init__(self, build: Callable[[], Any]) -> None:
        self._build = build
        self._compiled: dict[str, tuple[str, list[Any]]] = {}  # by the engine's placeholder

    def one(self, **values: object) -> Any:
        """Return the first row as a tuple of the selected columns, or None if there is none."""
        return self._run(values).fetchone()

    def named(self, **values: object) -> Any:
        """Return the first row as a dictionary by the names of its columns, or None if there is none."""
        cursor = self._run(values)
        row = cursor.fetchone()
        return row and {column[0]: value for column, value in zip(cursor.description, row, strict=True)}

    def all_named(self, **values: object) -> list[dict[str, Any]]:
        return _by_name(self._run(values))

    def all(self, **values: object) -> list[Any]:
        return list(self._run(values).fetchall())

    def column(self, **values: object) -> list[Any]:
        """Return the first value of each row."""
        return [row[0] for row in self._run(values).fetchall()]

    def run(self, **values: object) -> int:
        """Return the number of changed rows."""
        if self in _held.rows:
            _held.rows[self].append(values)
            if len(_held.rows[self]) == SOME:
                _insert_held()
            return 1
        return int(self._run(values).rowcount)

    def insert_all(self, rows: Sequence[dict[str, Any]]) -> None:
        """Run a plain INSERT for several rows as one statement."""
        sql, slots = self._statement(DATABASE.param)
        if (parts := _INSERT.fullmatch(sql)) is None:
            raise AssertionError(f"not a plain INSERT: {sql}")
        values = [row[slot.name] if type(slot) is Blank else slot for row in rows for slot in slots]
        DATABASE.execute_sql(parts[1] + ", ".join([parts[2]] * len(rows)), values)

    def _run(self, values: dict[str, Any]) -> Any:
        database = DATABASE.obj
        sql, slots = self._statement(database.param)
        given: list[object] = []
        for slot in slots:
            if type(slot) is Blanks:
                ids = _padded(values[slot.name])
                given += ids
                sql = sql.replace(_MARK, ", ".join([database.param] * len(ids)), 1)
            else:
                given.append(values[slot.name] if type(slot) is Blank else slot)
        return database.execute_sql(sql, given)

    def _statement(self, placeholder: str) -> tuple[str, list[Any]]:
        """Return the SQL and its parameters.

        Fixed words such as 'doomed' become part of the SQL. If a parameter may select a partial index, SQLite plans the
        query again each time it runs.
        """
        if placeholder not in self._compiled:
            compiled, parameters = self._build().sql()
            (sql, *parts), slots = compiled.split(placeholder), []
            for parameter, part in zip(parameters, parts, strict=True):
                if isinstance(parameter, str) and _WORD.fullmatch(parameter):
                    sql += f"'{parameter}'{part}"
                else:
                    sql += (_MARK if type(parameter) is Blanks else placeholder) + part
                    slots.append(parameter)
            self._compiled[placeholder] = sql, slots
        return self._compiled[placeholder]


class Records(Generic[Row]):
    """A prepared SELECT whose rows are instances of a class. Each column fills the field of its name or alias."""

    def __init__(self, kind: Callable[..., Row], build: Callable[[], Any]) -> None:
        self._kind = kind
        self._query = Prepared(build)

    def one(self, **values: object) -> Row | None:
        row = self._query.named(**values)
        return self._kind(**row) if row else None

    def all(self, **values: object) -> list[Row]:
        return [self._kind(**row) for row in self._query.all_named(**values)]

    def among(self, ids: Sequence[str], **values: object) -> list[Row]:
        """Return the rows for any number of IDs, which fill the placeholder `some("ids")`."""
        return [row for batch in spread("ids", ids) for row in self.all(**batch, **values)]


def records(kind: Callable[..., Row], query: Any) -> list[Row]:
    """Run a query that is not prepared, and return its rows as `Records` does."""
    return [kind(**row) for row in _by_name(DATABASE.execute(query))]


def _by_name(cursor: Any) -> list[dict[str, Any]]:
    names = [column[0] for column in cursor.description]
    return [dict(zip(names, row, strict=True)) for row in cursor.fetchall()]


def _padded(ids: Sequence[str]) -> list[str]:
    """Fill a list up with "", which is never an ID, so that SQLite has to keep statements for only a few lengths."""
    length = next(length for length in (8, 64, SOME) if length >= len(ids))
    return [*ids, *[""] * (length - len(ids))]
