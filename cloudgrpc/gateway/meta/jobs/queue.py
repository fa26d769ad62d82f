"""Store background jobs in the database, so that they survive crashes and can be shared by all gateways.

This is a transactional job queue with leases. A job is added in the same transaction as the change that requires it. A
gateway claims the job and holds a lease for the duration of one attempt. The transaction that stores the result also
finishes the job. If the gateway dies, the lease expires and the job becomes due again, so a job may run twice but is
never lost.

Each lease has a random ID that acts as a fencing token: a gateway that has lost its lease can no longer reschedule the
job. Accounts are served round robin. `core.jobs` defines the job kinds and retry rules.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from peewee import SQL, ColumnBase, Expression, ModelDelete, ModelInsert, ModelSelect, ModelUpdate, Select, Value, fn

from cloudgrpc.core import jobs
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.db import locked, now, read_clock
from cloudgrpc.gateway.meta.jobs.models import Job
from cloudgrpc.gateway.meta.models import limit_condition, new_id

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from cloudgrpc.core.jobs import JobKind


@dataclass(frozen=True)
class DueJob:
    """A job that is ready for its next attempt."""

    account_id: str
    subject: str


@dataclass(frozen=True)
class JobAttempt:
    """A lease on a job, with the failure history of its earlier attempts. See `Job` for the fields."""

    kind: JobKind
    subject: str
    lease_id: str
    created_at: int
    failed_attempts: int
    faults: int
    reason: str


@dataclass(frozen=True)
class JobState:
    """The mutable columns of `Job`."""

    priority: int
    created_at: int
    due_at: int | None
    lease_id: str | None
    failed_attempts: int
    faults: int
    reason: str
    given_up_at: int | None

    def blocks_adding(self, moment: int) -> bool:
        """Return whether the job was given up too recently to be added again."""
        return self.given_up_at is not None and moment < self.given_up_at + jobs.GIVEN_UP_RETENTION_US


@dataclass(frozen=True)
class FailureCount:
    """The number of jobs of one kind that have failed for the same reason."""

    kind: str
    reason: str
    count: int


# Adding and removing jobs


def add(kind: JobKind, subject: str, *, account_id: str = "", priority: int = 0, version_id: str | None = None) -> None:
    """Add a job that is due immediately, unless it already exists or was given up within the last day."""
    moment = now()
    _delete_given_up(kind.name, subject, moment - jobs.GIVEN_UP_RETENTION_US)
    _insert_unless_present(
        kind.name, subject, account_id=account_id, version_id=version_id, priority=priority, moment=moment
    )


def schedule(kind: JobKind, subject: str, due_at: int, *, account_id: str) -> None:
    """Add a job that is due at `due_at`. An existing job is reset, and any running attempt loses its lease."""
    _schedule(kind.name, subject, account_id=account_id, moment=now(), due_at=due_at)


@prepared.change
def insert(
    kind: str, subject: str, *, account_id: str, version_id: str | None, priority: int, moment: int
) -> ModelInsert:
    """Add a job that is known not to exist. Unlike `add`, this works with `prepared.batch_inserts`."""
    return _build_insert(kind, subject, account_id=account_id, version_id=version_id, priority=priority, moment=moment)


def build_insert_for_rows(
    kind: JobKind, query: Any, moment: Any, *, subject: Any, priority: Any, account_id: Any = "", version_id: Any = None
) -> ModelInsert:
    """Return a statement that adds a job for each row of `query`, skipping jobs that already exist.

    The arguments after `moment` are expressions over the query's tables. The query must have a WHERE clause.
    """
    values = {
        Job.kind: Value(kind.name),
        Job.subject: subject,
        Job.account_id: Value(account_id),
        Job.version: Value(version_id),
        Job.priority: priority,
        Job.created_at: Value(moment),
        Job.due_at: Value(moment),
    }
    return Job.insert_from(query.select(*values.values()), list(values)).on_conflict_ignore()


def set_priority(kind: JobKind, subject: str, priority: int) -> None:
    Job.update(priority=priority).where(_matches_job(kind.name, subject)).execute()


def remove(kind: JobKind, subject: str) -> None:
    """Delete a job that is finished or no longer needed."""
    _delete(kind.name, subject)


def remove_for_account(account_id: str) -> int:
    """Delete up to `ROWS_PER_STEP` of an account's jobs, and return the number deleted."""
    is_of_account = Job.kind.in_(list(jobs.KINDS)) & (Job.account_id == account_id)
    return int(Job.delete().where(limit_condition(Job, is_of_account)).execute())


