"""Free the space used by unused chunks before their grace period expires.

This happens when a node is full, when an account is over its limit for unused chunks, or when an admin requests it.
"""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

from cloudgrpc.common.system import clock
from cloudgrpc.core.accounts.item_limits import DELETED_CHUNKS
from cloudgrpc.core.replication.pool import (
    compute_excess_bytes,
    compute_pool_excess_bytes,
    compute_unused_limit_bytes,
    frees_enough_space,
)
from cloudgrpc.errors import DatabaseDamaged
from cloudgrpc.gateway.actions.nodes.nodes import VIEW_S
from cloudgrpc.gateway.actions.replication.garbage_collection import DELETE_BATCH_SIZE, GarbageCollector
from cloudgrpc.gateway.meta.backups import recent_backups
from cloudgrpc.gateway.meta.files import spare_space
from cloudgrpc.gateway.meta.files.tree import split_batches
from cloudgrpc.gateway.meta.replication import reclaiming
from cloudgrpc.gateway.meta.replication.reclaiming import ChunkRetentionPeriods, ReclaimEstimate

if TYPE_CHECKING:
    from cloudgrpc.config import Config
    from cloudgrpc.core.accounts.admin_roles import AdminIdentity
    from cloudgrpc.gateway.actions.files.trash import Trash
    from cloudgrpc.gateway.actions.nodes.nodes import NodeRegistry
    from cloudgrpc.gateway.meta.db import Database
    from cloudgrpc.gateway.meta.nodes.nodes import NodeState

# The number of heartbeats after which every gateway knows what a node has deleted.
REPORT_HEARTBEATS = 2

# The number of an account's unused chunks to select at a time. It's large because each selection reads all of them.
TRIM_BATCH_SIZE = 50_000

# How long uploads that are waiting for space share the result of a single attempt to free some.
FREE_SPACE_TTL_S = 0.25


