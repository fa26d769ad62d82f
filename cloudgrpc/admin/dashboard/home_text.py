"""Lay out the dashboard's home page for a given terminal size: statistics, speeds, nodes and events. No I/O."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from rich.text import Text

from cloudgrpc.admin.dashboard.text import (
    BAD,
    DOWN,
    FAINT,
    GOOD,
    LABEL,
    UP,
    WARN,
    bar,
    event_line,
    fitted,
    lines,
    section,
)
from cloudgrpc.admin.views import charts, node_text, status_text
from cloudgrpc.core.units import percent

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.admin.views.event_text import Run
    from cloudgrpc.pb import cloud_storage_pb2 as pb

# The terminal width at which the speeds appear next to the statistics instead of below them.
WIDE = 120

LABEL_LETTERS = 10
MIN_EVENTS = 4

# The width of a node's usage bar on a wide terminal.
WIDE_BAR = 12

# The height of a speed graph on a wide terminal, including its title.
TALL = 4


@dataclass(frozen=True)
class TextSize:
    width: int
    height: int


def home(status: pb.SystemStatusResponse, nodes: Sequence[pb.NodeInfo], events: Sequence[Run], size: TextSize) -> Text:
    """Return the home page: statistics, nodes and as many of the latest events as fit.

    Each item in `events` is an (event, repeat count) pair.
    """
    top = _wide_top(status, size.width) if size.width >= WIDE else _narrow_top(status, size.width)
    # The node and event headings take up two lines.
    left = size.height - len(top) - 2
    known = _nodes(nodes, size.width, max(2, left - MIN_EVENTS))
    count = max(1, left - len(known) + 1)
    shown = [event_line(event, size.width, "%H:%M:%S", run) for event, run in events[-count:]]
    if not shown:
        shown = [Text("no events yet", FAINT)]
    return lines([*top, *known, section("Events", size.width), *shown][: size.height])


def _figures(status: pb.SystemStatusResponse, width: int) -> list[Text]:
    """Return the lines that show capacity and copies.

    "Allocated" compares the total of all quotas with its limit. "Encrypted" only appears while some chunks are still
    unencrypted (`unsealed`).
    """
    # Leave 32 cells after each bar for the sizes and percentage.
    cells = min(40, width - LABEL_LETTERS - 32)
    chunks = status.chunks
    if chunks.lost:
        grave = BAD
    elif chunks.missing:
        grave = WARN
    else:
        grave = GOOD
    return [
        _share("Pool used", status_text.pool_used(status), status.global_capacity_bytes, cells),
        _share(*status_text.allocation(status), status.promisable_bytes, cells),
        _line("Chunks", Text(status_text.chunks(chunks), grave)),
        _line("Repair", Text(status_text.repair(chunks), WARN if chunks.copies_missing else "")),
        *([_line("Encrypted", Text(status_text.encryption(status)))] if chunks.unsealed else []),
    ]


def _payments(status: pb.SystemStatusResponse) -> Text:
    if status.has_no_sales:
        return Text()
    return _line("Payments", Text(status_text.payments(status), WARN if status.payments_attention else ""))


def _narrow_top(status: pb.SystemStatusResponse, width: int) -> list[Text]:
    """Return the top of the page for a narrow terminal, with both speed graphs on one line."""
    cells = width - LABEL_LETTERS - 2
    # The graphs split the space that's left after two maximum-length speeds and the " Down " label.
    half = max(8, (cells - 2 * len(" 1023.9 MB/s ") - 6) // 2)
    (up,), (down,) = (charts.graph(values, half) for values in (status_text.ups(status), status_text.downs(status)))
    speeds = Text.assemble(
        (up, UP),
        (f" {charts.speed(status.up_bytes_s):<12}", UP),
        (" Down ", LABEL),
        (down, DOWN),
        (f" {charts.speed(status.down_bytes_s)}", DOWN),
    )
    people = _line("People", Text(f"{status_text.people(status)}, {status_text.content(status)}"))
    return [fitted(part, width) for part in (*_figures(status, width), _line("Up", speeds), people, _payments(status))]


def _wide_top(status: pb.SystemStatusResponse, width: int) -> list[Text]:
    left = width // 2
    figures_there = [
        *_figures(status, left),
        _line("Copies", Text(status_text.copies(status.chunks))),
        _line("People", Text(status_text.people(status))),
        _line("Content", Text(status_text.content(status))),
        _payments(status),
    ]
    span = status_text.speed_span(status)
    right = [
        *_graph("Up", status_text.ups(status), span, UP, width - left - 2),
        *_graph("Down", status_text.downs(status), span, DOWN, width - left - 2),
    ]
    # Add a blank line at the bottom.
    height = max(len(figures_there), len(right)) + 1
    beside = zip(_filled(figures_there, height), _filled(right, height), strict=True)
    return [Text.assemble(_padded(fitted(one, left), left + 2), other) for one, other in beside]


def _graph(label: str, values: Sequence[float], span: str, style: str, width: int) -> list[Text]:
    now = values[-1]
    maximum = max(values)
    heading = Text.assemble(
        (f"{label} ", LABEL),
        (charts.speed(now), f"bold {style}"),
        (f"   peak {charts.speed(maximum)}" + (f", {span}" if span else ""), FAINT),
    )
    return [fitted(heading, width), *(Text(line, style) for line in charts.graph(values, width, TALL - 1))]


def _nodes(nodes: Sequence[pb.NodeInfo], width: int, maximum: int) -> list[Text]:
    """Return a heading and the nodes in up to `maximum` lines, unhealthy nodes first if not all fit."""
    if not nodes:
        return [
            section("Nodes", width),
            Text("no nodes yet; start one with: cloudgrpc node node1 9001 2", WARN),
        ]
    bar_cells = WIDE_BAR if width >= WIDE else node_text.BAR
    head, *rows = charts.aligned(node_text.titles(nodes), node_text.rows(nodes, bar_cells), node_text.RIGHT)
    all_fit = len(nodes) <= maximum - 1
    order = range(len(nodes)) if all_fit else sorted(range(len(nodes)), key=lambda at: node_text.is_well(nodes[at]))
    shown = [_node(nodes[at], rows[at], width) for at in order][: maximum - 1 if all_fit else maximum - 2]
    more = [] if all_fit else [Text(f"{len(nodes) - len(shown)} more (press n to see all)", FAINT)]
    return [fitted(Text(head, f"bold {LABEL}"), width), *shown, *more]


def _node(node: pb.NodeInfo, row: str, width: int) -> Text:
    """Colour a node's row by state, and append its drain progress or why it isn't accepting new chunks."""
    is_away = node.status == node_text.OFFLINE
    if is_away:
        style = BAD
    elif node_text.is_well(node):
        style = ""
    else:
        style = WARN
    is_leaving = node.draining_since and not is_away
    reason = node.reason if node.reason != node.status else ""
    why = node_text.drain(node) if is_leaving else reason
    line = Text(row, style)
    line.append(f"  {why}" if why else "", style)
    return fitted(line, width)


def _share(label: str, part: int, whole: int, cells: int) -> Text:
    words = f" {charts.sizes(part, whole)}, {percent(part, whole)}"
    return _line(label, bar(part, whole, cells), Text(words))


def _line(label: str, *parts: Text) -> Text:
    return Text.assemble((label.ljust(LABEL_LETTERS), LABEL), *parts)


def _padded(text: Text, width: int) -> Text:
    text.pad_right(max(0, width - text.cell_len))
    return text


def _filled(parts: list[Text], height: int) -> list[Text]:
    return [*parts, *(Text() for _ in range(height - len(parts)))]
