"""Prompts, hints and progress output for a user at a terminal. Scripts are never prompted."""

from __future__ import annotations

import re
import shlex
import shutil
import sys
import time
from contextlib import suppress
from typing import TYPE_CHECKING

from cloudgrpc.client.terminal import render, yes_no
from cloudgrpc.common.language import tr
from cloudgrpc.common.system import console
from cloudgrpc.errors import UsageWrong

if TYPE_CHECKING:
    import argparse
    from collections.abc import Sequence

REDRAW_INTERVAL_S = 0.2

# Progress lines can't be overwritten in a log, so they are printed less often.
LOG_INTERVAL_S = 10.0

CARRIAGE_RETURN = "\r"
CLEAR_LINE = "\x1b[K"


class StdinPrompts:
    """Prints prompts to stderr, and reads answers from stdin, whether from a user or a script."""

    @property
    def is_interactive(self) -> bool:
        return sys.stdin.isatty()

    def ask(self, prompt: str) -> str:
        print(prompt, end="", file=sys.stderr, flush=True)
        line = sys.stdin.readline()
        if not line:
            print(file=sys.stderr)
            raise EOFError
        return line.strip()

    def confirm(self, question: str) -> bool:
        """Ask a yes-or-no question. Any answer except yes means no. Raises: EOFError."""
        choices = yes_no.choices(default=False)
        return yes_no.read(self.ask(f"{render.printable(question)} {choices} ")) is True

    def tell(self, text: str) -> None:
        print(render.printable(text), file=sys.stderr)


def can_ask() -> bool:
    return sys.stdin.isatty() and sys.stderr.isatty()


def check_can_ask(args: argparse.Namespace) -> None:
    """Check that the user can be asked for confirmation, or gave --yes. Call this before changing anything.

    Raises: UsageWrong in a script without --yes.
    """
    if not args.yes and not can_ask():
        raise UsageWrong(reason=tr("can't ask for confirmation without a terminal; add --yes"))


def can_hint() -> bool:
    return sys.stdout.isatty()


def print_hint(*lines: str) -> None:
    if can_hint():
        for line in lines:
            print(render.styled(render.printable(line), render.DIM))


def shell_quote(arg: str) -> str:
    """Return an argument as the user would type it on a command line, quoted if necessary."""
    # Windows shells only support double quotes.
    if not console.ESCAPE_CHAR and '"' not in arg:
        return arg if re.fullmatch(r"[\w@+=:./\\-]+", arg) else f'"{arg}"'
    if "'" in arg and not set(arg) & set('"\\$`!'):
        # This is easier to read than shlex's quoting, which would produce 'it'"'"'s'.
        return f'"{arg}"'
    return shlex.quote(arg)


def confirm(question: str) -> bool:
    """Ask a yes-or-no question. Any answer except yes means no."""
    with suppress(EOFError):
        return StdinPrompts().confirm(question)
    return False


def ask(prompt: str) -> str:
    """Return the line that the user typed, or "" if the user pressed Ctrl-D."""
    with suppress(EOFError):
        return StdinPrompts().ask(prompt)
    return ""


def confirm_change(question: str) -> bool:
    """Ask a yes-or-no question. If the answer is no, print that nothing was changed."""
    return confirm(question) or _report_unchanged()


def confirm_by_name(prompt: str, name: str) -> bool:
    """Ask the user to type `name` to confirm an irreversible change. Return whether they did."""
    return ask(render.printable(prompt)) == name or _report_unchanged()


def _report_unchanged() -> bool:
    print(tr("Nothing was changed."), file=sys.stderr)
    return False


def choose(title: str, choices: Sequence[str]) -> int | None:
    """Ask the user to choose from a numbered list, and return the index of their choice.

    Pressing Enter selects the first option. Return None if the user pressed Ctrl-D.
    """
    prompts = StdinPrompts()
    prompts.tell(title)
    for number, choice in enumerate(choices, 1):
        prompts.tell(f"{number:3}  {choice}")
    while True:
        try:
            answer = prompts.ask(tr("Your choice [1]: ")) or "1"
        except EOFError:
            return None
        if answer.isascii() and answer.isdigit() and 1 <= int(answer) <= len(choices):
            return int(answer) - 1
        prompts.tell(tr("Enter a number from 1 to {count}, or press Ctrl-D to cancel.", count=len(choices)))


class ProgressLine:
    """Prints an operation's progress to stderr.

    In a terminal, a single line is updated in place. In a log, a new line is printed every ten seconds.
    """

    def __init__(self) -> None:
        self._is_terminal = sys.stderr.isatty()
        self._is_drawn = False
        # Show the first line immediately in a terminal, but only after `LOG_INTERVAL_S` in a log.
        self._shown_at = -REDRAW_INTERVAL_S if self._is_terminal else time.monotonic()

    def update(self, words: str) -> None:
        now = time.monotonic()
        if now - self._shown_at < (REDRAW_INTERVAL_S if self._is_terminal else LOG_INTERVAL_S):
            return
        self._shown_at = now
        words = render.printable(words)
        if self._is_terminal:
            # Truncate the line to the terminal width, because a wrapped line can't be overwritten.
            width = shutil.get_terminal_size().columns - 1
            print(f"{CARRIAGE_RETURN}{words[:width]}{CLEAR_LINE}", end="", file=sys.stderr, flush=True)
            self._is_drawn = True
        else:
            print(words, file=sys.stderr, flush=True)

    def end(self) -> None:
        if self._is_drawn:
            print(f"{CARRIAGE_RETURN}{CLEAR_LINE}", end="", file=sys.stderr, flush=True)
            self._is_drawn = False
