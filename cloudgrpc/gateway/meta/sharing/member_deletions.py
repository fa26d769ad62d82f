"""Measure what a member's device has deleted from each folder that is shared with them.

A shared folder can be a small part of its owner's drive, and still be emptied completely.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass
from typing import TYPE_CHECKING

from peewee import JOIN, ModelSelect, fn

from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.files import moved_originals, tree
from cloudgrpc.gateway.meta.files.models import Entry, Version
from cloudgrpc.gateway.meta.sharing.models import Share

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence


@dataclass(frozen=True, slots=True)
class FolderCount:
    """The number and total size of a trashed folder's entries, including the folder itself."""

    # The folder's `Entry.stamp`. The count is valid until that changes.
    stamp: int
    entry_count: int
    size_bytes: int


@dataclass(frozen=True)
class SharedFolderLoss:
    """The number and total size of the entries that were deleted anywhere in a shared folder."""

    folder_id: str
    entry_count: int
    size_bytes: int


@dataclass(frozen=True)
class _Deletion:
    """A trashed folder, or all the files that were trashed from one folder."""

    origin_id: str
    entry_count: int
    size_bytes: prepared.Sum


def list_losses(
    owner_id: str, device_id: str, since_at: int, trashed_folders: Mapping[str, FolderCount], limit: int
) -> list[SharedFolderLoss]:
    """Return each shared folder's loss, largest first. The list is empty for the owner's own device.

    Only the first `limit` groups of files and `limit` trashed folders are counted.
    """
    member_id = _find_member_id(owner_id, device_id, since_at)
    if not member_id:
        return []
    deletions = list(_list_file_deletions(owner_id, device_id, since_at, limit))
    for folder_id, origin_id in _list_folder_origins(owner_id, device_id, since_at, limit):
        contents = trashed_folders[folder_id]
        deletions.append(_Deletion(origin_id, contents.entry_count, contents.size_bytes))

    shared_ids = set(_list_shared_ids(owner_id, member_id))
    parent_ids = _load_former_parents(deletion.origin_id for deletion in deletions)
    counts: Counter[str] = Counter()
    sizes: Counter[str] = Counter()
    for deletion in deletions:
        for folder_id in shared_ids & _collect_ancestors(deletion.origin_id, parent_ids):
            counts[folder_id] += deletion.entry_count
            sizes[folder_id] += int(deletion.size_bytes or 0)
    return [SharedFolderLoss(folder_id, count, sizes[folder_id]) for folder_id, count in counts.most_common()]


def _load_former_parents(folder_ids: Iterable[str]) -> dict[str, str | None]:
    """Return the parent of each of these folders and their ancestors, or the folder that it was deleted from.

    rclone deletes the files in a folder first, and then the folder itself.
    """
    parent_ids: dict[str, str | None] = {}
    missing = set(folder_ids)
    while missing:
        found = dict(_select_former_parents(sorted(missing)))
        parent_ids |= {folder_id: found.get(folder_id) for folder_id in missing}
        missing = {parent_id for parent_id in found.values() if parent_id} - parent_ids.keys()
    return parent_ids


def _collect_ancestors(folder_id: str | None, parent_ids: Mapping[str, str | None]) -> set[str]:
    """Return a folder's ID and those of its ancestors."""
    ancestor_ids = set()
    while folder_id and folder_id not in ancestor_ids:
        ancestor_ids.add(folder_id)
        folder_id = parent_ids[folder_id]
    return ancestor_ids


def is_large_for_folder(loss: SharedFolderLoss, fraction: float) -> bool:
    """Return whether a loss is at least this fraction of the entries or bytes that its folder had."""
    remaining_bytes = Entry.get_by_id(loss.folder_id).total_bytes
    if loss.size_bytes > (loss.size_bytes + remaining_bytes) * fraction:
        return True
    max_remaining = int(loss.entry_count * (1 / fraction - 1))
    return not tree.has_more_descendants_than([loss.folder_id], max_remaining)


@prepared.row(str)
def _find_member_id(owner_id: str, device_id: str, since_at: int) -> ModelSelect[Entry]:
    """Return the account that the device belongs to, or "" if that is the owner."""
    return Entry.select(Entry.deleted_by).where(moved_originals.is_trashed_by(owner_id, device_id, since_at)).limit(1)


@prepared.rows(_Deletion)
def _list_file_deletions(owner_id: str, device_id: str, since_at: int, limit: int) -> ModelSelect[Entry]:
    count = fn.COUNT(Entry.entry_id)
    query = Entry.select(
        Entry.trashed_from_id.alias("origin_id"),
        count.alias("entry_count"),
        fn.SUM(Version.size_bytes).alias("size_bytes"),
    )
    query = query.join(Version, JOIN.LEFT_OUTER, on=(Version.version_id == Entry.version_id))
    query = query.where(moved_originals.is_trashed_by(owner_id, device_id, since_at), Entry.kind != "folder")
    return query.group_by(Entry.trashed_from_id).order_by(count.desc()).limit(limit)


@prepared.rows(tuple[str, str])
def _list_folder_origins(owner_id: str, device_id: str, since_at: int, limit: int) -> ModelSelect[Entry]:
    query = Entry.select(Entry.entry_id, Entry.trashed_from_id)
    return query.where(moved_originals.is_trashed_by(owner_id, device_id, since_at), Entry.kind == "folder").limit(
        limit
    )


@prepared.rows(str)
def _list_shared_ids(owner_id: str, member_id: str) -> ModelSelect[Share]:
    email = Account.select(Account.email).where(Account.account_id == member_id)
    return Share.select(Share.entry).where(Share.account == owner_id, Share.email.in_(email))


@prepared.rows(tuple[str, str | None])
def _select_former_parents(ids: Sequence[str]) -> ModelSelect[Entry]:
    return Entry.select(Entry.entry_id, fn.COALESCE(Entry.parent, Entry.trashed_from_id)).where(Entry.entry_id.in_(ids))
