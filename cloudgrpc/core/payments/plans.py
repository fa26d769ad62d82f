"""Calculate an account's plan: how much storage its time-limited purchases provide, and until when.

The plan depends only on the purchases and refunds, taken in order. As a result, no sequence of renewals, refunds and
restores can count a purchase twice. Larger periods always come first. Compared with the running plan:

    same size       extends it; smaller purchases that are queued follow in full
    smaller size    starts when the larger purchases expire
    larger size     starts immediately; the value of time left on smaller purchases is converted to extra days
    larger gift     starts immediately; time left on smaller purchases follows it in full

A larger purchase only converts time that the customer had when they ordered it. The rest follows it in full.

After a refund, a period that has started keeps its dates, less any days converted from the refunded purchase. A queued
period starts earlier, but not before the refund. Periods that the refunded purchase converted get their dates back.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from enum import StrEnum
from typing import TYPE_CHECKING

from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.payments.money import DEFAULT_CURRENCY
from cloudgrpc.core.payments.transfers import GRACE_PERIOD_US

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

# How many days before expiry the owner is reminded.
REMINDER_DAYS = (7, 1)

# How long after a plan expires a purchase still counts as a renewal.
RENEWAL_WINDOW_US = 30 * DAY_US


@dataclass(frozen=True)
class PlanPurchase:
    payment_id: str
    storage_bytes: int
    # 0 for permanent storage, which isn't part of a timeline.
    days: int
    price_xaf: int
    granted_at: int
    is_gift: bool = False
    currency: str = DEFAULT_CURRENCY
    # The purchase converts the smaller periods that were credited before this time. See `compute_converts_before`.
    converts_before: int = 0
    refunded_at: int | None = None


@dataclass(frozen=True)
class PlanPeriod:
    """The time that a purchase covers."""

    purchase: PlanPurchase
    from_at: int
    until_at: int
    # The smaller periods that became extra time at the end of this one, with the dates that they had then.
    converted: tuple[PlanPeriod, ...] = ()

    @property
    def storage_bytes(self) -> int:
        return self.purchase.storage_bytes

    @property
    def length_us(self) -> int:
        return self.until_at - self.from_at


@dataclass(frozen=True)
class ClaimedRenewal:
    """A claimed transfer for time-limited storage that the admin hasn't confirmed yet."""

    storage_bytes: int
    claimed_at: int


@dataclass(frozen=True)
class PlanExtension:
    storage_bytes: int
    until_at: int


class PurchaseStart(StrEnum):
    NOW = "now"
    # When the running plan, which has the same size, expires.
    EXTENDS = "extends"
    LATER = "later"


@dataclass(frozen=True)
class PlanForecast:
    """The effect of a purchase that hasn't been made yet."""

    # The purchase's own period.
    period: PlanPeriod
    # All unexpired periods after the purchase.
    periods: list[PlanPeriod]
    # When the last period ends without the purchase, if that's later than with it.
    former_until_at: int | None

    @property
    def start(self) -> PurchaseStart:
        running = self.periods[0]
        if running is self.period:
            return PurchaseStart.NOW
        return PurchaseStart.EXTENDS if running.storage_bytes == self.period.storage_bytes else PurchaseStart.LATER

    @property
    def replaced_bytes(self) -> int:
        return max((period.storage_bytes for period in self.period.converted), default=0)

    @property
    def credited_days(self) -> int:
        return round(self.period.length_us / DAY_US) - self.period.purchase.days


def forecast_purchase(timeline: Sequence[PlanPeriod], new: PlanPurchase) -> PlanForecast:
    """Return the effect of a time-limited purchase that follows all those in the timeline."""
    periods = [period for period in _apply_purchase(timeline, new) if period.until_at > new.granted_at]
    own = next(period for period in periods if period.purchase == new)
    until_at = max((period.until_at for period in timeline), default=0)
    return PlanForecast(own, periods, until_at if until_at > periods[-1].until_at else None)


def build_timeline(purchases: Iterable[PlanPurchase]) -> list[PlanPeriod]:
    """Return the periods of all unrefunded purchases in order, including those that have ended. They never overlap."""
    steps = []
    for purchase in purchases:
        steps.append((purchase.granted_at, False, purchase))
        if purchase.refunded_at is not None:
            steps.append((max(purchase.granted_at, purchase.refunded_at), True, purchase))
    timeline: list[PlanPeriod] = []
    for at, is_refund, purchase in sorted(steps, key=lambda step: (step[0], step[1], step[2].payment_id)):
        timeline = _apply_refund(timeline, purchase, at) if is_refund else _apply_purchase(timeline, purchase)
    return timeline


def compute_converts_before(
    timeline: Sequence[PlanPeriod], storage_bytes: int, ordered_at: int, *, is_gift: bool
) -> int:
    """Return a new purchase's `converts_before`: the time of its order if it's an upgrade, and otherwise 0.

    An order that extended the running plan doesn't become an upgrade if that plan expires before it's confirmed.
    """
    largest = find_current_period(timeline, ordered_at)
    is_upgrade = not is_gift and largest is not None and largest.storage_bytes < storage_bytes
    return ordered_at if is_upgrade else 0


