"""Find who else can open an entry, and since when, so that restoring old data doesn't reveal anything new to them.

An audience is the group of people who have one share, one link or one album link. It has access to an entry and
everything inside it. Suspended shares and links count, because an admin can resume them. Access keys don't count,
because they belong to the owner.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from peewee import SQL, Case, fn

from cloudgrpc.meta import prepared
from cloudgrpc.meta.db import now
from cloudgrpc.meta.files import former_states
from cloudgrpc.meta.links.models import AlbumMember, Link
from cloudgrpc.meta.sharing.models import Share

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence

_NO_ROW = SQL("1 = 0")


def of_drive(account_id: str) -> dict[str, int]:
    """Map each entry in a drive that has audiences to the time when its newest audience gained access."""
    return _newest(_in_drive(account_id, now()))


def of_entries(entry_ids: Sequence[str]) -> dict[str, int]:
    """Return the audiences of the given entries (usually one path), in the same form as `of_drive`."""
    return _newest(_at_entries(entry_ids, now()))


def shared_among(entry_ids: Sequence[str]) -> set[str]:
    """Return the IDs of the given entries that are shared directly."""
    return {entry_id for entry_id, _ in _shares_at_entries(entry_ids, now())}


def linked_among(entry_ids: Sequence[str]) -> set[str]:
    """Return the IDs of the given entries that have their own link, or are in an album that has a link."""
    return {entry_id for entry_id, _ in _links_at_entries(entry_ids, now())}


def is_any_newer(audiences: Mapping[str, int], entry_id: str, moment: int) -> bool:
    """Return whether any of the audiences didn't yet have access to a file or folder at the given time.

    An audience is newer if it was added after that time, or if the entry has since been moved into its folder.
    """
    if not audiences:
        return False
    if max(audiences.values()) > moment:
        return True
    return not former_states.way_at(entry_id, moment).issuperset(audiences)


def albums_linked_since(account_id: str, moment: int) -> set[str]:
    """Return the IDs of a drive's albums that have a link that didn't yet give access at the given time."""
    return set(_albums_linked_since(account_id, moment, now()))


def last_added_at(account_id: str) -> tuple[int, int]:
    """Return when a drive's newest share and newest link were created.

    Unlike `of_drive`, this is always cheap.
    """
    return _last_share_at(account_id), _last_link_at(account_id)


def _newest(audiences: Iterable[tuple[str, int]]) -> dict[str, int]:
    found: dict[str, int] = {}
    for entry_id, since_at in audiences:
        found[entry_id] = max(since_at, found.get(entry_id, 0))
    return found


def _later(one: Any, other: Any) -> Any:
    return Case(None, [(one > other, one)], other)


def _is_link_open(moment: int) -> Any:
    return (Link.access != "drop") & (Link.until_at.is_null() | (Link.until_at > moment))


def _audiences(moment: int, *, shares: Any, links: Any, album_members: Any) -> Any:
    """Return a query for the entry and start time of each audience that meets the condition for its kind."""
    is_share_open = Share.until_at.is_null() | (Share.until_at > moment)
    is_link_open = _is_link_open(moment)
    link_since_at = _later(Link.created_at, Link.reopened_at)
    of_shares = Share.select(Share.entry, Share.created_at).where(shares, is_share_open)
    of_links = Link.select(Link.entry, link_since_at).where(links, is_link_open, Link.album.is_null())
    of_albums = (
        AlbumMember.select(AlbumMember.entry, _later(link_since_at, AlbumMember.added_at))
        .join(Link, on=(Link.album == AlbumMember.album))
        .where(album_members, is_link_open)
    )
    return of_shares.union_all(of_links).union_all(of_albums)


@prepared.rows(tuple[str, int])
def _in_drive(account_id: str, moment: int) -> Any:
    is_own_link = Link.account == account_id
    return _audiences(moment, shares=Share.account == account_id, links=is_own_link, album_members=is_own_link)


@prepared.rows(tuple[str, int])
def _at_entries(ids: Sequence[str], moment: int) -> Any:
    return _audiences(
        moment, shares=Share.entry.in_(ids), links=Link.entry.in_(ids), album_members=AlbumMember.entry.in_(ids)
    )


@prepared.rows(tuple[str, int])
def _shares_at_entries(ids: Sequence[str], moment: int) -> Any:
    return _audiences(moment, shares=Share.entry.in_(ids), links=_NO_ROW, album_members=_NO_ROW)


@prepared.rows(tuple[str, int])
def _links_at_entries(ids: Sequence[str], moment: int) -> Any:
    return _audiences(moment, shares=_NO_ROW, links=Link.entry.in_(ids), album_members=AlbumMember.entry.in_(ids))


@prepared.rows(str)
def _albums_linked_since(account_id: str, since_at: int, moment: int) -> Any:
    is_newer = _later(Link.created_at, Link.reopened_at) > since_at
    is_album_link = (Link.account == account_id) & Link.album.is_null(False)
    return Link.select(Link.album).where(is_album_link, _is_link_open(moment), is_newer)


@prepared.number
def _last_share_at(account_id: str) -> Any:
    return Share.select(fn.MAX(Share.created_at)).where(Share.account == account_id)


@prepared.number
def _last_link_at(account_id: str) -> Any:
    return Link.select(fn.MAX(Link.created_at)).where(Link.account == account_id)
