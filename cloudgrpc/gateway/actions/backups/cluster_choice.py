"""Choose which cluster an empty gateway recovers when nodes from several installations connect to it.

The gateway can't read a node's disk until the node has registered. So the first node's cluster is accepted
provisionally, and is replaced by another cluster unless our keys can decrypt its backups. Each disk is only examined
once, so the choice eventually settles.
"""

from __future__ import annotations

import asyncio
import logging
from typing import TYPE_CHECKING

from cloudgrpc.core.nodes.node_registration import INSTANCE_ID
from cloudgrpc.errors import NodeUnavailable
from cloudgrpc.gateway.actions.backups.disk_ownership import DiskOwnership, identify_owner
from cloudgrpc.gateway.meta.backups import restore_mode

if TYPE_CHECKING:
    from cloudgrpc.gateway.actions.backups.sealed_files import Keys
    from cloudgrpc.gateway.actions.nodes.nodes import NodeRegistry
    from cloudgrpc.gateway.meta.db import Database
    from cloudgrpc.gateway.meta.nodes.nodes import NodeState

log = logging.getLogger(__name__)


class ClusterChoice:
    def __init__(self, database: Database, nodes: NodeRegistry, keys: Keys) -> None:
        self._db = database
        self._nodes = nodes
        self._keys = keys
        self._lock = asyncio.Lock()
        # The ownership of each examined disk, by instance ID.
        self._ownerships: dict[str, DiskOwnership] = {}

    async def consider_node(self, cluster_id: str, instance_id: str) -> None:
        """Switch to a registering node's cluster if it may have a better claim than the current cluster.

        Raises: NodeUnavailable if that can't be decided yet. The node then retries.
        """
        if cluster_id == self._nodes.cluster_id or not INSTANCE_ID.match(cluster_id):
            return
        async with self._lock:
            await self._nodes.reload_cluster_id()
            current_id = self._nodes.cluster_id
            if cluster_id == current_id or not await self._db.read(restore_mode.is_awaiting_backup):
                return
            current_nodes = await self._nodes.view()
            if self._ownerships.get(instance_id, DiskOwnership.OURS) <= await self._find_best_claim(
                *current_nodes.values()
            ):
                return
            if await self._db.run(restore_mode.await_other_cluster, cluster_id):
                log.warning(
                    "ignoring cluster %s (%s): this gateway's keys can't decrypt any backup on its nodes",
                    current_id,
                    ", ".join(current_nodes),
                )
            await self._nodes.reload_cluster_id()

    async def _find_best_claim(self, *nodes: NodeState) -> DiskOwnership:
        """Return the best claim among these nodes.

        An offline node that was never examined doesn't count. It can make its own claim when it reconnects.
        """
        unexamined = [node for node in nodes if node.is_online and node.instance_id not in self._ownerships]
        claims = await asyncio.gather(*(identify_owner(self._nodes.store(node), self._keys()) for node in unexamined))
        unresponsive_ids = []
        for node, claim in zip(unexamined, claims, strict=True):
            if claim is None:
                unresponsive_ids.append(node.node_id)
            else:
                self._ownerships[node.instance_id] = claim.ownership

        ownerships = [self._ownerships.get(node.instance_id, DiskOwnership.FOREIGN) for node in nodes]
        if unresponsive_ids and DiskOwnership.OURS not in ownerships:
            raise NodeUnavailable(node_id=unresponsive_ids[0], reason="its backups must be checked first")
        return max(ownerships, default=DiskOwnership.FOREIGN)
