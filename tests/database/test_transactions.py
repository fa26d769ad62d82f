"""Tests for metadata database access: transactions, snapshots, and calls made while the database is unavailable."""

from __future__ import annotations

import asyncio
import contextlib
import functools
import os
import socket
import sqlite3
import threading
import time
from typing import TYPE_CHECKING

import pytest

from cloudgrpc import config
from cloudgrpc.common.system.fair_semaphore import ACCOUNT
from cloudgrpc.errors import DatabaseUnavailable, Missing, SqliteTooOld
from cloudgrpc.gateway.meta import db as meta_db
from cloudgrpc.gateway.meta import sqlite_writer
from cloudgrpc.gateway.meta.db import SQLITE_FILE
from cloudgrpc.gateway.meta.events import events
from cloudgrpc.gateway.meta.events.models import Event
from cloudgrpc.gateway.meta.files import tree
from cloudgrpc.gateway.meta.models import DATABASE, Lease
from cloudgrpc.gateway.meta.postgres_slots import MAX_CONNECTIONS
from support.metadata.meta_database import Meta, database_settings, opened
from support.metadata.plain_events import PlainEvent
from support.runs.waiting import PATIENCE_S

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

    from support.servers.postgres import Database, Postgres

pytestmark = [pytest.mark.both_databases, pytest.mark.quick, pytest.mark.usefixtures("keyring")]


@pytest.fixture
def sqlite(tmp_path: Path) -> Iterator[Meta]:
    with opened(config.Database(), tmp_path) as meta:
        meta.sql("CREATE TABLE lease (name TEXT PRIMARY KEY, holder TEXT NOT NULL, until_at BIGINT NOT NULL)")
        yield meta


def add_lease(name: str, holder: str = "") -> str:
    Lease.create(name=name, holder=holder, until_at=0)
    return name


def add_lease_and_fail(name: str) -> None:
    add_lease(name)
    raise Missing(what=name)


def list_leases() -> list[str]:
    return [lease.name for lease in Lease.select().order_by(Lease.name)]


class BlockingTask:
    """A call that signals when it has started, then blocks until the test sets `open`."""

    def __init__(self) -> None:
        self.entered = threading.Event()
        self.open = threading.Event()

    def block(self) -> None:
        self.entered.set()
        assert self.open.wait(PATIENCE_S)

    async def wait_entered(self) -> None:
        assert await asyncio.to_thread(self.entered.wait, PATIENCE_S)


def test_concurrent_callers_each_get_their_own_result_or_error(database: Meta) -> None:
    calls: list[Callable[[], object]] = [functools.partial(add_lease, f"good{n:02}") for n in range(20)]
    calls[5:5] = [functools.partial(add_lease_and_fail, "bad1")]
    calls[11:11] = [functools.partial(add_lease_and_fail, "bad2")]
    results = database.race(calls)
    failures = [results.pop(11), results.pop(5)]
    assert results == [f"good{n:02}" for n in range(20)]
    assert [str(failure) for failure in failures] == ["bad2 doesn't exist.", "bad1 doesn't exist."]
    assert all(isinstance(failure, Missing) for failure in failures)
    assert database.run(list_leases) == [f"good{n:02}" for n in range(20)]


@pytest.mark.parametrize("database", ["postgres"], indirect=True)
def test_drive_lock_holds_exactly_the_given_drives_until_commit(database: Meta) -> None:
    first, second, other = (database.enroll().account_id for _ in range(3))
    gate = BlockingTask()

    def hold() -> None:
        tree.lock([second, first])
        gate.block()

    def list_unlocked() -> set[str]:
        return {row[0] for row in database.rows("SELECT account_id FROM account FOR SHARE SKIP LOCKED")}

    async def work() -> None:
        holder = asyncio.create_task(database.database.run(hold))
        await gate.wait_entered()
        unlocked = list_unlocked()
        gate.open.set()
        await holder
        assert unlocked == {other}
        assert list_unlocked() == {first, second, other}

    asyncio.run(work())


