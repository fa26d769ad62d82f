"""Count the accounts that need each master key, and rewrap account keys after a rotation."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from peewee import ModelUpdate, fn

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.encryption.sealing import get_master_key_id
from cloudgrpc.errors import KeyDamaged, MasterKeyMissing
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.db import rows
from cloudgrpc.gateway.meta.encryption import sealing
from cloudgrpc.gateway.meta.events import events

if TYPE_CHECKING:
    from collections.abc import Sequence

ID_DIGITS = 8


@dataclass(frozen=True)
class MasterKeyUsage:
    """How a master key is used. `accounts` is the number of account keys that it wraps.

    `is_current` means that it's used to wrap new keys. `is_here` means that this process has the key.
    """

    key_id: str
    accounts: int
    is_current: bool
    is_here: bool


def list_usage() -> list[MasterKeyUsage]:
    """Return the usage of each master key, current key first.

    This scans all accounts, so it's only called for admins.
    """
    key_id: Any = fn.SUBSTR(Account.wrapped_key, 1, ID_DIGITS)
    query = Account.select(key_id, fn.COUNT(Account.account_id)).where(Account.wrapped_key != "").group_by(key_id)
    account_counts: dict[str, int] = dict(rows(query))
    keyring = sealing.keyring()
    ids = sorted(keyring.ids | account_counts.keys(), key=lambda each: (each != keyring.current, each))
    return [
        MasterKeyUsage(
            master_key_id,
            account_counts.get(master_key_id, 0),
            master_key_id == keyring.current,
            master_key_id in keyring.ids,
        )
        for master_key_id in ids
    ]


def find_outdated_accounts(after: str, limit: int) -> list[str]:
    """Return the IDs of accounts whose keys are still wrapped with an older master key.

    The IDs are sorted and start after `after`. This scans all accounts.
    """
    key_id: Any = fn.SUBSTR(Account.wrapped_key, 1, ID_DIGITS)
    is_outdated = (Account.wrapped_key != "") & (key_id != sealing.keyring().current)
    query = Account.select(Account.account_id).where((Account.account_id > after) & is_outdated)
    return [account_id for (account_id,) in rows(query.order_by(Account.account_id).limit(limit))]


def rewrap(account_ids: Sequence[str]) -> tuple[int, int]:
    """Rewrap these accounts' keys with the current master key. The account keys themselves don't change.

    Return the number of keys rewrapped, and the number that failed because they're damaged or their old master key is
    missing. Nothing is rewrapped unless every live gateway uses the current master key.
    """
    if not sealing.may_rewrap():
        return 0, 0
    keyring = sealing.keyring()
    rewrapped = 0
    failed = 0
    for account_id in account_ids:
        old = sealing.read_wrapped_key(account_id)
        if not old or get_master_key_id(old) == keyring.current:
            continue
        try:
            new = keyring.rewrap(old)
        except MasterKeyMissing, KeyDamaged:
            failed += 1
        else:
            # If the account has been removed in the meantime, this updates nothing, so its key stays deleted as it
            # must.
            rewrapped += _rewrap(account_id, old, new)
    if rewrapped:
        events.record(kinds.KeysRewrapped(key_id=keyring.current, accounts=rewrapped), by="")
    return rewrapped, failed


@prepared.change
def _rewrap(account_id: str, old: str, wrapped_key: str) -> ModelUpdate:
    query = Account.update(wrapped_key=wrapped_key)
    return query.where((Account.account_id == account_id) & (Account.wrapped_key == old))
