"""Run attempts at queued jobs: renew their leases, record failures, and warn about jobs that don't succeed.

See `meta.jobs.queue` for the queue and `core.jobs` for the retry policy. The code for each kind of job takes its own
jobs from the queue, and completes each one in the transaction that stores its result.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from functools import partial
from typing import TYPE_CHECKING

from cloudgrpc.core import jobs
from cloudgrpc.core.monitoring.admin_warnings import AdminWarning, JobsFailing, JobsGivenUp
from cloudgrpc.errors import CloudError, DatabaseUnavailable, DataLost, Limit, NotNow, Unavailable
from cloudgrpc.gateway.meta.jobs import queue

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable, Iterator, Sequence

    from cloudgrpc.core.jobs import JobKind
    from cloudgrpc.gateway.meta.db import Database
    from cloudgrpc.gateway.meta.jobs.queue import FailureCount, JobAttempt

log = logging.getLogger(__name__)

RENEWALS_PER_LEASE = 4

# Errors that aren't caused by the job: a node, the database or another service is temporarily unavailable.
TRANSIENT_ERRORS = (Unavailable, Limit, NotNow)


class PostponementLog:
    """Logs why a worker's jobs are postponed, but only once, because thousands of files would fail the same way."""

    def __init__(self, activity: str) -> None:
        self._activity = activity
        self._last_code = ""

    @contextlib.contextmanager
    def catching(self) -> Iterator[None]:
        """Log and suppress a CloudError. `Jobs.running` has already rescheduled the job."""
        try:
            yield
        except CloudError as error:
            if error.code != self._last_code:
                log.warning("%s postponed: %s", self._activity, error.code)
            self._last_code = error.code


class Jobs:
    def __init__(self, database: Database) -> None:
        self._db = database

    @contextlib.asynccontextmanager
    async def running(
        self,
        attempt: JobAttempt,
        *,
        check: Callable[[], Awaitable[None]] | None = None,
        counts_faults: bool = True,
    ) -> AsyncIterator[None]:
        """Hold an attempt's lease while the block runs the job.

        If the block raises an exception, the attempt is recorded as failed and the exception is re-raised. `check` runs
        before the block and should raise if the job can't succeed right now. It must be cheap, because a transient
        error from it only postpones the job. If `counts_faults` is False, errors don't count towards giving up on the
        job.
        """
        renewal_task = asyncio.create_task(self._renew(attempt))
        has_begun = False
        try:
            if check:
                await check()
            has_begun = True
            yield
        except asyncio.CancelledError:
            # The gateway is shutting down, so another gateway can take over immediately.
            await self._record(partial(queue.postpone, attempt, delay_us=0))
            raise
        except Exception as error:
            await self._record(_update_for_error(attempt, error, has_begun=has_begun, counts_faults=counts_faults))
            raise
        finally:
            renewal_task.cancel()

    async def record_crash(self, attempt: JobAttempt, *, delay_us: int | None = None) -> None:
        """Retry a job whose decoder died or timed out. It counts as a fault, though memory may just have been short."""
        log.warning("decoder crashed or timed out on version %s (%s)", attempt.subject, attempt.kind.name)
        await self._db.run(queue.fail, attempt, jobs.CRASHED, is_fault=True, delay_us=delay_us)

    async def run_due(self, kind: JobKind, do: Callable[[str], Awaitable[None]]) -> None:
        """Call `do` with the subject of each due job. The callback must remove or reschedule the job."""
        account_id = ""
        while due := await self._db.read(queue.find_next_due, kind, account_id):
            account_id = due.account_id
            if attempt := await self._db.run(queue.claim, kind, due.subject):
                async with self.running(attempt):
                    await do(due.subject)

    async def clean_up(self) -> None:
        """Delete the jobs that were given up more than a day ago."""
        while await self._db.read(queue.has_outdated):
            await self._db.run(queue.delete_outdated)

    async def get_warnings(self) -> list[AdminWarning]:
        """Return warnings about jobs that were given up within the last day and jobs that keep failing."""
        warnings: list[AdminWarning] = []
        if given_up := await self._db.read(queue.count_given_up):
            warnings.append(JobsGivenUp(count=_count_jobs(given_up), details=_describe_failures(given_up)))
        if failing := await self._db.read(queue.count_failing):
            warnings.append(JobsFailing(count=_count_jobs(failing), details=_describe_failures(failing)))
        return warnings

    async def _renew(self, attempt: JobAttempt) -> None:
        interval_s = attempt.kind.lease_us / 1_000_000 / RENEWALS_PER_LEASE
        while True:
            await asyncio.sleep(interval_s)
            await self._record(partial(queue.renew, attempt))

    async def _record(self, change: Callable[[], None]) -> None:
        """Update a job in the queue. If the database is unavailable, the lease expires and the job is due again."""
        with contextlib.suppress(DatabaseUnavailable):
            await self._db.run(change)


def _count_jobs(groups: Sequence[FailureCount]) -> int:
    return sum(group.count for group in groups)


def _describe_failures(groups: Sequence[FailureCount]) -> str:
    return ", ".join(f"{group.count} {group.kind} ({group.reason})" for group in groups)


def _update_for_error(
    attempt: JobAttempt, error: Exception, *, has_begun: bool, counts_faults: bool
) -> Callable[[], None]:
    """Return the queue update to apply after an attempt fails with this error."""
    is_transient = isinstance(error, TRANSIENT_ERRORS)
    if is_transient and not has_begun:
        return partial(queue.postpone, attempt)
    reason = error.code if isinstance(error, CloudError) else type(error).__name__
    is_fault = counts_faults and not is_transient
    # A lost chunk only comes back if someone reconnects a disk, which takes days rather than minutes.
    delay_us = jobs.MAX_DELAY_US if isinstance(error, DataLost) else None
    return partial(queue.fail, attempt, reason, is_fault=is_fault, delay_us=delay_us)
