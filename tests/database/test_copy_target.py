"""Tests for copying a SQLite database to PostgreSQL. For every schema version, either all rows are copied or the copy
can't be used.
"""

from __future__ import annotations

import sqlite3
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from typing import TYPE_CHECKING, Any

import psycopg2
import pytest

from backups.test_backup_meta import fill as add_accounts_and_files
from cloudgrpc import config
from cloudgrpc.errors import (
    CopyUnfinished,
    DatabaseInUse,
    DatabaseNotEmpty,
    DatabaseUnavailable,
    DatabaseUnfit,
    RowDiffers,
    RowNotCopied,
)
from cloudgrpc.gateway.meta import schema
from cloudgrpc.gateway.meta.backups import comparison, copy_target
from cloudgrpc.gateway.meta.backups.sqlite_source import SqliteSource
from cloudgrpc.gateway.meta.db import SQLITE_FILE
from cloudgrpc.gateway.meta.events import events
from cloudgrpc.gateway.meta.events.models import Event
from cloudgrpc.gateway.meta.models import DATABASE
from cloudgrpc.gateway.meta.tables import TABLES
from support.metadata.every_table import fill_empty_tables, read_tables
from support.metadata.meta_database import database_settings, opened
from support.metadata.plain_events import PlainEvent
from support.releases.earlier_releases import ARCHIVED_STEPS, STEPS, unpack_database
from support.runs.waiting import wait_until
from support.servers.postgres import query_postgres

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from support.servers.postgres import Database

pytestmark = [pytest.mark.quick, pytest.mark.usefixtures("keyring")]

TARGET_NAME = "PostgreSQL here"
COUNT_LOCK_WAITERS = "SELECT COUNT(*) FROM pg_locks WHERE locktype = 'advisory' AND NOT granted"
# Queries that list a database's indexes and constraints.
SCHEMA_QUERIES = [
    "SELECT tablename, indexdef FROM pg_indexes WHERE schemaname = 'public' ORDER BY 1, 2",
    """SELECT conrelid::regclass::text, conname, pg_get_constraintdef(oid) FROM pg_constraint
    WHERE connamespace = 'public'::regnamespace ORDER BY 1, 2""",
]


@pytest.fixture
def latest_db(tmp_path: Path) -> Path:
    return unpack_database(ARCHIVED_STEPS[-1], tmp_path)


@pytest.fixture(autouse=True)
def restore_global_database() -> Iterator[None]:
    """Restore the global database connection after each test, because other tests use it."""
    before = DATABASE.obj
    yield
    DATABASE.initialize(before)


@contextmanager
def start_copy(
    path: Path, database: Database, *, should_restart: bool = False
) -> Iterator[tuple[SqliteSource, copy_target.DatabaseCopyStart]]:
    with closing(SqliteSource(path)) as source, copy_target.connect(database_settings(database)):
        yield source, copy_target.begin(source, TARGET_NAME, should_restart=should_restart)


def fill(source: SqliteSource) -> int:
    """Copy all rows and return how many were copied."""
    return sum(iter(lambda: sum(copy_target.fill(source, heading) for heading in source.headings), 0))


def compare_rows(source: SqliteSource) -> int:
    return sum(count for heading in source.headings for count in comparison.compare(source, heading))


def copy_database(path: Path, database: Database) -> int:
    with start_copy(path, database) as (source, _):
        fill(source)
        rows = compare_rows(source)
        copy_target.finish(source)
        return rows


def execute_sqlite(path: Path, sql: str) -> None:
    with closing(sqlite3.connect(path)) as connection, connection:
        connection.execute(sql)


def to_sqlite_value(value: object) -> object:
    if isinstance(value, bool):
        return int(value)
    return bytes(value) if isinstance(value, memoryview) else value


def read_all_rows(path: Path) -> dict[str, list[tuple[Any, ...]]]:
    with closing(sqlite3.connect(path)) as connection:
        names = [name for (name,) in connection.execute("SELECT name FROM sqlite_master WHERE type = 'table'")]
        tables = [name for name in names if not name.startswith("sqlite_") and name != "schema_step"]
        return {name: sorted(connection.execute(f"SELECT * FROM {name}"), key=repr) for name in tables}


