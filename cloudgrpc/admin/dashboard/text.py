"""Format styled lines, bars and tables for the dashboard's pages. No I/O."""

from __future__ import annotations

import textwrap
from typing import TYPE_CHECKING

from rich.text import Text

from cloudgrpc.admin.views import charts, event_text
from cloudgrpc.admin.views.event_text import Weight
from cloudgrpc.admin.views.status_text import State
from cloudgrpc.terminal.render import printable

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
LABEL_LETTERS = 14
WEIGHTS = {Weight.GRAVE: BAD, Weight.GOOD: GOOD, Weight.ACTION: ACTION, Weight.PLAIN: ""}
# The label and colour shown in the dashboard's header for each state.
STATES = {
    State.HEALTHY: ("HEALTHY", GOOD),
    State.DISK_LOW: ("DISK NEARLY FULL", WARN),
    State.MISSING: ("COPIES MISSING", WARN),
    State.NO_WRITES: ("NO WRITES", BAD),
    State.RESTORED: ("READ-ONLY", WARN),
    State.MOVING: ("READ-ONLY", WARN),
    State.LOST: ("DATA LOST", BAD),
}


def fitted(text: Text, width: int) -> Text:
    """Truncate the text in place to `width` terminal cells, with an ellipsis if needed, and return it."""
    text.truncate(max(1, width), overflow="ellipsis")
    return text


def lines(parts: Iterable[Text]) -> Text:
    return Text("\n").join(parts)


def section(title: str, width: int) -> Text:
    rule = "─" * max(0, width - len(title) - 4)
    return Text.assemble(("─ ", FAINT), (title, TITLE), (f" {rule}", FAINT))


def labelled(pairs: Iterable[tuple[str, str]], width: int) -> list[Text]:
    """Return a line for each (label, text) pair. Long text wraps onto indented lines."""
    wrapped = []
    for label, words in pairs:
        first, *more = textwrap.wrap(words, width - LABEL_LETTERS) or [""]
        wrapped.append(Text.assemble((label.ljust(LABEL_LETTERS), LABEL), first))
        wrapped += [Text(" " * LABEL_LETTERS + line) for line in more]
    return wrapped


def bar(part: float, whole: float, width: int) -> Text:
    share = part / whole if whole > 0 else 0.0
    if share > 0.95:
        style = BAD
    elif share > 0.85:
        style = WARN
    else:
        style = BAR
    drawn = charts.meter(part, whole, width)
    filled = drawn.count(charts.FULL)
    return Text.assemble((drawn[:filled], style), (drawn[filled:], "#4a5568"))


def table(titles: Sequence[str], rows: Sequence[Sequence[str]], width: int, right: Collection[str] = ()) -> list[Text]:
    head, *body = charts.aligned(titles, rows, right)
    return [fitted(Text(head, LABEL), width), *(fitted(Text(line), width) for line in body)]


def event_line(event: pb.SystemEvent, width: int, form: str, run: int = 1) -> Text:
    """Format an event as one line. `run` is the number of repeated events that the line represents."""
    style = WEIGHTS[event_text.weight(event)]
    line = Text.assemble(
        (event_text.moment(event, form), FAINT),
        (f" {event_text.weight(event).value} ", style),
        (event_text.kind(event), style or LABEL),
        (f" {run:,} times{_on_node(event)}, latest: " if run > 1 else " ", style),
        (event_text.message(event), style),
    )
    return fitted(line, width)


def _on_node(event: pb.SystemEvent) -> str:
    return f" on {printable(event.node_id)}" if event.node_id else ""
