"""Rewind a folder in short transactions. Each step is an ordinary change, and needs no storage.

Only the request is stored, never the plan. A plan follows from the drive's present state, so a rewind is idempotent:
after an interruption, or when the drive has changed under it, it continues with a new plan.
"""

from __future__ import annotations

from dataclasses import dataclass
from functools import cached_property
from typing import TYPE_CHECKING, Any

from peewee import fn

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core import faults, jobs
from cloudgrpc.core.accounts.notices import RewoundByDevice
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.files.rewind_changes import Amount, affected_states, changes_of
from cloudgrpc.core.files.rewinding import CAUTIOUS, REWIND_DAYS, Facts, Options, Planner, Request
from cloudgrpc.core.units import to_protocol_precision
from cloudgrpc.errors import (
    FolderCycle,
    InvalidField,
    Missing,
    NameTaken,
    NotInTrash,
    PathTooLong,
    RewindSuperseded,
    TooDeep,
)
from cloudgrpc.meta import prepared
from cloudgrpc.meta.accounts import notices
from cloudgrpc.meta.accounts.models import Account
from cloudgrpc.meta.db import now
from cloudgrpc.meta.events import events
from cloudgrpc.meta.files import (
    audiences,
    changes,
    entry_updates,
    former_states,
    holds,
    mass_changes,
    preconditions,
    stamps,
    trash,
    tree,
    versions,
)
from cloudgrpc.meta.files.models import Entry, Rewind, Version
from cloudgrpc.meta.jobs import queue
from cloudgrpc.meta.photos.models import Media

if TYPE_CHECKING:
    from collections.abc import Sequence, Set

    from cloudgrpc.core.files.rewind_changes import Change
    from cloudgrpc.core.files.rewinding import Simulation, Step
    from cloudgrpc.meta.files.tree import Limits, Person

# The job queue continues a rewind after this time without a step.
ABANDONED_US = 60_000_000

# How long the drive keeps what a rewind has replaced. A device's rewind may have happened without its owner.
HOLD_US = DAY_US
DEVICE_HOLD_US = mass_changes.HOLD_US

# A step raises these before it has changed anything.
_REFUSALS = (Missing, NotInTrash, NameTaken, FolderCycle, TooDeep, PathTooLong)


@dataclass(frozen=True)
class Job(Request):
    """A rewind of a drive. It is also the `Person` who takes the steps: the owner, without a key."""

    account_id: str
    email: str
    root_id: str
    # The name of the access key that has asked for the rewind, or "" for a session.
    device: str = ""
    key = None


@dataclass(frozen=True)
class Plan:
    job: Job
    steps: list[Step]
    # The rewind leaves something as it is, because others would see it.
    withholds: bool
    # A new share or link outdates the plan. See `audiences.last_added_at`.
    audiences_added_at: tuple[int, int]
    # A rewind of the drive was unfinished when the plan was made.
    was_rewinding: bool

    @cached_property
    def final_places(self) -> dict[str, tuple[str, str]]:
        """The last place that the steps give each entry, by its ID. A file may be "a (2)" before it becomes "a"."""
        return {step.entry_id: step.place for step in self.steps if step.place}


@dataclass(frozen=True)
class Progress:
    """The result of some steps. Later steps rely on earlier ones, so the rest of a plan ends with a failed one."""

    taken_count: int = 0
    failed_id: str = ""
    needs_new_plan: bool = False


