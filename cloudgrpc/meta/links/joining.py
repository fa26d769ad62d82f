"""Let a signed-in user join a folder through an invitation link. They get a regular share that outlives the link."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from cloudgrpc.core.files.link_terms import JOINS
from cloudgrpc.core.sharing.consent import ACCEPTED
from cloudgrpc.errors import LinkEnded, Missing
from cloudgrpc.meta.db import now
from cloudgrpc.meta.files import tree
from cloudgrpc.meta.links import takedowns
from cloudgrpc.meta.links.links import state_of, with_owners
from cloudgrpc.meta.links.models import Link
from cloudgrpc.meta.sharing import contacts, sharing
from cloudgrpc.meta.sharing.models import Share

if TYPE_CHECKING:
    from cloudgrpc.meta.files.tree import Person


@dataclass(frozen=True)
class Invitation:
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


def find(person: Person, digest: str) -> Invitation:
    """Return the invitation for a link token's digest. Raises: LinkEnded, ContentTakenDown."""
    found = _invitation(person, _working(digest))
    is_new = found.owner_email != person.email and contacts.consent(person.email, found.owner_email) != ACCEPTED
    # Someone whose share is still pending doesn't count as a member yet, because joining also accepts that share.
    return replace(found, is_member=found.is_member and not is_new)


def join(person: Person, digest: str) -> Invitation:
    """Grant the link's permission, unless the person already has at least that access.

    `digest` is the digest of the link's token. Joining also accepts the owner's shares. An existing share keeps its
    expiry time. The result describes the state before joining.

    Raises: TooManyShares, and see `find`.
    """
    tree.lock([_working(digest).account_id])
    # Read the link again, because it may have stopped working before the lock was acquired.
    link = _working(digest)
    invitation = _invitation(person, link)
    if invitation.owner_email != person.email:
        contacts.set_consent(person.email, invitation.owner_email, ACCEPTED)
    if not invitation.is_member:
        held = Share.get_or_none(Share.entry == link.entry_id, Share.email == person.email, Share.until_at > now())
        owner = _Owner(link.account_id, link.account.email, link.account.root_id)
        terms = sharing.Terms(invitation.permission, held.until_at if held else None)
        sharing.give(owner, tree.reach(owner, link.entry_id), person.email, terms, link_id=link.link_id)
        Link.update(visits=Link.visits + 1, last_used_at=now()).where(Link.link_id == link.link_id).execute()
    return invitation


def _working(digest: str) -> Link:
    link: Link | None = with_owners().where(Link.digest == digest, Link.access.in_(list(JOINS))).first()
    is_live = link is not None and tree.is_within(link.account.root_id, link.entry_id)
    if link is None or state_of(link, link.account, now(), is_live=is_live) != "active":
        raise LinkEnded
    takedowns.check(link)
    return link


def _invitation(person: Person, link: Link) -> Invitation:
    offered = JOINS[link.access]
    try:
        is_member = tree.reach(person, link.entry_id).permission in {"own", "write", offered}
    except Missing:
        is_member = False
    return Invitation(link.entry_id, link.entry.name, link.account.email, offered, is_member)
