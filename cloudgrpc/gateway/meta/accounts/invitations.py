"""Store invitations, and check whether an email address is allowed to create an account."""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.accounts.mailboxes import hash_email
from cloudgrpc.core.accounts.notifications import InvitationNotification
from cloudgrpc.core.accounts.site import CLOSED, OPEN
from cloudgrpc.core.backups.revocations import RevocationKind
from cloudgrpc.errors import JoiningClosed, Missing, NotInvited
from cloudgrpc.gateway.meta.accounts import notifications, overcommit, site
from cloudgrpc.gateway.meta.accounts.models import Account, Invitation, Notice, RevokedInvitation
from cloudgrpc.gateway.meta.backups import revocations
from cloudgrpc.gateway.meta.backups.models import ErasedAccount
from cloudgrpc.gateway.meta.db import now, rows
from cloudgrpc.gateway.meta.events import events
from cloudgrpc.gateway.meta.files.ancestry import Ancestry
from cloudgrpc.gateway.meta.sharing.models import Share, is_unexpired

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.core.accounts.site import SiteSettings


@dataclass(frozen=True)
class WaitingPerson:
    """Someone whom a user has shared with, but who can't sign up without an invitation."""

    email: str
    shared_by_emails: list[str]
    # Why inviting everyone leaves this person out: "revoked", "removed" or "blocked_domain". Otherwise "".
    left_out_reason: str = ""


def check_can_sign_up(email: str, configured: SiteSettings) -> None:
    """Check that an email address is allowed to create an account.

    The caller must already have proved that they own the address.

    Raises: NotInvited.
    """
    if not site.get_current(configured).can_sign_up(email, is_invited=is_invited(email)):
        raise NotInvited(email=email)


def invite(emails: Sequence[str], configured: SiteSettings, operator: str, *, notify: bool) -> list[str]:
    """Invite the email addresses that don't have an account yet, and return them.

    An address that's already invited keeps its invitation. If `notify` is set, each address gets an email, which
    replaces any earlier one that hasn't been sent. `configured` is the site settings before the admins' overrides.

    Raises: JoiningClosed.
    """
    overcommit.lock_quotas()
    settings = site.get_current(configured)
    if settings.join == CLOSED:
        raise JoiningClosed
    invited = [email for email in emails if not Account.select().where(Account.email == email).exists()]
    for email in invited:
        if not is_invited(email):
            RevokedInvitation.delete().where(RevokedInvitation.email == email).execute()
            Invitation.create(email=email, created_at=now(), created_by=operator)
            events.record(kinds.UserInvited(email=email), operator=operator)
        if notify:
            _cancel_email(email)
            notifications.add(email, InvitationNotification(title=settings.title))
    return invited


def list_page(after: str, limit: int) -> list[Invitation]:
    return list(Invitation.select().where(Invitation.email > after).order_by(Invitation.email).limit(limit))


def list_waiting(configured: SiteSettings, limit: int) -> list[WaitingPerson]:
    """Return the first people, by address, who only need an invitation to open something that's shared with them."""
    settings = site.get_current(configured)
    if settings.join in {OPEN, CLOSED}:
        return []
    recipient = Account.alias()
    query = Share.select(Share.email, Share.entry, Account.email, Account.root_id).join(Account)
    shares = rows(
        query.where(
            Share.email.not_in(recipient.select(recipient.email)),
            Share.email.not_in(Invitation.select(Invitation.email)),
            is_unexpired(Share.until_at, now()),
            ~Share.is_suspended,
            Account.closes_at.is_null(),
            Account.disabled_at.is_null(),
        )
    )
    ancestry = Ancestry()
    ancestry.load(entry_id for _, entry_id, _, _ in shares)
    owners = defaultdict[str, set[str]](set)
    for email, entry_id, owner_email, root_id in shares:
        is_live = ancestry.get_relative_names(entry_id, root_id) is not None
        if is_live and not settings.can_sign_up(email, is_invited=False):
            owners[email].add(owner_email)
    emails = sorted(owners)[:limit]
    reasons = _find_left_out_reasons(emails, settings)
    return [WaitingPerson(email, sorted(owners[email]), reasons.get(email, "")) for email in emails]


def _find_left_out_reasons(emails: Sequence[str], settings: SiteSettings) -> dict[str, str]:
    """Return the addresses that any user could otherwise get invited against an admin's decision, with the reason."""
    reasons = {email: "blocked_domain" for email in emails if settings.is_blocked(email)}
    revoked = RevokedInvitation.select(RevokedInvitation.email).where(RevokedInvitation.email.in_(emails))
    reasons |= {email: "revoked" for (email,) in rows(revoked)}
    emails_by_hash = {hash_email(email): email for email in emails}
    erased = ErasedAccount.select(ErasedAccount.email_hash).where(ErasedAccount.email_hash.in_(list(emails_by_hash)))
    return reasons | {emails_by_hash[email_hash]: "removed" for (email_hash,) in rows(erased)}


def revoke(email: str, operator: str) -> None:
    """Revoke an invitation. Raises: Missing."""
    overcommit.lock_quotas()
    if not withdraw(email):
        raise Missing(what=f"An invitation for {email}")
    revocations.record(RevocationKind.INVITATION, email)
    events.record(kinds.InvitationRevoked(email=email), operator=operator)


def withdraw(email: str) -> bool:
    """Discard an invitation, and remember that it was revoked. Return False if there was no invitation."""
    if not discard(email):
        return False
    RevokedInvitation.create(email=email)
    return True


def discard(email: str) -> bool:
    """Delete an invitation, its unsent email and any record of revoking one. Return False if there was none."""
    RevokedInvitation.delete().where(RevokedInvitation.email == email).execute()
    _cancel_email(email)
    return bool(Invitation.delete().where(Invitation.email == email).execute())


def is_invited(email: str) -> bool:
    return bool(Invitation.select().where(Invitation.email == email).exists())


def _cancel_email(email: str) -> None:
    Notice.delete().where((Notice.email == email) & (Notice.kind == InvitationNotification.code)).execute()
