"""The dashboard's user pages: a searchable list, and an account's details."""

from __future__ import annotations

from datetime import UTC, datetime
from functools import partial
from typing import TYPE_CHECKING, ClassVar

from rich.text import Text
from textual.binding import Binding
from textual.containers import VerticalScroll
from textual.message import Message
from textual.widgets import Input

from cloudgrpc.client.admin.dashboard import actions
from cloudgrpc.client.admin.dashboard.page import Drawn, Page, Table, Title
from cloudgrpc.client.admin.dashboard.poller import PollRequest
from cloudgrpc.client.admin.dashboard.text import (
    WARN,
    draw_section,
    draw_table,
    format_event_line,
    format_labelled_lines,
    join_lines,
)
from cloudgrpc.client.admin.views import user_text, user_view
from cloudgrpc.client.terminal import receipt, render
from cloudgrpc.core.units import format_size
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from textual.app import ComposeResult
    from textual.binding import BindingType
    from textual.widgets import DataTable

    from cloudgrpc.client.admin.client import AdminClient
    from cloudgrpc.errors import CloudError

# The maximum number of users listed. The rest can be found by searching.
MAX_USERS = 200

POLL_INTERVAL_S = 5.0

# The width of a user's quota usage bar.
BAR_WIDTH = 12


class UsersPage(Page):
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("slash", "search", "Search", show=False),
        Binding("escape", "leave", "Back", show=False),
    ]

    class Chosen(Message):
        def __init__(self, who: str) -> None:
            super().__init__()
            self.who = who

    def __init__(self, client: AdminClient) -> None:
        super().__init__(id="users")
        self._client = client
        self._search = Input(placeholder="search by email address or name", compact=True)
        self._table = Table()
        self._title = Title("Users", [("/", "search"), ("Enter", "details"), ("a", "actions")])

    def compose(self) -> ComposeResult:
        self._search.display = False
        yield self._title
        yield self._search
        yield self._table

    def poll_request(self) -> PollRequest:
        search = self._search.value.strip()
        return PollRequest(lambda: list(self._client.users(search, MAX_USERS)), POLL_INTERVAL_S)

    def activate(self) -> None:
        self._table.focus()

    def handle_response(self, answer: object) -> None:
        if not isinstance(answer, list):
            return
        now = datetime.now(UTC)
        bar = BAR_WIDTH if self.is_wide else 0
        rows = {user.user_id: user_text.format_row(user, now, bar) for user in answer}
        self._table.show_rows(user_text.get_titles(bar), rows, user_text.RIGHT_ALIGNED)
        truncated_note = f"showing the first {MAX_USERS}; search to find others" if len(answer) == MAX_USERS else ""
        empty_note = "no users found" if self._search.value else "no users yet"
        self._title.say("Users", truncated_note if answer else empty_note)

    def get_action_menu(self) -> actions.ActionMenu | None:
        return partial(actions.build_user_menu, self._table.selected_key) if self._table.selected_key else None

    def action_search(self) -> None:
        self._search.display = True
        self._search.focus()

    def on_input_changed(self) -> None:
        self.post_message(Page.Asked())

    async def action_leave(self) -> None:
        """Close the search if it is open. Otherwise leave the page."""
        if not self._search.display:
            await self.app.run_action("back")
            return
        self._search.value = ""
        await self._search.action_submit()

    def on_input_submitted(self) -> None:
        self._search.display = bool(self._search.value)
        self._table.focus()

    def on_data_table_row_selected(self, event: DataTable.RowSelected) -> None:
        self.post_message(self.Chosen(str(event.row_key.value)))


class UserPage(Page):
    """Shows an account's details."""

    def __init__(self, client: AdminClient) -> None:
        super().__init__(id="user")
        self._client = client
        self.who = ""
        self._title = Title("User", [("Esc", "back"), ("a", "actions")])
        self._drawn = Drawn(is_long=True)
        self._scroll = VerticalScroll(self._drawn)

    def compose(self) -> ComposeResult:
        yield self._title
        yield self._scroll

    def poll_request(self) -> PollRequest:
        who = self.who
        return PollRequest(lambda: self._client.user(who), POLL_INTERVAL_S)

    def activate(self) -> None:
        self._title.say("User")
        self._drawn.draw(Text("Loading …"))
        self._scroll.scroll_home(animate=False)
        self._scroll.focus()

    def handle_response(self, answer: object) -> None:
        if isinstance(answer, pb.UserDetailsResponse):
            self._title.say(f"User {render.printable(answer.user.email)}")
            self._drawn.draw(join_lines(_format_details(answer, self.width)))

    def get_action_menu(self) -> actions.ActionMenu | None:
        return partial(actions.build_user_menu, self.who)

    def handle_error(self, error: CloudError) -> None:
        self._title.say("User", render.printable(f"{error} Press d to look up another user."))
        self._drawn.draw(Text())


def _format_details(reply: pb.UserDetailsResponse, width: int) -> list[Text]:
    now = datetime.now(UTC)
    shown = format_labelled_lines(user_text.iter_details(reply, now), width)
    # The third line is the account's status. Highlight it if the account is disabled, closed or over quota.
    for text in shown[2:3]:
        if next(user_text.iter_notes(reply.user), ""):
            text.stylize(WARN)
    files = [
        [format_size(item.file_size), render.local_time(item.modified_at), user_view.name(item)] for item in reply.files
    ]
    sessions = [user_view.format_session_row(item, now) for item in reply.sessions]
    payments = [receipt.format_row(item) for item in reply.payments]
    for title, titles, rows, right in (
        ("Active sessions", ["Last used", "From", "Client"], sessions, []),
        ("Recent payments", receipt.COLUMN_TITLES, payments, receipt.NUMERIC_COLUMNS),
        ("Recent files", ["Size", "Modified", "Name"], files, ["Size"]),
    ):
        if rows:
            shown += [draw_section(title, width), *draw_table(titles, rows, width, right)]
    if events := user_text.sort_events(reply):
        shown += [draw_section("Events, newest first", width)]
        shown += [format_event_line(event, width, "%m-%d %H:%M:%S") for event in reversed(events)]
    return shown
