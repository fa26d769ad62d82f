"""Import statements and pasted messages as incoming transactions."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.payments.incoming import reports
from cloudgrpc.core.payments.incoming.transactions import PaymentAlarm, TransactionSource
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.events import events
from cloudgrpc.gateway.meta.models import Cluster
from cloudgrpc.gateway.meta.payments import claims
from cloudgrpc.gateway.meta.payments.incoming import learning, recording, transactions
from cloudgrpc.gateway.meta.payments.matching import auto_confirm

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.core.nodes.peers import PeerInfo
    from cloudgrpc.core.payments.statements.entries import Entry


def import_entries(entries: Sequence[Entry], peer: PeerInfo, operator: str) -> int:
    """Store the entries that the admin pasted or uploaded, and return the number of new transactions.

    Raises: DriveRestored.
    """
    report = reports.from_entries(entries, now(), Cluster.get().utc_offset_s)
    claims.lock_decisions()
    known = recording.store(report)

    rows = [
        item
        for item in report.transactions
        if item.source == TransactionSource.STATEMENT and item.transaction_key in known
    ]
    senders = {known[row.transaction_key].sender for row in rows} - {""}
    unchecked = [transaction for transaction, _ in transactions.list_unchecked()]
    transactions.save([item.with_alarm(PaymentAlarm.MISSING) for item in report.find_missing(unchecked, senders)])

    verified_keys = {row.transaction_key for row in rows if row.amount == known[row.transaction_key].amount}
    auto_confirm.confirm_matches(learning.trust_balances(verified_keys))
    added = len(report.transactions) - len(known)
    events.record(kinds.TransactionsImported(count=added), peer=peer, operator=operator)
    return added
