"""The dashboard's base widgets: a page, text that redraws only when it changes, and a table."""

from __future__ import annotations

from typing import TYPE_CHECKING

from rich.text import Text
from textual.containers import Vertical
from textual.message import Message
from textual.widgets import DataTable, Static

from cloudgrpc.client.admin.dashboard import actions
from cloudgrpc.client.admin.dashboard.text import WARN
from cloudgrpc.client.terminal.stream_table import display_width

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Mapping, Sequence

    from cloudgrpc.client.admin.dashboard.poller import ClusterSnapshot, PollRequest
    from cloudgrpc.errors import CloudError
    from cloudgrpc.pb import cloud_storage_pb2 as pb

# The terminal width at which tables include usage bars.
WIDE_COLUMNS = 100


class Page(Vertical):
    """Base class for the dashboard's pages.

    A page fills the screen between the header and the footer. Its `id` is the page name.
    """

    DEFAULT_CSS = """
    Page { height: 1fr; }
    Page VerticalScroll { height: 1fr; }
    Page DataTable { height: 1fr; background: $background; scrollbar-size-horizontal: 0; }
    """

    class Asked(Message):
        """Posted when the page needs different data from the gateway."""

    @property
    def width(self) -> int:
        """The width of scrollable text, in columns. Available even before Textual has laid out the page."""
        return max(20, self.app.size.width - 2)

    @property
    def is_wide(self) -> bool:
        return self.app.size.width >= WIDE_COLUMNS

    def poll_request(self) -> PollRequest | None:
        """Return the request to poll for this page, or None.

        Every page also receives the cluster snapshot.
        """
        return None

    def get_action_menu(self) -> actions.ActionMenu | None:
        """Return the actions available for the page's content, or None if the page is empty."""
        return actions.build_cluster_menu

    def activate(self) -> None:
        """Called when the page is opened."""

    def handle_snapshot(self, snapshot: ClusterSnapshot) -> None:
        """Called with each new cluster snapshot."""

    def handle_response(self, answer: object) -> None:
        """Called with the response to the request from `poll_request`."""

    def handle_error(self, error: CloudError) -> None:
        """Called if the request from `poll_request` fails."""
        self.app.notify(str(error), severity="warning", markup=False)

    def handle_events(self, events: Sequence[pb.SystemEvent]) -> None:
        """Called with new events."""


class Drawn(Static):
    """Text that is only redrawn when it changes.

    Set `is_long` if the text's height can vary, so that the page is laid out again after each change.
    """

    def __init__(self, words: str = "", *, is_long: bool = False, name: str = "") -> None:
        super().__init__(words, markup=False, id=name or None)
        self._drawn_text: Text | None = None
        self._is_long = is_long

    def draw(self, text: Text) -> None:
        if text != self._drawn_text:
            self._drawn_text = text
            self.update(text, layout=self._is_long)


class Table(DataTable[Text]):
    """A table that updates individual cells, to avoid flicker and keep the cursor in place."""

    def __init__(self) -> None:
        super().__init__(cursor_type="row", zebra_stripes=True, cell_padding=1)
        # The title and width of each current column.
        self._shape: list[tuple[str, int]] = []

    def show_rows(self, titles: Sequence[str], rows: Mapping[str, Sequence[str]], right: Collection[str] = ()) -> None:
        """Show the rows, each identified by its key. Columns whose titles are in `right` are right-aligned."""
        # Each column is as wide as its widest text, including its title.
        widths = [max(map(display_width, column)) for column in zip(titles, *rows.values(), strict=True)]
        columns = list(zip(titles, widths, strict=True))
        styled_rows = {}
        for key, row in rows.items():
            styled_rows[key] = [_build_cell(title, text, right) for title, text in zip(titles, row, strict=True)]

        shown_keys = [str(row.key.value) for row in self.ordered_rows]
        if columns != self._shape or shown_keys != list(styled_rows):
            self._rebuild_table(columns, styled_rows, right)
        else:
            self._update_changed_cells(titles, styled_rows)

    def _update_changed_cells(self, titles: Sequence[str], rows: Mapping[str, Sequence[Text]]) -> None:
        for key, row in rows.items():
            for title, cell in zip(titles, row, strict=True):
                if self.get_cell(key, title) != cell:
                    self.update_cell(key, title, cell)

    @property
    def selected_key(self) -> str:
        """The key of the row under the cursor, or "" if there are no rows."""
        if not self.row_count:
            return ""
        return str(self.coordinate_to_cell_key(self.cursor_coordinate).row_key.value)

    def _rebuild_table(
        self, columns: list[tuple[str, int]], rows: Mapping[str, Sequence[Text]], right: Collection[str]
    ) -> None:
        """Rebuild the table after its columns, rows or row order have changed.

        The cursor stays on the same row if that row still exists.
        """
        previous_key = self.selected_key
        previous_index = self.cursor_row
        with self.app.batch_update():
            self.clear(columns=True)
            # Set the widths explicitly, because Textual's automatic sizing ignored rows that were added at the same
            # time as their columns.
            for title, width in columns:
                self.add_column(_build_cell(title, title, right), key=title, width=width)
            for key, row in rows.items():
                self.add_row(*row, key=key)
        self._shape = columns
        keys = list(rows)
        self.move_cursor(
            row=keys.index(previous_key) if previous_key in rows else max(0, min(previous_index, len(keys) - 1))
        )


def _build_cell(title: str, words: str, right: Collection[str]) -> Text:
    return Text(words, justify="right" if title in right else "left")


class Title(Drawn):
    """A page's first line, which shows its title and page-specific keys."""

    DEFAULT_CSS = "Title { height: 1; }"

    def __init__(self, words: str, keys: Iterable[tuple[str, str]] = ()) -> None:
        super().__init__()
        self._keys = list(keys)
        self.say(words)

    def say(self, words: str, warning: str = "") -> None:
        line = Text(words, "bold #9ecbff")
        for key, label in self._keys:
            line.append(f"   {key}", "bold")
            line.append(f" {label}")
        if warning:
            line.append(f"   {warning}", WARN)
        self.draw(line)
