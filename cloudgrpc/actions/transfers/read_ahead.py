"""Prefetch small chunks in batches for clients that copy a folder one file at a time, as WebDAV clients do.

The call to a node costs more than the rest of such a request. Only chunks are kept, exactly as nodes store them, and
chunks never change. Each request still looks up its own file, permissions and key.
"""

from __future__ import annotations

import asyncio
from contextlib import suppress
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from cloudgrpc.actions.transfers.small_downloads import decrypt_content
from cloudgrpc.meta.transfers import small_downloads
from cloudgrpc.network.rpc import BATCH_BYTES, BATCH_FILES

if TYPE_CHECKING:
    from cloudgrpc.actions.transfers.small_downloads import SmallDownloads
    from cloudgrpc.meta.db import Database
    from cloudgrpc.meta.files.chunk_lists import VersionChunk
    from cloudgrpc.meta.files.descriptions import File

MAX_FILE_BYTES = BATCH_BYTES // BATCH_FILES

# Together, these two limits keep prefetched chunks to at most 40 MiB.
MAX_FOLDERS = 16
MAX_CHUNKS_PER_FOLDER = BATCH_FILES + 16
TTL_S = 2.0

# Kept short, because an unresponsive node must not delay files that are stored on other nodes.
PREFETCH_TIMEOUT_S = 0.3

# Each small file that a client reads allows this many more chunks to be prefetched from its folder. This limits waste
# when the client reads the files in a different order from the prefetch.
CREDIT_PER_READ = 3

MIN_CREDIT = 4 * CREDIT_PER_READ


@dataclass
class _ReadAheadFolder:
    credit: int = 0
    # Keyed by chunk ID, oldest first.
    chunks: dict[str, bytes] = field(default_factory=dict)
    prefetch_lock: asyncio.Lock = field(default_factory=asyncio.Lock)


class ReadAhead:
    def __init__(self, database: Database, downloader: SmallDownloads) -> None:
        self._db = database
        self._small_downloads = downloader
        self._folders: dict[str, _ReadAheadFolder] = {}

    async def content(self, file: File, record: VersionChunk) -> bytes | None:
        """Return a small file's verified content from prefetched chunks, or None if the caller must fetch it.

        `record` is its first chunk. Each read earns the folder credit: the number of chunks that it may prefetch. So
        prefetching only starts once a client has read several files from the same folder.
        """
        if file.size_bytes > MAX_FILE_BYTES or not file.parent_id:
            return None
        folder = self._get_or_track_folder(file.parent_id)
        folder.credit = min(folder.credit + CREDIT_PER_READ, BATCH_FILES)
        if record.chunk_id not in folder.chunks:
            # Give up quickly, so that an unresponsive node doesn't delay files stored on other nodes.
            with suppress(TimeoutError):
                async with asyncio.timeout(PREFETCH_TIMEOUT_S), folder.prefetch_lock:
                    # Another request may have fetched the chunk while we waited for the lock.
                    if record.chunk_id not in folder.chunks and folder.credit >= MIN_CREDIT:
                        await self._prefetch_from(file, folder)
        return decrypt_content(record, folder.chunks.pop(record.chunk_id, None))

    def _get_or_track_folder(self, folder_id: str) -> _ReadAheadFolder:
        """Return a folder's prefetch state. To limit memory, states expire and the oldest is evicted when necessary."""
        if folder_id not in self._folders:
            if len(self._folders) == MAX_FOLDERS:
                del self._folders[next(iter(self._folders))]
            self._folders[folder_id] = _ReadAheadFolder()
            asyncio.get_running_loop().call_later(TTL_S, self._folders.pop, folder_id, None)
        return self._folders[folder_id]

    async def _prefetch_from(self, file: File, folder: _ReadAheadFolder) -> None:
        """Fetch `file` and the small files after it in one batch, dropping the oldest prefetched chunks if necessary.

        This uses up `folder.credit`, the number of chunks that earlier reads have allowed it to prefetch.
        """
        count = folder.credit
        folder.credit = 0
        records = await self._db.quick_read(small_downloads.find_first_chunks_from, file, count)
        requested = [
            record for record in records if record.length <= MAX_FILE_BYTES and record.chunk_id not in folder.chunks
        ]
        fetched = await self._small_downloads.fetch(requested)
        folder.chunks = dict([*folder.chunks.items(), *fetched.items()][-MAX_CHUNKS_PER_FOLDER:])
