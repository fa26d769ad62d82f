"""Let a signed-in user join a folder through an invitation link. They get a regular share that outlives the link."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from cloudgrpc.core.files.link_policy import INVITATION_PERMISSIONS
from cloudgrpc.core.sharing.consent import ACCEPTED, BLOCKED
from cloudgrpc.errors import LinkEnded, Missing, OwnerBlocked, RemovedFromFolder
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.files import tree
from cloudgrpc.gateway.meta.links import invitation_limits, takedowns
from cloudgrpc.gateway.meta.links.invitation_limits import LimitKind
from cloudgrpc.gateway.meta.links.links import get_state, select_with_owners
from cloudgrpc.gateway.meta.links.models import Link
from cloudgrpc.gateway.meta.sharing import contacts, sharing
from cloudgrpc.gateway.meta.sharing.models import Share, is_unexpired

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.files.tree import Principal


@dataclass(frozen=True)
class FolderInvitation:
    """What an invitation link offers. `is_member` means that the person already has at least that access."""

    folder_id: str
    name: str
    owner_email: str
    permission: str
    is_member: bool


@dataclass(frozen=True)
class _Owner:
    account_id: str
    email: str
    root_id: str
    key: None = None


def find(principal: Principal, digest: str) -> FolderInvitation:
    """Return the invitation for a link token's digest.

    Raises: LinkEnded, ContentTakenDown, RemovedFromFolder, OwnerBlocked.
    """
    invitation = _build_invitation(principal, _get_active_link(digest))
    is_new = (
        invitation.owner_email != principal.email
        and contacts.get_consent(principal.email, invitation.owner_email) != ACCEPTED
    )
    # Someone whose share is still pending doesn't count as a member yet, because joining also accepts that share.
    return replace(invitation, is_member=invitation.is_member and not is_new)


def join(principal: Principal, digest: str) -> FolderInvitation:
    """Grant the link's permission, unless the person already has at least that access.

    `digest` is the digest of the link's token. Joining also accepts the owner's shares. An existing share keeps its
    expiry time. The result describes the state before joining.

    Raises: TooManyShares, and see `find`.
    """
    tree.lock([_get_active_link(digest).account_id])
    # Read the link again, because it may have stopped working before the lock was acquired.
    link = _get_active_link(digest)
    invitation = _build_invitation(principal, link)
    if invitation.owner_email != principal.email:
        contacts.set_consent(principal.email, invitation.owner_email, ACCEPTED)
    if not invitation.is_member:
        existing_share = _find_share(principal, link)
        owner = _Owner(link.account_id, link.account.email, link.account.root_id)
        terms = sharing.Terms(invitation.permission, existing_share.until_at if existing_share else None)
        sharing.create_or_update(
            owner, tree.resolve_entry(owner, link.entry_id), principal.email, terms, link_id=link.link_id
        )
        Link.update(visits=Link.visits + 1, last_used_at=now()).where(Link.link_id == link.link_id).execute()
    return invitation


def _get_active_link(digest: str) -> Link:
    link: Link | None = (
        select_with_owners().where(Link.digest == digest, Link.access.in_(list(INVITATION_PERMISSIONS))).first()
    )
    is_live = link is not None and tree.is_ancestor_or_self(link.account.root_id, link.entry_id)
    if link is None or get_state(link, link.account, now(), is_live=is_live) != "active":
        raise LinkEnded
    takedowns.check(link)
    return link


def _build_invitation(principal: Principal, link: Link) -> FolderInvitation:
    """Decide what a link offers this person, without undoing a choice of theirs or the owner's.

    Raises: RemovedFromFolder, OwnerBlocked.
    """
    if contacts.get_consent(principal.email, link.account.email) == BLOCKED:
        raise OwnerBlocked(email=contacts.map_blocked(principal.email)[link.account.email])
    try:
        current = tree.resolve_entry(principal, link.entry_id).permission
    except Missing:
        current = ""
    path_ids = [entry_id for entry_id, _ in tree.get_path_entries(link.entry_id)]
    limit = invitation_limits.find(path_ids, principal.email)
    if limit is LimitKind.REMOVED and not current:
        raise RemovedFromFolder
    share = _find_share(principal, link)
    # A share has no link ID once the owner has set its permission.
    is_viewer_by_choice = share is not None and share.permission == "read" and not share.link_id
    is_view_only = current != "write" and (is_viewer_by_choice or limit is not None)
    offered = "read" if is_view_only else INVITATION_PERMISSIONS[link.access]
    is_member = current in {"own", "write", offered}
    return FolderInvitation(link.entry_id, link.entry.name, link.account.email, offered, is_member)


def _find_share(principal: Principal, link: Link) -> Share | None:
    share: Share | None = Share.get_or_none(
        Share.entry == link.entry_id, Share.email == principal.email, is_unexpired(Share.until_at, now())
    )
    return share
