"""Keep repair traffic within each node's limits, and leave half of a slow connection free for other traffic."""

from __future__ import annotations

import asyncio
import contextlib
import math
from collections import defaultdict
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.common.chunks.lanes import SLOW_BYTES_S
from cloudgrpc.common.system import clock
from cloudgrpc.core.nodes.maintenance_limits import MaintenanceLimits
from cloudgrpc.errors import CloudError

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Collection

    from cloudgrpc.common.chunks.lanes import TransferLane
    from cloudgrpc.gateway.actions.nodes.nodes import NodeClient, NodeRegistry

LIMITS_TTL_S = 10.0
# A node outside its maintenance hours is polled less often, because its work waits all day anyway and a late start does
# no harm.
PAUSED_LIMITS_TTL_S = 300.0

# How long a run waits for a node's limits before falling back to the last known ones.
PATIENCE_S = 1.0

BANDWIDTH_SHARE = 0.5

# The duration of a copy smaller than this says little about the connection speed.
LARGE_BYTES = 1 << 20

SLOW_COPY_S = 2.0


class NodeLimits:
    """Fetches and caches the nodes' limits.

    Each node knows its own local time, so it reports whether its maintenance hours have started.
    """

    def __init__(self, nodes: NodeRegistry) -> None:
        self._nodes = nodes
        self._known: dict[str, MaintenanceLimits] = {}
        self._asked: dict[str, tuple[NodeClient, float, asyncio.Task[None]]] = {}

    def get(self, node_id: str) -> MaintenanceLimits:
        return self._known.get(node_id) or MaintenanceLimits()

    def get_paused_nodes(self) -> set[str]:
        return {node_id for node_id, limits in self._known.items() if limits.is_paused}

    async def refresh(self, node_ids: Collection[str] | None = None) -> None:
        """Fetch the limits of the given nodes (all by default), unless they were fetched recently.

        Only call this when there's work for those nodes.
        """
        tasks = []
        for node in (await self._nodes.view()).values():
            store = self._nodes.store(node)
            is_wanted = node_ids is None or node.node_id in node_ids
            if is_wanted and node.is_online and self._needs_refresh(node.node_id, store):
                task = asyncio.create_task(self._fetch(node.node_id, store))
                self._asked[node.node_id] = store, clock.monotonic(), task
                tasks.append(task)
        if tasks:
            await asyncio.wait(tasks, timeout=PATIENCE_S)

    def _needs_refresh(self, node_id: str, store: NodeClient) -> bool:
        if node_id not in self._asked:
            return True
        asked_store, asked_at, task = self._asked[node_id]
        # A new store means that the node has restarted, possibly with different limits.
        if asked_store is not store:
            return True
        ttl_s = PAUSED_LIMITS_TTL_S if self.get(node_id).is_paused else LIMITS_TTL_S
        return task.done() and clock.monotonic() - asked_at >= ttl_s

    async def _fetch(self, node_id: str, store: NodeClient) -> None:
        with contextlib.suppress(CloudError):
            self._known[node_id] = await store.upkeep_limits()


@dataclass
class _CopyRate:
    """Pacing state for one node's outgoing or incoming copies."""

    # The number of large copies in progress.
    large: int = 0
    # The speed of the last large copy, or infinity if it was fast.
    bytes_s: float | None = None
    free_at: float = 0.0


class RepairThrottle:
    def __init__(self, nodes: NodeRegistry) -> None:
        self.limits = NodeLimits(nodes)
        self._from: defaultdict[str, _CopyRate] = defaultdict(_CopyRate)
        self._to: defaultdict[str, _CopyRate] = defaultdict(_CopyRate)
        self._capped_until: defaultdict[str, float] = defaultdict(float)

    def can_start(self, source: str, target: str, length: int) -> bool:
        """Return whether a copy can start now. Large copies run one at a time until a node is known to be fast."""
        now = clock.monotonic()
        return max(self._capped_until[source], self._capped_until[target]) <= now and all(
            rate.free_at <= now and not (length >= LARGE_BYTES and rate.large and rate.bytes_s != math.inf)
            for rate in (self._from[source], self._to[target])
        )

    async def copy(
        self,
        source: NodeClient,
        target: NodeClient,
        length: int,
        wait: Awaitable[None],
        work: Callable[[], Awaitable[bool]],
    ) -> bool:
        """Reserve capacity on both nodes immediately, then make the copy once `wait` completes.

        `work` makes the copy and returns whether it succeeded.
        """
        began = clock.monotonic()
        is_large = length >= LARGE_BYTES
        ends = [(self._from[source.name], source.line.inward), (self._to[target.name], target.line.outbound)]
        for node_id in (source.name, target.name):
            if mib_s := self.limits.get(node_id).repair_mib_s:
                self._capped_until[node_id] = max(began, self._capped_until[node_id]) + length / (mib_s * (1 << 20))
        for rate, lane in ends:
            if is_large:
                rate.large += 1
            else:
                rate.free_at = max(began, rate.free_at) + length / (BANDWIDTH_SHARE * _connection_bytes_s(rate, lane))
        try:
            await wait
            began = clock.monotonic()
            succeeded = await work()
        finally:
            if is_large:
                for rate, _ in ends:
                    rate.large -= 1
        took_s = clock.monotonic() - began
        for rate, lane in ends if is_large and succeeded else ():
            # If this node's connection is known to be fast, the other node must have made the copy slow.
            is_quick = took_s < SLOW_COPY_S or lane.bytes_s >= 2 * SLOW_BYTES_S
            rate.bytes_s = math.inf if is_quick else length / took_s
            rate.free_at = began + length / (BANDWIDTH_SHARE * rate.bytes_s)
        return succeeded


def _connection_bytes_s(rate: _CopyRate, lane: TransferLane) -> float:
    """Return the connection's speed if it's slow, or infinity otherwise.

    Use the speed of the last large copy if there is one. Otherwise, use the speed of other transfers (`lane`), but only
    if it's below half of `SLOW_BYTES_S`, because a slow disk alone can bring it down to `SLOW_BYTES_S`.
    """
    return rate.bytes_s or (lane.bytes_s if 0 < lane.bytes_s < SLOW_BYTES_S / 2 else math.inf)
