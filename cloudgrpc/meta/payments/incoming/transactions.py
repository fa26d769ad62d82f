"""Store and look up incoming transactions, and track which transaction IDs have been used.

The rows expire, but a used ID stays used, because it's stored in its payment or in an alias of that payment.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import msgspec
from msgspec.structs import replace
from peewee import chunked, fn

from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.payments import transaction_ids
from cloudgrpc.core.payments.incoming.transactions import KEPT_IN_DOUBT_US, KEPT_US, Alarm, Source, Transaction
from cloudgrpc.core.payments.payment_states import State
from cloudgrpc.meta.accounts import overcommit
from cloudgrpc.meta.accounts.models import Account
from cloudgrpc.meta.clock.confirmed import confirmed_now
from cloudgrpc.meta.db import now, rows
from cloudgrpc.meta.files.tree import batches, without_nul
from cloudgrpc.meta.payments.models import IncomingReversal, IncomingTransaction, Payment, TransactionAlias

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable

MAX_LISTED = 500
ROWS_PER_INSERT = 40

_HAS_ALARM = IncomingTransaction.alarm.in_([alarm.value for alarm in Alarm])
_IS_UNCHECKED = (
    (IncomingTransaction.payment_id != "")
    & (IncomingTransaction.sender != "")
    & (IncomingTransaction.source == Source.SMS)
    & (IncomingTransaction.dismissed_alarm == "")
)

# Built at import time, because msgspec can crash if two threads first use a type concurrently.
_DECODER = msgspec.json.Decoder(list[Transaction])


def select(condition: Any, limit: int | None = None) -> list[Transaction]:
    """Return the transactions that match a condition, newest first."""
    moment = fn.COALESCE(IncomingTransaction.occurred_at, IncomingTransaction.created_at)
    query = IncomingTransaction.select().where(condition).order_by(moment.desc(), IncomingTransaction.transaction_key)
    return _DECODER.decode(msgspec.json.encode(list(query.limit(limit).dicts())))


def by_key(keys: Iterable[str]) -> dict[str, Transaction]:
    found = (select(IncomingTransaction.transaction_key.in_(batch)) for batch in batches(list(keys)))
    return {one.transaction_key: one for batch in found for one in batch}


def find(key: str) -> Transaction | None:
    """Look up a transaction by its own ID, falling back to the ID from the payer's mobile network."""
    found = select(IncomingTransaction.transaction_key == key) or select(IncomingTransaction.other_key == key)
    return found[0] if len(found) == 1 else None


def save(changed: Collection[Transaction]) -> None:
    """Insert or replace transactions."""
    moment = now()
    for batch in chunked(changed, ROWS_PER_INSERT):
        keys = [one.transaction_key for one in batch]
        IncomingTransaction.delete().where(IncomingTransaction.transaction_key.in_(keys)).execute()
        stamped = [replace(one, changed_at=max(moment, one.changed_at + 1)) for one in batch]
        IncomingTransaction.insert_many(msgspec.to_builtins(stamped)).execute()


def unused(search: str = "") -> list[Transaction]:
    """Return the newest unused transactions. `search` matches part of an ID, payer name or payer number."""
    condition = IncomingTransaction.payment_id == ""
    if search:
        text = without_nul(search)
        key = transaction_ids.key(text) or text
        condition &= (
            IncomingTransaction.transaction_key.contains(key)
            | IncomingTransaction.payer_number.contains(key)
            | IncomingTransaction.payer_name.contains(text)
        )
    return select(condition, MAX_LISTED)


def with_alarms() -> list[tuple[Transaction, Payment]]:
    """Return the payments whose money may be missing, excluding refunded ones."""
    return _with_completed_payments(select(_HAS_ALARM))


def unchecked() -> list[tuple[Transaction, Payment]]:
    """Return the payments that are backed only by a forwarded SMS and have no alarm."""
    return _with_completed_payments(select(_IS_UNCHECKED & ~_HAS_ALARM))


def _with_completed_payments(used: list[Transaction]) -> list[tuple[Transaction, Payment]]:
    completed = {}
    for batch in batches([one.payment_id for one in used]):
        for payment in Payment.select().where(Payment.payment_id.in_(batch), Payment.state == State.COMPLETED):
            completed[payment.payment_id] = payment
    return [(one, completed[one.payment_id]) for one in used if one.payment_id in completed]


def auto_confirmed_today() -> int:
    """Return the total amount of the payments confirmed automatically in the last 24 hours."""
    recent = IncomingTransaction.select(IncomingTransaction.payment_id)
    is_recent = Payment.payment_id.in_(recent.where(IncomingTransaction.auto_confirmed_at > now() - DAY_US))
    return int(Payment.select(fn.SUM(Payment.received_amount)).where(is_recent).scalar() or 0)


def users_of(keys: Iterable[str]) -> dict[str, str]:
    """Map each of these transaction IDs that has been used to the ID of the payment that used it."""
    found: dict[str, str] = {}
    for batch in batches(list(keys)):
        aliases = TransactionAlias.select(TransactionAlias.transaction_key, TransactionAlias.payment_id)
        found.update(rows(aliases.where(TransactionAlias.transaction_key.in_(batch))))
        paid = Payment.select(Payment.transaction_key, Payment.payment_id).where(Payment.received_amount.is_null(False))
        found.update(rows(paid.where(Payment.transaction_key.in_(batch))))
    return found


def add_aliases(payment_id: str, keys: set[str]) -> None:
    """Mark these transaction IDs as used by the payment, skipping any that are already used."""
    for key in keys - {"", *users_of(keys)}:
        TransactionAlias.create(transaction_key=key, payment_id=payment_id)


def forget_payers(account_id: str) -> None:
    """Erase the payer names and numbers from the transactions for an account's payments."""
    its_payments = Payment.select(Payment.payment_id).where(Payment.account_id == account_id)
    erasure = IncomingTransaction.update(payer_number="", payer_name="", changed_at=IncomingTransaction.changed_at + 1)
    erasure.where(IncomingTransaction.payment_id.in_(its_payments)).execute()


def of_removed_buyers(payment_ids: Iterable[str]) -> set[str]:
    """Return the subset of `payment_ids` whose account was removed, so payer details must stay erased."""
    buyer = Account.select(Account.account_id).where(Account.account_id == Payment.account_id, Account.root_id != "")
    query = Payment.select(Payment.payment_id).where(~fn.EXISTS(buyer))
    found = (query.where(Payment.payment_id.in_(batch)) for batch in batches(list(payment_ids)))
    return {payment.payment_id for batch in found for payment in batch}


def has_expired_rows() -> bool:
    return any(table.select().where(is_expired).exists() for table, is_expired in _expired().items())


def expire() -> None:
    overcommit.lock_quotas()
    for table, is_expired in _expired().items():
        table.delete().where(is_expired).execute()


def _expired() -> dict[Any, Any]:
    """Map each table to the condition that matches its expired rows."""
    moment = confirmed_now()
    is_in_doubt = (_HAS_ALARM | _IS_UNCHECKED) & (IncomingTransaction.created_at > moment - KEPT_IN_DOUBT_US)
    return {
        IncomingTransaction: (IncomingTransaction.created_at < moment - KEPT_US) & ~is_in_doubt,
        IncomingReversal: IncomingReversal.created_at < moment - KEPT_US,
    }
