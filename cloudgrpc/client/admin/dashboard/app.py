"""The dashboard's main class, which switches pages, handles keys and passes the poller's results to the pages."""

from __future__ import annotations

import os
import sys
from datetime import datetime
from functools import partial
from typing import TYPE_CHECKING, ClassVar

from textual.app import App
from textual.binding import Binding
from textual.message import Message
from textual.widgets import ContentSwitcher

from cloudgrpc.client.admin.dashboard.action_dialog import ActionDialog
from cloudgrpc.client.admin.dashboard.dialogs import AskWho, Help
from cloudgrpc.client.admin.dashboard.events_page import EventsPage
from cloudgrpc.client.admin.dashboard.header import (
    PAYMENTS_KEY,
    HeaderData,
    Link,
    format_footer,
    format_header,
    format_warnings,
)
from cloudgrpc.client.admin.dashboard.home_page import HomePage
from cloudgrpc.client.admin.dashboard.nodes_page import NodePage, NodesPage
from cloudgrpc.client.admin.dashboard.page import Drawn, Page
from cloudgrpc.client.admin.dashboard.payments_page import PaymentsPage
from cloudgrpc.client.admin.dashboard.poller import (
    ClusterSnapshot,
    ConnectionLost,
    Poller,
    PollFailure,
    PollingStopped,
    PollRequest,
    PollResponse,
    PollResult,
)
from cloudgrpc.client.admin.dashboard.users_page import UserPage, UsersPage
from cloudgrpc.errors import CloudError, Unexpected

if TYPE_CHECKING:
    from collections.abc import Sequence

    from textual.app import ComposeResult
    from textual.binding import BindingType
    from textual.events import Resize

    from cloudgrpc.client.admin.client import AdminClient

EVENTS_INTERVAL_S = 0.25
CLOCK_INTERVAL_S = 1.0

# The terminal height, in lines, at which more warnings are shown.
TALL_TERMINAL_LINES = 30

HELP_KEYS = [
    ("s", "cluster status"),
    ("u", "users (/ to search, Enter for details)"),
    ("n", "nodes (Enter for details)"),
    ("d", "user details, by email address or ID"),
    (PAYMENTS_KEY, "today's payments and any that need attention"),
    ("e", "events (/ to filter by type)"),
    ("a", "actions for the current page"),
    ("m", "pause or resume monitoring"),
    ("r", "refresh now"),
    ("Esc", "back"),
    ("q", "exit"),
]


def run(client: AdminClient) -> None:
    """Run the dashboard until the user exits. Raises: non-retryable errors, such as AdminKeyWrong."""
    app = Dashboard(client)
    error = app.run()
    if error is None and app.fault is not None:
        error = Unexpected(fault=f"{type(app.fault).__name__}: {app.fault}")
    if error is not None:
        raise error


