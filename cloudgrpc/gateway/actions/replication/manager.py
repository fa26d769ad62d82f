"""Maintain the target number of copies of every chunk, spread evenly across the nodes.

Each run starts with a survey, which adds up the audit totals. It then restores missing copies and deletes surplus ones.
If there were none of either, it moves copies from full nodes to emptier ones. While the system time is unconfirmed,
copies are only deleted to drain a node.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.common.system import clock
from cloudgrpc.gateway.actions.replication.chunk_copier import BATCH_TIME_LIMIT_S
from cloudgrpc.gateway.meta.clock.confirmed_time import is_confirmed
from cloudgrpc.gateway.meta.nodes import node_admin
from cloudgrpc.gateway.meta.replication import spread

if TYPE_CHECKING:
    from cloudgrpc.config import Upkeep
    from cloudgrpc.gateway.actions.nodes.nodes import NodeRegistry
    from cloudgrpc.gateway.actions.replication.audit import ChunkAudit
    from cloudgrpc.gateway.actions.replication.chunk_copier import Stop
    from cloudgrpc.gateway.actions.replication.rebalance import Rebalancer
    from cloudgrpc.gateway.actions.replication.repair import ChunkRepair
    from cloudgrpc.gateway.actions.replication.surplus_copies import SurplusCopies
    from cloudgrpc.gateway.meta.db import Database

# The minimum time that a batch is allowed to spend copying, as a multiple of the time its survey took.
MIN_BATCH_TO_SURVEY_RATIO = 2


class ReplicationManager:
    def __init__(
        self,
        database: Database,
        nodes: NodeRegistry,
        settings: Upkeep,
        *,
        audit: ChunkAudit,
        repair: ChunkRepair,
        surplus_copies: SurplusCopies,
        rebalance: Rebalancer,
    ) -> None:
        self._db = database
        self._nodes = nodes
        self._delay_us = int(settings.repair_delay_s * 1_000_000)
        self.audit = audit
        self._repair = repair
        self._surplus = surplus_copies
        self._rebalance = rebalance
        # The earliest time at which newly reported work can interrupt a batch. Without this, surveys would crowd out
        # the copying.
        self._not_before = 0.0

    async def run_once(self) -> bool:
        """Process one batch of each kind, and return whether there may be more work to do immediately."""
        await self._repair.check_bad_copies()
        began = clock.monotonic()
        is_counted = await self.audit.recount_changed()
        factor = self._nodes.settings.replication_factor
        earned = {node_id: target.earned for node_id, target in (await self._nodes.find_writable_nodes()).items()}
        distribution = await self._db.read(spread.take_survey, factor, self._delay_us, list(earned))
        self._not_before = clock.monotonic() + MIN_BATCH_TO_SURVEY_RATIO * (clock.monotonic() - began)
        has_more, had_repairs = await self._repair.restore_missing(distribution, self._make_stop_check())
        removed = 0
        may_delete = await self._db.read(is_confirmed)
        if may_delete:
            removed = await self._surplus.drop_surplus(distribution, self._make_stop_check())
        removed += await self._surplus.drop_from_draining_nodes(distribution, self._make_stop_check())
        if had_repairs or removed or not may_delete or not is_counted:
            return has_more or removed > 0
        return await self._rebalance.move_batch(distribution, earned, self._make_stop_check()) > 0

    async def record_drained(self) -> None:
        for node in (await self._nodes.view()).values():
            if node.draining_at is not None:
                await self._db.run(node_admin.record_drained, node.node_id)

    def _make_stop_check(self) -> Stop:
        """Return a predicate that stops a batch after `BATCH_TIME_LIMIT_S`, or earlier if new repair work is
        reported.
        """
        deadline = clock.monotonic() + BATCH_TIME_LIMIT_S

        def stop() -> bool:
            now = clock.monotonic()
            return now > deadline or (self._nodes.repair_requested.is_set() and now > self._not_before)

        return stop
