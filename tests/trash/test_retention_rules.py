"""Test which versions of a file are kept."""

from __future__ import annotations

from dataclasses import replace

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from cloudgrpc.core.files.retention import (
    DAY_US,
    KEPT_DAYS,
    KEPT_HOURS,
    KEPT_WEEKS,
    MONDAY_US,
    StoredVersion,
    plan_pruning,
)

pytestmark = pytest.mark.quick

KEEP = 3
MONDAY = MONDAY_US + 2900 * 7 * DAY_US


def simulate_saves(days: list[float], keep: int = KEEP, by_owner: set[int] | None = None) -> dict[int, bool]:
    """Simulate saving a file on the given days, counted from a Monday.

    Return a mapping from the index of each kept save to whether it's an extra version, meaning one that is kept beyond
    the version limit.
    """
    kept: list[StoredVersion] = []
    for number, day in enumerate(days):
        is_own = by_owner is None or number in by_owner
        kept.insert(0, StoredVersion(str(number), 1, MONDAY + int(day * DAY_US), is_own, is_extra=False))
        extra, deleted = plan_pruning(kept, keep)
        kept = [replace(item, is_extra=True) if item in extra else item for item in kept if item not in deleted]
    return {int(item.version_id): item.is_extra for item in kept}


def test_burst_of_saves_keeps_yesterdays_last_version() -> None:
    kept = simulate_saves([0.1, 0.9, *(1 + hour / 24 + 0.01 for hour in range(24))])
    assert sorted(kept) == list(range(1, 26))


def test_burst_of_saves_keeps_the_version_that_it_started_from() -> None:
    assert simulate_saves([0.5] * 13) == {12: False, 11: False, 10: False, 0: True}
    assert sorted(simulate_saves([0.1, 0.1, 0.1, *[0.5] * 12])) == [0, 2, 3, 12, 13, 14]


def test_daily_saves_are_thinned_to_seven_days_and_four_weeks() -> None:
    busy_day = [59 + hour / 24 + 0.01 for hour in range(24)]
    assert sorted(simulate_saves([*range(59), *busy_day])) == [41, 48, *range(53, 83)]  # 41, 48 and 55 are Sundays


def test_version_limit_of_one_keeps_no_history() -> None:
    assert simulate_saves([0, 1, 2], keep=1) == {2: False}
    assert simulate_saves([0, 1, 2], keep=2) == {2: False, 1: False, 0: True}


def test_owners_newest_version_is_kept_and_not_marked_extra() -> None:
    assert simulate_saves([0, 0, *[1] * 9], by_owner={0}) == {10: False, 9: False, 8: False, 2: True, 1: True, 0: False}


def test_burst_of_saves_with_wrong_clock_displaces_only_one_day() -> None:
    for wrong in (-9000, 9000):
        assert {0, 1, 2, 3, 4} < simulate_saves([0, 1, 2, 3, 4, *[wrong] * 20, *[5] * 20]).keys()


@settings(max_examples=100)
@given(st.lists(st.floats(-40, 40), min_size=1, max_size=60), st.integers(1, 5))
def test_newest_versions_are_kept_and_extras_are_bounded_for_any_clock(days: list[float], keep: int) -> None:
    kept = simulate_saves(days, keep)
    assert sorted(number for number, is_extra in kept.items() if not is_extra) == list(range(len(days)))[-keep:]
    assert sum(kept.values()) <= 2 * KEPT_HOURS + KEPT_DAYS + KEPT_WEEKS - 3
