"""Prevent a restore from republishing what an owner deleted, or moved out of a link, after the backup was made.

Deleting a file is the most common way to revoke access to it. The restore still brings the file back, because that may
be its purpose. So each withdrawal is recorded as a revocation, and replaying it suspends the link until the owner
resumes it.

Shares aren't suspended, because their members' sync apps would delete the folder, including the newer files that were
lost in the restore. A withdrawal from a share is still recorded, so that the replay can tell the owner what is shared
again.

The subject of such a revocation is the link or the shared entry. Its `entry_id` is the withdrawn entry, or `ANY_ENTRY`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from cloudgrpc.core.backups.revocations import RevocationKind
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.backups import revocations
from cloudgrpc.gateway.meta.files import tree
from cloudgrpc.gateway.meta.files.models import Entry
from cloudgrpc.gateway.meta.links.models import AlbumMember, Link
from cloudgrpc.gateway.meta.sharing.models import Share

if TYPE_CHECKING:
    from collections.abc import Sequence, Set

    from peewee import ModelSelect, SelectBase

    from cloudgrpc.gateway.meta.files.tree import AccessibleEntry

# Recorded in place of a non-empty folder's ID. A backup may lack the folder but still have its contents in the link or
# share, so the revocation must match any entry.
ANY_ENTRY = ""


def record_deletions(entries: Sequence[AccessibleEntry]) -> None:
    """Record that live entries are about to be deleted from all their links and shares. Their drive must be locked."""
    owner_id = entries[0].owner_id
    has_links, has_shares = _has_links(owner_id), _has_shares(owner_id)
    for entry in entries:
        if has_links:
            link_ids = _find_links_showing(entry.entry_id)
            if entry.is_folder:
                link_ids |= set(_list_links_inside(entry.entry_id))
            _record_revocations(RevocationKind.LINKED_FILE, link_ids, entry)
        if has_shares:
            shared_ids = set(_filter_shared(entry.path_ids))
            if entry.is_folder:
                shared_ids |= set(_list_shared_inside(entry.entry_id))
            _record_revocations(RevocationKind.SHARED_FILE, shared_ids, entry)


def record_move(entry: AccessibleEntry, target: AccessibleEntry) -> None:
    """Record which links and shares an entry is about to leave by moving into a folder or onto a file.

    The drive must be locked.
    """
    if entry.parent_id == target.entry_id:
        return
    if _has_links(entry.owner_id):
        remaining_ids = _find_links_showing(target.entry_id) | set(_list_links_to([entry.entry_id]))
        _record_revocations(RevocationKind.LINKED_FILE, _find_links_showing(entry.entry_id) - remaining_ids, entry)

    # `path_ids` runs from the drive's root down to the entry. The entry's own shares move with it.
    left_folder_ids = sorted(set(entry.path_ids) - {entry.entry_id, *target.path_ids})
    if left_folder_ids:
        _record_revocations(RevocationKind.SHARED_FILE, set(_filter_shared(left_folder_ids)), entry)


def record_transfer(link_id: str) -> None:
    """Record that a link now belongs to a folder's new owner, and points to new entries.

    A restore to before the transfer can't know which of them were deleted, so it suspends the link. That includes a
    file request, whose uploads would go to the former owner again.
    """
    revocations.record(RevocationKind.LINKED_FILE, link_id, ANY_ENTRY)


def find_link_to_suspend(link_id: str, entry_id: str) -> Link | None:
    """Return the link that an entry was withdrawn from, if it needs suspending after a restore.

    It does if it may expose the withdrawn entry and isn't suspended yet.
    """
    if entry_id != ANY_ENTRY and link_id not in _find_links_showing(entry_id):
        return None
    link: Link | None = Link.get_or_none(Link.link_id == link_id, ~Link.is_suspended, ~Link.is_taken_down)
    return link


def find_reshared_entry(shared_id: str, entry_id: str) -> Entry | None:
    """Return a withdrawn entry, if a restored share exposes it again.

    For `ANY_ENTRY`, return the shared entry itself.
    """
    if entry_id == ANY_ENTRY:
        entry_id = shared_id
    if not _filter_shared([shared_id]) or not tree.is_ancestor_or_self(shared_id, entry_id):
        return None
    entry: Entry = Entry.get_by_id(entry_id)
    return entry if tree.is_ancestor_or_self(entry.account.root_id, entry_id) else None


def _record_revocations(kind: RevocationKind, audience_ids: Set[str], entry: AccessibleEntry) -> None:
    """Record a revocation for each audience (a link or a shared entry) that the entry leaves."""
    if not audience_ids:
        return
    has_contents = entry.is_folder and _has_children(entry.entry_id)
    entry_id = ANY_ENTRY if has_contents else entry.entry_id
    for audience_id in sorted(audience_ids):
        revocations.record(kind, audience_id, entry_id)


def _find_links_showing(entry_id: str) -> set[str]:
    path_ids = [path_id for path_id, _ in tree.get_path_entries(entry_id)]
    return set(_list_links_to(path_ids)) if path_ids else set()


def _select_links_to(entry_ids: Any) -> SelectBase:
    """Return a query for the links that show these entries, directly or as members of an album."""
    shows_files = Link.access != "drop"
    direct = Link.select(Link.link_id).where(Link.entry.in_(entry_ids), Link.album.is_null(), shows_files)
    album_links = Link.select(Link.link_id).join(AlbumMember, on=(AlbumMember.album == Link.album))
    return direct.union_all(album_links.where(AlbumMember.entry.in_(entry_ids), shows_files))


@prepared.rows(str)
def _list_links_to(entry_ids: Sequence[str]) -> SelectBase:
    return _select_links_to(entry_ids)


@prepared.rows(str)
def _list_links_inside(folder_id: str) -> SelectBase:
    folders = tree.subfolders_cte(Entry.entry_id == folder_id)
    return _select_links_to(tree.select_entries(folders, Entry.entry_id, by=Entry.parent))


@prepared.rows(str)
def _filter_shared(entry_ids: Sequence[str]) -> ModelSelect[Share]:
    return Share.select(Share.entry).where(Share.entry.in_(entry_ids))


@prepared.rows(str)
def _list_shared_inside(folder_id: str) -> ModelSelect[Share]:
    folders = tree.subfolders_cte(Entry.entry_id == folder_id)
    return Share.select(Share.entry).where(
        Share.entry.in_(tree.select_entries(folders, Entry.entry_id, by=Entry.parent))
    )


@prepared.exists
def _has_shares(account_id: str) -> ModelSelect[Share]:
    return Share.select(Share.share_id).where(Share.account == account_id)


@prepared.exists
def _has_links(account_id: str) -> ModelSelect[Link]:
    return Link.select(Link.link_id).where(Link.account == account_id)


@prepared.exists
def _has_children(folder_id: str) -> ModelSelect[Entry]:
    return Entry.select(Entry.entry_id).where(Entry.parent == folder_id)
