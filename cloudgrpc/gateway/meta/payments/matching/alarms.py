"""Warn the admin when a confirmed payment's money may be missing or the SMS forwarder has gone silent."""

from __future__ import annotations

from decimal import Decimal
from statistics import mode
from typing import TYPE_CHECKING

from msgspec.structs import replace

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.monitoring.admin_warnings import (
    AdminWarning,
    BalanceUnconfirmed,
    ForwarderSilent,
    MoneyMaybeCounted,
    MoneyMissing,
    MoneyWithoutOrder,
    OrdersUnclaimed,
    PaymentsDisputed,
    ReversalUnmatched,
)
from cloudgrpc.core.payments import transaction_ids
from cloudgrpc.core.payments.incoming import matching
from cloudgrpc.core.payments.incoming.forwarder import SILENCE_US, ForwardedSmsOutcome
from cloudgrpc.core.payments.incoming.transactions import PaymentAlarm
from cloudgrpc.core.payments.payment_ids import SHORT_ID_DIGITS
from cloudgrpc.gateway.meta.accounts import overcommit
from cloudgrpc.gateway.meta.db import now, rows
from cloudgrpc.gateway.meta.payments import claims, payment_changes, payments, unclaimed_money
from cloudgrpc.gateway.meta.payments.incoming import forwarder, reversals, transactions, wallets
from cloudgrpc.gateway.meta.payments.models import IncomingTransaction, Payment

if TYPE_CHECKING:
    from collections.abc import Iterator

    from cloudgrpc.core.nodes.peers import PeerInfo
    from cloudgrpc.gateway.meta.accounts.accounts import Caller

# How long the warning is shown. It can't be dismissed, because it isn't about a particular payment.
UNMATCHED_REVERSAL_WARNING_US = 2 * DAY_US


def get_warnings() -> list[AdminWarning]:
    warnings: list[AdminWarning] = []
    alarmed = [transaction for transaction, _ in transactions.list_with_alarms()]
    if missing := [item.changed_at for item in alarmed if item.alarm != PaymentAlarm.DISPUTED]:
        warnings.append(MoneyMissing(count=len(missing), latest_at=max(missing)))
    if disputed := [item.changed_at for item in alarmed if item.alarm == PaymentAlarm.DISPUTED]:
        warnings.append(PaymentsDisputed(count=len(disputed), latest_at=max(disputed)))
    warnings += _warn_of_unused_money()
    if forwarder.load().rules.confirms and wallets.list_unconfirmed_debits():
        warnings.append(BalanceUnconfirmed())
    if unmatched := reversals.list_unmatched(since=now() - UNMATCHED_REVERSAL_WARNING_US):
        amounts = ", ".join(sorted({f"{(item.amount or Decimal(0)).normalize():f}" for item in unmatched}))
        warnings.append(ReversalUnmatched(amounts=amounts, latest_at=max(item.created_at for item in unmatched)))
    if is_forwarder_silent():
        warnings.append(ForwarderSilent())
    return warnings


def _warn_of_unused_money() -> Iterator[AdminWarning]:
    """Yield the warnings about unclaimed money that is probably for storage. Each transaction is in only one."""
    suggested = {item for matches in unclaimed_money.list_suggestions().values() for item in matches}
    without_order = set(unclaimed_money.list_without_order() if forwarder.load().rules.is_storage_only else ())
    unused = suggested | without_order
    unlisted = transactions.list_unlisted_confirmations() if unused else []
    counted = {item: use for item in unused if (use := matching.find_earlier_use(item, unlisted))}
    if counted:
        payment_ids = ", ".join(sorted({use.payment_id[:SHORT_ID_DIGITS] for use in counted.values()}))
        yield MoneyMaybeCounted(payment_ids=payment_ids, latest_at=max(item.created_at for item in counted))
    for warning, money in ((OrdersUnclaimed, suggested), (MoneyWithoutOrder, without_order)):
        if times := [item.created_at for item in money if item not in counted]:
            yield warning(count=len(times), latest_at=max(times))


def is_forwarder_silent() -> bool:
    """Return whether a claim's payment SMS is overdue and none has arrived for its payment number since its order."""
    if not forwarder.load().key_digest:
        return False
    overdue = list(Payment.select().where(claims.IS_OPEN_CLAIM & (Payment.claimed_at < now() - SILENCE_US)))
    listed = transactions.get_by_keys({payment.transaction_key or "" for payment in overdue})
    unlisted = [payment for payment in overdue if payment.transaction_key not in listed]
    if not unlisted:
        return False
    last_sms_at, fallback_at = _find_last_sms_times()
    return any(payment.created_at > last_sms_at.get(payment.place_number, fallback_at) for payment in unlisted)


def _find_last_sms_times() -> tuple[dict[str, int], int]:
    """Return the time of the last payment SMS for each payment number, and the time to assume for any other number.

    An SMS doesn't say which number it was sent to, so assign each wallet the number that its payments use most often.
    """
    by_number: dict[str, int] = {}
    unassigned = [0]
    for wallet in wallets.load_all():
        changes = wallet.balance.steps
        last_at = wallet.balance.delivered_at or max((change.sent_at for change in changes), default=0)
        is_paid = Payment.transaction_key.in_([change.transaction_key for change in changes if change.transaction_key])
        paid = Payment.select(Payment.place_number).where(is_paid, Payment.received_amount.is_null(False))
        if numbers := [payment.place_number for payment in paid]:
            number = mode(numbers)
            by_number[number] = max(last_at, by_number.get(number, 0))
        else:
            unassigned.append(last_at)
    if by_number:
        return by_number, max(unassigned)
    outcomes = {ForwardedSmsOutcome.RECEIPT, ForwardedSmsOutcome.UNKNOWN_LAYOUT}
    return {}, max((row.delivered_at for row in forwarder.get_last_deliveries() if row.outcome in outcomes), default=0)


def dispute(caller: Caller, payment_id: str, claimed_ids: list[str]) -> None:
    """Raise an alarm if a claimed transaction has paid for the order of someone else, who didn't give its ID."""
    overcommit.lock_quotas()
    for key in filter(None, map(transaction_ids.make_key, claimed_ids)):
        used = transactions.find(key)
        if used is None or not used.is_disputable or used.alarm:
            continue
        # A customer whose dispute was dismissed can't raise it again.
        involved = Payment.select().where(Payment.payment_id.in_([used.payment_id, used.disputing_payment_id]))
        if not involved.where(Payment.account_id == caller.account_id).exists():
            transactions.save([replace(used, alarm=PaymentAlarm.DISPUTED, disputing_payment_id=payment_id)])


def list_disputing_emails() -> dict[str, str]:
    """Map the key of each disputed transaction to the email address of the customer who claimed it."""
    query = Payment.select(IncomingTransaction.transaction_key, Payment.email)
    disputes = query.join(IncomingTransaction, on=IncomingTransaction.disputing_payment_id == Payment.payment_id)
    return dict(rows(disputes.where(IncomingTransaction.alarm == PaymentAlarm.DISPUTED)))


def dismiss(payment_id: str, peer: PeerInfo, operator: str) -> None:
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
        transactions.save([transaction.without_alarm() for transaction in alarmed])
        payment_changes.record(payment, kinds.PaymentKept, peer=peer, operator=operator)
