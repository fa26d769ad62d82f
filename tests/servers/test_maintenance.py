"""Test the background task scheduler: which gateway runs the tasks, when they sleep, and what wakes them."""

from __future__ import annotations

import asyncio
from collections import Counter
from functools import partial
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.core import jobs
from cloudgrpc.errors import DatabaseUnavailable
from cloudgrpc.gateway.actions.activity import ActivityMonitor
from cloudgrpc.gateway.actions.leases import MAINTENANCE_LEASE, Leases
from cloudgrpc.gateway.actions.maintenance import (
    SLEEP_INTERVALS,
    MaintenanceScheduler,
    MaintenanceTask,
    make_periodic_task,
)
from cloudgrpc.gateway.actions.monitoring.task_errors import TaskErrorRecorder
from cloudgrpc.gateway.meta.clock import liveness
from cloudgrpc.gateway.meta.jobs import queue
from support.runs.waiting import async_wait_until

if TYPE_CHECKING:
    from support.clusters.moved_clock import MovedClock
    from support.metadata.meta_database import Meta

pytestmark = pytest.mark.quick

ROUND_S = 5


class Gateway:
    """One gateway's scheduler, with tasks that count their runs."""

    def __init__(self, database: Meta, clock: MovedClock) -> None:
        self.runs: Counter[str] = Counter()
        self.error: Exception | None = None
        self._clock = clock
        self._activity = ActivityMonitor(database.database, ROUND_S)
        tasks = {
            "led": MaintenanceTask(partial(self._count, "led")),
            "chore": MaintenanceTask(partial(self._count, "chore"), lease=None),
            "mail": MaintenanceTask(partial(self._count, "mail"), lease=None, jobs=(jobs.EMAIL,)),
            "watch": make_periodic_task(partial(self._count, "watch")),
        }
        leases = Leases(database.database, [MAINTENANCE_LEASE], ROUND_S, self._activity.wake)
        never = partial(asyncio.sleep, 0, result=False)
        self._upkeep = MaintenanceScheduler(
            tasks,
            self._activity,
            leases,
            TaskErrorRecorder(database.database, "gateway"),
            round_s=ROUND_S,
            paused=never,
        )
        self.running = asyncio.create_task(self._upkeep.run())

    async def advance(self, rounds: int) -> Counter[str]:
        """Advance the clock by `rounds` intervals, and return how many times each task ran."""
        before = self.runs.copy()
        for _ in range(rounds):
            self._clock.advance(ROUND_S)
            # Tasks woken by the first check will have run by the end of the second.
            await self._upkeep.run_round("activity")
            await self._upkeep.run_round("activity")
            # A task's interval only starts once its outcome has been recorded.
            await self._upkeep.wait_for_busy_tasks()
        return self.runs - before

    async def wait_until_idle(self) -> None:
        """Wait until the cluster is idle and the tasks have most of their sleep still ahead."""
        await async_wait_until(lambda: self.runs["led"])
        await self.advance(10)
        assert not self._activity.is_active
        for _ in range(SLEEP_INTERVALS + 1):
            if "chore" in await self.advance(1):
                break
        await self.advance(2)

    async def _count(self, name: str) -> None:
        self.runs[name] += 1
        if self.error:
            raise self.error.with_traceback(None)


def test_tasks_still_run_once_a_minute_when_idle(database: Meta, clock: MovedClock) -> None:
    async def work() -> None:
        gateway = Gateway(database, clock)
        await gateway.wait_until_idle()
        runs = await gateway.advance(30)
        assert runs["watch"] >= 25
        assert 2 <= runs["chore"] <= 3

    asyncio.run(work())


def test_new_job_wakes_its_worker_and_data_change_wakes_all_tasks(database: Meta, clock: MovedClock) -> None:
    async def work() -> None:
        gateway = Gateway(database, clock)
        await gateway.wait_until_idle()
        database.run(queue.add, jobs.EMAIL, "a notice")
        assert (await gateway.advance(2)).keys() - {"led"} == {"watch", "mail"}
        database.enroll()
        assert "chore" in await gateway.advance(2)

    asyncio.run(work())


