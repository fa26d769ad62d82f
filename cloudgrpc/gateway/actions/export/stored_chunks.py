"""Find and decrypt the chunks of a file in a backup, which the database may know nothing about."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.common.network.rpc import PIECE_BYTES
from cloudgrpc.errors import ChunkMissing, CloudError
from cloudgrpc.gateway.chunks import sealed_store

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from cloudgrpc.common.chunks.base import ChunkData
    from cloudgrpc.core.encryption.sealing import ContentCipher
    from cloudgrpc.gateway.actions.nodes.nodes import NodeRegistry
    from cloudgrpc.gateway.meta.export.snapshot import StoredExtent


@dataclass(frozen=True)
class ChunkRequest:
    extent: StoredExtent
    cipher: ContentCipher | None

    def decrypt(self, chunk: ChunkData) -> Sequence[memoryview]:
        """Return the plaintext of a stored chunk. Raises: ChunkCorrupt."""
        if self.cipher is None or not self.extent.is_sealed:
            return [memoryview(chunk.data)]
        return sealed_store.decrypt_chunk(self.cipher, self.extent.position, chunk, self.extent.length, PIECE_BYTES)


async def search_nodes[T](nodes: NodeRegistry, chunk_id: str, decode: Callable[[ChunkData], T]) -> T:
    """Decode the first intact copy on any online node. Raises: as `ChunkStore.get`."""
    failure: CloudError = ChunkMissing.with_message("Part of a file wasn't found on any online node.")
    for node in (await nodes.view()).values():
        try:
            if node.is_online:
                return await asyncio.to_thread(decode, await nodes.store(node).get(chunk_id))
        except ChunkMissing:
            continue
        except CloudError as error:
            failure = error
    raise failure
