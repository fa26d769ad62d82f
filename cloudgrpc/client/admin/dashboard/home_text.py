"""Lay out the dashboard's home page for a given terminal size: statistics, speeds, nodes and events. No I/O."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from rich.text import Text

from cloudgrpc.client.admin.dashboard.text import (
    BAD,
    DOWN,
    FAINT,
    GOOD,
    LABEL,
    UP,
    WARN,
    draw_bar,
    draw_section,
    format_event_line,
    join_lines,
    truncate,
)
from cloudgrpc.client.admin.views import charts, node_text, status_text
from cloudgrpc.core.units import format_percent

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.client.admin.views.event_text import Run
    from cloudgrpc.pb import cloud_storage_pb2 as pb

# The terminal width at which the speeds appear next to the statistics instead of below them.
WIDE_COLUMNS = 120

LABEL_WIDTH = 10
MIN_EVENTS = 4

# The width of a node's usage bar on a wide terminal.
WIDE_BAR_WIDTH = 12

# The height of a speed graph on a wide terminal, including its title.
GRAPH_HEIGHT = 4


@dataclass(frozen=True)
class TextSize:
    width: int
    height: int


def format_page(
    status: pb.SystemStatusResponse, nodes: Sequence[pb.NodeInfo], events: Sequence[Run], size: TextSize
) -> Text:
    """Return the home page: statistics, nodes and as many of the latest events as fit.

    Each item in `events` is an (event, repeat count) pair.
    """
    top = (
        _render_wide_summary(status, size.width)
        if size.width >= WIDE_COLUMNS
        else _render_narrow_summary(status, size.width)
    )
    # The node and event headings take up two lines.
    remaining = size.height - len(top) - 2
    node_lines = _format_node_lines(nodes, size.width, max(2, remaining - MIN_EVENTS))
    count = max(1, remaining - len(node_lines) + 1)
    event_lines = [format_event_line(event, size.width, "%H:%M:%S", run) for event, run in events[-count:]]
    if not event_lines:
        event_lines = [Text("no events yet", FAINT)]
    return join_lines([*top, *node_lines, draw_section("Events", size.width), *event_lines][: size.height])


def _format_stats_lines(status: pb.SystemStatusResponse, width: int) -> list[Text]:
    """Return the lines that show capacity and copies.

    "Allocated" compares the total of all quotas with its limit. "Encrypted" only appears while some chunks are still
    unencrypted (`unsealed`).
    """
    # Leave 32 cells after each bar for the sizes and percentage.
    cells = min(40, width - LABEL_WIDTH - 32)
    chunks = status.chunks
    if chunks.lost:
        chunks_colour = BAD
    elif chunks.missing:
        chunks_colour = WARN
    else:
        chunks_colour = GOOD
    return [
        _format_usage_line("Pool used", status.disk.used_bytes, status.global_capacity_bytes, cells),
        _format_usage_line(*status_text.get_allocation(status), status.promisable_bytes, cells),
        _format_labelled_line("Chunks", Text(status_text.describe_chunks(chunks), chunks_colour)),
        _format_labelled_line(
            "Repair", Text(status_text.describe_repair(chunks), WARN if chunks.copies_missing else "")
        ),
        *(
            [_format_labelled_line("Encrypted", Text(status_text.describe_encryption(status)))]
            if chunks.unsealed
            else []
        ),
    ]


def _format_payments_line(status: pb.SystemStatusResponse) -> Text:
    if status.has_no_sales:
        return Text()
    return _format_labelled_line(
        "Payments", Text(status_text.describe_payments(status), WARN if status.payments_attention else "")
    )


def _render_narrow_summary(status: pb.SystemStatusResponse, width: int) -> list[Text]:
    """Return the top of the page for a narrow terminal, with both speed graphs on one line."""
    cells = width - LABEL_WIDTH - 2
    # The graphs split the space that's left after two maximum-length speeds and the " Down " label.
    half = max(8, (cells - 2 * len(" 1023.9 MB/s ") - 6) // 2)
    (up,), (down,) = (
        charts.draw_graph(values, half)
        for values in (status_text.upload_speeds(status), status_text.download_speeds(status))
    )
    speeds = Text.assemble(
        (up, UP),
        (f" {charts.format_speed(status.up_bytes_s):<12}", UP),
        (" Down ", LABEL),
        (down, DOWN),
        (f" {charts.format_speed(status.down_bytes_s)}", DOWN),
    )
    people = _format_labelled_line(
        "People", Text(f"{status_text.describe_users(status)}, {status_text.describe_content(status)}")
    )
    return [
        truncate(part, width)
        for part in (
            *_format_stats_lines(status, width),
            _format_labelled_line("Up", speeds),
            people,
            _format_payments_line(status),
        )
    ]


def _render_wide_summary(status: pb.SystemStatusResponse, width: int) -> list[Text]:
    left_width = width // 2
    stats = [
        *_format_stats_lines(status, left_width),
        _format_labelled_line("Copies", Text(status_text.describe_copies(status.chunks))),
        _format_labelled_line("People", Text(status_text.describe_users(status))),
        _format_labelled_line("Content", Text(status_text.describe_content(status))),
        _format_payments_line(status),
    ]
    span = status_text.describe_speed_period(status)
    graphs = [
        *_draw_graph("Up", status_text.upload_speeds(status), span, UP, width - left_width - 2),
        *_draw_graph("Down", status_text.download_speeds(status), span, DOWN, width - left_width - 2),
    ]
    # Add a blank line at the bottom.
    height = max(len(stats), len(graphs)) + 1
    rows = zip(_pad_height(stats, height), _pad_height(graphs, height), strict=True)
    return [Text.assemble(_pad_width(truncate(stat, left_width), left_width + 2), graph) for stat, graph in rows]


def _draw_graph(label: str, values: Sequence[float], span: str, style: str, width: int) -> list[Text]:
    current = values[-1]
    maximum = max(values)
    heading = Text.assemble(
        (f"{label} ", LABEL),
        (charts.format_speed(current), f"bold {style}"),
        (f"   peak {charts.format_speed(maximum)}" + (f", {span}" if span else ""), FAINT),
    )
    return [
        truncate(heading, width),
        *(Text(line, style) for line in charts.draw_graph(values, width, GRAPH_HEIGHT - 1)),
    ]


def _format_node_lines(nodes: Sequence[pb.NodeInfo], width: int, maximum: int) -> list[Text]:
    """Return a heading and the nodes in up to `maximum` lines, unhealthy nodes first if not all fit."""
    if not nodes:
        return [
            draw_section("Nodes", width),
            Text("no nodes yet; start one with: cloudgrpc node node1 9001 2", WARN),
        ]
    bar_cells = WIDE_BAR_WIDTH if width >= WIDE_COLUMNS else node_text.BAR_WIDTH
    head, *rows = charts.format_table(
        node_text.get_titles(nodes), node_text.format_rows(nodes, bar_cells), node_text.RIGHT_ALIGNED
    )
    all_fit = len(nodes) <= maximum - 1
    order = range(len(nodes)) if all_fit else sorted(range(len(nodes)), key=lambda at: node_text.is_healthy(nodes[at]))
    shown = [_format_node_line(nodes[i], rows[i], width) for i in order][: maximum - 1 if all_fit else maximum - 2]
    more = [] if all_fit else [Text(f"{len(nodes) - len(shown)} more (press n to see all)", FAINT)]
    return [truncate(Text(head, f"bold {LABEL}"), width), *shown, *more]


def _format_node_line(node: pb.NodeInfo, row: str, width: int) -> Text:
    """Colour a node's row by state, and append its drain progress or why it isn't accepting new chunks."""
    is_offline = node.status == node_text.OFFLINE
    if is_offline:
        style = BAD
    elif node_text.is_healthy(node):
        style = ""
    else:
        style = WARN
    is_draining = node.draining_since and not is_offline
    reason = node.reason if node.reason != node.status else ""
    detail = node_text.describe_drain(node) if is_draining else reason
    line = Text(row, style)
    line.append(f"  {detail}" if detail else "", style)
    return truncate(line, width)


def _format_usage_line(label: str, part: int, whole: int, cells: int) -> Text:
    summary = f" {charts.format_usage(part, whole)}, {format_percent(part, whole)}"
    return _format_labelled_line(label, draw_bar(part, whole, cells), Text(summary))


def _format_labelled_line(label: str, *parts: Text) -> Text:
    return Text.assemble((label.ljust(LABEL_WIDTH), LABEL), *parts)


def _pad_width(text: Text, width: int) -> Text:
    text.pad_right(max(0, width - text.cell_len))
    return text


def _pad_height(parts: list[Text], height: int) -> list[Text]:
    return [*parts, *(Text() for _ in range(height - len(parts)))]
