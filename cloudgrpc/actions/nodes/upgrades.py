"""Answer the nodes' reports about their program with the next step of their upgrade."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

from cloudgrpc.core.nodes import upgrades as rules
from cloudgrpc.meta.nodes import upgrades

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.actions.nodes.node_watch import NodeWatch
    from cloudgrpc.actions.nodes.nodes import Nodes
    from cloudgrpc.core.nodes.offer import Offer
    from cloudgrpc.meta.db import Database
    from cloudgrpc.meta.nodes.nodes import NodeState

PROBE_S = 3.0  # the node waits 5 s for the answer to its heartbeat


class NodeUpgrades:
    def __init__(self, database: Database, nodes: Nodes, watch: NodeWatch, offer: Callable[[], Offer]) -> None:
        self._db = database
        self._nodes = nodes
        self._watch = watch
        self._offer = offer

    async def offer(self) -> Offer:
        return await asyncio.to_thread(self._offer)

    async def hear(self, node_id: str, report: rules.Report) -> rules.Order | None:
        """Record a report, and return what the node must do."""
        node = (await self._nodes.view()).get(node_id)
        if node is None or (node.version, node.upgrade) == (report.version, report.stage):
            return None
        offer = await self.offer()
        state = rules.next_state(node.upgrade, report, offer.version)
        if (node.version, node.upgrade) != (report.version, state):
            await self._db.run(upgrades.note, node_id, report, offer.version)
            self._nodes.forget_view()
        if state == rules.WAITING and await self._can_spare(node_id):
            patience_s = 2 * rules.TRIAL_SILENCES * self._nodes.settings.offline_after_s
            await self._db.run(upgrades.take_turn, node_id, int(patience_s * 1_000_000))
            self._nodes.forget_view()
        node = (await self._nodes.view()).get(node_id)
        if node is None or node.upgrade not in rules.RUNNING:
            return None
        step = rules.SWITCH if node.upgrade == rules.SWITCHING else rules.FETCH
        if step == rules.SWITCH and report.stage == rules.TRYING and await self._answers(node):
            step = rules.KEEP
        return rules.Order(step, offer.version, offer.fetch_script)

    async def _can_spare(self, node_id: str) -> bool:
        """Ask the other nodes now, because one that has just died still counts as online."""
        view = await self._nodes.view()
        others = [one for one in view.values() if one.node_id != node_id and one.is_online and not one.distrusted_at]
        answers = await asyncio.gather(*map(self._answers, others))
        readable = {one.node_id for one, is_answered in zip(others, answers, strict=True) if is_answered}
        return await self._db.read(upgrades.can_spare, node_id, readable)

    async def _answers(self, node: NodeState) -> bool:
        try:
            return await asyncio.wait_for(self._watch.probe(node.node_id, self._nodes.store(node)), PROBE_S)
        except TimeoutError:
            return False
