"""Test what fits in a quota, how much must be deleted to make a change fit, and how much extra storage a full drive
needs.
"""

from __future__ import annotations

from dataclasses import replace

import pytest

from cloudgrpc.core.accounts.quota import QuotaBalance, QuotaShortage, compute_credit

pytestmark = pytest.mark.quick

# This drive has 25 bytes left.
BUSY = QuotaBalance(quota_bytes=100, used_bytes=60, reserved_bytes=20, credit_bytes=5, ended_credit_bytes=3)
OVER_QUOTA = QuotaBalance(quota_bytes=100, used_bytes=150)


@pytest.mark.parametrize(
    ("allows", "max_bytes"),
    [
        pytest.param(BUSY.fits, 25, id="a change"),
        pytest.param(OVER_QUOTA.fits, 0, id="a change above the quota"),
        pytest.param(lambda size: BUSY.can_reserve(size, credit_bytes=0), 25, id="an upload"),
        pytest.param(lambda size: BUSY.can_reserve(size, credit_bytes=10), 35, id="an upload with a credit"),
        pytest.param(lambda size: BUSY.can_reserve(size, credit_bytes=60), 80, id="uploads as large as the drive"),
        pytest.param(lambda size: BUSY.can_replace(size, evictable_bytes=1), 29, id="a new version"),
        pytest.param(lambda size: BUSY.can_commit(size, freed_bytes=10), 35, id="a commit that frees too little"),
        pytest.param(lambda size: BUSY.compute_shortfall_bytes(size) <= 10, 30, id="a change that empties the trash"),
        pytest.param(
            lambda size: BUSY.with_reservation(10, credit_bytes=4).fits(size), 19, id="a change beside an upload"
        ),
    ],
)
def test_balance_allows_exact_limit_and_rejects_one_more_byte(allows, max_bytes):
    assert allows(max_bytes)
    assert not allows(max_bytes + 1)


def test_unfinished_upload_does_not_force_deletion():
    balance, uncovered_bytes = BUSY.with_overdraft(40)
    assert (uncovered_bytes, balance.left_bytes, balance.overdraft_bytes) == (15, -15, 0)
    assert replace(balance, ended_credit_bytes=0).overdraft_bytes == 15


@pytest.mark.parametrize(("promised_bytes", "credit_bytes"), [(0, 10), (25, 5), (40, 0)])
def test_old_version_gives_credit_to_only_one_upload(promised_bytes, credit_bytes):
    assert compute_credit(size_bytes=10, freed_bytes=30, promised_bytes=promised_bytes) == credit_bytes


@pytest.mark.parametrize(
    ("shortage", "needed_bytes", "is_freeing_enough"),
    [
        (QuotaShortage(100, kept_bytes=89, past_bytes=9), 0, False),
        (QuotaShortage(100, kept_bytes=90, past_bytes=1), 80, True),
        (QuotaShortage(100, kept_bytes=100, past_bytes=10), 100, False),
        (QuotaShortage(100, kept_bytes=100, past_bytes=11), 100, True),
        (QuotaShortage(100, kept_bytes=80, waiting_bytes=30, past_bytes=10), 120, True),
        (QuotaShortage(8 << 30, kept_bytes=8 << 30), 1 << 30, False),
    ],
)
def test_shortage_reports_needed_storage_and_whether_freeing_is_enough(shortage, needed_bytes, is_freeing_enough):
    assert (shortage.needed_bytes, shortage.is_freeing_enough) == (needed_bytes, is_freeing_enough)
