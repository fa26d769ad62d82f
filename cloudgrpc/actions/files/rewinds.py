"""Put folders back to an earlier moment in many short transactions, and report the mass changes that call for it."""

from __future__ import annotations

from collections import Counter, defaultdict
from contextlib import suppress
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from cloudgrpc.actions.files.files import limits_of
from cloudgrpc.core import jobs
from cloudgrpc.core.files.rewind_changes import Amount
from cloudgrpc.core.files.rewinding import CAUTIOUS
from cloudgrpc.errors import Missing, RewindSuperseded
from cloudgrpc.meta.files import former_states, holds, mass_changes, rewinding

if TYPE_CHECKING:
    from cloudgrpc.actions.jobs import Jobs
    from cloudgrpc.config import Drive
    from cloudgrpc.core.files.rewind_changes import Change
    from cloudgrpc.core.files.rewinding import Options
    from cloudgrpc.meta.db import Database
    from cloudgrpc.meta.files.rewinding import Job, Plan
    from cloudgrpc.meta.files.tree import Person

# Others cannot write during a transaction, so each takes few steps.
STEPS_AT_ONCE = 25

# A call, or a round of upkeep, returns after this many steps. The next one has to plan again.
STEPS_PER_CALL = 10_000

SHOWN_CHANGES_PER_ACTION = 100
SWEPT_AT_ONCE = 1000


@dataclass(frozen=True)
class Preview:
    job: Job
    # When the last rewind of the drive began, or 0 if there was none.
    last_began_at: int
    # The first changes of each action. `counts` and `amounts` include all of them, by action.
    changes: list[Change]
    counts: dict[str, int]
    amounts: dict[str, Amount]
    # A link or share gets a file or folder back.
    reaches_others: bool
    change_token: str

    @property
    def rewind_id(self) -> int:
        """The ID of the unfinished rewind whose rest this shows, or 0 for a new one."""
        return self.job.began_at if self.job.began_at == self.last_began_at else 0


@dataclass(frozen=True)
class Outcome:
    """The state of a rewind after one call."""

    # A rewind is known by the moment at which it began.
    rewind_id: int
    # The steps that are left of a finished rewind are those that could not be taken.
    left_count: int
    is_finished: bool


@dataclass
class _Work:
    """What one call has done so far."""

    taken_count: int = 0
    failed_ids: set[str] = field(default_factory=set)


class Rewinds:
    def __init__(self, database: Database, settings: Drive, job_runner: Jobs) -> None:
        self._db = database
        self._jobs = job_runner
        self._limits = limits_of(settings)

    async def preview(self, person: Person, folder_id: str, moment: int | None, options: Options = CAUTIOUS) -> Preview:
        """Return what a rewind would change. Raises: see `rewinding.job_for`.

        If `moment` is None, the rewind undoes the drive's last rewind.
        """
        job = await self._db.read(rewinding.job_for, person, folder_id, moment, options)
        changes, reaches_others, change_token = await self._db.read(rewinding.preview, job)
        shown = []
        counts = Counter[str]()
        amounts = defaultdict[str, Amount](Amount)
        for change in changes:
            counts[change.action] += 1
            amounts[change.action] += change.amount
            if counts[change.action] <= SHOWN_CHANGES_PER_ACTION:
                shown.append(change)
        last_began_at = await self._db.read(rewinding.last_began_at, person)
        return Preview(job, last_began_at, shown, counts, amounts, reaches_others, change_token)

    async def rewind(
        self, person: Person, folder_id: str, moment: int, options: Options = CAUTIOUS, if_match: str = ""
    ) -> Outcome:
        """Begin a rewind, or continue an unfinished one with the same target.

        Raises: RewindSuperseded, PreconditionFailed, and see `rewinding.job_for`.
        """
        job = await self._db.read(rewinding.job_for, person, folder_id, moment, options)
        return await self._work_on(job, if_match)

    async def resume(self, person: Person, rewind_id: int) -> Outcome:
        """Continue the rewind of an earlier outcome, and never begin another. Raises: see `rewinding.begun_job`.

        A phone may sleep between two calls, while the job queue finishes its rewind. A new rewind would then trash what
        was saved meanwhile.
        """
        job, is_finished = await self._db.read(rewinding.begun_job, person, rewind_id)
        if not is_finished:
            return await self._work_on(job)
        left_count = await self._db.read(rewinding.count_left, job)
        return Outcome(rewind_id, left_count, is_finished=True)

    async def dismiss(self, person: Person, key_id: str) -> None:
        """End the report of a mass change, because it was intended."""
        await self._db.run(mass_changes.dismiss, person, key_id)

    async def round(self) -> None:
        """Report mass changes, continue interrupted rewinds, and end old holds and states. Upkeep calls this."""
        await self._jobs.run_due(jobs.MASS_CHANGE, self._count_changes)
        await self._jobs.run_due(jobs.REWIND, self._continue)
        await self._db.run(holds.end_expired)
        while await self._db.run(former_states.sweep, SWEPT_AT_ONCE) == SWEPT_AT_ONCE:
            pass

    async def _count_changes(self, subject: str) -> None:
        await self._db.run(mass_changes.check_subject, subject)

    async def _continue(self, account_id: str) -> None:
        if job := await self._db.run(rewinding.abandoned, account_id):
            # A later rewind has taken over the queued job, too.
            with suppress(RewindSuperseded):
                await self._work_on(job)

    async def _work_on(self, job: Job, if_match: str = "") -> Outcome:
        """Plan and take steps, up to the limit of one call. Raises: RewindSuperseded, PreconditionFailed."""
        work = _Work()
        left_count = 0
        is_complete = False
        try:
            while True:
                plan = await self._db.read(rewinding.plan, job, work.failed_ids, if_match)
                if job.is_undo and plan.was_rewinding and not plan.steps:
                    # There is nothing to take back yet, but the running rewind must stop.
                    progress = await self._db.run(rewinding.take, plan, [], self._limits)
                    if progress.needs_new_plan:
                        continue
                left_count = await self._carry_out(plan, work)
                if left_count == 0:
                    # A plan withholds the changes that would show something new to a share or link.
                    is_complete = not plan.withholds and not work.failed_ids
                    break
                if work.taken_count >= STEPS_PER_CALL:
                    return Outcome(job.began_at, left_count, is_finished=False)
        except Missing:
            # The folder was deleted meanwhile, which ends its rewind.
            pass
        await self._db.run(rewinding.finish, job, is_complete=is_complete)
        return Outcome(job.began_at, left_count + len(work.failed_ids), is_finished=True)

    async def _carry_out(self, plan: Plan, work: _Work) -> int:
        """Take the steps of a plan while it holds and the call may last. Return how many were not taken."""
        position = 0
        while position < len(plan.steps) and work.taken_count < STEPS_PER_CALL:
            steps = plan.steps[position : position + STEPS_AT_ONCE]
            progress = await self._db.run(rewinding.take, plan, steps, self._limits)
            position += progress.taken_count
            work.taken_count += progress.taken_count
            if progress.failed_id:
                work.failed_ids.add(progress.failed_id)
            if progress.needs_new_plan:
                break
        return len(plan.steps) - position
