"""Record the outcome of each maintenance run for the admin. Nothing is written unless a task fails or recovers."""

from __future__ import annotations

import math
from contextlib import suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING, Protocol

from cloudgrpc.common.system import clock
from cloudgrpc.core.jobs import DATABASE_KINDS
from cloudgrpc.core.monitoring.task_errors import WARNING_FAILURES
from cloudgrpc.errors import DatabaseUnavailable
from cloudgrpc.gateway.meta.jobs import queue
from cloudgrpc.gateway.meta.monitoring import task_errors

if TYPE_CHECKING:
    from cloudgrpc.core.jobs import JobKind
    from cloudgrpc.core.monitoring.task_errors import TaskError
    from cloudgrpc.gateway.meta.db import Database

# After its first few failures, a task's record is updated at most this often.
SAVE_INTERVAL_S = 60.0


class RecordedTask(Protocol):
    lease: str | None
    jobs: tuple[JobKind, ...]


@dataclass
class _FailureStreak:
    """This process's view of a task that hasn't recovered yet."""

    count: int = 0
    unsaved_count: int = 0
    last_error: TaskError | None = None
    saved_s: float = -math.inf

    @property
    def is_save_due(self) -> bool:
        return clock.monotonic() - self.saved_s >= SAVE_INTERVAL_S


class TaskErrorRecorder:
    """Keeps the error counts of one gateway process's tasks. `gateway` is a name that survives a restart.

    A task with a lease has one record for the whole cluster, so whichever gateway runs it next continues the count or
    clears it. Any other task has a record for each gateway.

    Nothing is recorded while the database is unavailable, which has its own alert.
    """

    def __init__(self, database: Database, gateway: str) -> None:
        self._db = database
        self._gateway = gateway
        self._streaks: dict[str, _FailureStreak] = {}
        # The tasks that the database is known not to list as failing.
        self._healthy: set[str] = set()
        self._retry_at_s = -math.inf

    def reload(self) -> None:
        """Read each task's record again, because another gateway may have been running the tasks."""
        self._healthy.clear()

    async def record_failure(self, name: str, task: RecordedTask, error: TaskError) -> None:
        # Otherwise, every task would wait for its own timeout while the database is down.
        if clock.monotonic() < self._retry_at_s:
            return
        self._healthy.discard(name)
        streak = self._streaks.setdefault(name, _FailureStreak())
        streak.count += 1
        streak.unsaved_count += 1
        streak.last_error = error
        if streak.count <= WARNING_FAILURES or streak.is_save_due:
            try:
                await self._save(name, task, streak)
            except DatabaseUnavailable:
                del self._streaks[name]
                self._retry_at_s = clock.monotonic() + SAVE_INTERVAL_S

    async def record_run(self, name: str, task: RecordedTask, *, was_paused: bool) -> None:
        """Record a run that didn't fail. It only counts as a recovery if the task had a chance to fail again."""
        if name in self._healthy:
            return
        key = self._get_key(name, task)
        with suppress(DatabaseUnavailable):
            if await self._db.read(task_errors.is_failing, key):
                streak = self._streaks.setdefault(name, _FailureStreak())
                if was_paused or await self._has_jobs_to_retry(task):
                    if streak.is_save_due:
                        await self._save(name, task, streak)
                    return
                if streak.unsaved_count:
                    await self._save(name, task, streak)
                await self._db.run(task_errors.record_recovery, key)
            self._streaks.pop(name, None)
            self._healthy.add(name)

    async def _has_jobs_to_retry(self, task: RecordedTask) -> bool:
        kinds = [kind for kind in task.jobs if kind in DATABASE_KINDS]
        return bool(kinds) and await self._db.read(queue.has_failed_jobs, kinds)

    async def _save(self, name: str, task: RecordedTask, streak: _FailureStreak) -> None:
        key = self._get_key(name, task)
        if streak.last_error and streak.unsaved_count:
            await self._db.run(
                task_errors.add_failures, key, name, self._gateway, streak.last_error, streak.unsaved_count
            )
        else:
            await self._db.run(task_errors.confirm, key)
        streak.unsaved_count = 0
        streak.saved_s = clock.monotonic()

    def _get_key(self, name: str, task: RecordedTask) -> str:
        return name if task.lease else f"{name} on {self._gateway}"
