"""Make the standard streams, Ctrl-C and the system shell behave the same on Linux, macOS and Windows."""

from __future__ import annotations

import errno
import io
import os
import signal
import sys
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from concurrent.futures import Future


if sys.platform == "win32":
    from cloudgrpc.common.system import windows

    TERMINATION_SIGNALS = (signal.SIGTERM, signal.SIGBREAK)
    BROKEN_PIPE_ERRNOS = frozenset({errno.EPIPE, errno.EINVAL})
    # Windows has no escape character, because the backslash is the path separator.
    ESCAPE_CHAR = ""
else:
    TERMINATION_SIGNALS = (signal.SIGTERM, signal.SIGHUP)
    BROKEN_PIPE_ERRNOS = frozenset({errno.EPIPE, errno.ESHUTDOWN})
    ESCAPE_CHAR = "\\"

# Whether the system shell expands wildcards before passing arguments to a program.
EXPANDS_WILDCARDS = sys.platform != "win32"

SIGNAL_POLL_S = 0.1


def configure_streams() -> bool:
    """Set up the Windows streams, and return whether stdout is a console, which doesn't accept raw bytes.

    This enables UTF-8 and ANSI escape sequences. If stdin is NUL, it is replaced with an empty pipe so that the program
    doesn't prompt for input. On other systems, do nothing and return False.
    """
    if sys.platform == "win32":
        for stream in (sys.stdin, sys.stdout, sys.stderr):
            # The default code page lacks most characters. The console itself already uses UTF-8.
            if isinstance(stream, io.TextIOWrapper) and "PYTHONIOENCODING" not in os.environ:
                stream.reconfigure(encoding="utf-8", errors=stream.errors)
        for descriptor in (1, 2):
            windows.allow_escape_sequences(descriptor)
        # NUL claims to be a terminal, but there's no one to answer a prompt.
        if os.isatty(0) and not windows.is_console(0):
            source, sink = os.pipe()
            os.dup2(source, 0)
            os.close(source)
            os.close(sink)
        return windows.is_console(1)
    return False


def wait_for_result[T](future: Future[T]) -> T:
    """Wait for a future in a way that Ctrl-C can interrupt. Windows only delivers Ctrl-C between waits."""
    if sys.platform == "win32":
        from concurrent.futures import wait

        while not future.done():
            wait([future], SIGNAL_POLL_S)
    return future.result()


def build_shell_command(command: str, *, is_interactive: bool) -> str | list[str]:
    """Return `subprocess` arguments that run `command` in the system shell, or open the shell for "".

    `is_interactive` means that a user typed the command, so their own $SHELL is used instead of /bin/sh.
    """
    if sys.platform == "win32":
        program = os.environ.get("COMSPEC", "cmd.exe")
        # Use a single string, because `subprocess` would quote a list in a way that cmd.exe doesn't understand.
        return f'"{program}" /s /c "{command}"' if command else [program]
    # A script must behave the same for every user.
    program = (is_interactive and os.environ.get("SHELL")) or "/bin/sh"
    return [program, "-c", command] if command else [program]