def job_for(person: Person, folder_id: str, moment: int | None, options: Options = CAUTIOUS) -> Job:
    """Return the unfinished rewind with this target, or else a new one. Without a moment, that undoes the last one.

    `moment` is the time to return to. An undo is a rewind to the moment at which the last rewind began, of that
    rewind's folder. A client names that moment as the preview reported it, so without its microseconds. Nothing is
    stored until `take` runs.

    Raises: AccessKeyConfined, Missing, OwnerOnly, InvalidField.
    """
    trash.check_unconfined(person)
    last = Rewind.get_or_none(Rewind.account == person.account_id)
    if moment is None:
        if last is None:
            raise Missing(what="The rewind you want to undo")
        folder_id = last.folder_id
        moment = int(last.began_at)
    folder_id = tree.reach_folder(person, folder_id).check_own().entry_id

    if last is not None and _is_rewinding(person):
        unfinished = _stored_job(last)
        has_same_target = unfinished.folder_id == folder_id and _is_same_moment(unfinished.target_at, moment)
        if has_same_target and unfinished.options == options:
            return unfinished

    is_undo = False
    if last is not None and last.folder_id == folder_id and _is_same_moment(last.began_at, moment):
        is_undo = True
        # The rounded moment would also undo what was changed in the millisecond before the last rewind.
        moment = int(last.began_at)

    began_at = now()
    if not began_at - REWIND_DAYS * DAY_US <= moment <= began_at:
        raise InvalidField(field="moment", reason=faults.NotRecent(days=REWIND_DAYS))
    return Job(
        folder_id=folder_id,
        target_at=moment,
        began_at=began_at,
        is_undo=is_undo,
        options=options,
        account_id=person.account_id,
        email=person.email,
        root_id=person.root_id,
        device=person.key.name if person.key else "",
    )


def begun_job(person: Person, began_at: int) -> tuple[Job, bool]:
    """Return the rewind that began at a moment, and whether it is finished.

    Raises: AccessKeyConfined; RewindSuperseded unless it is the drive's last rewind.
    """
    trash.check_unconfined(person)
    row = Rewind.get_or_none(Rewind.account == person.account_id, Rewind.began_at == began_at)
    if row is None:
        raise RewindSuperseded
    return _stored_job(row), not _is_rewinding(person)


def last_began_at(person: Person) -> int:
    """Return when the last rewind of a person's drive began, or 0 if there was none."""
    return int(Rewind.select(Rewind.began_at).where(Rewind.account == person.account_id).scalar() or 0)


def abandoned(account_id: str) -> Job | None:
    """Return the rewind that a drive's queued job has to finish. If there is none, remove that job."""
    tree.lock([account_id])
    row = Rewind.get_or_none(Rewind.account == account_id)
    if row is None:
        # A backup has the job, but not the rewind.
        queue.remove(jobs.REWIND, account_id)
        return None
    return _stored_job(row)


def preview(job: Job) -> tuple[list[Change], bool, str]:
    """Return a rewind's changes, whether a link or share gets anything back, and its change token. Raises: Missing."""
    simulation = _simulate(job, failed_ids=frozenset())
    unchanged = {
        folder_id: Amount(file_count, int(size_bytes or 0))
        for folder_id, file_count, size_bytes in _unchanged_files(job.account_id, job.target_at)
    }
    return changes_of(simulation, unchanged), simulation.reaches_others, _change_token(simulation)


def plan(job: Job, failed_ids: Set[str] = frozenset(), if_match: str = "") -> Plan:
    """Return the steps that are left, except those of the entries in `failed_ids`.

    `if_match` is the preview's change token. It's checked only until the rewind begins, because from then on each step
    spares what others have changed.

    Raises: Missing, PreconditionFailed.
    """
    audiences_added_at = audiences.last_added_at(job.account_id)
    was_rewinding = _is_rewinding(job)
    simulation = _simulate(job, failed_ids)
    # A running rewind outdates every preview of its undo, but it must be possible to stop it.
    stops_running_rewind = job.is_undo and was_rewinding
    if if_match and not stops_running_rewind and last_began_at(job) != job.began_at:
        preconditions.check(if_match, lambda: _change_token(simulation), name="")
    return Plan(job, simulation.steps, "withheld" in simulation.left_out.values(), audiences_added_at, was_rewinding)


def count_left(job: Job) -> int:
    """Count the steps that a rewind has not taken. None are left if its folder was deleted."""
    try:
        return len(plan(job).steps)
    except Missing:
        return 0


