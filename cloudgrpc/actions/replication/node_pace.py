"""Keep repair traffic within each node's limits, and leave half of a slow connection free for other traffic."""

from __future__ import annotations

import asyncio
import contextlib
import math
from collections import defaultdict
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.chunks.lanes import SLOW_BYTES_S
from cloudgrpc.core.nodes.upkeep_limits import UpkeepLimits
from cloudgrpc.errors import CloudError
from cloudgrpc.system import clock

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Collection

    from cloudgrpc.actions.nodes.nodes import Nodes, NodeStore
    from cloudgrpc.chunks.lanes import Lane

FRESH_S = 10.0
# A node outside its maintenance hours is polled less often, because its work waits all day anyway and a late start does
# no harm.
PAUSED_FRESH_S = 300.0

# How long a run waits for a node's limits before falling back to the last known ones.
PATIENCE_S = 1.0

LINE_SHARE = 0.5

# The duration of a copy smaller than this says little about the connection speed.
LARGE_BYTES = 1 << 20

SLOW_COPY_S = 2.0


class NodeLimits:
    """Fetches and caches the nodes' limits.

    Each node knows its own local time, so it reports whether its maintenance hours have started.
    """

    def __init__(self, nodes: Nodes) -> None:
        self._nodes = nodes
        self._known: dict[str, UpkeepLimits] = {}
        self._asked: dict[str, tuple[NodeStore, float, asyncio.Task[None]]] = {}

    def of(self, node_id: str) -> UpkeepLimits:
        return self._known.get(node_id) or UpkeepLimits()

    def paused(self) -> set[str]:
        return {node_id for node_id, limits in self._known.items() if limits.is_paused}

    async def refresh(self, node_ids: Collection[str] | None = None) -> None:
        """Fetch the limits of the given nodes (all by default), unless they were fetched recently.

        Only call this when there's work for those nodes.
        """
        new = []
        for node in (await self._nodes.view()).values():
            store = self._nodes.store(node)
            is_wanted = node_ids is None or node.node_id in node_ids
            if is_wanted and node.is_online and self._is_due(node.node_id, store):
                asking = asyncio.create_task(self._ask(node.node_id, store))
                self._asked[node.node_id] = store, clock.monotonic(), asking
                new.append(asking)
        if new:
            await asyncio.wait(new, timeout=PATIENCE_S)

    def _is_due(self, node_id: str, store: NodeStore) -> bool:
        if node_id not in self._asked:
            return True
        asked_store, asked_at, asking = self._asked[node_id]
        # A new store means that the node has restarted, possibly with different limits.
        if asked_store is not store:
            return True
        fresh_s = PAUSED_FRESH_S if self.of(node_id).is_paused else FRESH_S
        return asking.done() and clock.monotonic() - asked_at >= fresh_s

    async def _ask(self, node_id: str, store: NodeStore) -> None:
        # This also fails if the node's version is too old to support the request.
        with contextlib.suppress(CloudError):
            self._known[node_id] = await store.upkeep_limits()


@dataclass
class _Pace:
    """Pacing state for one node's outgoing or incoming copies."""

    # The number of large copies in progress.
    large: int = 0
    # The speed of the last large copy, or infinity if it was fast.
    bytes_s: float | None = None
    free_at: float = 0.0


class NodePace:
    def __init__(self, nodes: Nodes) -> None:
        self.limits = NodeLimits(nodes)
        self._from: defaultdict[str, _Pace] = defaultdict(_Pace)
        self._to: defaultdict[str, _Pace] = defaultdict(_Pace)
        self._capped_until: defaultdict[str, float] = defaultdict(float)

    def is_free(self, source: str, target: str, length: int) -> bool:
        """Return whether a copy can start now. Large copies run one at a time until a node is known to be fast."""
        moment = clock.monotonic()
        return max(self._capped_until[source], self._capped_until[target]) <= moment and all(
            pace.free_at <= moment and not (length >= LARGE_BYTES and pace.large and pace.bytes_s != math.inf)
            for pace in (self._from[source], self._to[target])
        )

    async def copy(
        self,
        source: NodeStore,
        target: NodeStore,
        length: int,
        wait: Awaitable[None],
        work: Callable[[], Awaitable[bool]],
    ) -> bool:
        """Reserve capacity on both nodes immediately, then make the copy once `wait` completes.

        `work` makes the copy and returns whether it succeeded.
        """
        began = clock.monotonic()
        is_large = length >= LARGE_BYTES
        ends = [(self._from[source.name], source.line.inward), (self._to[target.name], target.line.outward)]
        for node_id in (source.name, target.name):
            if mib_s := self.limits.of(node_id).repair_mib_s:
                self._capped_until[node_id] = max(began, self._capped_until[node_id]) + length / (mib_s * (1 << 20))
        for pace, lane in ends:
            if is_large:
                pace.large += 1
            else:
                pace.free_at = max(began, pace.free_at) + length / (LINE_SHARE * _line_bytes_s(pace, lane))
        try:
            await wait
            began = clock.monotonic()
            is_made = await work()
        finally:
            if is_large:
                for pace, _ in ends:
                    pace.large -= 1
        took_s = clock.monotonic() - began
        for pace, lane in ends if is_large and is_made else ():
            # If this lane is known to be fast, a slow copy was caused by the other end.
            is_quick = took_s < SLOW_COPY_S or lane.bytes_s >= 2 * SLOW_BYTES_S
            pace.bytes_s = math.inf if is_quick else length / took_s
            pace.free_at = began + length / (LINE_SHARE * pace.bytes_s)
        return is_made


def _line_bytes_s(pace: _Pace, lane: Lane) -> float:
    """Return the connection's speed if it's slow, or infinity otherwise.

    A slow disk alone can bring a lane's speed down to `SLOW_BYTES_S`.
    """
    return pace.bytes_s or (lane.bytes_s if 0 < lane.bytes_s < SLOW_BYTES_S / 2 else math.inf)
