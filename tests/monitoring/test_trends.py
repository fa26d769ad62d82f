"""Tests for estimating the time left from how quickly the remaining work is shrinking."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudgrpc.core.monitoring import trends
from cloudgrpc.core.monitoring.trends import UNKNOWN, ProgressSample

pytestmark = pytest.mark.quick

Points = list[tuple[float, float]]


def samples(points: Points) -> list[ProgressSample]:
    return [ProgressSample(at, left) for at, left in points]


@pytest.mark.parametrize(
    ("points", "seconds"),
    [
        ([], 0),
        ([(0, 100)], UNKNOWN),
        ([(0, 100), (10, 100)], UNKNOWN),
        ([(0, 100), (10, 120)], UNKNOWN),
        ([(0, 100), (10, 50)], 10),
        ([(0, 100), (60, 100), (70, 50)], 10),  # the first minute without progress does not count
        ([(0, 100), (10, 90), (20, 190), (30, 180)], 270),  # 100 added along the way, 20 done in 30 s
        ([(0, 100), (10, 0)], 0),
    ],
)
def test_the_time_left_is_estimated_from_past_progress(points: Points, seconds: float) -> None:
    assert trends.estimate_seconds_left(samples(points)) == pytest.approx(seconds)


def test_trend_resets_when_all_work_is_done() -> None:
    done = trends.add_sample(samples([(0, 100), (10, 50)]), ProgressSample(20, 0))
    assert done == [ProgressSample(20, 0)]
    assert trends.estimate_seconds_left(trends.add_sample(done, ProgressSample(30, 1000))) == UNKNOWN


def test_samples_older_than_the_window_are_dropped() -> None:
    kept = trends.add_sample(samples([(0, 100), (trends.WINDOW_S, 90)]), ProgressSample(trends.WINDOW_S + 1, 80))
    assert [sample.at_s for sample in kept] == [trends.WINDOW_S, trends.WINDOW_S + 1]


def test_infrequent_samples_still_give_estimate() -> None:
    interval_s = 2 * trends.WINDOW_S
    kept = trends.add_sample(samples([(0, 200), (interval_s, 100)]), ProgressSample(2 * interval_s, 50))
    assert trends.estimate_seconds_left(kept) == pytest.approx(interval_s)


@given(st.floats(0.1, 1e6), st.floats(0.1, 100), st.integers(2, 20))
def test_estimate_is_exact_at_constant_speed(speed: float, span_s: float, count: int) -> None:
    total = speed * span_s * count * 2
    even = [ProgressSample(index * span_s, total - speed * span_s * index) for index in range(count)]
    assert trends.estimate_seconds_left(even) == pytest.approx(even[-1].left / speed)


@given(st.lists(st.floats(0, 1e12), max_size=20))
def test_estimate_is_always_non_negative_or_unknown(lefts: list[float]) -> None:
    estimate = trends.estimate_seconds_left([ProgressSample(float(at), left) for at, left in enumerate(lefts)])
    assert estimate == UNKNOWN or estimate >= 0