def take(plan: Plan, steps: Sequence[Step], limits: Limits) -> Progress:
    """Take the next steps of a plan. The first call also stores the rewind.

    It asks for a new plan instead if it interrupts an earlier rewind. It also does so if the drive has got a share or
    link since the plan was made, because the plan could show that audience something that it has never seen.

    Raises: Missing; RewindSuperseded if a later rewind has begun.
    """
    job = plan.job
    tree.lock([job.account_id])
    moment = now()
    last_at = last_began_at(job)
    if job.began_at < last_at <= moment:
        raise RewindSuperseded
    if audiences.last_added_at(job.account_id) != plan.audiences_added_at:
        return Progress(needs_new_plan=True)
    is_new = last_at != job.began_at
    interrupts_another = is_new and (plan.was_rewinding or _is_rewinding(job))
    if is_new:
        _begin(job, moment)

    # Each step postpones the job that takes over if no further step follows.
    queue.schedule(jobs.REWIND, job.account_id, moment + ABANDONED_US, account_id=job.account_id)
    # The earlier rewind is stopped only now, so it may have taken steps that the plan does not know.
    if interrupts_another:
        return Progress(needs_new_plan=True)
    progress = _take_steps(plan, steps, limits)
    former_states.mark_as_rewind(job.account_id, moment)
    return progress


def finish(job: Job, *, is_complete: bool) -> None:
    """End a rewind, and the reports of the mass changes that it has undone. `is_complete`: it has left nothing out."""
    tree.lock([job.account_id])
    if last_began_at(job) != job.began_at:
        return
    queue.remove(jobs.REWIND, job.account_id)
    has_undone_all = is_complete and job.folder_id == job.root_id
    mass_changes.recount(job.account_id, rewound_to=job.target_at if has_undone_all else None)


def _change_token(simulation: Simulation) -> str:
    return stamps.digest(affected_states(simulation), simulation.reaches_others)


def _is_rewinding(person: Person) -> bool:
    """Return whether the last rewind of a person's drive is unfinished."""
    return queue.state(jobs.REWIND, person.account_id) is not None


def _is_same_moment(stored_at: int, requested_at: int) -> bool:
    """Return whether a request names a stored time, either exactly or as the protocol has rounded it."""
    return requested_at in {stored_at, to_protocol_precision(stored_at)}


def _stored_job(row: Rewind) -> Job:
    account = Account.get_by_id(row.account_id)
    return Job(
        folder_id=row.folder_id,
        target_at=row.target_at,
        began_at=row.began_at,
        is_undo=row.is_undo,
        options=Options(reveals=row.reveals, trashes_photos=row.trashes_photos),
        account_id=account.account_id,
        email=account.email,
        root_id=account.root_id,
    )


def _simulate(job: Job, failed_ids: Set[str]) -> Simulation:
    """Play the rewind through in memory, from the undo log, without changing the drive. Raises: Missing.

    The planner needs the links and shares (audiences) and the new photos, because by default it shows no audience
    anything new, and trashes no photo. It leaves out the entries in `failed_ids`, whose steps were refused.
    """

    def child_id(folder_id: str, name: str) -> str | None:
        child = tree.live_child(folder_id, name)
        return child.entry_id if child else None

    # The folder may have been deleted since the rewind began.
    tree.reach_folder(job, job.folder_id)
    facts = Facts(
        audiences=audiences.of_drive(job.account_id),
        new_photo_ids=set(_new_photo_ids(job.account_id, job.target_at)),
        failed_ids=failed_ids,
        child_id=child_id,
    )
    timeline = former_states.timeline(job.account_id, job.root_id, job.target_at)
    return Planner(timeline, job, facts).simulate()


def _begin(job: Job, moment: int) -> None:
    """Store a new rewind in place of the last one, and record its event. If a device asked for it, mail the owner.

    Two holds keep the drive from deleting what it was like at the target and just before the rewind, so that the owner
    can undo it or choose another moment.
    """
    path = tree.reach_folder(job, job.folder_id).owner_path
    Rewind.delete().where(Rewind.account == job.account_id).execute()
    Rewind.create(
        account=job.account_id,
        folder_id=job.folder_id,
        target_at=job.target_at,
        began_at=job.began_at,
        is_undo=job.is_undo,
        reveals=job.options.reveals,
        trashes_photos=job.options.trashes_photos,
    )

    event = kinds.Rewound(path=path, entry_id=job.folder_id, moment=job.target_at)
    events.record(event, account_id=job.account_id, access_key=job.device)
    if job.device:
        notices.add(job.email, RewoundByDevice(device=job.device, path=path, moment=job.target_at))

    until_at = moment + (DEVICE_HOLD_US if job.device else HOLD_US)
    holds.add_for_rewind(job.account_id, job.target_at, until_at)
    holds.add_for_rewind(job.account_id, job.began_at, until_at)


