"""Import statements, pasted messages and forwarded SMS as incoming transactions, without duplicates."""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec.structs import replace

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.accounts.rate_limit import ceil_seconds, per_day
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.payments.incoming import balances, reports
from cloudgrpc.core.payments.incoming.forwarder import DELIVERIES_PER_DAY, ForwardedSmsOutcome
from cloudgrpc.core.payments.incoming.reports import TransactionReport
from cloudgrpc.core.payments.incoming.transactions import PaymentAlarm, TransactionHoldReason, TransactionSource, merge
from cloudgrpc.errors import ForwarderKeyWrong, TooManyDeliveries
from cloudgrpc.meta.accounts import rate_limits
from cloudgrpc.meta.db import now
from cloudgrpc.meta.events import events
from cloudgrpc.meta.models import Cluster
from cloudgrpc.meta.payments import claims
from cloudgrpc.meta.payments.incoming import forwarder, reversals, transactions, wallets
from cloudgrpc.meta.payments.matching import auto_confirm

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.core.nodes.peers import PeerInfo
    from cloudgrpc.core.payments.incoming.forwarder import SmsEnvelope
    from cloudgrpc.core.payments.incoming.transactions import ReportedTransaction
    from cloudgrpc.core.payments.statements.entries import Entry


def import_entries(entries: Sequence[Entry], visitor: PeerInfo, operator: str) -> int:
    """Store the entries that the admin pasted or uploaded, and return the number of new transactions.

    Raises: DriveRestored.
    """
    report = reports.from_entries(entries, now(), Cluster.get().utc_offset_s)
    claims.lock_decisions()
    known = _store(report)

    rows = [
        item
        for item in report.transactions
        if item.source == TransactionSource.STATEMENT and item.transaction_key in known
    ]
    senders = {known[row.transaction_key].sender for row in rows} - {""}
    unchecked = [transaction for transaction, _ in transactions.list_unchecked()]
    transactions.save([item.with_alarm(PaymentAlarm.MISSING) for item in report.find_missing(unchecked, senders)])

    verified_keys = {row.transaction_key for row in rows if row.amount == known[row.transaction_key].amount}
    auto_confirm.confirm_matches(wallets.vouch_for(verified_keys))
    added = len(report.transactions) - len(known)
    events.record(kinds.TransactionsImported(count=added), visitor=visitor, operator=operator)
    return added


def deliver(key: str, envelope: SmsEnvelope, entry: Entry) -> None:
    """Store the financial details from a forwarded SMS, and confirm the claims that it settles.

    Raises: ForwarderKeyWrong, TooManyDeliveries, DriveRestored.
    """
    claims.lock_decisions()
    settings = forwarder.load()
    if not settings.accepts(key):
        raise ForwarderKeyWrong
    if envelope.sender not in settings.rules.senders:
        forwarder.record_delivery(
            ForwardedSmsOutcome.UNLISTED_SENDER if entry.is_known_layout else ForwardedSmsOutcome.OTHER, envelope.sender
        )
        return
    if wait_us := rate_limits.take([per_day("forwarded SMS", DELIVERIES_PER_DAY)]):
        raise TooManyDeliveries(seconds=ceil_seconds(wait_us))

    current_time = now()
    sent_at = envelope.sent_at if 0 < envelope.sent_at < current_time else current_time
    report = reports.from_entries([entry], current_time, Cluster.get().utc_offset_s)
    forwarded = [_as_forwarded(item, envelope, entry, sent_at) for item in report.transactions]
    known = _store(TransactionReport(forwarded, report.reversals))
    forwarder.record_delivery(_classify_delivery(forwarded), envelope.sender)

    # Only take the balance from the first SMS for a transaction ID. Confirming a payment makes its SMS balance trusted,
    # so a second SMS with the same ID must not introduce a different one.
    is_duplicate = any(item.sender for item in known.values())
    step = balances.step_from_entry(entry, sent_at)
    if step and not is_duplicate:
        auto_confirm.confirm_matches(wallets.add_step(envelope.sender, envelope.sim, step))


def _as_forwarded(
    receipt: ReportedTransaction, envelope: SmsEnvelope, entry: Entry, sent_at: int
) -> ReportedTransaction:
    """Return the transaction with its SMS sender set, on hold until its balance is consistent."""
    # A future date would keep a forged SMS outside the period covered by any statement.
    has_valid_date = receipt.occurred_at is not None and receipt.occurred_at < sent_at + DAY_US
    return replace(
        receipt,
        sender=envelope.sender,
        occurred_at=receipt.occurred_at if has_valid_date else sent_at,
        hold=TransactionHoldReason.BALANCE
        if entry.is_known_layout and receipt.currency
        else TransactionHoldReason.UNKNOWN_LAYOUT,
    )


def _classify_delivery(forwarded: list[ReportedTransaction]) -> ForwardedSmsOutcome:
    if not forwarded:
        return ForwardedSmsOutcome.OTHER
    return (
        ForwardedSmsOutcome.UNKNOWN_LAYOUT
        if forwarded[0].hold == TransactionHoldReason.UNKNOWN_LAYOUT
        else ForwardedSmsOutcome.RECEIPT
    )


def _store(report: TransactionReport) -> dict[str, ReportedTransaction]:
    """Merge a report into the stored transactions, and return the prior state of any already stored."""
    known = transactions.get_by_keys(item.transaction_key for item in report.transactions)
    used_by = transactions.find_payment_ids(
        {key for item in report.transactions for key in (item.transaction_key, item.other_key)}
    )
    erased_ids = transactions.filter_by_removed_account(used_by.values())
    changed = []
    for reported in report.transactions:
        key = reported.transaction_key
        transaction = merge(known[key], reported) if key in known else reported
        payment_id = used_by.get(key) or used_by.get(reported.other_key)
        if payment_id:
            transaction = replace(transaction, payment_id=payment_id)
        if payment_id in erased_ids:
            transaction = replace(transaction, payer_number="", payer_name="")
        if payment_id and reported.other_key:
            transactions.add_aliases(payment_id, {key, reported.other_key})
        if transaction != known.get(key):
            changed.append(transaction)
    failed = [
        item.as_reversed() for item in transactions.get_by_keys(report.failed_keys).values() if not item.is_reversed
    ]
    transactions.save([*changed, *failed])
    reversals.apply(report.reversals, changed)
    return known
