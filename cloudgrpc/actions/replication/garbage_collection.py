"""Garbage collection: find chunks on nodes that no file needs, and delete them after the grace period.

`meta.replication.orphans` decides what may be deleted. This module runs the steps in their safe order.
"""

from __future__ import annotations

import logging
import math
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.chunks.base import expected
from cloudgrpc.core.database.node_backups import without_pieces
from cloudgrpc.core.nodes import disk_rest
from cloudgrpc.errors import ChunkCorrupt, ChunkMissing, CloudError
from cloudgrpc.meta.database import restore_mode
from cloudgrpc.meta.db import now
from cloudgrpc.meta.nodes import nodes
from cloudgrpc.meta.replication import orphans, scrubs

if TYPE_CHECKING:
    from cloudgrpc.actions.nodes.nodes import Nodes
    from cloudgrpc.config import Upkeep
    from cloudgrpc.meta.db import Database
    from cloudgrpc.meta.nodes.nodes import NodeState
    from cloudgrpc.meta.replication.orphans import DueStray

log = logging.getLogger(__name__)

PAGE = 2_000

# A round reads at least this many pages of each node, so that a small node's inventory takes one round.
MIN_PAGES = 3

# One message asks a node to delete this many chunks.
DELETES = 1_000

# If the database does not know a larger share of a node's files, it is probably wrong or empty. So nothing is deleted
# on that node.
UNKNOWN_PART = 0.01

# A node that lacks a larger share of its files fails like one that cannot return a chunk.
MISSING_PART = 0.01


@dataclass
class Inventory:
    """The progress of a node's inventory."""

    # This is the node's state at the beginning of the inventory.
    node: NodeState
    began_at: int
    after: str = ""
    files: int = 0
    unknown: int = 0
    missing: int = 0

    def is_still_valid_for(self, node: NodeState) -> bool:
        """Return False if the node has another folder now, or if another gateway has made an inventory since."""
        return (self.node.instance_id, self.node.inventory_at) == (node.instance_id, node.inventory_at)


