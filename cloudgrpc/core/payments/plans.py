"""Calculate an account's plan: how much storage its time-limited purchases provide, and until when.

The plan depends only on the purchases that haven't been refunded, taken in order. As a result, no sequence of renewals,
refunds and restores can count a purchase twice.

    same size       extends the plan
    smaller size    starts when the larger purchases expire
    larger size     starts immediately; the value of time left on smaller purchases is converted to extra days
    larger gift     starts immediately; time left on smaller purchases follows it in full
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.payments.money import DEFAULT_CURRENCY
from cloudgrpc.core.payments.transfers import GRACE_PERIOD_US

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

# How many days before expiry the owner is reminded.
REMINDER_DAYS = (7, 1)


@dataclass(frozen=True)
class PlanPurchase:
    payment_id: str
    storage_bytes: int
    days: int
    price_xaf: int
    granted_at: int
    is_gift: bool = False
    currency: str = DEFAULT_CURRENCY


@dataclass(frozen=True)
class PlanPeriod:
    """The time that a purchase covers."""

    purchase: PlanPurchase
    from_at: int
    until_at: int

    @property
    def storage_bytes(self) -> int:
        return self.purchase.storage_bytes


@dataclass(frozen=True)
class ClaimedRenewal:
    """A claimed transfer for time-limited storage that the admin hasn't confirmed yet."""

    storage_bytes: int
    claimed_at: int


@dataclass(frozen=True)
class PlanExtension:
    storage_bytes: int
    until_at: int


def build_timeline(purchases: Iterable[PlanPurchase]) -> list[PlanPeriod]:
    """Return all periods in order, including those that have ended. Periods never overlap.

    Each purchase cuts short any smaller periods that haven't ended, and `remainders` collects their remaining time. The
    value of that time is converted to extra time on the new period. If the new purchase is a gift, the remaining time
    follows it unchanged instead.
    """
    timeline: list[PlanPeriod] = []
    for new in sorted(purchases, key=lambda purchase: (purchase.granted_at, purchase.payment_id)):
        at = new.granted_at
        kept = []
        remainders = []
        for period in timeline:
            if period.until_at <= at or period.storage_bytes >= new.storage_bytes:
                kept.append(period)
                continue
            remainders.append((period.purchase, period.until_at - max(period.from_at, at)))
            if period.from_at < at:
                kept.append(replace(period, until_at=at))
        from_at = max([at, *(period.until_at for period in kept[-1:])])
        credit_us = 0 if new.is_gift else sum(_convert_time_us(left_us, old, new) for old, left_us in remainders)
        timeline = [*kept, PlanPeriod(new, from_at, from_at + new.days * DAY_US + credit_us)]
        for old, left_us in remainders if new.is_gift else ():
            timeline.append(PlanPeriod(old, timeline[-1].until_at, timeline[-1].until_at + left_us))
    return timeline


def find_current_period(timeline: Sequence[PlanPeriod], at: int) -> PlanPeriod | None:
    """Return the last unexpired period with the most storage. The quota next drops when that period ends."""
    unexpired = [period for period in timeline if period.until_at > at]
    return max(unexpired, key=lambda period: (period.storage_bytes, period.until_at), default=None)


def find_extension(timeline: Sequence[PlanPeriod], renewals: Sequence[ClaimedRenewal], at: int) -> PlanExtension | None:
    """Return the largest extension of expired storage whose renewal is waiting for the admin, if any.

    The renewal must have been claimed before the storage expired. The extension lasts at most `GRACE_PERIOD_US` from
    the expiry, however many claims follow, and never provides more storage than the account had or has ordered. It's
    free: a confirmed renewal gets its full duration, counted from the time of confirmation.
    """
    candidates = [
        PlanExtension(min(period.storage_bytes, renewal.storage_bytes), period.until_at + GRACE_PERIOD_US)
        for period in timeline
        for renewal in renewals
        if renewal.claimed_at <= period.until_at <= at < period.until_at + GRACE_PERIOD_US
    ]
    return max(candidates, key=lambda candidate: (candidate.storage_bytes, candidate.until_at), default=None)


def list_reminder_times(period: PlanPeriod) -> list[int]:
    """Return the times to send expiry reminders. A short period gets no reminders in its first half."""
    return [period.until_at - days * DAY_US for days in REMINDER_DAYS if 2 * days <= period.purchase.days]


def _convert_time_us(left_us: int, old: PlanPurchase, new: PlanPurchase) -> int:
    """Convert time left on `old` to time on `new` using their daily prices.

    The result never exceeds the time that was left, even if the larger tier is cheaper per day.
    """
    # Prices in different currencies can't be compared, so convert by storage size instead.
    if old.currency != new.currency:
        return left_us * old.storage_bytes // new.storage_bytes
    return min(left_us, left_us * old.price_xaf * new.days // (old.days * new.price_xaf))