def test_writes_queued_behind_slow_write_share_one_commit(sqlite: Meta) -> None:
    gate, commits = BlockingTask(), []

    async def run_concurrently() -> list[str]:
        slow = asyncio.create_task(sqlite.database.run(gate.block))
        await gate.wait_entered()
        tasks = [asyncio.create_task(sqlite.database.run(add_lease, f"note{n}")) for n in range(50)]
        await asyncio.sleep(0)
        gate.open.set()
        await slow
        return await asyncio.gather(*tasks)

    sqlite.run(lambda: DATABASE.connection().set_trace_callback(commits.append))
    assert len(asyncio.run(run_concurrently())) == 50
    assert commits.count("COMMIT") == 3  # one to set the trace, one for the slow call, and one for all fifty
    assert len(sqlite.run(list_leases)) == 50


def run_in_one_batch(sqlite: Meta, calls: list[tuple[str, Callable[[], object]]]) -> list[object]:
    """Queue calls, each for an account, while the writer is busy. Return their results and errors."""
    gate = BlockingTask()

    async def run_as(account: str, work: Callable[[], object]) -> object:
        ACCOUNT.set(account)
        return await sqlite.database.run(work)

    async def run_all() -> list[object]:
        blocker = asyncio.create_task(sqlite.database.run(gate.block))
        await gate.wait_entered()
        tasks = [asyncio.create_task(run_as(account, work)) for account, work in calls]
        await asyncio.sleep(0)
        gate.open.set()
        await blocker
        return await asyncio.gather(*tasks, return_exceptions=True)

    return asyncio.run(run_all())


def test_failed_first_write_of_batch_is_rolled_back_alone(sqlite: Meta) -> None:
    calls = [
        functools.partial(add_lease_and_fail, "a"),
        functools.partial(add_lease, "b"),
        functools.partial(add_lease_and_fail, "c"),
    ]
    results = run_in_one_batch(sqlite, [("", work) for work in calls])
    assert [type(result) for result in results] == [Missing, str, Missing]
    assert sqlite.run(list_leases) == ["b"]


@pytest.mark.lengthy
def test_large_write_is_not_finished_inside_savepoint(sqlite: Meta) -> None:
    series = f"SELECT 0 UNION ALL SELECT n + 1 FROM series WHERE n < {sqlite_writer.MAX_CHANGED_ROWS}"

    def large_write() -> int:
        DATABASE.execute_sql(f"WITH RECURSIVE series (n) AS ({series}) INSERT INTO lease SELECT n, '', 0 FROM series")
        add_lease("large")
        return statements[::-1].index("BEGIN IMMEDIATE")

    statements: list[str] = []
    sqlite.run(lambda: DATABASE.connection().set_trace_callback(statements.append))
    calls = [functools.partial(add_lease, "before"), large_write, functools.partial(add_lease, "after")]
    # The large write gets a new transaction, so only its own two statements follow the BEGIN.
    assert run_in_one_batch(sqlite, [("", work) for work in calls]) == ["before", 2, "after"]
    assert len(sqlite.run(list_leases)) == sqlite_writer.MAX_CHANGED_ROWS + 4


def test_slow_writes_of_one_account_let_other_accounts_go_first(sqlite: Meta) -> None:
    order = []

    def slow_write() -> None:
        until_s = time.thread_time() + 1.1 * sqlite_writer.COMMIT_AFTER_CPU_S
        while time.thread_time() < until_s:
            pass
        order.append("slow")

    run_in_one_batch(sqlite, [*[("busy", slow_write)] * 3, ("bystander", lambda: order.append("bystander"))])
    assert order == ["slow", "bystander", "slow", "slow"]


def test_write_that_requires_temp_files_takes_effect_once_among_concurrent_writes(sqlite: Meta) -> None:
    def large_write() -> str:
        add_lease("large")
        meta_db.require_temp_files()
        return "done"

    calls: list[Callable[[], object]] = [
        functools.partial(add_lease, "a"),
        large_write,
        functools.partial(add_lease, "b"),
    ]
    assert sqlite.race(calls) == ["a", "done", "b"]
    assert sqlite.run(list_leases) == ["a", "b", "large"]


