"""Tests for metadata database access: transactions, snapshots, and calls made while the database is unavailable."""

from __future__ import annotations

import asyncio
import contextlib
import functools
import os
import socket
import sqlite3
import sys
import threading
import time
from typing import TYPE_CHECKING

import pytest

from cloudgrpc import config
from cloudgrpc.errors import DatabaseUnavailable, Missing, SqliteTooOld
from cloudgrpc.meta import db as meta_db
from cloudgrpc.meta.db import SQLITE_FILE
from cloudgrpc.meta.events import events
from cloudgrpc.meta.events.models import Event
from cloudgrpc.meta.models import DATABASE, Lease
from cloudgrpc.system.turns import ACCOUNT
from support.metadata.meta_database import Meta, opened, settings_of
from support.metadata.plain_events import Plain
from support.waiting import PATIENCE_S

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

    from support.servers.postgres import Database, Postgres

pytestmark = [pytest.mark.quick, pytest.mark.usefixtures("keyring")]


@pytest.fixture
def sqlite(tmp_path: Path) -> Iterator[Meta]:
    with opened(config.Database(), tmp_path) as meta:
        meta.sql("CREATE TABLE lease (name TEXT PRIMARY KEY, holder TEXT NOT NULL, until_at BIGINT NOT NULL)")
        yield meta


def note(name: str, holder: str = "") -> str:
    Lease.create(name=name, holder=holder, until_at=0)
    return name


def note_and_fail(name: str) -> None:
    note(name)
    raise Missing(what=name)


def names() -> list[str]:
    return [lease.name for lease in Lease.select().order_by(Lease.name)]


class Gate:
    """A call that signals when it has started, then blocks until the test sets `open`."""

    def __init__(self) -> None:
        self.entered = threading.Event()
        self.open = threading.Event()

    def pass_through(self) -> None:
        self.entered.set()
        assert self.open.wait(PATIENCE_S)

    async def wait_entered(self) -> None:
        assert await asyncio.to_thread(self.entered.wait, PATIENCE_S)


def test_callers_that_come_together_each_get_their_own_answer_or_error(database: Meta) -> None:
    works: list[Callable[[], object]] = [functools.partial(note, f"good{n:02}") for n in range(20)]
    works[5:5] = [functools.partial(note_and_fail, "bad1")]
    works[11:11] = [functools.partial(note_and_fail, "bad2")]
    answers = database.race(works)
    failures = [answers.pop(11), answers.pop(5)]
    assert answers == [f"good{n:02}" for n in range(20)]
    assert [str(failure) for failure in failures] == ["bad2 doesn't exist.", "bad1 doesn't exist."]
    assert all(isinstance(failure, Missing) for failure in failures)
    assert database.run(names) == [f"good{n:02}" for n in range(20)]


def test_callers_queued_behind_a_slow_one_are_committed_together(sqlite: Meta) -> None:
    gate, commits = Gate(), []

    async def crowd() -> list[str]:
        slow = asyncio.create_task(sqlite.database.run(gate.pass_through))
        await gate.wait_entered()
        tasks = [asyncio.create_task(sqlite.database.run(note, f"note{n}")) for n in range(50)]
        await asyncio.sleep(0)
        gate.open.set()
        await slow
        return await asyncio.gather(*tasks)

    sqlite.run(lambda: DATABASE.connection().set_trace_callback(commits.append))
    assert len(asyncio.run(crowd())) == 50
    assert commits.count("COMMIT") == 3  # one to set the trace, one for the slow call, and one for all fifty
    assert len(sqlite.run(names)) == 50


def run_in_one_batch(sqlite: Meta, calls: list[tuple[str, Callable[[], object]]]) -> list[object]:
    """Queue calls, each for an account, while the writer is busy. Return their results and errors."""
    gate = Gate()

    async def run_as(account: str, work: Callable[[], object]) -> object:
        ACCOUNT.set(account)
        return await sqlite.database.run(work)

    async def run_all() -> list[object]:
        blocker = asyncio.create_task(sqlite.database.run(gate.pass_through))
        await gate.wait_entered()
        tasks = [asyncio.create_task(run_as(account, work)) for account, work in calls]
        await asyncio.sleep(0)
        gate.open.set()
        await blocker
        return await asyncio.gather(*tasks, return_exceptions=True)

    return asyncio.run(run_all())


def test_failed_first_write_of_batch_is_rolled_back_alone(sqlite: Meta) -> None:
    works = [functools.partial(note_and_fail, "a"), functools.partial(note, "b"), functools.partial(note_and_fail, "c")]
    results = run_in_one_batch(sqlite, [("", work) for work in works])
    assert [type(result) for result in results] == [Missing, str, Missing]
    assert sqlite.run(names) == ["b"]


