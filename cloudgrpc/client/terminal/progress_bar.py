"""Show a progress bar with the speed and remaining time on stderr during a transfer.

The rich library is only imported when a bar is drawn, because it takes longer to import than most commands take to run.
"""

from __future__ import annotations

import sys
import threading
import time
from collections import deque
from contextlib import contextmanager
from typing import TYPE_CHECKING

from cloudgrpc.client.progress import Unwatched
from cloudgrpc.client.terminal.render import duration_text, printable
from cloudgrpc.common.language import current_locale, size_words, tr

if TYPE_CHECKING:
    from collections.abc import Iterator

    from rich.progress import Progress, Task

    from cloudgrpc.client.progress import Meter

WINDOW_S = 10.0
MIN_WINDOW_S = 0.5


@contextmanager
def show_progress(title: str, size: int, files: int = 1) -> Iterator[Meter]:
    """Show a progress bar while the block runs, if stderr is a terminal. `size` is the total in bytes."""
    if not sys.stderr.isatty():
        yield Unwatched()
        return
    speed_meter = SpeedMeter()
    with _create_progress(speed_meter) as progress:
        yield _ProgressBar(progress, speed_meter, printable(title), size, files)


class SpeedMeter:
    """Measures transfer speed over the last few seconds.

    Only newly transferred bytes are counted. Including bytes from an interrupted attempt would make a resumed transfer
    seem far too fast.
    """

    def __init__(self) -> None:
        self._moved = 0
        # Several threads call `moved`.
        self._lock = threading.Lock()
        self._samples: deque[tuple[float, int]] = deque()

    def moved(self, count: int) -> None:
        with self._lock:
            self._moved += count

    def speed(self, now: float) -> float | None:
        """Return the speed in bytes per second over the last few seconds, or None if it's too early to tell.

        `now` is a monotonic time in seconds.
        """
        self._samples.append((now, self._moved))
        while now - self._samples[0][0] > WINDOW_S:
            self._samples.popleft()
        start_s, start_bytes = self._samples[0]
        elapsed_s = now - start_s
        return (
            (self._moved - start_bytes) / elapsed_s if elapsed_s >= MIN_WINDOW_S and self._moved > start_bytes else None
        )


class _ProgressBar:
    def __init__(self, progress: Progress, speed_meter: SpeedMeter, title: str, size: int, files: int) -> None:
        self._progress = progress
        self._speed_meter = speed_meter
        self._files = files
        self._done = 0
        self._title = title
        self._task = progress.add_task(self._format_description(), total=size)

    def moved(self, count: int) -> None:
        self._speed_meter.moved(count)
        self._progress.update(self._task, advance=count)

    def kept(self, count: int) -> None:
        self._progress.update(self._task, advance=count)

    def file_done(self) -> None:
        self._done += 1
        if self._files > 1:
            self._progress.update(self._task, description=self._format_description())

    def _format_description(self) -> str:
        if self._files == 1:
            return self._title
        return f"{self._title} {current_locale().number(self._done)}/{current_locale().number(self._files)}"


def _create_progress(speed_meter: SpeedMeter) -> Progress:
    from rich.console import Console
    from rich.progress import BarColumn, Progress, ProgressColumn, TaskProgressColumn, TextColumn
    from rich.table import Column
    from rich.text import Text

    class Moved(ProgressColumn):
        def render(self, task: Task) -> Text:
            total = size_words(int(task.total or 0))
            done = size_words(int(task.completed))
            return Text(tr("{done} of {total}", done=done, total=total), style="progress.download")

    class Speed(ProgressColumn):
        """Speed and remaining time in one column, so that both use the same measurement."""

        def render(self, task: Task) -> Text:
            speed = speed_meter.speed(time.monotonic())
            if not speed:
                return Text()
            left = duration_text(max(0.0, (task.total or 0) - task.completed) / speed)
            return Text.assemble(
                (f"{size_words(int(speed))}/s", "progress.data.speed"),
                "  ",
                (tr("{duration} left", duration=left), "progress.remaining"),
            )

    return Progress(
        TextColumn(
            "{task.description}",
            markup=False,
            table_column=Column(no_wrap=True, overflow="ellipsis", ratio=1, max_width=40),
        ),
        BarColumn(bar_width=20),
        TaskProgressColumn(),
        Moved(),
        Speed(),
        console=Console(stderr=True),
        transient=True,
    )
