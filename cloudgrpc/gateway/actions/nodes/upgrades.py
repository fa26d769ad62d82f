"""Respond to each node's version report with the next step of its upgrade.

This is the gateway's side of the rolling upgrade in `core.nodes.upgrades`. A node only gets its turn while the other
nodes can serve all of its chunks.
"""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

from cloudgrpc.core import version_check
from cloudgrpc.core.clock import SECOND_US
from cloudgrpc.core.monitoring.admin_warnings import AdminWarning, NodeOutdated
from cloudgrpc.core.nodes import upgrades as rules
from cloudgrpc.gateway.meta.nodes import upgrades

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.core.nodes.offered_release import OfferedRelease
    from cloudgrpc.gateway.actions.nodes.node_stats import NodeStats
    from cloudgrpc.gateway.actions.nodes.nodes import NodeRegistry
    from cloudgrpc.gateway.meta.db import Database
    from cloudgrpc.gateway.meta.nodes.nodes import NodeState

# The probe timeout. A probe delays the heartbeat response, and the node only waits 5 s for that response.
PROBE_TIMEOUT_S = 3.0


class NodeUpgrades:
    """Coordinates rolling upgrades of the nodes.

    `offer` returns the release that this server offers. It may read files.
    """

    def __init__(
        self, database: Database, nodes: NodeRegistry, stats: NodeStats, offer: Callable[[], OfferedRelease]
    ) -> None:
        self._db = database
        self._nodes = nodes
        self._stats = stats
        self._offer = offer
        # The database can't tell these apart from nodes whose first report hasn't been recorded yet.
        self._nodes_without_version: set[str] = set()

    async def get_warnings(self) -> list[AdminWarning]:
        return [
            NodeOutdated(node_id=node_id, minimum=version_check.MINIMUM)
            for node_id, node in (await self._nodes.view()).items()
            if (version_check.is_outdated(node.version) if node.version else node_id in self._nodes_without_version)
        ]

    async def offer(self) -> OfferedRelease:
        return await asyncio.to_thread(self._offer)

    async def handle_report(self, node_id: str, report: rules.UpgradeReport) -> rules.UpgradeInstruction | None:
        """Record a node's report and return its next instruction, or None if it has nothing to do."""
        node = await self._get_node(node_id)
        if node is None:
            return None
        if not report.version:
            self._nodes_without_version.add(node_id)
        # The common case: nothing has changed. This never skips a running upgrade, because its stored state never
        # equals a stage that nodes report.
        if node.version == report.version and node.upgrade == report.stage:
            return None

        offer = await self.offer()
        state = rules.decide_next_state(node.upgrade, report, offer.version)
        if node.version != report.version or node.upgrade != state:
            await self._db.run(upgrades.record_report, node_id, report, offer.version)
            self._nodes.invalidate_view()
        if state == rules.WAITING and await self._can_spare(node_id):
            await self._offer_upgrade(node_id)

        node = await self._get_node(node_id)
        if node is None or node.upgrade not in rules.RUNNING:
            return None
        return rules.UpgradeInstruction(await self._get_next_step(node, report), offer.version, offer.download_command)

    async def _get_node(self, node_id: str) -> NodeState | None:
        return (await self._nodes.view()).get(node_id)

    async def _offer_upgrade(self, node_id: str) -> None:
        # Allow twice the period in which the node tests the new version. It may send no heartbeats for that whole
        # period, and then needs time to restart its previous version.
        test_timeout_s = rules.TEST_TIMEOUT_FACTOR * self._nodes.settings.offline_after_s
        await self._db.run(upgrades.try_start_switch, node_id, patience_us=int(2 * test_timeout_s * SECOND_US))
        self._nodes.invalidate_view()

    async def _get_next_step(self, node: NodeState, report: rules.UpgradeReport) -> str:
        """Return the next step of a running upgrade: fetch the release, switch to it or keep it."""
        if node.upgrade != rules.SWITCHING:
            return rules.FETCH
        # The node only keeps the new version once the gateway has successfully read from it.
        if report.stage == rules.TRYING and await self._is_responding(node):
            return rules.KEEP
        return rules.SWITCH

    async def _can_spare(self, node_id: str) -> bool:
        """Return whether every file stays readable while the node restarts."""
        view = await self._nodes.view()
        others = [
            node for node in view.values() if node.node_id != node_id and node.is_online and not node.distrusted_at
        ]
        # Probe the other nodes now, because a node that has just died is still marked as online.
        responses = await asyncio.gather(*map(self._is_responding, others))
        readable = {node.node_id for node, responded in zip(others, responses, strict=True) if responded}
        return await self._db.read(upgrades.is_redundant, node_id, readable)

    async def _is_responding(self, node: NodeState) -> bool:
        try:
            return await asyncio.wait_for(self._stats.probe(node.node_id, self._nodes.store(node)), PROBE_TIMEOUT_S)
        except TimeoutError:
            return False
