"""Detect whether the cluster is active or idle by polling one small query.

The query reflects the work of all gateways. Unlike LISTEN, it doesn't need a persistent session, so it also works
behind a connection pooler and after a failover.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.errors import DatabaseUnavailable
from cloudgrpc.gateway.meta.monitoring import activity

if TYPE_CHECKING:
    from cloudgrpc.core.jobs import JobKind
    from cloudgrpc.gateway.meta.db import Database

# The longest a job has to wait for a sleeping worker.
CHECK_INTERVAL_S = 2.0

# How long the cluster counts as active after a change, since one task's result often creates work for another.
ACTIVE_WINDOW_S = 30.0

# A longer gap between checks means the machine was suspended or its clock was changed, so a lot of work may be due.
MAX_CHECK_GAP_US = 60_000_000


class ActivityMonitor:
    """Tracks whether the cluster is active. `wakes` counts the changes detected so far."""

    def __init__(self, database: Database, round_s: float) -> None:
        self.interval_s = min(CHECK_INTERVAL_S, round_s)
        self.wakes = 0
        self._db = database
        self._sample = activity.ActivitySample()
        self._changed_at = 0
        self._quiet_checks = 0

    @property
    def is_active(self) -> bool:
        return self._quiet_checks * self.interval_s < ACTIVE_WINDOW_S

    def idle_since(self) -> int | None:
        """Return the database time of the last change, or None while the cluster is active."""
        return None if self.is_active else self._changed_at

    def is_due(self, kind: JobKind) -> bool:
        return kind.name in self._sample.due_kinds

    def wake(self) -> None:
        self.wakes += 1
        self._quiet_checks = 0

    async def check(self) -> None:
        """Compare the database with the last sample. The cluster counts as active if its database is unavailable."""
        try:
            sample = await self._db.read(activity.take_sample)
        except DatabaseUnavailable:
            self.wake()
            return
        if (
            sample.fingerprint != self._sample.fingerprint
            or abs(sample.read_at - self._sample.read_at) > MAX_CHECK_GAP_US
        ):
            self._changed_at = sample.read_at
            self.wake()
        else:
            self._quiet_checks += 1
        self._sample = sample
