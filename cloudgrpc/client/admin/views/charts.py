"""Format numbers for the terminal as text, bars and graphs. No I/O."""

from __future__ import annotations

import itertools
from datetime import datetime
from typing import TYPE_CHECKING

from cloudgrpc.client.terminal.stream_table import display_width
from cloudgrpc.core.units import format_percent, format_size

if TYPE_CHECKING:
    from collections.abc import Collection, Sequence

FULL = "█"
EMPTY = "░"
EIGHTHS = " ▁▂▃▄▅▆▇█"
GAP = "  "
MINUTE = 60
HOUR = 3600
DAY = 86400


def draw_meter(part: float, whole: float, width: int) -> str:
    """Return a bar `width` cells wide. A partial value is never rounded to an empty or full bar."""
    if part <= 0 or whole <= 0:
        return EMPTY * width
    if part >= whole:
        return FULL * width
    filled = min(width - 1, max(1, round(part / whole * width)))
    return FULL * filled + EMPTY * (width - filled)


def draw_graph(values: Sequence[float], width: int, height: int = 1) -> list[str]:
    """Return the lines of a graph from top to bottom, with the newest value on the right.

    The graph is scaled to the highest value. Zero is drawn as a thin line.
    """
    samples = _reduce_to_width(values, width)
    padded = [0.0] * (width - len(samples)) + samples
    top = max(padded, default=0.0)
    steps = [_height_in_eighths(value, top, height) for value in padded]
    return ["".join(EIGHTHS[min(8, max(0, step - row * 8))] for step in steps) for row in range(height - 1, -1, -1)]


def _reduce_to_width(values: Sequence[float], width: int) -> list[float]:
    """Downsample to at most `width` values, keeping the maximum of each bucket."""
    if len(values) <= width:
        return list(values)
    edges = [index * len(values) // width for index in range(width + 1)]
    return [max(values[first:end]) for first, end in itertools.pairwise(edges)]


def _height_in_eighths(value: float, top: float, height: int) -> int:
    """Return the height of a value's column in the graph, in eighths of a cell."""
    return max(1, round(value / top * height * 8)) if value > 0 and top > 0 else 1


def format_usage(part: int, whole: int) -> str:
    """Format two sizes, such as "1.2 of 2.0 GB". If they share a unit, it appears only once."""
    part_text = format_size(part)
    whole_text = format_size(whole)
    number, _, unit = part_text.partition(" ")
    return f"{number} of {whole_text}" if whole_text.endswith(f" {unit}") else f"{part_text} of {whole_text}"


def format_speed(bytes_s: float) -> str:
    return f"{format_size(round(bytes_s))}/s"


def format_duration(seconds: float) -> str:
    """Format a duration in the largest suitable unit, such as "3 h"."""
    for unit, length in (("d", DAY), ("h", HOUR), ("min", MINUTE)):
        if seconds >= length * (2 if unit == "d" else 1):
            return f"{int(seconds // length)} {unit}"
    return f"{max(0, int(seconds))} s"


def format_time_ago(moment: str, now: datetime) -> str:
    """Format how long ago an RFC 3339 timestamp was. Return "never" for an empty string."""
    if not moment:
        return "never"
    return f"{format_duration((now - datetime.fromisoformat(moment)).total_seconds())} ago"


def format_time_left(seconds: float) -> str:
    """Format the time remaining. A negative `seconds` means it's unknown."""
    return "estimating time left" if seconds < 0 else f"about {format_duration(seconds)} left"


def format_latency(milliseconds: float) -> str:
    """Format a latency. A negative `milliseconds` means it hasn't been measured."""
    if milliseconds < 0:
        return "-"
    return f"{milliseconds:.1f} ms" if milliseconds < 100 else f"{milliseconds:.0f} ms"


def format_health(score: float) -> str:
    return format_percent(score, 1)


def format_table(titles: Sequence[str], rows: Sequence[Sequence[str]], right: Collection[str] = ()) -> list[str]:
    """Return the lines of a table, header first. `right` lists the titles of the right-aligned columns."""
    lines = [titles, *rows]
    widths = [max(display_width(line[index]) for line in lines) for index in range(len(titles))]
    return [GAP.join(_pad_cells(line, widths, [title in right for title in titles])).rstrip() for line in lines]


def _pad_cells(line: Sequence[str], widths: Sequence[int], is_right: Sequence[bool]) -> list[str]:
    spaces = [" " * (width - display_width(cell)) for cell, width in zip(line, widths, strict=True)]
    return [f"{s}{cell}" if right else f"{cell}{s}" for cell, s, right in zip(line, spaces, is_right, strict=True)]