class SpaceReclaimer:
    def __init__(
        self, database: Database, nodes: NodeRegistry, collector: GarbageCollector, trash: Trash, config: Config
    ) -> None:
        self._db = database
        self._nodes = nodes
        self._collector = collector
        self._trash = trash
        self._config = config
        # A deleted chunk's row is kept until every node has had an inventory at least this long after the chunk's last
        # use. Such an inventory also finds any copy that a slow sender delivered late.
        self._settled_us = int((config.upkeep.inventory_s + config.drive.upload_lease_s) * 1_000_000)
        # The time of each node's last heartbeat before it deleted chunks. Until a newer heartbeat arrives, the node's
        # reported usage is too high.
        self._outdated: dict[str, int] = {}
        # The time it takes for a node to report its freed space and for the gateway's cached view of the nodes to show
        # it.
        self._report_s = REPORT_HEARTBEATS * config.cluster.heartbeat_s + VIEW_S
        # The longest it can take for an unused chunk's space to become available again.
        self.longest_wait_s = config.drive.silence_s + 2 * self._report_s
        self._freeing = asyncio.Lock()
        # The cached result of whether full nodes will soon have space, shared by waiting uploads, and the monotonic
        # time at which it expires.
        self._is_space_coming = False
        self._answer_valid_until = 0.0

    @property
    def _retention_periods(self) -> ChunkRetentionPeriods:
        # An unused chunk is kept for transfers that are still finishing, for downloads that started before background
        # encryption replaced it, and for backups that refer to it.
        config = self._config
        return ChunkRetentionPeriods(
            transfer_us=int(config.drive.silence_s * 1_000_000),
            unsealed_us=int(config.drive.upload_lease_s * 1_000_000) if config.encryption.at_rest else 0,
            backup_us=int(config.upkeep.grace_s * 1_000_000),
        )

    async def trim_full_nodes(self) -> None:
        """Delete the oldest unused chunks from nodes that are nearly full. Called on every maintenance run."""
        # In a damaged database, a chunk that a file still needs can look unused.
        if self._db.damage:
            return
        await self._db.run(recent_backups.delete_expired, self._retention_periods.backup_us)
        await self._free_spare_space()
        for node in (await self._nodes.view()).values():
            excess = compute_excess_bytes(node.used_bytes, node.capacity_bytes, is_read_only=node.is_read_only)
            if excess and node.is_online and self._outdated.get(node.node_id) != node.last_heartbeat_at:
                await self._trim_node(node, excess)

    async def free_space(self) -> bool:
        """Free space on full nodes now, and return whether an upload that found them full should wait."""
        async with self._freeing:
            if not self._is_space_coming or clock.monotonic() >= self._answer_valid_until:
                await self._trash.sweep()
                await self.trim_full_nodes()
                within_us = self._retention_periods.transfer_us
                report_us = int(self._report_s * 1_000_000)
                self._is_space_coming = await self._db.read(
                    reclaiming.is_freeing_space, self._retention_periods, within_us, report_us
                )
                self._answer_valid_until = clock.monotonic() + FREE_SPACE_TTL_S
            return self._is_space_coming

    async def trim(self, account_id: str, quota_bytes: int) -> bool:
        """Delete the unused chunks and chunk rows that exceed an account's limits. Return False if some must stay."""
        if self._db.damage:
            # Nothing can safely be deleted, but that's no reason to reject the account's uploads.
            return True
        await self._trash.free_spare_space(account_id)
        await self._trash.sweep(account_id)
        if not await self._trim_rows(account_id, DELETED_CHUNKS.for_quota(quota_bytes)):
            return False
        allowed_bytes = compute_unused_limit_bytes(quota_bytes)
        while True:
            excess = await self._db.read(
                reclaiming.find_excess, account_id, allowed_bytes, self._retention_periods, TRIM_BATCH_SIZE
            )
            marked = 0
            for batch in split_batches(excess.chunk_ids):
                marked += await self._db.run(reclaiming.mark_excess, account_id, batch, self._retention_periods)
            if not marked:
                return not (excess.chunk_ids or excess.rest_bytes)
            await self._delete_marked()
            if not excess.rest_bytes:
                return True

    async def estimate(self, until_at: int | None) -> ReclaimEstimate:
        """Return how much space `reclaim` would free and what backups would lose. Raises: DriveRestored."""
        await self._db.read(reclaiming.check_reconciled)
        # Sweep first, so that recently deleted files are included.
        await self._trash.sweep()
        return await self._db.read(reclaiming.estimate_reclaim, until_at, self._retention_periods.backup_us)

    async def reclaim(self, admin: AdminIdentity, until_at: int) -> int:
        """Delete all chunks unused as of `until_at`. Return the bytes that unavailable nodes will delete later.

        Raises: DatabaseDamaged.
        """
        if self._db.damage:
            raise DatabaseDamaged(reason=self._db.damage)
        while await self._db.run(reclaiming.reclaim, until_at, admin.name, DELETE_BATCH_SIZE):
            pass
        await self._delete_marked()
        return await self._db.read(reclaiming.sum_pending_bytes)

    async def _free_spare_space(self) -> None:
        """Delete kept items and extra versions if the pool would be nearly full even without its unused chunks.

        Nothing is deleted unless that can make enough room, which it can't after a mistyped node limit.
        """
        copies = self._config.cluster.replication_factor
        nodes = self._nodes.find_required_nodes(await self._nodes.view())
        # A node's reported usage still includes what it has just deleted until its next heartbeat.
        if any(self._outdated.get(node.node_id) == node.last_heartbeat_at for node in nodes if node.is_online):
            return
        if not compute_pool_excess_bytes(((node.used_bytes, node.capacity_bytes) for node in nodes), copies):
            return
        # Sweep first, so that the chunks from deleted versions count as unused.
        await self._trash.sweep()
        needed = [
            (node.used_bytes - await self._db.read(reclaiming.sum_unused_bytes, node.node_id), node.capacity_bytes)
            for node in nodes
        ]
        excess_bytes = compute_pool_excess_bytes(needed, copies)
        if not excess_bytes:
            return
        spare = await self._db.read(spare_space.sum_bytes_by_node)
        without_spare = [
            (used_bytes - spare[node.node_id], capacity_bytes)
            for node, (used_bytes, capacity_bytes) in zip(nodes, needed, strict=True)
        ]
        if not frees_enough_space(needed, without_spare, copies):
            return
        shares = await self._db.read(spare_space.sum_first_to_go, excess_bytes, DELETE_BATCH_SIZE)
        for owner_id, size_bytes in shares.items():
            await self._db.run(spare_space.free, owner_id, DELETE_BATCH_SIZE, size_bytes)
        if shares:
            await self._trash.sweep()

    async def _trim_rows(self, account_id: str, limit: int) -> bool:
        surplus = await self._db.read(reclaiming.count_deleted, account_id) - limit
        while surplus > 0:
            deleted = await self._db.run(reclaiming.prune_deleted, account_id, self._settled_us, DELETE_BATCH_SIZE)
            if not deleted:
                break
            surplus -= deleted
        return surplus <= 0

    async def _delete_marked(self) -> None:
        for node in (await self._nodes.view()).values():
            while node.is_online and await self._collector.delete_marked(node):
                pass

    async def _trim_node(self, node: NodeState, excess: int) -> None:
        """Delete unused chunks from one node until `excess` bytes are freed or nothing more can be deleted.

        The node's reported usage stays too high until its next heartbeat. `_outdated` tracks this, so that the same
        excess isn't freed twice.
        """
        while excess > 0:
            size = await self._db.run(
                reclaiming.free_node_space, node.node_id, excess, self._retention_periods, DELETE_BATCH_SIZE
            )
            if not size:
                break
            excess -= size
            await self._collector.delete_marked(node)
            self._nodes.invalidate_view()
            await self._nodes.view()
            self._outdated[node.node_id] = self._nodes.last_heartbeat_at(node.node_id)