def test_large_write_is_not_finished_inside_savepoint(sqlite: Meta) -> None:
    series = f"SELECT 0 UNION ALL SELECT n + 1 FROM series WHERE n < {meta_db.MAX_CHANGED_ROWS}"

    def large_write() -> int:
        DATABASE.execute_sql(f"WITH RECURSIVE series (n) AS ({series}) INSERT INTO lease SELECT n, '', 0 FROM series")
        note("large")
        return statements[::-1].index("BEGIN IMMEDIATE")

    statements: list[str] = []
    sqlite.run(lambda: DATABASE.connection().set_trace_callback(statements.append))
    works = [functools.partial(note, "before"), large_write, functools.partial(note, "after")]
    # Only its own two statements follow the BEGIN.
    assert run_in_one_batch(sqlite, [("", work) for work in works]) == ["before", 2, "after"]
    assert len(sqlite.run(names)) == meta_db.MAX_CHANGED_ROWS + 4


def test_slow_writes_of_one_account_let_other_accounts_go_first(sqlite: Meta) -> None:
    order = []

    def slow_write() -> None:
        until_s = time.thread_time() + 1.1 * meta_db.COMMIT_AFTER_CPU_S
        while time.thread_time() < until_s:
            pass
        order.append("slow")

    run_in_one_batch(sqlite, [*[("busy", slow_write)] * 3, ("bystander", lambda: order.append("bystander"))])
    assert order == ["slow", "bystander", "slow", "slow"]


def test_write_that_requires_temp_files_takes_effect_once_among_concurrent_writes(sqlite: Meta) -> None:
    def large_write() -> str:
        note("large")
        meta_db.require_temp_files()
        return "done"

    works: list[Callable[[], object]] = [functools.partial(note, "a"), large_write, functools.partial(note, "b")]
    assert sqlite.race(works) == ["a", "done", "b"]
    assert sqlite.run(names) == ["a", "b", "large"]


def test_write_that_runs_out_of_temporary_space_names_the_folder(sqlite: Meta, monkeypatch: pytest.MonkeyPatch) -> None:
    def large_write() -> None:
        meta_db.require_temp_files()
        note("large")
        DATABASE.execute_sql("PRAGMA temp.max_page_count = 3")
        DATABASE.execute_sql("CREATE TEMP TABLE unsorted AS SELECT zeroblob(100000)")

    monkeypatch.setenv("SQLITE_TMPDIR", "/scratch")
    with pytest.raises(DatabaseUnavailable, match=r"disk is full.*/scratch"):
        sqlite.run(large_write)
    assert sqlite.run(names) == []


def test_a_statement_that_fails_undoes_its_callers_earlier_ones(database: Meta) -> None:
    def twice() -> None:
        note("first")
        note("first")

    with pytest.raises(Exception, match=r"(?i)unique"):
        database.run(twice)
    assert database.run(names) == []
    assert database.run(note, "first") == "first"


def test_a_full_disk_fails_the_whole_batch_and_keeps_nothing_of_it(sqlite: Meta) -> None:
    # When the disk is full, SQLite rolls back the whole transaction, not just the failed statement.
    pages = sqlite.rows("PRAGMA page_count")[0][0]
    sqlite.sql(f"PRAGMA max_page_count = {pages + 2}")
    gate = Gate()

    async def crowd() -> list[object]:
        slow = asyncio.create_task(sqlite.database.run(gate.pass_through))
        await gate.wait_entered()
        works = [("before", "small"), ("large", "x" * 1_000_000), ("after", "small")]
        tasks = [asyncio.create_task(sqlite.database.run(note, name, holder)) for name, holder in works]
        await asyncio.sleep(0)
        gate.open.set()
        await slow
        return await asyncio.gather(*tasks, return_exceptions=True)

    answers = asyncio.run(crowd())
    kept = sqlite.run(names)
    assert [answer for answer in answers if isinstance(answer, str)] == kept
    assert isinstance(answers[1], DatabaseUnavailable)
    assert "full" in str(answers[1])
    sqlite.sql("PRAGMA max_page_count = 1000000")
    assert sqlite.run(note, "later") == "later"


def test_a_caller_cancelled_midway_still_has_its_transaction_seen_through(database: Meta) -> None:
    gate = Gate()

    def work() -> None:
        note("kept")
        gate.pass_through()

    async def cancel() -> None:
        task = asyncio.create_task(database.database.run(work))
        await gate.wait_entered()
        task.cancel()
        done, _ = await asyncio.wait([task], timeout=0.05)
        assert not done  # the caller waits for its transaction to finish
        gate.open.set()
        with pytest.raises(asyncio.CancelledError):
            await task
        assert await database.database.read(names) == ["kept"]

    asyncio.run(cancel())


