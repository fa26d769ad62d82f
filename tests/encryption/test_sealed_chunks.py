"""Chunks are encrypted for nodes and decrypted to the same bytes.

A chunk that cannot be decrypted is reported as damaged.
"""

from __future__ import annotations

import asyncio
import os

import pytest

from cloudgrpc.chunks.base import Chunk, checksum_of, expected
from cloudgrpc.chunks.sealed import INLINE_BYTES, closed, decrypted
from cloudgrpc.core.encryption.sealing import KEY_BYTES, TAG_BYTES, Seal
from cloudgrpc.errors import ChunkCorrupt
from support.servers.chunk_stores import chunk_of

pytestmark = [pytest.mark.quick, pytest.mark.usefixtures("keyring")]

ONE, OTHER = (os.urandom(16).hex() for _ in range(2))
SEAL = Seal(bytes(KEY_BYTES))
PIECE_BYTES = 1 << 20


def opened(chunk: Chunk, position: int = 1) -> bytes:
    return b"".join(piece for piece in asyncio.run(decrypted(SEAL, position, chunk, PIECE_BYTES)))


@pytest.mark.parametrize("size", [0, 1, INLINE_BYTES - 1, INLINE_BYTES, 4 << 20])
def test_what_is_sealed_opens_again_and_shows_nothing(size: int) -> None:
    data = os.urandom(size)
    sealed = closed(SEAL, ONE, 1, [data])
    assert opened(sealed) == data
    assert len(sealed.data) == size + TAG_BYTES
    assert size < 8 or data[:8] not in bytes(sealed.data)
    assert sealed.checksum == checksum_of(sealed.data)


def test_chunks_that_changed_places_are_corrupt() -> None:
    one, other = (closed(SEAL, chunk_id, 1, [chunk_id.encode()]) for chunk_id in (ONE, OTHER))
    with pytest.raises(ChunkCorrupt):
        opened(chunk_of(bytes(other.data), ONE))
    with pytest.raises(ChunkCorrupt):
        opened(one, position=2)


def test_other_bytes_are_corrupt_however_well_they_verify() -> None:
    chunk = chunk_of(b"data", ONE)
    assert expected(chunk, checksum_of(b"data")) is chunk
    with pytest.raises(ChunkCorrupt):
        expected(chunk, checksum_of(b"other data"))
