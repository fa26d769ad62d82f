"""Copy the contents of a folder in steps of limited size.

A small folder is copied in its request's transaction. For a large one, that transaction raises `CopyNeedsSteps`. The
contents are then listed from one snapshot, and copied into a detached folder that no client can reach. Finally the
request runs again, repeats all its checks, and attaches that folder. So the copy appears all at once or not at all.

Each step charges the quota for what it adds, and postpones the COPY job that discards the folder after a crash.
"""

from __future__ import annotations

from collections import ChainMap
from dataclasses import dataclass, field, replace
from functools import cache
from typing import TYPE_CHECKING

import msgspec
from peewee import JOIN, ModelSelect, fn

from cloudgrpc.core import jobs
from cloudgrpc.core.accounts.item_limits import ItemCounts
from cloudgrpc.errors import CopyInterrupted, CopyTooLarge
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts import quota
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.db import now, prefer_indexes, refresh_stamps
from cloudgrpc.gateway.meta.encryption.sealing import Rewrapper
from cloudgrpc.gateway.meta.files import entry_updates, favourites, kept_items, purging, tree, undo_log
from cloudgrpc.gateway.meta.files.entry_updates import AttachCopy, DetachFolders, DropEntries
from cloudgrpc.gateway.meta.files.models import Entry, Version
from cloudgrpc.gateway.meta.files.names import name_columns
from cloudgrpc.gateway.meta.files.new_versions import EntryClone, add_copies, add_transferred
from cloudgrpc.gateway.meta.jobs import queue
from cloudgrpc.gateway.meta.models import DATABASE, new_id, new_id_prefix, new_nearby_ids

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Mapping, Sequence

    from cloudgrpc.gateway.meta.files.tree import AccessibleEntry, Principal

# The maximum number of files and folders in a folder being copied. A listing of this size takes about 18 MB.
MAX_ENTRIES = 100_000

# Including rows changed by triggers, each file changes about 30 rows, plus two per chunk.
ENTRIES_PER_STEP = 250
BYTES_PER_STEP = 8 << 30

# An unfinished copy is discarded if no step runs for this long.
ABANDONED_US = 60_000_000


@dataclass(frozen=True)
class FolderCopy:
    """A validated request to copy the folder `source` into the folder `target`."""

    principal: Principal
    source: AccessibleEntry
    target: AccessibleEntry
    name: str
    is_foreign: bool
    requested_at: int
    # The source's `Entry.stamp` and `Entry.total_bytes` at the time of the request.
    source_stamp: int
    source_bytes: int
    # See `CopyTarget.is_move`.
    is_move: bool = False
    # The source's owner, if the copy transfers the folder's ownership to `principal`. The source is then read with this
    # owner's access, because their account may be disabled, and the files keep their authors and dates.
    former_owner: Principal | None = None

    def check_source_readable(self) -> None:
        """Raises: Missing."""
        tree.resolve_entry(self.former_owner or self.principal, self.source.entry_id)


class CopyNeedsSteps(Exception):
    """The folder is too large for one transaction. `actions.large_operations` handles this."""

    def __init__(self, request: FolderCopy) -> None:
        super().__init__()
        self.request = request


class Original(msgspec.Struct, frozen=True, array_like=True):
    """A file or folder inside the source, as it was when the source was listed."""

    entry_id: str
    parent_id: str
    name: str
    # None for a folder.
    version_id: str | None
    size_bytes: int


_BATCH_DECODER = msgspec.msgpack.Decoder(list[Original])


class Listing:
    """A folder's contents, split into steps. They're stored packed, which more than halves the memory use."""

    def __init__(self, originals: Iterable[Original]) -> None:
        self.entry_count = 0
        self.size_bytes = 0
        self._packed_batches = []
        for batch in _split_into_steps(originals):
            self.entry_count += len(batch)
            self.size_bytes += sum(original.size_bytes for original in batch)
            self._packed_batches.append(msgspec.msgpack.encode(batch))

    def batches(self) -> Iterator[list[Original]]:
        return map(_BATCH_DECODER.decode, self._packed_batches)


@dataclass(frozen=True)
class StepResult:
    file_count: int
    size_bytes: int
    # Maps the ID of each original folder to the ID of its copy.
    folder_ids: dict[str, str]
    # The same for both files and folders.
    copy_ids: dict[str, str]


@dataclass
class Draft:
    """A copy in progress. Transactions may be retried, so only a transaction's caller should add its result."""

    request: FolderCopy
    top_id: str
    # True if the copy will only fit after the request deletes something, such as the oldest trash with `auto_free`.
    may_overdraw: bool = False
    file_count: int = 0
    size_bytes: int = 0
    # The same as in `StepResult`. Excludes the top folder.
    folder_ids: dict[str, str] = field(default_factory=dict)

    def add(self, result: StepResult) -> None:
        self.file_count += result.file_count
        self.size_bytes += result.size_bytes
        self.folder_ids |= result.folder_ids


