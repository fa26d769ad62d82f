"""Import statements, pasted messages and forwarded SMS as incoming transactions, without duplicates."""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec.structs import replace

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.accounts.rate_limit import in_seconds, per_day
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.payments.incoming import balances, reports
from cloudgrpc.core.payments.incoming.forwarder import DELIVERIES_PER_DAY, Outcome
from cloudgrpc.core.payments.incoming.reports import Report
from cloudgrpc.core.payments.incoming.transactions import Alarm, Hold, Source, merged
from cloudgrpc.errors import ForwarderKeyWrong, TooManyDeliveries
from cloudgrpc.meta.accounts import rate_limits
from cloudgrpc.meta.db import now
from cloudgrpc.meta.events import events
from cloudgrpc.meta.models import Cluster
from cloudgrpc.meta.payments import claims
from cloudgrpc.meta.payments.incoming import forwarder, reversals, transactions, wallets
from cloudgrpc.meta.payments.matching import automatic

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.core.nodes.peers import Visitor
    from cloudgrpc.core.payments.incoming.forwarder import Envelope
    from cloudgrpc.core.payments.incoming.transactions import Transaction
    from cloudgrpc.core.payments.statements.entries import Entry


def import_entries(entries: Sequence[Entry], visitor: Visitor, operator: str) -> int:
    """Store the entries that the admin pasted or uploaded, and return the number of new transactions.

    Raises: DriveRestored.
    """
    report = reports.of_entries(entries, now(), Cluster.get().utc_offset_s)
    claims.lock_decisions()
    known = _store(report)

    rows = [one for one in report.transactions if one.source == Source.STATEMENT and one.transaction_key in known]
    senders = {known[row.transaction_key].sender for row in rows} - {""}
    unchecked = [transaction for transaction, _ in transactions.unchecked()]
    transactions.save([one.with_alarm(Alarm.MISSING) for one in report.lacking(unchecked, senders)])

    verified_keys = {row.transaction_key for row in rows if row.amount == known[row.transaction_key].amount}
    automatic.confirm_matches(wallets.vouch_for(verified_keys))
    added = len(report.transactions) - len(known)
    events.record(kinds.TransactionsImported(count=added), visitor=visitor, operator=operator)
    return added


def deliver(key: str, envelope: Envelope, entry: Entry) -> None:
    """Store the financial details from a forwarded SMS, and confirm the claims that it settles.

    Raises: ForwarderKeyWrong, TooManyDeliveries, DriveRestored.
    """
    claims.lock_decisions()
    settings = forwarder.stored()
    if not settings.accepts(key):
        raise ForwarderKeyWrong
    if envelope.sender not in settings.rules.senders:
        forwarder.note_delivery(Outcome.UNLISTED_SENDER if entry.is_known_layout else Outcome.OTHER, envelope.sender)
        return
    if wait_us := rate_limits.take([per_day("forwarded SMS", DELIVERIES_PER_DAY)]):
        raise TooManyDeliveries(seconds=in_seconds(wait_us))

    moment = now()
    sent_at = envelope.sent_at if 0 < envelope.sent_at < moment else moment
    report = reports.of_entries([entry], moment, Cluster.get().utc_offset_s)
    receipts = [_as_forwarded(one, envelope, entry, sent_at) for one in report.transactions]
    known = _store(Report(receipts, report.reversals))
    forwarder.note_delivery(_outcome(receipts), envelope.sender)

    # A second SMS with a known ID must not introduce a different balance, which the admin would then be vouching for.
    is_repeated = any(one.sender for one in known.values())
    step = balances.step_of(entry, sent_at)
    if step and not is_repeated:
        automatic.confirm_matches(wallets.add_step(envelope.sender, envelope.sim, step))


def _as_forwarded(receipt: Transaction, envelope: Envelope, entry: Entry, sent_at: int) -> Transaction:
    """Return the transaction with its SMS sender set, on hold until its balance is consistent."""
    # A future date would keep a forged SMS outside the period covered by any statement.
    is_dated = receipt.occurred_at is not None and receipt.occurred_at < sent_at + DAY_US
    return replace(
        receipt,
        sender=envelope.sender,
        occurred_at=receipt.occurred_at if is_dated else sent_at,
        hold=Hold.BALANCE if entry.is_known_layout and receipt.currency else Hold.UNKNOWN_LAYOUT,
    )


def _outcome(receipts: list[Transaction]) -> Outcome:
    if not receipts:
        return Outcome.OTHER
    return Outcome.UNKNOWN_LAYOUT if receipts[0].hold == Hold.UNKNOWN_LAYOUT else Outcome.RECEIPT


def _store(report: Report) -> dict[str, Transaction]:
    """Merge a report into the stored transactions, and return the prior state of any already stored."""
    known = transactions.by_key(one.transaction_key for one in report.transactions)
    users = transactions.users_of({key for one in report.transactions for key in (one.transaction_key, one.other_key)})
    erased_ids = transactions.of_removed_buyers(users.values())
    changed = []
    for reported in report.transactions:
        key = reported.transaction_key
        transaction = merged(known[key], reported) if key in known else reported
        payment_id = users.get(key) or users.get(reported.other_key)
        if payment_id:
            transaction = replace(transaction, payment_id=payment_id)
        if payment_id in erased_ids:
            transaction = replace(transaction, payer_number="", payer_name="")
        if payment_id and reported.other_key:
            transactions.add_aliases(payment_id, {key, reported.other_key})
        if transaction != known.get(key):
            changed.append(transaction)
    failed = [one.as_reversed() for one in transactions.by_key(report.failed_keys).values() if not one.is_reversed]
    transactions.save([*changed, *failed])
    reversals.apply(report.reversals, changed)
    return known