# Finding jobs


def get_state(kind: JobKind, subject: str) -> JobState | None:
    """Return the state of a job, or None if there is no such job."""
    return _get_state(kind.name, subject)


def is_any_due(kind: JobKind) -> bool:
    """Return whether any job of this kind is due.

    This is the only query that an idle worker makes, and it takes a single index lookup.
    """
    return _is_any_due(kind.name, now())


def find_next_due(kind: JobKind, after_account_id: str = "") -> DueJob | None:
    """Return the first due job of the next account in round-robin order."""
    if not is_any_due(kind):
        return None
    moment = now()
    return _find_first_due_after_account(kind.name, after_account_id, moment) or _find_first_due(kind.name, moment)


def find_next_due_for_account(kind: JobKind, account_id: str) -> DueJob | None:
    """Return the account's first due job."""
    return _find_first_due_for_account(kind.name, account_id, now())


def select_first_due(kind_name: str, moment: int) -> ModelSelect[Job]:
    """Return a query for the first due job, with the columns of `DueJob`. Callers may add conditions."""
    # Adding 0 stops the database from using the `due_at` index, which would make it sort all due jobs.
    is_due = Job.due_at + SQL("0") <= moment
    query = Job.select(Job.account_id, Job.subject).where(Job.kind == kind_name, is_due)
    return query.order_by(Job.account_id, Job.priority, Job.created_at).limit(1)


# Attempts


def claim(
    kind: JobKind, subject: str, *, is_urgent: bool = False, on_give_up: Callable[[], None] | None = None
) -> JobAttempt | None:
    """Claim a job and start an attempt.

    Return None if the job doesn't exist, is running, isn't due or has been given up. An urgent attempt doesn't wait for
    the job to be due. A job with too many faults is given up here, and `on_give_up` is then called in the same
    transaction.
    """
    job = _get_state_for_update(kind.name, subject)
    if job is None or job.due_at is None:
        return None
    moment = read_clock()
    has_lease = job.lease_id is not None
    if job.due_at > moment and (has_lease or not is_urgent):
        return None

    failed_attempts = job.failed_attempts
    faults = job.faults
    reason = job.reason
    # The lease has expired, so the gateway that held it has died. The job may have caused the crash.
    if has_lease:
        failed_attempts += 1
        faults += 1
        reason = jobs.CRASHED
    if kind.is_exhausted(faults):
        give_up(kind, subject, reason)
        if on_give_up:
            on_give_up()
        return None

    attempt = JobAttempt(kind, subject, new_id(), job.created_at, failed_attempts, faults, reason)
    _lease(
        kind.name,
        subject,
        attempt.lease_id,
        until_at=moment + kind.lease_us,
        failed_attempts=failed_attempts,
        faults=faults,
        reason=reason,
    )
    return attempt


def renew(attempt: JobAttempt) -> None:
    """Extend the lease of an attempt that is still running."""
    _renew(attempt.kind.name, attempt.subject, attempt.lease_id, read_clock() + attempt.kind.lease_us)


def postpone(attempt: JobAttempt, delay_us: int | None = None) -> None:
    """End an attempt that cost nothing, without counting it. The default delay grows with the job's age."""
    if delay_us is None:
        delay_us = jobs.compute_postponement_us(now() - attempt.created_at)
    _reschedule(attempt, delay_us, attempt.failed_attempts, attempt.faults, attempt.reason)


def fail(attempt: JobAttempt, reason: str, *, is_fault: bool, delay_us: int | None = None) -> None:
    """Record a failed attempt. By default, the job is retried after the backoff for its kind.

    `is_fault` means that the job itself may be to blame, for example if the decoder crashed. Only faults count towards
    giving up on the job. Other failures just lengthen the backoff.
    """
    failed_attempts = attempt.failed_attempts + 1
    faults = attempt.faults + 1 if is_fault else attempt.faults
    if attempt.kind.is_exhausted(faults):
        # The next `claim` will give up on the job. Skip the backoff so that the admin's warning isn't delayed.
        delay_us = 0
    elif delay_us is None:
        delay_us = attempt.kind.compute_delay_us(failed_attempts)
    _reschedule(attempt, delay_us, failed_attempts, faults, reason)


