"""Test that chunks are encrypted for the nodes and decrypt to the original bytes.

A chunk that can't be decrypted is reported as corrupt.
"""

from __future__ import annotations

import asyncio
import os
import tracemalloc

import pytest

from cloudgrpc.common.chunks.base import ChunkData, compute_checksum, require_checksum
from cloudgrpc.core.encryption.sealing import KEY_BYTES, TAG_BYTES, ContentCipher
from cloudgrpc.core.transfers.compression import MIN_BYTES, compress_if_worthwhile, decompress
from cloudgrpc.errors import ChunkCorrupt
from cloudgrpc.gateway.chunks.sealed_store import INLINE_BYTES, build_chunk, decrypt_chunk_async
from support.clients.file_transfers import compressible_content, content
from support.servers.chunk_stores import make_chunk

pytestmark = [pytest.mark.quick, pytest.mark.usefixtures("keyring")]

CHUNK_ID, OTHER_CHUNK_ID = (os.urandom(16).hex() for _ in range(2))
SEAL = ContentCipher(bytes(KEY_BYTES))
PIECE_BYTES = 1 << 20


def opened(chunk: ChunkData, position: int = 1, length: int | None = None) -> bytes:
    length = len(chunk.data) - TAG_BYTES if length is None else length
    return b"".join(asyncio.run(decrypt_chunk_async(SEAL, position, chunk, length, PIECE_BYTES)))


@pytest.mark.parametrize("size", [0, 1, INLINE_BYTES - 1, INLINE_BYTES, 4 << 20])
def test_encrypted_chunk_round_trips_and_hides_plaintext(size: int) -> None:
    data = os.urandom(size)
    sealed = build_chunk(SEAL, CHUNK_ID, 1, [data])
    assert opened(sealed) == data
    assert len(sealed.data) == size + TAG_BYTES
    assert size < 8 or data[:8] not in bytes(sealed.data)
    assert sealed.checksum == compute_checksum(sealed.data)


def test_chunk_with_wrong_id_or_position_is_corrupt() -> None:
    first, second = (build_chunk(SEAL, chunk_id, 1, [chunk_id.encode()]) for chunk_id in (CHUNK_ID, OTHER_CHUNK_ID))
    with pytest.raises(ChunkCorrupt):
        opened(make_chunk(bytes(second.data), CHUNK_ID))
    with pytest.raises(ChunkCorrupt):
        opened(first, position=2)


def test_valid_chunk_with_unexpected_checksum_is_corrupt() -> None:
    chunk = make_chunk(b"data", CHUNK_ID)
    assert require_checksum(chunk, compute_checksum(b"data")) is chunk
    with pytest.raises(ChunkCorrupt):
        require_checksum(chunk, compute_checksum(b"other data"))


@pytest.mark.parametrize("size", [MIN_BYTES, INLINE_BYTES + 1, PIECE_BYTES, 4 << 20])
def test_text_is_compressed_regardless_of_part_size(size: int) -> None:
    data = compressible_content(size)
    for step in (1000, PIECE_BYTES):
        sealed = build_chunk(
            SEAL, CHUNK_ID, 1, [data[start : start + step] for start in range(0, size, step)], compress=True
        )
        assert len(sealed.data) < 0.6 * size
        assert opened(sealed, length=size) == data


@pytest.mark.parametrize(
    "data",
    [compressible_content(MIN_BYTES - 1), content(19_000) + bytes(1000), bytes(20_000) + content(1 << 20)],
    ids=["shorter than a block", "a twentieth", "a photo"],
)
def test_compression_is_skipped_if_it_saves_under_ten_percent(data: bytes) -> None:
    assert len(build_chunk(SEAL, CHUNK_ID, 1, [data], compress=True).data) == len(data) + TAG_BYTES


def test_a_document_that_begins_with_a_photo_is_compressed() -> None:
    assert len(
        build_chunk(SEAL, CHUNK_ID, 1, [content(1 << 20), compressible_content(1 << 20)], compress=True).data
    ) < 1.7 * (1 << 20)


def test_unencrypted_chunk_is_not_compressed() -> None:
    assert build_chunk(None, CHUNK_ID, 1, [compressible_content(9000)], compress=True).data == compressible_content(
        9000
    )


def test_wrong_length_in_database_is_detected_as_corruption() -> None:
    data = compressible_content(9000)
    packed = build_chunk(SEAL, CHUNK_ID, 1, [data], compress=True)
    for length in (len(packed.data) - TAG_BYTES, len(data) - 1, len(data) + 1, 5):
        with pytest.raises(ChunkCorrupt):
            opened(packed, length=length)
    with pytest.raises(ChunkCorrupt):  # a file that is itself a zstd frame
        opened(build_chunk(SEAL, CHUNK_ID, 1, [compress_if_worthwhile([data])]), length=len(data))


def test_decompression_stops_at_expected_length_and_rejects_bad_frames() -> None:
    bomb, frame = compress_if_worthwhile([bytes(64 << 20)]), compress_if_worthwhile([compressible_content(9000)])
    tracemalloc.start()
    try:
        assert decompress(bomb, 9000, PIECE_BYTES) is None
        assert tracemalloc.get_traced_memory()[1] < 8 << 20
    finally:
        tracemalloc.stop()
    for wrong in (frame[:-1], frame + frame, frame + b"x", b"nonsense"):
        assert decompress(wrong, 9000, PIECE_BYTES) is None
