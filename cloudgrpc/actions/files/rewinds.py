"""Rewind folders to a restore point in many short transactions, and report mass changes that may need a rewind."""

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

# A transaction blocks other writers, so each one applies only a few steps.
STEPS_AT_ONCE = 25

# A request or maintenance run returns after this many steps. The next one has to make a new plan.
STEPS_PER_CALL = 10_000

SHOWN_CHANGES_PER_ACTION = 100
SWEPT_AT_ONCE = 1000


@dataclass(frozen=True)
class Preview:
    job: Job
    # When the drive's most recent rewind began, or 0 if there hasn't been one.
    last_began_at: int
    # The first changes for each action. `counts` and `amounts` cover all changes, grouped by action.
    changes: list[Change]
    counts: dict[str, int]
    amounts: dict[str, Amount]
    # Whether the rewind restores a file or folder to a link or share.
    reaches_others: bool
    change_token: str

    @property
    def rewind_id(self) -> int:
        """The ID of the unfinished rewind whose remaining changes this previews, or 0 for a new rewind."""
        return self.job.began_at if self.job.began_at == self.last_began_at else 0


@dataclass(frozen=True)
class Outcome:
    """The state of a rewind after one request."""

    # The time the rewind began, which serves as its ID.
    rewind_id: int
    # The number of remaining steps. For a finished rewind, these are the steps that couldn't be applied.
    left_count: int
    is_finished: bool


@dataclass
class _Work:
    """The progress made so far in one call."""

    taken_count: int = 0
    failed_ids: set[str] = field(default_factory=set)


class Rewinds:
    def __init__(self, database: Database, settings: Drive, job_runner: Jobs) -> None:
        self._db = database
        self._jobs = job_runner
        self._limits = limits_of(settings)

    async def preview(self, person: Person, folder_id: str, moment: int | None, options: Options = CAUTIOUS) -> Preview:
        """Return what a rewind would change. If `moment` is None, preview undoing the drive's last rewind.

        Raises: see `rewinding.job_for`.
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
        """Continue the rewind that an earlier request returned, without ever starting a new one.

        A phone may sleep between two requests while the job queue finishes its rewind. Starting a new rewind would then
        move anything saved in the meantime to the trash.

        Raises: see `rewinding.begun_job`.
        """
        job, is_finished = await self._db.read(rewinding.begun_job, person, rewind_id)
        if not is_finished:
            return await self._work_on(job)
        left_count = await self._db.read(rewinding.count_left, job)
        return Outcome(rewind_id, left_count, is_finished=True)

    async def dismiss(self, person: Person, key_id: str) -> None:
        """Dismiss a mass change report because the change was intentional."""
        await self._db.run(mass_changes.dismiss, person, key_id)

    async def round(self) -> None:
        """Report mass changes, resume interrupted rewinds, and delete expired holds and undo log rows.

        Called on each maintenance run.
        """
        await self._jobs.run_due(jobs.MASS_CHANGE, self._count_changes)
        await self._jobs.run_due(jobs.REWIND, self._continue)
        await self._db.run(holds.end_expired)
        while await self._db.run(former_states.sweep, SWEPT_AT_ONCE) == SWEPT_AT_ONCE:
            pass

    async def _count_changes(self, subject: str) -> None:
        await self._db.run(mass_changes.check_subject, subject)

    async def _continue(self, account_id: str) -> None:
        if job := await self._db.run(rewinding.abandoned, account_id):
            # If a later rewind has superseded this one, it has also taken over the queued job.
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
                    # There's nothing to undo yet, but the running rewind must still be stopped.
                    progress = await self._db.run(rewinding.take, plan, [], self._limits)
                    if progress.needs_new_plan:
                        continue
                left_count = await self._carry_out(plan, work)
                if left_count == 0:
                    # A plan withholds changes that would reveal something new to a share or link.
                    is_complete = not plan.withholds and not work.failed_ids
                    break
                if work.taken_count >= STEPS_PER_CALL:
                    return Outcome(job.began_at, left_count, is_finished=False)
        except Missing:
            # The folder has since been deleted, so the rewind is over.
            pass
        await self._db.run(rewinding.finish, job, is_complete=is_complete)
        return Outcome(job.began_at, left_count + len(work.failed_ids), is_finished=True)

    async def _carry_out(self, plan: Plan, work: _Work) -> int:
        """Apply a plan's steps until it needs replanning or the call's limit is reached. Return how many remain."""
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
