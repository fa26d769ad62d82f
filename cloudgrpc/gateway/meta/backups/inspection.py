"""Inspect a database without changing it, and without delaying a gateway that uses it."""

from __future__ import annotations

import contextlib
import sqlite3
import time
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any
from urllib.parse import quote

import psycopg2

from cloudgrpc.core.backups.key_check import ACCOUNT, StoredKey
from cloudgrpc.core.clock import ClockState
from cloudgrpc.errors import DatabaseUnavailable
from cloudgrpc.gateway.meta.clock import confirmed_time
from cloudgrpc.gateway.meta.connection import build_parameters
from cloudgrpc.gateway.meta.db_errors import reports_damage
from cloudgrpc.gateway.meta.postgres_slots import read_tightest_limit

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from cloudgrpc import config

CONNECT_S = 5
STATEMENT_TIMEOUT_MS = 5_000

# The number of SQLite instructions between timeout checks (a few milliseconds of work).
PROGRESS_STEPS = 100_000

MIGRATIONS_SQL = "SELECT name FROM schema_step ORDER BY name"
SERVER_INFO_SQL = """
SELECT current_setting('server_version_num')::int / 10000,
       current_setting('server_version'),
       extract(epoch FROM clock_timestamp())::float,
       pg_encoding_to_char((SELECT encoding FROM pg_database WHERE datname = current_database())),
       to_regclass('schema_step') IS NOT NULL,
       coalesce(has_schema_privilege(current_schema(), 'CREATE'), false),
       current_setting('fsync') = 'on' AND current_setting('full_page_writes') = 'on'
           AND current_setting('synchronous_commit') <> 'off',
       pg_is_in_recovery()
"""
# Unprivileged users can see the rows in pg_stat_replication, but not their states.
STANDBYS_SQL = """
SELECT (SELECT count(*)::int FROM pg_stat_replication WHERE application_name <> 'pg_basebackup'),
       current_setting('synchronous_standby_names') <> ''
           AND current_setting('synchronous_commit') NOT IN ('off', 'local')
"""
# In Danish and Norwegian, "aa" sorts after "z". Inventories and the audit need IDs to sort in hexadecimal order.
SORTS_IDS = """
SELECT array_agg(id ORDER BY id) = array_agg(id ORDER BY id COLLATE "C")
  FROM (SELECT to_hex(n) AS id FROM generate_series(16, 255) n) ids
"""
UNUSABLE_TABLES_SQL = """
SELECT c.relname FROM pg_class c WHERE c.relnamespace = current_schema()::regnamespace AND c.relkind = 'r'
   AND NOT (has_table_privilege(c.oid, 'SELECT') AND has_table_privilege(c.oid, 'INSERT')
            AND has_table_privilege(c.oid, 'UPDATE') AND has_table_privilege(c.oid, 'DELETE'))
 ORDER BY c.relname
"""


@dataclass(frozen=True)
class SqliteInspection:
    """The state of a SQLite database: its applied migrations, and any problems that the integrity check found.

    `faults` is None if the check timed out.
    """

    steps: list[str]
    faults: list[str] | None


@dataclass(frozen=True)
class PostgresInspection:
    """The state of a PostgreSQL database.

    `clock` is the server's Unix time in seconds, and `asked_at` is this machine's time at the same instant. `taken` is
    the number of connections in use. `unusable` lists the tables that this user doesn't have full read and write access
    to. If the table of migrations is one of them, `steps` is empty.
    """

    major: int
    version: str
    clock: float
    asked_at: float
    encoding: str
    steps: list[str]
    may_create: bool
    max_connections: int
    taken: int
    is_durable: bool
    is_standby: bool
    unusable: list[str]
    sorts_ids: bool


def get_engine_versions() -> dict[str, str]:
    libpq = psycopg2.__libpq_version__
    return {"SQLite": sqlite3.sqlite_version, "libpq": f"{libpq // 10000}.{libpq % 10000}"}


def read_sqlite_migrations(path: Path) -> list[str]:
    """Return the migrations applied to a SQLite database. Raises: DatabaseUnavailable."""
    with _connect_sqlite(path) as connection:
        return _read_sqlite_migrations(connection)


def is_sqlite_used(path: Path) -> bool:
    """Return whether a SQLite database has any accounts or nodes. Raises: DatabaseUnavailable."""
    query = "SELECT 1 FROM account UNION ALL SELECT 1 FROM node LIMIT 1"
    with _connect_sqlite(path) as connection:
        return bool(_read_sqlite_migrations(connection) and connection.execute(query).fetchall())


def inspect_sqlite(path: Path, timeout_s: float) -> SqliteInspection:
    """Check a SQLite database for at most `timeout_s` seconds. Raises: DatabaseUnavailable."""
    with _connect_sqlite(path) as connection:
        steps = _read_sqlite_migrations(connection)
        deadline = time.monotonic() + timeout_s
        connection.set_progress_handler(lambda: time.monotonic() > deadline, PROGRESS_STEPS)
        try:
            faults = [str(fault) for (fault,) in connection.execute("PRAGMA integrity_check(5)") if fault != "ok"]
        except sqlite3.OperationalError as error:
            if error.sqlite_errorcode != sqlite3.SQLITE_INTERRUPT:
                raise
            return SqliteInspection(steps, None)
        return SqliteInspection(steps, faults)


