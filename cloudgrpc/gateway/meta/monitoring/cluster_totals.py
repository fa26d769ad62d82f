"""Count payments, files, and fully replicated, under-replicated and lost chunks, using the audit's totals."""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass

from peewee import ModelSelect, fn

from cloudgrpc.core.payments.payment_states import PaymentState
from cloudgrpc.core.replication.placement import count_target_copies
from cloudgrpc.core.replication.pool import PoolUsage
from cloudgrpc.core.replication.tally import compute_redundancy, sum_tallies
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.payments.models import IS_REAL_MONEY, Payment
from cloudgrpc.gateway.meta.replication import spread, tallies


@dataclass(frozen=True)
class ClusterTotals:
    """Cluster totals. `counted_at` is when the oldest part was counted, in microseconds by the database clock."""

    # Chunks that files need and that have the target number of copies on trusted, online nodes.
    whole: int
    # Fully replicated chunks whose copies span fewer zones than they could.
    together: int
    # Needed chunks with fewer than the target number of copies.
    missing: int
    # Under-replicated chunks whose good copies are all on offline nodes.
    unreachable: int
    # Needed chunks with no good copy on any node.
    lost: int
    copies_missing: int
    bytes_missing: int
    copies_wanted: int
    # Needed chunks that aren't encrypted.
    unsealed: int
    bytes_unsealed: int
    # Excludes files in the trash.
    files: int
    # The number of payments, by status.
    payments: dict[str, int]
    # Revenue from completed payments, by currency.
    revenue: dict[str, int]
    counted_at: int
    disk: PoolUsage
    # Bytes saved by compression, across all copies of needed chunks.
    saved_bytes: int

    @property
    def chunks(self) -> int:
        return self.whole + self.missing + self.lost


def count(factor: int) -> ClusterTotals:
    """Return the cluster's totals. `factor` is the configured replication factor.

    Chunk and file counts come from the audit's stored tallies, so they may be as old as `counted_at`. The tallies are
    evaluated against each node's current state. A chunk is fully replicated if it has the target number of copies on
    trusted, online nodes.
    """
    members = spread.load_members()
    totals = tallies.get_totals()
    target_copies = count_target_copies(factor, sum(node.is_staying for node in members.values()))
    redundancy = compute_redundancy(totals.tallies, members, target_copies)
    sums = sum_tallies(totals.tallies.values())
    payments, revenue = _compute_payment_totals()
    return ClusterTotals(
        whole=redundancy.whole,
        together=redundancy.together,
        missing=redundancy.missing,
        unreachable=redundancy.unreachable,
        lost=redundancy.lost,
        copies_missing=redundancy.copies_missing,
        bytes_missing=redundancy.bytes_missing,
        copies_wanted=target_copies,
        unsealed=sums.unsealed,
        bytes_unsealed=sums.bytes_unsealed,
        files=sums.files,
        payments=payments,
        revenue=revenue,
        counted_at=totals.counted_at,
        disk=PoolUsage(redundancy.live_bytes, redundancy.history_bytes, sums.deleted_bytes, redundancy.replica_bytes),
        saved_bytes=redundancy.saved_bytes,
    )


def _compute_payment_totals() -> tuple[dict[str, int], dict[str, int]]:
    """Return the number of payments in each state, and the revenue in each currency."""
    counts: Counter[str] = Counter()
    revenue = {}
    for state, currency, number, amount in _sum_by_state_and_currency():
        counts[state] += number
        if state == PaymentState.COMPLETED:
            revenue[currency] = int(amount or 0)
    return dict(counts), revenue


@prepared.rows(tuple[str, str, int, prepared.Sum])
def _sum_by_state_and_currency() -> ModelSelect[Payment]:
    real_amount = fn.SUM(Payment.amount_xaf).filter(IS_REAL_MONEY)
    query = Payment.select(Payment.state, Payment.currency, fn.COUNT(Payment.payment_id), real_amount)
    return query.group_by(Payment.state, Payment.currency)
