"""Maintain the target number of copies of every chunk, spread evenly across the nodes.

Each run starts with a survey, which adds up the audit totals. It then restores missing copies and deletes surplus ones.
If there were none of either, it moves copies from full nodes to emptier ones. While the system time is unconfirmed,
copies are only deleted to drain a node.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.actions.replication.chunk_copier import BATCH_S
from cloudgrpc.meta.clock.confirmed import is_confirmed
from cloudgrpc.meta.nodes import node_admin
from cloudgrpc.meta.replication import spread
from cloudgrpc.system import clock

if TYPE_CHECKING:
    from cloudgrpc.actions.nodes.nodes import Nodes
    from cloudgrpc.actions.replication.audit import ChunkAudit
    from cloudgrpc.actions.replication.chunk_copier import Stop
    from cloudgrpc.actions.replication.rebalance import Rebalance
    from cloudgrpc.actions.replication.repair import Repair
    from cloudgrpc.actions.replication.surplus_copies import SurplusCopies
    from cloudgrpc.config import Upkeep
    from cloudgrpc.meta.db import Database

# The minimum time that a batch is allowed to spend copying, as a multiple of the time its survey took.
SURVEYS_APART = 2


class ReplicationManager:
    def __init__(
        self,
        database: Database,
        nodes: Nodes,
        settings: Upkeep,
        *,
        audit: ChunkAudit,
        repair: Repair,
        extras: SurplusCopies,
        rebalance: Rebalance,
    ) -> None:
        self._db = database
        self._nodes = nodes
        self._delay_us = int(settings.repair_delay_s * 1_000_000)
        self.audit = audit
        self._repair = repair
        self._surplus = extras
        self._rebalance = rebalance
        # The earliest time at which newly reported work can interrupt a batch. Without this, surveys would crowd out
        # the copying.
        self._not_before = 0.0

    async def round(self) -> bool:
        """Process one batch of each kind, and return whether there may be more work to do immediately."""
        await self._repair.examine_bad()
        began = clock.monotonic()
        is_counted = await self.audit.follow_notes()
        factor = self._nodes.settings.replication_factor
        earned = {node_id: one.earned for node_id, one in (await self._nodes.takers()).items()}
        survey = await self._db.read(spread.look, factor, self._delay_us, list(earned))
        self._not_before = clock.monotonic() + SURVEYS_APART * (clock.monotonic() - began)
        is_more, is_short = await self._repair.make_missing(survey, self._stop_after_batch())
        given_up = 0
        may_delete = await self._db.read(is_confirmed)
        if may_delete:
            given_up = await self._surplus.give_up_surplus(survey, self._stop_after_batch())
        given_up += await self._surplus.give_up_leaving(survey, self._stop_after_batch())
        if is_short or given_up or not may_delete or not is_counted:
            return is_more or given_up > 0
        return await self._rebalance.even_out(survey, earned, self._stop_after_batch()) > 0

    async def note_drained(self) -> None:
        for node in (await self._nodes.view()).values():
            if node.draining_at is not None:
                await self._db.run(node_admin.note_drained, node.node_id)

    def _stop_after_batch(self) -> Stop:
        """Return a predicate that stops a batch after `BATCH_S`, or earlier if new repair work is reported."""
        moment = clock.monotonic() + BATCH_S

        def stop() -> bool:
            now = clock.monotonic()
            return now > moment or (self._nodes.repair_wanted.is_set() and now > self._not_before)

        return stop
