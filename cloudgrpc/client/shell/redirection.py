"""Send a command's output to a local file or program, for `>`, `>>` and `|` at the prompt."""

from __future__ import annotations

import io
import os
import stat
import sys
from contextlib import contextmanager, redirect_stdout, suppress
from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc.client.shell.commands.local import start_local, wait_at_prompt
from cloudgrpc.client.terminal.streams import GuardedStdout
from cloudgrpc.errors import LocalFile

if TYPE_CHECKING:
    from collections.abc import Iterator
    from contextlib import AbstractContextManager

    from _typeshed import ReadableBuffer

    from cloudgrpc.client.shell.line_parser import Redirection


class OutputFile(GuardedStdout):
    """A file that keeps its old contents until there's output, so that a mistyped command doesn't empty it."""

    def __init__(self, path: str, *, is_appending: bool) -> None:
        super().__init__(path, "a")
        self._has_old_contents = not is_appending and stat.S_ISREG(os.fstat(self.fileno()).st_mode)

    def discard_old_contents(self) -> None:
        if self._has_old_contents:
            self._has_old_contents = False
            self.truncate(0)

    def write(self, data: ReadableBuffer, /) -> int:
        self.discard_old_contents()
        return super().write(data)


def redirect_output(redirection: Redirection) -> AbstractContextManager[None]:
    """Redirect standard output for the duration of a `with` block. Raises: LocalFile, OutputFailed."""
    if redirection.operator == "|":
        return _pipe_to(redirection.target)
    return _write_to_file(redirection.target, is_appending=redirection.operator == ">>")


@contextmanager
def _write_to_file(path: str, *, is_appending: bool) -> Iterator[None]:
    is_new = not os.path.lexists(path)
    try:
        file = OutputFile(path, is_appending=is_appending)
    except OSError as error:
        raise LocalFile(path=path, reason=error.strerror or error) from error
    # The command may be lcd.
    absolute_path = Path(path).absolute()
    try:
        with _print_to(file):
            yield
            file.discard_old_contents()
    except BaseException:
        with suppress(OSError):
            if is_new and not absolute_path.stat().st_size:
                absolute_path.unlink()
        raise


@contextmanager
def _pipe_to(command: str) -> Iterator[None]:
    read_end, write_end = os.pipe()
    with GuardedStdout(write_end, "w") as pipe:
        try:
            process = start_local(command, stdin=read_end, is_prompting=True)
        finally:
            os.close(read_end)
        try:
            with _print_to(pipe):
                yield
        finally:
            pipe.close()
            wait_at_prompt(process)


@contextmanager
def _print_to(file: GuardedStdout) -> Iterator[None]:
    stream = io.TextIOWrapper(io.BufferedWriter(file), sys.stdout.encoding, sys.stdout.errors, line_buffering=True)
    # It isn't an error if the reader exits early, as `head` does.
    with suppress(BrokenPipeError), stream, redirect_stdout(stream):
        yield
