"""Tests that our prepared statements and PostgreSQL settings keep working across poolers, migrations and savepoints."""

from __future__ import annotations

import socket
from contextlib import closing, suppress
from typing import TYPE_CHECKING

import psycopg2
import pytest
from peewee import Select, Table, fn

from cloudgrpc.meta import db, postgres_pool, postgres_session, prepared
from cloudgrpc.meta.models import DATABASE
from support.metadata.meta_database import opened, settings_of
from support.metadata.work import work_of
from support.servers.pgbouncer import pooled

if TYPE_CHECKING:
    from collections.abc import Sequence

pytestmark = [pytest.mark.quick, pytest.mark.lengthy, pytest.mark.usefixtures("keyring")]

NOTE = Table("note", ("name", "size")).bind(DATABASE)
NOTES = "CREATE TABLE note AS SELECT 'a' AS name, 1 AS size"


@prepared.row(int)
def size_of(name: str):
    return NOTE.select(NOTE.size).where(NOTE.name == name)


@prepared.change
def add(name: str, size: int | None):
    return NOTE.insert(name=name, size=size)


@prepared.row(str)
def setting(name: str):
    return Select(columns=[fn.current_setting(name)]).bind(DATABASE)


def run_elsewhere(place, sql):
    with closing(psycopg2.connect(host=place.host, port=place.port, dbname=place.name, user=place.user)) as other:
        other.autocommit = True
        other.cursor().execute(sql)


@pytest.fixture(params=["direct", "pooled"])
def place(request, postgres_database, tmp_path):
    run_elsewhere(postgres_database, NOTES)
    if request.param == "direct":
        yield postgres_database
    else:
        with pooled(postgres_database, tmp_path, sessions=1) as database:
            yield database


def test_what_users_typed_stays_text(place, tmp_path):
    typed = "100%s $1 '); DROP TABLE note; -- \\ é"
    with opened(settings_of(place), tmp_path) as meta:
        meta.run(add, typed, 1 << 30)
        meta.run(add, "unknown", None)
        assert meta.read(size_of, typed) == 1 << 30
        assert meta.rows("SELECT name FROM note WHERE size IS NULL") == [("unknown",)]


def test_a_sum_that_was_read_can_be_written(postgres_database, tmp_path):
    with opened(settings_of(postgres_database), tmp_path) as meta:
        meta.sql(NOTES)
        ((total,),) = meta.rows("SELECT SUM(size::bigint) FROM note")
        meta.run(add, "total", total)
        assert meta.read(size_of, "total") == 1


def test_a_query_goes_on_after_a_migration_has_changed_its_column(place, tmp_path):
    with opened(settings_of(place), tmp_path) as meta:
        assert meta.read(size_of, "a") == 1
        run_elsewhere(place, "ALTER TABLE note ALTER COLUMN size TYPE BIGINT")
        assert meta.read(size_of, "a") == 1


def test_a_write_happens_once_if_the_session_has_lost_its_statements(place, tmp_path):
    """This happens when a pooler's new session reuses the process ID of a closed one."""
    with opened(settings_of(place), tmp_path) as meta:
        meta.run(add, "b", 1)
        meta.sql("DEALLOCATE ALL")
        meta.run(add, "b", 2)
        assert meta.rows("SELECT size FROM note WHERE name = 'b' ORDER BY size") == [(1,), (2,)]


def test_a_failed_write_is_rolled_back_from_its_first_statement(place, tmp_path):
    with opened(settings_of(place), tmp_path) as meta:
        for _ in range(2):
            with pytest.raises(ZeroDivisionError):
                meta.run(lambda: add("b", 1) / 0)
        assert meta.read(size_of, "b") is None


def test_a_write_keeps_its_timeouts_after_a_savepoint_was_rolled_back(place, tmp_path):
    def after_savepoint():
        with suppress(ZeroDivisionError), DATABASE.atomic():
            db.lift_timeouts()
            add("b", 1) / 0
        return setting("lock_timeout")

    with opened(settings_of(place), tmp_path) as meta:
        assert meta.run(after_savepoint) == "0"
        assert meta.run(setting, "lock_timeout") == "1500ms"


def test_only_a_query_that_is_planned_anew_may_scan(place, tmp_path):
    def may_scan():
        unprepared = DATABASE.execute_sql("SELECT current_setting('enable_seqscan')").fetchone()[0]
        return unprepared, setting("enable_seqscan")

    with opened(settings_of(place), tmp_path) as meta:
        assert meta.read(may_scan) == ("on", "off")


def test_a_plan_for_an_empty_table_is_replaced_once_it_has_taken_long(postgres_database, tmp_path, monkeypatch):
    tables = "CREATE TABLE note (name TEXT UNIQUE, size INTEGER); CREATE INDEX ON note (size); ANALYZE note"

    @prepared.rows(int)
    def sizes(names: Sequence[str]):
        return NOTE.select(NOTE.size).where(NOTE.name.in_(names)).order_by(NOTE.size)

    monkeypatch.setattr(postgres_session, "REPLAN_S", float("inf"))
    with opened(settings_of(postgres_database), tmp_path) as meta:
        meta.sql(tables)
        meta.read(sizes, ["z"])
        meta.sql("INSERT INTO note SELECT n::text, n FROM generate_series(1, 5000) AS n")
        assert meta.read(work_of, lambda: sizes(["z"])) >= 5000
        monkeypatch.setattr(postgres_session, "REPLAN_S", 0)
        assert meta.read(work_of, lambda: sizes(["z"])) < 10


def test_an_operators_own_cost_of_a_page_is_kept(postgres_database, tmp_path):
    with opened(settings_of(postgres_database), tmp_path) as meta:
        assert meta.read(setting, "random_page_cost") == "1.1"
    run_elsewhere(postgres_database, f"ALTER DATABASE {postgres_database.name} SET random_page_cost = 4")
    with opened(settings_of(postgres_database), tmp_path) as meta:
        assert meta.read(setting, "random_page_cost") == "4"


def test_a_connection_lasts_until_the_hosts_name_leads_elsewhere(postgres_database, tmp_path, monkeypatch):
    monkeypatch.setattr(postgres_pool, "RESOLVE_S", 0)
    with opened(settings_of(postgres_database), tmp_path) as meta:
        first = meta.rows("SELECT pg_backend_pid()")
        assert meta.rows("SELECT pg_backend_pid()") == first
        elsewhere = socket.getaddrinfo("127.0.0.2", postgres_database.port)
        monkeypatch.setattr(socket, "getaddrinfo", lambda *_: elsewhere)
        assert meta.rows("SELECT pg_backend_pid()") != first
