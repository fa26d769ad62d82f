"""Cache the result of a read briefly, without letting a slow read overwrite a newer change."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING

from cloudgrpc.common.system import clock

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable


class ReadCache[T]:
    """Caches the result of `read` in `value`, which stays fresh for `fresh_s` seconds.

    Reads can finish out of order. A result is therefore discarded if, since its read started, `invalidate` was called
    or a later read's result was cached.
    """

    def __init__(self, read: Callable[[], Awaitable[T]], fresh_s: float, *, initial: T) -> None:
        self.value = initial
        self._read = read
        self._fresh_s = fresh_s
        self._read_at = -math.inf
        # The sequence number of the most recently started read.
        self._begun = 0
        # The highest sequence number whose result is out of date and must be discarded.
        self._outdated = 0

    @property
    def is_fresh(self) -> bool:
        return clock.monotonic() - self._read_at < self._fresh_s

    async def get(self) -> T:
        """Return the cached value if it's fresh, or read it again otherwise."""
        return self.value if self.is_fresh else await self.refresh()

    async def refresh(self) -> T:
        """Read the value and return this read's result, even if it's too out of date to cache."""
        number = self._begun + 1
        self._begun = number
        value = await self._read()
        if number > self._outdated:
            self.value = value
            self._read_at = clock.monotonic()
            self._outdated = number
        return value

    def invalidate(self) -> None:
        """Make the next `get` read the value again. Call this after committing a change."""
        self._read_at = -math.inf
        self._outdated = self._begun
