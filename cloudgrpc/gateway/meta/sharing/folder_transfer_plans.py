"""Decide which access carries over when a folder changes owner, and which ends.

`make_plan` is the only place that decides this. The previews show its result, and the transfer applies it.
"""

from __future__ import annotations

import math
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from cloudgrpc.core.sharing.audience import PEOPLE, GrantKind
from cloudgrpc.errors import TooManyGrantsToTransfer
from cloudgrpc.gateway.meta.accounts.models import AccessKey
from cloudgrpc.gateway.meta.db import now, rows
from cloudgrpc.gateway.meta.files import audiences, change_tokens, tree
from cloudgrpc.gateway.meta.files.ancestry import Ancestry
from cloudgrpc.gateway.meta.files.models import Entry
from cloudgrpc.gateway.meta.links.links import get_terms
from cloudgrpc.gateway.meta.links.models import Album, AlbumMember, Link
from cloudgrpc.gateway.meta.sharing import contacts, readers
from cloudgrpc.gateway.meta.sharing.models import Share

if TYPE_CHECKING:
    from collections.abc import Iterable

    from cloudgrpc.core.sharing.audience import Grant
    from cloudgrpc.gateway.meta.files.tree import AccessibleEntry
    from cloudgrpc.gateway.meta.sharing.folder_offers import ProposedTransfer

# The most shares and links in one folder transfer. They all change owner in its last transaction, where a share
# changes about 15 rows.
MAX_GRANTS = 1000


@dataclass
class FolderTransferPlan:
    """What a transfer does to each way of reaching the folder. Each share and link comes with its `entry`."""

    proposal: ProposedTransfer

    # These get the new owner, and keep their IDs and terms.
    kept_shares: list[Share] = field(default_factory=list)
    kept_links: list[Link] = field(default_factory=list)

    # The recipient's own shares, which they no longer need.
    recipient_shares: list[Share] = field(default_factory=list)
    # The shares of people whom the recipient has blocked.
    blocked_shares: list[Share] = field(default_factory=list)
    # The former owner knows these URLs, so they could use them to return after being removed.
    invitation_links: list[Link] = field(default_factory=list)
    # Those of them that still work. The new owner gets a link with a new URL for each.
    replaced_links: list[Link] = field(default_factory=list)
    # The owner's access keys that are restricted to the folder or to one inside it.
    access_keys: list[AccessKey] = field(default_factory=list)

    # These remain with the former owner, and lose the folder: the shares and links of the folders above it, album
    # links, and the albums themselves.
    left_grants: list[Grant] = field(default_factory=list)
    left_albums: list[Album] = field(default_factory=list)
    # The best share of each person who only has access through a folder above. The recipient may choose to copy these.
    parent_shares: list[Share] = field(default_factory=list)
    # The file requests that were made for the folder or one inside it, but are elsewhere so that they stay private.
    outside_requests: list[Link] = field(default_factory=list)
    # The folder, and those inside it, that directly contain a member of one of the owner's albums or selections.
    album_parent_ids: list[str] = field(default_factory=list)

    # The path of each entry that has a share, link or key. It starts with the folder's own name.
    paths: dict[str, str] = field(default_factory=dict)

    @property
    def change_token(self) -> str:
        """A digest of the size and access that a preview shows. It's the same for the owner and the recipient."""
        # The owner must not learn from the token whom the recipient has blocked.
        shares = sorted(
            (share.share_id, share.email, share.permission, share.until_at or 0, bool(share.is_suspended))
            for share in [*self.kept_shares, *self.blocked_shares, *self.parent_shares]
        )
        links = [
            (link.link_id, get_terms(link), bool(link.is_suspended), bool(link.is_taken_down))
            for link in [*self.kept_links, *self.invitation_links]
        ]
        return change_tokens.hash_state(
            (self.proposal.folder.entry_id, self.proposal.recipient.account_id, self.proposal.size_bytes),
            shares,
            links,
            sorted(self.paths.items()),
            sorted({grant.reader for grant in self.left_grants}),
            [album.album_id for album in self.left_albums],
            [key.key_id for key in self.access_keys],
        )

    def list_addable_shares(self) -> list[Share]:
        """Return the `parent_shares` of the people whom the recipient hasn't blocked."""
        blocked_emails = contacts.map_blocked(self.proposal.recipient.email)
        return [share for share in self.parent_shares if share.email not in blocked_emails]


