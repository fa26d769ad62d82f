"""Add a report from a statement or an SMS to the incoming transactions, without duplicates."""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec.structs import replace

from cloudgrpc.core.payments.incoming.transactions import merge
from cloudgrpc.gateway.meta.payments.incoming import reversals, transactions

if TYPE_CHECKING:
    from cloudgrpc.core.payments.incoming.reports import TransactionReport
    from cloudgrpc.core.payments.incoming.transactions import ReportedTransaction


def store(report: TransactionReport) -> dict[str, ReportedTransaction]:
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
    reversals.hold_returned(report.transfers)
    return known
