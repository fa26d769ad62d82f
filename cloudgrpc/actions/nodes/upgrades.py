"""Respond to each node's version report with the next step of its upgrade.

This is the gateway's side of the rolling upgrade in `core.nodes.upgrades`. A node only gets its turn while the other
nodes can serve all of its chunks.
"""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

from cloudgrpc.core.clock import SECOND_US
from cloudgrpc.core.nodes import upgrades as rules
from cloudgrpc.meta.nodes import upgrades

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.actions.nodes.node_watch import NodeWatch
    from cloudgrpc.actions.nodes.nodes import Nodes
    from cloudgrpc.core.nodes.offer import Offer
    from cloudgrpc.meta.db import Database
    from cloudgrpc.meta.nodes.nodes import NodeState

# The probe timeout. A probe delays the heartbeat response, and the node only waits 5 s for that response.
PROBE_S = 3.0


class NodeUpgrades:
    """Coordinates rolling upgrades of the nodes.

    `offer` returns the release that this server offers. It may read files.
    """

    def __init__(self, database: Database, nodes: Nodes, watch: NodeWatch, offer: Callable[[], Offer]) -> None:
        self._db = database
        self._nodes = nodes
        self._watch = watch
        self._offer = offer

    async def offer(self) -> Offer:
        return await asyncio.to_thread(self._offer)

    async def hear(self, node_id: str, report: rules.Report) -> rules.Order | None:
        """Record a node's report and return its next instruction, or None if it has nothing to do."""
        node = await self._current(node_id)
        if node is None:
            return None
        # The common case: nothing has changed. While an upgrade is running, the stored state never equals a reported
        # stage.
        if node.version == report.version and node.upgrade == report.stage:
            return None

        offer = await self.offer()
        state = rules.next_state(node.upgrade, report, offer.version)
        if node.version != report.version or node.upgrade != state:
            await self._db.run(upgrades.note, node_id, report, offer.version)
            self._nodes.forget_view()
        if state == rules.WAITING and await self._can_spare(node_id):
            await self._offer_turn(node_id)

        node = await self._current(node_id)
        if node is None or node.upgrade not in rules.RUNNING:
            return None
        return rules.Order(await self._next_step(node, report), offer.version, offer.fetch_script)

    async def _current(self, node_id: str) -> NodeState | None:
        return (await self._nodes.view()).get(node_id)

    async def _offer_turn(self, node_id: str) -> None:
        # A node may send no heartbeats for the whole test period, and then needs time to restart its previous version.
        trial_s = rules.TRIAL_SILENCES * self._nodes.settings.offline_after_s
        await self._db.run(upgrades.take_turn, node_id, patience_us=int(2 * trial_s * SECOND_US))
        self._nodes.forget_view()

    async def _next_step(self, node: NodeState, report: rules.Report) -> str:
        """Return the next step of a running upgrade: fetch the release, switch to it or keep it."""
        if node.upgrade != rules.SWITCHING:
            return rules.FETCH
        # The node only keeps the new version once the gateway has successfully read from it.
        if report.stage == rules.TRYING and await self._answers(node):
            return rules.KEEP
        return rules.SWITCH

    async def _can_spare(self, node_id: str) -> bool:
        """Return whether every file stays readable while the node restarts."""
        view = await self._nodes.view()
        others = [one for one in view.values() if one.node_id != node_id and one.is_online and not one.distrusted_at]
        # Probe the other nodes now, because a node that has just died is still marked as online.
        answers = await asyncio.gather(*map(self._answers, others))
        readable = {one.node_id for one, has_answered in zip(others, answers, strict=True) if has_answered}
        return await self._db.read(upgrades.can_spare, node_id, readable)

    async def _answers(self, node: NodeState) -> bool:
        try:
            return await asyncio.wait_for(self._watch.probe(node.node_id, self._nodes.store(node)), PROBE_S)
        except TimeoutError:
            return False