def test_write_that_runs_out_of_temporary_space_names_the_folder(sqlite: Meta, monkeypatch: pytest.MonkeyPatch) -> None:
    def large_write() -> None:
        meta_db.require_temp_files()
        add_lease("large")
        DATABASE.execute_sql("PRAGMA temp.max_page_count = 3")
        DATABASE.execute_sql("CREATE TEMP TABLE unsorted AS SELECT zeroblob(100000)")

    monkeypatch.setenv("SQLITE_TMPDIR", "/scratch")
    with pytest.raises(DatabaseUnavailable, match=r"disk is full.*/scratch"):
        sqlite.run(large_write)
    assert sqlite.run(list_leases) == []


def test_failed_statement_rolls_back_callers_earlier_statements(database: Meta) -> None:
    def insert_twice() -> None:
        add_lease("first")
        add_lease("first")

    with pytest.raises(Exception, match=r"(?i)unique"):
        database.run(insert_twice)
    assert database.run(list_leases) == []
    assert database.run(add_lease, "first") == "first"


def test_full_disk_fails_and_rolls_back_whole_batch(sqlite: Meta) -> None:
    # When the disk is full, SQLite rolls back the whole transaction, not just the failed statement.
    pages = sqlite.rows("PRAGMA page_count")[0][0]
    sqlite.sql(f"PRAGMA max_page_count = {pages + 2}")
    gate = BlockingTask()

    async def run_concurrently() -> list[object]:
        slow = asyncio.create_task(sqlite.database.run(gate.block))
        await gate.wait_entered()
        calls = [("before", "small"), ("large", "x" * 1_000_000), ("after", "small")]
        tasks = [asyncio.create_task(sqlite.database.run(add_lease, name, holder)) for name, holder in calls]
        await asyncio.sleep(0)
        gate.open.set()
        await slow
        return await asyncio.gather(*tasks, return_exceptions=True)

    results = asyncio.run(run_concurrently())
    kept = sqlite.run(list_leases)
    assert [answer for answer in results if isinstance(answer, str)] == kept
    assert isinstance(results[1], DatabaseUnavailable)
    assert "full" in str(results[1])
    sqlite.sql("PRAGMA max_page_count = 1000000")
    assert sqlite.run(add_lease, "later") == "later"


def test_transaction_completes_when_caller_is_cancelled(database: Meta) -> None:
    gate = BlockingTask()

    def work() -> None:
        add_lease("kept")
        gate.block()

    async def cancel() -> None:
        task = asyncio.create_task(database.database.run(work))
        await gate.wait_entered()
        task.cancel()
        done, _ = await asyncio.wait([task], timeout=0.05)
        assert not done  # the caller waits for its transaction to finish
        gate.open.set()
        with pytest.raises(asyncio.CancelledError):
            await task
        assert await database.database.read(list_leases) == ["kept"]

    asyncio.run(cancel())


def test_cancelled_caller_gets_cancellation_even_if_transaction_fails(database: Meta) -> None:
    gate = BlockingTask()

    def work() -> None:
        add_lease("undone")
        gate.block()
        raise Missing(what="nothing")

    async def cancel() -> None:
        task = asyncio.create_task(database.database.run(work))
        await gate.wait_entered()
        task.cancel()
        gate.open.set()
        with pytest.raises(asyncio.CancelledError):
            await task
        assert await database.database.read(list_leases) == []

    asyncio.run(cancel())


def test_long_read_sees_consistent_snapshot(database: Meta) -> None:
    gate = BlockingTask()

    def read_twice() -> tuple[list[str], list[str]]:
        before = list_leases()
        gate.block()
        return before, list_leases()

    async def write_during_read() -> None:
        reading = asyncio.create_task(database.database.read(read_twice))
        await gate.wait_entered()
        await database.database.run(add_lease, "meanwhile")
        gate.open.set()
        assert await reading == ([], [])
        assert await database.database.read(list_leases) == ["meanwhile"]

    asyncio.run(write_during_read())


def test_read_sees_all_previously_acknowledged_writes(database: Meta) -> None:
    async def write_and_read() -> None:
        for n in range(5):
            await database.database.run(add_lease, f"note{n}")
            assert len(await database.database.read(list_leases)) == n + 1

    asyncio.run(write_and_read())


