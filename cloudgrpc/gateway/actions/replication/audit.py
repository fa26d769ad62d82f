"""The chunk audit, which recounts ID ranges that have changed and also cycles through all ranges in turn."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

from cloudgrpc.common.system import clock
from cloudgrpc.core.replication.repair import audit_pause_s
from cloudgrpc.gateway.meta.replication import audit

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.config import Cluster
    from cloudgrpc.gateway.meta.db import Database
    from cloudgrpc.gateway.meta.replication.tallies import IdSpan

# The maximum number of changed ranges to recount in one go. This matches the number that a repair batch can touch.
MAX_CHANGED_RANGES = 32

MAX_OVERDUE_RANGES = 16


class ChunkAudit:
    """Maintains the totals that status reports, repair and rebalancing rely on.

    `idle_since` returns the time of the last change if the cluster is idle, or None if it's active.
    """

    def __init__(
        self, database: Database, settings: Cluster, idle_since: Callable[[], int | None] = lambda: None
    ) -> None:
        self.is_behind = True
        self._idle_since = idle_since
        self._db = database
        self._settings = settings
        self._counting = asyncio.Lock()
        # The search for changed ranges resumes after this chunk ID, so that busy ranges can't starve the others.
        self._after = ""
        self._loss_after = ""
        self._pause_until = 0.0

    async def run_once(self) -> None:
        """Recount the ranges that have changed, then the next range in the cycle."""
        await self.recount_changed()
        async with self._counting:
            for _ in range(MAX_OVERDUE_RANGES):
                if (span := await self._db.read(audit.find_overdue_range)) is None:
                    break
                await self._recount(span)
            idle_since_at = self._idle_since()
            self.is_behind = idle_since_at is None or not await self._db.read(audit.is_up_to_date, idle_since_at)
            began = clock.monotonic()
            if not self.is_behind or began < self._pause_until:
                return
            if span := await self._db.read(audit.find_range_with_loss, self._loss_after):
                await self._recount(span)
                self._loss_after = span.last
            ranges = await self._recount(await self._db.read(audit.find_oldest_range))
            self._pause_until = clock.monotonic() + audit_pause_s(clock.monotonic() - began) / max(ranges, 1)

    async def recount_changed(self) -> bool:
        """Recount a batch of ranges whose copies have changed. Return True if there are none left."""
        async with self._counting:
            for _ in range(MAX_CHANGED_RANGES):
                if (span := await self._db.read(audit.find_changed_range, self._after)) is None:
                    return True
                await self._recount(span)
                self._after = span.last
        return False

    async def _recount(self, span: IdSpan) -> int:
        """Recount the chunks in a span of IDs, and return the number of audit ranges now covering it."""
        result = await self._db.read(audit.recount, span)
        if result.changes_rows:
            await self._db.run(audit.store, result, self._settings.replication_factor)
        return len(result.counted)
