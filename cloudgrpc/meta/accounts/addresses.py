"""Give an account another e-mail address, together with everything that refers to the account by its address.

Payments and events keep the address of their time.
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
    """Move the caller's account, and end its other sessions. `proofs`: of the present address and of the new one.

    Each proof is the digest of the token that a verified sign-in code gave. `configured` are the site's settings from
    the configuration, which operators may have overridden. The account's passkeys end with the other sessions.
    Raises: ProofMissing, SessionEnded, AccountDisabled, NotInvited, EmailTaken.
    """
    use_proof(caller.email, proofs[0], visitor)
    # The proof is checked first, so that only its owner learns whether the address has an account.
    use_proof(email, proofs[1], visitor)
    overcommit.lock_quotas()
    is_unmoved = (Account.account_id == caller.account_id) & (Account.email == caller.email)
    account = locked(Account.select().where(is_unmoved)).first()
    if account is None:
        raise SessionEnded
    check_enabled(account.disabled_at, account.disabled_reason)
    check_free(email)
    settings = site.current(configured)
    # Without this check, one admitted address could bring in any number of others.
    if settings.join == DOMAIN or settings.blocks(email):
        invitations.check_admitted(email, configured)
    sessions.end_others(caller, visitor)
    move(account, email, visitor=visitor)


def check_free(email: str) -> None:
    """Check that no account has this address. The caller must have called `lock_quotas`. Raises: EmailTaken."""
    if Account.select().where(Account.email == email).exists():
        raise EmailTaken(email=email)


def move(account: Account, email: str, **cause: Any) -> None:
    """Move a locked account to a free address, and tell both addresses. `cause`: for the event.

    Each `follow` rewrites what refers to the account by its address. Waiting mails go to the new address only if their
    kind says so. The revocation keeps a restore from giving the account back to the old address.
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
    """Let received shares follow the account. Of two shares of one entry, the one that allows more stays."""
    Share.delete().where((Share.email == email) & (Share.account == account.account_id)).execute()
    for waiting in list(Share.select().where(Share.email == email)):
        if held := Share.get_or_none((Share.entry == waiting.entry_id) & (Share.email == account.email)):
            Share.delete().where(Share.share_id == min(waiting, held, key=_worth).share_id).execute()
    Share.update(email=email).where(Share.email == account.email).execute()


def _worth(share: Share) -> tuple[bool, bool, float]:
    """Return a sort key by which a working share beats any other, then a writable one, then a later end."""
    until_at = share.until_at or float("inf")
    return until_at > now() and not share.is_suspended, share.permission == "write", until_at
