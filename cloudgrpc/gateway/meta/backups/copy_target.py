"""Copy a SQLite database into an empty PostgreSQL database.

    nothing --begin--> tables without indexes and foreign keys, `database_copy` --fill--> rows --finish--> a database

Each step is one transaction. The `database_copy` table records which steps are complete, so the copy can resume after a
crash. The last step drops that table. Gateways won't start on the database while it exists.
"""

from __future__ import annotations

import re
from contextlib import contextmanager
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

import peewee
import psycopg2
import psycopg2.errors

from cloudgrpc.errors import DatabaseInUse, DatabaseNotEmpty, DatabaseUnavailable, DatabaseUnfit, RowNotCopied
from cloudgrpc.gateway.meta import bulk, connection, schema
from cloudgrpc.gateway.meta.models import DATABASE

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator

    from cloudgrpc import config
    from cloudgrpc.gateway.meta.backups.sqlite_source import Row, SqliteSource, SqliteTableHeading

# The number of rows to read at a time, to limit memory use.
BATCH = 10_000

# Smaller batches for wide rows. Thumbnails and upload tail pages can be up to 44 kB each, and a row of the search index
# can contain 200,000 letters.
WIDE_ROW_BATCH_SIZES = {"thumbnail": 200, "upload_tail": 200, "search_row": 50}

# How long to wait for the lock, which may still be held by the connection of a killed command.
TURN_WAIT = "15s"

# The kinds of row in the `database_copy` table.
SOURCE = "source"
TABLE = "table"
DEFERRED = "later"
# All tables and views in the database, except those that belong to PostgreSQL itself or to extensions.
ALL_TABLES_SQL = """
    SELECT c.relname FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
    WHERE c.relkind IN ('r', 'p', 'v', 'm', 'f') AND n.nspname <> 'information_schema' AND left(n.nspname, 3) <> 'pg_'
    AND NOT EXISTS (SELECT 1 FROM pg_depend d WHERE d.classid = 'pg_class'::regclass AND d.objid = c.oid
                    AND d.deptype = 'e')
    ORDER BY c.relname"""
# The indexes to drop before the copy and recreate afterwards. Indexes that back constraints are kept, because they
# detect duplicate rows.
INDEXES_SQL = """
    SELECT format('%%I', c.relname), pg_get_indexdef(c.oid) FROM pg_index i JOIN pg_class c ON c.oid = i.indexrelid
    JOIN pg_class t ON t.oid = i.indrelid WHERE t.relname = ANY(%s) AND t.relnamespace = current_schema()::regnamespace
    AND NOT EXISTS (SELECT 1 FROM pg_constraint k WHERE k.conindid = c.oid AND k.contype <> 'f')
    ORDER BY c.relname"""
FOREIGN_KEYS_SQL = """
    SELECT format('%%I', t.relname), format('%%I', k.conname), pg_get_constraintdef(k.oid) FROM pg_constraint k
    JOIN pg_class t ON t.oid = k.conrelid
    WHERE k.contype = 'f' AND t.relname = ANY(%s) AND t.relnamespace = current_schema()::regnamespace
    ORDER BY k.conname"""


@dataclass(frozen=True)
class DatabaseCopyStart:
    is_new: bool
    # The number of rows already copied for each table.
    rows: dict[str, int]


@contextmanager
def connect(settings: config.Database) -> Iterator[None]:
    """Connect this process to the database, and lock out other copy operations and starting gateways.

    Raises: DatabaseInUse, DatabaseUnavailable.
    """
    engine = peewee.PostgresqlDatabase(settings.name, **connection.build_parameters(settings, "migrate-database"))
    DATABASE.initialize(engine)
    try:
        with convert_errors():
            engine.connect()
            _execute(f"SET lock_timeout = '{TURN_WAIT}'")
            try:
                _query("SELECT pg_advisory_lock(%s)", schema.SCHEMA_LOCK_ID)
            except peewee.OperationalError as error:
                if not isinstance(getattr(error, "orig", None), psycopg2.errors.LockNotAvailable):
                    raise
                user = "another copy operation or a gateway that's starting up"
                raise DatabaseInUse(database=f"PostgreSQL {settings.name}", user=user) from error
            yield
    finally:
        engine.close()


