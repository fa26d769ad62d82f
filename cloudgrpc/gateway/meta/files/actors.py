"""Act for an account that isn't making the current request, or check what it can access."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass

from cloudgrpc.errors import Missing
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.files import tree


@dataclass(frozen=True)
class Actor:
    """An account as a `Principal` without a session or an access key."""

    account_id: str
    email: str
    root_id: str
    key = None


def from_account(account: Account) -> Actor:
    return Actor(account.account_id, account.email, account.root_id)


def find(account_id: str) -> Actor | None:
    """Return an account as an actor, or None if it has been removed."""
    account = Account.get_or_none(Account.account_id == account_id, Account.root_id != "")
    return from_account(account) if account else None


def find_entry(account_id: str, entry_id: str) -> tree.AccessibleEntry | None:
    """Return a live entry as an account sees it, or None if the account can't access it."""
    with suppress(Missing):
        if actor := find(account_id):
            return tree.resolve_entry(actor, entry_id)
    return None
