"""Add up files, payments, and chunks with all, some or none of their copies, from the totals of the audit."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from peewee import fn

from cloudgrpc.core.payments.payment_states import State
from cloudgrpc.core.replication.placement import wanted_copies
from cloudgrpc.core.replication.pool import DiskUse
from cloudgrpc.core.replication.tally import redundancy, total
from cloudgrpc.meta import prepared
from cloudgrpc.meta.payments.models import Payment
from cloudgrpc.meta.replication import spread, tallies


@dataclass(frozen=True)
class Count:
    """The totals. `counted_at` is when their oldest part was counted, in microseconds by the database's clock."""

    whole: int  # chunks that files need and that have all wanted copies on trusted online nodes
    together: int  # those of them whose copies are in fewer zones than they could be
    missing: int  # needed chunks with fewer copies
    unreachable: int  # those of them whose good copies are all on offline nodes
    lost: int  # needed chunks without a good copy on any node
    copies_missing: int
    bytes_missing: int
    copies_wanted: int
    unsealed: int  # chunks that files need and that are not encrypted
    bytes_unsealed: int
    files: int  # without those in the trash
    payments: dict[str, int]  # by status
    revenue_xaf: int  # from completed payments
    counted_at: int
    disk: DiskUse
    saved_bytes: int  # by compression, of all copies that files need

    @property
    def chunks(self) -> int:
        return self.whole + self.missing + self.lost


def count(factor: int) -> Count:
    members = spread.all_members()
    totals = tallies.totals()
    wanted = wanted_copies(factor, sum(one.is_staying for one in members.values()))
    held = redundancy(totals.tallies, members, wanted)
    sums = total(totals.tallies.values())
    payments, revenue = _payments()
    return Count(
        whole=held.whole,
        together=held.together,
        missing=held.missing,
        unreachable=held.unreachable,
        lost=held.lost,
        copies_missing=held.copies_missing,
        bytes_missing=held.bytes_missing,
        copies_wanted=wanted,
        unsealed=sums.unsealed,
        bytes_unsealed=sums.bytes_unsealed,
        files=sums.files,
        payments=payments,
        revenue_xaf=revenue,
        counted_at=totals.counted_at,
        disk=DiskUse(held.live_bytes, held.history_bytes, sums.deleted_bytes, held.replica_bytes),
        saved_bytes=held.saved_bytes,
    )


def _payments() -> tuple[dict[str, int], int]:
    found = _payments_by_state()
    amounts = {state: int(amount or 0) for state, _, amount in found}
    return {state: count for state, count, _ in found}, amounts.get(State.COMPLETED, 0)


@prepared.rows(tuple[str, int, prepared.Sum])
def _payments_by_state() -> Any:
    query = Payment.select(Payment.state, fn.COUNT(Payment.payment_id), fn.SUM(Payment.amount_xaf))
    return query.group_by(Payment.state)
