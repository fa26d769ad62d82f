"""Write sealed backups onto the nodes, and find and read them there without the database."""

from __future__ import annotations

import asyncio
import logging
from collections import defaultdict
from dataclasses import dataclass
from typing import TYPE_CHECKING

import msgspec

from cloudgrpc.chunks import sealed
from cloudgrpc.chunks.base import CHUNK_ID
from cloudgrpc.core.database.node_backups import BEFORE_ALL, Manifest, Piece, is_piece
from cloudgrpc.core.encryption.sealing import TAG_BYTES
from cloudgrpc.core.transfers.chunking import CHUNK_BYTES
from cloudgrpc.errors import BackupUnreadable, ChunkCorrupt, CloudError

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Callable, Sequence
    from typing import BinaryIO

    from cloudgrpc.actions.nodes.nodes import Nodes
    from cloudgrpc.chunks.base import ChunkStore

log = logging.getLogger(__name__)

PAGE = 10_000
MAX_PAGES = 10  # a node that lists more is broken


@dataclass(frozen=True)
class StoredBackup:
    """A backup of which the nodes have every piece. `pieces`: in order, each with the stores that list it."""

    name: str
    manifest: Manifest
    pieces: dict[Piece, list[ChunkStore]]

    @property
    def node_ids(self) -> list[str]:
        return sorted({store.name for stores in self.pieces.values() for store in stores})


class BackupStore:
    """`keys` returns the key that seals new backups, and then all others that may have sealed one."""

    def __init__(self, nodes: Nodes, keys: Callable[[], Sequence[bytes]]) -> None:
        self._nodes = nodes
        self._keys = keys

    async def write(self, name: str, manifest: Manifest, file: BinaryIO, store: ChunkStore) -> None:
        """Write a whole backup onto one node. Raises: as `ChunkStore.put`; OSError."""
        count, key = 1 + -(-manifest.size_bytes // CHUNK_BYTES), self._keys()[0]
        file.seek(0)
        for position in range(count):
            data = await asyncio.to_thread(file.read, CHUNK_BYTES) if position else msgspec.json.encode(manifest)
            piece = Piece(name, count, position)
            await store.put(await asyncio.to_thread(sealed.closed, piece.seal(key), piece.chunk_id, position, [data]))

    async def find(self) -> tuple[list[StoredBackup], set[str], int]:
        """Return the complete backups (newest first), the nodes that answered, and how many later ones do not open."""
        listings = await self._listings()
        groups: dict[tuple[str, int], dict[Piece, list[ChunkStore]]] = defaultdict(lambda: defaultdict(list))
        for store, pieces in listings:
            for piece in pieces:
                groups[piece.name, piece.count][piece].append(store)
        found, unreadable = list["StoredBackup"](), 0
        for (name, count), holders in sorted(groups.items(), reverse=True):
            ordered = sorted(holders, key=lambda piece: piece.position)
            if [piece.position for piece in ordered] != list(range(count)):
                continue
            try:
                manifest = msgspec.json.decode(await self._read(ordered[0], holders[ordered[0]]), type=Manifest)
            except BackupUnreadable:
                unreadable += not found
            else:
                found.append(StoredBackup(name, manifest, {piece: holders[piece] for piece in ordered}))
        return found, {store.name for store, _ in listings}, unreadable

    async def read(self, backup: StoredBackup) -> AsyncIterator[bytes]:
        """Yield the backup's file. Raises: BackupUnreadable."""
        for piece, stores in backup.pieces.items():
            if piece.position:
                yield await self._read(piece, stores)

    async def delete(self, is_unwanted: Callable[[str], bool]) -> None:
        """Delete the backups with such a name from the nodes that answer."""
        for store, pieces in await self._listings():
            unwanted = [piece.chunk_id for piece in pieces if is_unwanted(piece.name)]
            try:
                for start in range(0, len(unwanted), PAGE):
                    await store.delete(unwanted[start : start + PAGE])
            except CloudError as error:
                log.warning("old backups stay on %s: %s", store.name, error)

    async def _listings(self) -> list[tuple[ChunkStore, list[Piece]]]:
        stores = [self._nodes.store(node) for node in (await self._nodes.view()).values() if node.is_online]
        listed = await asyncio.gather(*map(_pieces_on, stores))
        return [(store, pieces) for store, pieces in zip(stores, listed, strict=True) if pieces is not None]

    async def _read(self, piece: Piece, stores: Sequence[ChunkStore]) -> bytes:
        reason = "it is damaged, or was sealed with a master key that this gateway lacks"
        for store in stores:
            try:
                chunk = await store.get(piece.chunk_id)
            except CloudError as error:
                reason = str(error).rstrip(".")
                continue
            length = len(chunk.data) - TAG_BYTES
            for key in self._keys():
                try:
                    return b"".join(await sealed.decrypted(piece.seal(key), piece.position, chunk, length, CHUNK_BYTES))
                except ChunkCorrupt:
                    continue
        raise BackupUnreadable(reason=reason)


async def _pieces_on(store: ChunkStore) -> list[Piece] | None:
    """Return the pieces that a node lists, or None if it does not answer."""
    chunk_ids = [BEFORE_ALL]
    try:
        for _ in range(MAX_PAGES):
            chunk_ids += (page := await store.page(chunk_ids[-1], PAGE))
            if len(page) < PAGE:
                break
    except CloudError as error:
        log.warning("the backups on %s are unknown: %s", store.name, error)
        return None
    return [Piece.of(chunk_id) for chunk_id in chunk_ids if is_piece(chunk_id) and CHUNK_ID.match(chunk_id)]
