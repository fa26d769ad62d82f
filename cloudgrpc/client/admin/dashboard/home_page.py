"""The dashboard's home page, with key statistics, the nodes and the latest events."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.client.admin.dashboard.home_text import TextSize, format_page
from cloudgrpc.client.admin.dashboard.page import Drawn, Page
from cloudgrpc.client.admin.dashboard.poller import MAX_EVENTS_KEPT
from cloudgrpc.client.admin.views.event_text import merge_runs

if TYPE_CHECKING:
    from collections.abc import Sequence

    from textual.app import ComposeResult
    from textual.events import Resize

    from cloudgrpc.client.admin.dashboard.poller import ClusterSnapshot
    from cloudgrpc.client.admin.views.event_text import Run
    from cloudgrpc.pb import cloud_storage_pb2 as pb


class HomePage(Page):
    DEFAULT_CSS = "HomePage Drawn { height: 1fr; }"

    def __init__(self) -> None:
        super().__init__(id="home")
        self._snapshot: ClusterSnapshot | None = None
        self._events: list[Run] = []
        self._drawn = Drawn("Loading …")

    def compose(self) -> ComposeResult:
        yield self._drawn

    def on_resize(self, event: Resize) -> None:
        self._draw(event.size.width, event.size.height)

    def activate(self) -> None:
        self.screen.set_focus(None)

    def handle_snapshot(self, snapshot: ClusterSnapshot) -> None:
        self._snapshot = snapshot
        self._draw(self.size.width, self.size.height)

    def handle_events(self, events: Sequence[pb.SystemEvent]) -> None:
        self._events = merge_runs(events, self._events)[-MAX_EVENTS_KEPT:]
        self._draw(self.size.width, self.size.height)

    def _draw(self, width: int, height: int) -> None:
        if self._snapshot is not None and width and height:
            snapshot = self._snapshot
            self._drawn.draw(format_page(snapshot.status, snapshot.nodes, self._events, TextSize(width, height)))