@pytest.mark.parametrize(
    "step",
    [
        ARCHIVED_STEPS[0],
        *(pytest.param(step, marks=pytest.mark.release) for step in ARCHIVED_STEPS[1:-1]),
        ARCHIVED_STEPS[-1],
    ],
)
@pytest.mark.slow
def test_copy_of_any_schema_version_is_complete_and_can_be_migrated(
    step: str, tmp_path: Path, postgres_database: Database
) -> None:
    path = unpack_database(step, tmp_path)
    before = read_all_rows(path)
    assert copy_database(path, postgres_database) == sum(map(len, before.values()))
    assert read_all_rows(path) == before
    for name, rows in before.items():
        with closing(sqlite3.connect(path)) as connection:
            columns = [row[1] for row in connection.execute(f"PRAGMA table_info({name})")]
        copied = query_postgres(postgres_database, f"SELECT {', '.join(columns)} FROM {name}")
        actual = [tuple(map(to_sqlite_value, row)) for row in copied]
        assert sorted(actual, key=repr) == rows, name
    with opened(database_settings(postgres_database), tmp_path) as meta:
        assert meta.run(schema.migrate) == STEPS[STEPS.index(step) + 1 :]
        assert meta.run(schema.cluster_id) == before["cluster"][0][0]


def test_copy_keeps_rows_of_every_table(postgres_database: Database, tmp_path: Path) -> None:
    with opened(config.Database(), tmp_path) as meta:
        meta.run(schema.migrate)
        meta.run(schema.cluster_id)
        add_accounts_and_files(meta)
        fill_empty_tables(meta)
        before = meta.read(read_tables, TABLES)
    copy_database(tmp_path / SQLITE_FILE, postgres_database)
    with opened(database_settings(postgres_database), tmp_path) as meta:
        assert meta.read(read_tables, TABLES) == before


def test_copy_has_same_indexes_and_constraints_as_migrated_database(
    latest_db: Path, postgres: Any, postgres_database: Database, tmp_path: Path
) -> None:
    other = postgres.fresh_database()
    with opened(database_settings(other), tmp_path) as meta:
        meta.run(schema.migrate, ARCHIVED_STEPS[-1])
    copy_database(latest_db, postgres_database)
    for query in SCHEMA_QUERIES:
        assert query_postgres(postgres_database, query) == query_postgres(other, query)
    postgres.drop(other)


def test_event_ids_continue_after_copied_events(latest_db: Path, postgres_database: Database, tmp_path: Path) -> None:
    last = max(row[0] for row in read_all_rows(latest_db)["event"])
    copy_database(latest_db, postgres_database)
    with opened(database_settings(postgres_database), tmp_path) as meta:
        meta.run(schema.migrate)
        meta.run(events.record, PlainEvent("node.drained", "one more"))
        assert meta.run(lambda: Event.select().where(Event.event_id > last).count()) == 1


def test_sequence_of_empty_table_starts_at_one(latest_db: Path, postgres_database: Database, tmp_path: Path) -> None:
    execute_sqlite(latest_db, "DELETE FROM event")
    copy_database(latest_db, postgres_database)
    assert query_postgres(postgres_database, "SELECT nextval(pg_get_serial_sequence('event', 'event_id'))") == [(1,)]


