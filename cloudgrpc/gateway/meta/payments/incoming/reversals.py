"""Detect returned payments: store reversals, mark the transactions they undo, and put uncertain matches on hold.

A reversal and its transaction may be reported in either order.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import msgspec

from cloudgrpc.core.payments.incoming import returns
from cloudgrpc.core.payments.incoming.transactions import ReportedReversal, TransactionHoldReason
from cloudgrpc.gateway.meta.payments.incoming import transactions
from cloudgrpc.gateway.meta.payments.models import IncomingReversal, IncomingTransaction, Payment

if TYPE_CHECKING:
    from collections.abc import Collection

    from peewee import ColumnBase

    from cloudgrpc.core.payments.incoming.balances import BalanceDrop
    from cloudgrpc.core.payments.incoming.returns import OutgoingTransfer
    from cloudgrpc.core.payments.incoming.transactions import ReportedTransaction

# Built at import time, because msgspec can crash if two threads first use a type concurrently.
_DECODER = msgspec.json.Decoder(list[ReportedReversal])


def apply(reported: Collection[ReportedReversal], saved: Collection[ReportedTransaction]) -> None:
    """Store and apply new reversals, and apply existing ones to the transactions that were just saved."""
    known = _select(condition=True)
    known_ids = {item.reversal_id for item in known}
    new = {item.reversal_id: item for item in reported if item.reversal_id not in known_ids}
    for reversal in new.values():
        IncomingReversal.create(**msgspec.to_builtins(reversal))

    relevant = [*new.values(), *(item for item in known if item.find_reversed(saved) or item.find_suspects(saved))]
    if not relevant:
        return
    all_transactions = transactions.select(condition=True)
    undone = {
        item for reversal in relevant for item in reversal.find_reversed(all_transactions) if not item.is_reversed
    }
    transactions.save([item.as_reversed() for item in undone])
    suspects = {item for reversal in relevant for item in reversal.find_suspects(all_transactions)}
    transactions.hold(suspects - undone, TransactionHoldReason.REVERSAL)


def hold_returned(transfers: Collection[OutgoingTransfer], except_key: str = "") -> None:
    """Put unused transactions on hold if these transfers may have refunded them."""
    if transfers:
        is_unused = (IncomingTransaction.payment_id == "") & (IncomingTransaction.transaction_key != except_key)
        returned = returns.find_returned(transfers, transactions.select(is_unused))
        transactions.hold(returned, TransactionHoldReason.RETURNED)


def hold_before_drops(drops: Collection[BalanceDrop], sender: str) -> None:
    """Put unused transactions on hold if their refund could explain a balance drop reported by this sender."""
    if drops:
        unused = transactions.select(
            (IncomingTransaction.payment_id == "") & IncomingTransaction.sender.in_([sender, ""])
        )
        for item in unused:
            transactions.hold([item], *(drop.choose_hold(item) for drop in drops if drop.may_include(item)))


def list_unmatched(since: int) -> list[ReportedReversal]:
    """Return the recent reversals that match no transaction, but have the amount of a payment that was confirmed."""
    is_recent = (IncomingReversal.created_at > since) & (IncomingReversal.latest_at > since)
    recent = _select(is_recent)
    if not recent:
        return []
    listed = transactions.select(condition=True)
    return [
        reversal
        for reversal in recent
        if not reversal.find_reversed(listed)
        and any(item.payment_id and not item.is_reversed for item in reversal.find_suspects(listed))
    ]


def erase_payers(account_id: str) -> None:
    """Erase payer details from reversals of an account's payments, keeping the IDs that they undo."""
    account_payments = Payment.select(Payment.payment_id).where(Payment.account_id == account_id)
    belongs_to_account = IncomingTransaction.payment_id.in_(account_payments)
    reversed_transactions = transactions.select(belongs_to_account & IncomingTransaction.is_reversed)
    if not reversed_transactions:
        return
    for reversal in _select(condition=True):
        if undone := reversal.find_reversed(reversed_transactions):
            named_keys = " ".join(transaction.transaction_key for transaction in undone)
            erasure = IncomingReversal.update(named_keys=named_keys, payer_number="", payer_name="")
            erasure.where(IncomingReversal.reversal_id == reversal.reversal_id).execute()


def _select(condition: ColumnBase | bool) -> list[ReportedReversal]:
    return _DECODER.decode(msgspec.json.encode(list(IncomingReversal.select().where(condition).dicts())))
