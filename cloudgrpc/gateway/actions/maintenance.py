"""Schedule a gateway's background tasks, and let them sleep while the cluster is idle (adaptive polling).

Each task finds its own work in the database. The scheduler only decides how often it polls: every maintenance interval
while the cluster is active, and once a minute otherwise. Work that doesn't wake any task is therefore delayed by at
most a minute, and never lost.

Most tasks only run on the gateway that holds a lease. It's harmless if two gateways ever run a task concurrently,
because every step checks the current state in its own transaction.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from cloudgrpc.common.system import clock
from cloudgrpc.core.monitoring.task_errors import TaskError
from cloudgrpc.errors import CloudError
from cloudgrpc.gateway.actions.leases import MAINTENANCE_LEASE

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence

    from cloudgrpc.core.jobs import JobKind
    from cloudgrpc.gateway.actions.activity import ActivityMonitor
    from cloudgrpc.gateway.actions.leases import Leases
    from cloudgrpc.gateway.actions.monitoring.task_errors import TaskErrorRecorder

    # A step returns True if the next step should run immediately.
    Step = Callable[[], Awaitable[bool | None]]

log = logging.getLogger(__name__)

# A sleeping task runs once per this many maintenance intervals, but at least once every `MAX_SLEEP_S` seconds.
SLEEP_INTERVALS = 12
MAX_SLEEP_S = 60.0

# An error that keeps happening is logged this often, so that it neither fills the log nor gets rotated out of it.
LOG_INTERVAL_S = 3600.0


@dataclass(eq=False)
class MaintenanceTask:
    """A background task and its schedule."""

    step: Step
    # The lease that a gateway must hold to run the task, or None to run it on every gateway.
    lease: str | None = MAINTENANCE_LEASE
    # Whether to skip the task while the cluster is read-only. True for tasks that may create or delete data.
    is_pausable: bool = True
    # The delay between steps, or None for the maintenance interval.
    interval_s: float | None = None
    begins_with_pause: bool = False
    # Whether the task sleeps while the cluster is idle, none of its `jobs` are due, and `has_work` returns False.
    may_sleep: bool = True
    jobs: tuple[JobKind, ...] = ()
    has_work: Callable[[], bool] = lambda: False
    # Why the last step left work undone, for a task that catches its own errors so that it can process other items.
    get_error: Callable[[], TaskError | None] = lambda: None
    # Set this event to wake the task immediately, whether it's between steps or sleeping.
    wanted: asyncio.Event = field(default_factory=asyncio.Event)


def make_periodic_task(
    step: Step, interval_s: float | None = None, *, begins_with_pause: bool = False
) -> MaintenanceTask:
    """Return a task that runs on every gateway, regardless of the cluster's state."""
    return MaintenanceTask(
        step, lease=None, is_pausable=False, interval_s=interval_s, begins_with_pause=begins_with_pause, may_sleep=False
    )


def make_worker_tasks(
    name: str, steps: Sequence[Step], interval_s: float, *kinds: JobKind
) -> dict[str, MaintenanceTask]:
    """Return a numbered task for each queue worker. Jobs have their own leases, so all gateways take part."""
    return {
        f"{name} {number}": MaintenanceTask(step, lease=None, is_pausable=False, interval_s=interval_s, jobs=kinds)
        for number, step in enumerate(steps, start=1)
    }


