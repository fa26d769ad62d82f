"""Write sealed backups and segments of the change log onto the nodes, copy them between nodes, and delete them."""

from __future__ import annotations

import asyncio
import logging
import os
from dataclasses import replace
from typing import TYPE_CHECKING

from cloudgrpc.actions.database.backup_reader import BackupReader
from cloudgrpc.actions.database.sealed_files import PAGE
from cloudgrpc.chunks import sealed
from cloudgrpc.core.database.node_backups import SEGMENTS, Piece, first_piece
from cloudgrpc.core.encryption.rotation import fingerprint
from cloudgrpc.core.nodes.problems import AlmostFull
from cloudgrpc.core.replication import placement
from cloudgrpc.core.transfers.chunking import CHUNK_BYTES
from cloudgrpc.errors import CloudError, NodesTooFew
from cloudgrpc.system import clock

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterator
    from pathlib import Path
    from typing import BinaryIO

    from cloudgrpc.actions.database.sealed_files import Keys, SealedFile, SealedFiles
    from cloudgrpc.actions.nodes.nodes import Nodes
    from cloudgrpc.chunks.base import ChunkStore
    from cloudgrpc.core.database.node_backups import Manifest
    from cloudgrpc.core.replication.placement import Candidate
    from cloudgrpc.meta.nodes.nodes import NodeState

log = logging.getLogger(__name__)

# A segment up to this size shares one piece with its manifest. A search reads that piece from every node.
INLINE_BYTES = 32 << 10

# Once a segment is safe, slower nodes get as much time again, and this much more. They catch up later otherwise.
STRAGGLER_S = 2.0

# These replace the placement's random numbers. The first wins against any weight, so the log stays with its backup.
HOLDER_DRAW = 1 - 1e-12
OTHER_DRAW = 0.5


class BackupStore(BackupReader):
    """The first of `keys` seals new files. `is_here` says whether a node shares the gateway's machine."""

    def __init__(self, nodes: Nodes, keys: Keys, is_here: Callable[[NodeState], bool], folder: Path) -> None:
        super().__init__(self._online_stores, keys, folder)
        self._nodes = nodes
        self._keys = keys
        self.is_here = is_here

    @property
    def key_id(self) -> str:
        return fingerprint(self._keys()[0])

    async def copies(self) -> int:
        """Return how many nodes should hold each file, which is one more than for a chunk."""
        wanted, _ = await self._nodes.copies()
        return wanted + 1

    async def takers(self) -> dict[str, Candidate]:
        """Return the nodes that take chunks, and, to be tried last, those that are too full for that.

        A node stops taking chunks while a few percent of it are free. The names of its last files must still reach it.
        """
        almost_full = {
            node_id: replace(self._nodes.candidate(node), is_suspect=True)
            for node_id, node in (await self._nodes.view()).items()
            if not node.barred and isinstance(self._nodes.health(node).problem, AlmostFull)
        }
        return almost_full | await self._nodes.takers()

    async def ranked(self, holder_ids: Collection[str]) -> list[NodeState]:
        """Return the nodes that take data: other machines first, and then by zones, with the present holders first.

        Raises: NodesTooFew.
        """
        view = await self._nodes.view()
        takers = list((await self.takers()).values())
        draws = [HOLDER_DRAW if taker.node_id in holder_ids else OTHER_DRAW for taker in takers]
        ordered = [view[one.node_id] for one in placement.order(takers, 0, draws) if one.node_id in view]
        if not ordered:
            raise NodesTooFew.told("No storage nodes are accepting data.")
        return sorted(ordered, key=self.is_here)

    async def spread(
        self, kind: SealedFiles, name: str, manifest: Manifest, file: BinaryIO, ranked: list[NodeState]
    ) -> list[NodeState]:
        """Write a file onto the first of these nodes at once, and return those that took it. One is better than none.

        Raises: OSError; as `ChunkStore.put`.
        """
        file.flush()
        holders: list[NodeState] = []
        failures: list[CloudError] = []
        # All copies must have the same key, so that their pieces can replace each other.
        key = self._keys()[0]

        async def write_copy(untried: Iterator[NodeState]) -> None:
            for node in untried:
                try:
                    await _write(kind, name, manifest, file, self._nodes.store(node), key=key)
                except CloudError as error:
                    log.warning("couldn't store the backup on %s: %s", node.node_id, error)
                    failures.append(error)
                else:
                    holders.append(node)
                    return

        def is_safe() -> bool:
            return any(self.is_here(node) == self.is_here(ranked[0]) for node in holders)

        began_s = clock.monotonic()
        untried = iter(ranked)
        running = {asyncio.create_task(write_copy(untried)) for _ in range(await self.copies())}
        try:
            # The next segment waits for this one, so one slow node must not hold it up.
            while running and not (kind is self.segments and is_safe()):
                done, running = await asyncio.wait(running, return_when=asyncio.FIRST_COMPLETED)
                await asyncio.gather(*done)
            if running:
                await asyncio.wait(running, timeout=STRAGGLER_S + clock.monotonic() - began_s)
        finally:
            for task in running:
                task.cancel()
            await asyncio.gather(*running, return_exceptions=True)
        if not holders:
            raise failures[-1]
        return holders

    async def complete(self, kind: SealedFiles, file: SealedFile, node: NodeState) -> None:
        """Give a node the pieces of a file that it lacks. Raises: BackupUnreadable; as `ChunkStore.put`."""
        target = self._nodes.store(node)
        for piece, stores in file.pieces.items():
            if all(store.name != target.name for store in stores):
                chunk, _ = await kind.fetch(piece, stores)
                await target.put(chunk)
                stores.append(target)

    async def delete(self, kind: SealedFiles, is_unwanted: Callable[[str, str], bool]) -> None:
        """Delete files from the nodes that answer. `is_unwanted` gets a file's name and a node's ID."""
        for store, pieces in await kind.listings():
            unwanted = [piece.chunk_id for piece in pieces if is_unwanted(piece.name, store.name)]
            try:
                for start in range(0, len(unwanted), PAGE):
                    await store.delete(unwanted[start : start + PAGE])
            except CloudError as error:
                log.warning("couldn't delete old backups from %s: %s", store.name, error)

    async def _online_stores(self) -> list[ChunkStore]:
        return [self._nodes.store(node) for node in (await self._nodes.view()).values() if node.is_online]


async def _write(
    kind: SealedFiles, name: str, manifest: Manifest, file: BinaryIO, store: ChunkStore, *, key: bytes
) -> None:
    """Store a file on one node as sealed pieces, in the form that `core.database.node_backups` describes."""
    is_inline = kind.prefix == SEGMENTS and manifest.size_bytes <= INLINE_BYTES
    count = 1 if is_inline else 1 + -(-manifest.size_bytes // CHUNK_BYTES)
    for position in range(count):
        if position:
            data = await asyncio.to_thread(os.pread, file.fileno(), CHUNK_BYTES, (position - 1) * CHUNK_BYTES)
        else:
            data = first_piece(manifest, os.pread(file.fileno(), INLINE_BYTES, 0) if is_inline else b"")
        piece = Piece(kind.prefix, name, count, position)
        await store.put(await asyncio.to_thread(sealed.build_chunk, piece.seal(key), piece.chunk_id, position, [data]))
    kind.remember(store.name, Piece(kind.prefix, name, count, 0), manifest)
