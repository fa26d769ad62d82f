"""Rewind a folder in short transactions. Each step is an ordinary change, and needs no storage.

A plan follows from the drive's present state, so an interrupted rewind continues with a new plan.
"""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from peewee import JOIN, Case, fn

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core import faults
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.files import paths, rewinding
from cloudgrpc.core.files.rewinding import REWIND_DAYS, State, Step
from cloudgrpc.errors import FolderCycle, InvalidField, Missing, NotInTrash, PathTooLong, TooDeep
from cloudgrpc.meta import prepared
from cloudgrpc.meta.accounts.models import Account
from cloudgrpc.meta.db import now
from cloudgrpc.meta.files import changes, holds, mass_changes, trash, tree, versions
from cloudgrpc.meta.files.models import Entry, FormerState, Rewind, Version
from cloudgrpc.meta.sharing import shared_versions

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.meta.files.tree import Limits, Person

ABANDONED_US = 60_000_000  # upkeep continues a rewind after this time without a step


@dataclass(frozen=True)
class Job:
    """A rewind, see `Rewind`. It is also the `Person` who takes the steps: the owner, without a key."""

    account_id: str
    email: str
    root_id: str
    folder_id: str
    target_at: int
    began_at: int
    key = None


def job_for(person: Person, folder_id: str, moment: int | None) -> Job:
    """Return the unfinished rewind with this target, or else a new one. Without a moment, that undoes the last one.

    Raises: AccessKeyConfined, Missing, OwnerOnly, InvalidField.
    """
    trash.check_unconfined(person)
    last = Rewind.get_or_none(Rewind.account == person.account_id)
    if moment is None:
        if last is None:
            raise Missing(what="A rewind to undo")
        folder_id = last.folder_id
        moment = last.began_at
    folder_id = tree.reach_folder(person, folder_id).check_own().entry_id
    began_at = now()
    if last and last.worked_at and (last.folder_id, last.target_at) == (folder_id, moment):
        began_at = last.began_at
    if not began_at - REWIND_DAYS * DAY_US <= moment <= began_at:
        raise InvalidField(field="moment", reason=faults.NotRecent(days=REWIND_DAYS))
    return Job(person.account_id, person.email, person.root_id, folder_id, moment, began_at)


def last_began_at(person: Person) -> int:
    return int(Rewind.select(Rewind.began_at).where(Rewind.account == person.account_id).scalar() or 0)


def abandoned() -> list[Job]:
    return _abandoned(now() - ABANDONED_US)


def plan(job: Job) -> list[Step]:
    """Return the steps that are left. What others have added or changed since the rewind began stays.

    Raises: Missing.
    """
    tree.reach_folder(job, job.folder_id)
    former = {one.entry_id: one for one in _former(job.account_id, job.target_at)}  # the earliest comes last
    present = {one.entry_id: one for one in _present(job.account_id, job.target_at)}
    later = {key for key, one in present.items() if one.created_at >= job.began_at}
    later.update(_changed_by_others(job.account_id, job.began_at))
    steps = rewinding.Planner(present, former, job.root_id, job.folder_id, job.target_at).steps()
    return [step for step in steps if step.entry_id not in later]


def take(job: Job, steps: Sequence[Step], limits: Limits) -> int:
    """Take some steps, unless a later rewind has begun. Return how many of them changed something."""
    tree.lock([job.account_id])
    start = now()
    last_at = last_began_at(job)
    if job.began_at < last_at <= start:
        return 0
    if last_at != job.began_at:
        path = tree.reach_folder(job, job.folder_id).owner_path
        changes.record(kinds.Rewound(path=path, entry_id=job.folder_id, moment=job.target_at), job, job.account_id)
        for name, moment in (("rewind", job.target_at), ("undo", job.began_at)):
            holds.add(job.account_id, name, moment, start + DAY_US)
    _save(job.account_id, job.folder_id, job.target_at, job.began_at, start)
    changed = _changed_among([step.entry_id for step in steps], job.began_at)
    taken = 0
    for step in steps:
        with suppress(Missing, NotInTrash, FolderCycle, TooDeep, PathTooLong):  # all are raised before any change
            taken += step.entry_id not in changed and _take(job, step, limits)
    _mark(job.account_id, start)
    return taken


