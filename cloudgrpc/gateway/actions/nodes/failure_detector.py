"""Mark nodes offline when their heartbeats stop (a failure detector with a fixed timeout)."""

from __future__ import annotations

import logging
from typing import TYPE_CHECKING

from cloudgrpc.common.system import clock
from cloudgrpc.gateway.meta.nodes import nodes

if TYPE_CHECKING:
    from cloudgrpc.gateway.actions.leases import Leases
    from cloudgrpc.gateway.actions.nodes.nodes import NodeRegistry
    from cloudgrpc.gateway.meta.db import Database

log = logging.getLogger(__name__)


class FailureDetector:
    def __init__(self, database: Database, nodes: NodeRegistry, leases: Leases, round_s: float) -> None:
        self._db = database
        self._nodes = nodes
        self._leases = leases
        self._round_s = round_s
        self._awake_since_s = clock.monotonic()
        self._last_round_s = clock.monotonic()

    async def run_once(self) -> None:
        """Mark nodes without a recent heartbeat as offline.

        A gateway that was down, suspended or cut off from its database will have missed heartbeats, so it first gives
        every node time to send a new one.
        """
        silence_s = self._nodes.settings.offline_after_s
        now_s = clock.monotonic()
        if now_s - self._last_round_s > max(2 * self._round_s, silence_s):
            self._awake_since_s = now_s
        self._last_round_s = now_s
        if now_s - max(self._awake_since_s, self._leases.failed_s) < silence_s:
            return
        late = await self._db.run(nodes.mark_silent_offline, int(silence_s * 1_000_000))
        for node_id in late:
            log.warning("%s went offline: no heartbeat for %g s", node_id, silence_s)
        if late:
            self._nodes.invalidate_view()