def make_plan(proposal: ProposedTransfer) -> FolderTransferPlan:
    """Sort the folder's access into what carries over and what ends. Raises: TooManyGrantsToTransfer.

    Shares and links of items in the trash stay with the former owner, like the items themselves. Expired links carry
    over, because they can be extended.
    """
    folder = proposal.folder
    owner_id = folder.owner_id
    contents = _FolderContents(folder)
    plan = FolderTransferPlan(proposal)

    share_query = Share.select(Share, Entry).join(Entry).where(Share.account == owner_id)
    all_shares = list(share_query.where(audiences.share_has_audience(now())).order_by(Share.created_at, Share.share_id))
    link_query = Link.select(Link, Entry).join(Entry).where(Link.account == owner_id, Link.album.is_null())
    all_links = list(link_query.order_by(Link.created_at, Link.link_id))
    plan.paths = contents.find_paths({share.entry_id for share in all_shares} | {link.entry_id for link in all_links})
    shares = [share for share in all_shares if share.entry_id in plan.paths]
    links = [link for link in all_links if link.entry_id in plan.paths]
    if len(shares) + len(links) > MAX_GRANTS:
        raise TooManyGrantsToTransfer(name=folder.name, most=MAX_GRANTS)

    blocked_emails = contacts.map_blocked(proposal.recipient.email)
    for share in shares:
        if share.email == proposal.recipient.email:
            plan.recipient_shares.append(share)
        elif share.email in blocked_emails:
            plan.blocked_shares.append(share)
        else:
            plan.kept_shares.append(share)
    for link in links:
        (plan.invitation_links if get_terms(link).is_invitation else plan.kept_links).append(link)
    plan.replaced_links = [link for link in plan.invitation_links if _can_replace(link, proposal)]
    plan.parent_shares = _find_parent_shares(proposal, all_shares)
    plan.outside_requests = _find_outside_requests(proposal, all_links, contents)

    key_query = AccessKey.select().join(Entry, on=(Entry.entry_id == AccessKey.folder_id))
    keys = list(key_query.where(AccessKey.account == owner_id).order_by(AccessKey.key_id))
    plan.paths |= contents.find_paths(key.folder_id for key in keys)
    plan.access_keys = [key for key in keys if key.folder_id in plan.paths]

    plan.left_grants = _find_left_grants(proposal, shares)
    plan.left_albums, plan.album_parent_ids = _find_albums(folder, contents)
    return plan


class _FolderContents:
    """Finds out which entries are in a folder by walking up from them, so that it never reads the whole folder."""

    def __init__(self, folder: AccessibleEntry) -> None:
        self._folder = folder
        self._ancestry = Ancestry()

    def find_paths(self, entry_ids: Iterable[str]) -> dict[str, str]:
        """Return the paths of those entries that are the folder or inside it."""
        candidates = set(entry_ids)
        self._ancestry.load(candidates)
        names = {
            entry_id: self._ancestry.get_relative_names(entry_id, self._folder.entry_id) for entry_id in candidates
        }
        return {
            entry_id: "/".join([self._folder.name, *below]) for entry_id, below in names.items() if below is not None
        }


def _can_replace(link: Link, proposal: ProposedTransfer) -> bool:
    """Return whether an invitation link works, or would if its owner's account weren't closed or disabled."""
    is_stopped = link.is_suspended or link.is_taken_down or proposal.owner.are_links_suspended
    return not is_stopped and (link.until_at is None or link.until_at > now())


def _find_parent_shares(proposal: ProposedTransfer, all_shares: list[Share]) -> list[Share]:
    folder = proposal.folder
    direct_emails = {share.email for share in all_shares if share.entry_id == folder.entry_id}
    direct_emails.add(proposal.recipient.email)
    above = [share for share in all_shares if share.entry_id in folder.path_ids and not share.is_suspended]
    above.sort(key=lambda share: (share.permission == "write", share.until_at or math.inf))
    return list({share.email: share for share in above if share.email not in direct_emails}.values())


def _find_outside_requests(proposal: ProposedTransfer, all_links: list[Link], contents: _FolderContents) -> list[Link]:
    requests = [link for link in all_links if link.for_folder_id and link.access == "drop"]
    inside = contents.find_paths(entry_id for link in requests for entry_id in (link.for_folder_id, link.entry_id))
    outside = [link for link in requests if link.for_folder_id in inside and link.entry_id not in inside]
    by_folder = {link.entry_id: link for link in outside if link.entry_id not in proposal.folder.path_ids}
    return [link for link in by_folder.values() if tree.is_ancestor_or_self(proposal.owner.root_id, link.entry_id)]


def _find_left_grants(proposal: ProposedTransfer, shares: list[Share]) -> list[Grant]:
    """Return the album links, and the grants above the folder whose readers have no equal share of the folder."""
    folder = proposal.folder
    can_write = {share.email: share.permission == "write" for share in shares if share.entry_id == folder.entry_id}
    can_write[proposal.recipient.email] = True

    def is_replaced(grant: Grant) -> bool:
        return grant.kind in PEOPLE and grant.reader in can_write and can_write[grant.reader] >= grant.can_write

    entry_readers = readers.find(folder.owner_id, [folder.path_ids], with_inside=True)
    above = [grant for grant in entry_readers.grants if grant.entry_id != folder.entry_id and not is_replaced(grant)]
    album_links = [
        grant for grant in [*entry_readers.grants, *entry_readers.inside] if grant.kind is GrantKind.ALBUM_LINK
    ]
    # A link to an album can show several entries, but is listed once.
    by_link = {grant.reader: grant for grant in album_links}
    return [*(grant for grant in above if grant.kind is not GrantKind.ALBUM_LINK), *by_link.values()]


def _find_albums(folder: AccessibleEntry, contents: _FolderContents) -> tuple[list[Album], list[str]]:
    """Return the owner's named albums that show the folder or something inside it, and the `album_parent_ids`."""
    is_owned = Album.account == folder.owner_id
    members = Album.select(Album.album_id, Entry.parent).join(AlbumMember).join(Entry).where(is_owned).distinct()
    parents = rows(members.where(Entry.parent.is_null(False)))
    inside = contents.find_paths(parent_id for _, parent_id in parents)
    album_ids = {album_id for album_id, parent_id in parents if parent_id in inside}
    album_ids |= {album_id for album_id, _ in rows(members.where(Entry.entry_id.in_(folder.path_ids)))}
    if not album_ids:
        return [], []
    named = Album.select().where(is_owned, ~Album.is_selection).order_by(Album.album_id)
    return [album for album in named if album.album_id in album_ids], sorted(inside)
