"""Let operators set quotas, and disable and enable accounts. Each change also records an event."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.core.units import format_size
from cloudgrpc.errors import QuotaMoved
from cloudgrpc.meta.accounts import users
from cloudgrpc.meta.db import locked, now
from cloudgrpc.meta.events import events
from cloudgrpc.meta.events.events import OPERATOR
from cloudgrpc.meta.models import Account, Session

if TYPE_CHECKING:
    from cloudgrpc.core.nodes.peers import Visitor


def set_quota(user: str, quota_bytes: int, expected_bytes: int | None, operator: str, visitor: Visitor) -> str:
    """Set the quota of an account, and return the account's ID. `user` is that ID or the e-mail address.

    The quota may be lower than the storage that is already used. The account can then store nothing more. If
    `expected_bytes` is not None, the present quota must equal it. Setting the present quota again changes nothing.

    Raises: UserUnknown, QuotaMoved.
    """
    account = _locked(user)
    before = account.quota_bytes
    if expected_bytes is not None and before != expected_bytes:
        raise QuotaMoved(user=account.email, now=format_size(before), expected=format_size(expected_bytes))
    if before != quota_bytes:
        Account.update(quota_bytes=quota_bytes).where(Account.account_id == account.account_id).execute()
        events.record(
            "quota.changed",
            f"the quota of {account.email} was changed from {format_size(before)} to {format_size(quota_bytes)}",
            account_id=account.account_id,
            visitor=visitor,
            by=OPERATOR,
            operator=operator,
            before_bytes=before,
            after_bytes=quota_bytes,
        )
    return str(account.account_id)


def disable(user: str, reason: str, operator: str, visitor: Visitor) -> str:
    """Disable an account: end its sessions and refuse every sign-in. Return the account's ID.

    Its files and shares stay. If the account is already disabled, only the reason is replaced.

    Raises: UserUnknown.
    """
    account = _locked(user)
    if account.disabled_at is not None and account.disabled_reason == reason:
        return str(account.account_id)
    Account.update(disabled_at=account.disabled_at or now(), disabled_reason=reason).where(
        Account.account_id == account.account_id
    ).execute()
    # The sessions stay as tombstones until the account is enabled, so that their holders can learn why they ended.
    is_open = (Session.account == account.account_id) & (Session.expires_at > 0)
    ended = Session.update(expires_at=0, renewal_us=0, peer="", client="").where(is_open).execute()
    events.record(
        "user.disabled",
        f"the account of {account.email} was disabled{f': {reason}' if reason else ''}",
        account_id=account.account_id,
        visitor=visitor,
        by=OPERATOR,
        operator=operator,
        reason=reason,
        sessions_ended=ended,
    )
    return str(account.account_id)


def enable(user: str, operator: str, visitor: Visitor) -> str:
    """Allow sign-in to a disabled account again. Return the account's ID. Raises: UserUnknown."""
    account = _locked(user)
    if account.disabled_at is not None:
        Session.delete().where(Session.account == account.account_id).execute()
        Account.update(disabled_at=None, disabled_reason="").where(Account.account_id == account.account_id).execute()
        events.record(
            "user.enabled",
            f"the account of {account.email} was enabled again",
            account_id=account.account_id,
            visitor=visitor,
            by=OPERATOR,
            operator=operator,
        )
    return str(account.account_id)


def _locked(user: str) -> Account:
    """Lock an account's row, and return its present content. Raises: UserUnknown."""
    account_id = users.find(user).account_id
    account: Account = locked(Account.select().where(Account.account_id == account_id)).get()
    return account
