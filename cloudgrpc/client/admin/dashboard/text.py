"""Format styled lines, bars and tables for the dashboard's pages. No I/O."""

from __future__ import annotations

import textwrap
from typing import TYPE_CHECKING

from rich.text import Text

from cloudgrpc.client.admin.views import charts, event_text
from cloudgrpc.client.admin.views.event_text import EventSeverity
from cloudgrpc.client.admin.views.status_text import ClusterState
from cloudgrpc.client.terminal.render import printable

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Sequence

    from cloudgrpc.pb import cloud_storage_pb2 as pb

GOOD = "#5fd787"
BAD = "#ff6b6b"
WARN = "#ffd75f"
ACTION = "#c39bff"
BAR = "#5fafff"
UP = "#5fd7af"
DOWN = "#d7a7ff"
FAINT = "#8a94a6"
TITLE = "bold #9ecbff"
LABEL = "#9ecbff"
LABEL_WIDTH = 14
SEVERITY_COLOURS = {
    EventSeverity.GRAVE: BAD,
    EventSeverity.GOOD: GOOD,
    EventSeverity.ACTION: ACTION,
    EventSeverity.PLAIN: "",
}
# The label and colour shown in the dashboard's header for each state.
STATE_LABELS = {
    ClusterState.HEALTHY: ("HEALTHY", GOOD),
    ClusterState.DISK_LOW: ("DISK NEARLY FULL", WARN),
    ClusterState.MISSING: ("COPIES MISSING", WARN),
    ClusterState.NO_WRITES: ("NO WRITES", BAD),
    ClusterState.RESTORED: ("READ-ONLY", WARN),
    ClusterState.MOVING: ("READ-ONLY", WARN),
    ClusterState.LOST: ("DATA LOST", BAD),
}


def truncate(text: Text, width: int) -> Text:
    """Truncate the text in place to `width` terminal cells, with an ellipsis if needed, and return it."""
    text.truncate(max(1, width), overflow="ellipsis")
    return text


def join_lines(parts: Iterable[Text]) -> Text:
    return Text("\n").join(parts)


def draw_section(title: str, width: int) -> Text:
    rule = "─" * max(0, width - len(title) - 4)
    return Text.assemble(("─ ", FAINT), (title, TITLE), (f" {rule}", FAINT))


def format_labelled_lines(pairs: Iterable[tuple[str, str]], width: int) -> list[Text]:
    """Return a line for each (label, text) pair. Long text wraps onto indented lines."""
    rows = list(pairs)
    label_width = max([LABEL_WIDTH, *(len(label) + 1 for label, _ in rows)])
    wrapped = []
    for label, text in rows:
        first, *more = textwrap.wrap(text, width - label_width) or [""]
        wrapped.append(Text.assemble((label.ljust(label_width), LABEL), first))
        wrapped += [Text(" " * label_width + line) for line in more]
    return wrapped


def draw_bar(part: float, whole: float, width: int) -> Text:
    fraction = part / whole if whole > 0 else 0.0
    if fraction > 0.95:
        style = BAD
    elif fraction > 0.85:
        style = WARN
    else:
        style = BAR
    drawn = charts.draw_meter(part, whole, width)
    filled = drawn.count(charts.FULL)
    return Text.assemble((drawn[:filled], style), (drawn[filled:], "#4a5568"))


def draw_table(
    titles: Sequence[str], rows: Sequence[Sequence[str]], width: int, right: Collection[str] = ()
) -> list[Text]:
    head, *body = charts.format_table(titles, rows, right)
    return [truncate(Text(head, LABEL), width), *(truncate(Text(line), width) for line in body)]


def format_event_line(event: pb.SystemEvent, width: int, time_format: str, repeats: int = 1) -> Text:
    """Format an event as one line. `repeats` is the number of repeated events that the line represents."""
    style = SEVERITY_COLOURS[event_text.get_severity(event)]
    line = Text.assemble(
        (event_text.format_time(event, time_format), FAINT),
        (f" {event_text.get_severity(event).value} ", style),
        (event_text.format_type(event), style or LABEL),
        (f" {repeats:,} times{_node_suffix(event)}, latest: " if repeats > 1 else " ", style),
        (event_text.format_message(event), style),
    )
    return truncate(line, width)


def _node_suffix(event: pb.SystemEvent) -> str:
    return f" on {printable(event.node_id)}" if event.node_id else ""
