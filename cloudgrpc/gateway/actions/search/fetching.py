"""Fetch a file or a photo's preview for the search index, from the server's own disks where possible."""

from __future__ import annotations

import contextlib
from dataclasses import replace
from typing import TYPE_CHECKING

from cloudgrpc.core.photos.media import POSITIONS
from cloudgrpc.core.transfers.chunking import count_chunks
from cloudgrpc.gateway.actions.transfers.downloads import FileChunks
from cloudgrpc.gateway.actions.transfers.readability import check_positions
from cloudgrpc.gateway.meta.files import chunk_lists

if TYPE_CHECKING:
    from collections.abc import AsyncGenerator

    from cloudgrpc.gateway.actions.replication.chunk_copier import Throttle
    from cloudgrpc.gateway.actions.transfers.downloads import Downloads
    from cloudgrpc.gateway.actions.transfers.upload_receiver import TransferContext
    from cloudgrpc.gateway.meta.files.chunk_lists import VersionChunk
    from cloudgrpc.gateway.meta.search.indexing_jobs import ClaimedIndexingJob


class IndexFetcher:
    """Each method covers the chunk at `position`, or by default a whole document or a photo's preview."""

    def __init__(self, context: TransferContext, downloads: Downloads, throttle: Throttle) -> None:
        self._context = context
        self._downloads = downloads
        self._throttle = throttle
        self._unthrottled_bytes = 0

    async def check(self, claimed: ClaimedIndexingJob, position: int | None = None) -> None:
        """Check that the nodes that may be used are online. Raises: CopiesUnreachable, DataLost."""
        file = claimed.file
        node_ids = None if file.may_download else claimed.local_ids
        await check_positions(self._context, file.name, file.version_id, _get_positions(claimed, position), node_ids)

    async def stream(self, claimed: ClaimedIndexingJob, position: int | None = None) -> AsyncGenerator[memoryview]:
        file = claimed.file

        def list_chunks(after: int, limit: int) -> list[VersionChunk]:
            chunks = chunk_lists.list_chunks(file.version_id, after, limit)
            return [_prefer_nodes(chunk, claimed.local_ids) for chunk in chunks]

        positions = _get_positions(claimed, position)
        chunks = FileChunks(file.name, positions.stop, list_chunks, priority=lambda _: None)
        async with contextlib.aclosing(self._downloads.read(chunks, positions.start)) as read:
            async for _, pieces in read:
                for piece in pieces:
                    self._unthrottled_bytes += len(piece)
                    yield piece

    async def read(self, claimed: ClaimedIndexingJob) -> bytearray:
        content = bytearray()
        async with contextlib.aclosing(self.stream(claimed)) as pieces:
            async for piece in pieces:
                content += piece
        return content

    async def rest(self) -> None:
        """Wait between files, for as long as the rate limit requires for what has been fetched."""
        size_bytes, self._unthrottled_bytes = self._unthrottled_bytes, 0
        await self._throttle.acquire(size_bytes)


def _get_positions(claimed: ClaimedIndexingJob, position: int | None) -> range:
    if position is None and not claimed.file.is_photo:
        return range(count_chunks(claimed.file.size_bytes))
    first = POSITIONS["preview"] if position is None else position
    return range(first, first + 1)


def _prefer_nodes(chunk: VersionChunk, node_ids: frozenset[str]) -> VersionChunk:
    """Keep only the copies on these nodes, if there are any. A download tries the others if these turn out to fail."""
    preferred = tuple(replica for replica in chunk.holders if replica.is_good and replica.node_id in node_ids)
    return replace(chunk, holders=preferred) if preferred else chunk
