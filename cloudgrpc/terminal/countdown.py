"""Show a countdown on stderr while the program waits."""

from __future__ import annotations

import sys
import threading
import time
from contextlib import contextmanager
from typing import TYPE_CHECKING

from cloudgrpc.terminal.stream_table import terminal_width

if TYPE_CHECKING:
    from collections.abc import Iterator

TICK_S = 0.5
FROM_THE_START = "\r"
CLEAR = "\x1b[K"


@contextmanager
def counting_down(title: str, seconds: float) -> Iterator[None]:
    """Show `title` and the remaining time while the block runs, if stderr is a terminal.

    A separate thread draws the countdown, so that it keeps running while the block waits for a response.
    """
    if not sys.stderr.isatty():
        yield
        return
    is_over = threading.Event()
    thread = threading.Thread(target=_draw, args=(title, time.monotonic() + seconds, is_over), daemon=True)
    thread.start()
    try:
        yield
    finally:
        is_over.set()
        thread.join()
        print(f"{FROM_THE_START}{CLEAR}", end="", file=sys.stderr, flush=True)


def line(title: str, left_s: float, width: int) -> str:
    """Return the title and the remaining time as a single line.

    The title is truncated to fit the terminal, because a wrapped line can't be overwritten.
    """
    seconds = max(0, round(left_s))
    clock = f"{seconds // 60}:{seconds % 60:02}"
    # Reserve one column for the space, and leave the last column empty so that the terminal doesn't wrap.
    title_width = width - len(clock) - 2
    return f"{title[: max(0, title_width)]} {clock}"


def _draw(title: str, ends_at: float, is_over: threading.Event) -> None:
    while True:
        words = line(title, ends_at - time.monotonic(), terminal_width())
        print(f"{FROM_THE_START}{words}{CLEAR}", end="", file=sys.stderr, flush=True)
        if is_over.wait(TICK_S):
            return