@dataclass(frozen=True)
class _PresentEntry:
    entry_id: str
    parent_id: str | None
    name: str
    purged_at: int | None


def needs_steps(request: FolderCopy) -> bool:
    return request.source_bytes > BYTES_PER_STEP or tree.has_more_descendants_than(
        [request.source.entry_id], ENTRIES_PER_STEP
    )


def list_originals(source: AccessibleEntry) -> Listing:
    """Return everything inside a folder, parents before their children. Raises: CopyTooLarge."""
    if tree.has_more_descendants_than([source.entry_id], MAX_ENTRIES):
        raise CopyTooLarge(name=source.name, most=MAX_ENTRIES)
    prefer_indexes()
    found = tree.subtree_cte(Entry.entry_id == source.entry_id)
    size_bytes = fn.COALESCE(Version.size_bytes, 0)
    query = (
        tree.select_entries(found, Entry.entry_id, Entry.parent, Entry.name, Entry.version_id, size_bytes)
        .join(Version, JOIN.LEFT_OUTER, on=(Version.version_id == Entry.version_id))
        .where(found.c.step > 0)
        .order_by(found.c.step)
    )
    return Listing(Original(*row) for row in DATABASE.execute(query))


def _split_into_steps(originals: Iterable[Original]) -> Iterator[list[Original]]:
    batch: list[Original] = []
    batch_bytes = 0
    for original in originals:
        if batch and (len(batch) == ENTRIES_PER_STEP or batch_bytes + original.size_bytes > BYTES_PER_STEP):
            yield batch
            batch = []
            batch_bytes = 0
        batch.append(original)
        batch_bytes += original.size_bytes
    if batch:
        yield batch


def fill(draft: Draft, originals: Sequence[Original]) -> StepResult:
    """Copy entries into a draft, and charge for them. The caller must have locked both drives.

    Raises: CopyInterrupted, QuotaExceeded, TooManyEntries.
    """
    request = draft.request
    principal = request.principal
    owner_id = request.target.owner_id
    clones, result = _choose_twins(draft, originals)
    quota.add_items(
        owner_id, ItemCounts(entries=len(clones), versions=result.file_count), actor_id=principal.account_id
    )
    if draft.may_overdraw:
        quota.overdraw(owner_id, result.size_bytes)
    else:
        quota.charge(principal, owner_id, request.name, result.size_bytes)
    # Each copy also cleans up rows of permanently deleted entries. Otherwise, a loop that copies and deletes would
    # outrun maintenance. The number is doubled because the sweep processes each folder twice.
    if tree.is_history_disabled(principal, owner_id):
        kept_items.erase_surplus(owner_id)
    purging.sweep_for_copy(owner_id, 2 * (len(originals) + 1))
    if request.former_owner:
        add_transferred(clones, owner_id, now())
    else:
        add_copies(clones, owner_id, principal.email, now(), is_foreign=request.is_foreign)
    if request.is_move:
        favourites.follow_move(result.copy_ids, request.target.entry_id)
    return result


def take_step(draft: Draft, originals: Sequence[Original]) -> StepResult:
    """Copy the next entries into a detached draft.

    Raises: Missing if the person no longer has access, and anything `fill` raises.
    """
    request = draft.request
    tree.lock([request.source.owner_id, request.target.owner_id])
    _check_not_discarded(draft)
    request.check_source_readable()
    tree.resolve_folder(request.principal, request.target.entry_id).check_writable()
    postpone_discarding(draft.top_id)
    return fill(draft, originals)


def postpone_discarding(top_id: str) -> None:
    # The job has no account, so that it survives the removal of the drive's owner. It still has to release the owner's
    # rows for deletion.
    queue.schedule(jobs.COPY, top_id, now() + ABANDONED_US, account_id="")


def attach(draft: Draft, source: AccessibleEntry, target: AccessibleEntry, name: str) -> None:
    """Make a finished draft visible. The caller must lock the drives first, and repay any overdraft after.

    `source`, `target` and `name` are what the request refers to now. Raises: CopyInterrupted, QuotaExceeded.
    """
    request = draft.request
    _check_not_discarded(draft)
    if (source.entry_id, target.entry_id) != (request.source.entry_id, request.target.entry_id):
        raise CopyInterrupted(name=request.source.name)
    # Charge again, so that an overdraft is handled exactly as it is for a small copy.
    quota.release(target.owner_id, draft.size_bytes)
    quota.charge(request.principal, target.owner_id, name, draft.size_bytes)
    entry_updates.apply([AttachCopy(request.principal, draft.top_id, target, name)])
    queue.remove(jobs.COPY, draft.top_id)


