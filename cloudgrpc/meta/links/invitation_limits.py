"""Stop a folder's existing invitation links from giving back the access that its owner took from someone.

A limit is stored only as a link revocation with the subject "link ID, account ID, limit". So it survives a restore and
a change of email address, and earlier releases keep it through a rollback without acting on it.
"""

from __future__ import annotations

import hashlib
from enum import StrEnum
from typing import TYPE_CHECKING

from cloudgrpc.core.backups.revocations import RevocationKind
from cloudgrpc.core.files.link_policy import INVITATION_PERMISSIONS
from cloudgrpc.meta.accounts.models import Account
from cloudgrpc.meta.backups import revocations
from cloudgrpc.meta.db import rows
from cloudgrpc.meta.files import tree
from cloudgrpc.meta.files.ancestry import Ancestry
from cloudgrpc.meta.links.models import Link

if TYPE_CHECKING:
    from cloudgrpc.meta.files.tree import Principal


class InvitationLimit(StrEnum):
    REMOVED = "removed"
    VIEW_ONLY = "view_only"


def add(owner_id: str, folder_ids: set[str] | None, email: str, limit: InvitationLimit) -> None:
    """Limit a person's use of the links to these folders and to those inside them. None means all the owner's links."""
    tree.lock([owner_id])
    query = Link.select(Link.link_id, Link.entry)
    links = rows(query.where(Link.account == owner_id, Link.access.in_(list(INVITATION_PERMISSIONS))))
    ancestry = Ancestry()
    ancestry.load(entry_id for _, entry_id in links)
    person_id = Account.select(Account.account_id).where(Account.email == email).scalar() or _hash_email(email)
    for link_id, entry_id in links:
        if folder_ids is None or not folder_ids.isdisjoint(ancestry.list_ids_to_root(entry_id)):
            revocations.record(RevocationKind.LINK, f"{link_id} {person_id} {limit}")


def applies(principal: Principal, link_id: str, limit: InvitationLimit) -> bool:
    return any(
        revocations.get_recorded_at(RevocationKind.LINK, f"{link_id} {person_id} {limit}")
        for person_id in (principal.account_id, _hash_email(principal.email))
    )


def _hash_email(email: str) -> str:
    """Identify someone who was invited, but hadn't signed up yet."""
    return hashlib.sha256(email.encode()).hexdigest()