def begin(source: SqliteSource, database: str, *, should_restart: bool) -> DatabaseCopyStart:
    """Prepare an empty database, or resume an interrupted copy. `database` is the name to use in errors.

    An interrupted copy restarts from the beginning if `should_restart` is set or the source has changed in the
    meantime.

    Raises: DatabaseNotEmpty, DatabaseUnfit, SchemaNewer.
    """
    with convert_errors(), DATABASE.obj.atomic():
        _check_encoding(database)
        if DATABASE.obj.table_exists(schema.COPY_MARKER_TABLE):
            saved_state = _query(f"SELECT words FROM {schema.COPY_MARKER_TABLE} WHERE kind = %s", SOURCE)[0][0]  # noqa: S608 - our own tables
            if not saved_state.startswith(source.cluster_id):
                raise DatabaseNotEmpty(database=database, what="an unfinished copy of another server's database")
            if saved_state == source.state and not should_restart:
                return DatabaseCopyStart(is_new=False, rows=_read_copied_counts())
            _drop_all()
        elif existing := _query(ALL_TABLES_SQL):
            raise _build_not_empty_error(database, [name for (name,) in existing], source)
        _prepare(source, database)
        return DatabaseCopyStart(is_new=True, rows=_read_copied_counts())


def get_batch_size(heading: SqliteTableHeading) -> int:
    """Return the number of rows per batch for a table."""
    return WIDE_ROW_BATCH_SIZES.get(heading.table, BATCH)


def fill(source: SqliteSource, heading: SqliteTableHeading) -> int:
    """Copy the next batch of a table's rows, and return the number copied (0 when the table is done).

    The SQLite rowid of the last copied row is saved in the same transaction, so an interrupted copy can resume from
    there.

    Raises: RowNotCopied.
    """
    with convert_errors(), DATABASE.obj.atomic():
        ((rowid,),) = _query(
            f"SELECT rowid FROM {schema.COPY_MARKER_TABLE} WHERE kind = %s AND words = %s",  # noqa: S608 - our own tables
            TABLE,
            heading.table,
        )
        rows, last = source.after(heading, rowid, get_batch_size(heading))
        if rows:
            with bulk.preserve_change_tokens():
                _copy_in(heading, rows)
            _execute(
                f"UPDATE {schema.COPY_MARKER_TABLE} SET rowid = %s, rows = rows + %s WHERE kind = %s AND words = %s",  # noqa: S608 - our own tables
                *(last, len(rows), TABLE, heading.table),
            )
    return len(rows)


def finish(source: SqliteSource) -> None:
    """Add indexes, foreign keys and sequences, so that gateways can use the database. Raises: DatabaseUnfit."""
    with convert_errors(), DATABASE.obj.atomic():
        for (statement,) in _query(
            f"SELECT words FROM {schema.COPY_MARKER_TABLE} WHERE kind = %s ORDER BY rowid",  # noqa: S608 - our own tables
            DEFERRED,
        ):
            try:
                _execute(statement)
            except peewee.IntegrityError as error:
                # SQLite contains rows that violate its own constraints.
                reason = f"its rows are inconsistent: {_first_line(error)}"
                raise DatabaseUnfit(database="SQLite", reason=reason) from error
        for heading in source.headings:
            _set_sequences(heading)
        _execute(f"DROP TABLE {schema.COPY_MARKER_TABLE}")
    with convert_errors():
        # PostgreSQL needs these statistics to plan its queries.
        for heading in source.headings:
            _execute(f"ANALYZE {heading.table}")