def test_close_finishes_queued_writes(sqlite: Meta, tmp_path: Path) -> None:
    gate = BlockingTask()
    slow = sqlite.database._writers.submit(gate.block)
    queued = [sqlite.database._writers.submit(functools.partial(add_lease, f"note{n}")) for n in range(3)]
    closing = threading.Thread(target=sqlite.close)
    closing.start()
    gate.open.set()
    closing.join(PATIENCE_S)
    assert slow.done()
    assert [future.result(0) for future in queued] == ["note0", "note1", "note2"]
    with opened(config.Database(), tmp_path) as again:
        assert again.run(list_leases) == ["note0", "note1", "note2"]


def test_sqlite_locked_by_another_program_is_reported_and_recovers(sqlite: Meta, tmp_path: Path) -> None:
    other = sqlite3.connect(tmp_path / SQLITE_FILE, isolation_level=None)
    sqlite.run(_set_busy_timeout, milliseconds=0)
    other.execute("BEGIN IMMEDIATE")
    with pytest.raises(DatabaseUnavailable, match="locked"):
        sqlite.run(add_lease, "refused")
    assert sqlite.read(list_leases) == []  # reading still works
    other.execute("ROLLBACK")
    other.close()
    assert sqlite.run(add_lease, "taken") == "taken"
    assert sqlite.run(list_leases) == ["taken"]


def test_invalid_sqlite_file_raises_database_unavailable(tmp_path: Path) -> None:
    (tmp_path / SQLITE_FILE).write_bytes(b"not a database at all" * 100)
    with opened(config.Database(), tmp_path) as meta, pytest.raises(DatabaseUnavailable, match="not a database"):
        meta.run(list_leases)


def test_stopped_server_is_reported_and_first_call_after_restart_works(
    postgres: Postgres, postgres_database: Database, tmp_path: Path
) -> None:
    with opened(database_settings(postgres_database), tmp_path) as meta:
        meta.sql("CREATE TABLE lease (name TEXT PRIMARY KEY, holder TEXT NOT NULL, until_at BIGINT NOT NULL)")
        fill_pool(meta)
        data = postgres.folder / "data"
        postgres._run("pg_ctl", "stop", "-D", data, "-m", "fast", "-w")
        try:
            with pytest.raises(DatabaseUnavailable):
                meta.run(add_lease, "refused")
            with pytest.raises(DatabaseUnavailable):
                meta.read(list_leases)
        finally:
            # "restart" reuses the options from the last start.
            postgres._run("pg_ctl", "restart", "-D", data, "-w", "-l", postgres.folder / "log")
        assert meta.run(add_lease, "taken") == "taken"
        assert meta.read(list_leases) == ["taken"]


def test_dead_idle_connections_do_not_fail_calls(
    postgres: Postgres, postgres_database: Database, tmp_path: Path
) -> None:
    with opened(database_settings(postgres_database), tmp_path) as meta:
        meta.sql("CREATE TABLE lease (name TEXT PRIMARY KEY, holder TEXT NOT NULL, until_at BIGINT NOT NULL)")
        fill_pool(meta)
        postgres._sql(
            f"SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = '{postgres_database.name}'"
        )
        assert meta.run(add_lease, "taken") == "taken"
        assert meta.race([functools.partial(add_lease, f"more{n}") for n in range(30)]) == [
            f"more{n}" for n in range(30)
        ]


def test_deadlocked_transactions_both_succeed(database: Meta) -> None:
    database.run(add_lease, "one")
    database.run(add_lease, "two")
    both_hold_one = threading.Barrier(2)

    def change(first: str, then: str) -> str:
        if database.is_postgres:
            DATABASE.execute_sql("SET LOCAL deadlock_timeout = '50ms'")
        Lease.update(holder=then).where(Lease.name == first).execute()
        with contextlib.suppress(threading.BrokenBarrierError):  # times out on SQLite, which has a single writer
            both_hold_one.wait(0.2)
        Lease.update(holder=then).where(Lease.name == then).execute()
        return first

    results = database.race([lambda: change("one", "two"), lambda: change("two", "one")])
    assert results == ["one", "two"]