def _take_steps(plan: Plan, steps: Sequence[Step], limits: Limits) -> Progress:
    """Take steps in order, and stop at the first that is refused or whose entry somebody else has changed since.

    A step that is already done is skipped, and counts as taken.
    """
    job = plan.job
    changed_ids = former_states.changed_among([step.entry_id for step in steps], job.began_at)
    for taken_count, step in enumerate(steps):
        # The next plan leaves out what somebody else has changed.
        if step.entry_id in changed_ids:
            return Progress(taken_count, needs_new_plan=True)
        if _is_done(plan, step):
            continue
        if step.goes_to_trash and _has_changed_contents(step.entry_id, job.began_at):
            return Progress(taken_count, needs_new_plan=True)
        try:
            _take_step(job, step, limits)
        except _REFUSALS:
            return Progress(taken_count, failed_id=step.entry_id, needs_new_plan=True)
    return Progress(len(steps))


def _is_done(plan: Plan, step: Step) -> bool:
    """Return whether another worker of the same rewind has already taken a step.

    There are two workers if planning takes longer than ABANDONED_US, or if a client calls again while the job queue
    continues its rewind.
    """
    present = _present_state(step.entry_id)
    if present is None:
        return False
    parent_id, name, version_id = present
    if step.goes_to_trash:
        # An entry that was trashed or purged has no parent.
        return parent_id is None
    if step.version_id:
        # A step sets the version and the place in one transaction, so the version proves both.
        return version_id == step.version_id
    return (parent_id, name) in {step.place, plan.final_places[step.entry_id]}


def _take_step(job: Job, step: Step, limits: Limits) -> None:
    """Return one entry to its earlier state: trash it, or give it back its place, its version, or both.

    `step.place` is the folder and the name to return to, or None if they stay. An entry that is not live is restored
    from the trash to there. `options.reveals` allows content that a link or share has never shown.
    """
    if step.goes_to_trash:
        changes.trash(job, step.entry_id)
        return
    version_updates = []
    if step.version_id:
        may_be_unseen = job.is_undo or job.options.reveals
        version_updates.append(
            versions.prepare_rewind(job, step.entry_id, step.version_id, job.began_at, may_be_unseen=may_be_unseen)
        )

    # The place and the version change together. A former state between them would claim that the new place has shown
    # the replaced content.
    if step.place is None:
        entry_updates.apply(version_updates)
    elif tree.is_within(job.root_id, step.entry_id):
        changes.move(job, step.entry_id, changes.Move(*step.place), limits, along_with=version_updates)
    else:
        target = trash.RestoreTarget(*step.place, stays_in_albums=True)
        trash.restore(job, step.entry_id, target, limits, along_with=version_updates)
    for update in version_updates:
        versions.record_rewind(update)


@prepared.exists
def _has_changed_contents(entry_id: str, moment: int) -> Any:
    """Return whether anything but a rewind has added or changed an entry below this one since a moment."""
    contents = tree.below(Entry.parent == entry_id)
    is_changed = former_states.is_changed_since(moment, counts_rewinds=False)
    return tree.entries_of(contents, Entry.entry_id).where(is_changed).limit(1)


@prepared.row(tuple[str | None, str, str | None])
def _present_state(entry_id: str) -> Any:
    return Entry.select(Entry.parent, Entry.name, Entry.version_id).where(Entry.entry_id == entry_id)


@prepared.rows(str)
def _new_photo_ids(account_id: str, moment: int) -> Any:
    return (
        Entry.select(Entry.entry_id)
        .join(Media, on=(Media.version == Entry.version_id))
        .where(Entry.account == account_id, Entry.created_at >= moment, Media.kind.in_(("picture", "video")))
    )


@prepared.rows(tuple[str, int, prepared.Sum])
def _unchanged_files(account_id: str, moment: int) -> Any:
    """Return for each folder the number and the bytes of the files directly in it that the timeline lacks."""
    return (
        Entry.select(Entry.parent, fn.COUNT(Entry.entry_id), fn.SUM(Version.size_bytes))
        .join(Version, on=(Version.version_id == Entry.version_id))
        .where(Entry.account == account_id, Entry.parent.is_null(False), ~former_states.is_changed_since(moment))
        .group_by(Entry.parent)
    )
