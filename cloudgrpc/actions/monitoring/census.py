"""Count all files and chunks on demand, and track the repair rate."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

from cloudgrpc.core.monitoring import trends
from cloudgrpc.core.monitoring.trends import Sample
from cloudgrpc.meta.monitoring import census
from cloudgrpc.system import clock

if TYPE_CHECKING:
    from cloudgrpc.meta.db import Database
    from cloudgrpc.meta.monitoring.census import Count


class Census:
    """Counts files and chunks. `factor` is the replication factor."""

    def __init__(self, database: Database, factor: int) -> None:
        self._db = database
        self._factor = factor
        self._counting = asyncio.Lock()
        self._last: Count | None = None
        self._began_at = 0.0
        self._trend: list[Sample] = []

    async def latest(self) -> Count:
        """Return a count that was started after this call. Callers that are waiting share the same count.

        Raises: DatabaseUnavailable.
        """
        asked_at = clock.monotonic()
        async with self._counting:
            if self._last is None or self._began_at <= asked_at:
                began_at = clock.monotonic()
                self._last = await self._db.read(census.count, self._factor)
                self._began_at = began_at
                self._trend = trends.recent(self._trend, Sample(began_at, self._last.bytes_missing))
            return self._last

    @property
    def repair_bytes_s(self) -> float:
        return trends.rate(self._trend)

    @property
    def repair_seconds_left(self) -> float:
        """Return the estimated repair time remaining: 0 if nothing is missing, or negative if unknown."""
        return trends.seconds_left(self._trend)
