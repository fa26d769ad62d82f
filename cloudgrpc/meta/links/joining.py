"""Let a signed-in person join a folder by an invitation link. They get an ordinary share, which outlives the link."""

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
    """What an invitation link offers. `is_member`: the person has that much access already."""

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
    """Return the invitation of the link with this token's digest. Raises: LinkEnded, ContentTakenDown."""
    found = _invitation(person, _working(digest))
    is_new = found.owner_email != person.email and contacts.consent(person.email, found.owner_email) != ACCEPTED
    # A person whose share still waits is no member yet, because joining also accepts that share.
    return replace(found, is_member=found.is_member and not is_new)


def join(person: Person, digest: str) -> Invitation:
    """Give the person the link's permission, unless they have as much. Raises: as `find`, TooManyShares.

    `digest` is that of the link's token. Joining also accepts the owner's shares. A share that the person already has
    keeps its end. The result describes the state before joining.
    """
    tree.lock([_working(digest).account_id])
    # The link is read again, because it may have ended before the lock was taken.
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
