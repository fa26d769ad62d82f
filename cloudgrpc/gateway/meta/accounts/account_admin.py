"""Let admins create, rename, disable, reopen and remove accounts, and set quotas. Each change records an event."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core import field_errors
from cloudgrpc.core.accounts.notifications import (
    AccountCreatedNotification,
    AccountEnabledNotification,
    AccountRemovalScheduled,
    AccountRemovedNotification,
    PaidStorageReduced,
)
from cloudgrpc.core.accounts.smoke_test_account import is_smoke_test_address
from cloudgrpc.core.accounts.teams import is_team_address
from cloudgrpc.core.backups.revocations import RevocationKind
from cloudgrpc.core.payments.offers import TRANSFER
from cloudgrpc.core.payments.payment_states import OPEN
from cloudgrpc.core.units import format_size
from cloudgrpc.errors import InvalidField, PaymentOpen, PoolPromised, QuotaMoved, UserUnknown
from cloudgrpc.gateway.meta.accounts import (
    access_keys,
    accounts,
    closed_accounts,
    email_change,
    notifications,
    oidc_links,
    overcommit,
    passkeys,
    users,
)
from cloudgrpc.gateway.meta.accounts.models import Account, Session
from cloudgrpc.gateway.meta.backups import revocations
from cloudgrpc.gateway.meta.db import locked, now
from cloudgrpc.gateway.meta.events import events
from cloudgrpc.gateway.meta.files import preconditions
from cloudgrpc.gateway.meta.links import links
from cloudgrpc.gateway.meta.payments import paid_storage
from cloudgrpc.gateway.meta.payments.models import Payment
from cloudgrpc.gateway.meta.teams import folders

if TYPE_CHECKING:
    from cloudgrpc.core.nodes.peers import PeerInfo
    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from cloudgrpc.gateway.meta.accounts.overcommit import OvercommitPolicy


@dataclass(frozen=True)
class StatusChange:
    """An admin's decision about who can use an account."""

    is_disabled: bool
    reason: str = ""
    # Whether to cancel the account's closing or removal. A disabled account then stays disabled.
    reopens: bool = False
    revokes_credentials: bool = False


def create(
    email: str,
    full_name: str,
    policy: OvercommitPolicy,
    operator: str,
    peer: PeerInfo,
    *,
    notify: bool,
    quota_bytes: int | None = None,
) -> str:
    """Create an account and return its ID.

    `policy` limits the total of all quotas, and provides the account's quota if `quota_bytes` isn't given. `operator`
    is the name of the admin key. If `notify` is set, the owner gets an email about the new account.

    Raises: EmailTaken, PoolPromised.
    """
    overcommit.lock_quotas()
    email_change.check_available(email)
    follows_disks = quota_bytes is None and overcommit.tracks_capacity(policy)
    is_quota_set = quota_bytes is not None
    if quota_bytes is None:
        quota_bytes = overcommit.get_new_quota_bytes(policy)
    # A sold-out server must still pass an upgrade's smoke test, whose account only exists briefly.
    if not is_smoke_test_address(email):
        overcommit.check(quota_bytes, policy, PoolPromised)
    account_id: str = accounts.create(
        email, full_name, quota_bytes, follows_disks=follows_disks, is_quota_set_by_admin=is_quota_set
    ).account_id
    events.record(kinds.AccountCreated(email=email), account_id=account_id, operator=operator, peer=peer)
    if notify:
        notifications.add(email, AccountCreatedNotification(email=email))
    return account_id


def change_own_name(caller: Caller, full_name: str, peer: PeerInfo) -> None:
    """Raises: InvalidField, if a team's name can't be a folder's."""
    _set_name(_lock_account(caller.account_id), full_name)
    events.record(kinds.AccountRenamed(email=caller.email), account_id=caller.account_id, peer=peer)


def _set_name(account: Account, full_name: str) -> None:
    if is_team_address(account.email):
        folders.rename(account, full_name)
    Account.update(full_name=full_name).where(Account.account_id == account.account_id).execute()


