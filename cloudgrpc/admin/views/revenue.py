"""Draw a bar chart of the revenue by day, which fits the terminal. No I/O."""

from __future__ import annotations

from datetime import date, timedelta
from typing import TYPE_CHECKING

from cloudgrpc.terminal.money import xaf

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from cloudgrpc.pb import cloud_storage_pb2 as pb

DAYS = 14
FULL = "█"
EIGHTHS = " ▏▎▍▌▋▊▉"
MIN_BAR, MAX_BAR = 10, 60  # limits for the width of the longest bar
GAP = "  "


def by_day(days: Sequence[pb.RevenueDay], last: date, count: int = DAYS) -> list[pb.RevenueDay]:
    """Return the last `count` days up to `last`, including days without revenue."""
    from cloudgrpc.pb import cloud_storage_pb2 as pb

    known: Mapping[str, pb.RevenueDay] = {day.day: day for day in days}
    wanted = [(last - timedelta(days=back)).isoformat() for back in range(count - 1, -1, -1)]
    return [known.get(day, pb.RevenueDay(day=day)) for day in wanted]


def chart(days: Sequence[pb.RevenueDay], width: int) -> list[str]:
    """Return a line for each day: date, bar, amount and number of payments.

    The day with most revenue has the longest bar.
    """
    sums = [xaf(day.amount_xaf) if day.amount_xaf else "-" for day in days]
    counts = [f"({day.payments})" if day.payments else "" for day in days]
    letters = max(map(len, sums), default=0)
    free_cells = (
        width
        - sum(map(len, (*(day.day for day in days[:1]), GAP, GAP)))
        - letters
        - 1
        - max(map(len, counts), default=0)
    )
    cells = max(MIN_BAR, min(MAX_BAR, free_cells - 1))
    best = max((day.amount_xaf for day in days), default=0)
    return [
        f"{day.day}{GAP}{bar(day.amount_xaf, best, cells):<{cells}}{GAP}{amount:>{letters}} {count}".rstrip()
        for day, amount, count in zip(days, sums, counts, strict=True)
    ]


def bar(amount: int, best: int, cells: int) -> str:
    """Return a bar with a precision of an eighth of a cell. Every amount above 0 is visible."""
    if amount <= 0 or best <= 0:
        return ""
    eighths = max(1, round(amount / best * cells * 8))
    return FULL * (eighths // 8) + EIGHTHS[eighths % 8].strip()
