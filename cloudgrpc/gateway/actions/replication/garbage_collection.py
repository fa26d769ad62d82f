"""Garbage collection: find chunks on nodes that no file needs, and delete them after the grace period.

`meta.replication.orphans` decides what can be deleted. This module runs the steps in a safe order.
"""

from __future__ import annotations

import logging
import math
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.common.chunks.base import require_checksum
from cloudgrpc.core.backups.node_backups import exclude_pieces
from cloudgrpc.core.nodes import disk_spindown
from cloudgrpc.errors import ChunkCorrupt, ChunkMissing, CloudError
from cloudgrpc.gateway.actions.replication import found_copies
from cloudgrpc.gateway.meta.backups import restore_mode
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.nodes import nodes
from cloudgrpc.gateway.meta.replication import inventories, orphans, scrubs

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.config import Upkeep
    from cloudgrpc.gateway.actions.nodes.nodes import NodeRegistry
    from cloudgrpc.gateway.meta.db import Database
    from cloudgrpc.gateway.meta.nodes.nodes import NodeState
    from cloudgrpc.gateway.meta.replication.orphans import DueStray

log = logging.getLogger(__name__)

PAGE = 2_000

# The minimum number of pages read from each node per run, so that a small node's inventory finishes in a single run.
MIN_PAGES = 3

# The maximum number of chunks per delete request to a node.
DELETE_BATCH_SIZE = 1_000

# If more than this fraction of a node's files are unknown, the database is probably the wrong one or empty, so nothing
# is deleted from that node.
MAX_UNKNOWN_RATIO = 0.01

# If more than this fraction of a node's files are missing, it counts as a failed proof, as if the node couldn't return
# a chunk.
MAX_MISSING_RATIO = 0.01


@dataclass
class NodeInventory:
    """The progress of a node's inventory."""

    # The node's state when the inventory started.
    node: NodeState
    began_at: int
    after: str = ""
    files: int = 0
    unknown: int = 0
    missing: int = 0

    def is_still_valid_for(self, node: NodeState) -> bool:
        """Return False if the node's data folder has changed or another gateway has since taken an inventory."""
        return (self.node.instance_id, self.node.inventory_at) == (node.instance_id, node.inventory_at)


