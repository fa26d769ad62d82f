"""Warn the admin when a confirmed payment's money may be missing or the SMS forwarder has gone silent."""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec.structs import replace

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.monitoring.concerns import Concern, ForwarderSilent, MoneyMissing
from cloudgrpc.core.payments.incoming.forwarder import SILENCE_US, Outcome
from cloudgrpc.meta.db import now
from cloudgrpc.meta.payments import claims, payment_changes, payments
from cloudgrpc.meta.payments.incoming import forwarder, transactions
from cloudgrpc.meta.payments.models import IncomingTransaction, Payment

if TYPE_CHECKING:
    from cloudgrpc.core.nodes.peers import Visitor


def concerns() -> list[Concern]:
    found: list[Concern] = []
    if alarms := transactions.with_alarms():
        latest_at = max(transaction.changed_at for transaction, _ in alarms)
        found.append(MoneyMissing(count=len(alarms), latest_at=latest_at))
    if is_forwarder_silent():
        found.append(ForwarderSilent())
    return found


def is_forwarder_silent() -> bool:
    """Return whether a claim's payment SMS is overdue and none at all has arrived since its order."""
    if not forwarder.stored().key_digest:
        return False
    receipts = [one for one in forwarder.last_deliveries() if one.outcome in {Outcome.RECEIPT, Outcome.UNKNOWN_LAYOUT}]
    heard_at = receipts[0].delivered_at if receipts else 0
    is_overdue = (Payment.created_at > heard_at) & (Payment.claimed_at < now() - SILENCE_US)
    keys = {one.transaction_key or "" for one in Payment.select().where(claims.IS_OPEN_CLAIM & is_overdue)}
    return len(transactions.by_key(keys)) < len(keys)


def dismiss(payment_id: str, visitor: Visitor, operator: str) -> None:
    """Dismiss the alarm for a payment that the admin decides to keep.

    Raises: PaymentUnknown, DriveRestored.
    """
    claims.lock_decisions()
    payment = payments.known(payment_id)
    alarmed = [one for one in transactions.select(IncomingTransaction.payment_id == payment_id) if one.alarm]
    if alarmed:
        transactions.save([replace(one, alarm="", dismissed_alarm=one.alarm) for one in alarmed])
        payment_changes.record(payment, kinds.PaymentKept, visitor=visitor, operator=operator)