def finish(job: Job) -> None:
    tree.lock([job.account_id])
    if Rewind.update(worked_at=None).where(Rewind.account == job.account_id, Rewind.began_at == job.began_at).execute():
        mass_changes.recount(job.account_id, job.target_at if job.folder_id == job.root_id else None)


def _take(job: Job, step: Step, limits: Limits) -> bool:
    if step.action == "trashed":
        return changes.trash(job, step.entry_id)
    if step.action == "reverted":
        if is_reverted := versions.make_newest(job, step.entry_id, step.target_id):
            shared_versions.note_reverted(step.entry_id, job.began_at)
        return is_reverted

    def is_taken(name: str) -> bool:
        child = tree.live_child(step.target_id, name)
        return child is not None and child.entry_id != step.entry_id

    name = paths.free_name(step.name, is_taken) if is_taken(step.name) else step.name
    child = tree.live_child(step.target_id, name)
    if child and child.name == name:
        return False
    if tree.is_within(job.root_id, step.entry_id):
        changes.move(job, step.entry_id, changes.Move(step.target_id, name), limits)
    else:
        trash.restore(job, step.entry_id, trash.RestoreTarget(step.target_id, name), limits)
    return True


@prepared.rows(State)
def _former(account_id: str, moment: int) -> Any:
    is_kept = (Version.version_id == FormerState.version_id) & (Version.entry == FormerState.entry_id)
    version_id = Case(None, [(FormerState.version_id.is_null(False), fn.COALESCE(Version.version_id, ""))])
    return (
        FormerState.select(FormerState.entry_id, FormerState.parent_id, FormerState.name, FormerState.created_at)
        .select_extend(version_id.alias("version_id"))
        .join(Version, JOIN.LEFT_OUTER, on=is_kept)
        .where(FormerState.account == account_id, FormerState.ended_at >= moment)
        .order_by(FormerState.ended_at.desc())
    )


@prepared.rows(State)
def _present(account_id: str, moment: int) -> Any:
    since = FormerState.select(FormerState.entry_id).where(
        FormerState.entry_id == Entry.entry_id, FormerState.ended_at >= moment
    )
    return Entry.select(Entry.entry_id, Entry.parent, Entry.name, Entry.version_id, Entry.created_at).where(
        Entry.account == account_id,
        Entry.purged_at.is_null(),
        (Entry.kind == "folder") | (Entry.created_at >= moment) | fn.EXISTS(since),
    )


@prepared.rows(str)
def _changed_by_others(account_id: str, moment: int) -> Any:
    since = (FormerState.account == account_id) & (FormerState.ended_at >= moment) & ~FormerState.is_by_rewind
    return FormerState.select(FormerState.entry_id).where(since)


@prepared.rows(str)
def _changed_among(ids: Sequence[str], moment: int) -> Any:
    since = (FormerState.ended_at >= moment) & ~FormerState.is_by_rewind
    return FormerState.select(FormerState.entry_id).where(FormerState.entry_id.in_(ids), since)


@prepared.change
def _mark(account_id: str, moment: int) -> Any:
    query = FormerState.update(is_by_rewind=True)
    return query.where(FormerState.account == account_id, FormerState.ended_at >= moment)


@prepared.change
def _save(account_id: str, folder_id: str, target_at: int, began_at: int, worked_at: int) -> Any:
    values = {"folder_id": folder_id, "target_at": target_at, "began_at": began_at, "worked_at": worked_at}
    return Rewind.insert(account=account_id, **values).on_conflict(conflict_target=[Rewind.account], update=values)


@prepared.rows(Job)
def _abandoned(before: int) -> Any:
    query = Rewind.select(Account.account_id, Account.email, Account.root_id)
    query = query.select_extend(Rewind.folder_id, Rewind.target_at, Rewind.began_at)
    return query.join(Account).where(Rewind.worked_at < before)
