"""Rewind folders to a restore point in many short transactions, and report mass changes that may need a rewind."""

from __future__ import annotations

from collections import Counter, defaultdict
from contextlib import suppress
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from cloudgrpc.core import jobs
from cloudgrpc.core.files.rewind_changes import RewindAmount
from cloudgrpc.core.files.rewind_planner import DEFAULT_OPTIONS
from cloudgrpc.errors import Missing, RewindSuperseded
from cloudgrpc.gateway.actions.files.files import limits_from_settings
from cloudgrpc.gateway.meta.files import holds, mass_changes, rewinding, undo_log

if TYPE_CHECKING:
    from cloudgrpc.config import Drive
    from cloudgrpc.core.files.rewind_changes import RewindChange
    from cloudgrpc.core.files.rewind_planner import RewindOptions
    from cloudgrpc.gateway.actions.jobs import Jobs
    from cloudgrpc.gateway.meta.db import Database
    from cloudgrpc.gateway.meta.files.rewinding import RewindJob, RewindPlan
    from cloudgrpc.gateway.meta.files.tree import Principal

# A transaction blocks other writers, so each one applies only a few steps.
STEPS_PER_TRANSACTION = 50

# A request or maintenance run returns after this many steps. The next one has to make a new plan.
STEPS_PER_CALL = 10_000

SHOWN_CHANGES_PER_ACTION = 100
SWEEP_BATCH_SIZE = 1000


@dataclass(frozen=True)
class RewindPreview:
    job: RewindJob
    # When the drive's most recent rewind began, or 0 if there hasn't been one.
    last_began_at: int
    # The first changes for each action. `counts` and `amounts` cover all changes, grouped by action.
    changes: list[RewindChange]
    counts: dict[str, int]
    amounts: dict[str, RewindAmount]
    # Whether the rewind puts a file or folder back where others can reach it through a link or share.
    reaches_others: bool
    change_token: str
    received_paths: list[str]
    # See `rewinding.find_last_folder_path`.
    last_folder_path: str

    @property
    def rewind_id(self) -> int:
        """The ID of the unfinished rewind whose remaining changes this previews, or 0 for a new rewind."""
        return self.job.began_at if self.job.began_at == self.last_began_at else 0


@dataclass(frozen=True)
class RewindResult:
    """The state of a rewind after one request."""

    # The time the rewind began, which serves as its ID.
    rewind_id: int
    # The number of remaining steps. For a finished rewind, these are the steps that couldn't be applied.
    left_count: int
    is_finished: bool


@dataclass
class _RewindWork:
    """The progress made so far in one call."""

    taken_count: int = 0
    failed_ids: set[str] = field(default_factory=set)


