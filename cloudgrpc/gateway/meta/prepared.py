"""Compile typed queries once and run them many times.

peewee takes at least 0.3 ms to compile a query, which is ten times as long as running it. Queries that run for every
file, chunk, sign-in or maintenance run are therefore prepared:

    @prepared.rows(tuple[str, int])
    def _sizes(entry_id: str) -> ModelSelect[Version]:
        return Version.select(Version.version_id, Version.size_bytes).where(Version.entry == entry_id)

The function body runs once per database engine, with placeholders as its arguments, so it must not read the clock or
the database. Arguments are passed to the database without conversion. A `Sequence[str]` parameter accepts any number of
IDs for `column.in_(...)`, and the query runs once for each batch of `BATCH_SIZE` IDs.

PostgreSQL plans a prepared query once per connection, without knowing the arguments, so a condition that selects a
partial index must be a constant.

The row type can be a tuple, a single column's value, or a class whose fields match the column names or aliases. A test
checks the row type against the selected columns.
"""

from __future__ import annotations

import functools
import inspect
import re
import threading
from contextlib import contextmanager
from dataclasses import fields, is_dataclass
from decimal import Decimal
from operator import methodcaller
from types import UnionType
from typing import TYPE_CHECKING, Any, ParamSpec, get_origin, is_typeddict

import peewee

from cloudgrpc.gateway.meta.models import DATABASE
from cloudgrpc.gateway.meta.postgres_pool import PostgresPool
from cloudgrpc.gateway.meta.postgres_statements import SqlStatement

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence
    from typing import TypeForm

P = ParamSpec("P")

# SUM returns an integer on SQLite, a decimal on PostgreSQL, and None for no rows.
Sum = int | Decimal | None

# The maximum number of IDs, or rows to insert, in one statement.
BATCH_SIZE = 128

_WORD = re.compile(r"[a-z]*")

# On SQLite, a stand-in for a list of placeholders until the length of the list is known.
_ID_LIST_MARKER = "\0"

# Larger INSERTs aren't prepared, because each row count needs a separate statement.
MAX_PREPARED_ROWS = 4

_INSERT = re.compile(r"(?!.* ON CONFLICT)(INSERT .* VALUES )(\(.*?\))(?: RETURNING .*)?")


def rows[Row](kind: TypeForm[Row]) -> Callable[[Callable[P, peewee.Query]], PreparedQuery[P, list[Row]]]:
    """Prepare a query that returns all its rows."""
    if (convert := _make_converter(kind)) is None:
        return lambda build: PreparedQuery(build, methodcaller("fetchall"), list, kind)
    return lambda build: PreparedQuery(build, lambda cursor: convert(cursor, cursor.fetchall()), list, kind)


def row[Row](kind: TypeForm[Row]) -> Callable[[Callable[P, peewee.Query]], PreparedQuery[P, Row | None]]:
    """Prepare a query that returns its first row, or None if there is none."""
    if (convert := _make_converter(kind)) is None:
        return lambda build: PreparedQuery(build, methodcaller("fetchone"), kind=kind)

    def fetch(cursor: Any) -> Any:
        first_row = cursor.fetchone()
        return first_row and convert(cursor, [first_row])[0]

    return lambda build: PreparedQuery(build, fetch, kind=kind)


def number[**P](build: Callable[P, peewee.Query]) -> PreparedQuery[P, int]:
    """Prepare a query that always returns a single number. NULL (the sum of no rows) becomes 0."""
    return PreparedQuery(build, lambda cursor: int(cursor.fetchone()[0] or 0), int, int)


def exists[**P](build: Callable[P, peewee.Query]) -> PreparedQuery[P, bool]:
    """Prepare a query that returns whether it found a row."""
    return PreparedQuery(build, lambda cursor: cursor.fetchone() is not None)


def change[**P](build: Callable[P, peewee.Query]) -> PreparedQuery[P, int]:
    """Prepare an INSERT, UPDATE or DELETE that returns the number of changed rows."""
    return PreparedQuery(build, lambda cursor: cursor.rowcount, int)


def deferred[**P](build: Callable[P, peewee.Query]) -> PreparedQuery[P, None]:
    """Prepare a write that PostgreSQL may only receive with the next statement or the COMMIT, to save a round trip.

    Later queries see its effect. But it fails late, so use `change` if the caller handles its error, or relies on its
    row locks for something outside the database.
    """
    return PreparedQuery(build, None)


def insert_row(table: type[peewee.Model], **values: object) -> None:
    """Insert a row as `table.create` does. The table's defaults must be constants."""
    _insert_query(table, *values)(*values.values())


def update_row(key: peewee.Field[Any], which: str, /, **values: object) -> None:
    """Update the row whose `key` column equals the given ID."""
    _update_query(key.model, key.name, *values)(which, *values.values())