def is_sqlite_damaged(path: Path) -> bool:
    """Read a whole SQLite database without changing it. Raises: DatabaseUnavailable, as for a locked file."""
    with _connect_sqlite(path) as connection:
        try:
            if connection.execute("PRAGMA integrity_check(1)").fetchall() != [("ok",)]:
                return True
            # The integrity check doesn't notice text that is no longer valid UTF-8.
            for (table,) in connection.execute("SELECT name FROM sqlite_master WHERE type = 'table'").fetchall():
                for _ in connection.execute(f'SELECT * FROM "{table}"'):  # noqa: S608 - our own tables
                    pass
        except UnicodeDecodeError:
            # SQLite's error message quotes the damaged schema.
            return True
        except sqlite3.Error as error:
            if not reports_damage(error):
                raise
            return True
    return False


def read_postgres_migrations(settings: config.Database, connect_s: int = CONNECT_S) -> tuple[str, list[str]]:
    """Return the PostgreSQL version and the applied migrations. Raises: DatabaseUnavailable."""
    with _connect_postgres(settings, connect_s) as cursor:
        info = _fetch_row(cursor, SERVER_INFO_SQL)
        return str(info[1]), _fetch_names(cursor, MIGRATIONS_SQL) if info[4] else []


def read_clock_state(settings: config.Database, path: Path) -> ClockState | None:
    """Return the gateways' stored clock state, from PostgreSQL or from the SQLite database at `path`.

    Raises: DatabaseUnavailable, including when the schema is too old.
    """
    query = f"SELECT {', '.join(confirmed_time.COLUMNS)} FROM clock"  # noqa: S608 - our own columns
    if settings.host:
        with _connect_postgres(settings, CONNECT_S) as cursor:
            row = _fetch_row(cursor, query)
    else:
        with _connect_sqlite(path) as connection:
            row = connection.execute(query).fetchone()
    return ClockState(*row) if row else None


def read_account_keys(settings: config.Database, path: Path) -> list[StoredKey]:
    """Return the wrapped account keys, from PostgreSQL or from SQLite at `path`. Raises: DatabaseUnavailable."""
    query = "SELECT account_id, wrapped_key FROM account WHERE wrapped_key <> ''"
    if settings.host:
        with _connect_postgres(settings, CONNECT_S) as cursor:
            cursor.execute(query)
            rows = cursor.fetchall()
    else:
        with _connect_sqlite(path) as connection:
            rows = connection.execute(query).fetchall()
    return [StoredKey(ACCOUNT, account_id, account_id, wrapped) for account_id, wrapped in rows]


def read_standby_status(settings: config.Database) -> tuple[int, bool]:
    """Return how many standbys are connected, and whether commits wait for one. Raises: DatabaseUnavailable."""
    with _connect_postgres(settings, CONNECT_S) as cursor:
        connected, is_synchronous = _fetch_row(cursor, STANDBYS_SQL)
        return connected, is_synchronous


def inspect_postgres(settings: config.Database) -> PostgresInspection:
    """Check a PostgreSQL database. Raises: DatabaseUnavailable."""
    with _connect_postgres(settings, CONNECT_S) as cursor:
        before = time.time()
        major, version, clock, encoding, has_steps, may_create, durable, standby = _fetch_row(cursor, SERVER_INFO_SQL)
        # Assume the server read its clock halfway through the round trip.
        asked_at = (before + time.time()) / 2
        unusable = _fetch_names(cursor, UNUSABLE_TABLES_SQL) if has_steps else []
        return PostgresInspection(
            major,
            version,
            clock,
            asked_at,
            encoding,
            _fetch_names(cursor, MIGRATIONS_SQL) if has_steps and "schema_step" not in unusable else [],
            may_create,
            *read_tightest_limit(cursor),
            durable,
            standby,
            unusable,
            _fetch_row(cursor, SORTS_IDS)[0],
        )


@contextlib.contextmanager
def _connect_sqlite(path: Path) -> Iterator[sqlite3.Connection]:
    # If there's no -wal file, no process has the database open. Open it as immutable in that case, because a normal
    # read would create the file.
    mode = "mode=ro" if path.with_name(f"{path.name}-wal").exists() else "mode=ro&immutable=1"
    try:
        with contextlib.closing(sqlite3.connect(f"file:{quote(str(path))}?{mode}", uri=True)) as connection:
            yield connection
    except sqlite3.Error as error:
        raise DatabaseUnavailable(reason=error) from error


def _read_sqlite_migrations(connection: sqlite3.Connection) -> list[str]:
    has_table = connection.execute("SELECT 1 FROM sqlite_master WHERE name = 'schema_step'").fetchone()
    return [str(name) for (name,) in connection.execute(MIGRATIONS_SQL)] if has_table else []


@contextlib.contextmanager
def _connect_postgres(settings: config.Database, connect_s: int) -> Iterator[Any]:
    parameters = build_parameters(settings, "doctor")
    parameters["connect_timeout"] = connect_s
    try:
        connection = psycopg2.connect(
            **parameters,
            dbname=settings.name,
        )
        # Set this only after connecting, because a read-only session would be rejected when libpq looks for a writable
        # server.
        connection.readonly = True
        with contextlib.closing(connection), connection.cursor() as cursor:
            cursor.execute(f"SET LOCAL statement_timeout = {STATEMENT_TIMEOUT_MS}")
            yield cursor
    except psycopg2.Error as error:
        reason = " ".join(str(error).split()) or "no reason given"
        raise DatabaseUnavailable(reason=reason) from error


def _fetch_row(cursor: Any, query: str) -> tuple[Any, ...]:
    cursor.execute(query)
    row: tuple[Any, ...] = cursor.fetchone()
    return row


def _fetch_names(cursor: Any, query: str) -> list[str]:
    cursor.execute(query)
    return [str(name) for (name,) in cursor.fetchall()]
