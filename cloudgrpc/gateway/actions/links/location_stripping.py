"""Strip the location from pictures and videos as they are downloaded. The stripped copies aren't stored."""

from __future__ import annotations

import asyncio
from collections import OrderedDict
from contextlib import suppress
from dataclasses import replace
from typing import TYPE_CHECKING

from cloudgrpc.core.photos import location_stripping
from cloudgrpc.core.photos.location_checks import LocationNotRemovable
from cloudgrpc.core.transfers.chunking import CHUNK_BYTES
from cloudgrpc.errors import Missing, PositionStays
from cloudgrpc.gateway.actions.transfers.downloads import Downloads
from cloudgrpc.gateway.chunks.cache import CachePriority
from cloudgrpc.gateway.meta.files import chunk_lists

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from cloudgrpc.core.photos.location_stripping import LocationStrippingPlan
    from cloudgrpc.gateway.actions.transfers.downloads import OpenDownload, Write
    from cloudgrpc.gateway.actions.transfers.fetches import ChunkFetches
    from cloudgrpc.gateway.actions.transfers.upload_receiver import TransferContext
    from cloudgrpc.gateway.meta.files.descriptions import File
    from cloudgrpc.gateway.meta.files.tree import Principal

# The number of versions whose results are cached, because a player requests many ranges of the same video.
CACHE_SIZE = 256

# Limited because each file being examined keeps up to two chunks in memory outside the memory budget.
MAX_CONCURRENT_SCANS = 3

# The maximum number of chunks to read while searching one file for its location.
MAX_FETCHES = 64


class LocationStrippedDownloads(Downloads):
    """Downloads that pass every byte through `core.photos.location_stripping`. A stripped copy may be shorter, and has
    no digest.
    """

    def __init__(self, context: TransferContext, fetches: ChunkFetches) -> None:
        super().__init__(context, fetches)
        # Keyed by version ID. The value is None if the version's location can't be stripped.
        self._known: OrderedDict[str, LocationStrippingPlan | None] = OrderedDict()
        self._turns = asyncio.Semaphore(MAX_CONCURRENT_SCANS)

    async def open(
        self, principal: Principal, file_id: str, version: int = 0, offset: int = 0, length: int | None = None
    ) -> OpenDownload:
        """Open the stripped copy of a file. Raises: PositionStays, and see `Downloads.open`."""
        opened = await super().open(principal, file_id, version, offset, length)
        size_bytes = (await self._get_edits(opened.file)).size_bytes
        copy = replace(opened.file, size_bytes=size_bytes, digest="")
        return replace(opened, file=copy, length=max(0, min(opened.length, size_bytes - offset)))

    async def send(self, opened: OpenDownload, write: Write, delivered_bytes: Callable[[], int] = lambda: 0) -> None:
        plan = await self._get_edits(opened.file)
        offset = opened.offset

        async def write_stripped(piece: memoryview) -> None:
            nonlocal offset
            offset += len(piece)
            await write(memoryview(plan.apply(offset - len(piece), piece)))

        await super().send(opened, write_stripped, delivered_bytes)

    async def read_small(self, opened: OpenDownload) -> None:  # noqa: ARG002 - every file takes the way through `send`
        return None

    async def read_batch(self, principal: Principal, file_ids: Sequence[str]) -> list[tuple[File, bytes]]:
        """Return stripped copies, also skipping files that can't be stripped. `open` reports the error for those."""
        copies = []
        for file, content in await super().read_batch(principal, file_ids):
            with suppress(LocationNotRemovable):
                copy = await _strip_location(file.name, file.mime_type, content)
                copies.append((replace(file, size_bytes=len(copy), digest=""), copy))
        return copies

    async def _get_edits(self, file: File) -> LocationStrippingPlan:
        """Return the edits that strip a file's location, from the cache if possible. Raises: PositionStays."""
        if file.version_id not in self._known:
            async with self._turns:
                # Another request may have examined the same file while this one was waiting.
                if file.version_id not in self._known:
                    self._known[file.version_id] = await self._find_edits(file)
        self._known.move_to_end(file.version_id)
        plan = self._known[file.version_id]
        if len(self._known) > CACHE_SIZE:
            self._known.popitem(last=False)
        if plan is None:
            raise PositionStays(name=file.name)
        return plan

    async def _find_edits(self, file: File) -> LocationStrippingPlan | None:
        """Find the edits that strip a file's location, or return None if it can't be stripped.

        Only the chunks that the parser asks for are fetched, up to `MAX_FETCHES`, and the last two are kept in memory.
        """
        cached_chunks = dict[int, bytes]()
        fetches = 0

        async def read_chunk(number: int) -> bytes:
            nonlocal fetches
            if number not in cached_chunks:
                fetches += 1
                if fetches > MAX_FETCHES:
                    raise LocationNotRemovable
                chunks = await self._db.read(chunk_lists.list_chunks, file.version_id, number - 1, 1, file.seal)
                if not chunks:
                    raise Missing(what=file.name)
                if len(cached_chunks) > 1:
                    del cached_chunks[next(iter(cached_chunks))]
                cached_chunks[number] = await self.read_chunk(file.name, chunks[0], CachePriority.CONTENT)
            return cached_chunks[number]

        async def read(offset: int, length: int) -> bytes:
            # Yield to the event loop, so that thousands of reads within one chunk don't block other requests.
            await asyncio.sleep(0)
            data = b""
            end = min(offset + length, file.size_bytes)
            while offset + len(data) < end:
                number, start = divmod(offset + len(data), CHUNK_BYTES)
                data += (await read_chunk(number))[start : start + end - offset - len(data)]
            return data

        try:
            return await location_stripping.plan_stripping(file.name, file.mime_type, file.size_bytes, read)
        except LocationNotRemovable:
            return None


async def strip_jpeg_location(picture: bytes) -> bytes:
    """Strip the location from a thumbnail, since one supplied by a client may contain it. Raises: Missing."""
    try:
        return await _strip_location("", "image/jpeg", picture)
    except LocationNotRemovable as error:
        raise Missing(what="The thumbnail") from error


async def _strip_location(name: str, mime_type: str, content: bytes) -> bytes:
    async def read(offset: int, length: int) -> bytes:
        # As in `_find_edits`, yield so that many reads don't block other requests.
        await asyncio.sleep(0)
        return content[offset : offset + length]

    plan = await location_stripping.plan_stripping(name, mime_type, len(content), read)
    return bytes(plan.apply(0, content[: plan.size_bytes]))