def check_source_unchanged(draft: Draft) -> None:
    """Check that a move's copy lacks nothing, and has nothing that has left the source. Raises: CopyInterrupted."""
    request = draft.request
    source_id = request.source.entry_id
    refresh_stamps()
    if Entry.get_by_id(source_id).stamp == request.source_stamp:
        return
    # An entry that was deleted or moved away is no longer among the contents, so only their number shows it.
    copied_count = draft.file_count + len(draft.folder_ids)
    if _has_changed_contents(source_id, request.requested_at) or _count_contents(source_id) != copied_count:
        raise CopyInterrupted(name=request.source.name)


def discard(top_id: str) -> None:
    """Delete an unfinished copy and refund its quota. This does nothing if the copy has been attached."""
    top = Entry.get_or_none(Entry.entry_id == top_id)
    if top is not None:
        tree.lock([top.account_id])
    if top is not None and queue.get_state(jobs.COPY, top_id) is not None:
        # If the account was removed, its counters have already been reset.
        is_removed = not Account.get_by_id(top.account_id).root_id
        entry_updates.apply([DetachFolders([top_id]) if is_removed else DropEntries(top.account_id, [top_id])])
        quota.end_overdraft(top.account_id)
    queue.remove(jobs.COPY, top_id)


def _check_not_discarded(draft: Draft) -> None:
    if queue.get_state(jobs.COPY, draft.top_id) is None:
        raise CopyInterrupted(name=draft.request.source.name)


def _choose_twins(draft: Draft, originals: Sequence[Original]) -> tuple[list[EntryClone], StepResult]:
    """Choose the IDs, parent and wrapped data key for each copy. Raises: CopyInterrupted.

    An original that was permanently deleted after the listing is skipped, because the sweep may already have removed
    its chunks. If any other original can't be copied as listed, this fails rather than silently making an incomplete
    copy.
    """
    source = draft.request.source
    kept = _find_remaining_entries(originals)
    version_ids = [original.version_id for original in originals if original.version_id]
    keys = {(entry_id, version_id): key for entry_id, version_id, key in _list_wrapped_keys(version_ids)}
    rewrapper = Rewrapper(source.owner_id, draft.request.target.owner_id)
    new_folder_ids: dict[str, str] = {}
    folder_ids: Mapping[str, str] = ChainMap(new_folder_ids, draft.folder_ids, {source.entry_id: draft.top_id})
    prefix = new_id_prefix()
    clones = []
    size_bytes = 0
    for original, entry_id in zip(originals, new_nearby_ids(prefix, len(originals)), strict=True):
        if original.entry_id not in kept:
            continue
        key = keys.get((original.entry_id, original.version_id)) if original.version_id else ""
        if key is None or original.parent_id not in folder_ids:
            raise CopyInterrupted(name=source.name)
        clone = EntryClone(
            entry_id=entry_id,
            like_version_id=original.version_id,
            version_id=new_id(prefix) if original.version_id else None,
            wrapped_key=rewrapper.rewrap(key),
            like_id=original.entry_id,
            parent_id=folder_ids[original.parent_id],
            backup_folder_id=tree.get_backup_folder_id(draft.request.principal, draft.request.target.owner_id),
        )
        if kept[original.entry_id].name != original.name:
            clone = replace(clone, **name_columns(original.name))
        clones.append(clone)
        size_bytes += original.size_bytes
        if original.version_id is None:
            new_folder_ids[original.entry_id] = clone.entry_id
    copy_ids = {clone.like_id: clone.entry_id for clone in clones if clone.like_id}
    return clones, StepResult(len(clones) - len(new_folder_ids), size_bytes, new_folder_ids, copy_ids)


def _find_remaining_entries(originals: Sequence[Original]) -> dict[str, _PresentEntry]:
    """Return the current state of the originals that are still live or in the trash, keyed by ID."""
    is_folder_kept = cache(tree.is_retained)
    return {
        entry.entry_id: entry
        for entry in _list_present_entries([original.entry_id for original in originals])
        if (is_folder_kept(entry.parent_id) if entry.parent_id else entry.purged_at is None)
    }


@prepared.rows(_PresentEntry)
def _list_present_entries(ids: Sequence[str]) -> ModelSelect[Entry]:
    return Entry.select(Entry.entry_id, Entry.parent, Entry.name, Entry.purged_at).where(Entry.entry_id.in_(ids))


@prepared.rows(tuple[str, str, str])
def _list_wrapped_keys(ids: Sequence[str]) -> ModelSelect[Version]:
    return Version.select(Version.entry, Version.version_id, Version.wrapped_key).where(Version.version_id.in_(ids))


@prepared.exists
def _has_changed_contents(folder_id: str, moment: int) -> ModelSelect[Entry]:
    contents = tree.subtree_cte(Entry.parent == folder_id)
    return tree.select_entries(contents, Entry.entry_id).where(undo_log.is_changed_since(moment)).limit(1)


@prepared.number
def _count_contents(folder_id: str) -> ModelSelect[Entry]:
    return tree.select_entries(tree.subtree_cte(Entry.parent == folder_id), fn.COUNT(Entry.entry_id))
