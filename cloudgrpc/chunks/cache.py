"""Keep encrypted chunks on the gateway's disk, so that they need not come from the nodes again.

The cache is no chunk store, and never counts as a copy. Nothing is flushed or verified here: decrypting a chunk finds
every damage, and its key comes only with a checked access. So any file may be lost or cut short at any moment.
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
from typing import TYPE_CHECKING

from cloudgrpc.core.transfers.chunking import CHUNK_BYTES
from cloudgrpc.system.turns import ACCOUNT

if TYPE_CHECKING:
    from pathlib import Path

    from cloudgrpc.chunks.base import Chunk

log = logging.getLogger(__name__)

FILE_NAME = re.compile(r"([0-9a-f]{32})\.([0-3])")  # the chunk's ID and its priority
MIN_COUNTED_BYTES = 32 << 10  # for a shorter chunk, which bounds the index in memory
PROTECTED_SHARE = 0.2  # of the cache, that each priority keeps against higher ones
SHARE_OF_ONE = 0.5  # of a priority; an account that has more evicts its own chunks
UNWRITTEN_BYTES = 32 << 20  # wait for the disk at most; further chunks are not kept


class Priority(IntEnum):
    """The lowest is evicted first."""

    CONTENT = 0
    VIDEO_START = 1
    PREVIEW = 2
    THUMBNAIL = 3


class ChunkCache:
    """The cache in a `folder` that no other process writes. `reserve_bytes` stay free on its disk."""

    def __init__(self, folder: Path, max_bytes: int, reserve_bytes: int) -> None:
        self._folder = folder
        self._max_bytes = max_bytes
        self._reserve_bytes = reserve_bytes
        # The length of each chunk and the account that used it last, the least recently used first.
        self._counted = {priority: OrderedDict[str, tuple[int, str]]() for priority in Priority}
        self._used_by = {priority: Counter[str]() for priority in Priority}
        self._used = dict.fromkeys(Priority, 0)
        self._unwritten: dict[str, bytes | memoryview] = {}
        self._unwritten_bytes = 0
        self._writer = ThreadPoolExecutor(1, "cache-writer")  # one thread, so that writes and deletions keep order

    def chunk_ids(self) -> list[str]:
        return [chunk_id for counted in self._counted.values() for chunk_id in counted]

    def priority_of(self, chunk_id: str) -> Priority | None:
        """Return None if the chunk is not here."""
        return next((priority for priority, counted in self._counted.items() if chunk_id in counted), None)

    async def get(self, chunk_id: str) -> bytes | memoryview | None:
        """Return the unverified bytes of a chunk, or None."""
        if (priority := self.priority_of(chunk_id)) is None:
            return None
        length = self._remove(chunk_id, priority)
        self._add(chunk_id, priority, length)
        if chunk_id in self._unwritten:
            return self._unwritten[chunk_id]
        path = self._path(chunk_id, priority)
        try:
            return _read(path, length) if length == MIN_COUNTED_BYTES else await asyncio.to_thread(_read, path, length)
        except OSError:
            if self.priority_of(chunk_id) is priority:
                self.discard(chunk_id)
            return None

    def put(self, chunk: Chunk, priority: Priority) -> None:
        """Keep an encrypted chunk if it fits, or raise its priority. The caller does not wait for the disk."""
        chunk_id = chunk.chunk_id
        length = max(len(chunk.data), MIN_COUNTED_BYTES)
        known = self.priority_of(chunk_id)
        is_disk_behind = self._unwritten_bytes + length > UNWRITTEN_BYTES or chunk_id in self._unwritten
        if (known is not None and known >= priority) or is_disk_behind or length > self._max_bytes:
            return
        self.discard(chunk_id)
        self._add(chunk_id, priority, length)
        self._unwritten[chunk_id] = chunk.data
        self._unwritten_bytes += length
        self.trim()

        def done(writing: asyncio.Future[None] | None) -> None:
            del self._unwritten[chunk_id]
            self._unwritten_bytes -= length
            error = writing.exception() if writing else None
            if error:
                log.debug("chunk %s is not cached: %s", chunk_id, error)
                self.discard(chunk_id)

        if chunk_id in self._counted[priority]:
            path = self._path(chunk_id, priority)
            asyncio.wrap_future(self._writer.submit(self._write, path, chunk.data)).add_done_callback(done)
        else:
            done(None)

    def discard(self, chunk_id: str) -> None:
        if (priority := self.priority_of(chunk_id)) is not None:
            self._remove(chunk_id, priority)
            self._writer.submit(self._path(chunk_id, priority).unlink)

    def trim(self) -> None:
        """Evict chunks until the cache fits its size, and leaves the reserve of the disk free."""
        written_bytes = sum(self._used.values()) - self._unwritten_bytes
        limit = max(0, min(self._max_bytes, written_bytes + _free_bytes(self._folder) - self._reserve_bytes))
        account = ACCOUNT.get()
        while sum(self._used.values()) > limit:
            priority = next(one for one in Priority if self._used[one] > limit * PROTECTED_SHARE)
            is_dominant = self._used_by[priority][account] > self._used[priority] * SHARE_OF_ONE
            chunks = self._counted[priority].items()
            self.discard(next(chunk_id for chunk_id, (_, user) in chunks if user == account or not is_dominant))

    async def load(self) -> None:
        """Take over the chunks that an earlier process has left."""
        for _, chunk_id, priority, length in await asyncio.wrap_future(self._writer.submit(self._newest_first)):
            if (known := self.priority_of(chunk_id)) is None:
                self._add(chunk_id, priority, length)
                self._counted[priority].move_to_end(chunk_id, last=False)
            elif known is not priority:
                self._writer.submit(self._path(chunk_id, priority).unlink)

    def _add(self, chunk_id: str, priority: Priority, length: int) -> None:
        account = ACCOUNT.get()  # "" for new previews, at which nobody has looked yet
        self._counted[priority][chunk_id] = length, account
        self._used[priority] += length
        self._used_by[priority][account] += length

    def _remove(self, chunk_id: str, priority: Priority) -> int:
        length, account = self._counted[priority].pop(chunk_id)
        self._used[priority] -= length
        self._used_by[priority][account] -= length
        return length

    def _path(self, chunk_id: str, priority: Priority) -> Path:
        return self._folder / f"{chunk_id}.{priority.value}"

    def _write(self, path: Path, data: bytes | memoryview) -> None:
        if not self._folder.is_dir():
            self._folder.mkdir(mode=0o700, parents=True)
        path.write_bytes(data)

    def _newest_first(self) -> list[tuple[float, str, Priority, int]]:
        found = []
        with suppress(OSError), os.scandir(self._folder) as files:
            for file in files:
                if name := FILE_NAME.fullmatch(file.name):
                    with suppress(OSError):
                        facts = file.stat()
                        length = max(facts.st_size, MIN_COUNTED_BYTES)
                        found.append((facts.st_mtime, name[1], Priority(int(name[2])), length))
        return sorted(found, reverse=True)


def _read(path: Path, length: int) -> bytes:
    with path.open("rb") as file:
        return file.read(min(length, 2 * CHUNK_BYTES))


def _free_bytes(folder: Path) -> int:
    """Return the free space of the disk on which the folder is or will be."""
    for place in (folder, *folder.parents):
        with suppress(OSError):
            return shutil.disk_usage(place).free
    return 0
