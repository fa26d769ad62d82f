"""Store reversals and mark the transactions they undo, regardless of which is reported first."""

from __future__ import annotations

from typing import TYPE_CHECKING

import msgspec

from cloudgrpc.core.payments.incoming.transactions import Reversal
from cloudgrpc.meta.db import now
from cloudgrpc.meta.payments.incoming import transactions
from cloudgrpc.meta.payments.models import IncomingReversal, IncomingTransaction, Payment

if TYPE_CHECKING:
    from collections.abc import Collection

    from cloudgrpc.core.payments.incoming.transactions import Transaction

# Built at import time, because msgspec can crash if two threads first use a type concurrently.
_DECODER = msgspec.json.Decoder(list[Reversal])


def apply(reported: Collection[Reversal], saved: Collection[Transaction]) -> None:
    """Store and apply new reversals, and apply existing ones to the transactions that were just saved."""
    known = _stored()
    known_ids = {one.reversal_id for one in known}
    new = {one.reversal_id: one for one in reported if one.reversal_id not in known_ids}
    for reversal in new.values():
        IncomingReversal.create(**msgspec.to_builtins(reversal), created_at=now())

    relevant = [*new.values(), *(one for one in known if one.undone(saved))]
    if not relevant:
        return
    listed = transactions.select(condition=True)
    undone = {one for reversal in relevant for one in reversal.undone(listed) if not one.is_reversed}
    transactions.save([one.as_reversed() for one in undone])


def forget_payers(account_id: str) -> None:
    """Erase payer details from reversals of an account's payments, keeping the IDs that they undo."""
    its_payments = Payment.select(Payment.payment_id).where(Payment.account_id == account_id)
    is_its = IncomingTransaction.payment_id.in_(its_payments)
    its_reversed = transactions.select(is_its & IncomingTransaction.is_reversed)
    if not its_reversed:
        return
    for reversal in _stored():
        if undone := reversal.undone(its_reversed):
            named_keys = " ".join(one.transaction_key for one in undone)
            erasure = IncomingReversal.update(named_keys=named_keys, payer_number="", payer_name="")
            erasure.where(IncomingReversal.reversal_id == reversal.reversal_id).execute()


def _stored() -> list[Reversal]:
    return _DECODER.decode(msgspec.json.encode(list(IncomingReversal.select().dicts())))
