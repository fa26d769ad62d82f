"""Count all files and chunks on demand, and track the repair rate."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

from cloudgrpc.common.system import clock
from cloudgrpc.core.monitoring import trends
from cloudgrpc.core.monitoring.trends import ProgressSample
from cloudgrpc.gateway.meta.monitoring import cluster_totals

if TYPE_CHECKING:
    from cloudgrpc.config import Cluster
    from cloudgrpc.gateway.meta.db import Database
    from cloudgrpc.gateway.meta.monitoring.cluster_totals import ClusterTotals


class ClusterTotalsReader:
    """Counts files and chunks."""

    def __init__(self, database: Database, settings: Cluster) -> None:
        self._db = database
        self._settings = settings
        self._counting = asyncio.Lock()
        self._last: ClusterTotals | None = None
        self._began_at = 0.0
        self._trend: list[ProgressSample] = []

    async def read_latest(self) -> ClusterTotals:
        """Return a count that was started after this call. Callers that are waiting share the same count.

        Raises: DatabaseUnavailable.
        """
        requested_at = clock.monotonic()
        async with self._counting:
            if self._last is None or self._began_at <= requested_at:
                started_at = clock.monotonic()
                self._last = await self._db.read(cluster_totals.count, self._settings.replication_factor)
                self._began_at = started_at
                self._trend = trends.add_sample(self._trend, ProgressSample(started_at, self._last.bytes_missing))
            return self._last

    @property
    def repair_bytes_s(self) -> float:
        return trends.compute_rate(self._trend)

    @property
    def repair_seconds_left(self) -> float:
        """Return the estimated repair time remaining: 0 if nothing is missing, or negative if unknown."""
        return trends.estimate_seconds_left(self._trend)
