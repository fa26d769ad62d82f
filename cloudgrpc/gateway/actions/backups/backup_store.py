"""Write encrypted backups and change log segments to the nodes, copy them between nodes, and delete them."""

from __future__ import annotations

import asyncio
import logging
import os
from dataclasses import replace
from typing import TYPE_CHECKING

from cloudgrpc.common.system import clock
from cloudgrpc.core.backups.node_backups import SEGMENT_PREFIX, BackupPiece, encode_first_piece
from cloudgrpc.core.encryption.rotation import compute_fingerprint
from cloudgrpc.core.nodes.problems import CapacityNearlyReached
from cloudgrpc.core.replication import placement
from cloudgrpc.core.transfers.chunking import CHUNK_BYTES
from cloudgrpc.errors import CloudError, NodesTooFew
from cloudgrpc.gateway.actions.backups.backup_reader import BackupReader
from cloudgrpc.gateway.actions.backups.sealed_files import PAGE
from cloudgrpc.gateway.chunks import sealed_store

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterator
    from pathlib import Path
    from typing import BinaryIO

    from cloudgrpc.common.chunks.base import ChunkStore
    from cloudgrpc.core.backups.node_backups import BackupManifest
    from cloudgrpc.core.replication.placement import PlacementCandidate
    from cloudgrpc.gateway.actions.backups.sealed_files import Keys, SealedFile, SealedFiles
    from cloudgrpc.gateway.actions.nodes.nodes import NodeRegistry
    from cloudgrpc.gateway.meta.nodes.nodes import NodeState

log = logging.getLogger(__name__)

# A segment up to this size is stored in the same piece as its manifest. A search reads that piece from every node.
INLINE_BYTES = 32 << 10

# Once a segment is safely stored, slower nodes get as long again as the write has taken so far, plus this margin. If
# that's not enough, they catch up later.
STRAGGLER_S = 2.0

# Fixed values that replace the random numbers in `placement.rank_candidates`. Nodes that already hold the backup get
# `HOLDER_DRAW`, which ranks them first whatever their weight, so the log stays on the same nodes as its backup.
HOLDER_DRAW = 1 - 1e-12
OTHER_DRAW = 0.5


