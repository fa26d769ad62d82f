"""The dashboard page that shows past and live events, optionally filtered by type."""

from __future__ import annotations

from collections import deque
from typing import TYPE_CHECKING, ClassVar

from rich.text import Text
from textual.binding import Binding
from textual.containers import VerticalScroll
from textual.suggester import SuggestFromList
from textual.widgets import Input

from cloudgrpc.client.admin.client import EventSelection
from cloudgrpc.client.admin.dashboard.page import Drawn, Page, Title
from cloudgrpc.client.admin.dashboard.poller import MAX_EVENTS_KEPT, PollRequest
from cloudgrpc.client.admin.dashboard.text import FAINT, format_event_line, join_lines
from cloudgrpc.client.admin.views.event_text import merge_runs
from cloudgrpc.client.terminal import render
from cloudgrpc.core.event_kinds import KINDS

if TYPE_CHECKING:
    from collections.abc import Sequence

    from textual.app import ComposeResult
    from textual.binding import BindingType

    from cloudgrpc.client.admin.client import AdminClient
    from cloudgrpc.client.admin.views.event_text import Run
    from cloudgrpc.errors import CloudError
    from cloudgrpc.pb import cloud_storage_pb2 as pb

# The polling interval for past events. One request is enough, because new events arrive on the event stream.
HISTORY_INTERVAL_S = 86400.0
TIME_FORMAT = "%m-%d %H:%M:%S"


class EventsPage(Page):
    """Shows events, newest last, and scrolls to new events unless the user has scrolled up.

    A node's repeated events are collapsed into one line, unless a filter is active.
    """

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("slash", "filter", "Filter", show=False),
        Binding("escape", "leave", "Back", show=False),
    ]

    def __init__(self, client: AdminClient) -> None:
        super().__init__(id="events")
        self._client = client
        self._all: deque[pb.SystemEvent] = deque(maxlen=MAX_EVENTS_KEPT)
        self._runs: list[Run] = []
        # Past events that match the type filter.
        self._found: list[pb.SystemEvent] = []
        self._type = ""
        groups = sorted({f"{kind.partition('.')[0]}." for kind in KINDS})
        self._filter = Input(
            placeholder="all types (enter a type or prefix, such as copy.bad or node.)",
            suggester=SuggestFromList([*groups, *sorted(KINDS)]),
            compact=True,
        )
        self._title = Title("Events", [("/", "filter by type"), ("End", "jump to latest")])
        self._drawn = Drawn(is_long=True)
        self._scroll = VerticalScroll(self._drawn)

    def compose(self) -> ComposeResult:
        self._filter.display = False
        yield self._title
        yield self._filter
        yield self._scroll

    def poll_request(self) -> PollRequest | None:
        if not self._type:
            return None
        selection = EventSelection((self._type,))
        return PollRequest(lambda: self._client.list_recent_events(selection, MAX_EVENTS_KEPT), HISTORY_INTERVAL_S)

    def activate(self) -> None:
        self._scroll.focus()
        self._draw()
        self._scroll.scroll_end(animate=False)

    def handle_response(self, answer: object) -> None:
        if isinstance(answer, list):
            self._found = answer
            self._draw()

    def handle_error(self, error: CloudError) -> None:
        self._title.say("Events", render.printable(str(error)))

    def handle_events(self, events: Sequence[pb.SystemEvent]) -> None:
        self._all.extend(events)
        self._runs = merge_runs(events, self._runs)[-MAX_EVENTS_KEPT:]
        self._draw()

    def on_resize(self) -> None:
        self._draw()

    def action_filter(self) -> None:
        self._filter.display = True
        self._filter.focus()

    async def action_leave(self) -> None:
        """Close the filter if it is open. Otherwise leave the page."""
        if not self._filter.display:
            await self.app.run_action("back")
            return
        self._filter.value = ""
        await self._filter.action_submit()

    def on_input_submitted(self) -> None:
        self._type = self._filter.value.strip()
        self._found = []
        self._filter.display = bool(self._type)
        self._title.say(f"Events of type {self._type}" if self._type else "Events")
        self._scroll.focus()
        self._draw()
        self.post_message(Page.Asked())

    def _draw(self) -> None:
        if not self.display:
            return
        is_at_end = self._scroll.scroll_offset.y >= self._scroll.max_scroll_y
        shown = [format_event_line(event, self.width, TIME_FORMAT, run) for event, run in self._filter_events()]
        self._drawn.draw(join_lines(shown or [Text("no events of this type yet", FAINT)]))
        if is_at_end:
            self._scroll.scroll_end(animate=False)

    def _filter_events(self) -> list[Run]:
        if not self._type:
            return self._runs
        last = self._found[-1].event_id if self._found else -1
        newer = [event for event in self._all if event.event_id > last and self._matches_filter(event)]
        return [(event, 1) for event in [*self._found, *newer][-MAX_EVENTS_KEPT:]]

    def _matches_filter(self, event: pb.SystemEvent) -> bool:
        kind = self._type
        return event.event_type == kind or (kind.endswith(".") and event.event_type.startswith(kind))