def rename(user: str, full_name: str, email: str, operator: str, peer: PeerInfo) -> str:
    """Change an account's name and email address, and return its ID. Pass "" to leave a value unchanged.

    `user` is the account's ID or current email address. Changing the address also revokes all sessions, access keys,
    passkeys and the link to an identity provider, so the owner has to sign in again with the new address.

    Raises: UserUnknown, EmailTaken.
    """
    overcommit.lock_quotas()
    account = _lock_account(user)
    cause = _make_audit_fields(operator, peer)
    if full_name not in {"", account.full_name}:
        _set_name(account, full_name)
        events.record(kinds.AccountRenamedByAdmin(email=account.email), account_id=account.account_id, **cause)
    if email not in {"", account.email}:
        if is_team_address(account.email):
            raise InvalidField(field="new_email", reason="must be empty, because a team's address never changes")
        email_change.check_available(email)
        Session.delete().where(Session.account == account.account_id).execute()
        _revoke_credentials(account, cause)
        email_change.move(account, email, **cause)
    return str(account.account_id)


def remove(
    user: str, confirmation: str, operator: str, peer: PeerInfo, if_match: str = "", *, is_permanent: bool = False
) -> int | None:
    """Disable an account and return when it will be erased, or erase it now and return None if `is_permanent`.

    `confirmation` is the account's email address, which guards against removing the wrong account.

    Raises: UserUnknown, InvalidField, PreconditionFailed, PaymentOpen.
    """
    # No payment can start while this lock is held.
    overcommit.lock_quotas()
    account = _lock_account(user)
    if confirmation.strip().lower() != account.email:
        raise InvalidField(field="confirmation", reason=field_errors.ConfirmationMismatch())
    preconditions.check(if_match, lambda: users.get_change_tokens([account])[account.account_id], account.email)
    # Anyone can place an order to pay by transfer, so only a claimed transfer blocks the removal.
    is_unclaimed = (Payment.mode == TRANSFER) & Payment.claimed_at.is_null()
    if (
        Payment.select()
        .where(Payment.account_id == account.account_id, Payment.state.in_(OPEN), ~is_unclaimed)
        .exists()
    ):
        raise PaymentOpen(user=account.email)
    cause = _make_audit_fields(operator, peer)
    if is_permanent:
        closed_accounts.erase(account, **cause)
        notifications.add(account.email, AccountRemovedNotification(email=account.email))
        return None

    closes_at = closed_accounts.schedule_removal(account)
    if not account.is_removal_pending:
        disable(account.account_id, account.disabled_reason, operator, peer)
        revocations.record(RevocationKind.ACCOUNT, account.account_id)
        scheduled = kinds.AccountRemovalScheduledEvent(email=account.email, closes_at=closes_at)
        events.record(scheduled, account_id=account.account_id, **cause)
        notifications.add(account.email, AccountRemovalScheduled(closes_at=closes_at))
    return closes_at


def set_quota(
    user: str,
    quota_bytes: int,
    expected_bytes: int | None,
    operator: str,
    peer: PeerInfo,
    *,
    follows_disks: bool = False,
    is_free_part: bool = False,
) -> str:
    """Set an account's quota and return the account's ID. `user` is the ID or email address.

    The quota can be lower than the current usage, in which case the account can't store anything more. If
    `expected_bytes` isn't None, the current quota must equal it. The new quota stays fixed unless `follows_disks` is
    set. With `is_free_part`, the paid storage is added to `quota_bytes`. Otherwise `quota_bytes` is the total, and the
    owner is told if it takes away paid storage.

    Raises: UserUnknown, QuotaMoved.
    """
    account = _lock_account(user)
    before = account.quota_bytes
    if expected_bytes is not None and before != expected_bytes:
        raise QuotaMoved(user=account.email, now=format_size(before), expected=format_size(expected_bytes))
    former = paid_storage.get_quota_parts(account)
    parts = former.with_free(quota_bytes) if is_free_part else former.with_total(quota_bytes)
    paid_storage.save_quota(account, parts)
    change = Account.update(
        follows_disks=follows_disks, is_quota_set_by_admin=not follows_disks, awaits_free_storage=False
    )
    change.where(Account.account_id == account.account_id).execute()
    if parts.total_bytes < min(before, parts.paid_bytes):
        notifications.add(account.email, PaidStorageReduced(quota_bytes=parts.total_bytes, paid_bytes=parts.paid_bytes))
    if before != parts.total_bytes:
        changed = kinds.QuotaChanged(email=account.email, before_bytes=before, after_bytes=parts.total_bytes)
        events.record(changed, account_id=account.account_id, peer=peer, operator=operator)
    return str(account.account_id)