def test_interrupted_copy_resumes_and_is_unusable_until_finished(
    latest_db: Path, postgres_database: Database, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(copy_target, "BATCH", 7)
    with start_copy(latest_db, postgres_database) as (source, begun):
        assert begun.is_new
        copied = [copy_target.fill(source, heading) for heading in source.headings]
    with opened(database_settings(postgres_database), tmp_path) as meta, pytest.raises(CopyUnfinished):
        meta.run(schema.migrate)
    with start_copy(latest_db, postgres_database) as (source, begun):
        assert not begun.is_new
        assert sum(begun.rows.values()) == sum(copied) > 50
        total = sum(map(len, read_all_rows(latest_db).values()))
        assert fill(source) == total - sum(copied) > 50
        assert compare_rows(source) == total
        copy_target.finish(source)
    with opened(database_settings(postgres_database), tmp_path) as meta:
        meta.run(schema.migrate)


@pytest.mark.parametrize("should_restart", [False, True], ids=["changed", "restart"])
def test_copy_restarts_when_source_changed_or_on_request(
    latest_db: Path, postgres_database: Database, should_restart: bool
) -> None:
    with start_copy(latest_db, postgres_database) as (source, _):
        fill(source)
    if not should_restart:
        execute_sqlite(latest_db, "UPDATE account SET full_name = 'Somebody Else'")
    with start_copy(latest_db, postgres_database, should_restart=should_restart) as (source, begun):
        assert begun.is_new
        assert not any(begun.rows.values())
        fill(source)
        assert compare_rows(source)


def test_lost_connection_loses_only_current_batch(latest_db: Path, postgres_database: Database) -> None:
    with start_copy(latest_db, postgres_database) as (source, _):
        accounts = next(heading for heading in source.headings if heading.table == "account")
        copied = copy_target.fill(source, accounts)
        terminate_sql = "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = 'cloudgrpc {}'"
        query_postgres(postgres_database, terminate_sql.format("migrate-database"))
        with pytest.raises(DatabaseUnavailable, match=r"terminat|closed"):
            copy_target.fill(source, source.headings[-1])
    with start_copy(latest_db, postgres_database) as (source, begun):
        assert sum(begun.rows.values()) == copied > 0
        fill(source)
        assert compare_rows(source) > copied


def test_unfinished_copy_of_another_cluster_is_not_overwritten(
    latest_db: Path, tmp_path: Path, postgres_database: Database
) -> None:
    with start_copy(latest_db, postgres_database) as (source, _):
        fill(source)
    other = unpack_database(ARCHIVED_STEPS[0], tmp_path / "other")
    with (
        pytest.raises(DatabaseNotEmpty, match="another server"),
        start_copy(other, postgres_database, should_restart=True),
    ):
        pass
    with start_copy(latest_db, postgres_database) as (_, begun):
        assert sum(begun.rows.values()) > 50


@pytest.mark.parametrize(
    ("made", "what"),
    [
        (["CREATE TABLE ours (a INT)"], "the tables ours"),
        (["CREATE SCHEMA theirs", "CREATE TABLE theirs.a (a INT)", "CREATE VIEW b AS SELECT 1"], "the tables a, b"),
        ([f"CREATE TABLE t{number} (a INT)" for number in range(6)], "t0, t1, t2, t3 and 2 more"),
    ],
)
def test_non_empty_target_is_rejected_with_its_table_names(
    latest_db: Path, postgres_database: Database, made: list[str], what: str
) -> None:
    query_postgres(postgres_database, "; ".join(made))
    with pytest.raises(DatabaseNotEmpty, match=what), start_copy(latest_db, postgres_database):
        pass
    ((tables,),) = query_postgres(
        postgres_database, "SELECT COUNT(*) FROM pg_tables WHERE tablename IN ('account', 'entry')"
    )
    assert not tables


def test_read_only_target_is_rejected(latest_db: Path, postgres_database: Database) -> None:
    query_postgres(postgres_database, f"ALTER DATABASE {postgres_database.name} SET default_transaction_read_only = on")
    with pytest.raises(DatabaseUnfit, match="read-only transaction"), start_copy(latest_db, postgres_database):
        pass


def test_gateway_waiting_for_copy_does_not_start_if_copy_is_interrupted(
    postgres_database: Database, tmp_path: Path
) -> None:
    connect_args = {"host": postgres_database.host, "port": postgres_database.port, "user": postgres_database.user}
    with (
        opened(database_settings(postgres_database), tmp_path) as meta,
        closing(psycopg2.connect(**connect_args, dbname=postgres_database.name)) as copy_connection,
        ThreadPoolExecutor() as pool,
        copy_connection.cursor() as cursor,
    ):
        cursor.execute("SELECT pg_advisory_lock(%s)", (schema.SCHEMA_LOCK_ID,))
        copy_connection.commit()
        begun = pool.submit(meta.run, schema.migrate)
        wait_until(lambda: query_postgres(postgres_database, COUNT_LOCK_WAITERS) == [(1,)])
        cursor.execute(f"CREATE TABLE {schema.COPY_MARKER_TABLE} (kind TEXT)")
        copy_connection.commit()
        copy_connection.close()
        with pytest.raises(CopyUnfinished):
            begun.result(20)


def test_copy_never_overwrites_existing_cluster(latest_db: Path, postgres_database: Database, tmp_path: Path) -> None:
    copy_database(latest_db, postgres_database)
    with pytest.raises(
        DatabaseNotEmpty, match=r"earlier copy of this server's database \(accounts: 13, nodes: 2"
    ) as own:
        copy_database(latest_db, postgres_database)
    assert own.value.advice.startswith("Start the gateway")
    other = unpack_database(ARCHIVED_STEPS[0], tmp_path / "other")
    with pytest.raises(DatabaseNotEmpty, match=r"a server's database \(accounts: 13") as foreign:
        copy_database(other, postgres_database)
    assert foreign.value.advice.startswith("Create an empty database")


@pytest.mark.parametrize(
    ("sql", "table", "reason"),
    [
        ("UPDATE account SET used_bytes = used_bytes + 1 WHERE email = 'bob@example.org'", "account", "for used_bytes"),
        ("UPDATE chunk SET is_sealed = NOT is_sealed", "chunk", "different values for is_sealed"),
        ("DELETE FROM node WHERE node_id = 'node2'", "node", "wasn't copied"),
        ("INSERT INTO lease VALUES ('a', 'b', 1)", "lease", "doesn't exist in SQLite"),
        ("INSERT INTO lease VALUES ('~', 'b', 1)", "lease", "doesn't exist in SQLite"),
        ("UPDATE event SET message = message || ' ' WHERE event_id = 3", "event", "different values for message"),
    ],
)
def test_comparison_finds_and_names_differing_row(
    latest_db: Path, postgres_database: Database, sql: str, table: str, reason: str
) -> None:
    with start_copy(latest_db, postgres_database) as (source, _):
        fill(source)
        query_postgres(postgres_database, sql)
        with pytest.raises(RowDiffers, match=reason) as raised:
            compare_rows(source)
    assert raised.value.facts["table"] == table
    assert raised.value.facts["key"]


def test_special_characters_are_copied_unchanged(latest_db: Path, postgres_database: Database) -> None:
    special_strings = ["\\N", "a\tb", "a\nb\r", "\\", "'", '"', "%s %", "é\U0001f40d", " ", "NULL"]
    with closing(sqlite3.connect(latest_db)) as connection, connection:
        connection.executemany(
            "INSERT INTO lease VALUES (?, ?, 9223372036854775807)", [(name, name) for name in special_strings]
        )
    copy_database(latest_db, postgres_database)
    rows = query_postgres(
        postgres_database, "SELECT name FROM lease WHERE name = holder AND until_at = 9223372036854775807"
    )
    assert sorted(name for (name,) in rows) == sorted(special_strings)


@pytest.mark.parametrize(
    ("column", "value", "reason"),
    [("full_name", "B\0b", "invalid byte sequence"), ("quota_bytes", "a lot", "invalid input syntax")],
)
def test_row_rejected_by_postgres_is_named_and_its_batch_rolled_back(
    latest_db: Path, postgres_database: Database, column: str, value: str, reason: str
) -> None:
    with closing(sqlite3.connect(latest_db)) as connection, connection:
        connection.execute(f"UPDATE account SET {column} = ? WHERE email = 'bob@example.org'", (value,))
        ((bob,),) = connection.execute("SELECT account_id FROM account WHERE email = 'bob@example.org'")
    with (
        start_copy(latest_db, postgres_database) as (source, _),
        pytest.raises(RowNotCopied, match=f"copy row '{bob}' in table account: {reason}"),
    ):
        fill(source)
    assert query_postgres(postgres_database, "SELECT COUNT(*) FROM account") == [(0,)]


def test_copy_with_broken_foreign_keys_cannot_be_finished(latest_db: Path, postgres_database: Database) -> None:
    execute_sqlite(
        latest_db, "DELETE FROM entry WHERE kind = 'folder'"
    )  # sqlite3 does not check foreign keys by default
    with pytest.raises(DatabaseUnfit, match="rows are inconsistent"):
        copy_database(latest_db, postgres_database)
    with start_copy(latest_db, postgres_database) as (_, begun):
        assert not begun.is_new


def test_concurrent_copy_to_same_database_is_rejected(
    latest_db: Path, postgres_database: Database, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(copy_target, "TURN_WAIT", "0.1s")
    again = copy_target.connect(database_settings(postgres_database))
    with start_copy(latest_db, postgres_database), pytest.raises(DatabaseInUse, match="another copy"), again:
        pass