def read_in_key_order(heading: SqliteTableHeading, batch: int) -> Iterator[list[Row]]:
    """Yield all rows in batches, ordered by key, with text sorted bytewise. Call this in a transaction."""
    types = dict(_list_columns(heading.table))
    key = ", ".join(f'{column} COLLATE "C"' if types[column] == "text" else column for column in heading.key)
    query = f"SELECT {', '.join(heading.columns)} FROM {heading.table} ORDER BY {key}"  # noqa: S608 - our own tables
    _execute(f"DECLARE compared NO SCROLL CURSOR FOR {query}")
    while rows := _query(f"FETCH {batch} FROM compared"):
        yield list(map(_convert_binary, rows)) if "bytea" in types.values() else rows
    _execute("CLOSE compared")


def _convert_binary(row: Row) -> Row:
    """Convert psycopg2's memory views, which never compare equal to bytes."""
    return tuple(bytes(value) if isinstance(value, memoryview) else value for value in row)


@contextmanager
def convert_errors() -> Iterator[None]:
    """Convert PostgreSQL errors to CloudGrpc errors. Raises: DatabaseUnavailable, DatabaseUnfit."""
    try:
        yield
    except (peewee.OperationalError, peewee.InterfaceError) as error:
        raise DatabaseUnavailable(reason=_first_line(error)) from error
    except (peewee.ProgrammingError, peewee.InternalError) as error:
        # For example, permissions are missing or the server is read-only.
        raise DatabaseUnfit(database=f"PostgreSQL {DATABASE.obj.database}", reason=_first_line(error)) from error


def drop_indexes_and_foreign_keys(tables: list[str], keep_references_to: Collection[str] = ()) -> list[str]:
    """Prepare tables for a bulk load, and return the statements that recreate their indexes and foreign keys."""
    statements = []
    for name, statement in _query(INDEXES_SQL, tables):
        _execute(f"DROP INDEX {name}")
        statements.append(statement)
    for table, name, definition in _query(FOREIGN_KEYS_SQL, tables):
        if not any(f" REFERENCES {kept}(" in definition for kept in keep_references_to):
            _execute(f"ALTER TABLE {table} DROP CONSTRAINT {name}")
            statements.append(f"ALTER TABLE {table} ADD CONSTRAINT {name} {definition}")
    return statements


def _check_encoding(database: str) -> None:
    ((encoding,),) = _query("SHOW server_encoding")
    if encoding != "UTF8":
        raise DatabaseUnfit(database=database, reason=f"its encoding is {encoding}, not UTF8")


def _build_not_empty_error(database: str, tables: list[str], source: SqliteSource) -> DatabaseNotEmpty:
    if not {"cluster", "account", "node", "entry"} <= set(tables):
        shown = ", ".join(ascii(name)[1:-1] for name in tables[:4])
        more = f" and {len(tables) - 4} more" if len(tables) > 4 else ""
        return DatabaseNotEmpty(database=database, what=f"the tables {shown}{more}")
    clusters = [cluster_id for (cluster_id,) in _query("SELECT cluster_id FROM cluster")]
    counts = [_query(f"SELECT COUNT(*) FROM {name}")[0][0] for name in ("account", "node", "entry")]  # noqa: S608
    is_own_copy = clusters == [source.cluster_id]
    description = "an earlier copy of this server's database" if is_own_copy else "a server's database"
    what = f"{description} (accounts: {counts[0]:,}, nodes: {counts[1]:,}, files and folders: {counts[2]:,})"
    return DatabaseNotEmpty(database=database, what=what, is_own_copy=is_own_copy)


