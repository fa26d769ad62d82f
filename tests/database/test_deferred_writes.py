"""Tests that saving round trips to PostgreSQL never changes what a transaction stores or reports."""

from __future__ import annotations

import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from dataclasses import replace

import peewee
import psycopg2
import pytest

from cloudgrpc.errors import DatabaseUnavailable
from cloudgrpc.gateway.meta import db, prepared
from cloudgrpc.gateway.meta.files import tree
from cloudgrpc.gateway.meta.models import DATABASE
from cloudgrpc.gateway.meta.postgres_session import MAX_DEFER_S
from support.metadata.meta_database import database_settings, opened
from support.processes.program import PATIENCE_S
from support.runs.waiting import wait_until
from support.servers.pgbouncer import pooled
from support.servers.postgres import query_postgres
from support.servers.tcp_proxy import TcpProxy

pytestmark = [pytest.mark.quick, pytest.mark.lengthy, pytest.mark.usefixtures("keyring")]

NOTE = peewee.Table("note", ("name",)).bind(DATABASE)


@prepared.deferred
def add_note(name: str):
    return NOTE.insert(name=name)


@prepared.rows(str)
def list_notes(excluded: str):
    return NOTE.select(NOTE.name).where(NOTE.name != excluded).order_by(NOTE.name)


def queue_notes(*names):
    list_notes("")  # a transaction's first statement is never deferred
    for name in names:
        add_note(name)


@pytest.fixture(params=["direct", "pooled"])
def proxy(request, postgres_database, tmp_path):
    query_postgres(postgres_database, "CREATE TABLE note (name TEXT UNIQUE)")
    if request.param == "direct":
        with TcpProxy(postgres_database.port) as proxy:
            yield proxy
    else:
        with pooled(postgres_database, tmp_path) as database, TcpProxy(database.port) as proxy:
            yield proxy


@pytest.fixture
def meta(proxy, postgres_database, tmp_path):
    with opened(database_settings(replace(postgres_database, port=proxy.port)), tmp_path) as meta:
        yield meta


def test_deferred_writes_keep_user_text_and_are_seen_by_later_queries(meta):
    text = "100%s %% $1 '); DROP TABLE note; -- \\ é"

    def write_and_read():
        queue_notes(text)
        seen = list_notes("%s")
        add_note("copy")
        raw = DATABASE.cursor()
        raw.execute("SELECT count(*) FROM note")
        add_note("last")
        return seen, raw.fetchone()

    assert meta.run(write_and_read) == ([text], (2,))
    assert meta.read(list_notes, "") == [text, "copy", "last"]


def test_failed_transaction_stores_no_deferred_write(meta):
    with pytest.raises(ZeroDivisionError):
        meta.run(lambda: queue_notes("rolled back") or 1 / 0)
    with pytest.raises(peewee.IntegrityError):
        meta.run(queue_notes, "once", "twice", "twice")
    meta.run(queue_notes, "next")
    assert meta.read(list_notes, "") == ["next"]


def test_savepoint_rollback_drops_only_its_own_deferred_writes(meta):
    def write():
        queue_notes("before")
        with suppress(ZeroDivisionError), DATABASE.atomic():
            add_note("inside")
            with suppress(peewee.IntegrityError), DATABASE.atomic():
                add_note("before")
            add_note("before")  # would fail if it were sent
            raise ZeroDivisionError
        add_note("later")

    meta.run(write)
    assert meta.read(list_notes, "") == ["before", "later"]


def test_connection_lost_with_queued_writes_is_reported_and_stores_nothing(meta, proxy):
    with pytest.raises(DatabaseUnavailable):
        meta.run(lambda: queue_notes("a", "b") or proxy.cut())
    meta.run(queue_notes, "next")
    assert meta.read(list_notes, "") == ["next"]


@pytest.mark.parametrize(
    "then", [lambda: queue_notes("b"), lambda: time.sleep(MAX_DEFER_S) or add_note("b")], ids=["query", "pause"]
)
def test_connection_lost_before_commit_is_retried_with_each_write_once(meta, proxy, then):
    cuts = [proxy.cut]

    def write():
        queue_notes("a")
        if cuts:
            cuts.pop()()
        then()

    meta.run(write)
    proxy.cut()
    meta.run(add_note, "c")
    assert meta.read(list_notes, "") == ["a", "b", "c"]


def test_read_is_answered_before_its_commit(meta, proxy):
    with ThreadPoolExecutor() as threads:
        try:
            reading = threads.submit(meta.read, lambda: (list_notes(""), proxy.up.hold_after(0)))
            assert reading.result(PATIENCE_S) == ([], None)
            proxy.up.wait_held()
        finally:
            proxy.cut()
    assert meta.read(list_notes, "") == []


def test_clock_under_drive_lock_starts_after_lock_is_granted(postgres_database, tmp_path):
    place = postgres_database
    query_postgres(place, "CREATE TABLE account AS SELECT 'anna' AS account_id")

    def read_times():
        db.now()
        tree.lock(["anna"])
        first = db.now()
        time.sleep(0.01)
        return first, db.now(), db.read_clock()

    with (
        opened(database_settings(place), tmp_path) as meta,
        ThreadPoolExecutor() as threads,
        closing(psycopg2.connect(host=place.host, port=place.port, dbname=place.name, user=place.user)) as other,
    ):
        other.cursor().execute("SELECT FROM account FOR UPDATE")
        waiting = threads.submit(meta.run, read_times)
        wait_until(lambda: query_postgres(place, "SELECT 1 FROM pg_locks WHERE NOT granted"), "the wait for the lock")
        released_at = meta.run(db.now)
        other.commit()
        first, later, on_server = waiting.result()
    assert released_at < first <= later - 10_000 < later < on_server
