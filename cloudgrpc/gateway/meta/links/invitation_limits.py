"""Stop invitation links from giving back the access that a folder's owner took from someone.

A limit covers all present and future links to its folder and to the folders inside it. If a person has several on a
link's path, the newest one counts. Limits are never undone by deleting them, so a restore can replay them in any order.
They name an account, so they survive a change of email address.
"""

from __future__ import annotations

from enum import StrEnum
from typing import TYPE_CHECKING

from cloudgrpc.core.accounts.mailboxes import hash_email
from cloudgrpc.core.files.link_policy import INVITATION_PERMISSIONS
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.backups import revocations
from cloudgrpc.gateway.meta.backups.models import InvitationLimit
from cloudgrpc.gateway.meta.db import now, rows
from cloudgrpc.gateway.meta.files import tree
from cloudgrpc.gateway.meta.files.ancestry import Ancestry
from cloudgrpc.gateway.meta.links.models import Link
from cloudgrpc.gateway.meta.sharing.models import Share

if TYPE_CHECKING:
    from collections.abc import Collection, Mapping, Sequence

    from peewee import ModelSelect

    from cloudgrpc.gateway.meta.backups.journal import Row
    from cloudgrpc.gateway.meta.files.tree import AccessibleEntry


class LimitKind(StrEnum):
    REMOVED = "removed"
    VIEW_ONLY = "view_only"
    # The owner has since added the person as an editor.
    LIFTED = "lifted"


def add(owner_id: str, folder_ids: Collection[str], email: str, kind: LimitKind) -> None:
    """Limit what a person gets from the invitation links to these folders and to those inside them."""
    if not folder_ids:
        return
    is_invitation = (Link.account == owner_id) & Link.access.in_(list(INVITATION_PERMISSIONS))
    linked_ids = [entry_id for (entry_id,) in rows(Link.select(Link.entry).distinct().where(is_invitation))]
    ancestry = Ancestry()
    ancestry.load([*folder_ids, *linked_ids])
    # A folder inside that has a link gets its own limit, which it keeps if it's moved out.
    limited_ids = set(folder_ids)
    limited_ids |= {each for each in linked_ids if not limited_ids.isdisjoint(ancestry.list_ids_to_root(each))}

    account_id = _find_account_id(email)
    related_ids = {above_id for each in limited_ids for above_id in ancestry.list_ids_to_root(each)}
    # The new limit must be the newest, even if the clock was set back.
    recorded_at = max([now(), *(at + 1 for at, _ in _list_limits(sorted(related_ids), account_id, email))])
    person = {"account_id": account_id, "email_hash": "" if account_id else hash_email(email)}
    for folder_id in sorted(limited_ids):
        revocations.store(InvitationLimit, folder_id=folder_id, kind=kind.value, recorded_at=recorded_at, **person)


def find(path_ids: Sequence[str], email: str) -> LimitKind | None:
    """Return a person's limit for the folder at the end of a path, or None if they have none."""
    # Maintenance replaces an expired share with a limit. Reading them in this order always finds one of the two.
    if _select_expired_shares(path_ids, email, now()):
        return LimitKind.REMOVED
    _, kind = max(_list_limits(path_ids, _find_account_id(email), email), default=(0, LimitKind.LIFTED))
    return None if kind == LimitKind.LIFTED else LimitKind(kind)


def follow_transfer(original: AccessibleEntry, new_owner_id: str, copy_ids: Mapping[str, str]) -> None:
    """Give a transferred folder the limits that covered its original. `copy_ids` maps each folder to its copy."""
    new_ids = dict.fromkeys(original.path_ids, copy_ids[original.entry_id]) | dict(copy_ids)
    for batch in tree.split_batches(list(new_ids)):
        for limit in list(InvitationLimit.select().where(InvitationLimit.folder_id.in_(batch)).dicts()):
            revocations.store(InvitationLimit, **{**limit, "folder_id": new_ids[limit["folder_id"]]})
    # Maintenance hasn't replaced these with limits yet.
    expired = Share.select(Share.entry, Share.email).where(Share.account == original.owner_id, Share.until_at <= now())
    for folder_id, email in rows(expired):
        if folder_id in new_ids:
            add(new_owner_id, [new_ids[folder_id]], email, LimitKind.REMOVED)


def replay(limit: Row) -> None:
    """Store a limit from a journal or a later backup. One from an old journal may name a link instead of its folder."""
    folder_id = Link.select(Link.entry).where(Link.link_id == limit["folder_id"]).scalar() or limit["folder_id"]
    revocations.store(InvitationLimit, **{**limit, "folder_id": folder_id})


def _find_account_id(email: str) -> str:
    return _select_account_id(email) or ""


def _list_limits(folder_ids: Sequence[str], account_id: str, email: str) -> list[tuple[int, str]]:
    """Return the time and kind of each of a person's limits on these folders."""
    # A limit for an address has "" as its account ID, whereas NULL matches nothing.
    return _select_limits(folder_ids, account_id or None, hash_email(email))


@prepared.row(str)
def _select_account_id(email: str) -> ModelSelect[Account]:
    return Account.select(Account.account_id).where(Account.email == email)


@prepared.rows(str)
def _select_expired_shares(ids: Sequence[str], email: str, moment: int) -> ModelSelect[Share]:
    return Share.select(Share.share_id).where(Share.entry.in_(ids), Share.email == email, Share.until_at <= moment)


@prepared.rows(tuple[int, str])
def _select_limits(ids: Sequence[str], account_id: str | None, email_hash: str) -> ModelSelect[InvitationLimit]:
    is_person = (InvitationLimit.email_hash == email_hash) | (InvitationLimit.account_id == account_id)
    query = InvitationLimit.select(InvitationLimit.recorded_at, InvitationLimit.kind)
    return query.where(InvitationLimit.folder_id.in_(ids), is_person)
