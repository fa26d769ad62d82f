"""Store the sign-in links that admins create. Callers pass only the keyed digest of a link's code."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.base.text.collation import fold
from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.accounts.notifications import NewSignInLinkNotification, SignInLinkUsedNotification
from cloudgrpc.core.accounts.sign_in_links import VALID_US
from cloudgrpc.errors import AccountNameDiffers, OperatorLinkEnded
from cloudgrpc.gateway.meta.accounts import account_admin, accounts, notifications, overcommit
from cloudgrpc.gateway.meta.accounts.models import Account, OperatorLink
from cloudgrpc.gateway.meta.db import locked, now
from cloudgrpc.gateway.meta.events import events

if TYPE_CHECKING:
    from cloudgrpc.core.nodes.peers import PeerInfo
    from cloudgrpc.gateway.meta.accounts.overcommit import OvercommitPolicy


@dataclass(frozen=True)
class StoredSignInLink:
    expires_at: int
    is_new_account: bool
    full_name: str


def create(
    email: str, full_name: str, digest: str, policy: OvercommitPolicy, *, operator: str, peer: PeerInfo
) -> StoredSignInLink:
    """Store a sign-in link, replacing the account's previous one.

    If the account doesn't exist, create it with `full_name`, or else the first part of its address. An existing account
    with another name is probably someone else's.

    Raises: AccountNameDiffers, AccountDisabled, PoolPromised.
    """
    overcommit.lock_quotas()
    is_new_account = _lock_account(email) is None
    if is_new_account:
        account_admin.create(email, full_name or email.partition("@")[0], policy, operator, peer, notify=False)
    account = Account.get(Account.email == email)
    if full_name and fold(full_name).split() != fold(account.full_name).split():
        raise AccountNameDiffers(email=email, existing_name=account.full_name, name=full_name)
    accounts.check_enabled(account.disabled_at, account.disabled_reason, user=email)
    moment = now()
    accounts.revoke_sign_in_link(account.account_id)
    OperatorLink.create(account=account.account_id, digest=digest, expires_at=moment + VALID_US)
    events.record(kinds.SignInLinkCreated(email=email), account_id=account.account_id, operator=operator, peer=peer)
    # A new account doesn't have an owner to alert yet.
    if not is_new_account:
        notifications.add(email, NewSignInLinkNotification(at=moment))
    return StoredSignInLink(moment + VALID_US, is_new_account, account.full_name)


def redeem(email: str, digest: str, proof_digest: str, peer: PeerInfo) -> None:
    """Exchange a link for the same proof that verifying a code gives. Raises: OperatorLinkEnded."""
    account = _lock_account(email)
    if account is None:
        raise OperatorLinkEnded(email=email)
    moment = now()
    is_this_link = (OperatorLink.account == account.account_id) & (OperatorLink.digest == digest)
    if not OperatorLink.delete().where(is_this_link, OperatorLink.expires_at > moment).execute():
        raise OperatorLinkEnded(email=email)
    accounts.add_proof(email, proof_digest, peer)
    events.record(kinds.SignInLinkUsed(email=email), account_id=account.account_id, peer=peer)
    if account.last_login_at is not None:
        notifications.add(email, SignInLinkUsedNotification(at=moment))


def _lock_account(email: str) -> Account | None:
    account: Account | None = locked(Account.select().where(Account.email == email)).first()
    return account