class GarbageCollector:
    def __init__(self, database: Database, nodes: Nodes, settings: Upkeep) -> None:
        # This is True while an inventory waits for the next round.
        self.is_behind = False
        self._db = database
        self._nodes = nodes
        self._settings = settings
        self._is_listing = False
        self._inventories: dict[str, Inventory] = {}

    async def take_inventories(self) -> None:
        """Find differences between the files on nodes and the copies in the database. Delete nothing.

        Each call continues with the nodes whose last inventory is old enough. A resting disk waits for its window.
        """
        if await self._db.look(restore_mode.awaits_backup):
            return
        due_ids = await self._db.read(nodes.due_for_inventory, int(self._settings.inventory_s * 1_000_000))
        self._is_listing = True
        try:
            for node_id in due_ids:
                node = (await self._nodes.view()).get(node_id)
                try:
                    if node is not None and not await self._may_wait(node):
                        await self._continue_inventory(node)
                except CloudError as error:
                    # The other nodes still get their turn, and the next call retries this one.
                    log.warning("couldn't list the chunks on %s: %s", node_id, error)
        finally:
            self._is_listing = False
        self.is_behind = any(node_id in self._inventories for node_id in due_ids)

    async def collect(self) -> None:
        """Mark unneeded copies for deletion after their grace period, and let the nodes delete them.

        Also delete the database rows of chunks that have no copy left.
        """
        # A damaged database may have lost the rows of chunks that the backup still needs.
        if self._db.damage:
            return
        # Keep these rows while an inventory runs, because its list may contain files that were deleted since. An
        # inventory that begins later cannot contain them, because the nodes have already deleted them.
        if not self._is_listing:
            await self._db.run(orphans.forget_bare_chunks, self._grace_us, DELETES)
        await self._db.run(orphans.doom_orphans, self._grace_us, DELETES)
        for node in (await self._nodes.view()).values():
            if node.is_online:
                await self._doom_strays(node)
                await self.delete_doomed(node)

    @property
    def _grace_us(self) -> int:
        return int(self._settings.grace_s * 1_000_000)

    async def _may_wait(self, node: NodeState) -> bool:
        """Return whether an inventory that is due is mere routine, has not begun, and would wake the node's disk."""
        is_routine = node.inventory_at is not None and node.is_collecting
        if not is_routine or node.node_id in self._inventories or self._settings.inventory_s < disk_rest.MIN_INTERVAL_S:
            return False
        return node.node_id in await self._nodes.resting()

    async def _continue_inventory(self, node: NodeState) -> None:
        """Compare this round's share of a node's files with the database.

        An inventory is one pass over all files of the node. It continues where the last round stopped, and begins again
        if it is no longer valid for the node.
        """
        inventory = self._inventories.get(node.node_id)
        if inventory is None or not inventory.is_still_valid_for(node):
            inventory = Inventory(node, await self._db.read(now))
            self._inventories[node.node_id] = inventory
        enough = inventory.files + self._files_per_round(node, inventory)
        while inventory.files < enough:
            await self._compare_page(node, inventory)
            if not inventory.after:
                del self._inventories[node.node_id]
                await self._end_inventory(inventory)
                return

    def _files_per_round(self, node: NodeState, inventory: Inventory) -> float:
        """Return the pace that spreads an inventory over the period in which it is due. A late one does not pause."""
        left_s = ((node.inventory_at or 0) - node.read_at) / 1_000_000 + 2 * self._settings.inventory_s
        if node.inventory_at is None or left_s <= self._settings.round_s:
            return math.inf
        return max(MIN_PAGES * PAGE, (node.chunk_count - inventory.files) * self._settings.round_s / left_s)

    async def _compare_page(self, node: NodeState, inventory: Inventory) -> None:
        """Compare the next page of a node's chunk IDs with the database, and record missing and unknown files.

        `bound` ends the page early, so that one transaction does not change all copies of an emptied node.
        """
        wanted, _ = await self._nodes.copies()
        listed_at, bound = await self._db.read(orphans.begin_page, node.node_id, inventory.after, nodes.COPIES_AT_ONCE)
        listed = without_pieces(await self._nodes.store(node).page(inventory.after, PAGE))
        last = listed[-1] if len(listed) == PAGE else ""
        if bound and (not last or bound < last):
            listed = [chunk_id for chunk_id in listed if chunk_id <= bound]
            last = bound
        page = node.node_id, listed, (inventory.after, last), listed_at, wanted
        found = await self._db.read(orphans.differences, *page)
        missing = (await self._db.run(orphans.compare_page, *page)).missing if found.changes_rows else 0
        if missing:
            log.warning("%d chunks are missing from %s", missing, node.node_id)
            inventory.missing += missing
            self._nodes.repair_wanted.set()
        inventory.after = last
        inventory.files += len(listed)
        inventory.unknown += found.unknown

    async def _end_inventory(self, inventory: Inventory) -> None:
        """Record a finished inventory. Too many unknown files stop all garbage collection on the node."""
        node = inventory.node
        files = inventory.files
        unknown = inventory.unknown
        is_collecting = unknown <= files * UNKNOWN_PART
        if not is_collecting:
            log.error(
                "%d of %d files on %s are unrecognised; nothing will be deleted from this node",
                unknown,
                files,
                node.node_id,
            )
        # The first inventory of a data folder also misses the copies of the folder before it.
        if self._nodes.settings.proof_s and node.inventory_at and inventory.missing > files * MISSING_PART:
            await self._db.run(scrubs.note_loss, node.node_id)
        await self._db.run(
            nodes.note_inventory,
            node.node_id,
            is_collecting=is_collecting,
            files=files,
            unknown=unknown,
            began_at=inventory.began_at,
            instance_id=node.instance_id,
        )
        self._nodes.forget_view()

    async def _doom_strays(self, node: NodeState) -> None:
        factor = self._nodes.settings.replication_factor
        for stray in await self._db.read(orphans.due_strays, node.node_id, self._grace_us, factor, DELETES):
            verified = await self._verify(stray)
            await self._db.run(orphans.doom_stray, node.node_id, stray.chunk_id, self._grace_us, verified, factor)

    async def _verify(self, stray: DueStray) -> list[str]:
        """Read the chunk from the nodes that are to keep it, and return the nodes whose copy is intact."""
        view = await self._nodes.view()
        verified = []
        for keeper in stray.keepers:
            try:
                expected(await self._nodes.store(view[keeper]).get(stray.chunk_id), stray.checksum)
            except (ChunkMissing, ChunkCorrupt) as error:
                self._nodes.report(keeper, stray.chunk_id, error)
            except CloudError as error:
                log.warning("couldn't verify the copy of chunk %s on %s: %s", stray.chunk_id, keeper, error)
            else:
                verified.append(keeper)
        return verified

    async def delete_doomed(self, node: NodeState) -> int:
        """Let a node delete one batch of its doomed copies, and return how many it deleted."""
        doomed = await self._db.read(orphans.doomed_on, node.node_id, DELETES)
        if not doomed:
            return 0
        try:
            still_there = set(await self._nodes.store(node).delete(doomed))
        except CloudError as error:
            log.warning("couldn't ask %s to delete %d chunks: %s", node.node_id, len(doomed), error)
            return 0
        gone = [chunk_id for chunk_id in doomed if chunk_id not in still_there]
        await self._db.run(orphans.confirm_deleted, node.node_id, gone)
        log.info("deleted %d unused chunks from %s", len(gone), node.node_id)
        return len(gone)
