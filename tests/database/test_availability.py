"""Tests for PostgreSQL availability with unresponsive gateways, held locks, slow statements, a standby and a pooler."""

from __future__ import annotations

import asyncio
import io
import select
import socket
import threading
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import closing, contextmanager
from typing import TYPE_CHECKING

import psycopg2
import pytest
from msgspec.structs import replace

from cloudgrpc.errors import DatabaseUnavailable
from cloudgrpc.gateway.meta import db, schema
from cloudgrpc.gateway.meta.backups import backup, inspection, restoring
from cloudgrpc.gateway.meta.models import DATABASE
from cloudgrpc.gateway.meta.postgres_transactions import MAX_LOCK_WAIT_S
from support.metadata.meta_database import Meta, database_settings, opened
from support.processes.program import HOST, PATIENCE_S
from support.runs.waiting import wait_until
from support.servers.pgbouncer import pooled
from support.servers.postgres import Database, Postgres
from support.servers.tcp_proxy import TcpProxy

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path
    from typing import Any

pytestmark = [pytest.mark.quick, pytest.mark.usefixtures("keyring")]

CREATE_COUNTERS = "CREATE TABLE counter AS SELECT unnest(ARRAY['anna', 'ben']) AS name, 0 AS n"


@pytest.fixture(params=["direct", "pooled"])
def target_db(request: pytest.FixtureRequest, postgres_database: Database, tmp_path: Path) -> Iterator[Database]:
    if request.param == "direct":
        yield postgres_database
    else:
        with pooled(postgres_database, tmp_path) as database:
            yield database


@contextmanager
def session(place: Database) -> Iterator[Any]:
    with closing(psycopg2.connect(host=place.host, port=place.port, dbname=place.name, user=place.user)) as other:
        yield other.cursor()


def count(name: str) -> int:
    return DATABASE.execute_sql("UPDATE counter SET n = n + 1 WHERE name = %s RETURNING n", [name]).fetchone()[0]


def test_stalled_gateway_loses_locks_and_applies_change_once_on_resume(target_db: Database, tmp_path: Path) -> None:
    has_lock, resume = threading.Event(), threading.Event()

    def stall() -> None:
        count("anna")
        has_lock.set()
        resume.wait(PATIENCE_S)
        count("ben")

    with (
        opened(replace(database_settings(target_db), idle_timeout_s=1), tmp_path) as meta,
        ThreadPoolExecutor() as threads,
    ):
        meta.sql(CREATE_COUNTERS)
        unresponsive = threads.submit(meta.run, stall)
        assert has_lock.wait(PATIENCE_S)
        assert meta.run(count, "anna") == 1
        resume.set()
        unresponsive.result()
        assert meta.rows("SELECT n FROM counter ORDER BY name") == [(2,), (1,)]


@pytest.mark.slow  # PostgreSQL's timeouts run in real time
def test_queued_calls_of_unreachable_gateway_do_not_each_acquire_lock(
    postgres_database: Database, tmp_path: Path
) -> None:
    idle_s, calls, has_lock, is_over = 4, 6, threading.Event(), threading.Event()
    turns: list[int] = []

    def stall() -> None:
        turns.append(count("anna"))
        has_lock.set()
        is_over.wait(2 * PATIENCE_S)

    with TcpProxy(postgres_database.port) as proxy, session(postgres_database) as other:
        settings = replace(
            database_settings(postgres_database), port=int(proxy.address.split(":")[1]), idle_timeout_s=idle_s
        )
        with opened(settings, tmp_path) as meta, ThreadPoolExecutor(calls) as threads:
            meta.sql(CREATE_COUNTERS)
            for _ in range(calls):
                threads.submit(meta.run, stall)
            try:
                assert has_lock.wait(PATIENCE_S)
                queued = "SELECT count(*) FROM pg_locks WHERE NOT granted"
                wait_until(lambda: other.execute(queued) or other.fetchone()[0] >= 3, "three waiting calls")
                proxy.up.hold_after(0)
                before = len(turns)
                other.execute("UPDATE counter SET n = n + 1 WHERE name = 'anna'; COMMIT")
                assert len(turns) - before <= 1
            finally:
                is_over.set()
                proxy.up.release()


def test_call_keeps_waiting_for_lock_after_queue_wait_limit(postgres_database: Database, tmp_path: Path) -> None:
    with (
        opened(database_settings(postgres_database), tmp_path) as meta,
        session(postgres_database) as other,
        ThreadPoolExecutor() as threads,
    ):
        meta.sql(CREATE_COUNTERS)
        other.execute("SELECT FROM counter FOR UPDATE")
        waiting = threads.submit(meta.run, count, "anna")
        other.execute(f"SELECT pg_sleep({MAX_LOCK_WAIT_S + 0.5}); COMMIT")
        assert waiting.result() == 1


def test_calls_waiting_for_same_lock_do_not_exhaust_connections(target_db: Database, tmp_path: Path) -> None:
    async def run_concurrently(database: db.Database) -> None:
        with session(target_db) as other:
            other.execute("SELECT FROM counter WHERE name = 'anna' FOR UPDATE")
            waiting = [asyncio.create_task(database.run(count, "anna")) for _ in range(60)]
            others = asyncio.gather(database.run(count, "ben"), database.read(db.now))
            await asyncio.wait([others], timeout=PATIENCE_S)
            assert others.result()[0] == 1
        assert sorted(await asyncio.gather(*waiting)) == list(range(1, 61))

    with opened(database_settings(target_db), tmp_path) as meta:
        meta.sql(CREATE_COUNTERS)
        asyncio.run(run_concurrently(meta.database))


