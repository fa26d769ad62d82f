"""The dashboard's storage node pages: a table of all nodes, and a node's details."""

from __future__ import annotations

from datetime import UTC, datetime
from functools import partial
from typing import TYPE_CHECKING

from rich.text import Text
from textual.containers import VerticalScroll
from textual.message import Message

from cloudgrpc.client.admin.dashboard import actions
from cloudgrpc.client.admin.dashboard.page import Drawn, Page, Table, Title
from cloudgrpc.client.admin.dashboard.text import (
    WARN,
    draw_section,
    format_event_line,
    format_labelled_lines,
    join_lines,
)
from cloudgrpc.client.admin.views import node_text

if TYPE_CHECKING:
    from collections.abc import Sequence

    from textual.app import ComposeResult
    from textual.widgets import DataTable

    from cloudgrpc.client.admin.dashboard.poller import ClusterSnapshot
    from cloudgrpc.pb import cloud_storage_pb2 as pb

REASON_COLUMN = "Reason"

# The width of a node's usage bar.
BAR_WIDTH = 12

# The maximum number of events shown in a node's details.
MAX_EVENTS = 30


class NodesPage(Page):
    class Chosen(Message):
        def __init__(self, node_id: str) -> None:
            super().__init__()
            self.node_id = node_id

    def __init__(self) -> None:
        super().__init__(id="nodes")
        self._table = Table()

    def compose(self) -> ComposeResult:
        yield Title("Nodes", [("Enter", "details"), ("a", "drain, scrub, remove")])
        yield self._table

    def activate(self) -> None:
        self._table.focus()

    def handle_snapshot(self, snapshot: ClusterSnapshot) -> None:
        now = datetime.now(UTC)
        bar = BAR_WIDTH if self.is_wide else 0
        rows = node_text.format_rows(snapshot.nodes, bar)
        cells = {
            node.node_id: [*row, node_text.summarise_problem(node, now)]
            for node, row in zip(snapshot.nodes, rows, strict=True)
        }
        self._table.show_rows(
            [*node_text.get_titles(snapshot.nodes, bar), REASON_COLUMN], cells, node_text.RIGHT_ALIGNED
        )

    def get_action_menu(self) -> actions.ActionMenu | None:
        return partial(actions.build_node_menu, self._table.selected_key) if self._table.selected_key else None

    def on_data_table_row_selected(self, event: DataTable.RowSelected) -> None:
        self.post_message(self.Chosen(str(event.row_key.value)))


class NodePage(Page):
    """Shows a node's details: why it isn't accepting chunks, its drain and scrub progress, and its events."""

    def __init__(self) -> None:
        super().__init__(id="node")
        self.node_id = ""
        self._events: list[pb.SystemEvent] = []
        self._snapshot: ClusterSnapshot | None = None
        self._title = Title("Node", [("Esc", "back to all nodes"), ("a", "drain, scrub, remove")])
        # This widget only redraws when its text changes.
        self._drawn = Drawn(is_long=True)
        self._scroll = VerticalScroll(self._drawn)

    def compose(self) -> ComposeResult:
        yield self._title
        yield self._scroll

    def activate(self) -> None:
        self._title.say(f"Node {self.node_id}")
        self._scroll.scroll_home(animate=False)
        self._scroll.focus()
        self._draw()

    def handle_snapshot(self, snapshot: ClusterSnapshot) -> None:
        self._snapshot = snapshot
        self._draw()

    def get_action_menu(self) -> actions.ActionMenu | None:
        return partial(actions.build_node_menu, self.node_id)

    def handle_events(self, events: Sequence[pb.SystemEvent]) -> None:
        self._events = [*self._events, *(event for event in events if event.node_id)][-1000:]
        self._draw()

    def _draw(self) -> None:
        if self._snapshot is None or not self.node_id or not self.display:
            return
        info = next((node for node in self._snapshot.nodes if node.node_id == self.node_id), None)
        if info is None:
            self._drawn.draw(Text("This node was removed.", WARN))
            return
        now = datetime.now(UTC)
        warnings = [Text(f"! {note}", WARN) for note in node_text.list_problems(info, now)]
        node_events = [event for event in self._events if event.node_id == self.node_id][-MAX_EVENTS:]
        events = [format_event_line(event, self.width, "%m-%d %H:%M:%S") for event in reversed(node_events)]
        shown = [*warnings, *format_labelled_lines(node_text.iter_details(info, now), self.width)]
        if events:
            shown += [draw_section("Events, newest first", self.width), *events]
        self._drawn.draw(join_lines(shown))
