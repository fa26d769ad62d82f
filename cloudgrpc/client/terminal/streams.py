"""Make the standard streams cope with a limited output encoding, a full disk, or being closed by the caller."""

from __future__ import annotations

import codecs
import errno
import functools
import io
import os
import sys
from typing import Any

from cloudgrpc.common.system import console
from cloudgrpc.errors import OutputFailed

ESCAPE_HANDLER = "cloudgrpc-escape"


class GuardedStdout(io.FileIO):
    """A standard output stream that reports its first write error and discards all later output.

    Otherwise, Python would flush its buffer again on exit and report the error a second time.
    """

    _has_failed = False

    def write(self, data: Any, /) -> int:
        """Write bytes. Raises: BrokenPipeError if the reader has exited, as `head` does; OutputFailed."""
        if self._has_failed:
            return len(data)
        try:
            return super().write(data)
        except OSError as error:
            self._has_failed = True
            if error.errno in console.BROKEN_PIPE_ERRNOS:
                raise BrokenPipeError(errno.EPIPE, error.strerror) from error
            reason = "standard output is closed" if error.errno == errno.EBADF else error.strerror
            raise OutputFailed(reason=reason or error) from error


def prepare(*, is_server: bool) -> None:
    """Replace closed streams, and make write errors on standard output raise OutputFailed.

    `is_server` means that the output is only a log, and the process must keep running without it.
    """
    # If another program is calling this one and has installed its own streams, leave them alone.
    if sys.stdout is not sys.__stdout__:
        return
    # Reopen closed streams on the null device, or a socket or a user's file would take their descriptors. Each open
    # gets the lowest free descriptor, so this order gives them 0, 1 and 2.
    for name, mode, access in (
        ("stdin", "r", os.O_RDONLY),
        # For a client, reopen a closed stdout as read-only, so that writing to it still fails.
        ("stdout", "w", os.O_WRONLY if is_server else os.O_RDONLY),
        ("stderr", "w", os.O_WRONLY),
    ):
        if getattr(sys, name) is None:
            setattr(sys, name, os.fdopen(os.open(os.devnull, access), mode, errors="backslashreplace", closefd=False))
    is_console = console.configure_streams()
    if isinstance(sys.stdin, io.TextIOWrapper):
        # Preserve undecodable bytes, as Python does for arguments, so that the command can report the problem.
        sys.stdin.reconfigure(errors="surrogateescape")
    original = sys.stdout
    if not isinstance(original, io.TextIOWrapper):
        return
    codecs.register_error(ESCAPE_HANDLER, _escape)
    original.reconfigure(errors=ESCAPE_HANDLER)
    if not is_server and not is_console:
        output = io.BufferedWriter(GuardedStdout(original.fileno(), "w", closefd=False))
        is_line_buffered = bool(original.line_buffering or original.write_through)
        sys.stdout = io.TextIOWrapper(output, original.encoding, ESCAPE_HANDLER, line_buffering=is_line_buffered)


def can_show(text: str) -> bool:
    """Return whether standard output's encoding supports every character in `text`."""
    try:
        text.encode(sys.stdout.encoding or "utf-8")
    except UnicodeEncodeError:
        return False
    return True


def _escape(error: UnicodeError) -> tuple[str | bytes, int]:
    """Escape a character in JSON style, so that --json output keeps its meaning."""
    import json

    if not isinstance(error, UnicodeEncodeError):
        raise error
    char = error.object[error.start]
    # A byte in an argument or local filename that Python couldn't decode.
    if "\udc80" <= char <= "\udcff":
        return os.fsencode(char), error.start + 1
    _explain_escapes()
    return json.dumps(char)[1:-1], error.start + 1


# The cache ensures that this only runs once.
@functools.cache
def _explain_escapes() -> None:
    print(
        f"Some characters can't be displayed in the output encoding ({sys.stdout.encoding}) and appear as \\uXXXX. To "
        "see them, use a UTF-8 locale, such as LC_ALL=C.UTF-8.",
        file=sys.stderr,
    )
