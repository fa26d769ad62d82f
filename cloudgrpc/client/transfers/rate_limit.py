"""Keep several transfers together below one speed."""

from __future__ import annotations

import threading
import time
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Callable

MIN_BYTES_S = 1 << 10
PIECES_PER_S = 8

# Up to this much lost time is made up for. That covers a round trip, but a long pause earns no burst.
CATCH_UP_S = 1.0


class RateLimit:
    """Lets bytes pass in the order in which they were announced. Safe to use from several threads."""

    def __init__(self, bytes_s: int, pause: Callable[[float], bool]) -> None:
        """`pause` waits for some seconds, and returns True early if the transfers were ended."""
        self.bytes_s = bytes_s
        self.piece_bytes = max(1, bytes_s // PIECES_PER_S)
        self._pause = pause
        self._lock = threading.Lock()
        self._free_at: float | None = None

    def wait(self, count: int) -> None:
        """Wait until `count` more bytes may pass."""
        with self._lock:
            now = time.monotonic()
            start = now if self._free_at is None else max(self._free_at, now - CATCH_UP_S)
            until = start + count / self.bytes_s
            self._free_at = until
        self._pause(max(0.0, until - now))

    def wait_in_turns(self, count: int) -> None:
        """Wait like `wait`, but let others pass meanwhile, because the gateway ends a stream that is silent."""
        for start in range(0, count, self.piece_bytes):
            self.wait(min(self.piece_bytes, count - start))
