"""Handle admin requests about nodes and copies. The actual work is done by later maintenance runs."""

from __future__ import annotations

import asyncio
import logging
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from cloudgrpc.common.trust.credentials import Credentials
from cloudgrpc.common.trust.identity import RESERVED_NODE_IDS, node_identity
from cloudgrpc.core.nodes.node_registration import check_capacity_limit
from cloudgrpc.errors import NodeNotOffline
from cloudgrpc.gateway.meta.monitoring import cluster_totals
from cloudgrpc.gateway.meta.nodes import certificates, node_admin
from cloudgrpc.gateway.meta.replication import inventories, scrubs

if TYPE_CHECKING:
    from collections.abc import Sequence
    from pathlib import Path

    from cloudgrpc.core.accounts.admin_roles import AdminIdentity
    from cloudgrpc.gateway.actions.nodes.nodes import NodeRegistry
    from cloudgrpc.gateway.meta.db import Database
    from cloudgrpc.gateway.meta.nodes.node_admin import DrainResult, NodeRemovalLoss

log = logging.getLogger(__name__)

# How long an immediate repair waits for the nodes to be compared with the database before it reports its counts.
INVENTORY_WAIT_S = 10.0
INVENTORY_POLL_S = 0.1


@dataclass(frozen=True)
class RepairStart:
    """The status's counts, and the nodes whose inventories could still change them."""

    totals: cluster_totals.ClusterTotals
    unchecked_ids: Sequence[str]


class NodeAdmin:
    def __init__(self, database: Database, nodes: NodeRegistry, certs_folder: Path) -> None:
        self._db = database
        self._nodes = nodes
        self._certs_folder = certs_folder

    async def drain(self, admin: AdminIdentity, node_id: str, *, should_undrain: bool = False) -> DrainResult:
        """Start draining a node, or stop if `should_undrain` is set. Raises: NodeUnknown, LastNode."""
        change = node_admin.undrain if should_undrain else node_admin.drain
        draining = await self._db.run(change, node_id, self._nodes.settings.replication_factor, admin.name)
        self._wake_maintenance()
        return draining

    async def change(
        self, admin: AdminIdentity, node_id: str, limit_bytes: int | None, *, trusts: bool, upgrade: bool | None
    ) -> None:
        """Change a node's capacity limit, trust or upgrade state. Raises: InvalidField, NodeUnknown."""
        check_capacity_limit(limit_bytes or 0)
        await self._db.run(node_admin.update_node, node_id, limit_bytes, admin.name, trusts=trusts, upgrade=upgrade)
        self._wake_maintenance()

    async def readmit(self, admin: AdminIdentity, node_id: str) -> None:
        """Let a removed node's data folder rejoin, to be drained. Raises: NodeNotRemoved, NodeNameReused."""
        await self._db.run(node_admin.readmit, node_id, admin.name)
        await self._discard_revoked_certificate(node_id)
        self._wake_maintenance()

    async def _discard_revoked_certificate(self, node_id: str) -> None:
        """Delete the revoked certificate of one of the server's disks, so that `serve` or `setup` invites it again."""
        credentials = Credentials(self._certs_folder, node_identity(node_id))
        if node_id in RESERVED_NODE_IDS or not credentials.has_certificate:
            return
        if await self._db.read(certificates.is_revoked, credentials.serial):
            await asyncio.to_thread(credentials.delete_certificate)

    async def calculate_loss(self, node_id: str, *, is_lost: bool) -> NodeRemovalLoss:
        """Return what would be lost if the node were removed. Raises: NodeUnknown, NodeNotOffline.

        `is_lost` means the admin has said that the node won't come back, in which case it must be offline.
        """
        self._nodes.invalidate_view()
        node = (await self._nodes.view()).get(node_id)
        if is_lost and node is not None and node.is_online:
            raise NodeNotOffline(node_id=node_id)
        return await self._db.read(node_admin.calculate_loss, node_id)

    async def remove(self, admin: AdminIdentity, node_id: str, *, is_lost: bool) -> NodeRemovalLoss:
        """Remove a node, and return what was lost with it.

        `is_lost` means that the node won't come back, in which case it must be offline. Otherwise it must be empty.

        Raises: NodeUnknown, NodeNotEmpty, NodeNotOffline.
        """
        risk = (await self.calculate_loss(node_id, is_lost=is_lost)).risk
        forgotten = 0
        after = ""
        # First delete the rows for copies that other nodes also have, in batches, outside the final transaction.
        while is_lost:
            count, after = await self._db.run(node_admin.delete_redundant_copies, node_id, after)
            forgotten += count
            if not after:
                break
        loss = await self._db.run(node_admin.remove, node_id, admin.name, is_lost=is_lost, forgotten=forgotten)
        log.warning("%s was removed by %s, along with %d copies", node_id, admin.name, loss.copies)
        # Other nodes may have files that were surplus until now.
        await self._db.run(inventories.request_all)
        self._wake_maintenance()
        return replace(loss, risk=risk)

    async def repair(self, admin: AdminIdentity, *, is_immediate: bool) -> RepairStart:
        """Request a repair.

        If `is_immediate` is set, the nodes are compared with the database, and repair doesn't wait for offline nodes.
        """
        await self._db.run(node_admin.request_repair, admin.name, is_immediate=is_immediate)
        self._wake_maintenance()
        unchecked_ids = await self._wait_for_inventories() if is_immediate else []
        totals = await self._db.read(cluster_totals.count, self._nodes.settings.replication_factor)
        return RepairStart(totals, unchecked_ids)

    async def scrub(self, admin: AdminIdentity, node_id: str) -> Sequence[str]:
        """Start a scrub on a node, or on all nodes if `node_id` is "". Return their IDs. Raises: NodeUnknown."""
        return await self._db.run(scrubs.request_pass, node_id, admin.name)

    async def _wait_for_inventories(self) -> list[str]:
        """Wait briefly for the requested inventories, and return the online nodes that haven't finished."""
        self._nodes.inventory_requested.set()
        for _ in range(round(INVENTORY_WAIT_S / INVENTORY_POLL_S)):
            await asyncio.sleep(INVENTORY_POLL_S)
            if not await self._db.read(inventories.list_unchecked_nodes):
                break
        return await self._db.read(inventories.list_unchecked_nodes)

    def _wake_maintenance(self) -> None:
        self._nodes.invalidate_view()
        self._nodes.repair_requested.set()
