"""Encrypt chunks on their way to the nodes, and decrypt them on the way back."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

from cloudgrpc.chunks.base import Chunk
from cloudgrpc.core.encryption.sealing import TAG_BYTES

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.core.encryption.sealing import Seal

INLINE_BYTES = 64 << 10  # below this, encrypting or hashing takes no longer than the switch to another thread


def closed(seal: Seal, chunk_id: str, position: int, parts: Sequence[bytes | memoryview]) -> Chunk:
    """Return the encrypted chunk, ready to send."""
    sealed = memoryview(bytearray(sum(map(len, parts)) + TAG_BYTES))
    seal.close(chunk_id, position, parts, sealed)
    return Chunk.of_parts(chunk_id, [sealed])


async def decrypted(seal: Seal, position: int, chunk: Chunk, piece_bytes: int) -> Sequence[memoryview]:
    """Decrypt and verify a chunk. Raises: ChunkCorrupt.

    Each piece has its own memory, so that a stalled client does not hold the whole chunk.
    """

    def work() -> Sequence[memoryview]:
        length = len(chunk.data) - TAG_BYTES
        pieces = [memoryview(bytearray(min(piece_bytes, length - start))) for start in range(0, length, piece_bytes)]
        seal.open(chunk.chunk_id, position, chunk.data, *pieces)
        return pieces

    # Decrypting many bytes releases Python's global lock, so that other threads run meanwhile.
    return work() if len(chunk.data) < INLINE_BYTES else await asyncio.to_thread(work)
