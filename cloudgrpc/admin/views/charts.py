"""Format numbers for the terminal as text, bars and graphs. No I/O."""

from __future__ import annotations

import itertools
from datetime import datetime
from typing import TYPE_CHECKING

from cloudgrpc.core.units import format_size, percent
from cloudgrpc.terminal.stream_table import cells

if TYPE_CHECKING:
    from collections.abc import Collection, Sequence

FULL = "█"
EMPTY = "░"
EIGHTHS = " ▁▂▃▄▅▆▇█"
GAP = "  "
MINUTE = 60
HOUR = 3600
DAY = 86400


def meter(part: float, whole: float, width: int) -> str:
    """Return a bar `width` cells wide. A partial value is never rounded to an empty or full bar."""
    if part <= 0 or whole <= 0:
        return EMPTY * width
    if part >= whole:
        return FULL * width
    filled = min(width - 1, max(1, round(part / whole * width)))
    return FULL * filled + EMPTY * (width - filled)


def graph(values: Sequence[float], width: int, height: int = 1) -> list[str]:
    """Return the lines of a graph from top to bottom, with the newest value on the right.

    The graph is scaled to the highest value. Zero is drawn as a thin line.
    """
    fitting = _reduce_to_width(values, width)
    shown = [0.0] * (width - len(fitting)) + fitting
    top = max(shown, default=0.0)
    steps = [_eighths(value, top, height) for value in shown]
    return ["".join(EIGHTHS[min(8, max(0, step - row * 8))] for step in steps) for row in range(height - 1, -1, -1)]


def _reduce_to_width(values: Sequence[float], width: int) -> list[float]:
    """Downsample to at most `width` values, keeping the maximum of each bucket."""
    if len(values) <= width:
        return list(values)
    edges = [at * len(values) // width for at in range(width + 1)]
    return [max(values[first:end]) for first, end in itertools.pairwise(edges)]


def _eighths(value: float, top: float, height: int) -> int:
    """Return the height of a value's column in the graph, in eighths of a cell."""
    return max(1, round(value / top * height * 8)) if value > 0 and top > 0 else 1


def sizes(part: int, whole: int) -> str:
    """Format two sizes, such as "1.2 of 2.0 GB". If they share a unit, it appears only once."""
    words = format_size(part)
    all_words = format_size(whole)
    number, _, unit = words.partition(" ")
    return f"{number} of {all_words}" if all_words.endswith(f" {unit}") else f"{words} of {all_words}"


def speed(bytes_s: float) -> str:
    return f"{format_size(round(bytes_s))}/s"


def age(seconds: float) -> str:
    """Format a duration in the largest suitable unit, such as "3 h"."""
    for unit, length in (("d", DAY), ("h", HOUR), ("min", MINUTE)):
        if seconds >= length * (2 if unit == "d" else 1):
            return f"{int(seconds // length)} {unit}"
    return f"{max(0, int(seconds))} s"


def ago(moment: str, now: datetime) -> str:
    """Format how long ago an RFC 3339 timestamp was. Return "never" for an empty string."""
    if not moment:
        return "never"
    return f"{age((now - datetime.fromisoformat(moment)).total_seconds())} ago"


def left(seconds: float) -> str:
    """Format the time remaining. A negative `seconds` means it's unknown."""
    return "estimating time left" if seconds < 0 else f"about {age(seconds)} left"


def latency(milliseconds: float) -> str:
    """Format a latency. A negative `milliseconds` means it hasn't been measured."""
    if milliseconds < 0:
        return "-"
    return f"{milliseconds:.1f} ms" if milliseconds < 100 else f"{milliseconds:.0f} ms"


def health(score: float) -> str:
    return percent(score, 1)


def aligned(titles: Sequence[str], rows: Sequence[Sequence[str]], right: Collection[str] = ()) -> list[str]:
    """Return the lines of a table, header first. `right` lists the titles of the right-aligned columns."""
    lines = [titles, *rows]
    widths = [max(cells(line[index]) for line in lines) for index in range(len(titles))]
    return [GAP.join(_padded(line, widths, [title in right for title in titles])).rstrip() for line in lines]


def _padded(line: Sequence[str], widths: Sequence[int], is_right: Sequence[bool]) -> list[str]:
    spaces = [" " * (width - cells(cell)) for cell, width in zip(line, widths, strict=True)]
    return [f"{s}{cell}" if right else f"{cell}{s}" for cell, s, right in zip(line, spaces, is_right, strict=True)]