def fetch_records[Row](kind: Callable[..., Row], query: Any) -> list[Row]:
    """Run an unprepared query and return its rows as `kind` instances, matching fields to column names."""
    cursor = DATABASE.execute(query)
    return _make_named_converter(kind)(cursor, cursor.fetchall())


def execute(statement: SqlStatement, arguments: Sequence[object], *, may_defer: bool = False) -> Any:
    """Run a compiled query and return its cursor. SQLite's driver caches the plans itself."""
    database = DATABASE.obj
    if isinstance(database, PostgresPool):
        return database.execute_prepared(statement, arguments, may_defer=may_defer)
    return database.execute_sql(statement.sql, statement.parameters(arguments))


@contextmanager
def batch_inserts(*inserts: PreparedQuery[..., int]) -> Iterator[None]:
    """Buffer the rows passed to these plain INSERTs within the block, and insert them in batches.

    The INSERTs run in the order given. Queries inside the block may not see the buffered rows. They fail
    late, like `deferred` writes.
    """
    _held.rows = {insert: [] for insert in inserts}
    try:
        yield
        _flush_inserts()
    finally:
        _held.rows = {}


class PreparedQuery[**P, Result]:
    """A query that's compiled the first time it's called.

    `read` extracts the result from the cursor, and is None for a deferred write. `nothing` returns the result for an
    empty ID list, and the result of each batch is added to it.
    """

    def __init__(
        self,
        build: Callable[P, peewee.Query],
        read: Callable[[Any], Result] | None,
        nothing: Callable[[], Any] | None = None,
        kind: object = None,
    ) -> None:
        self._build: Callable[..., Any] = build
        self._read = read
        self._nothing = nothing
        self.kind = kind
        self._names = tuple(inspect.signature(build).parameters)
        types = [build.__annotations__.get(name) for name in self._names]
        self._ids_at = types.index("Sequence[str]") if "Sequence[str]" in types else None
        # Keyed by the engine's placeholder and the number of arguments.
        self._compiled: dict[tuple[str, int], SqlStatement] = {}

    def __call__(self, *args: P.args, **kwargs: P.kwargs) -> Result:
        """Run the query with these arguments, compiling it on the first call.

        Inside `batch_inserts`, an INSERT only buffers its row. A list of IDs is split into batches, and their
        results are combined.
        """
        values: Any = args
        for name in self._names[len(args) :] if kwargs else ():
            values += (kwargs[name],)
        if self in _held.rows:
            _held.rows[self].append(values)
            if len(_held.rows[self]) == BATCH_SIZE:
                _flush_inserts()
            return 1  # type: ignore[return-value]
        statement = self.statement(len(values))
        read = self._read
        if self._ids_at is None:
            cursor = execute(statement, values, may_defer=read is None)
            return read(cursor) if read else None  # type: ignore[return-value]
        result: Any = self._nothing() if self._nothing else None
        ids = values[self._ids_at]
        for start in range(0, len(ids), BATCH_SIZE):
            batch = list(values)
            batch[self._ids_at] = list(ids[start : start + BATCH_SIZE])
            cursor = _execute_with_ids(statement, batch, self._ids_at, may_defer=read is None)
            if read:
                result += read(cursor)
        return result  # type: ignore[no-any-return]

    def build_query(self, count: int) -> Any:
        """Build the peewee query with placeholders for `count` arguments."""
        placeholders = [_Placeholder(_Slot(index), converter=False) for index in range(count)]
        arguments = [[value] if index == self._ids_at else value for index, value in enumerate(placeholders)]
        positional_count = count - self._build.__code__.co_kwonlyargcount
        return self._build(
            *arguments[:positional_count],
            **dict(zip(self._names[positional_count:], arguments[positional_count:], strict=False)),
        )

    def insert_all(self, new_rows: Sequence[tuple[object, ...]]) -> None:
        """Run a plain INSERT for several rows as one statement."""
        single = self.statement(len(new_rows[0]))
        statement = _expand_insert(single.sql, len(new_rows), len(single.order))
        parameters = [value for row_values in new_rows for value in single.parameters(row_values)]
        if len(new_rows) <= MAX_PREPARED_ROWS:
            execute(statement, parameters, may_defer=True)
        else:
            DATABASE.execute_sql(statement.sql, parameters)

    def statement(self, count: int) -> SqlStatement:
        """Return the compiled statement for the current engine and `count` arguments."""
        key = DATABASE.obj.param, count
        return self._compiled.get(key) or self._compile(*key)

    def _compile(self, placeholder: str, count: int) -> SqlStatement:
        """Compile the query for one engine.

        Constant words such as 'doomed' are inlined in the SQL, because SQLite replans a query on every run if a
        parameter could select a partial index.
        """
        compiled, parameters = self.build_query(count).sql()
        (sql, *parts) = compiled.split(placeholder)
        constants = list[object]()
        order = []
        for parameter, part in zip(parameters, parts, strict=True):
            if isinstance(parameter, str) and _WORD.fullmatch(parameter):
                sql += f"'{parameter}'{part}"
                continue
            if type(parameter) is _Slot:
                order.append(parameter.at)
            else:
                order.append(count + len(constants))
                constants.append(parameter)
            sql += (_ID_LIST_MARKER if order[-1] == self._ids_at else placeholder) + part
        if isinstance(DATABASE.obj, peewee.PostgresqlDatabase):
            sql = sql.replace(f" IN ({_ID_LIST_MARKER})", f" = ANY({placeholder})")
        return self._compiled.setdefault((placeholder, count), SqlStatement(sql, order, tuple(constants)))


