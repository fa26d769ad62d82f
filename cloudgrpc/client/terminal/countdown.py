"""Show a countdown on stderr while the program waits."""

from __future__ import annotations

import sys
import threading
import time
from contextlib import contextmanager
from typing import TYPE_CHECKING

from cloudgrpc.client.terminal.stream_table import terminal_width

if TYPE_CHECKING:
    from collections.abc import Iterator

TICK_S = 0.5
CARRIAGE_RETURN = "\r"
CLEAR_LINE = "\x1b[K"


@contextmanager
def show_countdown(title: str, seconds: float) -> Iterator[None]:
    """Show `title` and the remaining time while the block runs, if stderr is a terminal.

    A separate thread draws the countdown, so that it keeps running while the block waits for a response.
    """
    if not sys.stderr.isatty():
        yield
        return
    finished = threading.Event()
    thread = threading.Thread(target=_draw, args=(title, time.monotonic() + seconds, finished), daemon=True)
    thread.start()
    try:
        yield
    finally:
        finished.set()
        thread.join()
        print(f"{CARRIAGE_RETURN}{CLEAR_LINE}", end="", file=sys.stderr, flush=True)


def format_line(title: str, remaining_s: float, width: int) -> str:
    """Return the title and the remaining time as a single line.

    The title is truncated to fit the terminal, because a wrapped line can't be overwritten.
    """
    seconds = max(0, round(remaining_s))
    clock = f"{seconds // 60}:{seconds % 60:02}"
    # Reserve one column for the space, and leave the last column empty so that the terminal doesn't wrap.
    title_width = width - len(clock) - 2
    return f"{title[: max(0, title_width)]} {clock}"


def _draw(title: str, ends_at: float, is_over: threading.Event) -> None:
    while True:
        text = format_line(title, ends_at - time.monotonic(), terminal_width())
        print(f"{CARRIAGE_RETURN}{text}{CLEAR_LINE}", end="", file=sys.stderr, flush=True)
        if is_over.wait(TICK_S):
            return