@pytest.mark.parametrize(
    "error", [DatabaseUnavailable(reason="a test"), PermissionError()], ids=["known", "unexpected"]
)
def test_failing_task_keeps_retrying_and_is_logged_once_an_hour(
    database: Meta, clock: MovedClock, caplog: pytest.LogCaptureFixture, error: Exception
) -> None:
    async def work() -> None:
        gateway = Gateway(database, clock)
        gateway.error = error
        await gateway.wait_until_idle()
        assert (await gateway.advance(5))["chore"] >= 4
        assert caplog.text.count("maintenance (chore)") == 1
        clock.advance(3600)
        await gateway.advance(2)
        assert caplog.text.count("maintenance (chore)") == 2

    asyncio.run(work())


def test_idle_gateway_becomes_leader_only_when_lease_is_free(database: Meta, clock: MovedClock) -> None:
    async def work() -> None:
        database.sql("INSERT INTO lease VALUES ('upkeep', 'another', 9000000000000000)")
        gateway = Gateway(database, clock)
        assert "led" not in await gateway.advance(10)
        database.sql("UPDATE lease SET until_at = 1")
        await gateway.advance(13)
        await async_wait_until(lambda: gateway.runs["led"])

    asyncio.run(work())


def test_stalled_leader_steps_down_after_another_gateway_takes_its_lease(database: Meta, clock: MovedClock) -> None:
    async def work() -> None:
        takeovers: list[str] = []
        gateways = {
            name: Leases(database.database, [MAINTENANCE_LEASE], ROUND_S, partial(takeovers.append, name))
            for name in ("first", "second")
        }
        for leader, follower in [("first", "second"), ("second", "first"), ("first", "second")]:
            assert await gateways[leader].holds(MAINTENANCE_LEASE)
            assert not await gateways[follower].holds(MAINTENANCE_LEASE)
            database.sql("UPDATE lease SET until_at = 1")
            clock.advance(ROUND_S)
        assert takeovers == ["first", "second", "first"]

    asyncio.run(work())


@pytest.mark.parametrize("database", ["sqlite"], indirect=True)
def test_single_gateway_renews_lease_only_to_probe_failing_database(database: Meta, clock: MovedClock) -> None:
    def fail() -> None:
        raise DatabaseUnavailable(reason="a full disk")

    async def work() -> None:
        liveness.begin_deferring()
        leases = Leases(database.database, [MAINTENANCE_LEASE], ROUND_S, on_acquired=lambda: None)

        async def next_end() -> object:
            clock.advance(ROUND_S)
            assert await leases.holds(MAINTENANCE_LEASE)
            return database.rows("SELECT until_at FROM lease")

        first_end = await next_end()
        assert await next_end() == first_end
        with pytest.raises(DatabaseUnavailable):
            await database.database.run(fail)
        assert await next_end() != first_end

    asyncio.run(work())


@pytest.mark.parametrize("database", ["sqlite"], indirect=True)
def test_tasks_waiting_for_lease_share_one_database_failure(database: Meta) -> None:
    async def work() -> None:
        leases = Leases(database.database, [MAINTENANCE_LEASE], ROUND_S, on_acquired=lambda: None)
        failures_before = database.database.failed_writes
        database.sql("ALTER TABLE lease RENAME TO away")
        results = await asyncio.gather(*(leases.holds(MAINTENANCE_LEASE) for _ in range(40)), return_exceptions=True)
        database.sql("ALTER TABLE away RENAME TO lease")
        assert {type(result) for result in results} == {DatabaseUnavailable}
        assert database.database.failed_writes == failures_before + 1
        assert await leases.holds(MAINTENANCE_LEASE)

    asyncio.run(work())
