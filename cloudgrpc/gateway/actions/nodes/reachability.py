"""Probe the nodes, and record in the database whether the cluster can read from them.

Heartbeats only show that a node can reach a gateway, not the reverse. Every gateway records the responses it gets, and
a node is marked unreachable when no gateway has had a response for a while. This way, a single gateway that is cut off
can't take any node offline.
"""

from __future__ import annotations

import asyncio
import logging
from typing import TYPE_CHECKING

from cloudgrpc.errors import CloudError
from cloudgrpc.gateway.meta.nodes import nodes

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from cloudgrpc.config import Cluster
    from cloudgrpc.gateway.actions.nodes.node_stats import NodeStats, ProbeableStore
    from cloudgrpc.gateway.meta.db import Database
    from cloudgrpc.gateway.meta.nodes.nodes import NodeState

log = logging.getLogger(__name__)

# The maximum number of times a node's response is recorded within `offline_after_s`.
MAX_RECORDS_PER_TIMEOUT = 3

# The number of runs between probes of an idle, responsive node. Its owner pays for every byte of traffic.
RUNS_PER_IDLE_PROBE = 24

# How long a run waits for its probes. Slower probes continue in the background, so that one node can't delay the probes
# of the others.
PATIENCE_S = 1.0


class ReachabilityMonitor:
    """Tracks which nodes are reachable.

    Calls `on_change(node_id, is_reachable)` whenever this gateway changes a node's state.
    """

    def __init__(
        self, database: Database, settings: Cluster, stats: NodeStats, on_change: Callable[[str, bool], None]
    ) -> None:
        self._db = database
        self._silence_s = settings.offline_after_s
        self._stats = stats
        self._on_change = on_change
        self._probes: dict[str, asyncio.Task[None]] = {}

    async def probe(
        self, known: Iterable[NodeState], store: Callable[[NodeState], ProbeableStore], round_s: float
    ) -> None:
        """Probe the nodes that are sending heartbeats. `round_s` is the interval between runs on any gateway."""
        running = [
            node for node in known if node.is_online or (node.is_unreachable and node.heartbeat_age_s < self._silence_s)
        ]
        self._stats.prune_failures({node.node_id for node in running})
        self._probes = {node_id: task for node_id, task in self._probes.items() if not task.done()}
        idle_interval_s = RUNS_PER_IDLE_PROBE * round_s
        due = [
            node for node in running if node.is_unreachable or self._stats.is_probe_due(node.node_id, idle_interval_s)
        ]
        new = {
            node.node_id: asyncio.create_task(self._probe(node, store(node)))
            for node in due
            if node.node_id not in self._probes
        }
        self._probes |= new
        if new:
            await asyncio.wait(new.values(), timeout=PATIENCE_S)
        for node in running:
            if node.is_online and self._stats.failing_s(node.node_id) >= self._silence_s:
                # Wait at least one idle interval: another gateway may still reach the node, but only probe it that
                # often.
                await self._mark_unreachable(node, max(self._silence_s, idle_interval_s) + 2 * round_s)

    async def close(self) -> None:
        for task in self._probes.values():
            task.cancel()
        await asyncio.gather(*self._probes.values(), return_exceptions=True)

    async def _probe(self, node: NodeState, store: ProbeableStore) -> None:
        """Probe a node, and record the response if the node was unreachable or the last record is getting old."""
        is_due = node.is_unreachable or node.answer_age_s >= self._silence_s / MAX_RECORDS_PER_TIMEOUT
        if not await self._stats.probe(node.node_id, store) or not is_due:
            return
        try:
            if await self._db.run(nodes.record_probe_response, node.node_id, node.instance_id):
                log.info("%s is reachable again", node.node_id)
                self._on_change(node.node_id, True)
        except CloudError as error:
            log.warning("couldn't record the probe response from %s: %s", node.node_id, error)

    async def _mark_unreachable(self, node: NodeState, unanswered_s: float) -> None:
        """Mark a node offline if no gateway has recorded a response from it for `unanswered_s`."""
        if node.answer_age_s < unanswered_s:
            return
        limits_us = int(self._silence_s * 1_000_000), int(unanswered_s * 1_000_000)
        if await self._db.run(nodes.mark_unreachable, node.node_id, *limits_us):
            log.warning("%s went offline: it's sending heartbeats, but no gateway can read from it", node.node_id)
            self._on_change(node.node_id, False)
