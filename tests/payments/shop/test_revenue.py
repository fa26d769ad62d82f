"""Test the daily revenue chart: every day gets a line, and no line is wider than the terminal."""

from __future__ import annotations

from datetime import date

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudgrpc.client.admin.views.payment_view import (
    CHART_DAYS,
    FULL,
    _show_totals,
    draw_bar,
    draw_chart,
    fill_missing_days,
)
from cloudgrpc.pb import cloud_storage_pb2 as pb

pytestmark = pytest.mark.quick

LAST_DAY = date(2026, 3, 2)


def revenue_days(*amounts: int) -> list[pb.RevenueDay]:
    revenue = [
        pb.RevenueDay(day=f"2026-03-{number:02}", amount_xaf=amount, payments=number)
        for number, amount in enumerate(amounts, 1)
    ]
    return fill_missing_days(revenue, LAST_DAY)


def test_chart_includes_days_without_revenue() -> None:
    revenue = revenue_days(500, 1500)
    assert [day.day for day in revenue][-4:] == ["2026-02-27", "2026-02-28", "2026-03-01", "2026-03-02"]
    assert len(revenue) == CHART_DAYS
    lines = draw_chart(revenue, 80, "XAF")
    assert lines[0].startswith("2026-02-17")
    assert FULL not in lines[0]
    assert lines[-1].endswith("1,500 XAF (2)")


def test_bars_are_proportional_to_best_day() -> None:
    first, second = draw_chart(revenue_days(500, 1500), 80, "XAF")[-2:]
    assert second.count(FULL) // 3 == first.count(FULL) > 0


def test_smallest_revenue_still_gets_visible_bar() -> None:
    assert draw_bar(1, 1_000_000_000, 20) == "▏"
    assert draw_bar(0, 1000, 20) == ""


@given(st.lists(st.integers(0, 1 << 40), min_size=2, max_size=2), st.integers(50, 300))
def test_no_line_is_wider_than_the_terminal(amounts: list[int], width: int) -> None:
    assert all(len(line) < width for line in draw_chart(revenue_days(*amounts), width, "XAF"))


@given(st.integers(1, 1 << 40), st.integers(1, 1 << 40), st.integers(1, 200))
def test_bar_never_exceeds_its_width(amount: int, best: int, cells: int) -> None:
    assert 1 <= len(draw_bar(min(amount, best), best, cells)) <= cells


def test_fees_and_collected_amount_add_up_to_revenue(capsys: pytest.CaptureFixture[str]) -> None:
    _show_totals(pb.PaymentTotalsResponse(mode="demo", revenue_xaf=1010, fees_xaf=20.2, collected_xaf=989.8))
    output = " ".join(capsys.readouterr().out.split())
    assert "Revenue 1,010 XAF" in output
    assert "Fees 20.20 XAF Collected 989.80 XAF after fees" in output
