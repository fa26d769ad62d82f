"""Save the prompt's command history between runs of the shell.

The file is <config folder>/cloudgrpc/shell_history, with mode 0600 and the newest line last.

The prompt only saves a line if it starts with a valid command, and no command takes a secret as an argument, so a
sign-in code or token pasted by mistake isn't saved. Lines that start with a space aren't saved either.
"""

from __future__ import annotations

import os
from contextlib import suppress
from typing import TYPE_CHECKING

from cloudgrpc.base.text.invisible_characters import is_one_line
from cloudgrpc.common.system.files import write_private

if TYPE_CHECKING:
    from pathlib import Path

MAX_LINES = 1000


class CommandHistory:
    """The saved command history. File errors are ignored, because the shell works without it."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._file = folder / "shell_history"

    def read(self) -> list[str]:
        """Return the last `MAX_LINES` lines, oldest first. Trim the file if it has more than twice that many."""
        try:
            lines = self._file.read_text(encoding="utf-8", errors="replace").splitlines()
        except OSError:
            return []
        if len(lines) > 2 * MAX_LINES:
            with suppress(OSError):
                write_private(self._file, (f"{line}\n".encode() for line in lines[-MAX_LINES:]))
        return lines[-MAX_LINES:]

    def add(self, line: str) -> None:
        if line.startswith(" ") or not is_one_line(line):
            return
        with suppress(OSError):
            self._folder.mkdir(mode=0o700, parents=True, exist_ok=True)
            # Append with a single write so that several shells can save lines concurrently.
            file = os.open(self._file, os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o600)
            try:
                os.write(file, f"{line}\n".encode())
            finally:
                os.close(file)