def find_period_to_renew(timeline: Sequence[PlanPeriod]) -> PlanPeriod | None:
    """Return the last period of the purchase that the customer last paid for, or else of their latest gift."""
    return max(
        timeline,
        key=lambda period: (not period.purchase.is_gift, period.purchase.granted_at, period.until_at),
        default=None,
    )


def is_renewal_paid(timeline: Sequence[PlanPeriod], expires_at: int) -> bool:
    """Return whether storage that expires at this time is followed by a paid period, or by the plan to renew.

    A renewal would then only be queued, and wouldn't keep the expiring storage.
    """
    usual = find_period_to_renew(timeline)
    following = [period for period in timeline if period.until_at > expires_at]
    return any(period is usual or not period.purchase.is_gift for period in following)


def list_renewable_purchases(timeline: Sequence[PlanPeriod], at: int, *, is_over_quota: bool) -> list[PlanPurchase]:
    """Return the purchases that a customer can renew even if storage is sold out.

    A late renewal counts for `RENEWAL_WINDOW_US`. For the usual plan, it also counts while the account is over quota.
    """
    usual = find_period_to_renew(timeline)
    recent = [period for period in timeline if at < period.until_at + RENEWAL_WINDOW_US]
    renewable = [period for period in recent if period is usual or not period.purchase.is_gift]
    if usual and is_over_quota:
        renewable.append(usual)
    return [period.purchase for period in renewable]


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


def _apply_purchase(timeline: Sequence[PlanPeriod], new: PlanPurchase) -> list[PlanPeriod]:
    at = new.granted_at
    past, remaining = _split(timeline, at)
    converted = tuple(period for period in remaining if _is_converted(period, new))
    kept = [period for period in remaining if not _is_converted(period, new)]
    until_at = at + new.days * DAY_US + _convert_time_us(converted, new)
    return _schedule(past, [*kept, PlanPeriod(new, at, until_at, converted)], at)


def _is_converted(period: PlanPeriod, new: PlanPurchase) -> bool:
    return period.storage_bytes < new.storage_bytes and period.purchase.granted_at < new.converts_before


def _apply_refund(timeline: Sequence[PlanPeriod], refunded: PlanPurchase, at: int) -> list[PlanPeriod]:
    kept, unconverted = _remove_purchase(timeline, refunded)
    past, remaining = _split(kept, at)
    _, restored = _split(unconverted, at)
    running = [period for period in remaining if period.from_at == at]
    queued = [period for period in remaining if period.from_at > at]
    return _schedule(past, [*running, *restored, *queued], at)


def _remove_purchase(
    periods: Sequence[PlanPeriod], refunded: PlanPurchase
) -> tuple[list[PlanPeriod], list[PlanPeriod]]:
    """Return the periods without any time that came from a purchase, and the periods that this purchase converted."""
    kept = []
    unconverted: list[PlanPeriod] = []
    for period in periods:
        if period.purchase == refunded:
            unconverted += period.converted
            continue
        # The refunded purchase may have been converted more than once, by a series of upgrades.
        still_converted, released = _remove_purchase(period.converted, refunded)
        unconverted += released
        purchase = period.purchase
        lost_us = _convert_time_us(period.converted, purchase) - _convert_time_us(still_converted, purchase)
        # A period may shrink to nothing. It stays, because a refund of its own purchase releases `still_converted`.
        until_at = max(period.from_at, period.until_at - lost_us)
        kept.append(PlanPeriod(purchase, period.from_at, until_at, tuple(still_converted)))
    return kept, unconverted


def _split(periods: Sequence[PlanPeriod], at: int) -> tuple[list[PlanPeriod], list[PlanPeriod]]:
    """Return the time before `at` and the time after it, cutting the running period in two."""
    past = []
    remaining = []
    for period in periods:
        if period.until_at <= at:
            past.append(period)
        elif period.from_at >= at:
            remaining.append(period)
        else:
            past.append(PlanPeriod(period.purchase, period.from_at, at))
            remaining.append(replace(period, from_at=at))
    return past, remaining


def _schedule(past: Sequence[PlanPeriod], remaining: Sequence[PlanPeriod], at: int) -> list[PlanPeriod]:
    """Return a timeline in which the remaining periods follow each other from `at`, largest first."""
    timeline = list(past)
    start_at = at
    for period in sorted(remaining, key=lambda period: -period.storage_bytes):
        moved = replace(period, from_at=start_at, until_at=start_at + period.length_us)
        is_continued = timeline and (timeline[-1].purchase, timeline[-1].until_at) == (period.purchase, start_at)
        if is_continued:
            first_part = timeline.pop()
            moved = replace(moved, from_at=first_part.from_at, converted=first_part.converted + moved.converted)
        timeline.append(moved)
        start_at = moved.until_at
    return timeline


def _convert_time_us(periods: Iterable[PlanPeriod], new: PlanPurchase) -> int:
    """Convert periods to time on `new` using their daily prices.

    A period never yields more than its own length, even if the larger tier is cheaper per day.
    """
    total_us = 0
    for period in periods:
        old = period.purchase
        left_us = period.length_us
        if old.currency == new.currency:
            total_us += min(left_us, left_us * old.price_xaf * new.days // (old.days * new.price_xaf))
        else:
            # Prices in different currencies can't be compared, so convert by storage size instead.
            total_us += left_us * old.storage_bytes // new.storage_bytes
    return total_us
