"""Add the chunks of parallel parts to their upload's running digest, in file order.

A chunk that overtakes earlier ones waits in memory for a short time, if there's memory to spare. Whatever the digest
doesn't cover is read back from the nodes when the upload finishes.
"""

from __future__ import annotations

import asyncio
from dataclasses import dataclass
from typing import TYPE_CHECKING
from weakref import WeakValueDictionary

from cloudgrpc.core.transfers.content import ContentDigest

if TYPE_CHECKING:
    from cloudgrpc.common.system.fair_semaphore import Share
    from cloudgrpc.core.transfers.checksums import Checksums
    from cloudgrpc.gateway.actions.transfers.budget import MemoryBudget
    from cloudgrpc.gateway.actions.transfers.upload_digests import UploadDigests

# For all uploads together. boto3 and the AWS CLI send ten parts of two chunks at a time.
MAX_EARLY_CHUNKS = 16
MAX_WAIT_S = 10.0


@dataclass(frozen=True)
class _EarlyChunk:
    chunk_id: str
    pieces: list[memoryview]
    memory: Share
    expiry: asyncio.TimerHandle


class PartDigests:
    def __init__(self, digests: UploadDigests, budget: MemoryBudget) -> None:
        self._digests = digests
        self._budget = budget
        # Keyed by upload ID and position.
        self._early: dict[tuple[str, int], _EarlyChunk] = {}
        self._locks: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()

    async def add(
        self,
        upload_id: str,
        position: int,
        chunk_id: str,
        pieces: list[memoryview],
        *,
        checksums: Checksums | None,
        may_wait: bool,
    ) -> None:
        """Add a chunk, and any that were waiting for it. `checksums` has new hashers, which the first chunk uses."""
        async with self._locks.setdefault(upload_id, asyncio.Lock()):
            # This chunk replaces any earlier attempt.
            self._take_early(upload_id, position)
            content = self._digests.resume_at(upload_id, position)
            if content is None:
                if may_wait:
                    self._keep_early(upload_id, position, chunk_id, pieces)
                return
            if position == 0:
                content = ContentDigest(checksums)
            await self._extend(upload_id, content, chunk_id, pieces)
            while early := self._take_early(upload_id, content.position):
                await self._extend(upload_id, content, early.chunk_id, early.pieces)

    async def _extend(self, upload_id: str, content: ContentDigest, chunk_id: str, pieces: list[memoryview]) -> None:
        await asyncio.to_thread(content.add, chunk_id, pieces)
        self._digests.save(upload_id, content)

    def _keep_early(self, upload_id: str, position: int, chunk_id: str, pieces: list[memoryview]) -> None:
        # A chunk that's further ahead would expire before its turn.
        is_near = 0 < position - self._digests.get_latest(upload_id).position <= 2 * MAX_EARLY_CHUNKS
        may_keep = is_near and len(self._early) < MAX_EARLY_CHUNKS
        if may_keep and (memory := self._budget.try_reserve_spare(sum(map(len, pieces)))):
            expiry = asyncio.get_running_loop().call_later(MAX_WAIT_S, self._take_early, upload_id, position)
            self._early[upload_id, position] = _EarlyChunk(chunk_id, pieces, memory, expiry)

    def _take_early(self, upload_id: str, position: int) -> _EarlyChunk | None:
        early = self._early.pop((upload_id, position), None)
        if early:
            early.expiry.cancel()
            early.memory.release()
        return early