def test_lock_and_statement_timeouts_raise_unavailable_but_long_reads_finish(
    target_db: Database, tmp_path: Path
) -> None:
    with opened(database_settings(target_db), tmp_path) as meta:
        meta.sql(CREATE_COUNTERS)
    settings = replace(database_settings(target_db), lock_timeout_s=0.1, statement_timeout_s=1)
    with opened(settings, tmp_path) as meta, session(target_db) as other, ThreadPoolExecutor(30) as threads:
        other.execute("SELECT FROM counter FOR UPDATE")
        with pytest.raises(DatabaseUnavailable, match="lock timeout"):
            meta.run(count, "anna")
        futures = [threads.submit(meta.run, count, "anna") for _ in range(30)]
        assert {type(future.exception()) for future in futures} == {DatabaseUnavailable}
        scan = threads.submit(meta.read, DATABASE.execute_sql, "SELECT pg_sleep(1.1)")
        with pytest.raises(DatabaseUnavailable, match="statement timeout"):
            meta.sql("SELECT pg_sleep(5)")
        scan.result()


def test_migration_backup_and_restore_have_no_timeouts(target_db: Database, tmp_path: Path) -> None:
    def get_timeouts(work: Callable[..., object], *arguments: object) -> set[str]:
        work(*arguments)
        names = ("lock", "statement", "idle_in_transaction_session")
        return {DATABASE.execute_sql(f"SHOW {name}_timeout").fetchone()[0] for name in names}

    file = io.BytesIO()
    with opened(database_settings(target_db), tmp_path) as meta:
        assert meta.run(get_timeouts, schema.migrate) == {"0"}
        meta.run(schema.cluster_id)
        assert meta.read(get_timeouts, backup.write, file, "1") == {"0"}
        assert meta.run(get_timeouts, restoring.restore, file, "operator") == {"0"}
        assert meta.run(get_timeouts, db.now) == {"1500ms", "10min", "15s"}


def test_postgres_uses_tcp_keepalives_to_detect_dead_gateway(postgres_meta: Meta) -> None:
    engine = postgres_meta.database.engine
    assert postgres_meta.run(lambda: engine.execute_sql("SHOW tcp_keepalives_idle").fetchone()) == ("15",)


def test_events_and_doctor_work_through_pooler_without_leaking_session_state(
    postgres_database: Database, tmp_path: Path
) -> None:
    with pooled(postgres_database, tmp_path, sessions=1) as place, opened(database_settings(place), tmp_path) as meta:
        checks = threading.Semaphore(0)
        meta.database.notifier.set_listener(checks.release)
        assert all(checks.acquire(timeout=PATIENCE_S) for _ in range(2))
        assert meta.rows("SELECT pg_listening_channels()") == []
        with session(place) as other:
            other.execute("SHOW statement_timeout")
            assert other.fetchone() == ("0",)
        assert not inspection.inspect_postgres(database_settings(place)).is_standby


def count_connections(listener: socket.socket) -> int:
    """Return the number of connections made to a listener since the last call."""
    attempts = 0
    while select.select([listener], [], [], 0)[0]:
        listener.accept()[0].close()
        attempts += 1
    return attempts


@pytest.mark.slow  # PostgreSQL's timeouts run in real time
def test_unresponsive_first_host_delays_only_initial_connections(postgres_database: Database, tmp_path: Path) -> None:
    with socket.create_server((HOST, 0)) as unresponsive:
        settings = replace(database_settings(postgres_database), host=f"{HOST}:{unresponsive.getsockname()[1]},{HOST}")
        with opened(settings, tmp_path) as meta:
            meta.race([db.now] * 4)
            assert count_connections(unresponsive)
            meta.race([db.now] * 6)
            assert not count_connections(unresponsive)


def test_writes_wait_for_standby_and_standby_serves_after_promotion(postgres: Postgres, tmp_path: Path) -> None:
    servers = [primary := Postgres(postgres.reaper)]
    try:
        settings = database_settings(primary.fresh_database())
        servers.append(standby := primary.standby())
        with opened(settings, tmp_path) as meta:
            meta.sql(CREATE_COUNTERS)
            meta.run(count, "anna")
        with opened(replace(settings, statement_timeout_s=1), tmp_path) as meta, ThreadPoolExecutor() as threads:
            meta.run(db.now)  # connect while the standby is still running
            standby._run("pg_ctl", "stop", "-D", standby.folder / "data", "-m", "fast", "-w")
            unconfirmed = threads.submit(meta.run, count, "anna")
            wait([unconfirmed], 1.5)  # outlast the 1 s statement timeout, which must not make the write look successful
            primary.kill()
            assert isinstance(unconfirmed.exception(), DatabaseUnavailable)
        standby.start()
        with opened(replace(settings, port=standby.port), tmp_path) as meta:
            for call in (meta.run, meta.read):
                with pytest.raises(DatabaseUnavailable, match="standby"):
                    call(db.now)
            standby.promote()
            assert meta.run(count, "anna") == 2
    finally:
        for server in servers:
            server.stop()


def test_all_sequences_are_replicated_to_standby(postgres_database: Database, tmp_path: Path) -> None:
    """Check the catalogue, since only some PostgreSQL versions fail on unlogged sequences after promotion."""
    with opened(database_settings(postgres_database), tmp_path) as meta:
        meta.run(schema.migrate)
        unlogged = "SELECT relname FROM pg_class WHERE relkind = 'S' AND relpersistence <> 'p'"
        assert meta.read(lambda: DATABASE.execute_sql(unlogged).fetchall()) == []
