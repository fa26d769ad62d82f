"""Tests that our prepared statements and PostgreSQL settings keep working across poolers, migrations and savepoints."""

from __future__ import annotations

import socket
from contextlib import closing, suppress
from typing import TYPE_CHECKING

import psycopg2
import pytest
from peewee import Select, Table, fn

from cloudgrpc.gateway.meta import db, postgres_pool, postgres_session, prepared
from cloudgrpc.gateway.meta.models import DATABASE
from support.metadata.meta_database import database_settings, opened
from support.metadata.query_cost import measure_work
from support.servers.pgbouncer import pooled

if TYPE_CHECKING:
    from collections.abc import Sequence

pytestmark = [pytest.mark.quick, pytest.mark.lengthy, pytest.mark.usefixtures("keyring")]

NOTE = Table("note", ("name", "size")).bind(DATABASE)
CREATE_NOTES = "CREATE TABLE note AS SELECT 'a' AS name, 1 AS size"


@prepared.row(int)
def get_size(name: str):
    return NOTE.select(NOTE.size).where(NOTE.name == name)


@prepared.change
def add_note(name: str, size: int | None):
    return NOTE.insert(name=name, size=size)


@prepared.row(str)
def get_setting(name: str):
    return Select(columns=[fn.current_setting(name)]).bind(DATABASE)


def run_in_other_session(place, sql):
    with closing(psycopg2.connect(host=place.host, port=place.port, dbname=place.name, user=place.user)) as other:
        other.autocommit = True
        other.cursor().execute(sql)


@pytest.fixture(params=["direct", "pooled"])
def target_db(request, postgres_database, tmp_path):
    run_in_other_session(postgres_database, CREATE_NOTES)
    if request.param == "direct":
        yield postgres_database
    else:
        with pooled(postgres_database, tmp_path, sessions=1) as database:
            yield database


def test_user_input_is_never_interpreted_as_sql(target_db, tmp_path):
    user_input = "100%s $1 '); DROP TABLE note; -- \\ é"
    with opened(database_settings(target_db), tmp_path) as meta:
        meta.run(add_note, user_input, 1 << 30)
        meta.run(add_note, "unknown", None)
        assert meta.read(get_size, user_input) == 1 << 30
        assert meta.rows("SELECT name FROM note WHERE size IS NULL") == [("unknown",)]


def test_sum_result_can_be_used_as_parameter(postgres_database, tmp_path):
    with opened(database_settings(postgres_database), tmp_path) as meta:
        meta.sql(CREATE_NOTES)
        ((total,),) = meta.rows("SELECT SUM(size::bigint) FROM note")
        meta.run(add_note, "total", total)
        assert meta.read(get_size, "total") == 1


def test_prepared_query_works_after_column_type_changes(target_db, tmp_path):
    with opened(database_settings(target_db), tmp_path) as meta:
        assert meta.read(get_size, "a") == 1
        run_in_other_session(target_db, "ALTER TABLE note ALTER COLUMN size TYPE BIGINT")
        assert meta.read(get_size, "a") == 1


def test_write_is_applied_once_if_session_lost_prepared_statements(target_db, tmp_path):
    """This happens when a pooler's new session reuses the process ID of a closed one."""
    with opened(database_settings(target_db), tmp_path) as meta:
        meta.run(add_note, "b", 1)
        meta.sql("DEALLOCATE ALL")
        meta.run(add_note, "b", 2)
        assert meta.rows("SELECT size FROM note WHERE name = 'b' ORDER BY size") == [(1,), (2,)]


def test_rollback_of_failed_write_includes_first_statement(target_db, tmp_path):
    with opened(database_settings(target_db), tmp_path) as meta:
        for _ in range(2):
            with pytest.raises(ZeroDivisionError):
                meta.run(lambda: add_note("b", 1) / 0)
        assert meta.read(get_size, "b") is None


def test_write_keeps_timeouts_after_savepoint_rollback(target_db, tmp_path):
    def after_savepoint():
        with suppress(ZeroDivisionError), DATABASE.atomic():
            db.disable_timeouts()
            add_note("b", 1) / 0
        return get_setting("lock_timeout")

    with opened(database_settings(target_db), tmp_path) as meta:
        assert meta.run(after_savepoint) == "0"
        assert meta.run(get_setting, "lock_timeout") == "1500ms"


def test_sequential_scans_are_enabled_only_for_unprepared_queries(target_db, tmp_path):
    def may_scan():
        unprepared = DATABASE.execute_sql("SELECT current_setting('enable_seqscan')").fetchone()[0]
        return unprepared, get_setting("enable_seqscan")

    with opened(database_settings(target_db), tmp_path) as meta:
        assert meta.read(may_scan) == ("on", "off")


def test_plan_made_for_empty_table_is_replaced_once_slow(postgres_database, tmp_path, monkeypatch):
    tables = "CREATE TABLE note (name TEXT UNIQUE, size INTEGER); CREATE INDEX ON note (size); ANALYZE note"

    @prepared.rows(int)
    def sizes(names: Sequence[str]):
        return NOTE.select(NOTE.size).where(NOTE.name.in_(names)).order_by(NOTE.size)

    monkeypatch.setattr(postgres_session, "REPLAN_S", float("inf"))
    with opened(database_settings(postgres_database), tmp_path) as meta:
        meta.sql(tables)
        meta.run(sizes, ["z"])
        meta.sql("INSERT INTO note SELECT n::text, n FROM generate_series(1, 5000) AS n")
        assert meta.run(measure_work, lambda: sizes(["z"])) >= 5000
        monkeypatch.setattr(postgres_session, "REPLAN_S", 0)
        assert meta.run(measure_work, lambda: sizes(["z"])) < 10


def test_custom_random_page_cost_is_respected(postgres_database, tmp_path):
    with opened(database_settings(postgres_database), tmp_path) as meta:
        assert meta.read(get_setting, "random_page_cost") == "1.1"
    run_in_other_session(postgres_database, f"ALTER DATABASE {postgres_database.name} SET random_page_cost = 4")
    with opened(database_settings(postgres_database), tmp_path) as meta:
        assert meta.read(get_setting, "random_page_cost") == "4"


def test_connection_is_reused_until_hostname_resolves_differently(postgres_database, tmp_path, monkeypatch):
    monkeypatch.setattr(postgres_pool, "RESOLVE_S", 0)
    with opened(database_settings(postgres_database), tmp_path) as meta:
        first = meta.rows("SELECT pg_backend_pid()")
        assert meta.rows("SELECT pg_backend_pid()") == first
        elsewhere = socket.getaddrinfo("127.0.0.2", postgres_database.port)
        monkeypatch.setattr(socket, "getaddrinfo", lambda *_: elsewhere)
        assert meta.rows("SELECT pg_backend_pid()") != first