def postpone_similar(kind: JobKind, subject: str, delay_us: int) -> None:
    """Postpone this job and any other due jobs with the same account and priority.

    They're all waiting for the same thing.
    """
    job = Job.get_or_none(_matches_job(kind.name, subject))
    if job is None:
        return
    is_similar = (Job.kind == kind.name) & (Job.account_id == job.account_id) & (Job.priority == job.priority)
    moment = now()
    due_at = moment + min(delay_us, jobs.MAX_DELAY_US)
    postponing = Job.update(due_at=due_at, lease_id=None).where(Job.due_at <= moment)
    postponing.where(_matches_job(kind.name, subject)).execute()
    postponing.where(limit_condition(Job, is_similar & (Job.due_at <= moment))).execute()


def copy_schedule(kind: JobKind, leader: str, subjects: Any) -> None:
    """Copy one job's due time and failed attempts to the other jobs handled in the same attempt.

    `leader` is the subject of the job to copy from. `subjects` is a query that selects the subjects of the other jobs.
    """
    leader_state = _get_state(kind.name, leader)
    if leader_state is None or leader_state.due_at is None:
        return
    query = Job.update(due_at=leader_state.due_at, lease_id=None, failed_attempts=leader_state.failed_attempts)
    query.where(Job.kind == kind.name, Job.subject.in_(subjects), Job.subject != leader).execute()


@prepared.rows(FailureCount)
def count_failing() -> ModelSelect[Job]:
    """Count the jobs that download a file and are still being retried after days of failures.

    The most frequent reason comes first.
    """
    # Use a literal, because SQLite only uses a partial index if the query repeats the index's condition.
    has_failed_often = Job.failed_attempts >= SQL(str(jobs.WARNING_ATTEMPTS))
    is_downloading = Job.kind.in_([kind.name for kind in jobs.DOWNLOADING_KINDS])
    return _select_failure_counts(has_failed_often & is_downloading & Job.given_up_at.is_null())


def has_failed_jobs(kinds: Sequence[JobKind]) -> bool:
    """Return whether a job of one of these kinds has failed and will be retried."""
    has_kind = Job.kind.in_([kind.name for kind in kinds])
    return Job.select().where(has_kind, Job.failed_attempts > 0, Job.given_up_at.is_null()).exists()


# Jobs that were given up


def give_up(kind: JobKind, subject: str, reason: str) -> None:
    """Stop retrying a job and warn the admin. If `reason` is "", there is no warning."""
    Job.update(due_at=None, lease_id=None, reason=reason, given_up_at=now()).where(
        _matches_job(kind.name, subject)
    ).execute()


def count_given_up() -> list[FailureCount]:
    """Count the given-up jobs that the admin is warned about, most frequent reason first."""
    return _count_given_up(now() - jobs.GIVEN_UP_RETENTION_US)


def restart_given_up(kind: JobKind) -> int:
    """Restart the given-up jobs that the admin is warned about, clear their failures and return the count."""
    query = Job.update(due_at=now(), given_up_at=None, failed_attempts=0, faults=0, reason="")
    return int(query.where(Job.kind == kind.name, Job.due_at.is_null(), Job.reason != "").execute())


def delete_given_up(kind: JobKind, subjects: Any) -> None:
    """Delete the given-up jobs among `subjects` (a query), so that they can be added again immediately."""
    Job.delete().where(Job.kind == kind.name, Job.due_at.is_null(), Job.subject.in_(subjects)).execute()


def has_outdated() -> bool:
    """Return whether `delete_outdated` would delete anything."""
    return _has_given_up_until(now() - jobs.GIVEN_UP_RETENTION_US)


def delete_outdated() -> None:
    """Delete up to `ROWS_PER_STEP` of the jobs that were given up more than a day ago."""
    is_outdated = is_given_up() & (Job.given_up_at <= now() - jobs.GIVEN_UP_RETENTION_US)
    Job.delete().where(limit_condition(Job, is_outdated)).execute()


def is_given_up() -> Expression:
    """Return the SQL condition for given-up jobs. It lists every kind so that the `due_at` index is used."""
    return Job.kind.in_(list(jobs.KINDS)) & Job.due_at.is_null()


def _reschedule(attempt: JobAttempt, delay_us: int, failed_attempts: int, faults: int, reason: str) -> None:
    due_at = now() + min(delay_us, jobs.MAX_DELAY_US)
    _release(
        attempt.kind.name,
        attempt.subject,
        attempt.lease_id,
        due_at=due_at,
        failed_attempts=failed_attempts,
        faults=faults,
        reason=reason,
    )


def _matches_job(kind: str, subject: str) -> Expression:
    return (Job.kind == kind) & (Job.subject == subject)


def _build_insert(
    kind: str, subject: str, *, account_id: str, version_id: str | None, priority: int, moment: int
) -> ModelInsert:
    return Job.insert(
        kind=kind,
        subject=subject,
        account_id=account_id,
        version=version_id,
        priority=priority,
        created_at=moment,
        due_at=moment,
    )


