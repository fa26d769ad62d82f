"""Count all files and chunks, and cache the result.

Counting can take seconds, so callers get the cached count while a new one is made in the background.
"""

from __future__ import annotations

import asyncio
import time
from typing import TYPE_CHECKING

from cloudgrpc.core.monitoring import trends
from cloudgrpc.core.monitoring.trends import Sample
from cloudgrpc.meta.monitoring import census

if TYPE_CHECKING:
    from cloudgrpc.meta.db import Database
    from cloudgrpc.meta.monitoring.census import Count

MIN_INTERVAL_S = 1.0  # shortest time between two counts
SHARE = 20  # counts run for at most 1/SHARE of the time
PATIENCE_S = 0.5  # how long a caller waits for a new count before it gets the cached one
OLD_S = 60.0  # a cached count this old is no longer returned, so callers wait for a new one


class Census:
    """Counts files and chunks, and caches the result. `factor`: the wanted number of copies of each chunk."""

    def __init__(self, database: Database, factor: int) -> None:
        self._db = database
        self._factor = factor
        self._last: Count | None = None
        self._counted_at = self._took_s = 0.0
        self._counting: asyncio.Task[Count] | None = None
        self._trend: list[Sample] = []

    async def latest(self) -> Count:
        """Return the cached count, or a new one if the cached one is too old. Raises: DatabaseUnavailable."""
        last, age_s = self._last, time.monotonic() - self._counted_at
        if last is not None and self._counting is None and age_s < max(MIN_INTERVAL_S, SHARE * self._took_s):
            return last
        if self._counting is None:
            self._counting = asyncio.create_task(self._count())
            self._counting.add_done_callback(self._done)
        counting = self._counting
        is_old = last is None or age_s > max(OLD_S, 2 * SHARE * self._took_s)
        await asyncio.wait({counting}, timeout=None if is_old else PATIENCE_S)
        return last if last is not None and not counting.done() else counting.result()

    @property
    def repair_bytes_s(self) -> float:
        return trends.rate(self._trend)

    @property
    def repair_seconds_left(self) -> float:
        """Return how long the repair will still take: 0 if nothing is missing, below 0 if unknown."""
        return trends.seconds_left(self._trend)

    async def close(self) -> None:
        if self._counting is not None:
            await asyncio.wait({self._counting})

    async def _count(self) -> Count:
        began = time.monotonic()
        counted = await self._db.read(census.count, self._factor)
        self._counted_at = time.monotonic()
        self._took_s = self._counted_at - began
        self._trend = trends.recent(self._trend, Sample(self._counted_at, counted.bytes_missing))
        self._last = counted
        return counted

    def _done(self, counting: asyncio.Task[Count]) -> None:
        self._counting = None
        if not counting.cancelled():
            counting.exception()  # mark the error as retrieved, or the event loop logs it; waiting callers still get it