def _prepare(source: SqliteSource, database: str) -> None:
    """Create the source's schema in the empty database, and record the copy plan in `database_copy`.

    Indexes and foreign keys are dropped so that the tables can be loaded quickly and in any order. The statements that
    recreate them are saved as `DEFERRED` rows for `finish` to run.
    """
    schema.migrate(source.steps[-1])
    for heading in source.headings:
        if {name for name, _ in _list_columns(heading.table)} != set(heading.columns) or not heading.key:
            raise DatabaseUnfit(
                database=database, reason=f"the SQLite table {heading.table} doesn't match this version of CloudGrpc"
            )
    tables = [heading.table for heading in source.headings]
    _execute(
        f"CREATE TABLE {schema.COPY_MARKER_TABLE} (kind TEXT NOT NULL, words TEXT NOT NULL, rowid BIGINT NOT NULL "
        "DEFAULT 0, rows BIGINT NOT NULL DEFAULT 0)"
    )
    deferred = drop_indexes_and_foreign_keys(tables)
    # Migrations may insert rows, which would collide with the copied ones.
    _execute(f"TRUNCATE {', '.join(tables)}")
    plan = [(SOURCE, source.state, 0), *((TABLE, table, 0) for table in tables)]
    plan += [(DEFERRED, statement, index) for index, statement in enumerate(deferred)]
    for row in plan:
        _execute(f"INSERT INTO {schema.COPY_MARKER_TABLE} (kind, words, rowid) VALUES (%s, %s, %s)", *row)  # noqa: S608 - our own tables


def _drop_all() -> None:
    """Drop the tables left by an earlier copy."""
    tables = [name for (name,) in _query(f"SELECT words FROM {schema.COPY_MARKER_TABLE} WHERE kind = %s", TABLE)]  # noqa: S608 - our own tables
    _execute(f"DROP TABLE {', '.join([*tables, 'schema_step', schema.COPY_MARKER_TABLE])}")


def _read_copied_counts() -> dict[str, int]:
    return dict(_query(f"SELECT words, rows FROM {schema.COPY_MARKER_TABLE} WHERE kind = %s", TABLE))  # noqa: S608 - our own tables


def _copy_in(heading: SqliteTableHeading, rows: list[Row]) -> None:
    """Insert rows with COPY. Raises: RowNotCopied, with the key of the row that PostgreSQL rejected."""
    try:
        with peewee.__exception_wrapper__:  # type: ignore[attr-defined] # bypasses peewee, which is slow for many rows
            bulk.copy_in(DATABASE.obj.cursor(), f"{heading.table} ({', '.join(heading.columns)})", rows)
    except (peewee.DataError, peewee.IntegrityError) as error:
        # SQLite accepts values that PostgreSQL rejects, such as text containing NUL or a number too large for its
        # column.
        cause = getattr(error, "orig", None)
        context = cause.diag.context or "" if isinstance(cause, psycopg2.Error) else ""
        # Extract the failing line number in a way that doesn't depend on the server's language.
        match = re.search(r"(?m)^\D*COPY\D*(\d+)", context)
        key = format_key(heading, rows[int(match[1]) - 1]) if match else "unknown"
        raise RowNotCopied(table=heading.table, key=key, reason=_first_line(error)) from error


def format_key(heading: SqliteTableHeading, row: Row) -> str:
    """Format a row's key for display. Keys are IDs and names, never secrets."""
    return ", ".join(ascii(value)[:80] for value in heading.primary_key(row))


def _first_line(error: peewee.PeeweeException) -> str:
    return next(iter(str(error).strip().splitlines()), "no reason given")


def _list_columns(table: str) -> list[tuple[str, str]]:
    """Return the name and type of each column in a table."""
    return _query(
        "SELECT column_name, data_type FROM information_schema.columns WHERE table_name = %s"
        " AND table_schema = current_schema() ORDER BY ordinal_position",
        table,
    )


def _set_sequences(heading: SqliteTableHeading) -> None:
    """Advance a table's sequences past the copied values, because COPY doesn't update them."""
    for column, _ in _list_columns(heading.table):
        ((sequence,),) = _query("SELECT pg_get_serial_sequence(%s, %s)", heading.table, column)
        if sequence:
            _execute(
                f"SELECT setval(%s, COALESCE(MAX({column}), 1), MAX({column}) IS NOT NULL)"  # noqa: S608 - our own tables
                f" FROM {heading.table}",
                sequence,
            )


def _query(sql: str, *values: Any) -> list[Any]:
    return list(DATABASE.execute_sql(sql, values or None).fetchall())


def _execute(sql: str, *values: Any) -> None:
    DATABASE.execute_sql(sql, values or None)
