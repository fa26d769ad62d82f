"""Test how the dashboard formats numbers as text, bars and graphs."""

from __future__ import annotations

from datetime import UTC, datetime

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudgrpc.client.admin.views import charts
from cloudgrpc.core.units import format_percent

pytestmark = pytest.mark.quick

GB = 1 << 30
NOW = datetime(2026, 11, 23, 12, 0, tzinfo=UTC)


@given(st.integers(0, 1 << 60), st.integers(0, 1 << 60), st.integers(2, 200))
def test_meter_has_requested_width_and_looks_full_only_when_full(part: int, whole: int, width: int) -> None:
    bar = charts.draw_meter(part, whole, width)
    assert len(bar) == width
    filled = bar.count(charts.FULL)
    assert (filled == width) == (whole > 0 and part >= whole)
    assert (filled > 0) == (part > 0 and whole > 0)


@given(st.lists(st.floats(0, 1e12), max_size=100), st.integers(1, 90), st.integers(1, 6))
def test_graph_fills_its_area_and_maximum_reaches_top(values: list[float], width: int, height: int) -> None:
    lines = charts.draw_graph(values, width, height)
    assert [len(line) for line in lines] == [width] * height
    assert ("█" in lines[0]) == (max(values, default=0) > 0)
    assert " " not in lines[-1], "what is nothing is a line"


def test_a_graph_shows_all_values_and_ends_with_the_newest() -> None:
    assert charts.draw_graph([1, 2, 4, 8], 6) == ["▁▁▁▂▄█"]
    assert charts.draw_graph([0, 8, 2, 1, 4, 2], 3) == ["█▂▄"], "of those that share a cell the highest"
    assert charts.draw_graph([4, 8], 2, 2) == [" █", "██"]


@pytest.mark.parametrize(
    ("part", "whole", "words"),
    [(0, 100, "0%"), (1, 1000, "1%"), (999, 1000, "99%"), (1000, 1000, "100%"), (3, 2, "150%"), (1, 0, "0%")],
)
def test_percent_never_rounds_to_0_or_100(part: int, whole: int, words: str) -> None:
    assert format_percent(part, whole) == words


@pytest.mark.parametrize(
    ("part", "whole", "words"),
    [
        (GB, 2 * GB, "1.0 of 2.0 GB"),
        (GB // 2, 2 * GB, "512.0 MB of 2.0 GB"),
        (0, 2 * GB, "0 B of 2.0 GB"),
        (5, 9, "5 of 9 B"),
    ],
)
def test_size_pair_shows_shared_unit_once(part: int, whole: int, words: str) -> None:
    assert charts.format_usage(part, whole) == words


@pytest.mark.parametrize(
    ("seconds", "words"),
    [(0, "0 s"), (59.9, "59 s"), (60, "1 min"), (3599, "59 min"), (3600, "1 h"), (47 * 3600, "47 h"), (172800, "2 d")],
)
def test_age_uses_single_unit(seconds: float, words: str) -> None:
    assert charts.format_duration(seconds) == words


def test_unknown_times_are_shown_as_unknown() -> None:
    assert charts.format_time_left(-1) == "estimating time left"
    assert charts.format_time_left(190) == "about 3 min left"
    assert charts.format_latency(-1) == "-"
    assert charts.format_time_ago("", NOW) == "never"
    assert charts.format_time_ago("2026-11-23T11:57:00.000Z", NOW) == "3 min ago"


def test_table_right_aligns_numeric_columns() -> None:
    lines = charts.format_table(["Node", "Used"], [["node1", "9"], ["ñ", "10"]], ["Used"])
    assert lines == ["Node   Used", "node1     9", "ñ        10"]
