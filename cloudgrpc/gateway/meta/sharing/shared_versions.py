"""Hide file versions from share members if those versions were replaced before the file was shared with them.

An owner might remove something from a document and then share it, and the previous versions must not reveal what was
removed.

For a given share, a file counts as shared from the later of two times: when the share was created, and when the file
(or a folder containing it) was moved into the shared entry. `Entry.entered_at` records the second time.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from peewee import Case, ModelSelect

from cloudgrpc.core.files.retention import find_first_current_since
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.files import tree
from cloudgrpc.gateway.meta.files.models import Entry, Version
from cloudgrpc.gateway.meta.sharing.models import Share, is_unexpired

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.gateway.meta.files.tree import AccessibleEntry, Principal


def get_first_visible_number(principal: Principal, file: AccessibleEntry) -> int:
    """Return the lowest version number that the person can see, or 0 for the owner, who can see them all."""
    if file.is_own:
        return 0
    current_time = now()
    # The entry IDs from the root of the owner's drive down to the file.
    path_ids = file.path_ids
    entered_at = dict(_select_entry_times(path_ids))

    # The person may have several shares along this path. Use the one that has included the file the longest.
    shared_since = []
    for shared_id, shared_at in _list_share_start_times(principal.email, current_time, path_ids):
        ids_below_share = path_ids[path_ids.index(shared_id) + 1 :]
        moves_into_share = [entered_at.get(entry_id, 0) for entry_id in ids_below_share]
        shared_since.append(max([shared_at, *moves_into_share]))
    return find_first_current_since(_list_versions(file.entry_id), min(shared_since, default=current_time))


def record_move(entry_id: str, from_id: str | None, destination: AccessibleEntry) -> None:
    """Update `Entry.entered_at` when an entry moves from folder `from_id` into a `destination` within a share.

    Members of the enclosing shares can't see versions that were replaced before that time.
    """
    if from_id == destination.entry_id:
        return
    shared_above_target = _list_shared_ids(destination.path_ids)
    if not shared_above_target:
        return
    old_path_ids = [folder_id for folder_id, _ in tree.get_path_entries(from_id or "")]
    if set(shared_above_target) <= set(old_path_ids):
        # The same members already had access, so the move hides nothing new. It mustn't reveal anything either, so the
        # entry inherits the latest timestamp of the folders it's leaving.
        entered_at = max(timestamp for _, timestamp in _select_entry_times([entry_id, *old_path_ids]))
    else:
        entered_at = now()
    prepared.update_row(Entry.entry_id, entry_id, entered_at=entered_at)


def has_entered_since(file_id: str, moment: int) -> bool:
    """Return whether a file, or a folder containing it, has been moved into a share since the given time."""
    path_ids = [entry_id for entry_id, _ in tree.get_path_entries(file_id)]
    return any(entered_at >= moment for _, entered_at in _select_entry_times(path_ids))


def hide_previous(file_id: str) -> None:
    """Hide a file's previous versions from all share members."""
    current_time = now()
    prepared.update_row(Entry.entry_id, file_id, entered_at=current_time)

    # `entered_at` only affects shares of the file's ancestor folders, not shares of the file itself.
    if _list_shared_ids([file_id]):
        Share.update(versions_since_at=current_time).where(Share.entry == file_id).execute()


@prepared.rows(tuple[str, int])
def _select_entry_times(ids: Sequence[str]) -> ModelSelect[Entry]:
    return Entry.select(Entry.entry_id, Entry.entered_at).where(Entry.entry_id.in_(ids))


@prepared.rows(tuple[str, int])
def _list_share_start_times(email: str, moment: int, ids: Sequence[str]) -> ModelSelect[Share]:
    """Select the entries in `ids` that are shared with `email`, each with the time its share counts from."""
    is_active = ~Share.is_suspended & is_unexpired(Share.until_at, moment)
    since_at = Case(None, [(Share.versions_since_at > Share.created_at, Share.versions_since_at)], Share.created_at)
    return Share.select(Share.entry, since_at).where(Share.entry.in_(ids), Share.email == email, is_active)


@prepared.rows(str)
def _list_shared_ids(ids: Sequence[str]) -> ModelSelect[Share]:
    """Select the entries in `ids` that are shared with anyone."""
    return Share.select(Share.entry).where(Share.entry.in_(ids)).distinct()


@prepared.rows(tuple[int, int])
def _list_versions(file_id: str) -> ModelSelect[Version]:
    return Version.select(Version.number, Version.created_at).where(Version.entry == file_id)
