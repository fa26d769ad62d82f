"""Convert payments to protobuf messages, and validate payment IDs."""

from __future__ import annotations

import json
import re
from typing import TYPE_CHECKING, Any

from cloudgrpc.core.payments import transfers
from cloudgrpc.core.payments.money import format_money
from cloudgrpc.core.payments.offers import TRANSFER, describe_gift, describe_state
from cloudgrpc.core.payments.payment_states import PaymentState
from cloudgrpc.core.payments.phone import USSD
from cloudgrpc.core.units import format_rfc3339
from cloudgrpc.errors import PaymentUnknown
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from cloudgrpc.core.payments.payment_numbers import PaymentNumber
    from cloudgrpc.core.payments.plans import PlanForecast
    from cloudgrpc.gateway.meta.payments.models import Payment, Plan
    from cloudgrpc.gateway.meta.payments.plans import QuotaSource

SELLER_FIELDS = ("seller_name", "seller_address", "seller_tax_id")
PAYMENT_ID = re.compile(r"[0-9a-f]{32}\Z")


def parse_payment_id(text: str) -> str:
    """Validate and return a payment ID. Raises: PaymentUnknown, so invalid text never reaches the database."""
    if not PAYMENT_ID.match(text):
        raise PaymentUnknown
    return text


def words(payment: Payment) -> str:
    """Return a payment's status message for the customer. Paid gifts and transfers have their own wording."""
    if payment.is_gift and payment.completed_at:
        return describe_gift(payment.state, is_used=bool(payment.redemption_id), storage_bytes=payment.storage_bytes)
    if payment.mode == TRANSFER and payment.state in transfers.DESCRIPTIONS:
        return transfers.DESCRIPTIONS[payment.state].format(
            amount=format_money(payment.amount_xaf, payment.currency),
            place=f"{payment.place_name} {payment.place_number}",
            transaction=f"Transaction {payment.operator_reference}" if payment.operator_reference else "Your transfer",
            reason=payment.reason,
        )
    return describe_state(
        payment.state,
        is_unclear=is_unclear(payment),
        reason=payment.reason,
        storage_bytes=payment.storage_bytes,
        ussd_code=_ussd_code(payment),
    )


def is_unclear(payment: Payment) -> bool:
    """Return whether the customer must not pay again yet, because money may already have been transferred.

    This includes payments that are waiting for an admin.
    """
    return payment.is_unclear or (payment.state == PaymentState.PROCESSING and payment.attention != "")


def added_bytes(payment: Payment) -> int:
    return payment.storage_bytes if payment.state == PaymentState.COMPLETED and not payment.is_gift else 0


def record(payment: Payment) -> pb.PaymentRecord:
    """Serialize a payment for its customer."""
    seller: dict[str, Any] = dict(zip(SELLER_FIELDS, payment.seller.splitlines(), strict=False))
    is_failed = payment.state == PaymentState.FAILED
    return pb.PaymentRecord(
        payment_id=payment.payment_id,
        tier_name=payment.tier_name,
        amount_xaf=payment.amount_xaf,
        storage_bytes=payment.storage_bytes,
        provider=payment.provider,
        status=payment.state,
        created_at=format_rfc3339(payment.created_at),
        completed_at=format_rfc3339(payment.completed_at),
        tier_id=payment.tier_id,
        price_xaf=payment.price_xaf,
        price=payment.price_xaf,
        amount=payment.amount_xaf,
        currency=payment.currency,
        phone_number="" if payment.mode == TRANSFER else payment.phone,
        transaction_ref=payment.reference or "",
        operator_reference=payment.operator_reference,
        ussd_code=_ussd_code(payment),
        mode=payment.mode,
        is_unclear=is_unclear(payment),
        message=words(payment),
        storage_added=added_bytes(payment),
        refunded_at=format_rfc3339(payment.refunded_at),
        refund_reason=payment.refund_reason,
        request_id=payment.request_id or "",
        reason=payment.reason if is_failed else "",
        failure=pb.Coded(**json.loads(payment.reason_coded)) if is_failed and payment.reason_coded else None,
        days=payment.days,
        quantity=payment.quantity,
        valid_from=format_rfc3339(payment.from_at),
        valid_until=format_rfc3339(payment.until_at),
        receipt_number=payment.receipt_number or 0,
        is_gift=payment.is_gift,
        is_gift_used=bool(payment.redemption_id),
        place_name=payment.place_name,
        place_number=payment.place_number,
        payer=payment.payer,
        claimed_at=format_rfc3339(payment.claimed_at),
        received_amount=payment.received_amount or 0,
        is_money_returned=payment.is_money_returned,
        owed_amount=payment.owed_amount,
        **seller,
    )


def serialize_payment_number(row: PaymentNumber) -> pb.PaymentPlace:
    return pb.PaymentPlace(
        place_id=row.place_id, name=row.name, number=row.number, holder=row.holder, instruction=row.instruction
    )


def serialize_storage_source(source: QuotaSource) -> pb.StorageSource:
    return pb.StorageSource(
        storage_bytes=source.storage_bytes,
        tier_name=source.tier_name,
        payment_id=source.payment_id,
        valid_from=format_rfc3339(source.from_at),
        valid_until=format_rfc3339(source.until_at),
    )


def serialize_forecast(forecast: PlanForecast) -> pb.OrderForecast:
    return pb.OrderForecast(
        start=forecast.start,
        valid_from=format_rfc3339(forecast.period.from_at),
        valid_until=format_rfc3339(forecast.period.until_at),
        replaced_bytes=forecast.replaced_bytes,
        credited_days=forecast.credited_days,
    )


def serialize_storage_plan(row: Plan, renewal: Payment, phone: str, *, is_renewal_claimed: bool) -> pb.StoragePlan:
    """Serialize an account's time-limited storage. `renewal` is the past purchase whose tier is offered again.

    `is_ending` means that it's time to remind the customer that the storage is expiring. It's false while a claimed
    renewal is waiting for the admin, because the customer would otherwise pay twice.
    """
    return pb.StoragePlan(
        storage_bytes=row.storage_bytes,
        until=format_rfc3339(row.until_at) if row.storage_bytes else "",
        ended_at=format_rfc3339(row.ended_at),
        is_ending=bool(row.storage_bytes and row.reminders) and not is_renewal_claimed,
        tier_id=renewal.tier_id,
        tier_name=renewal.tier_name,
        quantity=renewal.quantity,
        provider=row.provider,
        phone_number=phone,
        is_extended=row.is_extended,
        place_name=renewal.place_name,
        payer_number=renewal.payer if renewal.phone else "",
    )


def serialize_admin_record(payment: Payment) -> pb.PaymentRecord:
    """Serialize a payment for admins."""
    message = record(payment)
    message.email = payment.email
    message.user_id = payment.account_id
    message.attention = payment.attention
    if payment.attention and payment.attention_coded:
        message.attention_coded.CopyFrom(pb.Coded(**json.loads(payment.attention_coded)))
    if payment.fee_cents is not None:
        message.fee_xaf = payment.fee_cents / 100
        message.fee = message.fee_xaf
    message.looks_again_at = format_rfc3339(payment.look_at)
    return message


def _ussd_code(payment: Payment) -> str:
    return payment.ussd_code or USSD.get(payment.provider, "")