def test_concurrent_inserts_of_same_row_return_same_row(database: Meta) -> None:
    # The transaction that fails to create the row is retried, and then finds the row that the other transaction
    # created.
    both_read = threading.Barrier(2)

    def find_or_make(holder: str) -> str:
        lease = Lease.get_or_none(Lease.name == "shared")
        with contextlib.suppress(threading.BrokenBarrierError):
            both_read.wait(0.2)
        return str(lease.holder) if lease else Lease.create(name="shared", holder=holder, until_at=0).holder

    one, other = database.race([lambda: find_or_make("one"), lambda: find_or_make("other")])
    assert one == other
    assert database.run(list_leases) == ["shared"]


def test_database_clock_is_in_microseconds_and_tracks_real_time(database: Meta) -> None:
    before = time.time_ns() // 1000
    timestamps = [database.run(meta_db.now) for _ in range(5)]
    assert timestamps == sorted(timestamps)
    assert before - 1_000_000 < timestamps[0] <= timestamps[-1] < time.time_ns() // 1000 + 1_000_000


@pytest.mark.parametrize("database", ["postgres"], indirect=True)
def test_postgres_clock_is_frozen_in_reads_and_advances_in_writes(database: Meta) -> None:
    def before_and_after_a_pause() -> tuple[int, int]:
        before = meta_db.now()
        DATABASE.execute_sql("SELECT pg_sleep(0.01)")
        return before, meta_db.now()

    first_read = asyncio.run(database.database.read(before_and_after_a_pause))
    write = database.run(before_and_after_a_pause)
    second_read = asyncio.run(database.database.read(before_and_after_a_pause))
    assert first_read[0] == first_read[1] < write[0] < write[1] < second_read[0] == second_read[1]


def test_event_is_rolled_back_with_failed_transaction(database: Meta) -> None:
    def fail() -> None:
        events.record(PlainEvent("copy.made", "did not happen"))
        raise Missing(what="it")

    with pytest.raises(Missing):
        database.run(fail)
    database.run(events.record, PlainEvent("copy.made", "happened"), account_id="someone", by="")
    (kept,) = database.run(lambda: list(Event.select()))
    assert (kept.kind, kept.message, kept.account_id, kept.details) == (
        "copy.made",
        "happened",
        "someone",
        '{"by": ""}',
    )


def fill_pool(meta: Meta) -> None:
    """Open as many connections as the pool allows, and leave them idle."""
    all_in = threading.Barrier(MAX_CONNECTIONS)
    meta.race([lambda: all_in.wait(PATIENCE_S)] * MAX_CONNECTIONS)


def _set_busy_timeout(*, milliseconds: int) -> None:
    """Shorten this connection's timeout for acquiring a lock."""
    DATABASE.connection().execute(f"PRAGMA busy_timeout = {milliseconds}")


@pytest.mark.linux
def test_unreachable_database_host_is_detected_within_a_minute(postgres_database: Database, tmp_path: Path) -> None:
    """An unanswered query and an idle connection must both fail within a minute.

    By default, Linux waits 15 minutes for an unanswered query and two hours for an idle connection.
    """

    def settings() -> list[int]:
        with socket.socket(fileno=os.dup(DATABASE.connection().fileno())) as sock:
            names = (socket.TCP_KEEPIDLE, socket.TCP_KEEPINTVL, socket.TCP_KEEPCNT, socket.TCP_USER_TIMEOUT)
            return [sock.getsockopt(socket.IPPROTO_TCP, name) for name in names]

    with opened(database_settings(postgres_database), tmp_path) as meta:
        idle_s, interval_s, count, unanswered_ms = meta.run(settings)
    assert idle_s + interval_s * count <= 60
    assert 0 < unanswered_ms <= 60_000


def test_old_sqlite_version_is_rejected_before_anything_is_written(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(sqlite3, "sqlite_version_info", (3, 34, 1))
    with pytest.raises(SqliteTooOld, match=r"requires 3\.35\.5 or later"):
        meta_db.open_database(config.Database(), tmp_path / "data")
    assert not (tmp_path / "data").exists()
