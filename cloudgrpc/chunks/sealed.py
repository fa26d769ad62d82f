"""Compress and encrypt chunks on their way to the nodes, and undo both on the way back.

A chunk is compressed exactly if it is shorter than its content. The encryption authenticates that.
"""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

from cloudgrpc.chunks.base import Chunk
from cloudgrpc.core.encryption.sealing import TAG_BYTES, ZSTD
from cloudgrpc.core.transfers.compression import compressed, decompressed
from cloudgrpc.errors import ChunkCorrupt

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.core.encryption.sealing import Seal

# Below this size, encrypting or hashing takes no longer than the switch to another thread.
INLINE_BYTES = 64 << 10


def build_chunk(
    seal: Seal | None, chunk_id: str, position: int, parts: Sequence[bytes | memoryview], *, compress: bool = False
) -> Chunk:
    """Return the chunk, ready to send. Without a seal it is not compressed, as nothing would authenticate that."""
    if seal is None:
        return Chunk.of_parts(chunk_id, parts)
    frame = compressed(parts) if compress else None
    parts = [frame] if frame else parts
    sealed = memoryview(bytearray(sum(map(len, parts)) + TAG_BYTES))
    seal.close(chunk_id, position, parts, sealed, ZSTD if frame else b"")
    return Chunk.of_parts(chunk_id, [sealed])


def saved_bytes(seal: Seal | None, chunk: Chunk, length: int) -> int:
    """Return by how much `build_chunk` has shortened a content of this length."""
    return length + TAG_BYTES - len(chunk.data) if seal else 0


def opened(seal: Seal, position: int, chunk: Chunk, length: int, piece_bytes: int) -> Sequence[memoryview]:
    """Return the verified content of a chunk, which has `length` bytes. Raises: ChunkCorrupt.

    Each piece has its own memory, so that a stalled client does not hold the whole chunk.
    """
    stored = len(chunk.data) - TAG_BYTES
    if stored == length:
        pieces = [memoryview(bytearray(min(piece_bytes, length - start))) for start in range(0, length, piece_bytes)]
        seal.open(chunk.chunk_id, position, chunk.data, *pieces)
        return pieces
    if 0 < stored < length:
        frame = memoryview(bytearray(stored))
        seal.open(chunk.chunk_id, position, chunk.data, frame, codec=ZSTD)
        if content := decompressed(frame, length, piece_bytes):
            return content
    raise ChunkCorrupt(chunk_id=chunk.chunk_id)


async def decrypted(seal: Seal, position: int, chunk: Chunk, length: int, piece_bytes: int) -> Sequence[memoryview]:
    """Do as `opened`, in a thread if the chunk is long. Decrypting and decompressing release Python's global lock."""
    if length < INLINE_BYTES:
        return opened(seal, position, chunk, length, piece_bytes)
    return await asyncio.to_thread(opened, seal, position, chunk, length, piece_bytes)