class GarbageCollector:
    def __init__(self, database: Database, nodes: NodeRegistry, settings: Upkeep) -> None:
        # True while an unfinished inventory is waiting for the next run.
        self.is_behind = False
        self._db = database
        self._nodes = nodes
        self._settings = settings
        self._is_listing = False
        self._inventories: dict[str, NodeInventory] = {}

    async def take_inventories(self) -> None:
        """Compare the files on nodes with the copies in the database, without deleting anything.

        Each call makes progress on the nodes that are due for an inventory. If a node's disk is being left idle so that
        it can spin down, the inventory waits for its window.
        """
        if await self._db.quick_read(restore_mode.is_awaiting_backup):
            return
        due_ids = await self._db.read(nodes.list_due_for_inventory, int(self._settings.inventory_s * 1_000_000))
        self._is_listing = True
        try:
            for node_id in due_ids:
                node = (await self._nodes.view()).get(node_id)
                try:
                    if node is not None and not await self._can_postpone(node):
                        await self._continue_inventory(node)
                except CloudError as error:
                    # Carry on with the other nodes. The next call retries this one.
                    log.warning("couldn't list the chunks on %s: %s", node_id, error)
        finally:
            self._is_listing = False
        self.is_behind = any(node_id in self._inventories for node_id in due_ids)

    async def collect(self) -> None:
        """Mark unneeded copies for deletion after their grace period, and tell the nodes to delete them.

        Also delete the database rows for chunks that have no copies left.
        """
        # A damaged database may have lost the rows for chunks that the backup still needs.
        if self._db.damage:
            return
        # Don't delete chunk rows while an inventory is running: it may have listed files that have since been deleted,
        # and without their rows they would look unknown. A later inventory can't list those files, because the nodes
        # have already deleted them.
        if not self._is_listing:
            await self._db.run(orphans.prune_chunk_rows, self._grace_us, DELETE_BATCH_SIZE)
        await self._db.run(orphans.mark_orphans_for_deletion, self._grace_us, DELETE_BATCH_SIZE)
        for node in (await self._nodes.view()).values():
            if node.is_online:
                await self._mark_strays_for_deletion(node)
                await self.delete_marked(node)

    @property
    def _grace_us(self) -> int:
        return int(self._settings.grace_s * 1_000_000)

    async def _can_postpone(self, node: NodeState) -> bool:
        """Return whether a due inventory can wait: it's routine, hasn't started and would wake the node's disk."""
        if (
            not (_is_routine(node) and node.is_collecting)
            or node.node_id in self._inventories
            or self._settings.inventory_s < disk_spindown.MIN_INTERVAL_S
        ):
            return False
        return node.node_id in await self._nodes.find_spun_down()

    async def _continue_inventory(self, node: NodeState) -> None:
        """Compare this run's share of a node's files with the database.

        An inventory is one pass over all the files on a node. It resumes where the previous run stopped, or starts
        again if it's no longer valid for the node.
        """
        inventory = self._inventories.get(node.node_id)
        if inventory is None or not inventory.is_still_valid_for(node):
            inventory = NodeInventory(node, await self._db.read(now))
            self._inventories[node.node_id] = inventory
        target_files = inventory.files + self._compute_files_per_run(node, inventory)
        while inventory.files < target_files:
            await self._compare_page(node, inventory)
            if not inventory.after:
                del self._inventories[node.node_id]
                await self._finish_inventory(inventory)
                return

    def _compute_files_per_run(self, node: NodeState, inventory: NodeInventory) -> float:
        """Return how many files to compare per run to spread an inventory over the period in which it's due.

        There's no limit for an inventory that's overdue or was requested.
        """
        left_s = ((node.inventory_at or 0) - node.read_at) / 1_000_000 + 2 * self._settings.inventory_s
        if not _is_routine(node) or left_s <= self._settings.round_s:
            return math.inf
        return max(MIN_PAGES * PAGE, (node.chunk_count - inventory.files) * self._settings.round_s / left_s)

    async def _compare_page(self, node: NodeState, inventory: NodeInventory) -> None:
        """Compare the next page of a node's chunk IDs with the database, and record missing and unknown files.

        The page ends at the ID `bound` at the latest. Otherwise, a node that has lost all its files would return a
        single page, and all its copies would be marked as missing in one transaction.
        """
        wanted, _ = await self._nodes.copy_counts()
        listed_at, bound = await self._db.read(orphans.begin_page, node.node_id, inventory.after, nodes.COPIES_AT_ONCE)
        listed = exclude_pieces(await self._nodes.store(node).page(inventory.after, PAGE))
        last = listed[-1] if len(listed) == PAGE else ""
        if bound and (not last or bound < last):
            listed = [chunk_id for chunk_id in listed if chunk_id <= bound]
            last = bound
        page = node.node_id, listed, (inventory.after, last), listed_at, wanted
        diff = await self._db.read(orphans.find_differences, *page)
        missing = (await self._db.run(orphans.record_differences, *page)).missing if diff.changes_rows else 0
        if missing:
            log.warning("%d chunks are missing from %s", missing, node.node_id)
            inventory.missing += missing
            self._nodes.repair_requested.set()
        if diff.changes_rows or not _is_routine(node):
            await self._recover_unreadable(node, listed)
        inventory.after = last
        inventory.files += len(listed)
        inventory.unknown += diff.unknown

    async def _recover_unreadable(self, node: NodeState, listed: Sequence[str]) -> None:
        """Verify the listed files whose chunks have no good copy online, and record the intact ones as copies."""
        unreadable = await self._db.read(inventories.find_unreadable, listed)
        async for intact in found_copies.iter_intact(self._nodes.store(node), unreadable):
            await self._db.run(inventories.record_found, node.node_id, intact)
            self._nodes.repair_requested.set()

    async def _finish_inventory(self, inventory: NodeInventory) -> None:
        """Record a finished inventory. Stop all garbage collection on the node if too many files are unknown."""
        node = inventory.node
        files = inventory.files
        unknown = inventory.unknown
        # A readmitted folder is expected to have unknown files: those that were deleted while it was away.
        is_collecting = unknown <= files * MAX_UNKNOWN_RATIO or (
            node.draining_at is not None and await self._db.read(nodes.is_readmitted, node.instance_id)
        )
        if not is_collecting:
            log.error(
                "%d of %d files on %s are unrecognised; nothing will be deleted from this node",
                unknown,
                files,
                node.node_id,
            )
        # Count too many missing files as a failed proof, except in a data folder's first inventory, which also reports
        # the copies from the node's previous folder as missing.
        if self._nodes.settings.proof_s and node.inventory_at and inventory.missing > files * MAX_MISSING_RATIO:
            await self._db.run(scrubs.record_loss, node.node_id)
        if inventory.missing:
            await self._db.run(inventories.request_where_copies_may_be, node.node_id)
            self._nodes.inventory_requested.set()
        await self._db.run(
            nodes.record_inventory,
            node.node_id,
            is_collecting=is_collecting,
            files=files,
            unknown=unknown,
            began_at=inventory.began_at,
            instance_id=node.instance_id,
        )
        self._nodes.invalidate_view()

    async def _mark_strays_for_deletion(self, node: NodeState) -> None:
        factor = self._nodes.settings.replication_factor
        for stray in await self._db.read(
            orphans.find_due_strays, node.node_id, self._grace_us, factor, DELETE_BATCH_SIZE
        ):
            verified = await self._verify_copies(stray)
            await self._db.run(
                orphans.mark_stray_for_deletion, node.node_id, stray.chunk_id, self._grace_us, verified, factor
            )

    async def _verify_copies(self, stray: DueStray) -> list[str]:
        """Read the chunk from the nodes that will keep it, and return the nodes whose copy is intact."""
        view = await self._nodes.view()
        verified = []
        for keeper in stray.keepers:
            try:
                require_checksum(await self._nodes.store(view[keeper]).get(stray.chunk_id), stray.checksum)
            except (ChunkMissing, ChunkCorrupt) as error:
                self._nodes.report(keeper, stray.chunk_id, error)
            except CloudError as error:
                log.warning("couldn't verify the copy of chunk %s on %s: %s", stray.chunk_id, keeper, error)
            else:
                verified.append(keeper)
        return verified

    async def delete_marked(self, node: NodeState) -> int:
        """Tell a node to delete one batch of the copies marked for deletion. Return how many it deleted."""
        marked = await self._db.read(orphans.list_pending_deletions, node.node_id, DELETE_BATCH_SIZE)
        if not marked:
            return 0
        try:
            still_there = set(await self._nodes.store(node).delete(marked))
        except CloudError as error:
            log.warning("couldn't ask %s to delete %d chunks: %s", node.node_id, len(marked), error)
            return 0
        deleted = [chunk_id for chunk_id in marked if chunk_id not in still_there]
        await self._db.run(orphans.confirm_deleted, node.node_id, deleted)
        log.info("deleted %d unused chunks from %s", len(deleted), node.node_id)
        return len(deleted)


def _is_routine(node: NodeState) -> bool:
    """Return whether a node's next inventory is only due because of its schedule."""
    return node.inventory_at is not None and node.inventory_asked_at is None