def test_a_caller_cancelled_midway_hears_of_the_cancellation_even_when_its_work_fails(database: Meta) -> None:
    gate = Gate()

    def work() -> None:
        note("undone")
        gate.pass_through()
        raise Missing(what="nothing")

    async def cancel() -> None:
        task = asyncio.create_task(database.database.run(work))
        await gate.wait_entered()
        task.cancel()
        gate.open.set()
        with pytest.raises(asyncio.CancelledError):
            await task
        assert await database.database.read(names) == []

    asyncio.run(cancel())


def test_a_read_sees_one_moment_however_long_it_takes(database: Meta) -> None:
    gate = Gate()

    def look_twice() -> tuple[list[str], list[str]]:
        before = names()
        gate.pass_through()
        return before, names()

    async def look() -> None:
        reading = asyncio.create_task(database.database.read(look_twice))
        await gate.wait_entered()
        await database.database.run(note, "meanwhile")
        gate.open.set()
        assert await reading == ([], [])
        assert await database.database.read(names) == ["meanwhile"]

    asyncio.run(look())


def test_a_reader_sees_what_was_answered_before_it_asked(database: Meta) -> None:
    async def write_and_read() -> None:
        for n in range(5):
            await database.database.run(note, f"note{n}")
            assert len(await database.database.read(names)) == n + 1

    asyncio.run(write_and_read())


def test_what_was_queued_before_the_end_is_still_done(sqlite: Meta, tmp_path: Path) -> None:
    gate = Gate()
    slow = sqlite.database._writers.submit(gate.pass_through)
    queued = [sqlite.database._writers.submit(functools.partial(note, f"note{n}")) for n in range(3)]
    closing = threading.Thread(target=sqlite.close)
    closing.start()
    gate.open.set()
    closing.join(PATIENCE_S)
    assert slow.done()
    assert [one.result(0) for one in queued] == ["note0", "note1", "note2"]
    with opened(config.Database(), tmp_path) as again:
        assert again.run(names) == ["note0", "note1", "note2"]


def test_a_file_locked_by_another_program_is_told_and_works_again_afterwards(sqlite: Meta, tmp_path: Path) -> None:
    other = sqlite3.connect(tmp_path / SQLITE_FILE, isolation_level=None)
    sqlite.run(_set_patience, milliseconds=0)
    other.execute("BEGIN IMMEDIATE")
    with pytest.raises(DatabaseUnavailable, match="locked"):
        sqlite.run(note, "refused")
    assert sqlite.read(names) == []  # reading still works
    other.execute("ROLLBACK")
    other.close()
    assert sqlite.run(note, "taken") == "taken"
    assert sqlite.run(names) == ["taken"]


def test_a_file_that_is_no_database_is_told_in_our_words(tmp_path: Path) -> None:
    (tmp_path / SQLITE_FILE).write_bytes(b"not a database at all" * 100)
    with opened(config.Database(), tmp_path) as meta, pytest.raises(DatabaseUnavailable, match="not a database"):
        meta.run(names)


def test_a_server_that_stops_is_told_and_the_first_call_after_its_return_works(
    postgres: Postgres, postgres_database: Database, tmp_path: Path
) -> None:
    with opened(settings_of(postgres_database), tmp_path) as meta:
        meta.sql("CREATE TABLE lease (name TEXT PRIMARY KEY, holder TEXT NOT NULL, until_at BIGINT NOT NULL)")
        fill_pool(meta)
        data = postgres.folder / "data"
        postgres._run("pg_ctl", "stop", "-D", data, "-m", "fast", "-w")
        try:
            with pytest.raises(DatabaseUnavailable):
                meta.run(note, "refused")
            with pytest.raises(DatabaseUnavailable):
                meta.read(names)
        finally:
            # "restart" reuses the options from the last start.
            postgres._run("pg_ctl", "restart", "-D", data, "-w", "-l", postgres.folder / "log")
        assert meta.run(note, "taken") == "taken"
        assert meta.read(names) == ["taken"]


def test_connections_that_died_while_idle_cost_no_caller_its_call(
    postgres: Postgres, postgres_database: Database, tmp_path: Path
) -> None:
    with opened(settings_of(postgres_database), tmp_path) as meta:
        meta.sql("CREATE TABLE lease (name TEXT PRIMARY KEY, holder TEXT NOT NULL, until_at BIGINT NOT NULL)")
        fill_pool(meta)
        postgres._sql(
            f"SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = '{postgres_database.name}'"
        )
        assert meta.run(note, "taken") == "taken"
        assert meta.race([functools.partial(note, f"more{n}") for n in range(30)]) == [f"more{n}" for n in range(30)]


