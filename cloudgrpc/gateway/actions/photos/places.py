"""Find the place where a photo was taken, for the search index."""

from __future__ import annotations

import contextlib
from typing import TYPE_CHECKING

from cloudgrpc.core.search.places import pack_place
from cloudgrpc.core.transfers.chunking import CHUNK_BYTES, count_chunks
from cloudgrpc.gateway.decoder.messages import LocationRequest
from cloudgrpc.gateway.meta.files import checksums
from cloudgrpc.gateway.meta.photos import locations

if TYPE_CHECKING:
    from collections.abc import AsyncGenerator, Callable

    from cloudgrpc.gateway.decoder.messages import Location
    from cloudgrpc.gateway.decoder.process import Decoder
    from cloudgrpc.gateway.meta.db import Database

    # Yields the original's chunk at a position.
    ChunkReader = Callable[[int], AsyncGenerator[memoryview]]


async def read_place(
    database: Database, decoder: Decoder, version_id: str, size_bytes: int, read_chunk: ChunkReader
) -> bytes:
    """Return a photo's place, or b"" if it has none. The original is only read if its location isn't stored yet.

    Raises: any node, database or decoder error.
    """
    is_read, location = await database.quick_read(locations.read, version_id)
    if not is_read:
        cipher = (await database.quick_read(checksums.get_content, version_id)).seal
        location = await _read_location(decoder, size_bytes, read_chunk)
        await database.run(locations.store, version_id, locations.encrypt(cipher, location))
    return pack_place(await decoder.find_place(location)) if location else b""


async def _read_location(decoder: Decoder, size_bytes: int, read_chunk: ChunkReader) -> Location | None:
    # A chunk is the least that can be verified and decrypted. WebP, and some HEIC and PNG files, end with their tags.
    for position in sorted({0, count_chunks(size_bytes) - 1}):
        request = LocationRequest(min(CHUNK_BYTES, size_bytes - position * CHUNK_BYTES))
        async with contextlib.aclosing(read_chunk(position)) as content:
            result = await decoder.read_location(request, content)
        if result and result.is_final:
            return result.location
    return None
