"""Find who else can open an entry, and since when, so that restoring old data doesn't reveal anything new to them.

An audience is the group of people who have one share, one link or one album link. It has access to an entry and
everything inside it. Suspended shares and links count, because an admin can resume them. Access keys don't count,
because they belong to the owner.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from peewee import SQL, Case, ColumnBase, Expression, ModelSelect, SelectBase, fn

from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.files import undo_log
from cloudgrpc.gateway.meta.links.models import AlbumMember, Link
from cloudgrpc.gateway.meta.sharing.models import Share, is_unexpired

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence

_NO_ROW = SQL("1 = 0")


def find_for_drive(account_id: str) -> dict[str, int]:
    """Map each entry in a drive that has audiences to the time when its newest audience gained access."""
    return _find_newest_per_entry(_select_for_drive(account_id, now()))


def find_for_entries(entry_ids: Sequence[str]) -> dict[str, int]:
    """Return the audiences of the given entries (usually one path), in the same form as `find_for_drive`."""
    return _find_newest_per_entry(_select_for_entries(entry_ids, now()))


def filter_shared(entry_ids: Sequence[str]) -> set[str]:
    """Return the IDs of the given entries that are shared directly."""
    return {entry_id for entry_id, _ in _select_shares(entry_ids, now())}


def filter_linked(entry_ids: Sequence[str]) -> set[str]:
    """Return the IDs of the given entries that have their own link, or are in an album that has a link."""
    return {entry_id for entry_id, _ in _select_links(entry_ids, now())}


def is_any_newer(audiences: Mapping[str, int], entry_id: str, moment: int) -> bool:
    """Return whether any of the audiences didn't yet have access to a file or folder at the given time.

    An audience is newer if it was added after that time, or if the entry has since been moved into its folder.
    """
    if not audiences:
        return False
    if max(audiences.values()) > moment:
        return True
    return not undo_log.find_path_ids_at(entry_id, moment).issuperset(audiences)


def find_albums_linked_since(account_id: str, moment: int) -> set[str]:
    """Return the IDs of a drive's albums that have a link that didn't yet give access at the given time."""
    return set(_list_albums_linked_since(account_id, moment, now()))


def get_last_added_at(account_id: str) -> tuple[int, int]:
    """Return when a drive's newest share and newest link were created.

    Unlike `find_for_drive`, this is always cheap.
    """
    return _get_last_share_at(account_id), _get_last_link_at(account_id)


def share_has_audience(moment: int) -> Expression:
    return is_unexpired(Share.until_at, moment)


def link_has_audience(moment: int) -> Expression:
    return (Link.access != "drop") & is_unexpired(Link.until_at, moment)


def _find_newest_per_entry(audiences: Iterable[tuple[str, int]]) -> dict[str, int]:
    newest: dict[str, int] = {}
    for entry_id, since_at in audiences:
        newest[entry_id] = max(since_at, newest.get(entry_id, 0))
    return newest


def _later(first: Any, second: Any) -> ColumnBase:
    return Case(None, [(first > second, first)], second)


def _audiences_query(moment: int, *, shares: Any, links: Any, album_members: Any) -> SelectBase:
    """Return a query for the entry and start time of each audience that meets the condition for its kind."""
    is_link_active = link_has_audience(moment)
    link_since_at = _later(Link.created_at, Link.reopened_at)
    share_query = Share.select(Share.entry, Share.created_at).where(shares, share_has_audience(moment))
    link_query = Link.select(Link.entry, link_since_at).where(links, is_link_active, Link.album.is_null())
    album_query = (
        AlbumMember.select(AlbumMember.entry, _later(link_since_at, AlbumMember.added_at))
        .join(Link, on=(Link.album == AlbumMember.album))
        .where(album_members, is_link_active)
    )
    return share_query.union_all(link_query).union_all(album_query)


@prepared.rows(tuple[str, int])
def _select_for_drive(account_id: str, moment: int) -> SelectBase:
    is_own_link = Link.account == account_id
    return _audiences_query(moment, shares=Share.account == account_id, links=is_own_link, album_members=is_own_link)


@prepared.rows(tuple[str, int])
def _select_for_entries(ids: Sequence[str], moment: int) -> SelectBase:
    return _audiences_query(
        moment, shares=Share.entry.in_(ids), links=Link.entry.in_(ids), album_members=AlbumMember.entry.in_(ids)
    )


@prepared.rows(tuple[str, int])
def _select_shares(ids: Sequence[str], moment: int) -> SelectBase:
    return _audiences_query(moment, shares=Share.entry.in_(ids), links=_NO_ROW, album_members=_NO_ROW)


@prepared.rows(tuple[str, int])
def _select_links(ids: Sequence[str], moment: int) -> SelectBase:
    return _audiences_query(moment, shares=_NO_ROW, links=Link.entry.in_(ids), album_members=AlbumMember.entry.in_(ids))


@prepared.rows(str)
def _list_albums_linked_since(account_id: str, since_at: int, moment: int) -> ModelSelect[Link]:
    is_newer = _later(Link.created_at, Link.reopened_at) > since_at
    is_album_link = (Link.account == account_id) & Link.album.is_null(False)
    return Link.select(Link.album).where(is_album_link, link_has_audience(moment), is_newer)


@prepared.number
def _get_last_share_at(account_id: str) -> ModelSelect[Share]:
    return Share.select(fn.MAX(Share.created_at)).where(Share.account == account_id)


@prepared.number
def _get_last_link_at(account_id: str) -> ModelSelect[Link]:
    return Link.select(fn.MAX(Link.created_at)).where(Link.account == account_id)
