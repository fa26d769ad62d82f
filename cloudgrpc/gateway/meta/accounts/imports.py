"""Store the session for an import, which doesn't count as a sign-in by the account's owner."""

from __future__ import annotations

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.units import format_day
from cloudgrpc.errors import AccountClosed
from cloudgrpc.gateway.meta.accounts import accounts, users
from cloudgrpc.gateway.meta.events import events


def begin(user: str, session: accounts.NewSession, folder_name: str, operator: str) -> None:
    """Open the session and record it in the owner's history.

    Raises: UserUnknown, AccountDisabled, AccountClosed.
    """
    account = users.find(user)
    accounts.check_enabled(account.disabled_at, account.disabled_reason, user=account.email)
    caller = accounts.store_session(account, session)
    if caller.closes_at is not None:
        raise AccountClosed(closes_at=format_day(caller.closes_at), user=account.email)
    event = kinds.ImportStarted(name=folder_name)
    events.record(event, account_id=caller.account_id, peer=session.peer, operator=operator)