def _select_state(kind: str, subject: str) -> ModelSelect[Job]:
    query = Job.select(
        Job.priority,
        Job.created_at,
        Job.due_at,
        Job.lease_id,
        Job.failed_attempts,
        Job.faults,
        Job.reason,
        Job.given_up_at,
    )
    return query.where(_matches_job(kind, subject))


@prepared.change
def _insert_unless_present(
    kind: str, subject: str, *, account_id: str, version_id: str | None, priority: int, moment: int
) -> ModelInsert:
    return _build_insert(
        kind, subject, account_id=account_id, version_id=version_id, priority=priority, moment=moment
    ).on_conflict_ignore()


@prepared.deferred
def _schedule(kind: str, subject: str, *, account_id: str, moment: int, due_at: int) -> ModelInsert:
    """Insert a job that is due at `due_at`. If it already exists, restart it and clear its lease and failures."""
    insertion = Job.insert(kind=kind, subject=subject, account_id=account_id, created_at=moment, due_at=due_at)
    restarted = {
        Job.created_at: moment,
        Job.due_at: due_at,
        Job.lease_id: None,
        Job.given_up_at: None,
        Job.failed_attempts: 0,
        Job.faults: 0,
    }
    return insertion.on_conflict(conflict_target=[Job.kind, Job.subject], update=restarted)


@prepared.change
def _delete(kind: str, subject: str) -> ModelDelete:
    return Job.delete().where(_matches_job(kind, subject))


@prepared.change
def _delete_given_up(kind: str, subject: str, until_at: int) -> ModelDelete:
    return Job.delete().where(_matches_job(kind, subject), Job.given_up_at <= until_at)


@prepared.row(JobState)
def _get_state(kind: str, subject: str) -> ModelSelect[Job]:
    return _select_state(kind, subject)


@prepared.row(JobState)
def _get_state_for_update(kind: str, subject: str) -> Select:
    return locked(_select_state(kind, subject))


@prepared.exists
def _is_any_due(kind: str, moment: int) -> ModelSelect[Job]:
    return Job.select(Job.due_at).where(Job.kind == kind, Job.due_at <= moment).order_by(Job.due_at).limit(1)


@prepared.row(DueJob)
def _find_first_due(kind: str, moment: int) -> ModelSelect[Job]:
    return select_first_due(kind, moment)


@prepared.row(DueJob)
def _find_first_due_after_account(kind: str, account_id: str, moment: int) -> ModelSelect[Job]:
    return select_first_due(kind, moment).where(Job.account_id > account_id)


@prepared.row(DueJob)
def _find_first_due_for_account(kind: str, account_id: str, moment: int) -> ModelSelect[Job]:
    return select_first_due(kind, moment).where(Job.account_id == account_id)


@prepared.change
def _lease(
    kind: str, subject: str, lease_id: str, *, until_at: int, failed_attempts: int, faults: int, reason: str
) -> ModelUpdate:
    query = Job.update(
        lease_id=lease_id, due_at=until_at, failed_attempts=failed_attempts, faults=faults, reason=reason
    )
    return query.where(_matches_job(kind, subject))


@prepared.change
def _renew(kind: str, subject: str, lease_id: str, until_at: int) -> ModelUpdate:
    return Job.update(due_at=until_at).where(_matches_job(kind, subject), Job.lease_id == lease_id)


@prepared.change
def _release(
    kind: str, subject: str, lease_id: str, *, due_at: int, failed_attempts: int, faults: int, reason: str
) -> ModelUpdate:
    query = Job.update(lease_id=None, due_at=due_at, failed_attempts=failed_attempts, faults=faults, reason=reason)
    return query.where(_matches_job(kind, subject), Job.lease_id == lease_id)


@prepared.rows(FailureCount)
def _count_given_up(since_at: int) -> ModelSelect[Job]:
    return _select_failure_counts(is_given_up() & (Job.given_up_at > since_at) & (Job.reason != ""))


def _select_failure_counts(condition: ColumnBase) -> ModelSelect[Job]:
    count = fn.COUNT(SQL("*"))
    query = Job.select(Job.kind, Job.reason, count.alias("count")).where(condition)
    return query.group_by(Job.kind, Job.reason).order_by(count.desc(), Job.reason)


@prepared.exists
def _has_given_up_until(until_at: int) -> ModelSelect[Job]:
    return Job.select(Job.kind).where(is_given_up(), Job.given_up_at <= until_at).limit(1)
