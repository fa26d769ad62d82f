"""Stop a folder's existing invitation links from giving back the access that its owner took from someone.

A limit names an account, so it survives a change of email address. It's replayed with the revocations after a restore.
"""

from __future__ import annotations

from enum import StrEnum
from typing import TYPE_CHECKING

from cloudgrpc.core.accounts.mailboxes import hash_email
from cloudgrpc.core.files.link_policy import INVITATION_PERMISSIONS
from cloudgrpc.meta.accounts.models import Account
from cloudgrpc.meta.backups import revocations
from cloudgrpc.meta.backups.models import InvitationLimit
from cloudgrpc.meta.db import now, rows
from cloudgrpc.meta.files import tree
from cloudgrpc.meta.files.ancestry import Ancestry
from cloudgrpc.meta.links.models import Link

if TYPE_CHECKING:
    from cloudgrpc.meta.files.tree import Principal


class LimitKind(StrEnum):
    REMOVED = "removed"
    VIEW_ONLY = "view_only"


def add(owner_id: str, folder_ids: set[str] | None, email: str, kind: LimitKind) -> None:
    """Limit a person's use of the links to these folders and to those inside them. None means all the owner's links."""
    tree.lock([owner_id])
    query = Link.select(Link.link_id, Link.entry)
    links = rows(query.where(Link.account == owner_id, Link.access.in_(list(INVITATION_PERMISSIONS))))
    ancestry = Ancestry()
    ancestry.load(entry_id for _, entry_id in links)
    account_id = Account.select(Account.account_id).where(Account.email == email).scalar() or ""
    person = {"account_id": account_id, "email_hash": "" if account_id else hash_email(email)}
    for link_id, entry_id in links:
        if folder_ids is None or not folder_ids.isdisjoint(ancestry.list_ids_to_root(entry_id)):
            revocations.store(InvitationLimit, link_id=link_id, kind=kind.value, recorded_at=now(), **person)


def applies(principal: Principal, link_id: str, kind: LimitKind) -> bool:
    is_account = InvitationLimit.account_id == principal.account_id
    is_address = InvitationLimit.email_hash == hash_email(principal.email)
    limits = InvitationLimit.select().where(InvitationLimit.link_id == link_id, InvitationLimit.kind == kind.value)
    return limits.where(is_account | is_address).exists()
