"""Keep Managers only private: whatever arrives from the team folder loses its links, shares and keys.

They were given for the team's files, but would otherwise open everything that the managers add from then on. They're
only suspended, so a manager can turn each back on. File requests show nothing, and are spared. So are transfers, which
create new entries instead of moving any.
"""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from peewee import SQL, ModelSelect, ModelUpdate, SelectBase

from cloudgrpc.core.accounts.notifications import AccessSuspendedByMove, MovedOutOfManagersOnly, MovedToManagersOnly
from cloudgrpc.core.files.temporary_names import is_temporary
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts import notifications
from cloudgrpc.gateway.meta.accounts.models import AccessKey
from cloudgrpc.gateway.meta.backups import team_placements
from cloudgrpc.gateway.meta.files import ancestry, tree
from cloudgrpc.gateway.meta.files.models import Entry
from cloudgrpc.gateway.meta.links import albums
from cloudgrpc.gateway.meta.links.models import Album, AlbumMember, Link
from cloudgrpc.gateway.meta.sharing import typed_addresses
from cloudgrpc.gateway.meta.sharing.models import Share
from cloudgrpc.gateway.meta.teams import roles

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from cloudgrpc.gateway.meta.files.tree import AccessibleEntry, Principal

# The most names of one kind in a notification.
MAX_NAMED = 10


@dataclass(frozen=True)
class _Access:
    """One way to open an entry without being a member of the team."""

    # "link", "share", "key" or "selection".
    kind: str
    # The ID of the link, share, key or selection.
    access_id: str
    entry_id: str
    # What the managers know it by: the entry's name, the person's address or the key's name.
    name: str
    # Whether an earlier move has suspended it.
    is_suspended: bool


def record_move(entry_id: str, destination: AccessibleEntry) -> None:
    """Handle an entry that is about to move, or be restored, to a different folder from the one it was in.

    The drive must be locked. If the former folder can no longer be traced, the entry counts as the team folder's.
    """
    if not destination.is_team_owned or destination.depth == 0:
        return
    team_placements.record(entry_id, destination)
    if roles.is_in_managers_folder(destination) and not contains(destination.path_ids[0], entry_id):
        _suspend_access(entry_id, destination)


def contains(managers_folder_id: str, entry_id: str) -> bool:
    """Return whether an entry is in Managers only, or was deleted from there."""
    return managers_folder_id in ancestry.trace_paths([entry_id])[entry_id]


def is_crossed(entry: AccessibleEntry, destination: AccessibleEntry) -> bool:
    """Return whether a move takes an entry from the team folder to Managers only, or the other way."""
    if not entry.is_team_owned or entry.owner_id != destination.owner_id:
        return False
    return roles.is_in_managers_folder(entry) != roles.is_in_managers_folder(destination)


def notify_crossing(principal: Principal, moved: AccessibleEntry) -> None:
    """Tell the managers about a move that a sync app made. It couldn't ask, and a drag is easily made by mistake."""
    if not is_temporary(moved.name):
        kind = MovedToManagersOnly if roles.is_in_managers_folder(moved) else MovedOutOfManagersOnly
        notifications.add(moved.owner_email, kind(member=principal.email, path=moved.owner_path))


def is_opened(entry_ids: Sequence[str]) -> bool:
    """Return whether any of these entries is in a selection, or has a link, share or key that no move suspended."""
    return any(not access.is_suspended for access in _list_access_to(entry_ids))


def suspend(*, link_ids: Sequence[str], share_ids: Sequence[str], key_ids: Sequence[str]) -> None:
    """Suspend links, shares and keys until a manager turns them back on. Their drive must be locked."""
    for suspend_all, ids in ((_suspend_links, link_ids), (_suspend_shares, share_ids), (_suspend_keys, key_ids)):
        if ids:
            suspend_all(ids)


