"""Limit the combined speed of several transfers."""

from __future__ import annotations

import threading
import time
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Callable

MIN_BYTES_S = 1 << 10
PIECES_PER_S = 8

# The maximum lost time that a transfer may catch up on. It covers a round trip without allowing a burst after a long
# pause.
CATCH_UP_S = 1.0


class BandwidthLimiter:
    """A rate limiter that serves callers in the order they arrive. Thread-safe."""

    def __init__(self, bytes_s: int, pause: Callable[[float], bool]) -> None:
        """Set up the limiter.

        `pause` sleeps for the given number of seconds, and returns True early if the transfers are cancelled.
        """
        self.bytes_s = bytes_s
        self.piece_bytes = max(1, bytes_s // PIECES_PER_S)
        self._pause = pause
        self._lock = threading.Lock()
        self._free_at: float | None = None

    def wait(self, count: int) -> None:
        """Wait until another `count` bytes may be transferred."""
        with self._lock:
            now = time.monotonic()
            start = now if self._free_at is None else max(self._free_at, now - CATCH_UP_S)
            until = start + count / self.bytes_s
            self._free_at = until
        self._pause(max(0.0, until - now))

    def wait_in_steps(self, count: int) -> None:
        """Wait like `wait`, but in small steps that let other transfers through in between.

        This is needed because the gateway closes idle streams.
        """
        for start in range(0, count, self.piece_bytes):
            self.wait(min(self.piece_bytes, count - start))
