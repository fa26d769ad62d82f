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
from cloudgrpc.core.payments.incoming.matching import UnlistedConfirmation
from cloudgrpc.core.payments.incoming.transactions import (
    RETENTION_US,
    UNCHECKED_LISTING_US,
    UNRESOLVED_RETENTION_US,
    PaymentAlarm,
    ReportedTransaction,
    TransactionHoldReason,
    TransactionSource,
)
from cloudgrpc.core.payments.payment_states import PaymentState
from cloudgrpc.gateway.meta.accounts import overcommit
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.clock.confirmed_time import confirmed_now
from cloudgrpc.gateway.meta.db import now, rows
from cloudgrpc.gateway.meta.files.tree import replace_nul, split_batches
from cloudgrpc.gateway.meta.payments.models import IncomingReversal, IncomingTransaction, Payment, TransactionAlias

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable

MAX_LISTED = 500
ROWS_PER_INSERT = 40

_HAS_ALARM = IncomingTransaction.alarm.in_([alarm.value for alarm in PaymentAlarm])
_IS_UNCHECKED = (
    (IncomingTransaction.payment_id != "")
    & (IncomingTransaction.sender != "")
    & (IncomingTransaction.source == TransactionSource.SMS)
    & (IncomingTransaction.dismissed_alarm == "")
)

# Built at import time, because msgspec can crash if two threads first use a type concurrently.
_DECODER = msgspec.json.Decoder(list[ReportedTransaction])


def select(condition: Any, limit: int | None = None) -> list[ReportedTransaction]:
    """Return the transactions that match a condition, newest first."""
    timestamp = fn.COALESCE(IncomingTransaction.occurred_at, IncomingTransaction.created_at)
    query = (
        IncomingTransaction.select().where(condition).order_by(timestamp.desc(), IncomingTransaction.transaction_key)
    )
    return _DECODER.decode(msgspec.json.encode(list(query.limit(limit).dicts())))


def get_by_keys(keys: Iterable[str]) -> dict[str, ReportedTransaction]:
    results = (select(IncomingTransaction.transaction_key.in_(batch)) for batch in split_batches(list(keys)))
    return {transaction.transaction_key: transaction for batch in results for transaction in batch}


def find(key: str) -> ReportedTransaction | None:
    """Look up a transaction by its own ID, falling back to the ID from the payer's mobile network."""
    matches = select(IncomingTransaction.transaction_key == key) or select(IncomingTransaction.other_key == key)
    return matches[0] if len(matches) == 1 else None


def save(changed: Collection[ReportedTransaction]) -> None:
    """Insert or replace transactions."""
    current_time = now()
    for batch in chunked(changed, ROWS_PER_INSERT):
        keys = [transaction.transaction_key for transaction in batch]
        IncomingTransaction.delete().where(IncomingTransaction.transaction_key.in_(keys)).execute()
        stamped = [
            replace(transaction, changed_at=max(current_time, transaction.changed_at + 1)) for transaction in batch
        ]
        IncomingTransaction.insert_many(msgspec.to_builtins(stamped)).execute()


def hold(listed: Iterable[ReportedTransaction], *reasons: str, lifted: Collection[str] = ()) -> None:
    """Add and lift hold reasons on these transactions, skipping any that are used."""
    changes = [(item, item.with_holds(*reasons, lifted=lifted)) for item in listed if not item.payment_id]
    save([after for before, after in changes if after != before])


def list_unused(search: str = "") -> list[ReportedTransaction]:
    """Return the newest unused transactions. `search` matches part of an ID, payer name or payer number.

    Transactions marked as not for storage only appear in search results.
    """
    condition = IncomingTransaction.payment_id == ""
    if search:
        text = replace_nul(search)
        key = transaction_ids.make_key(text) or text
        condition &= (
            IncomingTransaction.transaction_key.contains(key)
            | IncomingTransaction.payer_number.contains(key)
            | IncomingTransaction.payer_name.contains(text)
        )
    else:
        condition &= IncomingTransaction.hold != TransactionHoldReason.EXCLUDED
    return select(condition, MAX_LISTED)


def list_unlisted_confirmations() -> list[UnlistedConfirmation]:
    """Return the payments confirmed by hand that no SMS or statement has been linked to yet."""
    linked = IncomingTransaction.alias()
    reported = linked.select().where(linked.payment_id == Payment.payment_id, linked.source != TransactionSource.TYPED)
    query = (
        Payment.select(Payment.account_id, Payment.payer, Payment.received_amount, IncomingTransaction.created_at)
        .select_extend(Payment.created_at, Payment.payment_id, Payment.email)
        .join(IncomingTransaction, on=IncomingTransaction.payment_id == Payment.payment_id)
        .where(IncomingTransaction.source == TransactionSource.TYPED, ~fn.EXISTS(reported))
    )
    return [UnlistedConfirmation(*row) for row in rows(query)]