def _suspend_access(entry_id: str, destination: AccessibleEntry) -> None:
    (entry,) = tree.list_stored([entry_id])
    found = _find_in_folder(entry.account_id, entry_id) if entry.kind == "folder" else _list_access_to([entry_id])
    working = [access for access in found if not access.is_suspended]
    if not working:
        return
    # A manager's other shares give them nothing more, and end with their role.
    manager_emails = [manager.email for manager in roles.list_managers(destination.owner_email)]
    spared_ids = set(_list_share_ids(entry.account_id, manager_emails))
    by_kind = defaultdict[str, list[_Access]](list)
    for access in working:
        if access.access_id not in spared_ids:
            by_kind[access.kind].append(access)
    if not by_kind:
        return

    link_ids, share_ids, key_ids = ([each.access_id for each in by_kind[kind]] for kind in ("link", "share", "key"))
    suspend(link_ids=link_ids, share_ids=share_ids, key_ids=key_ids)
    selected = by_kind["selection"]
    for album_id in sorted({access.access_id for access in selected}):
        albums.remove_members(album_id, [access.entry_id for access in selected if access.access_id == album_id])
    notification = AccessSuspendedByMove(
        name=entry.name,
        links=_join_names(by_kind["link"]),
        people=_join_names(by_kind["share"]),
        keys=_join_names(by_kind["key"]),
        selected=_join_names(selected),
    )
    notifications.add(destination.owner_email, notification)


def _find_in_folder(team_id: str, folder_id: str) -> list[_Access]:
    """Return the access to a folder and its contents, including deleted ones, which could be restored into it.

    This walks up from the team's links, shares and keys, so it doesn't read the folder's contents.
    """
    everything = _list_access_in_drive(team_id)
    paths = ancestry.trace_paths(sorted({access.entry_id for access in everything}))
    return [access for access in everything if folder_id in paths[access.entry_id]]


def _join_names(found: Iterable[_Access]) -> str:
    names = sorted({access.name for access in found})
    rest = f" (+{len(names) - MAX_NAMED})" if len(names) > MAX_NAMED else ""
    return ", ".join(names[:MAX_NAMED]) + rest


def _select_access(*, links: Any, shares: Any, keys: Any, selections: Any) -> SelectBase:
    """Return a query for the `_Access` rows that meet the condition for their kind."""
    link_query = Link.select(SQL("'link'").alias("kind"), Link.link_id.alias("access_id"), Entry.entry_id, Entry.name)
    link_query = link_query.select_extend(Link.is_suspended_by_move.alias("is_suspended")).join(Entry)
    link_query = link_query.where(links, Link.album.is_null(), Link.access != "drop")
    address = typed_addresses.select_share_address()
    share_query = Share.select(SQL("'share'"), Share.share_id, Share.entry, address, Share.is_suspended_by_move)
    share_query = share_query.where(shares)
    key_query = AccessKey.select(SQL("'key'"), AccessKey.key_id, Entry.entry_id, AccessKey.name, AccessKey.is_suspended)
    key_query = key_query.join(Entry, on=(Entry.entry_id == AccessKey.folder_id)).where(keys)
    member_query = AlbumMember.select(SQL("'selection'"), AlbumMember.album, Entry.entry_id, Entry.name, SQL("FALSE"))
    member_query = member_query.join(Entry).join_from(AlbumMember, Album).where(selections)
    return link_query.union_all(share_query).union_all(key_query).union_all(member_query)


@prepared.rows(_Access)
def _list_access_to(ids: Sequence[str]) -> SelectBase:
    return _select_access(
        links=Link.entry.in_(ids),
        shares=Share.entry.in_(ids),
        keys=Entry.entry_id.in_(ids) & (AccessKey.account == Entry.account),
        selections=AlbumMember.entry.in_(ids),
    )


@prepared.rows(_Access)
def _list_access_in_drive(team_id: str) -> SelectBase:
    return _select_access(
        links=Link.account == team_id,
        shares=Share.account == team_id,
        keys=AccessKey.account == team_id,
        selections=Album.account == team_id,
    )


@prepared.rows(str)
def _list_share_ids(team_id: str, emails: Sequence[str]) -> ModelSelect[Share]:
    return Share.select(Share.share_id).where(Share.account == team_id, Share.email.in_(emails))


@prepared.change
def _suspend_links(ids: Sequence[str]) -> ModelUpdate:
    return Link.update(is_suspended=True, is_suspended_by_move=True).where(Link.link_id.in_(ids))


@prepared.change
def _suspend_shares(ids: Sequence[str]) -> ModelUpdate:
    return Share.update(is_suspended=True, is_suspended_by_move=True).where(Share.share_id.in_(ids))


@prepared.change
def _suspend_keys(ids: Sequence[str]) -> ModelUpdate:
    return AccessKey.update(is_suspended=True).where(AccessKey.key_id.in_(ids))
