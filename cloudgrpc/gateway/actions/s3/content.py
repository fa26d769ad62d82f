"""Supply the content of an object or part to the upload code, from a request's body or from another object."""

from __future__ import annotations

import asyncio
from collections import deque
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.core.s3.payload import ContentHashes
from cloudgrpc.core.transfers.chunking import CHUNK_BYTES
from cloudgrpc.errors import PeerSilent, UploadEnded, UploadSizeWrong
from cloudgrpc.gateway.actions.s3.background_hashing import BackgroundHasher
from cloudgrpc.gateway.actions.transfers.upload_receiver import EMPTY
from cloudgrpc.gateway.chunks.sealed_store import INLINE_BYTES
from cloudgrpc.gateway.meta.files import chunk_lists

if TYPE_CHECKING:
    from cloudgrpc.core.s3.payload import Payload
    from cloudgrpc.gateway.actions.transfers.downloads import Downloads
    from cloudgrpc.gateway.actions.transfers.upload_receiver import Read
    from cloudgrpc.gateway.meta.db import Database
    from cloudgrpc.gateway.meta.files.descriptions import File

EMPTY_BODY_TIMEOUT_S = 30.0


@dataclass(frozen=True)
class IncomingContent:
    """Content that's hashed as it's read. `read` only reports the end once the content has been verified."""

    size_bytes: int
    read: Read
    hashes: ContentHashes

    async def expect_end(self) -> None:
        """Verify content that should be empty. Raises: UploadSizeWrong, PeerSilent, and anything `read` raises."""
        try:
            data = await asyncio.wait_for(self.read(), EMPTY_BODY_TIMEOUT_S)
        except TimeoutError as error:
            raise PeerSilent(seconds=EMPTY_BODY_TIMEOUT_S) from error
        if data:
            raise UploadSizeWrong(announced=0, received=len(data))


def from_body(read_body: Read, payload: Payload) -> IncomingContent:
    """Return the content of a request's body. Raises: see `Payload.get_size`."""
    pieces = deque[memoryview]()
    hasher = BackgroundHasher(payload.digest)

    async def read() -> memoryview:
        while not pieces:
            data = await read_body()
            if not data:
                await hasher.finish()
                payload.finish()
                return EMPTY
            # Verifying a frame's signature means computing its SHA-256.
            is_slow = payload.has_signed_frames and len(data) >= INLINE_BYTES
            decoded = await asyncio.to_thread(payload.decode, data) if is_slow else payload.decode(data)
            await hasher.add(decoded)
            pieces.extend(decoded)
        return pieces.popleft()

    return IncomingContent(payload.get_size(), read, payload.hashes)


def make_empty(algorithm: str) -> IncomingContent:
    async def read() -> memoryview:
        return EMPTY

    return IncomingContent(0, read, ContentHashes(algorithm))


def from_file(database: Database, downloads: Downloads, file: File, part: range, algorithm: str) -> IncomingContent:
    """Return a byte range of a file. Each chunk is only fetched once the upload has memory for it."""
    hashes = ContentHashes(algorithm)
    offset = part.start

    async def read() -> memoryview:
        nonlocal offset
        if offset == part.stop:
            return EMPTY
        position, skipped = divmod(offset, CHUNK_BYTES)
        chunks = await database.quick_read(chunk_lists.list_chunks, file.version_id, position - 1, 1, file.seal)
        if not chunks:
            raise UploadEnded
        data = memoryview(await downloads.read_chunk(file.name, chunks[0]))[skipped : skipped + part.stop - offset]
        offset += len(data)
        await asyncio.to_thread(hashes.add, data)
        return data

    return IncomingContent(len(part), read, hashes)
