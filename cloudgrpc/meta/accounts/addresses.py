"""Change an account's email address, and update everything that refers to the account by its address.

Payments and events keep the address that was in use at the time.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.accounts.notices import NOTICES, Moved
from cloudgrpc.core.accounts.site import DOMAIN
from cloudgrpc.core.database.revocations import Kind
from cloudgrpc.errors import EmailTaken, SessionEnded
from cloudgrpc.meta.accounts import invitations, mailboxes, notices, overcommit, sessions, site
from cloudgrpc.meta.accounts.accounts import check_enabled, end_operator_link, use_proof
from cloudgrpc.meta.accounts.models import Account, Notice
from cloudgrpc.meta.database import revocations
from cloudgrpc.meta.db import locked, now
from cloudgrpc.meta.events import events
from cloudgrpc.meta.files import authors
from cloudgrpc.meta.sharing import contacts, ended_shares, share_names
from cloudgrpc.meta.sharing.models import Share

if TYPE_CHECKING:
    from cloudgrpc.core.accounts.site import SiteSettings
    from cloudgrpc.core.nodes.peers import Visitor
    from cloudgrpc.meta.accounts.accounts import Caller


def change_own(caller: Caller, email: str, proofs: tuple[str, str], configured: SiteSettings, visitor: Visitor) -> None:
    """Change the caller's email address and sign out their other sessions.

    `proofs` contains the proofs for the current and new addresses. Each is the digest of the token issued for a
    verified sign-in code. `configured` is the site settings from the configuration, which admins may have overridden.
    The account's passkeys are revoked along with the other sessions.

    Raises: ProofMissing, SessionEnded, AccountDisabled, NotInvited, EmailTaken.
    """
    use_proof(caller.email, proofs[0], visitor)
    # Check the proof first, so that only the new address's owner can find out whether it has an account.
    use_proof(email, proofs[1], visitor)
    overcommit.lock_quotas()
    is_unmoved = (Account.account_id == caller.account_id) & (Account.email == caller.email)
    account = locked(Account.select().where(is_unmoved)).first()
    if account is None:
        raise SessionEnded
    check_enabled(account.disabled_at, account.disabled_reason)
    check_free(email)
    settings = site.current(configured)
    # Without this check, one allowed address could be used to bring in any number of others.
    if settings.join == DOMAIN or settings.blocks(email):
        invitations.check_admitted(email, configured)
    sessions.end_others(caller, visitor)
    move(account, email, visitor=visitor)


def check_free(email: str) -> None:
    """Check that no account has this email address. Call `lock_quotas` first. Raises: EmailTaken."""
    if Account.select().where(Account.email == email).exists():
        raise EmailTaken(email=email)


def move(account: Account, email: str, **cause: Any) -> None:
    """Move a locked account to an unused email address and notify both addresses.

    `cause` is passed on to the event. Each module that refers to the account by its address updates its own records.
    Queued emails only go to the new address if their kind has `follows_account` set. The revocation stops a restore
    from giving the account back to the old address.
    """
    before = account.email
    Account.update(email=email).where(Account.account_id == account.account_id).execute()
    revocations.note(Kind.ACCOUNT, account.account_id)
    end_operator_link(account.account_id)
    _move_shares(account, email)
    share_names.follow(account.account_id, before, email)
    ended_shares.follow(account.account_id, before, email)
    contacts.follow(before, email)
    authors.follow(account.account_id, before)
    following = [code for code, notice in NOTICES.items() if notice.follows_account]
    Notice.update(email=email).where(Notice.email == before, Notice.kind.in_(following)).execute()
    mailboxes.follow(account.account_id, email)
    invitations.discard(email)
    for reader in (before, email):
        notices.add(reader, Moved(before=before, email=email))
    events.record(kinds.AddressChanged(before=before, email=email), account_id=account.account_id, **cause)


def _move_shares(account: Account, email: str) -> None:
    """Move received shares to the new address.
    If an entry is shared with both addresses, keep the share that allows more.
    """
    Share.delete().where((Share.email == email) & (Share.account == account.account_id)).execute()
    for waiting in list(Share.select().where(Share.email == email)):
        if held := Share.get_or_none((Share.entry == waiting.entry_id) & (Share.email == account.email)):
            Share.delete().where(Share.share_id == min(waiting, held, key=_worth).share_id).execute()
    Share.update(email=email).where(Share.email == account.email).execute()


def _worth(share: Share) -> tuple[bool, bool, float]:
    """Return a sort key that prefers working shares, then writable ones, then those that expire later."""
    until_at = share.until_at or float("inf")
    return until_at > now() and not share.is_suspended, share.permission == "write", until_at
