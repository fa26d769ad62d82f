"""Free the disk space of unused chunks before their grace period ends: on full nodes, or when an operator asks."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.actions.replication.garbage_collection import DELETES, GarbageCollector
from cloudgrpc.core.replication.pool import excess_bytes
from cloudgrpc.meta.database import recent_backups
from cloudgrpc.meta.replication import reclaiming
from cloudgrpc.meta.replication.reclaiming import Holds, Price

if TYPE_CHECKING:
    from cloudgrpc.actions.files.trash import Trash
    from cloudgrpc.actions.nodes.nodes import Nodes
    from cloudgrpc.config import Config
    from cloudgrpc.core.accounts.operators import Operator
    from cloudgrpc.meta.db import Database
    from cloudgrpc.meta.nodes.nodes import NodeState


class Reclaiming:
    def __init__(
        self, database: Database, nodes: Nodes, collector: GarbageCollector, trash: Trash, config: Config
    ) -> None:
        self._db = database
        self._nodes = nodes
        self._collector = collector
        self._trash = trash
        self._holds = Holds(
            transfer_us=int(config.drive.silence_s * 1_000_000),
            unsealed_us=int(config.drive.upload_lease_s * 1_000_000) if config.encryption.at_rest else 0,
            backup_us=int(config.upkeep.grace_s * 1_000_000),
        )
        self._outdated: dict[str, int] = {}  # node -> its last heartbeat from before it deleted chunks

    async def relieve(self) -> None:
        """Delete the oldest unused chunks from nodes that are nearly full. Upkeep calls this every round."""
        await self._db.run(recent_backups.forget_old, self._holds.backup_us)
        for node in (await self._nodes.view()).values():
            excess = excess_bytes(node.used_bytes, node.capacity_bytes, is_read_only=node.is_read_only)
            if excess and node.is_online and self._outdated.get(node.node_id) != node.last_heartbeat_at:
                await self._relieve(node, excess)

    async def price(self, until_at: int | None) -> Price:
        """Return what `reclaim` would free and cost. Raises: DriveRestored."""
        await self._db.read(reclaiming.check_open)
        await self._trash.sweep()  # so that files that were deleted a moment ago count
        return await self._db.read(reclaiming.price, until_at, self._holds.backup_us)

    async def reclaim(self, operator: Operator, until_at: int) -> int:
        """Delete all chunks that were unused by `until_at`. Return the bytes that absent nodes will delete later."""
        while await self._db.run(reclaiming.reclaim, until_at, operator.name, DELETES):
            pass
        for node in (await self._nodes.view()).values():
            while node.is_online and await self._collector.delete_doomed(node):
                pass
        return await self._db.read(reclaiming.waiting_bytes)

    async def _relieve(self, node: NodeState, excess: int) -> None:
        while excess > 0 and (
            size := await self._db.run(reclaiming.relieve, node.node_id, excess, self._holds, DELETES)
        ):
            excess -= size
            await self._collector.delete_doomed(node)
            self._nodes.forget_view()
            await self._nodes.view()
            self._outdated[node.node_id] = self._nodes.heard_at(node.node_id)
