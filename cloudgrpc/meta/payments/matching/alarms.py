"""Warn the admin when a confirmed payment's money may be missing or the SMS forwarder has gone silent."""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec.structs import replace

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.monitoring.admin_warnings import AdminWarning, ForwarderSilent, MoneyMissing
from cloudgrpc.core.payments.incoming.forwarder import SILENCE_US, ForwardedSmsOutcome
from cloudgrpc.meta.db import now
from cloudgrpc.meta.payments import claims, payment_changes, payments
from cloudgrpc.meta.payments.incoming import forwarder, transactions
from cloudgrpc.meta.payments.models import IncomingTransaction, Payment

if TYPE_CHECKING:
    from cloudgrpc.core.nodes.peers import PeerInfo


def get_warnings() -> list[AdminWarning]:
    warnings: list[AdminWarning] = []
    if alarms := transactions.list_with_alarms():
        latest_at = max(transaction.changed_at for transaction, _ in alarms)
        warnings.append(MoneyMissing(count=len(alarms), latest_at=latest_at))
    if is_forwarder_silent():
        warnings.append(ForwarderSilent())
    return warnings


def is_forwarder_silent() -> bool:
    """Return whether a claim's payment SMS is overdue and none at all has arrived since its order."""
    if not forwarder.load().key_digest:
        return False
    deliveries = [
        row
        for row in forwarder.get_last_deliveries()
        if row.outcome in {ForwardedSmsOutcome.RECEIPT, ForwardedSmsOutcome.UNKNOWN_LAYOUT}
    ]
    last_sms_at = deliveries[0].delivered_at if deliveries else 0
    is_overdue = (Payment.created_at > last_sms_at) & (Payment.claimed_at < now() - SILENCE_US)
    keys = {row.transaction_key or "" for row in Payment.select().where(claims.IS_OPEN_CLAIM & is_overdue)}
    return len(transactions.get_by_keys(keys)) < len(keys)


def dismiss(payment_id: str, visitor: PeerInfo, operator: str) -> None:
    """Dismiss the alarm for a payment that the admin decides to keep.

    Raises: PaymentUnknown, DriveRestored.
    """
    claims.lock_decisions()
    payment = payments.get_payment(payment_id)
    alarmed = [
        transaction
        for transaction in transactions.select(IncomingTransaction.payment_id == payment_id)
        if transaction.alarm
    ]
    if alarmed:
        transactions.save(
            [replace(transaction, alarm="", dismissed_alarm=transaction.alarm) for transaction in alarmed]
        )
        payment_changes.record(payment, kinds.PaymentKept, visitor=visitor, operator=operator)
