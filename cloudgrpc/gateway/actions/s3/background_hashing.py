"""Hash a request's body in a thread while more of it arrives, because MD5 is the slowest step of an S3 upload."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

from cloudgrpc.gateway.chunks.sealed_store import INLINE_BYTES

if TYPE_CHECKING:
    from collections.abc import Callable

# The upload pauses once this much is waiting to be hashed. These are the same bytes that the memory budget counts.
MAX_WAITING_BYTES = 1 << 20


class BackgroundHasher:
    """Passes pieces to `digest` in order. Those that arrive during one call are passed together in the next."""

    def __init__(self, digest: Callable[[list[memoryview]], None]) -> None:
        self._digest = digest
        self._waiting: list[memoryview] = []
        self._waiting_bytes = 0
        self._job: asyncio.Future[None] | None = None

    async def add(self, pieces: list[memoryview]) -> None:
        length = sum(map(len, pieces))
        if self._job is None and length < INLINE_BYTES:
            self._digest(pieces)
            return
        self._waiting += pieces
        self._waiting_bytes += length
        if self._job is None:
            self._start_next()
        elif self._waiting_bytes >= MAX_WAITING_BYTES:
            await asyncio.wait([self._job])

    async def finish(self) -> None:
        """Wait until every piece has been hashed."""
        while self._job:
            await asyncio.wait([self._job])

    def _start_next(self, *_: object) -> None:
        self._job = None
        if self._waiting:
            self._job = asyncio.get_running_loop().run_in_executor(None, self._digest, self._waiting)
            self._job.add_done_callback(self._start_next)
            self._waiting = []
            self._waiting_bytes = 0