def test_two_that_lock_each_other_out_are_both_served(database: Meta) -> None:
    database.run(note, "one")
    database.run(note, "two")
    both_hold_one = threading.Barrier(2)

    def change(first: str, then: str) -> str:
        if database.is_postgres:
            DATABASE.execute_sql("SET LOCAL deadlock_timeout = '50ms'")
        Lease.update(holder=then).where(Lease.name == first).execute()
        with contextlib.suppress(threading.BrokenBarrierError):  # times out on SQLite, which has a single writer
            both_hold_one.wait(0.2)
        Lease.update(holder=then).where(Lease.name == then).execute()
        return first

    answers = database.race([lambda: change("one", "two"), lambda: change("two", "one")])
    assert answers == ["one", "two"]


def test_two_that_make_the_same_row_at_once_see_each_other(database: Meta) -> None:
    # The transaction that fails to create the row is retried, and then finds the row that the other transaction
    # created.
    both_looked = threading.Barrier(2)

    def find_or_make(holder: str) -> str:
        found = Lease.get_or_none(Lease.name == "shared")
        with contextlib.suppress(threading.BrokenBarrierError):
            both_looked.wait(0.2)
        return str(found.holder) if found else Lease.create(name="shared", holder=holder, until_at=0).holder

    one, other = database.race([lambda: find_or_make("one"), lambda: find_or_make("other")])
    assert one == other
    assert database.run(names) == ["shared"]


def test_the_clock_is_in_microseconds_and_never_stands_still_for_long(database: Meta) -> None:
    before = time.time_ns() // 1000
    moments = [database.run(meta_db.now) for _ in range(5)]
    assert moments == sorted(moments)
    assert before - 1_000_000 < moments[0] <= moments[-1] < time.time_ns() // 1000 + 1_000_000


@pytest.mark.parametrize("database", ["postgres"], indirect=True)
def test_a_read_on_postgres_keeps_the_time_of_its_snapshot_and_a_write_sees_time_pass(database: Meta) -> None:
    def before_and_after_a_pause() -> tuple[int, int]:
        before = meta_db.now()
        DATABASE.execute_sql("SELECT pg_sleep(0.01)")
        return before, meta_db.now()

    first_read = asyncio.run(database.database.read(before_and_after_a_pause))
    write = database.run(before_and_after_a_pause)
    second_read = asyncio.run(database.database.read(before_and_after_a_pause))
    assert first_read[0] == first_read[1] < write[0] < write[1] < second_read[0] == second_read[1]


def test_an_event_that_was_recorded_by_a_failing_caller_never_happened(database: Meta) -> None:
    def fail() -> None:
        events.record(Plain("copy.made", "did not happen"))
        raise Missing(what="it")

    with pytest.raises(Missing):
        database.run(fail)
    database.run(events.record, Plain("copy.made", "happened"), account_id="someone", by="")
    (kept,) = database.run(lambda: list(Event.select()))
    assert (kept.kind, kept.message, kept.account_id, kept.details) == (
        "copy.made",
        "happened",
        "someone",
        '{"by": ""}',
    )


def fill_pool(meta: Meta) -> None:
    """Open as many connections as the pool allows, and leave them idle."""
    all_in = threading.Barrier(meta_db.CONNECTIONS)
    meta.race([lambda: all_in.wait(PATIENCE_S)] * meta_db.CONNECTIONS)


def _set_patience(*, milliseconds: int) -> None:
    """Shorten this connection's timeout for acquiring a lock."""
    DATABASE.connection().execute(f"PRAGMA busy_timeout = {milliseconds}")


@pytest.mark.skipif(sys.platform != "linux", reason="asks Linux for a socket's settings")
def test_a_database_whose_machine_is_gone_without_a_word_is_noticed_soon(
    postgres_database: Database, tmp_path: Path
) -> None:
    """An unanswered query and an idle connection must both fail within a minute.

    By default, Linux waits 15 minutes for an unanswered query and two hours for an idle connection.
    """

    def settings() -> list[int]:
        with socket.socket(fileno=os.dup(DATABASE.connection().fileno())) as line:
            names = (socket.TCP_KEEPIDLE, socket.TCP_KEEPINTVL, socket.TCP_KEEPCNT, socket.TCP_USER_TIMEOUT)
            return [line.getsockopt(socket.IPPROTO_TCP, name) for name in names]

    with opened(settings_of(postgres_database), tmp_path) as meta:
        idle_s, interval_s, count, unanswered_ms = meta.run(settings)
    assert idle_s + interval_s * count <= 60
    assert 0 < unanswered_ms <= 60_000


def test_an_old_sqlite_is_refused_before_anything_is_written(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sqlite3, "sqlite_version_info", (3, 34, 1))
    with pytest.raises(SqliteTooOld, match=r"requires 3\.35\.5 or later"):
        meta_db.open_database(config.Database(), tmp_path / "data")
    assert not (tmp_path / "data").exists()
