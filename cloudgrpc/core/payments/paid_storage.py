"""Decide how much storage an account has paid for, and how that affects its quota.

A customer has the storage and the days on their receipts, unless that purchase is refunded, they convert it in an
upgrade, or an admin knowingly takes them away. A quota is a free part plus the paid part. An admin who sets a total
below the paid part makes a "cut", which lasts until the next payment, or until enough paid storage has expired.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.core.payments import plans

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.core.payments.plans import ClaimedRenewal, PlanExtension, PlanPeriod, PlanPurchase


@dataclass(frozen=True)
class PaidStorage:
    """The storage that an account's purchases, gifts and vouchers provide at a point in time."""

    at: int
    permanent: list[PlanPurchase]
    # All periods, including those that have ended.
    timeline: list[PlanPeriod]
    # The period whose end next reduces the storage. None if there's no plan, or while an extension is larger.
    period: PlanPeriod | None
    extension: PlanExtension | None

    @property
    def permanent_bytes(self) -> int:
        return sum(purchase.storage_bytes for purchase in self.permanent)

    @property
    def plan_bytes(self) -> int:
        source = self.period or self.extension
        return source.storage_bytes if source else 0

    @property
    def total_bytes(self) -> int:
        return self.permanent_bytes + self.plan_bytes

    @property
    def unexpired_periods(self) -> list[PlanPeriod]:
        return [period for period in self.timeline if period.until_at > self.at]

    @property
    def until_at(self) -> int | None:
        """When the last paid period ends, or None if they have all ended."""
        return max((period.until_at for period in self.unexpired_periods), default=None)


def compute_paid_storage(purchases: Sequence[PlanPurchase], renewals: Sequence[ClaimedRenewal], at: int) -> PaidStorage:
    """Return what an account has paid for at `at`, which is the time of its latest purchase or refund, or later."""
    permanent = [purchase for purchase in purchases if not purchase.days and purchase.refunded_at is None]
    timeline = plans.build_timeline(purchase for purchase in purchases if purchase.days)
    period = plans.find_current_period(timeline, at)
    extension = plans.find_extension(timeline, renewals, at)
    if period and extension and extension.storage_bytes > period.storage_bytes:
        period = None
    return PaidStorage(at, permanent, timeline, period, extension)


@dataclass(frozen=True)
class QuotaParts:
    """A quota, split into its free and paid parts. Purchases, expiries, refunds and admins all change it here."""

    total_bytes: int
    paid_bytes: int
    # The free part that the account gets back when a cut ends. None without a cut, or if an earlier release made it.
    cut_free_bytes: int | None = None

    @property
    def free_bytes(self) -> int:
        if self.cut_free_bytes is not None:
            return self.cut_free_bytes
        return max(0, self.total_bytes - self.paid_bytes)

    @property
    def is_cut(self) -> bool:
        return self.total_bytes < self.free_bytes + self.paid_bytes

    @property
    def protected_bytes(self) -> int:
        """How much the account can store without a deletion countdown."""
        return max(self.total_bytes, self.paid_bytes)

    def with_free(self, free_bytes: int) -> QuotaParts:
        """Return the quota with this free part and the whole paid part."""
        return QuotaParts(free_bytes + self.paid_bytes, self.paid_bytes)

    def without_cut(self) -> QuotaParts:
        return self.with_free(self.free_bytes)

    def with_total(self, total_bytes: int) -> QuotaParts:
        """Return the quota after an admin has set its total."""
        if total_bytes >= self.paid_bytes:
            return QuotaParts(total_bytes, self.paid_bytes)
        return QuotaParts(total_bytes, self.paid_bytes, cut_free_bytes=min(total_bytes, self.free_bytes))

    def with_paid(self, paid_bytes: int) -> QuotaParts:
        """Return the quota after its paid part has changed. A cut stays as an upper limit."""
        uncut_bytes = self.free_bytes + paid_bytes
        if self.is_cut and self.total_bytes < uncut_bytes:
            return QuotaParts(self.total_bytes, paid_bytes, self.free_bytes)
        return QuotaParts(uncut_bytes, paid_bytes)
