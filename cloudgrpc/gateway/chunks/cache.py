"""Cache encrypted chunks on the gateway's disk, to avoid fetching them from the nodes again.

Each priority has its own LRU list, and the lowest priority is evicted first. A single background thread writes the
files (write-behind).

The cache never counts as a replica. Its files aren't flushed or verified, so any of them may be lost or truncated at
any time. That's safe because decryption detects any corruption. The cache doesn't check permissions either, because a
reader only gets a chunk's key after their access has been checked.
"""

from __future__ import annotations

import asyncio
import logging
import os
import re
import shutil
from collections import Counter, OrderedDict
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from enum import IntEnum
from typing import TYPE_CHECKING, NamedTuple

from cloudgrpc.common.system.fair_semaphore import ACCOUNT
from cloudgrpc.core.transfers.chunking import CHUNK_BYTES

if TYPE_CHECKING:
    from pathlib import Path

    from cloudgrpc.common.chunks.base import ChunkData

log = logging.getLogger(__name__)

# A cache file's name consists of the chunk's ID and priority.
FILE_NAME = re.compile(r"(?P<chunk_id>[0-9a-f]{32})\.(?P<priority>[0-3])")

# Smaller chunks are counted as this size. That limits the number of chunks, and therefore the index's memory use.
MIN_COUNTED_BYTES = 32 << 10

# The fraction of the cache that each priority can keep, even when higher priorities need the space.
PROTECTED_SHARE = 0.2

# An account that uses more than this fraction of a priority's bytes evicts its own chunks instead of other accounts'.
MAX_ACCOUNT_SHARE = 0.5

# The maximum amount of data waiting in memory to be written. New chunks aren't cached while the backlog is full.
MAX_UNWRITTEN_BYTES = 32 << 20


class CachePriority(IntEnum):
    """How valuable a chunk is to keep in the cache. The lowest priority is evicted first."""

    CONTENT = 0
    VIDEO_START = 1
    PREVIEW = 2
    THUMBNAIL = 3


class _CacheEntry(NamedTuple):
    """A chunk's index entry. `account` is the account that used the chunk most recently."""

    counted_bytes: int
    account: str


class _FoundFile(NamedTuple):
    """A cache file left by an earlier process. Instances sort by modification time."""

    modified_s: float
    chunk_id: str
    priority: CachePriority
    counted_bytes: int


