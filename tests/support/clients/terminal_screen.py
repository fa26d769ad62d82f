"""Show what a user sees in a terminal, by interpreting all control sequences, such as cursor movements."""

from __future__ import annotations

import re
from contextlib import suppress
from typing import TYPE_CHECKING

import pexpect
import pyte

from support.runs.waiting import wait_until

if TYPE_CHECKING:
    from collections.abc import Callable

    from support.clients.shell_user import ShellTerminal

LINES, COLUMNS = 40, 100  # size of a Terminal


class TerminalScreen:
    def __init__(self, terminal: ShellTerminal) -> None:
        self.terminal = terminal
        self._screen = pyte.Screen(COLUMNS, LINES)
        self._stream = pyte.Stream(self._screen)

    @property
    def text(self) -> str:
        return "\n".join(line.rstrip() for line in self._screen.display).rstrip()

    @property
    def last_line(self) -> str:
        return self.text.rpartition("\n")[2]

    def type(self, keys: str, until: str) -> None:
        """Press keys, and wait until the last line ends with `until`."""
        self.terminal.send(keys)
        self._wait(lambda: self.last_line.endswith(until), until)

    def enter(self, until: str) -> None:
        """Press Enter, and wait until the screen shows the text `until` and a new prompt.

        The screen is cleared first. Always wait for the prompt, because any keys typed before it appears would be
        handled by the terminal itself.
        """
        self._screen.reset()
        self.terminal.send("\r")
        self._wait(lambda: until in self.text and self.last_line.endswith(">"), until)

    def wait(self, until: str) -> None:
        self._wait(lambda: until in self.text, until)

    def wait_for_last_lines(self, patterns: list[str]) -> None:
        """Wait until the last lines of the screen match these regular expressions."""

        def is_shown() -> bool:
            lines = self.text.split("\n")[-len(patterns) :]
            return len(lines) == len(patterns) and all(map(re.fullmatch, patterns, lines, strict=False))

        self._wait(is_shown, "\n".join(patterns))

    def _wait(self, is_shown: Callable[[], bool], what: str) -> None:
        def has_appeared() -> bool:
            with suppress(pexpect.TIMEOUT):
                for _ in range(100):  # bounded, so constant redrawing can't bypass the timeout
                    if is_shown():
                        return True
                    self._stream.feed(self.terminal.read_nonblocking(65536, timeout=0.2))
            return False

        wait_until(has_appeared, repr(what), describe=lambda: self.text)
