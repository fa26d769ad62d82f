"""Read file contents back from the nodes, to verify digests and compute missing checksums in one pass.

The gateway doesn't see the bytes of a direct upload, so its digest is only the sender's claim until the content has
been read.

A read happens when a WebDAV client requests a file's checksums. It also runs in the background for claimed digests that
someone other than the sender may need. See `meta.files.digests`.
"""

from __future__ import annotations

import asyncio
import contextlib
import functools
import logging
from dataclasses import dataclass, field
from typing import TYPE_CHECKING
from weakref import WeakValueDictionary

from cloudgrpc.common.system import clock
from cloudgrpc.common.system.shielding import run_shielded
from cloudgrpc.core.transfers.checksums import MAX_EAGER_BYTES, Checksums, is_complete, make_placeholder_checksums
from cloudgrpc.core.transfers.chunking import CHUNK_BYTES, count_chunks
from cloudgrpc.core.transfers.content import ContentDigest
from cloudgrpc.errors import CloudError, DataLost, Missing
from cloudgrpc.gateway.actions.transfers.downloads import FileChunks
from cloudgrpc.gateway.actions.transfers.readability import check_readable
from cloudgrpc.gateway.chunks.sealed_store import INLINE_BYTES
from cloudgrpc.gateway.meta.files import checksums, chunk_lists, healing

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.gateway.actions.jobs import Jobs
    from cloudgrpc.gateway.actions.replication.chunk_copier import Throttle
    from cloudgrpc.gateway.actions.transfers.downloads import Downloads
    from cloudgrpc.gateway.actions.transfers.upload_receiver import TransferContext

log = logging.getLogger(__name__)

# The maximum number of versions read concurrently for one account.
MAX_READS_PER_ACCOUNT = 4

# The number of chunks between pauses in background work. No budget memory is held during a pause.
CHUNKS_PER_STEP = 8

# How long background work runs before checking for newer uploads.
RUN_DURATION_S = 30.0

# The maximum fraction of time spent searching for digests to verify. The search has to skip the many unverified digests
# that only their uploader needs.
MAX_SEARCH_FRACTION = 0.01


@dataclass
class _ContentRead:
    """A read in progress. It continues if the client disconnects, so the result is ready for the next request."""

    is_awaited: bool
    task: asyncio.Task[str | None] = field(init=False)


class ContentChecksums:
    """Computes and verifies checksums. `throttle` limits the rate of reads that no client is waiting for."""

    def __init__(self, context: TransferContext, downloads: Downloads, jobs: Jobs, throttle: Throttle) -> None:
        self._context = context
        self._db = context.db
        self._jobs = jobs
        self._downloads = downloads
        self._throttle = throttle
        # Keyed by version ID.
        self._reads: dict[str, _ContentRead] = {}
        self._per_account: WeakValueDictionary[str, asyncio.Semaphore] = WeakValueDictionary()
        self._look_at = 0.0

    async def get_or_compute(self, account_id: str, version_ids: Sequence[str]) -> dict[str, str]:
        """Return the checksums of these versions, however long it takes, for an account that may read them.

        A version that was lost before they were computed gets "". One that's only unreachable gets placeholders.
        """
        results = await self._db.read(checksums.get_complete, version_ids)
        missing = [version_id for version_id in version_ids if version_id not in results]
        semaphore = self._per_account.setdefault(account_id, asyncio.Semaphore(MAX_READS_PER_ACCOUNT))
        tasks = {}
        for version_id in missing:
            await semaphore.acquire()
            tasks[version_id] = self._start_or_join_read(version_id, is_awaited=True)
            tasks[version_id].add_done_callback(lambda _: semaphore.release())
        for version_id, task in tasks.items():
            computed = await run_shielded(task)
            results[version_id] = make_placeholder_checksums(version_id) if computed is None else computed
        return results

    async def verify_claims(self) -> None:
        """Verify claimed digests for about ROUND_S."""
        started_at = clock.monotonic()
        if started_at < self._look_at:
            return
        claims = await self._db.read(checksums.list_claims_to_verify)
        self._look_at = started_at + min(RUN_DURATION_S, (clock.monotonic() - started_at) / MAX_SEARCH_FRACTION)
        for version_id in claims:
            if clock.monotonic() > started_at + RUN_DURATION_S:
                return
            await run_shielded(self._start_or_join_read(version_id, is_awaited=False))

    async def close(self) -> None:
        tasks = [read.task for read in self._reads.values()]
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)

    def _start_or_join_read(self, version_id: str, *, is_awaited: bool) -> asyncio.Task[str | None]:
        """Start reading a version, or join a read in progress.

        The task's result is "" if the content is lost, and None if the read fails for another reason.
        """
        read = self._reads.get(version_id)
        if read is None:
            read = _ContentRead(is_awaited)
            self._reads[version_id] = read
            read.task = asyncio.create_task(self._try_compute(version_id, read))
        read.is_awaited |= is_awaited
        return read.task

    async def _try_compute(self, version_id: str, read: _ContentRead) -> str | None:
        try:
            # Another request or gateway may have computed the checksums in the meantime.
            done = await self._db.read(checksums.get_complete, [version_id])
            if version_id in done:
                return done[version_id]
            if read.is_awaited:
                return await self._compute(version_id, read)
            computed = await self._compute_as_job(version_id, read)
            # A client that has joined in the meantime needs the MD5 too, and can't wait for a delayed job.
            if read.is_awaited and not is_complete(computed or ""):
                computed = await self._compute(version_id, read)
        except CloudError as error:
            if not isinstance(error, Missing):
                log.warning("couldn't compute checksums for version %s: %s", version_id, error.code)
            return "" if isinstance(error, DataLost) else None
        else:
            return computed
        finally:
            # A done callback would run later, and let a client join a read that has finished without the MD5.
            del self._reads[version_id]

    async def _compute_as_job(self, version_id: str, read: _ContentRead) -> str | None:
        """Run `_compute` as a job, so that the job queue delays the next attempt if this one fails."""
        stored = await self._db.read(checksums.get_content, version_id)
        attempt = await self._db.run(checksums.start_verification, version_id)
        if attempt is None:
            return None
        check = functools.partial(check_readable, self._context, stored.name, version_id, length=stored.size_bytes)
        async with self._jobs.running(attempt, check=check):
            return await self._compute(version_id, read)

    async def _compute(self, version_id: str, read: _ContentRead) -> str:
        """Read a version's content from the nodes, record its digest and checksums, and return the checksums.

        The rate limit only applies while no client is waiting for the result. A client can join between steps.
        """
        stored = await self._db.read(checksums.get_content, version_id)
        page = functools.partial(chunk_lists.list_chunks, version_id, cipher=stored.seal)
        count = count_chunks(stored.size_bytes)
        defer_md5 = not read.is_awaited and stored.size_bytes > MAX_EAGER_BYTES
        content = ContentDigest(Checksums(defer_md5=defer_md5))
        while content.position < count:
            end = min(count, content.position + CHUNKS_PER_STEP)
            if not read.is_awaited:
                await self._throttle.acquire((end - content.position) * CHUNK_BYTES)
            async with contextlib.aclosing(
                self._downloads.read(FileChunks(stored.name, end, page), content.position)
            ) as step:
                async for piece, chunk in step:
                    add = functools.partial(content.add, piece.chunk_id, chunk)
                    if piece.length < INLINE_BYTES:
                        add()
                    else:
                        await asyncio.to_thread(add)
        await self._db.run(healing.store_computed_and_heal, version_id, content.digest, content.checksums)
        return content.checksums
