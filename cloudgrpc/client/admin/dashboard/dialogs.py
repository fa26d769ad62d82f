"""The dashboard's account lookup and keyboard help dialogs."""

from __future__ import annotations

from typing import TYPE_CHECKING, ClassVar

from rich.text import Text
from textual.binding import Binding
from textual.containers import Vertical
from textual.screen import ModalScreen
from textual.widgets import Input, Static

from cloudgrpc.client.admin.dashboard.text import LABEL, WARN, join_lines
from cloudgrpc.client.terminal.render import printable

if TYPE_CHECKING:
    from collections.abc import Iterable

    from textual.app import ComposeResult
    from textual.binding import BindingType

KEY_WIDTH = 8
CSS = """
    {name} {{ align: center middle; }}
    {name} > Vertical {{
        width: 64; max-width: 95%; height: auto; border: round #5fafff; padding: 0 1; background: $surface;
    }}
"""


class AskWho(ModalScreen[str]):
    """A dialog that asks for an account. It returns an email address or ID, or "" if the user cancels."""

    DEFAULT_CSS = CSS.format(name="AskWho")
    AUTO_FOCUS = "Input"
    BINDINGS: ClassVar[list[BindingType]] = [Binding("escape", "leave", "Back")]

    def compose(self) -> ComposeResult:
        with Vertical():
            yield Static(Text("Enter an email address or account ID (Esc to go back):", LABEL))
            yield Input(placeholder="alice@example.org", compact=True)

    def on_input_submitted(self, event: Input.Submitted) -> None:
        self.dismiss(event.value.strip())

    def action_leave(self) -> None:
        self.dismiss("")


class Help(ModalScreen[None]):
    DEFAULT_CSS = CSS.format(name="Help")
    BINDINGS: ClassVar[list[BindingType]] = [Binding("escape,question_mark,enter,space,q", "leave", "Back")]

    def __init__(self, keys: Iterable[tuple[str, str]], warnings: Iterable[str]) -> None:
        """Create the dialog from (key, description) pairs and the current warnings.

        The warnings are shown in full here, because the page may have truncated them.
        """
        super().__init__()
        self._keys = list(keys)
        self._warnings = list(warnings)

    def compose(self) -> ComposeResult:
        texts = [Text.assemble((key.ljust(KEY_WIDTH), f"bold {LABEL}"), label) for key, label in self._keys]
        texts += [Text(f"! {printable(warning)}", WARN) for warning in self._warnings]
        with Vertical():
            yield Static(join_lines(texts))

    def action_leave(self) -> None:
        self.dismiss()
