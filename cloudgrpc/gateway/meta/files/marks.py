"""Find the marks that show in a list how each entry is shared. They never say with whom, or by which link."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from peewee import SQL, SelectBase

from cloudgrpc.core.files.link_policy import INVITATION_PERMISSIONS
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.files import audiences
from cloudgrpc.gateway.meta.links.models import AlbumMember, Link
from cloudgrpc.gateway.meta.sharing.models import Share, is_unexpired
from cloudgrpc.gateway.meta.teams import link_creators

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.gateway.meta.files.ancestry import Ancestry

PUBLIC = "public"
# Every other kind of access is a public link.
_OWNER_ONLY_MARKS = {"drop": "file_request", "share": "members", **dict.fromkeys(INVITATION_PERMISSIONS, "members")}


@dataclass(frozen=True)
class SharingMarks:
    by_id: dict[str, set[str]] = field(default_factory=dict)
    # The entries that have a share or link of their own. Empty unless the owner is asking.
    shared_ids: set[str] = field(default_factory=set)


def find(entry_ids: Sequence[str], *, is_own: bool) -> SharingMarks:
    """Return the entries' marks. A suspended link makes nothing public, but one that has reached a limit does."""
    marks = SharingMarks()
    found = _select_access(now(), entry_ids)
    team_link_ids = sorted({link_id for _, _, link_id, creator_share_id, _ in found if creator_share_id})
    orphaned_ids = link_creators.filter_orphaned(team_link_ids) if team_link_ids else set()
    for entry_id, access, link_id, _, is_suspended in found:
        mark = _OWNER_ONLY_MARKS.get(access, PUBLIC)
        is_working = not is_suspended and link_id not in orphaned_ids
        if is_working if mark == PUBLIC else is_own:
            marks.by_id.setdefault(entry_id, set()).add(mark)
        if is_own and access != "album":
            marks.shared_ids.add(entry_id)
    return marks


def filter_public(entry_ids: Sequence[str], ancestry: Ancestry) -> set[str]:
    """Return the entries that are public, themselves or through a folder above."""
    ancestry.load(entry_ids)
    chains = {entry_id: ancestry.list_ids_to_root(entry_id) for entry_id in entry_ids}
    linked = find(sorted({entry_id for chain in chains.values() for entry_id in chain}), is_own=False).by_id
    return {entry_id for entry_id, chain in chains.items() if not linked.keys().isdisjoint(chain)}


@prepared.rows(tuple[str, str, str, str, bool])
def _select_access(moment: int, ids: Sequence[str]) -> SelectBase:
    """Select each entry with its kind of access and, for a link, its ID, creator's share and suspension."""
    is_direct = Link.entry.in_(ids) & Link.album.is_null()
    link_columns = (Link.link_id, Link.creator_share_id, Link.is_suspended)
    links = Link.select(Link.entry, Link.access, *link_columns).where(is_direct, is_unexpired(Link.until_at, moment))
    shares = Share.select(Share.entry, SQL("'share'"), SQL("''"), SQL("''"), Share.is_suspended)
    shares = shares.where(Share.entry.in_(ids), audiences.share_has_audience(moment))
    albums = AlbumMember.select(AlbumMember.entry, SQL("'album'"), *link_columns)
    albums = albums.join(Link, on=(Link.album == AlbumMember.album))
    return links + shares + albums.where(AlbumMember.entry.in_(ids), audiences.link_has_audience(moment))