class ChunkCache:
    """A cache of up to `max_bytes`, in a folder that no other process writes to.

    It leaves `reserve_bytes` free on the disk.
    """

    def __init__(self, folder: Path, max_bytes: int, reserve_bytes: int) -> None:
        self._folder = folder
        self._max_bytes = max_bytes
        self._reserve_bytes = reserve_bytes
        # For each priority, the chunks keyed by ID, least recently used first.
        self._index = {priority: OrderedDict[str, _CacheEntry]() for priority in CachePriority}
        self._used_bytes = dict.fromkeys(CachePriority, 0)
        self._used_bytes_by_account = {priority: Counter[str]() for priority in CachePriority}
        self._unwritten: dict[str, bytes | memoryview] = {}
        self._unwritten_bytes = 0
        # A single thread does all writes and deletes, so that they happen in order.
        self._writer = ThreadPoolExecutor(1, "cache-writer")

    def chunk_ids(self) -> list[str]:
        return [chunk_id for chunks in self._index.values() for chunk_id in chunks]

    def get_priority(self, chunk_id: str) -> CachePriority | None:
        """Return a chunk's cache priority, or None if it isn't cached."""
        for priority, chunks in self._index.items():
            if chunk_id in chunks:
                return priority
        return None

    async def get(self, chunk_id: str) -> bytes | memoryview | None:
        """Return the unverified bytes of a chunk, or None if it is not cached."""
        priority = self.get_priority(chunk_id)
        if priority is None:
            return None

        # Re-adding the chunk marks it as most recently used and charges it to the current account.
        counted_bytes = self._remove_from_index(chunk_id, priority)
        self._add_to_index(chunk_id, priority, counted_bytes)

        if chunk_id in self._unwritten:
            return self._unwritten[chunk_id]
        path = self._path(chunk_id, priority)
        try:
            # Reading a small file directly is faster than handing it off to a thread.
            if counted_bytes == MIN_COUNTED_BYTES:
                return _read(path, counted_bytes)
            return await asyncio.to_thread(_read, path, counted_bytes)
        except OSError:
            # If the priority changed during the read, the chunk has a new file, which may be intact.
            if self.get_priority(chunk_id) is priority:
                self.discard(chunk_id)
            return None

    def put(self, chunk: ChunkData, priority: CachePriority) -> None:
        """Cache an encrypted chunk if it fits, or raise its priority. Return without waiting for the disk."""
        chunk_id = chunk.chunk_id
        counted_bytes = max(len(chunk.data), MIN_COUNTED_BYTES)
        current_priority = self.get_priority(chunk_id)
        if current_priority is not None and current_priority >= priority:
            return
        is_disk_behind = chunk_id in self._unwritten or self._unwritten_bytes + counted_bytes > MAX_UNWRITTEN_BYTES
        if is_disk_behind or counted_bytes > self._max_bytes:
            return

        # The file name includes the priority, so delete any file that the chunk had at a lower priority.
        self.discard(chunk_id)
        self._add_to_index(chunk_id, priority, counted_bytes)
        self._unwritten[chunk_id] = chunk.data
        self._unwritten_bytes += counted_bytes
        self.trim()

        # Trimming may have evicted the new chunk itself.
        if chunk_id in self._index[priority]:
            self._write_behind(chunk, priority, counted_bytes)
        else:
            self._forget_unwritten(chunk_id, counted_bytes)

    def discard(self, chunk_id: str) -> None:
        """Remove a chunk from the cache, if it is there."""
        priority = self.get_priority(chunk_id)
        if priority is not None:
            self._remove_from_index(chunk_id, priority)
            self._delete_file(chunk_id, priority)

    def trim(self) -> None:
        """Evict chunks until the cache is within its size limit and the disk's reserved space is free."""
        written_bytes = self._total_bytes() - self._unwritten_bytes
        allowed_by_disk_bytes = written_bytes + _read_free_bytes(self._folder) - self._reserve_bytes
        limit_bytes = max(0, min(self._max_bytes, allowed_by_disk_bytes))
        while self._total_bytes() > limit_bytes:
            self.discard(self._find_next_to_evict(limit_bytes))

    async def load(self) -> None:
        """Index the chunks left on disk by an earlier process, as older than everything already cached."""
        files = await asyncio.wrap_future(self._writer.submit(self._list_files_newest_first))
        for file in files:
            current_priority = self.get_priority(file.chunk_id)
            if current_priority is None:
                self._add_to_index(file.chunk_id, file.priority, file.counted_bytes)
                self._index[file.priority].move_to_end(file.chunk_id, last=False)
            elif current_priority is not file.priority:
                self._delete_file(file.chunk_id, file.priority)

    def _total_bytes(self) -> int:
        return sum(self._used_bytes.values())

    def _find_next_to_evict(self, limit_bytes: int) -> str:
        """Return the least recently used chunk of the lowest priority that exceeds its protected share.

        If the current account dominates that priority, choose one of its own chunks, so that one account can't flush
        the cache.
        """
        protected_bytes = limit_bytes * PROTECTED_SHARE
        priority = next(priority for priority in CachePriority if self._used_bytes[priority] > protected_bytes)
        chunks = self._index[priority]
        account = ACCOUNT.get()
        if self._used_bytes_by_account[priority][account] > self._used_bytes[priority] * MAX_ACCOUNT_SHARE:
            return next(chunk_id for chunk_id, indexed in chunks.items() if indexed.account == account)
        return next(iter(chunks))

    def _add_to_index(self, chunk_id: str, priority: CachePriority, counted_bytes: int) -> None:
        # The account is "" for a new preview that no one has viewed yet.
        account = ACCOUNT.get()
        self._index[priority][chunk_id] = _CacheEntry(counted_bytes, account)
        self._used_bytes[priority] += counted_bytes
        self._used_bytes_by_account[priority][account] += counted_bytes

    def _remove_from_index(self, chunk_id: str, priority: CachePriority) -> int:
        """Remove a chunk from the index, and return its counted size."""
        counted_bytes, account = self._index[priority].pop(chunk_id)
        self._used_bytes[priority] -= counted_bytes
        self._used_bytes_by_account[priority][account] -= counted_bytes
        return counted_bytes

    def _write_behind(self, chunk: ChunkData, priority: CachePriority, counted_bytes: int) -> None:
        """Write a chunk on the background thread. Until that finishes, `get` serves the chunk from memory."""

        def finish(writing: asyncio.Future[None]) -> None:
            self._forget_unwritten(chunk.chunk_id, counted_bytes)
            if error := writing.exception():
                log.debug("couldn't cache chunk %s: %s", chunk.chunk_id, error)
                self.discard(chunk.chunk_id)

        submitted = self._writer.submit(self._write_file, self._path(chunk.chunk_id, priority), chunk.data)
        asyncio.wrap_future(submitted).add_done_callback(finish)

    def _forget_unwritten(self, chunk_id: str, counted_bytes: int) -> None:
        del self._unwritten[chunk_id]
        self._unwritten_bytes -= counted_bytes

    def _path(self, chunk_id: str, priority: CachePriority) -> Path:
        return self._folder / f"{chunk_id}.{priority.value}"

    def _write_file(self, path: Path, data: bytes | memoryview) -> None:
        if not self._folder.is_dir():
            self._folder.mkdir(mode=0o700, parents=True)
        path.write_bytes(data)

    def _delete_file(self, chunk_id: str, priority: CachePriority) -> None:
        self._writer.submit(self._path(chunk_id, priority).unlink)

    def _list_files_newest_first(self) -> list[_FoundFile]:
        """List the chunk files in the cache folder, skipping unreadable files and unrecognised names."""
        cache_files = []
        with suppress(OSError), os.scandir(self._folder) as files:
            for file in files:
                match = FILE_NAME.fullmatch(file.name)
                if not match:
                    continue
                with suppress(OSError):
                    status = file.stat()
                    priority = CachePriority(int(match["priority"]))
                    counted_bytes = max(status.st_size, MIN_COUNTED_BYTES)
                    cache_files.append(_FoundFile(status.st_mtime, match["chunk_id"], priority, counted_bytes))
        return sorted(cache_files, reverse=True)


def _read(path: Path, counted_bytes: int) -> bytes:
    # Chunks are always smaller than twice `CHUNK_BYTES`. The limit avoids loading a huge stray file into memory.
    with path.open("rb") as file:
        return file.read(min(counted_bytes, 2 * CHUNK_BYTES))


def _read_free_bytes(folder: Path) -> int:
    """Return the free space on the disk that contains the folder, or will once the folder is created."""
    for path in (folder, *folder.parents):
        with suppress(OSError):
            return shutil.disk_usage(path).free
    return 0
