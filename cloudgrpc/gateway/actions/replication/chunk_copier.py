"""Copy chunks between nodes, and limit the rate of background work so that users' transfers stay fast."""

from __future__ import annotations

import asyncio
import logging
from dataclasses import dataclass, replace
from functools import partial
from typing import TYPE_CHECKING

from cloudgrpc.common.system import clock
from cloudgrpc.core.replication import repair
from cloudgrpc.errors import ChunkCorrupt, ChunkMissing, ChunkRefused, CloudError, DiskFailed, DiskFull
from cloudgrpc.gateway.actions.replication.repair_throttle import LARGE_BYTES, RepairThrottle
from cloudgrpc.gateway.meta.replication import copies

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from cloudgrpc.core.replication.repair import CopyOrder
    from cloudgrpc.gateway.actions.nodes.nodes import NodeRegistry
    from cloudgrpc.gateway.meta.db import Database

    Stop = Callable[[], bool]

log = logging.getLogger(__name__)

MAX_CONCURRENT_COPIES = 4

# The interval between checks for whether a node is available for a copy.
POLL_INTERVAL_S = 0.2

# The number of chunks planned per batch.
BATCH = 2000

# The time limit for a batch. Copies are recounted afterwards, because more urgent work may have come up.
BATCH_TIME_LIMIT_S = 30.0


class Throttle:
    """Limits the rate of background work, and slows it down further while users are transferring files.

    `get_load` returns the gateway's load from users, from 0 to 1.
    """

    def __init__(self, mib_s: float, get_load: Callable[[], float]) -> None:
        self.mib_s = mib_s
        self._get_load = get_load
        # The monotonic time at which the rate limit allows more bytes.
        self._free_at = 0.0

    @property
    def batch_bytes(self) -> int:
        """The number of bytes that the rate limit allows in one batch."""
        return int(self.mib_s * (1 << 20) * BATCH_TIME_LIMIT_S)

    @property
    def is_free(self) -> bool:
        """Whether `acquire` would return without waiting."""
        return self._free_at <= clock.monotonic()

    async def acquire(self, length: int) -> None:
        """Wait until the rate limit allows `length` more bytes."""
        now = clock.monotonic()
        start = max(now, self._free_at)
        self._free_at = start + length / (repair.adapt_rate(self.mib_s, self._get_load()) * (1 << 20))
        await asyncio.sleep(start - now)


@dataclass(frozen=True)
class CopyBatchResult:
    """The copy orders that succeeded and those that failed. Orders in neither list were never started."""

    made: list[CopyOrder]
    failed: list[CopyOrder]


class ChunkCopier:
    def __init__(self, database: Database, nodes: NodeRegistry) -> None:
        self._db = database
        self._nodes = nodes
        self._node_throttle = RepairThrottle(nodes)

    async def get_paused_nodes(self) -> set[str]:
        """Return the nodes that don't send or receive copies at this time of day."""
        await self._node_throttle.limits.refresh()
        return self._node_throttle.limits.get_paused_nodes()

    async def copy_batch(
        self, orders: Sequence[CopyOrder], get_throttle: Callable[[CopyOrder], Throttle], stop: Stop
    ) -> CopyBatchResult:
        """Make the copies in order, a few at a time, until `stop` returns True. Orders for busy nodes are deferred."""
        paused = await self.get_paused_nodes() if orders else set()
        nodes_by_id = await self._nodes.view()
        # Leave out nodes that have been removed, or that don't copy at this time of day.
        usable = nodes_by_id.keys() - paused
        trimmed_orders = (
            replace(order, sources=tuple(node_id for node_id in order.sources if node_id in usable)) for order in orders
        )
        queue = [order for order in trimmed_orders if order.sources and order.target in usable]
        result = CopyBatchResult(made=[], failed=[])

        async def copy_from_queue() -> None:
            while queue and not stop():
                if (order := self._pop_ready_order(queue)) is None:
                    await asyncio.sleep(POLL_INTERVAL_S)
                    continue
                source, target = (
                    self._nodes.store(nodes_by_id[node_id]) for node_id in (order.sources[0], order.target)
                )
                # Not awaited here: `copy` first reserves both nodes, so that other workers see them as busy.
                rate_limit_wait = get_throttle(order).acquire(order.length)
                is_copied = await self._node_throttle.copy(
                    source, target, order.length, rate_limit_wait, partial(self._copy, order)
                )
                (result.made if is_copied else result.failed).append(order)

        try:
            async with asyncio.TaskGroup() as workers:
                for _ in range(MAX_CONCURRENT_COPIES):
                    workers.create_task(copy_from_queue())
        except ExceptionGroup as failures:
            # Unwrap the group, so that callers can catch the error by its type.
            raise failures.exceptions[0] from failures
        if result.made:
            await self._db.run(copies.record_copy_events, result.made)
        return result

    def _pop_ready_order(self, queue: list[CopyOrder]) -> CopyOrder | None:
        """Pop the first order whose nodes are available, and move the available source to the front of its list."""
        # Orders with the same nodes and size class are ready at the same time, so only the first needs checking.
        busy_routes = set()
        for index, order in enumerate(queue):
            route = (order.sources, order.target, order.length >= LARGE_BYTES)
            if route in busy_routes:
                continue
            # Only use a recently unreachable (suspect) node if there's no other source.
            healthy_sources = [node_id for node_id in order.sources if not self._nodes.is_suspect(node_id)]
            for source in healthy_sources or order.sources:
                if self._node_throttle.can_start(source, order.target, order.length):
                    del queue[index]
                    other_sources = [node_id for node_id in order.sources if node_id != source]
                    return replace(order, sources=(source, *other_sources))
            busy_routes.add(route)
        return None

    async def _copy(self, order: CopyOrder) -> bool:
        """Copy a chunk from the first source that can provide it. Return whether the new copy was recorded."""
        nodes_by_id = await self._nodes.view()
        if order.target not in nodes_by_id:
            return False
        # Read this before copying, because a later heartbeat may already include the new chunk in its usage.
        heartbeat_at = self._nodes.last_heartbeat_at(order.target)
        # Try recently unreachable nodes last.
        for source in sorted(order.sources, key=self._nodes.is_suspect):
            if source not in nodes_by_id:
                continue
            try:
                await self._nodes.copy(order.chunk_id, order.checksum, nodes_by_id[source], nodes_by_id[order.target])
            except ChunkMissing, ChunkCorrupt, ChunkRefused:
                # In each case the source didn't supply an intact chunk, so mark its copy as bad and try the next.
                self._nodes.report(source, order.chunk_id, ChunkCorrupt(chunk_id=order.chunk_id))
            except DiskFull as error:
                self._nodes.report(order.target, order.chunk_id, error)
                return False
            except CloudError as error:
                # The target fetches the chunk from the source. An error that it didn't send means it's unreachable.
                is_sent_by_target = error.is_told
                if not is_sent_by_target:
                    self._nodes.report(order.target, order.chunk_id, error)
                    return False
                # The failed disk could be on either node, so don't mark any copy as bad.
                if isinstance(error, DiskFailed):
                    log.warning("couldn't copy chunk %s from %s to %s: %s", order.chunk_id, source, order.target, error)
                    continue
                self._nodes.report(source, order.chunk_id, error)
            else:
                self._nodes.record_placement(order.target, order.length, heartbeat_at)
                return await self._db.run(copies.record_good_copy, order.chunk_id, order.target)
        return False