def change_status(user: str, change: StatusChange, operator: str, peer: PeerInfo) -> str:
    """Apply all parts of a change together, and return the account's ID. Raises: UserUnknown."""
    account = _lock_account(user)
    cause = _make_audit_fields(operator, peer)
    if change.reopens:
        closed_accounts.reopen_as_admin(account, **cause)
    if change.is_disabled:
        disable(account.account_id, change.reason, operator, peer)
    elif not change.reopens:
        enable(account.account_id, operator, peer)
    if change.revokes_credentials:
        _revoke_credentials(account, cause)
    return str(account.account_id)


def disable(user: str, reason: str, operator: str, peer: PeerInfo) -> str:
    """Disable an account, signing out its sessions and rejecting all sign-ins. Return the account's ID.

    Its files are kept, even if its owner has closed it. If the account is already disabled, only the reason is updated.

    Raises: UserUnknown.
    """
    account = _lock_account(user)
    if account.disabled_at is not None and account.disabled_reason == reason:
        return str(account.account_id)
    Account.update(disabled_at=account.disabled_at or now(), disabled_reason=reason).where(
        Account.account_id == account.account_id
    ).execute()
    accounts.revoke_sign_in_link(account.account_id)
    # Keep the sessions as tombstones until the account is re-enabled, so that clients can be told why they were signed
    # out.
    is_open = (Session.account == account.account_id) & (Session.expires_at > 0)
    revocations.record_sessions(is_open)
    session_count = Session.update(expires_at=0, renewal_us=0, peer="", client="").where(is_open).execute()
    revocations.record(RevocationKind.ACCOUNT, account.account_id)
    disabled = kinds.AccountDisabledEvent(email=account.email, reason=reason, sessions_ended=session_count)
    events.record(disabled, account_id=account.account_id, peer=peer, operator=operator)
    if account.disabled_at is None and account.closes_at is not None and not account.is_removal_pending:
        closed_accounts.announce_pause(account)
    return str(account.account_id)


def suspend_some_links(user: str) -> bool:
    """Run one step of suspending a disabled account's links. Return whether to call this again. Raises: UserUnknown."""
    account = _lock_account(user)
    return account.disabled_at is not None and links.suspend_some(account.account_id)


def enable(user: str, operator: str, peer: PeerInfo) -> str:
    """Re-enable a disabled account, undo its removal, and return its ID.

    An intruder may have added any of its credentials or links, so they don't start working again. To keep this
    transaction small, run `suspend_some_links` first.

    Raises: UserUnknown.
    """
    account = _lock_account(user)
    if account.disabled_at is None:
        return str(account.account_id)
    cause = _make_audit_fields(operator, peer)
    while links.suspend_some(account.account_id):
        pass
    links.suspend_created_by(account.email)
    _revoke_credentials(account, cause)
    # These sessions are the tombstones left by `disable`.
    Session.delete().where(Session.account == account.account_id).execute()
    Account.update(disabled_at=None, disabled_reason="").where(Account.account_id == account.account_id).execute()
    # Enabling is journalled just like disabling, so that restoring an earlier backup doesn't undo it.
    revocations.record(RevocationKind.ACCOUNT, account.account_id)
    events.record(kinds.AccountEnabled(email=account.email), account_id=account.account_id, **cause)
    notifications.add(account.email, AccountEnabledNotification(email=account.email))
    closed_accounts.resume(account)
    return str(account.account_id)


def _revoke_credentials(account: Account, cause: events.EventCause) -> None:
    """Revoke every way into a locked account, so that its owner needs a new code or sign-in link."""
    is_open = (Session.account == account.account_id) & (Session.expires_at > 0)
    revocations.record_sessions(is_open)
    Session.delete().where(is_open).execute()
    access_keys.revoke_all(account.account_id, account.email, **cause)
    passkeys.remove(account.account_id, **cause)
    oidc_links.remove(account.account_id, **cause)
    accounts.revoke_sign_in_link(account.account_id)
    accounts.revoke_proofs(account.email)


def _make_audit_fields(operator: str, peer: PeerInfo) -> events.EventCause:
    return {"operator": operator, "peer": peer}


def _lock_account(user: str) -> Account:
    """Lock an account's row and return its current values. Raises: UserUnknown."""
    account_id = users.find(user).account_id
    account: Account | None = locked(
        Account.select().where((Account.account_id == account_id) & users.IS_NOT_REMOVED)
    ).first()
    # The account was removed while we were waiting for the lock.
    if account is None:
        raise UserUnknown(user=user)
    return account
