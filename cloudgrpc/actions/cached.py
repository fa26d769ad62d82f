"""Keep the result of a read for a short time, without letting a slow read undo a newer change."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Generic, TypeVar

from cloudgrpc.system import clock

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

T = TypeVar("T")


class Cached(Generic[T]):
    """Holds the result of `read` in `value`, which counts as fresh for `fresh_s`.

    Reads can end in another order than they began. A result is therefore dropped if, after its read began, `forget` was
    called or the result of a later read was kept.
    """

    def __init__(self, read: Callable[[], Awaitable[T]], fresh_s: float, *, initial: T) -> None:
        self.value = initial
        self._read = read
        self._fresh_s = fresh_s
        self._read_at = -math.inf
        # Reads are numbered as they begin. This is the number of the latest one.
        self._begun = 0
        # The results of the reads up to this number are dropped.
        self._outdated = 0

    @property
    def is_fresh(self) -> bool:
        return clock.monotonic() - self._read_at < self._fresh_s

    async def get(self) -> T:
        """Return the value if it is fresh, and otherwise read it."""
        return self.value if self.is_fresh else await self.refresh()

    async def refresh(self) -> T:
        """Read the value, and return the result of this very read."""
        number = self._begun + 1
        self._begun = number
        value = await self._read()
        if number > self._outdated:
            self.value = value
            self._read_at = clock.monotonic()
            self._outdated = number
        return value

    def forget(self) -> None:
        """Read again at the next `get`. Call this after a change was committed."""
        self._read_at = -math.inf
        self._outdated = self._begun
