"""On PostgreSQL, waiting quick reads share a snapshot, but none sees stale data or another's error."""

from __future__ import annotations

import asyncio
import threading
from contextlib import asynccontextmanager

import pytest

from cloudgrpc.common.system.fair_semaphore import ACCOUNT, PATIENCE, QueueDelay
from cloudgrpc.errors import AccessKeyWrong, DatabaseDamaged, Missing
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts import access_key_auth
from cloudgrpc.gateway.meta.accounts.models import AccessKey
from cloudgrpc.gateway.meta.db import disable_timeouts, now, read_clock
from cloudgrpc.gateway.meta.files import tree
from cloudgrpc.gateway.meta.models import DATABASE
from cloudgrpc.gateway.meta.postgres_statements import SqlStatement
from cloudgrpc.gateway.meta.read_groups import MAX_RUNNING_GROUPS
from support.processes.program import PATIENCE_S
from support.runs.waiting import async_wait_until

pytestmark = [pytest.mark.quick, pytest.mark.both_databases]

RANDOM = SqlStatement("SELECT random() + %s", order=[0])


@pytest.fixture
def db(database):
    if not database.is_postgres:
        pytest.skip("SQLite runs quick reads in the event loop")
    return database.database


@asynccontextmanager
async def running_reads(start):
    """Hold all of a party's snapshots open, so that the reads requested in the block have to wait."""
    has_begun, release = threading.Event(), threading.Event()

    def hold(*_):
        read_clock()
        has_begun.set()
        release.wait(PATIENCE_S)

    held = []
    try:
        for _ in range(MAX_RUNNING_GROUPS):
            has_begun.clear()
            held.append(asyncio.create_task(start(hold)))
            await async_wait_until(has_begun.is_set)
        yield
        await asyncio.sleep(0)
    finally:
        release.set()
        await asyncio.gather(*held)


def run_as_group(db, *works):
    async def scenario():
        ACCOUNT.set("alice")
        async with running_reads(db.quick_read):
            reads = [asyncio.create_task(db.quick_read(work)) for work in works]
        return await asyncio.wait_for(asyncio.gather(*reads, return_exceptions=True), PATIENCE_S)

    return asyncio.run(scenario())


def draw(addend=0):
    return prepared.execute(RANDOM, [addend]).fetchone()[0]


def test_equal_queries_run_once_per_snapshot(db):
    first, same, other = run_as_group(db, draw, draw, lambda: draw(1))
    assert first == same < 1 <= other
    assert run_as_group(db, draw) != [first]


def test_clock_of_every_read_matches_the_snapshot(db):
    after_first_query, second = run_as_group(db, read_clock, now)
    assert second < after_first_query


def test_key_revoked_while_its_reads_wait_is_rejected(db, database, alice):
    key = {"key_id": "key", "digest": "digest", "name": "rclone", "folder_id": "", "created_at": 1}
    database.run(AccessKey.create, account=alice.account_id, is_read_only=False, is_by_operator=False, **key)

    def check_key():
        return asyncio.create_task(db.quick_read_credential(access_key_auth.find, "digest"))

    async def scenario():
        assert (await check_key()).account_id == alice.account_id
        async with running_reads(lambda hold: db.quick_read_credential(hold, "digest")):
            checks = [check_key()]
            await db.run(DATABASE.execute_sql, "DELETE FROM access_key")
            checks.append(check_key())
        return await asyncio.gather(*checks, return_exceptions=True)

    assert [type(outcome) for outcome in asyncio.run(scenario())] == [AccessKeyWrong] * 2


