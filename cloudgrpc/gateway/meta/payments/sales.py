"""Add up sales, refunds and revenue for every report.

A sale counts on the day that it was paid, and a refund on the day that it was made, so a past month never changes.
"""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass

from peewee import ColumnBase, Field, fn

from cloudgrpc.core.clock import DAY_US
from cloudgrpc.gateway.meta.db import rows
from cloudgrpc.gateway.meta.payments.models import Payment


@dataclass(frozen=True)
class SalesTotals:
    """Amounts in one currency. `payments` and `fees_cents` belong to the sales."""

    sales: int = 0
    refunded: int = 0
    payments: int = 0
    fees_cents: int = 0

    @property
    def revenue(self) -> int:
        return self.sales - self.refunded

    def __add__(self, other: SalesTotals) -> SalesTotals:
        return SalesTotals(
            self.sales + other.sales,
            self.refunded + other.refunded,
            self.payments + other.payments,
            self.fees_cents + other.fees_cents,
        )


def sum_by_day(
    condition: ColumnBase, since_at: int | None = None, until_at: int | None = None
) -> dict[tuple[int, str], SalesTotals]:
    """Return the totals of the matching payments by the start of the UTC day and the currency, oldest first."""
    days: dict[tuple[int, str], SalesTotals] = defaultdict(SalesTotals)
    for day_at, currency, amount, count, fees in _sum_by(Payment.completed_at, condition, since_at, until_at):
        days[int(day_at), currency] += SalesTotals(sales=int(amount), payments=count, fees_cents=int(fees or 0))
    for day_at, currency, amount, _, _ in _sum_by(Payment.refunded_at, condition, since_at, until_at):
        days[int(day_at), currency] += SalesTotals(refunded=int(amount))
    return {key: days[key] for key in sorted(days)}


def _sum_by(
    dated_at: Field, condition: ColumnBase, since_at: int | None, until_at: int | None
) -> list[tuple[int, str, int, int, int | None]]:
    # Integer division rounds down to the start of the day. Don't use %, which peewee translates to LIKE.
    day = dated_at / DAY_US * DAY_US
    sums = fn.SUM(Payment.amount_xaf), fn.COUNT(Payment.payment_id), fn.SUM(Payment.fee_cents)
    # Redeeming a gift or a free voucher has no amount and isn't a sale.
    query = Payment.select(day, Payment.currency, *sums).where(condition, Payment.amount_xaf > 0)
    query = query.where(dated_at.is_null(False) if since_at is None else dated_at >= since_at)
    if until_at is not None:
        query = query.where(dated_at < until_at)
    return rows(query.group_by(day, Payment.currency))
