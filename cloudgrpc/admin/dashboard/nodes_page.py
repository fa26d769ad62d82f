"""The dashboard's storage node pages: a table of all nodes, and a node's details."""

from __future__ import annotations

from datetime import UTC, datetime
from functools import partial
from typing import TYPE_CHECKING

from rich.text import Text
from textual.containers import VerticalScroll
from textual.message import Message

from cloudgrpc.admin.dashboard import actions
from cloudgrpc.admin.dashboard.page import Drawn, Page, Table, Title
from cloudgrpc.admin.dashboard.text import WARN, event_line, labelled, lines, section
from cloudgrpc.admin.views import node_text

if TYPE_CHECKING:
    from collections.abc import Sequence

    from textual.app import ComposeResult
    from textual.widgets import DataTable

    from cloudgrpc.admin.dashboard.poller import ClusterSnapshot
    from cloudgrpc.pb import cloud_storage_pb2 as pb

WHY = "Reason"

# The width of a node's usage bar.
BAR = 12

# The maximum number of events shown in a node's details.
EVENTS = 30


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

    def entered(self) -> None:
        self._table.focus()

    def pulsed(self, snapshot: ClusterSnapshot) -> None:
        now = datetime.now(UTC)
        bar = BAR if self.is_wide else 0
        rows = node_text.rows(snapshot.nodes, bar)
        cells = {node.node_id: [*row, node_text.why(node, now)] for node, row in zip(snapshot.nodes, rows, strict=True)}
        self._table.show_rows([*node_text.titles(snapshot.nodes, bar), WHY], cells, node_text.RIGHT)

    def offer(self) -> actions.Offer | None:
        return partial(actions.of_node, self._table.chosen) if self._table.chosen else None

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

    def entered(self) -> None:
        self._title.say(f"Node {self.node_id}")
        self._scroll.scroll_home(animate=False)
        self._scroll.focus()
        self._draw()

    def pulsed(self, snapshot: ClusterSnapshot) -> None:
        self._snapshot = snapshot
        self._draw()

    def offer(self) -> actions.Offer | None:
        return partial(actions.of_node, self.node_id)

    def happened(self, events: Sequence[pb.SystemEvent]) -> None:
        self._events = [*self._events, *(event for event in events if event.node_id)][-1000:]
        self._draw()

    def _draw(self) -> None:
        if self._snapshot is None or not self.node_id or not self.display:
            return
        found = next((node for node in self._snapshot.nodes if node.node_id == self.node_id), None)
        if found is None:
            self._drawn.draw(Text("This node was removed.", WARN))
            return
        now = datetime.now(UTC)
        warnings = [Text(f"! {note}", WARN) for note in node_text.notes(found, now)]
        mine = [event for event in self._events if event.node_id == self.node_id][-EVENTS:]
        events = [event_line(event, self.width, "%m-%d %H:%M:%S") for event in reversed(mine)]
        shown = [*warnings, *labelled(node_text.details(found, now), self.width)]
        if events:
            shown += [section("Events, newest first", self.width), *events]
        self._drawn.draw(lines(shown))