class Dashboard(App[CloudError | None]):
    TITLE = "CloudGrpc"
    ENABLE_COMMAND_PALETTE = False
    # Disable autofocus, or a hidden search field would capture key presses.
    AUTO_FOCUS = None
    CSS = """
    Screen { background: #10151f; }
    #banner { height: 1; background: #1c2536; }
    #warnings { height: auto; }
    ContentSwitcher { height: 1fr; }
    ContentSwitcher.-stale { opacity: 55%; }
    #keys { height: 1; background: #1c2536; }
    """
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("s", "page('home')", "Status"),
        Binding("u", "page('users')", "Users"),
        Binding("n", "page('nodes')", "Nodes"),
        Binding("d", "ask_who", "User"),
        Binding(PAYMENTS_KEY, "page('payments')", "Payments"),
        Binding("e", "page('events')", "Events"),
        Binding("a", "offer", "Actions"),
        Binding("m", "monitor", "Monitor"),
        Binding("r", "refresh_now", "Refresh"),
        Binding("question_mark", "explain", "Help", key_display="?"),
        Binding("q,ctrl+c", "quit", "Exit", key_display="q"),
        Binding("escape", "back", "Back", show=False),
    ]

    class Heard(Message):
        """A message that carries a result from the poller's threads to the app."""

        def __init__(self, news: PollResult) -> None:
            super().__init__()
            self.news = news

    def __init__(self, client: AdminClient) -> None:
        super().__init__()
        self._client = client
        self._poller = Poller(client, lambda news: self.post_message(self.Heard(news)))
        self._snapshot: ClusterSnapshot | None = None
        # The request that is polled for the current page.
        self._request: PollRequest | None = None
        self._link = Link.CONNECTING
        self._is_paused = False
        self._seen_at = ""
        self._warnings: Sequence[str] = ()

    def compose(self) -> ComposeResult:
        yield Drawn(name="banner")
        yield Drawn(name="warnings", is_long=True)
        with ContentSwitcher(initial="home"):
            yield HomePage()
            yield UsersPage(self._client)
            yield UserPage(self._client)
            yield NodesPage()
            yield NodePage()
            yield PaymentsPage(self._client)
            yield EventsPage(self._client)
        yield Drawn(name="keys")

    def on_mount(self) -> None:
        self.set_interval(CLOCK_INTERVAL_S, self._draw_header)
        self.set_interval(CLOCK_INTERVAL_S, self._exit_if_terminal_closed)
        self.set_interval(EVENTS_INTERVAL_S, self._deliver_events)
        self._poller.start()

    def on_unmount(self) -> None:
        self._poller.stop()

    def _exit_if_terminal_closed(self) -> None:
        """Exit if the terminal has been closed.

        The OS doesn't always send a signal when this happens. Textual would then keep reading from the closed terminal
        forever, tying up a CPU core.
        """
        if not self.is_headless and not os.isatty(sys.stdin.fileno()):
            self.exit()

    def on_resize(self, _: Resize) -> None:
        self._draw_header()

    def _fatal_error(self) -> None:
        """Override Textual's handler so that it doesn't print a traceback."""
        self._close_messages_no_wait()

    @property
    def fault(self) -> Exception | None:
        """The unexpected exception that stopped the dashboard, or None."""
        return self._exception

    @property
    def page(self) -> Page:
        return self.query_one(f"#{self.query_one(ContentSwitcher).current}", Page)

    # Keys

    def action_page(self, name: str) -> None:
        self.query_one(ContentSwitcher).current = name
        self.page.activate()
        self._update_page_request()

    def action_ask_who(self) -> None:
        self.push_screen(AskWho(), self._show_user)

    def action_offer(self) -> None:
        if menu := self.page.get_action_menu():
            self.push_screen(ActionDialog(partial(menu, self._client)), lambda _: self._poller.poll_now())

    def action_monitor(self) -> None:
        self._is_paused = not self._is_paused
        self._poller.pause(self._is_paused)
        self._draw_header()

    def action_refresh_now(self) -> None:
        self._poller.poll_now()

    def action_explain(self) -> None:
        shortcuts = [(key, label) for key, label in HELP_KEYS if key != PAYMENTS_KEY or not self._has_no_sales()]
        self.push_screen(Help(shortcuts, self._warnings))

    def _has_no_sales(self) -> bool:
        return self._snapshot is not None and self._snapshot.status.has_no_sales

    async def action_back(self) -> None:
        parents = {"user": "users", "node": "nodes"}
        self.action_page(parents.get(str(self.page.id), "home"))

    # Messages from pages

    def on_users_page_chosen(self, chosen: UsersPage.Chosen) -> None:
        self._show_user(chosen.who)

    def on_nodes_page_chosen(self, chosen: NodesPage.Chosen) -> None:
        self.query_one(NodePage).node_id = chosen.node_id
        self.action_page("node")

    def on_page_asked(self) -> None:
        self._update_page_request()

    def _update_page_request(self) -> None:
        self._request = self.page.poll_request()
        self._poller.set_request(self._request)

    def _show_user(self, who: str | None) -> None:
        if who:
            self.query_one(UserPage).who = who
            self.action_page("user")

    # Results from the poller

    def on_dashboard_heard(self, heard: Heard) -> None:
        """Pass a poller result to the pages, ignoring responses to requests that have since been replaced.

        `ConnectionLost` means that the gateway is temporarily not responding. `PollingStopped` means that polling has
        stopped with a fatal error.
        """
        # While the app is shutting down, some widgets have already been removed.
        if not self.is_running:
            return
        match heard.news:
            case ClusterSnapshot() as snapshot:
                self._show_snapshot(snapshot)
            case PollResponse(request, answer) if request is self._request:
                self.page.handle_response(answer)
            case PollFailure(request, error) if request is self._request:
                self.page.handle_error(error)
            case ConnectionLost(error):
                self._show_connection_lost(error)
            case PollingStopped(error):
                self.exit(error)

    def _show_snapshot(self, snapshot: ClusterSnapshot) -> None:
        """Show a new cluster snapshot on all pages and mark the connection as live."""
        self._snapshot = snapshot
        self._link = Link.LIVE
        self._seen_at = _current_time()
        self._warnings = list(snapshot.status.warnings)
        self.query_one(ContentSwitcher).remove_class("-stale")
        for page in self.query(Page):
            page.handle_snapshot(snapshot)
        self._draw_header()

    def _show_connection_lost(self, error: CloudError) -> None:
        self._link = Link.LOST
        self._warnings = [str(error)]
        self.query_one(ContentSwitcher).add_class("-stale")
        self._draw_header()

    def _deliver_events(self) -> None:
        if self._is_paused:
            return
        if events := self._poller.events():
            for page in self.query(Page):
                page.handle_events(events)

    def _draw_header(self) -> None:
        # Timers and resize events can call this while the app is shutting down.
        if not self.is_running:
            return
        link = Link.PAUSED if self._is_paused else self._link
        status = self._snapshot.status if self._snapshot else None
        header_state = HeaderData(self._client.address, link, status, self._seen_at, _current_time())
        self.query_one("#banner", Drawn).draw(format_header(header_state, self.size.width))
        self.query_one("#keys", Drawn).draw(
            format_footer(self.size.width, self._is_paused, has_no_sales=self._has_no_sales())
        )
        warnings_widget = self.query_one("#warnings", Drawn)
        warnings_widget.display = bool(self._warnings)
        if self._warnings:
            warnings_widget.draw(
                format_warnings(self._warnings, self.size.width, 6 if self.size.height >= TALL_TERMINAL_LINES else 2)
            )


def _current_time() -> str:
    return datetime.now().astimezone().strftime("%H:%M:%S")
