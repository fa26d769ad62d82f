"""Test how time-limited purchases are arranged into consecutive periods."""

from __future__ import annotations

from itertools import pairwise

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudgrpc.core.accounts.mailboxes import hash_mailbox
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.payments import voucher_codes
from cloudgrpc.core.payments.plans import (
    ClaimedRenewal,
    PlanExtension,
    PlanPurchase,
    build_timeline,
    find_current_period,
    find_extension,
    list_reminder_times,
)
from support.metadata.purchases import credit_in_order

pytestmark = pytest.mark.quick

SMALL, LARGE = (10, 30, 500), (50, 30, 1000)  # storage, days and price


def make_history(purchases):
    return credit_in_order([PlanPurchase(str(n), *tier, day * DAY_US) for n, (day, tier) in enumerate(purchases)])


def timeline(*purchases):
    """Return (storage, start day, end day) for each period. Each of `purchases` is a (day, tier) pair."""
    result = build_timeline(make_history(purchases))
    return [(period.storage_bytes, period.from_at / DAY_US, period.until_at / DAY_US) for period in result]


@pytest.mark.parametrize(
    ("purchases", "wanted"),
    [
        pytest.param([(0, SMALL), (20, SMALL)], [(10, 0, 30), (10, 30, 60)], id="an early renewal adds to the end"),
        pytest.param([(0, SMALL), (45, SMALL)], [(10, 0, 30), (10, 45, 75)], id="a late one begins when it is paid"),
        pytest.param([(0, SMALL), (10, LARGE)], [(10, 0, 10), (50, 10, 50)], id="20 days left are worth 10 larger"),
        pytest.param([(0, LARGE), (10, SMALL)], [(50, 0, 30), (10, 30, 60)], id="a smaller one waits"),
        pytest.param([(0, SMALL), (10, (50, 30, 1))], [(10, 0, 10), (50, 10, 60)], id="a bargain multiplies nothing"),
    ],
)
def test_purchases_form_consecutive_periods(purchases, wanted):
    assert timeline(*purchases) == wanted


TIERS = st.tuples(st.integers(1, 4), st.integers(1, 400), st.integers(1, 50_000))


@pytest.mark.lengthy
@given(st.lists(st.tuples(st.integers(0, 500), TIERS), max_size=8))
def test_purchases_grant_storage_immediately_and_never_add_unpaid_time(purchases):
    history = make_history(purchases)
    result = build_timeline(history)
    assert result == build_timeline(reversed(history))
    assert all(earlier.until_at <= later.from_at for earlier, later in pairwise(result))
    assert sum(one.until_at - one.from_at for one in result) <= sum(one.days * DAY_US for one in history)
    for one in history:
        for at in (one.granted_at, one.granted_at + DAY_US - 1):
            assert find_current_period(result, at).storage_bytes >= one.storage_bytes


@given(st.lists(st.tuples(st.integers(0, 500), TIERS), max_size=6), TIERS, st.integers(1, 4))
def test_gift_never_shortens_remaining_time_at_any_size(purchases, gift, size):
    history = make_history(purchases)
    at = max((one.granted_at for one in history), default=0) + 1

    def time_us(result):
        return sum(max(0, one.until_at - max(at, one.from_at)) for one in result if one.storage_bytes >= size)

    after = build_timeline([*history, PlanPurchase("gift", *gift, at, is_gift=True)])
    assert time_us(after) == time_us(build_timeline(history)) + (gift[1] * DAY_US if gift[0] >= size else 0)
    assert all(earlier.until_at <= later.from_at for earlier, later in pairwise(after))


@pytest.mark.parametrize(
    ("claim_day", "day", "is_extended"),
    [(29, 29, False), (30, 30, True), (29, 36, True), (29, 37, False), (31, 32, False)],
)
def test_renewal_claimed_in_time_keeps_old_size_for_a_week(claim_day, day, is_extended):
    month = build_timeline([PlanPurchase("month", *SMALL, granted_at=0)])
    result = find_extension(month, [ClaimedRenewal(50, claim_day * DAY_US)], day * DAY_US)
    assert result == (PlanExtension(10, 37 * DAY_US) if is_extended else None)


@pytest.mark.parametrize(("days", "reminder_days"), [(30, [23, 29]), (14, [7, 13]), (13, [12]), (1, [])])
def test_reminders_come_a_week_and_a_day_before_expiry_but_not_in_first_half(days, reminder_days):
    (period,) = build_timeline([PlanPurchase("plan", 10, days, 500, granted_at=0)])
    assert list_reminder_times(period) == [day * DAY_US for day in reminder_days]


def test_voucher_code_ignores_case_separators_and_lookalikes():
    assert voucher_codes.hash_code(" 1o1l abcd–EFGH-jkmn\n") == voucher_codes.hash_code("1011-ABCD-EFGH-JKMN")  # noqa: RUF001


def test_email_variants_share_mailbox_only_if_provider_treats_them_as_equal():
    assert len({*map(hash_mailbox, ["a.b+1@gmail.com", "ab@googlemail.com", "a.b.@gmail.com"])}) == 1
    assert hash_mailbox("j.oe@example.org") != hash_mailbox("joe@example.org")
    assert hash_mailbox("ab@example.org") != hash_mailbox("ab@example.com")