class _Slot:
    """An SQL parameter that's bound to the argument at a given position."""

    def __init__(self, at: int) -> None:
        self.at = at


class _Placeholder(peewee.Value):
    def __bool__(self) -> bool:
        raise AssertionError("a prepared query can't branch on an argument")


class _PendingInserts(threading.local):
    def __init__(self) -> None:
        self.rows: dict[PreparedQuery[..., Any], list[Any]] = {}


_held = _PendingInserts()


def _flush_inserts() -> None:
    for insert, pending_rows in _held.rows.items():
        if pending_rows:
            insert.insert_all(pending_rows)
            pending_rows.clear()


@functools.cache
def _insert_query(table: type[peewee.Model], *columns: str) -> PreparedQuery[..., None]:
    return PreparedQuery(lambda *values: table.insert(dict(zip(columns, values, strict=True))), lambda _: None)


@functools.cache
def _update_query(table: type[peewee.Model], key: str, *columns: str) -> PreparedQuery[..., None]:
    def build(which: str, *values: object) -> peewee.ModelUpdate:
        return table.update(dict(zip(columns, values, strict=True))).where(getattr(table, key) == which)

    return PreparedQuery(build, lambda _: None)


def _make_converter(kind: Any) -> Callable[[Any, list[Any]], list[Any]] | None:
    if get_origin(kind) is tuple:
        return None
    if kind in (str, int, bytes) or isinstance(kind, UnionType):
        return lambda _, found: [raw_row[0] for raw_row in found]
    return _make_named_converter(kind)


def _make_named_converter(kind: Any) -> Callable[[Any, list[Any]], list[Any]]:
    """Return a function that converts a cursor's rows to `kind` instances, matching fields to column names."""
    bool_fields = [field.name for field in fields(kind) if field.type == "bool"] if is_dataclass(kind) else []
    is_dict = is_typeddict(kind)

    def convert(cursor: Any, raw_rows: list[Any]) -> list[Any]:
        names = [column[0] for column in cursor.description]
        converted = []
        for raw_row in raw_rows:
            named = dict(zip(names, raw_row))  # noqa: B905 - the lengths agree, and the keyword takes time
            # SQLite returns booleans as numbers.
            for flag in bool_fields:
                if flag in named:
                    named[flag] = bool(named[flag])
            converted.append(named if is_dict else kind(**named))
        return converted

    return convert


def _execute_with_ids(statement: SqlStatement, arguments: Sequence[Any], ids_at: int, *, may_defer: bool) -> Any:
    """Run a query with an ID list at `ids_at`. PostgreSQL takes an array; SQLite needs a parameter per ID."""
    if _ID_LIST_MARKER not in statement.sql:
        return execute(statement, arguments, may_defer=may_defer)
    ids = _pad_ids(arguments[ids_at])
    parameters: list[object] = []
    for at, value in zip(statement.order, statement.parameters(arguments), strict=True):
        parameters += ids if at == ids_at else [value]
    return DATABASE.execute_sql(statement.sql.replace(_ID_LIST_MARKER, ", ".join("?" * len(ids))), parameters)


@functools.lru_cache(maxsize=256)
def _expand_insert(insert_sql: str, count: int, values_per_row: int) -> SqlStatement:
    """Expand a plain single-row INSERT to `count` rows."""
    if (parts := _INSERT.fullmatch(insert_sql)) is None:
        raise AssertionError(f"not a plain INSERT: {insert_sql}")
    return SqlStatement(parts[1] + ", ".join([parts[2]] * count), order=range(count * values_per_row))


def _pad_ids(ids: Sequence[str]) -> list[str]:
    """Pad a list with "" (never a valid ID), so that SQLite only caches statements for a few list lengths."""
    length = next(length for length in (8, 64, BATCH_SIZE) if length >= len(ids))
    return [*ids, *[""] * (length - len(ids))]
