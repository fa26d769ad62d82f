"""Store reversals and mark the transactions they undo, regardless of which is reported first."""

from __future__ import annotations

from typing import TYPE_CHECKING

import msgspec

from cloudgrpc.core.payments.incoming.transactions import ReportedReversal
from cloudgrpc.meta.db import now
from cloudgrpc.meta.payments.incoming import transactions
from cloudgrpc.meta.payments.models import IncomingReversal, IncomingTransaction, Payment

if TYPE_CHECKING:
    from collections.abc import Collection

    from cloudgrpc.core.payments.incoming.transactions import ReportedTransaction

# Built at import time, because msgspec can crash if two threads first use a type concurrently.
_DECODER = msgspec.json.Decoder(list[ReportedReversal])


def apply(reported: Collection[ReportedReversal], saved: Collection[ReportedTransaction]) -> None:
    """Store and apply new reversals, and apply existing ones to the transactions that were just saved."""
    known = _load_all()
    known_ids = {item.reversal_id for item in known}
    new = {item.reversal_id: item for item in reported if item.reversal_id not in known_ids}
    for reversal in new.values():
        IncomingReversal.create(**msgspec.to_builtins(reversal), created_at=now())

    relevant = [*new.values(), *(item for item in known if item.find_reversed(saved))]
    if not relevant:
        return
    all_transactions = transactions.select(condition=True)
    undone = {
        item for reversal in relevant for item in reversal.find_reversed(all_transactions) if not item.is_reversed
    }
    transactions.save([item.as_reversed() for item in undone])


def erase_payers(account_id: str) -> None:
    """Erase payer details from reversals of an account's payments, keeping the IDs that they undo."""
    account_payments = Payment.select(Payment.payment_id).where(Payment.account_id == account_id)
    belongs_to_account = IncomingTransaction.payment_id.in_(account_payments)
    reversed_transactions = transactions.select(belongs_to_account & IncomingTransaction.is_reversed)
    if not reversed_transactions:
        return
    for reversal in _load_all():
        if undone := reversal.find_reversed(reversed_transactions):
            named_keys = " ".join(transaction.transaction_key for transaction in undone)
            erasure = IncomingReversal.update(named_keys=named_keys, payer_number="", payer_name="")
            erasure.where(IncomingReversal.reversal_id == reversal.reversal_id).execute()


def _load_all() -> list[ReportedReversal]:
    return _DECODER.decode(msgspec.json.encode(list(IncomingReversal.select().dicts())))
