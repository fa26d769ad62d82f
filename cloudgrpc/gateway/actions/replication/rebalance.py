"""Rebalancing: move copies from the fullest node to the emptiest. The new copy is made before the old one is
deleted.
"""

from __future__ import annotations

import logging
from typing import TYPE_CHECKING

from cloudgrpc.core.replication.repair import CopyOrder
from cloudgrpc.core.replication.spread import plan_next_move
from cloudgrpc.gateway.actions.replication.chunk_copier import BATCH, Throttle
from cloudgrpc.gateway.actions.replication.surplus_copies import limit_to_bytes
from cloudgrpc.gateway.meta.replication import spread

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from cloudgrpc.common.system.meters import ProcessMetrics
    from cloudgrpc.config import Upkeep
    from cloudgrpc.core.replication.spread import CopyDistribution, RebalanceMove, ReplicaNode
    from cloudgrpc.gateway.actions.replication.chunk_copier import ChunkCopier, Stop
    from cloudgrpc.gateway.actions.replication.surplus_copies import SurplusCopies
    from cloudgrpc.gateway.meta.db import Database
    from cloudgrpc.gateway.meta.replication.spread import ChunkLocations

log = logging.getLogger(__name__)

# Rebalancing starts when two nodes differ in fullness by `rebalance_percent`, and stops when the gap falls to this
# fraction of that threshold. If it stopped at the threshold itself, the next upload could trigger it again.
STOP_RATIO = 0.5


class Rebalancer:
    def __init__(
        self,
        database: Database,
        copier: ChunkCopier,
        surplus_copies: SurplusCopies,
        metrics: ProcessMetrics,
        *,
        throttle: Throttle,
        settings: Upkeep,
    ) -> None:
        self._db = database
        self._copier = copier
        self._surplus = surplus_copies
        self._throttle = throttle
        self._settings = settings
        self._metrics = metrics
        self._is_rebalancing = False

    async def move_batch(self, distribution: CopyDistribution, earned: Mapping[str, float], stop: Stop) -> int:
        """Move one batch of copies, and return how many were moved.

        `earned` maps each node to the fraction (0 to 1) of its share of chunks that it has earned by passing proofs.
        """
        gap = self._settings.rebalance_percent / 100 * (STOP_RATIO if self._is_rebalancing else 1)
        # The totals may not include the latest uploads, so the gap must also show in the usage that the nodes report.
        move = (
            plan_next_move(distribution, gap, earned)
            if _compute_fullness_gap(list(distribution.members.values())) > gap
            else None
        )
        if move:
            # Only ask the nodes for their maintenance hours when there's work to do.
            distribution = distribution.without_targets(await self._copier.get_paused_nodes())
            move = plan_next_move(distribution, gap, earned)
        self._is_rebalancing = move is not None
        return await self._move(distribution, move, stop) if move else 0

    async def _move(self, distribution: CopyDistribution, move: RebalanceMove, stop: Stop) -> int:
        """Copy a batch of chunks to the target, and return how many arrived.

        The source's copies are then submitted for deletion as surplus, which first verifies the copies that will
        remain.
        """
        candidates = await self._db.read(spread.find_chunks, [(move.groups, move.max_bytes)], BATCH)
        chunk = limit_to_bytes(candidates, min(move.max_bytes, self._throttle.batch_bytes))
        orders = [_to_copy_order(chunk, move.target) for chunk in chunk]
        completed = (await self._copier.copy_batch(orders, lambda _: self._throttle, stop)).made
        copied = {order.chunk_id for order in completed}
        moved = [_with_holder(chunk, move.target) for chunk in chunk if chunk.chunk_id in copied]
        self._metrics.rebalanced_copies.inc(len(completed))
        if moved:
            log.info("moved %d copies from %s to %s to rebalance storage", len(moved), move.source, move.target)
            await self._surplus.drop_copies(
                distribution, moved, {chunk.chunk_id: [move.source] for chunk in moved}, stop
            )
        return len(moved)


def _compute_fullness_gap(nodes: Sequence[ReplicaNode]) -> float:
    """Return the fullness gap (0 to 1) between the fullest node and the emptiest node that accepts copies."""
    active = [node for node in nodes if node.is_online and node.is_staying]
    emptiest = min((node.fullness for node in active if node.takes), default=1.0)
    return max((node.fullness for node in active), default=0.0) - emptiest


def _to_copy_order(chunk: ChunkLocations, target: str) -> CopyOrder:
    return CopyOrder(chunk.chunk_id, chunk.length, chunk.checksum, chunk.holders, target, is_urgent=False)


def _with_holder(chunk: ChunkLocations, target: str) -> ChunkLocations:
    return spread.ChunkLocations(chunk.chunk_id, chunk.length, chunk.checksum, (*chunk.holders, target))
