"""Convert payments to messages, and check payment IDs."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

from cloudgrpc.core.payments.offers import describe_state
from cloudgrpc.core.payments.payment_states import State
from cloudgrpc.core.payments.phone import USSD
from cloudgrpc.core.units import rfc3339
from cloudgrpc.errors import PaymentUnknown
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from cloudgrpc.meta.payment_models import Payment

PAYMENT_ID = re.compile(r"[0-9a-f]{32}\Z")


def payment_id(text: str) -> str:
    """Return a valid ID. Raises: PaymentUnknown for any other text, which never reaches the database."""
    if not PAYMENT_ID.match(text):
        raise PaymentUnknown
    return text


def words(payment: Payment) -> str:
    return describe_state(
        payment.state,
        is_unclear=is_unclear(payment),
        reason=payment.reason,
        storage_bytes=payment.storage_bytes,
        ussd_code=_ussd(payment),
    )


def is_unclear(payment: Payment) -> bool:
    """Return whether the buyer must not pay again yet, because money may have moved.

    That includes payments that wait for an operator.
    """
    return payment.is_unclear or (payment.state == State.PROCESSING and payment.attention != "")


def added(payment: Payment) -> int:
    return payment.storage_bytes if payment.state == State.COMPLETED else 0


def record(payment: Payment) -> pb.PaymentRecord:
    """Return a payment as its buyer sees it."""
    return pb.PaymentRecord(
        payment_id=payment.payment_id,
        tier_name=payment.tier_name,
        amount_xaf=payment.amount_xaf,
        storage_bytes=payment.storage_bytes,
        provider=payment.provider,
        status=payment.state,
        created_at=rfc3339(payment.created_at),
        completed_at=rfc3339(payment.completed_at),
        tier_id=payment.tier_id,
        price_xaf=payment.price_xaf,
        phone_number=payment.phone,
        transaction_ref=payment.reference or "",
        ussd_code=_ussd(payment),
        mode=payment.mode,
        is_unclear=is_unclear(payment),
        message=words(payment),
        storage_added=added(payment),
        refunded_at=rfc3339(payment.refunded_at),
        refund_reason=payment.refund_reason,
        request_id=payment.request_id or "",
        reason=payment.reason if payment.state == State.FAILED else "",
    )


def full_record(payment: Payment) -> pb.PaymentRecord:
    """Return a payment as operators see it."""
    message = record(payment)
    message.email = payment.email
    message.user_id = payment.account_id
    message.attention = payment.attention
    message.looks_again_at = rfc3339(payment.look_at)
    return message


def _ussd(payment: Payment) -> str:
    return payment.ussd_code or USSD.get(payment.provider, "")
