"""A chunk store that keeps its chunks in a dictionary."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.common.chunks.base import ChunkData, check_chunk, check_id, check_page_token, compute_checksum
from cloudgrpc.errors import ChunkCorrupt, ChunkMissing, ChunkRefused

if TYPE_CHECKING:
    from collections.abc import Sequence


class MemoryStore:
    """An in-memory chunk store.

    It behaves as `ChunkStore` specifies, except that its chunks are lost when the process exits.
    """

    def __init__(self, name: str = "memory") -> None:
        self.name = name
        self.chunks: dict[str, ChunkData] = {}

    async def put(self, chunk: ChunkData) -> tuple[str, ...]:
        check_chunk(chunk)
        if compute_checksum(chunk.data) != chunk.checksum:
            raise ChunkRefused(chunk_id=chunk.chunk_id)
        self.chunks[chunk.chunk_id] = ChunkData(chunk.chunk_id, bytes(chunk.data), chunk.checksum)
        return (self.name,)

    async def get(self, chunk_id: str) -> ChunkData:
        chunk = self.chunks.get(check_id(chunk_id))
        if chunk is None:
            raise ChunkMissing(chunk_id=chunk_id)
        if compute_checksum(chunk.data) != chunk.checksum:
            raise ChunkCorrupt(chunk_id=chunk_id)
        return chunk

    async def delete(self, chunk_ids: Sequence[str]) -> list[str]:
        for chunk_id in [check_id(chunk_id) for chunk_id in chunk_ids]:
            self.chunks.pop(chunk_id, None)
        return []

    async def page(self, after: str, limit: int) -> list[str]:
        check_page_token(after)
        return sorted(chunk_id for chunk_id in self.chunks if chunk_id > after)[:limit]