class Rewinds:
    def __init__(self, database: Database, settings: Drive, job_runner: Jobs) -> None:
        self._db = database
        self._jobs = job_runner
        self._limits = limits_from_settings(settings)

    async def preview(
        self, principal: Principal, folder_id: str, moment: int | None, options: RewindOptions = DEFAULT_OPTIONS
    ) -> RewindPreview:
        """Return what a rewind would change. If `moment` is None, preview undoing the drive's last rewind.

        Raises: see `rewinding.prepare_job`.
        """
        job = await self._db.read(rewinding.prepare_job, principal, folder_id, moment, options)
        changes, reaches_others, change_token = await self._db.read(rewinding.preview, job)
        shown = []
        counts = Counter[str]()
        amounts = defaultdict[str, RewindAmount](RewindAmount)
        for change in changes:
            counts[change.action] += 1
            amounts[change.action] += change.amount
            if counts[change.action] <= SHOWN_CHANGES_PER_ACTION:
                shown.append(change)
        last_began_at = await self._db.read(rewinding.get_last_start_time, principal)
        received_paths = sorted({change.received_path for change in changes} - {""})[:SHOWN_CHANGES_PER_ACTION]
        last_folder_path = await self._db.read(rewinding.find_last_folder_path, principal)
        return RewindPreview(
            job, last_began_at, shown, counts, amounts, reaches_others, change_token, received_paths, last_folder_path
        )

    async def rewind(
        self,
        principal: Principal,
        folder_id: str,
        moment: int,
        options: RewindOptions = DEFAULT_OPTIONS,
        if_match: str = "",
    ) -> RewindResult:
        """Begin a rewind, or continue an unfinished one with the same target.

        Raises: RewindSuperseded, PreconditionFailed, and see `rewinding.prepare_job`.
        """
        job = await self._db.read(rewinding.prepare_job, principal, folder_id, moment, options)
        return await self._run_job(job, if_match)

    async def resume(self, principal: Principal, rewind_id: int) -> RewindResult:
        """Continue the rewind that an earlier request returned, without ever starting a new one.

        A phone may sleep between two requests while the job queue finishes its rewind. Starting a new rewind would then
        move anything saved in the meantime to the trash.

        Raises: see `rewinding.get_started_job`.
        """
        job, is_finished = await self._db.read(rewinding.get_started_job, principal, rewind_id)
        if not is_finished:
            return await self._run_job(job)
        left_count = await self._db.read(rewinding.count_remaining, job)
        return RewindResult(rewind_id, left_count, is_finished=True)

    async def dismiss(self, principal: Principal, key_id: str) -> None:
        """Dismiss a mass change report because the change was intentional."""
        await self._db.run(mass_changes.dismiss, principal, key_id)

    async def run_maintenance(self) -> None:
        """Report mass changes, resume interrupted rewinds, and delete expired holds and undo log rows.

        Called on each maintenance run.
        """
        await self._jobs.run_due(jobs.MASS_CHANGE, self._count_changes)
        await self._jobs.run_due(jobs.REWIND, self._resume_interrupted)
        await self._db.run(holds.release_expired)
        while await self._db.run(undo_log.sweep, SWEEP_BATCH_SIZE) == SWEEP_BATCH_SIZE:
            pass

    async def _count_changes(self, subject: str) -> None:
        counted = await self._db.read(mass_changes.prepare_check_job, subject)
        await self._db.run(mass_changes.run_check_job, subject, counted)

    async def _resume_interrupted(self, account_id: str) -> None:
        if job := await self._db.run(rewinding.get_interrupted_job, account_id):
            # If a later rewind has superseded this one, it has also taken over the queued job.
            with suppress(RewindSuperseded):
                await self._run_job(job)

    async def _run_job(self, job: RewindJob, if_match: str = "") -> RewindResult:
        """Plan and run steps, up to the per-request limit. Raises: RewindSuperseded, PreconditionFailed."""
        work = _RewindWork()
        left_count = 0
        is_complete = False
        try:
            while True:
                plan = await self._db.read(rewinding.plan, job, work.failed_ids, if_match)
                if job.is_undo and plan.was_rewinding and not plan.steps:
                    # There's nothing to undo yet, but the running rewind must still be stopped.
                    progress = await self._db.run(rewinding.apply_steps, plan, [], self._limits)
                    if progress.needs_new_plan:
                        continue
                left_count = await self._apply_plan(plan, work)
                if left_count == 0:
                    # The rewind is incomplete if a step failed, or if the plan skipped a change that would reveal
                    # something new through a share or link (`withholds`).
                    is_complete = not plan.withholds and not work.failed_ids
                    break
                if work.taken_count >= STEPS_PER_CALL:
                    return RewindResult(job.began_at, left_count, is_finished=False)
        except Missing:
            # The folder has since been deleted, so the rewind is over.
            pass
        await self._db.run(rewinding.finish, job, is_complete=is_complete)
        return RewindResult(job.began_at, left_count + len(work.failed_ids), is_finished=True)

    async def _apply_plan(self, plan: RewindPlan, work: _RewindWork) -> int:
        """Apply a plan's steps until it needs replanning or the call's limit is reached. Return how many remain."""
        position = 0
        while position < len(plan.steps) and work.taken_count < STEPS_PER_CALL:
            steps = plan.steps[position : position + STEPS_PER_TRANSACTION]
            progress = await self._db.run(rewinding.apply_steps, plan, steps, self._limits)
            position += progress.taken_count
            work.taken_count += progress.taken_count
            if progress.failed_id:
                work.failed_ids.add(progress.failed_id)
            if progress.needs_new_plan:
                break
        return len(plan.steps) - position
