"""Test that purchases, refunds and admins' edits never take away more than they should."""

from __future__ import annotations

import pytest

from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.payments.paid_storage import QuotaParts, compute_paid_storage
from cloudgrpc.core.payments.plans import ClaimedRenewal, PlanPurchase, build_timeline, find_period_to_renew
from support.metadata.purchases import credit_in_order

pytestmark = pytest.mark.quick

# Storage, days and price.
SMALL, MEDIUM, LARGE, YEAR = (10, 30, 500), (50, 30, 1000), (100, 30, 2000), (10, 360, 6000)


def purchase(day, tier, refund_day=None, **fields):
    refunded_at = None if refund_day is None else refund_day * DAY_US
    return PlanPurchase(f"{day:03}", *tier, day * DAY_US, refunded_at=refunded_at, **fields)


def list_periods(purchases, ordered_at=None):
    timeline = build_timeline(credit_in_order(purchases, ordered_at))
    return [(period.storage_bytes, period.from_at / DAY_US, period.until_at / DAY_US) for period in timeline]


@pytest.mark.parametrize(
    ("purchases", "periods"),
    [
        pytest.param([purchase(0, SMALL, 55), purchase(23, SMALL)], [(10, 30, 60)], id="started renewal"),
        pytest.param([purchase(0, SMALL, 25), purchase(23, SMALL)], [(10, 25, 55)], id="queued renewal"),
        pytest.param(
            [purchase(0, SMALL), purchase(1, SMALL, 40), purchase(2, SMALL)],
            [(10, 0, 30), (10, 40, 70)],
            id="middle of a queue",
        ),
        pytest.param([purchase(0, SMALL, 15), purchase(10, MEDIUM)], [(50, 10, 40)], id="converted purchase"),
        pytest.param(
            [purchase(0, SMALL, 25), purchase(10, MEDIUM), purchase(20, LARGE)],
            [(50, 10, 20), (100, 20, 60)],
            id="purchase converted twice",
        ),
        pytest.param([purchase(0, SMALL), purchase(10, MEDIUM, 15)], [(10, 0, 10), (10, 15, 30)], id="upgrade"),
        pytest.param(
            [purchase(0, SMALL), purchase(10, MEDIUM, 50, is_gift=True)],
            [(10, 0, 10), (10, 40, 60)],
            id="gift that has ended",
        ),
    ],
)
def test_refund_takes_no_time_from_other_purchases(purchases, periods):
    assert list_periods(purchases) == periods


@pytest.mark.parametrize(
    ("last", "order_day", "periods"),
    [
        pytest.param(purchase(5, MEDIUM), 5, [(50, 31, 61), (10, 61, 420)], id="same size"),
        pytest.param(purchase(5, (20, 30, 700)), 5, [(20, 31, 61), (10, 61, 420)], id="in between"),
        pytest.param(
            purchase(32, MEDIUM), 30, [(10, 31, 32), (50, 32, 62), (10, 62, 420)], id="confirmed after the gift ended"
        ),
    ],
)
def test_queued_year_is_kept_unless_new_plan_is_larger_than_running_one(last, order_day, periods):
    earlier = [purchase(0, YEAR), purchase(1, MEDIUM, is_gift=True)]
    assert list_periods([*earlier, last], order_day * DAY_US) == [(10, 0, 1), (50, 1, 31), *periods]


def test_renewal_repeats_last_paid_plan_instead_of_a_gift():
    paid, voucher = purchase(0, MEDIUM), purchase(1, SMALL, is_gift=True)
    assert find_period_to_renew(build_timeline([paid, voucher])).purchase == paid
    assert find_period_to_renew(build_timeline([voucher])).purchase == voucher


def test_paid_storage_at_a_given_time_adds_permanent_storage_to_the_plan():
    purchases = [purchase(0, MEDIUM), purchase(1, SMALL), purchase(2, (7, 0, 1)), purchase(3, (9, 0, 1), 4)]
    sizes = [compute_paid_storage(purchases, [], day * DAY_US).total_bytes for day in (29, 30, 60)]
    assert sizes == [57, 17, 7]


@pytest.mark.parametrize(
    ("typed", "after_expiry", "after_payment"), [(120, 20, 120), (100, 0, 100), (20, 10, 110), (5, 5, 105)]
)
def test_typed_total_decides_quota_after_expiry_and_after_a_payment(typed, after_expiry, after_payment):
    quota = QuotaParts(110, 100).with_total(typed)
    assert quota.total_bytes == typed
    assert quota.with_paid(0) == QuotaParts(after_expiry, 0)
    assert quota.with_paid(15).with_paid(0) == QuotaParts(after_expiry, 0)
    assert quota.without_cut() == QuotaParts(after_payment, 100)


@pytest.mark.parametrize(("renewal_bytes", "paid_bytes"), [(50, 50), (5, 10)])
def test_claimed_renewal_only_outlasts_a_smaller_plan(renewal_bytes, paid_bytes):
    purchases = credit_in_order([purchase(0, MEDIUM), purchase(1, SMALL)])
    renewal = ClaimedRenewal(renewal_bytes, claimed_at=29 * DAY_US)
    assert compute_paid_storage(purchases, [renewal], 31 * DAY_US).total_bytes == paid_bytes