class BackupStore(BackupReader):
    """Reads and writes the backups on the nodes.

    New files are encrypted with the first of `keys`. `is_local` returns whether a node is on the same machine as the
    gateway.
    """

    def __init__(self, nodes: NodeRegistry, keys: Keys, is_local: Callable[[NodeState], bool], folder: Path) -> None:
        super().__init__(self._list_online_stores, keys, folder)
        self._nodes = nodes
        self._keys = keys
        self.is_local = is_local

    @property
    def key_id(self) -> str:
        return compute_fingerprint(self._keys()[0])

    async def copy_count(self) -> int:
        """Return how many nodes should store each file: one more than for a chunk."""
        wanted, _ = await self._nodes.copy_counts()
        return wanted + 1

    async def find_writable_nodes(self) -> dict[str, PlacementCandidate]:
        """Return the nodes that accept chunks, plus almost full nodes as a last resort.

        A node stops accepting chunks when it still has a few percent free. It must still be able to receive the
        metadata, such as file names, for the last files that it stored.
        """
        almost_full = {
            node_id: replace(self._nodes.candidate(node), is_suspect=True)
            for node_id, node in (await self._nodes.view()).items()
            if not node.exclusion_reason and isinstance(self._nodes.health(node).problem, CapacityNearlyReached)
        }
        return almost_full | await self._nodes.find_writable_nodes()

    async def rank_nodes(self, holder_ids: Collection[str]) -> list[NodeState]:
        """Return the writable nodes: other machines first, then by zone, preferring those in `holder_ids`.

        Raises: NodesTooFew.
        """
        view = await self._nodes.view()
        candidates = list((await self.find_writable_nodes()).values())
        draws = [HOLDER_DRAW if node.node_id in holder_ids else OTHER_DRAW for node in candidates]
        ordered = [
            view[choice.node_id] for choice in placement.rank_candidates(candidates, 0, draws) if choice.node_id in view
        ]
        if not ordered:
            raise NodesTooFew.with_message("No storage nodes are accepting data.")
        return sorted(ordered, key=self.is_local)

    async def write_copies(
        self, file_set: SealedFiles, name: str, manifest: BackupManifest, file: BinaryIO, ranked: list[NodeState]
    ) -> list[NodeState]:
        """Write a file concurrently to the top-ranked nodes, and return the nodes that stored it.

        A single copy counts as success, since it's better than none.

        Raises: OSError; as `ChunkStore.put`.
        """
        file.flush()
        holders: list[NodeState] = []
        failures: list[CloudError] = []
        # All copies must use the same key, so that their pieces are interchangeable.
        key = self._keys()[0]

        async def write_copy(untried: Iterator[NodeState]) -> None:
            for node in untried:
                try:
                    await _write(file_set, name, manifest, file, self._nodes.store(node), key=key)
                except CloudError as error:
                    log.warning("couldn't store the backup on %s: %s", node.node_id, error)
                    failures.append(error)
                else:
                    holders.append(node)
                    return

        def is_safe() -> bool:
            return any(self.is_local(node) == self.is_local(ranked[0]) for node in holders)

        started_s = clock.monotonic()
        untried = iter(ranked)
        running = {asyncio.create_task(write_copy(untried)) for _ in range(await self.copy_count())}
        try:
            # The next segment waits for this one, so one slow node must not hold it up.
            while running and not (file_set is self.segments and is_safe()):
                done, running = await asyncio.wait(running, return_when=asyncio.FIRST_COMPLETED)
                await asyncio.gather(*done)
            if running:
                await asyncio.wait(running, timeout=STRAGGLER_S + clock.monotonic() - started_s)
        finally:
            for task in running:
                task.cancel()
            await asyncio.gather(*running, return_exceptions=True)
        if not holders:
            raise failures[-1]
        return holders

    async def complete(self, file_set: SealedFiles, file: SealedFile, node: NodeState) -> None:
        """Copy a file's missing pieces to a node. Raises: BackupUnreadable; as `ChunkStore.put`."""
        target = self._nodes.store(node)
        for piece, stores in file.pieces.items():
            if all(store.name != target.name for store in stores):
                chunk, _ = await file_set.fetch(piece, stores)
                await target.put(chunk)
                stores.append(target)

    async def delete(self, file_set: SealedFiles, is_unwanted: Callable[[str, str], bool]) -> None:
        """Delete files from the nodes that respond. `is_unwanted` is called with a file name and a node ID."""
        for store, pieces in await file_set.list_by_node():
            unwanted = [piece.chunk_id for piece in pieces if is_unwanted(piece.name, store.name)]
            try:
                for start in range(0, len(unwanted), PAGE):
                    await store.delete(unwanted[start : start + PAGE])
            except CloudError as error:
                log.warning("couldn't delete old backups from %s: %s", store.name, error)

    async def _list_online_stores(self) -> list[ChunkStore]:
        return [self._nodes.store(node) for node in (await self._nodes.view()).values() if node.is_online]


async def _write(
    file_set: SealedFiles, name: str, manifest: BackupManifest, file: BinaryIO, store: ChunkStore, *, key: bytes
) -> None:
    """Store a file on one node as encrypted pieces, in the format described in `core.backups.node_backups`."""
    is_inline = file_set.prefix == SEGMENT_PREFIX and manifest.size_bytes <= INLINE_BYTES
    count = 1 if is_inline else 1 + -(-manifest.size_bytes // CHUNK_BYTES)
    for position in range(count):
        if position:
            data = await asyncio.to_thread(os.pread, file.fileno(), CHUNK_BYTES, (position - 1) * CHUNK_BYTES)
        else:
            data = encode_first_piece(manifest, os.pread(file.fileno(), INLINE_BYTES, 0) if is_inline else b"")
        piece = BackupPiece(file_set.prefix, name, count, position)
        await store.put(
            await asyncio.to_thread(sealed_store.build_chunk, piece.seal(key), piece.chunk_id, position, [data])
        )
    file_set.remember(store.name, BackupPiece(file_set.prefix, name, count, 0), manifest)
