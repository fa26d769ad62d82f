"""Change a payment with a single conditional UPDATE, and record the event."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING, TypedDict, Unpack

from cloudgrpc.base.catalogue import Entry
from cloudgrpc.gateway.meta.events import events
from cloudgrpc.gateway.meta.payments.models import Payment

if TYPE_CHECKING:
    from peewee import ColumnBase

    from cloudgrpc.core.event_kinds import PaymentEvent
    from cloudgrpc.core.nodes.peers import PeerInfo


class PaymentUpdate(TypedDict, total=False):
    """The columns that a payment update can set. A value may be an SQL expression."""

    state: object
    is_unclear: bool
    reference: str
    ussd_code: str
    reason: object
    reason_coded: str
    attention: object
    attention_coded: str
    look_at: object
    completed_at: int
    refunded_at: int
    refund_reason: str
    operator_reference: str
    transaction_key: str
    payer: str
    phone: str
    sealed_phone: str
    claimed_at: int | None
    claim_count: int
    amount_xaf: int
    price_xaf: int
    days: int
    is_money_returned: bool


def change(
    payment_id: str,
    condition: ColumnBase,
    kind: type[PaymentEvent],
    *,
    peer: PeerInfo | None = None,
    operator: str = "",
    **columns: Unpack[PaymentUpdate],
) -> bool:
    """Update a payment and record an event if it matches the condition. Return whether it was updated."""
    # A catalogue entry is stored twice: as English text, and as a code with parameters for translation.
    if isinstance(reason := columns.get("reason"), Entry):
        columns["reason"] = str(reason)
        columns["reason_coded"] = json.dumps(reason.serialize())
    if isinstance(attention := columns.get("attention"), Entry):
        columns["attention"] = str(attention)
        columns["attention_coded"] = json.dumps(attention.serialize())
    if not Payment.update(**columns).where((Payment.payment_id == payment_id) & condition).execute():
        return False
    record(Payment.get_by_id(payment_id), kind, peer=peer, operator=operator)
    return True


def record(payment: Payment, kind: type[PaymentEvent], *, peer: PeerInfo | None = None, operator: str = "") -> None:
    """Record an event for a payment.

    The event is attributed to the admin (`operator`) if given, otherwise to the customer (`peer`), otherwise to the
    cluster.
    """
    event = kind(
        payment_id=payment.payment_id,
        email=payment.email,
        status=payment.state,
        amount_xaf=payment.amount_xaf,
        currency=payment.currency,
        mode=payment.mode,
        tier_name=payment.tier_name,
        bytes=payment.storage_bytes,
        reference=payment.reference or payment.operator_reference,
        reason=payment.refund_reason or payment.reason,
        for_operators=payment.attention,
    )
    events.record(event, account_id=payment.account_id, peer=peer, operator=operator, by=None if peer else "")
