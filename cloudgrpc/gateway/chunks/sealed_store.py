"""Compress and encrypt chunks for storage on nodes, and decrypt and decompress them when they're read.

A stored chunk is compressed if and only if it's shorter than its content. Whether it's compressed is authenticated by
the encryption.
"""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

from cloudgrpc.common.chunks.base import ChunkData
from cloudgrpc.core.encryption.sealing import TAG_BYTES, ZSTD
from cloudgrpc.core.transfers.compression import compress_if_worthwhile, decompress
from cloudgrpc.errors import ChunkCorrupt

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.core.encryption.sealing import ContentCipher

# Below this size, encrypting or hashing takes no longer than switching to another thread.
INLINE_BYTES = 64 << 10


def build_chunk(
    cipher: ContentCipher | None,
    chunk_id: str,
    position: int,
    parts: Sequence[bytes | memoryview],
    *,
    compress: bool = False,
) -> ChunkData:
    """Build a chunk that is ready to send, encrypting it with `cipher` if one is given.

    `parts` are the pieces of its content, in order. The encryption also authenticates its `position` in the file.

    An unencrypted chunk is never compressed, because only encryption can authenticate whether compression was used.
    """
    if cipher is None:
        return ChunkData.from_parts(chunk_id, parts)
    compressed = compress_if_worthwhile(parts) if compress else None
    parts = [compressed] if compressed else parts
    ciphertext = memoryview(bytearray(sum(map(len, parts)) + TAG_BYTES))
    # `close` encrypts into `ciphertext` and appends the authentication tag.
    cipher.close(chunk_id, position, parts, ciphertext, ZSTD if compressed else b"")
    return ChunkData.from_parts(chunk_id, [ciphertext])


def compute_saved_bytes(cipher: ContentCipher | None, chunk: ChunkData, length: int) -> int:
    """Return how many bytes `build_chunk` saved by compressing content of the given length."""
    return length + TAG_BYTES - len(chunk.data) if cipher else 0


def decrypt_chunk(
    cipher: ContentCipher, position: int, chunk: ChunkData, length: int, piece_bytes: int
) -> Sequence[memoryview]:
    """Decrypt and verify a chunk whose content is `length` bytes long, and return it in pieces of up to `piece_bytes`.

    If the chunk without its authentication tag is shorter than `length`, it was compressed and is decompressed too.

    Each returned piece is allocated separately, so a stalled client doesn't keep the whole chunk in memory.

    Raises: ChunkCorrupt.
    """
    stored_bytes = len(chunk.data) - TAG_BYTES
    if stored_bytes == length:
        pieces = [memoryview(bytearray(min(piece_bytes, length - start))) for start in range(0, length, piece_bytes)]
        # `open` decrypts into the buffers, and fails if the chunk was encrypted for another position in the file.
        cipher.open(chunk.chunk_id, position, chunk.data, *pieces)
        return pieces
    if 0 < stored_bytes < length:
        compressed = memoryview(bytearray(stored_bytes))
        cipher.open(chunk.chunk_id, position, chunk.data, compressed, codec=ZSTD)
        if content := decompress(compressed, length, piece_bytes):
            return content
    raise ChunkCorrupt(chunk_id=chunk.chunk_id)


async def decrypt_chunk_async(
    cipher: ContentCipher, position: int, chunk: ChunkData, length: int, piece_bytes: int
) -> Sequence[memoryview]:
    """Call `decrypt_chunk`, in a thread if the chunk is large. Decryption and decompression release the GIL."""
    if length < INLINE_BYTES:
        return decrypt_chunk(cipher, position, chunk, length, piece_bytes)
    return await asyncio.to_thread(decrypt_chunk, cipher, position, chunk, length, piece_bytes)
