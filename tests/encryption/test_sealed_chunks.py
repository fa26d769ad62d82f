"""Test that chunks are encrypted for the nodes and decrypt to the original bytes.

A chunk that can't be decrypted is reported as corrupt.
"""

from __future__ import annotations

import asyncio
import os
import tracemalloc

import pytest

from cloudgrpc.chunks.base import Chunk, checksum_of, expected
from cloudgrpc.chunks.sealed import INLINE_BYTES, build_chunk, decrypted
from cloudgrpc.core.encryption.sealing import KEY_BYTES, TAG_BYTES, Seal
from cloudgrpc.core.transfers.compression import MIN_BYTES, compressed, decompressed
from cloudgrpc.errors import ChunkCorrupt
from support.clients.file_transfers import content, prose
from support.servers.chunk_stores import chunk_of

pytestmark = [pytest.mark.quick, pytest.mark.usefixtures("keyring")]

ONE, OTHER = (os.urandom(16).hex() for _ in range(2))
SEAL = Seal(bytes(KEY_BYTES))
PIECE_BYTES = 1 << 20


def opened(chunk: Chunk, position: int = 1, length: int | None = None) -> bytes:
    length = len(chunk.data) - TAG_BYTES if length is None else length
    return b"".join(asyncio.run(decrypted(SEAL, position, chunk, length, PIECE_BYTES)))


@pytest.mark.parametrize("size", [0, 1, INLINE_BYTES - 1, INLINE_BYTES, 4 << 20])
def test_what_is_sealed_opens_again_and_shows_nothing(size: int) -> None:
    data = os.urandom(size)
    sealed = build_chunk(SEAL, ONE, 1, [data])
    assert opened(sealed) == data
    assert len(sealed.data) == size + TAG_BYTES
    assert size < 8 or data[:8] not in bytes(sealed.data)
    assert sealed.checksum == checksum_of(sealed.data)


def test_chunks_that_changed_places_are_corrupt() -> None:
    one, other = (build_chunk(SEAL, chunk_id, 1, [chunk_id.encode()]) for chunk_id in (ONE, OTHER))
    with pytest.raises(ChunkCorrupt):
        opened(chunk_of(bytes(other.data), ONE))
    with pytest.raises(ChunkCorrupt):
        opened(one, position=2)


def test_other_bytes_are_corrupt_however_well_they_verify() -> None:
    chunk = chunk_of(b"data", ONE)
    assert expected(chunk, checksum_of(b"data")) is chunk
    with pytest.raises(ChunkCorrupt):
        expected(chunk, checksum_of(b"other data"))


@pytest.mark.parametrize("size", [MIN_BYTES, INLINE_BYTES + 1, PIECE_BYTES, 4 << 20])
def test_text_is_compressed_in_whatever_parts_it_arrives(size: int) -> None:
    data = prose(size)
    for step in (1000, PIECE_BYTES):
        sealed = build_chunk(
            SEAL, ONE, 1, [data[start : start + step] for start in range(0, size, step)], compress=True
        )
        assert len(sealed.data) < 0.6 * size
        assert opened(sealed, length=size) == data


@pytest.mark.parametrize(
    "data",
    [prose(MIN_BYTES - 1), content(19_000) + bytes(1000), bytes(20_000) + content(1 << 20)],
    ids=["shorter than a block", "a twentieth", "a photo"],
)
def test_what_saves_less_than_a_tenth_is_stored_as_it_is(data: bytes) -> None:
    assert len(build_chunk(SEAL, ONE, 1, [data], compress=True).data) == len(data) + TAG_BYTES


def test_a_document_that_begins_with_a_photo_is_compressed() -> None:
    assert len(build_chunk(SEAL, ONE, 1, [content(1 << 20), prose(1 << 20)], compress=True).data) < 1.7 * (1 << 20)


def test_a_chunk_without_encryption_is_not_compressed() -> None:
    assert build_chunk(None, ONE, 1, [prose(9000)], compress=True).data == prose(9000)


def test_no_wrong_length_in_the_database_changes_the_codec_or_the_content() -> None:
    data = prose(9000)
    packed = build_chunk(SEAL, ONE, 1, [data], compress=True)
    for length in (len(packed.data) - TAG_BYTES, len(data) - 1, len(data) + 1, 5):
        with pytest.raises(ChunkCorrupt):
            opened(packed, length=length)
    with pytest.raises(ChunkCorrupt):  # a file that is itself a zstd frame
        opened(build_chunk(SEAL, ONE, 1, [compressed([data])]), length=len(data))


def test_a_frame_is_unpacked_no_further_than_its_length() -> None:
    bomb, frame = compressed([bytes(64 << 20)]), compressed([prose(9000)])
    tracemalloc.start()
    try:
        assert decompressed(bomb, 9000, PIECE_BYTES) is None
        assert tracemalloc.get_traced_memory()[1] < 8 << 20
    finally:
        tracemalloc.stop()
    for wrong in (frame[:-1], frame + frame, frame + b"x", b"nonsense"):
        assert decompressed(wrong, 9000, PIECE_BYTES) is None