def test_one_read_does_not_pass_its_error_or_settings_to_the_others(db, alice):
    def get_timeout():
        return DATABASE.execute_sql("SHOW statement_timeout").fetchone()[0]

    missing, stopped, _, timeout, broken, root = run_as_group(
        db,
        lambda: tree.resolve_entry(alice, "0" * 32),
        iter(()).__next__,
        disable_timeouts,
        get_timeout,
        lambda: DATABASE.execute_sql("SELECT 1 / 0"),
        lambda: tree.resolve_entry(alice, ""),
    )
    assert isinstance(missing, Missing)
    assert isinstance(stopped, RuntimeError)
    assert timeout != "0"
    assert "division by zero" in str(broken)
    assert root.entry_id == alice.root_id


def test_damage_found_by_grouped_read_is_recorded(db):
    """Chunks are only safe from garbage collection once it is."""
    sql = "DO $$ BEGIN RAISE 'invalid page' USING ERRCODE = 'data_corrupted'; END $$"
    (error,) = run_as_group(db, lambda: DATABASE.execute_sql(sql))
    assert isinstance(error, DatabaseDamaged)
    assert "invalid page" in db.damage


def test_group_is_retried_when_its_connection_breaks(db):
    statements = iter(["SELECT pg_terminate_backend(pg_backend_pid())", "SELECT 1"])
    outcomes = run_as_group(db, draw, lambda: DATABASE.execute_sql(next(statements)).fetchone(), draw)
    assert outcomes == [outcomes[0], (1,), outcomes[0]]


def test_cancelled_read_does_not_stop_its_group(db):
    async def scenario():
        ACCOUNT.set("alice")
        loop = asyncio.get_running_loop()
        async with running_reads(db.quick_read):
            waiting = asyncio.create_task(db.quick_read(draw))
            running = asyncio.create_task(db.quick_read(lambda: loop.call_soon_threadsafe(running.cancel)))
            last = asyncio.create_task(db.quick_read(lambda: "read"))
            await asyncio.sleep(0)
            waiting.cancel()
        assert await last == "read"

    asyncio.run(scenario())


@pytest.mark.parametrize("account", ["alice", ""])
def test_slow_read_delays_no_other_account_key_or_visitor(db, account):
    async def scenario():
        ACCOUNT.set(account)
        async with running_reads(db.quick_read), asyncio.timeout(PATIENCE_S / 2):
            for other in ("bob", ""):
                ACCOUNT.set(other)
                await db.quick_read(draw)
            await db.quick_read_credential(str, "digest")

    asyncio.run(scenario())


@pytest.mark.parametrize(("digest", "delay"), [("other", QueueDelay.FILES), ("digest", QueueDelay.NONE)])
def test_slow_checks_for_file_requests_delay_no_other_key_or_urgent_request(db, digest, delay):
    async def scenario():
        PATIENCE.set(QueueDelay.FILES)
        async with running_reads(lambda hold: db.quick_read_credential(hold, "digest")):
            PATIENCE.set(delay)
            await asyncio.wait_for(db.quick_read_credential(str, digest), PATIENCE_S / 2)

    asyncio.run(scenario())


def test_slow_reads_leave_connections_for_writes_in_a_small_pool(new_database, monkeypatch):
    # In the shared pool, an earlier test's thread may still have a connection.
    db = new_database.database
    if not new_database.is_postgres:
        pytest.skip("SQLite has no pool")
    pool = db.engine
    db.call(read_clock)
    monkeypatch.setattr(pool, "_resize", lambda _: None)
    pool._slots.resize(8)

    async def scenario():
        release = threading.Event()
        reads = [asyncio.create_task(db.read(release.wait, PATIENCE_S)) for _ in range(8)]
        try:
            await async_wait_until(lambda: pool._slots.taken + db.reads.waiting == 8)
            # Two connections are kept for writes, and one for quick reads.
            assert db.reads.waiting == 3
            await asyncio.wait_for(db.quick_read_credential(str, "digest"), PATIENCE_S / 2)
            await asyncio.wait_for(db.quick_read(str), PATIENCE_S / 2)
            await db.run(read_clock)
        finally:
            release.set()
        assert all(await asyncio.gather(*reads))

    asyncio.run(scenario())
