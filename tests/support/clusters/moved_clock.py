"""Clocks that a test can move, along with the timers of the program's event loops.

The clocks follow the machine's clocks, plus two offsets: the time that the test has let pass, and a skew of the wall
clock. The offsets are stored in a file so that all of a cluster's processes share them.
"""

from __future__ import annotations

import asyncio
import contextlib
import mmap
import signal
import weakref
from typing import TYPE_CHECKING, Any

from cloudgrpc.common.system import clock
from cloudgrpc.common.system.machine_clocks import MachineClocks

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

FILE = "clock"
MOVED = signal.SIGURG  # tells a process to recheck its timers; ignored during start-up
ELAPSED, SKEW = range(2)


class MovedClock(MachineClocks):
    def __init__(self, folder: Path) -> None:
        with (folder / FILE).open("a+b") as file:
            file.truncate(16)
            self._offsets_us = memoryview(mmap.mmap(file.fileno(), 16)).cast("q")
        self._loops: weakref.WeakSet[asyncio.AbstractEventLoop] = weakref.WeakSet()

    def advance(self, seconds: float) -> None:
        """Advance the clock. Sleeps and timeouts that become due fire as soon as their event loop runs."""
        self._offsets_us[ELAPSED] += round(seconds * 1_000_000)
        for loop in list(self._loops):
            with contextlib.suppress(RuntimeError):  # the loop is closed
                loop.call_soon_threadsafe(lambda: None)

    def set_skew(self, ahead_s: float) -> None:
        """Skew the wall clock without letting any time pass."""
        self._offsets_us[SKEW] = round(ahead_s * 1_000_000)

    @property
    def is_skewed(self) -> bool:
        return bool(self._offsets_us[SKEW])

    @property
    def ahead_us(self) -> int:
        return self._offsets_us[ELAPSED] + self._offsets_us[SKEW]

    def wall(self) -> int:
        return super().wall() + self.ahead_us

    def monotonic(self) -> int:
        return super().monotonic() + self._offsets_us[ELAPSED]

    def running_s(self) -> float:
        return super().running_s() + self._offsets_us[ELAPSED] / 1_000_000

    def synchronized(self) -> int | None:
        """Confirm the elapsed time, as a time server would.

        Otherwise, advancing by several days would be treated as a clock jump.
        """
        return self.wall() if self._offsets_us[ELAPSED] and not self._offsets_us[SKEW] else None

    def new_loop(self) -> asyncio.AbstractEventLoop:
        self._loops.add(loop := _Loop())
        return loop


class _Loop(asyncio.SelectorEventLoop):
    def time(self) -> float:
        return clock.monotonic()


def _patch_uvloop() -> None:  # noqa: C901 - two small classes, which only servers need
    """Make uvloop's timers follow the test clock.

    uvloop tracks timer deadlines in C, so every timer is rescheduled after the clock moves.
    """
    import uvloop

    real_later = uvloop.Loop.call_later
    pending: set[Timer] = set()

    class Timer:
        def __init__(self, loop: Loop, when: float, call: Callable[[], object], context: Any) -> None:
            self.loop, self.at, self.call, self.context = loop, when, call, context
            self.start()

        def start(self) -> None:
            pending.add(self)
            self.real = real_later(self.loop, self.at - clock.monotonic(), self.fire, context=self.context)

        def fire(self) -> None:
            self.cancel()
            self.call()

        def cancel(self) -> None:
            pending.discard(self)
            self.real.cancel()

    class Loop(uvloop.Loop):
        def __init__(self) -> None:
            super().__init__()
            signal.signal(MOVED, lambda *_: self.is_closed() or self.call_soon_threadsafe(self.moved))

        def time(self) -> float:
            return clock.monotonic()

        def call_later(self, delay: float, callback: Any, *args: Any, context: Any = None) -> Any:
            return self.call_at(self.time() + delay, callback, *args, context=context)

        def call_at(self, when: float, callback: Any, *args: Any, context: Any = None) -> Any:
            return Timer(self, when, lambda: callback(*args), context)

        def moved(self) -> None:
            for timer in sorted(pending, key=lambda timer: timer.at):
                timer.cancel()
                timer.start()

    uvloop.Loop = Loop  # type: ignore[misc]


def install(folder: Path) -> None:
    """Make the server in this process use the clocks stored in this folder."""
    # Earlier releases run with this clock too. Up to 0.6.0, the function is called `use`.
    set_source = vars(clock).get("use") or clock.set_source
    set_source(MovedClock(folder))
    _patch_uvloop()
