"""Verify and repair a node's copies of the backups and change log, as the last step of its scrub pass.

No table stores checksums for these pieces, so the node can't verify them by itself. Instead the gateway reads them back
and decrypts them.
"""

from __future__ import annotations

import logging
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from cloudgrpc.core.replication.scrub import BATCH
from cloudgrpc.errors import (
    BackupUnreadable,
    ChunkCorrupt,
    ChunkMissing,
    CloudError,
    DiskFailed,
    NodesTooFew,
    NodeUnavailable,
)
from cloudgrpc.gateway.actions.backups.sealed_files import list_pieces, unseal

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.common.chunks.base import ChunkData, ChunkStore
    from cloudgrpc.core.backups.node_backups import BackupPiece
    from cloudgrpc.gateway.actions.backups.backup_store import BackupStore
    from cloudgrpc.gateway.actions.backups.sealed_files import Keys
    from cloudgrpc.gateway.actions.nodes.nodes import NodeRegistry
    from cloudgrpc.gateway.meta.nodes.nodes import NodeState

log = logging.getLogger(__name__)

# Smaller than a batch of chunks, because these bytes cross the node's connection.
BATCH_BYTES = 8 << 20


@dataclass
class BackupScrubBatch:
    """The result of verifying a batch of pieces. `bad` lists each damaged piece's ID and the reason."""

    last_id: str
    bytes_read: int = 0
    bad: list[tuple[str, str]] = field(default_factory=list)
    is_last: bool = True


class BackupScrubber:
    """Scrubs the backup pieces on a node.

    `on_loss` is called when a damaged piece has no good copy, so that a new backup can replace it.
    """

    def __init__(self, store: BackupStore, nodes: NodeRegistry, keys: Keys, on_loss: Callable[[], None]) -> None:
        self._store = store
        self._nodes = nodes
        self._keys = keys
        self._on_loss = on_loss
        self._kinds = {file_set.prefix: file_set for file_set in (store.bases, store.segments, store.journals)}

    async def verify_batch(self, node: NodeState, after: str) -> BackupScrubBatch:
        """Verify and repair the pieces that follow this chunk ID. Raises: CloudError if the node doesn't respond."""
        target = self._nodes.store(node)
        listed = await self._list_pieces(target)
        batch = BackupScrubBatch(last_id=after)
        for count, piece in enumerate(piece for piece in listed if piece.chunk_id > after):
            if count == BATCH or batch.bytes_read >= BATCH_BYTES:
                batch.is_last = False
                return batch
            await self._verify(piece, target, batch)
            batch.last_id = piece.chunk_id
        await self._add_missing(node, {piece.name for piece in listed})
        return batch

    async def _list_pieces(self, target: ChunkStore) -> list[BackupPiece]:
        listed = []
        for prefix in sorted(self._kinds):
            pieces = await list_pieces(target, prefix)
            if pieces is None:
                raise NodeUnavailable(node_id=target.name, reason="it didn't list its backups")
            listed += pieces
        return listed

    async def _verify(self, piece: BackupPiece, target: ChunkStore, batch: BackupScrubBatch) -> None:
        chunk = None
        try:
            chunk = await target.get(piece.chunk_id)
            batch.bytes_read += len(chunk.data)
            await unseal(piece, chunk, self._keys())
        except ChunkMissing:
            # The piece was merged or expired after it was listed.
            return
        except (ChunkCorrupt, DiskFailed) as error:
            good_copy = await self._find_good_copy(piece, target)
            if chunk and not good_copy:
                # The checksum matches, so the piece may be intact but encrypted with a master key that was removed.
                return
            batch.bad.append((piece.chunk_id, f"found by scrubbing: {error.code}"))
            if not good_copy:
                self._on_loss()
                return
            try:
                await target.put(good_copy)
            except CloudError as put_error:
                log.warning("couldn't repair backup %s on %s: %s", piece.name, target.name, put_error)

    async def _find_good_copy(self, piece: BackupPiece, target: ChunkStore) -> ChunkData | None:
        file_set = self._kinds[piece.prefix]
        holders = [
            store for store, pieces in await file_set.list_by_node() if store.name != target.name and piece in pieces
        ]
        try:
            chunk, _ = await file_set.fetch(piece, holders)
        except BackupUnreadable:
            return None
        return chunk

    async def _add_missing(self, node: NodeState, names: set[str]) -> None:
        """Copy missing pieces of under-replicated restore points to this node.

        A node quarantines a damaged piece whenever it reads one, so a whole restore point may be gone before the scrub
        reaches it. A node that's chosen for backups therefore gets them all. Any other node only completes those that
        include one of its files, listed in `names`.
        """
        store = self._store
        copies = await store.copy_count()
        restore_points = [
            restore_point for point in (await store.find()).backups for restore_point in point.restore_paths
        ]
        if restore_points and not await self._is_chosen_for_backups(node, holder_ids=restore_points[0].base.node_ids):
            restore_points = [
                restore_point
                for restore_point in restore_points
                if any(file.name in names for file in restore_point.files)
            ]
        files = {restore_point.base: store.bases for restore_point in restore_points}
        files |= {segment: store.segments for restore_point in restore_points for segment in restore_point.segments}
        for file, file_set in files.items():
            if len(file.node_ids) < copies:
                try:
                    await store.complete(file_set, file, node)
                except CloudError as error:
                    log.warning("couldn't repair backup %s on %s: %s", file.name, node.node_id, error)

    async def _is_chosen_for_backups(self, node: NodeState, holder_ids: set[str]) -> bool:
        """Return whether the next backup would go to this node, given the nodes that store the newest one."""
        try:
            ranked = await self._store.rank_nodes(holder_ids)
        except NodesTooFew:
            return False
        copies = await self._store.copy_count()
        return node.node_id in {chosen.node_id for chosen in ranked[:copies]}
