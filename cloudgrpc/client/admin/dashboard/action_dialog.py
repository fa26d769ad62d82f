"""The dialog that guides the admin through the steps of an action."""

from __future__ import annotations

import threading
from functools import partial
from typing import TYPE_CHECKING, ClassVar

from rich.text import Text
from textual.binding import Binding
from textual.containers import Vertical
from textual.message import Message
from textual.screen import ModalScreen
from textual.widgets import Input, OptionList, Static
from textual.widgets.option_list import Option

from cloudgrpc.client.admin.dashboard.actions import ChoiceStep, InputStep, Step
from cloudgrpc.client.admin.dashboard.dialogs import CSS
from cloudgrpc.client.terminal.render import printable
from cloudgrpc.errors import CloudError

if TYPE_CHECKING:
    from collections.abc import Callable

    from textual.app import ComposeResult
    from textual.binding import BindingType

WAITING = ChoiceStep(["Contacting the gateway…"], {})


class ActionDialog(ModalScreen[None]):
    DEFAULT_CSS = (
        CSS.format(name="ActionDialog")
        + """
    ActionDialog > Vertical { width: 78; max-height: 100%; overflow-y: auto; }
    ActionDialog OptionList { margin-top: 1; max-height: 14; }
    """
    )
    BINDINGS: ClassVar[list[BindingType]] = [Binding("escape", "dismiss", "Back")]

    class Reached(Message):
        def __init__(self, step: Step) -> None:
            super().__init__()
            self.step = step

    def __init__(self, first: Callable[[], Step]) -> None:
        super().__init__()
        self._first = first
        self._step: ChoiceStep | InputStep = WAITING

    def compose(self) -> ComposeResult:
        with Vertical() as box:
            box.border_subtitle = "Enter to continue, Esc to close"
            yield Static()
            yield OptionList(compact=True)
            yield Input(compact=True)

    def on_mount(self) -> None:
        self._run_step(self._first)

    def on_option_list_option_selected(self, event: OptionList.OptionSelected) -> None:
        if not isinstance(self._step, ChoiceStep):
            return
        if chosen := self._step.options.get(event.option_id or ""):
            self._run_step(chosen)

    def on_input_submitted(self, event: Input.Submitted) -> None:
        if isinstance(self._step, InputStep):
            self._run_step(partial(self._step.then, event.value.strip()))

    def on_action_dialog_reached(self, reached: Reached) -> None:
        if not isinstance(reached.step, str):
            self._show(reached.step)
        elif self.is_current:
            self.dismiss()

    def _run_step(self, step: Callable[[], Step]) -> None:
        """Run a step in a thread, since it may call the gateway, and post the result as a `Reached` message.

        The result is either the next prompt or a final message, which closes the dialog. An error also closes it.
        """
        # Notify through the app, so that the result still appears if the dialog has been closed in the meantime.
        notify = partial(self.app.notify, markup=False, timeout=10)

        def run() -> None:
            try:
                following = step()
                if isinstance(following, str):
                    notify(printable(following))
            except CloudError as error:
                following = str(error)
                notify(printable(f"{error} {error.advice}"), severity="error")
            self.post_message(self.Reached(following))

        self._show(WAITING)
        # Use a daemon thread so that a hung request can't delay exit.
        threading.Thread(target=run, daemon=True).start()

    def _show(self, step: ChoiceStep | InputStep) -> None:
        self._step = step
        self.query_one(Static).update(Text("\n".join(map(printable, step.lines))))
        options = self.query_one(OptionList)
        field = self.query_one(Input)
        names = step.options if isinstance(step, ChoiceStep) else {}
        options.set_options([Option(Text(printable(name)), name) for name in names])
        options.highlighted = 0
        options.display = bool(names)
        field.display = isinstance(step, InputStep)
        field.value = ""
        self.set_focus(field if field.display else options)