class MaintenanceScheduler:
    """Runs tasks concurrently, so that a slow task doesn't delay the others.

    `paused` returns whether the cluster is read-only.
    """

    def __init__(
        self,
        tasks: Mapping[str, MaintenanceTask],
        activity: ActivityMonitor,
        leases: Leases,
        recorder: TaskErrorRecorder,
        *,
        round_s: float,
        paused: Callable[[], Awaitable[bool]],
    ) -> None:
        self._tasks = {"activity": make_periodic_task(self._wake_tasks, activity.interval_s), **tasks}
        self._activity = activity
        self._leases = leases
        self._recorder = recorder
        self._round_s = round_s
        self._paused = paused
        self._locks = {name: asyncio.Lock() for name in self._tasks}
        # Each task's event is set while the task is waiting for its next run.
        self._idle = {name: asyncio.Event() for name in self._tasks}
        self._resting: set[MaintenanceTask] = set()
        # For each task whose last step failed: the error's code, and when it was last logged.
        self._failures: dict[str, tuple[str, float]] = {}

    async def run(self) -> None:
        """Run all tasks until cancelled."""
        async with asyncio.TaskGroup() as loops:
            for name, task in self._tasks.items():
                loops.create_task(self._run_task_loop(name, task))

    async def run_round(self, name: str) -> None:
        """Run one step of the named task now, after any step in progress. Errors from the step are propagated.

        As in the task's own loop, nothing happens while maintenance is paused. No lease is required, because a lease
        left behind by a stopped gateway would silently prevent the step from running.
        """
        async with self._locks[name]:
            await self._run_and_record(name, self._tasks[name])

    @property
    def busy_tasks(self) -> list[str]:
        return [name for name, idle in self._idle.items() if not idle.is_set()]

    async def wait_for_busy_tasks(self) -> None:
        """Wait until every task that's currently busy has run out of work."""
        await asyncio.gather(*(self._idle[name].wait() for name in self.busy_tasks))

    @contextlib.asynccontextmanager
    async def suspended(self) -> AsyncIterator[None]:
        """Wait for the running steps to finish, and start no others until the block ends."""
        async with contextlib.AsyncExitStack() as locks:
            for lock in self._locks.values():
                await locks.enter_async_context(lock)
            yield

    async def _run_task_loop(self, name: str, task: MaintenanceTask) -> None:
        interval_s = task.interval_s or self._round_s
        idle = self._idle[name]
        if task.begins_with_pause:
            idle.set()
            await asyncio.sleep(interval_s)
        while True:
            idle.clear()
            task.wanted.clear()
            wakes_before = self._activity.wakes
            if await self._run_and_log_failure(name, task):
                continue

            idle.set()
            sleep_until_s = clock.monotonic() + min(SLEEP_INTERVALS * self._round_s, MAX_SLEEP_S)
            await _wait_for(task.wanted, interval_s)
            # Don't sleep if the cluster has changed since the step began. After a long step, the cluster may be idle
            # again even though that change left work for this task.
            is_up_to_date = self._activity.wakes == wakes_before and name not in self._failures
            if task.may_sleep and is_up_to_date and not self._has_work(task):
                self._resting.add(task)
                await _wait_for(task.wanted, sleep_until_s - clock.monotonic())
                self._resting.remove(task)

    async def _wake_tasks(self) -> None:
        await self._activity.check()
        for task in filter(self._has_work, self._resting):
            task.wanted.set()

    def _has_work(self, task: MaintenanceTask) -> bool:
        return self._activity.is_active or any(map(self._activity.is_due, task.jobs)) or task.has_work()

    async def _run_and_log_failure(self, name: str, task: MaintenanceTask) -> bool:
        """Run one step and return whether to run the next immediately."""
        has_more = False
        try:
            async with self._locks[name]:
                if task.lease is None or await self._leases.holds(task.lease):
                    has_more = await self._run_and_record(name, task)
        except CloudError as error:
            if self._record_failure(name, error.code):
                log.warning("maintenance (%s): %s", name, error)
        except Exception as error:
            if self._record_failure(name, type(error).__name__):
                log.exception("maintenance (%s): run failed; will retry", name)
        else:
            self._failures.pop(name, None)
        return has_more

    def _record_failure(self, name: str, code: str) -> bool:
        """Remember that a task has failed, and return whether to log the error."""
        last_code, logged_s = self._failures.get(name, (None, 0.0))
        should_log = code != last_code or clock.monotonic() - logged_s >= LOG_INTERVAL_S
        if should_log:
            self._failures[name] = code, clock.monotonic()
        return should_log

    async def _run_and_record(self, name: str, task: MaintenanceTask) -> bool:
        """Run one step unless the task is paused, and record the outcome for the admin."""
        try:
            is_paused = task.is_pausable and await self._paused()
            has_more = not is_paused and bool(await task.step())
        except Exception as error:
            await self._recorder.record_failure(name, task, TaskError.from_exception(error))
            raise
        if not is_paused and (caught_error := task.get_error()):
            await self._recorder.record_failure(name, task, caught_error)
        else:
            await self._recorder.record_run(name, task, was_paused=is_paused)
        return has_more


async def _wait_for(requested: asyncio.Event, seconds: float) -> None:
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(seconds):
            await requested.wait()
