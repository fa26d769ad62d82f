"""Repair: restore missing copies from node to node at a limited rate, starting with the chunks with the fewest
copies.
"""

from __future__ import annotations

import logging
import random
from typing import TYPE_CHECKING

from cloudgrpc.common.chunks.base import require_checksum
from cloudgrpc.common.system import clock
from cloudgrpc.core.replication import repair
from cloudgrpc.errors import CloudError
from cloudgrpc.gateway.actions.replication.chunk_copier import BATCH, Throttle
from cloudgrpc.gateway.meta.replication import copies

if TYPE_CHECKING:
    from collections.abc import Collection

    from cloudgrpc.common.system.meters import ProcessMetrics
    from cloudgrpc.core.replication.repair import CopyOrder
    from cloudgrpc.core.replication.spread import CopyDistribution
    from cloudgrpc.gateway.actions.nodes.nodes import NodeRegistry
    from cloudgrpc.gateway.actions.replication.chunk_copier import ChunkCopier, CopyBatchResult, Stop
    from cloudgrpc.gateway.meta.db import Database
    from cloudgrpc.gateway.meta.replication.copies import SuspectCopy

log = logging.getLogger(__name__)

# The maximum number of bad copies rechecked per run.
MAX_RECHECKS_PER_RUN = 64

# The minimum interval between two checks of the same bad copy.
RECHECK_INTERVAL_S = 60.0


class RepairBackoff:
    """Delays the next repair attempt for a chunk that couldn't be copied. The delay grows with each failure."""

    def __init__(self) -> None:
        self._failures: dict[str, int] = {}
        self._retry_at: dict[str, float] = {}

    def get_delayed_chunks(self) -> frozenset[str]:
        now = clock.monotonic()
        return frozenset(chunk_id for chunk_id, retry_at in self._retry_at.items() if retry_at > now)

    def record(self, result: CopyBatchResult) -> None:
        """Delay the chunks that failed in this batch, and clear the delay for those that were copied."""
        now = clock.monotonic()
        for chunk_id in {order.chunk_id for order in result.failed}:
            self._failures[chunk_id] = self._failures.get(chunk_id, 0) + 1
            self._retry_at[chunk_id] = now + repair.COPY_BACKOFF.delay_s(self._failures[chunk_id])
        # Entries also expire, because there's no notification when another gateway makes the copy or it's no longer
        # needed.
        expired = {
            chunk_id for chunk_id, retry_at in self._retry_at.items() if retry_at + repair.COPY_BACKOFF.max_s < now
        }
        for chunk_id in expired | {order.chunk_id for order in result.made}:
            self._failures.pop(chunk_id, None)
            self._retry_at.pop(chunk_id, None)


