"""Rebalancing: move copies from the fullest node to the emptiest. The new copy is made before the old one is
deleted.
"""

from __future__ import annotations

import logging
from typing import TYPE_CHECKING

from cloudgrpc.actions.replication.chunk_copier import BATCH, Throttle
from cloudgrpc.actions.replication.surplus_copies import limit_to_bytes
from cloudgrpc.core.replication.repair import CopyOrder
from cloudgrpc.core.replication.spread import plan_next_move
from cloudgrpc.meta.replication import spread

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from cloudgrpc.actions.replication.chunk_copier import ChunkCopier, Stop
    from cloudgrpc.actions.replication.surplus_copies import SurplusCopies
    from cloudgrpc.config import Upkeep
    from cloudgrpc.core.replication.spread import CopyDistribution, RebalanceMove, ReplicaNode
    from cloudgrpc.meta.db import Database
    from cloudgrpc.meta.replication.spread import ChunkLocations
    from cloudgrpc.system.meters import ProcessMetrics

log = logging.getLogger(__name__)

# Rebalancing starts when two nodes differ in fullness by `rebalance_percent`, and stops when the gap falls to this
# fraction of that threshold. If it stopped at the threshold itself, the next upload could trigger it again.
STOP_RATIO = 0.5


class Rebalancer:
    def __init__(
        self,
        database: Database,
        copier: ChunkCopier,
        extras: SurplusCopies,
        meters: ProcessMetrics,
        *,
        throttle: Throttle,
        settings: Upkeep,
    ) -> None:
        self._db = database
        self._copier = copier
        self._surplus = extras
        self._throttle = throttle
        self._settings = settings
        self._meters = meters
        self._is_rebalancing = False

    async def move_batch(self, survey: CopyDistribution, earned: Mapping[str, float], stop: Stop) -> int:
        """Move one batch of copies, and return how many were moved.

        `earned` maps each node to the fraction (0 to 1) of its share of chunks that it has earned by passing proofs.
        """
        gap = self._settings.rebalance_percent / 100 * (STOP_RATIO if self._is_rebalancing else 1)
        # The totals may not include the latest uploads, so the gap must also show in the usage that the nodes report.
        move = plan_next_move(survey, gap, earned) if _fullness_gap(list(survey.members.values())) > gap else None
        if move:
            # Only ask the nodes for their maintenance hours when there's work to do.
            survey = survey.without_targets(await self._copier.get_paused_nodes())
            move = plan_next_move(survey, gap, earned)
        self._is_rebalancing = move is not None
        return await self._move(survey, move, stop) if move else 0

    async def _move(self, survey: CopyDistribution, move: RebalanceMove, stop: Stop) -> int:
        """Copy a batch of chunks to the target, and return how many arrived.

        The source's copies are then submitted for deletion as surplus, which first verifies the copies that will
        remain.
        """
        candidates = await self._db.read(spread.find_chunks, [(move.groups, move.max_bytes)], BATCH)
        chunk = limit_to_bytes(candidates, min(move.max_bytes, self._throttle.batch_bytes))
        orders = [_to_copy_order(chunk, move.target) for chunk in chunk]
        made = (await self._copier.copy_batch(orders, lambda _: self._throttle, stop)).made
        copied = {order.chunk_id for order in made}
        moved = [_with_holder(chunk, move.target) for chunk in chunk if chunk.chunk_id in copied]
        self._meters.rebalanced_copies.inc(len(made))
        if moved:
            log.info("moved %d copies from %s to %s to rebalance storage", len(moved), move.source, move.target)
            await self._surplus.drop_copies(survey, moved, {chunk.chunk_id: [move.source] for chunk in moved}, stop)
        return len(moved)


def _fullness_gap(members: Sequence[ReplicaNode]) -> float:
    """Return the fullness gap (0 to 1) between the fullest node and the emptiest node that accepts copies."""
    active = [member for member in members if member.is_online and member.is_staying]
    emptiest = min((member.fullness for member in active if member.takes), default=1.0)
    return max((member.fullness for member in active), default=0.0) - emptiest


def _to_copy_order(chunk: ChunkLocations, target: str) -> CopyOrder:
    return CopyOrder(chunk.chunk_id, chunk.length, chunk.checksum, chunk.holders, target, is_urgent=False)


def _with_holder(chunk: ChunkLocations, target: str) -> ChunkLocations:
    return spread.ChunkLocations(chunk.chunk_id, chunk.length, chunk.checksum, (*chunk.holders, target))