def list_with_alarms() -> list[tuple[ReportedTransaction, Payment]]:
    """Return the payments whose money may be missing, excluding refunded ones."""
    return _with_completed_payments(select(_HAS_ALARM))


def list_unchecked() -> list[tuple[ReportedTransaction, Payment]]:
    """Return the payments that are backed only by a forwarded SMS and have no alarm."""
    return _with_completed_payments(select(_IS_UNCHECKED & ~_HAS_ALARM))


def list_recent_unchecked() -> list[tuple[ReportedTransaction, Payment]]:
    is_recent = IncomingTransaction.created_at > now() - UNCHECKED_LISTING_US
    return _with_completed_payments(select(_IS_UNCHECKED & ~_HAS_ALARM & is_recent))


def _with_completed_payments(used: list[ReportedTransaction]) -> list[tuple[ReportedTransaction, Payment]]:
    completed = {}
    for batch in split_batches([transaction.payment_id for transaction in used]):
        for payment in Payment.select().where(Payment.payment_id.in_(batch), Payment.state == PaymentState.COMPLETED):
            completed[payment.payment_id] = payment
    return [
        (transaction, completed[transaction.payment_id]) for transaction in used if transaction.payment_id in completed
    ]


def sum_auto_confirmed_today() -> int:
    """Return the total amount of the payments confirmed automatically in the last 24 hours."""
    recent = IncomingTransaction.select(IncomingTransaction.payment_id)
    is_recent = Payment.payment_id.in_(recent.where(IncomingTransaction.auto_confirmed_at > now() - DAY_US))
    return int(Payment.select(fn.SUM(Payment.received_amount)).where(is_recent).scalar() or 0)


def find_payment_ids(keys: Iterable[str]) -> dict[str, str]:
    """Map each of these transaction IDs that has been used to the ID of the payment that used it."""
    payment_ids: dict[str, str] = {}
    for batch in split_batches(list(keys)):
        aliases = TransactionAlias.select(TransactionAlias.transaction_key, TransactionAlias.payment_id)
        payment_ids.update(rows(aliases.where(TransactionAlias.transaction_key.in_(batch))))
        paid = Payment.select(Payment.transaction_key, Payment.payment_id).where(Payment.received_amount.is_null(False))
        payment_ids.update(rows(paid.where(Payment.transaction_key.in_(batch))))
    return payment_ids


def add_aliases(payment_id: str, keys: set[str]) -> None:
    """Mark these transaction IDs as used by the payment, skipping any that are already used."""
    for key in keys - {"", *find_payment_ids(keys)}:
        TransactionAlias.create(transaction_key=key, payment_id=payment_id)


def erase_payers(account_id: str) -> None:
    """Erase the payer names and numbers from the transactions for an account's payments."""
    account_payments = Payment.select(Payment.payment_id).where(Payment.account_id == account_id)
    erasure = IncomingTransaction.update(payer_number="", payer_name="", changed_at=IncomingTransaction.changed_at + 1)
    erasure.where(IncomingTransaction.payment_id.in_(account_payments)).execute()


def filter_by_removed_account(payment_ids: Iterable[str]) -> set[str]:
    """Return the subset of `payment_ids` whose account was removed, so payer details must stay erased."""
    customer = Account.select(Account.account_id).where(Account.account_id == Payment.account_id, Account.root_id != "")
    query = Payment.select(Payment.payment_id).where(~fn.EXISTS(customer))
    results = (query.where(Payment.payment_id.in_(batch)) for batch in split_batches(list(payment_ids)))
    return {payment.payment_id for batch in results for payment in batch}


def has_expired_rows() -> bool:
    return any(table.select().where(is_expired).exists() for table, is_expired in _build_expiry_conditions().items())


def expire() -> None:
    overcommit.lock_quotas()
    for table, is_expired in _build_expiry_conditions().items():
        table.delete().where(is_expired).execute()


def _build_expiry_conditions() -> dict[Any, Any]:
    """Map each table to the condition that matches its expired rows."""
    current_time = confirmed_now()
    is_in_doubt = (_HAS_ALARM | _IS_UNCHECKED) & (
        IncomingTransaction.created_at > current_time - UNRESOLVED_RETENTION_US
    )
    return {
        IncomingTransaction: (IncomingTransaction.created_at < current_time - RETENTION_US) & ~is_in_doubt,
        IncomingReversal: IncomingReversal.created_at < current_time - RETENTION_US,
    }