class ChunkRepair:
    """Restores missing copies.

    `fast` throttles copies of chunks that have too few readable copies. `slow` throttles copies of chunks that have
    enough, but need to move off a node or spread across more zones.
    """

    def __init__(
        self,
        database: Database,
        nodes: NodeRegistry,
        copier: ChunkCopier,
        metrics: ProcessMetrics,
        *,
        fast: Throttle,
        slow: Throttle,
    ) -> None:
        self._db = database
        self._nodes = nodes
        self._copier = copier
        self._fast_throttle = fast
        self._slow_throttle = slow
        self._metrics = metrics
        self._checked_at: dict[tuple[str, str], float] = {}
        self._backoff = RepairBackoff()
        # The chunk ID after which the scan of bad copies resumes.
        self._bad_copy_cursor = ""

    async def restore_missing(self, distribution: CopyDistribution, stop: Stop) -> tuple[bool, bool]:
        """Restore one batch of missing copies.

        Return whether to continue immediately with another batch, and whether this batch had any copies to make.

        Chunks whose last attempt just failed come last, as do chunks whose only copies are on nodes that failed
        recently. They're only tried when there's nothing else to do, because retrying them would delay the other
        chunks.
        """
        # A node pauses copying outside its maintenance hours. Only ask for those hours when there's work to do, to
        # avoid traffic on idle nodes' connections.
        paused = await self._copier.get_paused_nodes() if distribution.lacks_copies else set()
        distribution = distribution.with_offline_nodes(paused).without_targets(paused)
        unreachable = self._get_unreachable_nodes(distribution)
        orders = await self._plan(distribution.with_offline_nodes(unreachable), self._backoff.get_delayed_chunks())
        is_last_resort = not orders
        if is_last_resort and (unreachable or self._backoff.get_delayed_chunks()):
            orders = await self._plan(distribution)

        def stop_or_replan() -> bool:
            """Return whether to end the batch: on request, or to plan around a node that has just failed."""
            return stop() or (not is_last_resort and bool(self._get_unreachable_nodes(distribution) - unreachable))

        result = await self._copier.copy_batch(
            orders, lambda order: self._fast_throttle if order.is_urgent else self._slow_throttle, stop_or_replan
        )
        self._backoff.record(result)
        completed = result.made
        self._metrics.repaired_copies.inc(len(completed))
        self._metrics.repaired_bytes.inc(sum(order.length for order in completed))
        if completed:
            log.info("restored %d missing copies", len(completed))
        # Failed chunks are now delayed, so the next batch can try others, unless these were the only ones left.
        should_continue = bool(completed or (result.failed and not is_last_resort))
        return should_continue, bool(orders)

    async def check_bad_copies(self) -> None:
        """Process the bad (missing or damaged) copies in the next range of chunk IDs.

        Forget those that repair has replaced. Reread those with no good copy online, in case they're readable again.
        """
        if (span := await self._db.read(copies.find_next_bad_span, self._bad_copy_cursor, BATCH)) is None:
            return
        self._bad_copy_cursor = span.last
        replication_factor = self._nodes.settings.replication_factor
        if replaced := await self._db.read(copies.find_replaced_bad_copies, replication_factor, BATCH, span):
            await self._db.run(copies.delete_bad_copies, replaced, replication_factor)
        now = clock.monotonic()
        # Remember only recent checks, so that each copy is reread at most once per interval.
        self._checked_at = {
            pair: checked_at for pair, checked_at in self._checked_at.items() if now - checked_at < RECHECK_INTERVAL_S
        }
        for bad_copy in await self._db.read(copies.find_recheck_candidates, MAX_RECHECKS_PER_RUN, span):
            if (bad_copy.chunk_id, bad_copy.node_id) not in self._checked_at:
                self._checked_at[bad_copy.chunk_id, bad_copy.node_id] = now
                await self._recheck(bad_copy)

    def _get_unreachable_nodes(self, distribution: CopyDistribution) -> set[str]:
        """Return the nodes that were recently unreachable."""
        return {node_id for node_id in distribution.members if self._nodes.is_suspect(node_id)}

    async def _plan(
        self, distribution: CopyDistribution, delayed_ids: Collection[str] = frozenset()
    ) -> list[CopyOrder]:
        """Choose sources and targets for one batch of under-replicated chunks, excluding those in `delayed_ids`."""
        nodes_by_id = await self._nodes.view()
        online = frozenset(node.node_id for node in nodes_by_id.values() if node.is_online)
        zones = {node.node_id: node.failure_zone for node in nodes_by_id.values()}
        under_replicated = await self._db.read(copies.find_shortages, distribution, BATCH, delayed_ids)
        if not under_replicated:
            return []
        # These nodes don't accept copies at this time of day.
        paused = await self._copier.get_paused_nodes()
        targets = {
            node_id: candidate
            for node_id, candidate in (await self._nodes.find_writable_nodes()).items()
            if node_id not in paused
        }
        # Placement takes the logarithm of the random number, so it can't be 0.
        return repair.plan_copies(under_replicated, targets, online, lambda: random.uniform(1e-9, 1), zones)  # noqa: S311 - no secret

    async def _recheck(self, bad_copy: SuspectCopy) -> None:
        """Mark a bad copy as good if it's readable again, for example because a missing disk or folder is back."""
        nodes_by_id = await self._nodes.view()
        if bad_copy.node_id not in nodes_by_id:
            return
        store = self._nodes.store(nodes_by_id[bad_copy.node_id])
        try:
            require_checksum(await store.get(bad_copy.chunk_id), bad_copy.checksum)
        except CloudError as error:
            log.warning(
                "chunk %s has no intact copy; the copy on %s is still unreadable: %s",
                bad_copy.chunk_id,
                bad_copy.node_id,
                error,
            )
        else:
            if await self._db.run(copies.record_good_copy, bad_copy.chunk_id, bad_copy.node_id):
                log.info("the copy of chunk %s on %s is readable again", bad_copy.chunk_id, bad_copy.node_id)
