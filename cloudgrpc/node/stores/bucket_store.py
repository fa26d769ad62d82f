"""A chunk store under a prefix in an object store.

    identity.json            see bucket_owner.py
    chunks/0/ ... chunks/f/  chunks in the disk.py format, grouped by the first digit of the ID
    quarantine/              damaged objects, kept for inspection
    probe                    written to test whether writes work

An outage raises NodeUnavailable, because ChunkMissing or DiskFailed would make the gateway count intact copies as bad.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import secrets
from typing import TYPE_CHECKING, TypeVar
from weakref import WeakValueDictionary

from cloudgrpc.common.chunks.base import (
    CHUNK_ID,
    LAST_ID,
    ChunkData,
    check_chunk,
    check_id,
    check_page_token,
    compute_checksum,
)
from cloudgrpc.core.nodes import problems
from cloudgrpc.errors import (
    ChunkCorrupt,
    ChunkMissing,
    ChunkRefused,
    CloudError,
    DiskFailed,
    DiskFull,
    InvalidField,
    NodeUnavailable,
    StoreForeign,
)
from cloudgrpc.node.stores.base import DiskUsage, FreeSpace
from cloudgrpc.node.stores.bucket import Bucket, BucketError
from cloudgrpc.node.stores.bucket_owner import BucketOwner
from cloudgrpc.node.stores.disk import FLAGS, HEADER, MAGIC, VERSION

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterator, Sequence

    from cloudgrpc.node.stores.folder import StoreIdentity

Answer = TypeVar("Answer")

log = logging.getLogger(__name__)

# The number of concurrent requests per batch. Each request to a cloud provider takes tens of milliseconds.
MAX_CONCURRENT_REQUESTS = 32

# The HTTP statuses for an object that has been archived, or that the server has lost.
UNREADABLE_STATUSES = frozenset({403, 500})


class BucketStore:
    """A node's chunk store in an object store. Create it with `open`, and keep `watch` running while it's in use."""

    reads_at_once = 8

    def __init__(self, bucket: Bucket, owner: BucketOwner, capacity_bytes: int) -> None:
        self.path = bucket.url
        self.capacity_bytes = capacity_bytes
        self.used_bytes = 0
        self.chunk_count = 0
        self._bucket = bucket
        self._owner = owner
        self._quarantined = 0
        self._locks: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()
        # Lengths of chunks whose write or delete got no response, and so may or may not have happened. These chunks
        # count towards usage until they're looked up.
        self._unconfirmed: dict[str, int] = {}
        self._outage = ""
        self._write_failure = ""
        self._is_probe_due = False

    @classmethod
    async def open(cls, bucket: Bucket, node_id: str, *, capacity_bytes: int, instance_id: str = "") -> BucketStore:
        """Claim the prefix and count its chunks. Raises: the same errors as `BucketOwner.claim`."""
        store = cls(bucket, await BucketOwner.claim(bucket, node_id, instance_id), capacity_bytes)
        await _run_concurrently(store._count_folder, [f"chunks/{digit:x}" for digit in range(16)])
        store._quarantined = len([key async for key, _ in bucket.list_objects("quarantine")])
        return store

    @property
    def name(self) -> str:
        return self.identity.node_id

    @property
    def identity(self) -> StoreIdentity:
        return self._owner.identity

    async def put(self, chunk: ChunkData) -> tuple[str, ...]:
        check_chunk(chunk)
        if compute_checksum(chunk.data) != chunk.checksum:
            raise ChunkRefused(chunk_id=chunk.chunk_id)
        async with self._lock(chunk.chunk_id):
            with self._translate_errors():
                await self._put(chunk)
        return (self.name,)

    async def put_each(self, chunks: Sequence[ChunkData]) -> list[CloudError | None]:
        for chunk in chunks:
            check_chunk(chunk)
        return [
            outcome if isinstance(outcome, CloudError) else None
            for outcome in await _run_concurrently(self.put, chunks)
        ]

    async def get(self, chunk_id: str) -> ChunkData:
        check_id(chunk_id)
        with self._translate_errors():
            if chunk := _unpack(chunk_id, await self._read(chunk_id)):
                return chunk
            async with self._lock(chunk_id):
                # Read again: the data may have been corrupted in transit, or a writer may have replaced the object.
                stored = await self._read(chunk_id)
                if chunk := _unpack(chunk_id, stored):
                    return chunk
                # The gateway must be told about the damage even if quarantining fails.
                with contextlib.suppress(BucketError):
                    await self._quarantine(chunk_id, stored)
        raise ChunkCorrupt(chunk_id=chunk_id)

    async def get_as(self, chunk_id: str, make: Callable[[ChunkData], Answer]) -> Answer:
        return make(await self.get(chunk_id))

    async def get_each(self, chunk_ids: Sequence[str], max_bytes: int) -> list[ChunkData | CloudError]:
        for chunk_id in chunk_ids:
            check_id(chunk_id)
        outcomes: list[ChunkData | CloudError] = []
        for start in range(0, len(chunk_ids), MAX_CONCURRENT_REQUESTS):
            outcomes += await _run_concurrently(self.get, chunk_ids[start : start + MAX_CONCURRENT_REQUESTS])
            if sum(len(outcome.data) for outcome in outcomes if isinstance(outcome, ChunkData)) > max_bytes:
                raise InvalidField(field="chunk_ids", reason=f"must not request more than {max_bytes} bytes at a time")
        return [
            ChunkData(outcome.chunk_id, bytes(outcome.data), outcome.checksum)
            if isinstance(outcome, ChunkData)
            else outcome
            for outcome in outcomes
        ]

    async def delete(self, chunk_ids: Sequence[str]) -> list[str]:
        for chunk_id in chunk_ids:
            check_id(chunk_id)
        with self._translate_errors():
            await self._owner.check()
        failures = await _run_concurrently(self._delete, chunk_ids)
        return [chunk_id for chunk_id, failure in zip(chunk_ids, failures, strict=True) if failure]

    async def page(self, after: str, limit: int) -> list[str]:
        check_page_token(after)
        ids: list[str] = []
        with self._translate_errors():
            # Health probes ask for this page. It's always empty, and on S3 a LIST costs as much as twelve GETs.
            if after == LAST_ID:
                await self._owner.check()
                return []
            async with contextlib.aclosing(self._bucket.list_objects("chunks", after and _key(after))) as listing:
                async for key, _ in listing:
                    if not _is_chunk(key):
                        continue
                    # An unsorted listing would skip chunks, and the gateway would consider them lost.
                    if key[-32:] <= (ids[-1] if ids else after):
                        raise BucketError("it doesn't list objects in order")
                    ids.append(key[-32:])
                    if len(ids) >= limit:
                        return ids[:limit]
            # A deleted prefix looks the same as an empty one in a listing, so check that it still exists.
            await self._owner.check()
        return ids

    async def adopt(self, cluster_id: str) -> None:
        with self._translate_errors():
            await self._owner.adopt(cluster_id)

    async def usage(self) -> DiskUsage:
        """Return the usage to report in a heartbeat.

        Raises: NodeUnavailable during an outage. This stops the heartbeats, so that the cluster re-replicates the
        chunks.
        """
        if self._outage:
            raise self._build_unavailable_error(self._outage)
        problem: problems.NodeProblem | None = None
        if self.used_bytes >= self.capacity_bytes:
            problem = problems.CapacityReached(used_bytes=self.used_bytes, capacity_bytes=self.capacity_bytes)
        elif self._write_failure:
            problem = problems.StoreRejectsWrites(error=self._write_failure)
        return DiskUsage(self.used_bytes, self.chunk_count, problem)

    async def free_space(self) -> FreeSpace:
        return FreeSpace(max(self.capacity_bytes - self.used_bytes, 0), self._quarantined)

    def close(self) -> None:
        """Do nothing, since the next process will take over the prefix."""

    async def watch(self, interval_s: float) -> None:
        """Call `check` periodically until cancelled. Raises: StoreForeign."""
        while True:
            await asyncio.sleep(interval_s)
            await self.check()

    async def check(self) -> None:
        """Check whether the store is readable and writable. Raises: StoreForeign if it's no longer ours."""
        try:
            await self._owner.check()
        except BucketError as error:
            if not self._outage:
                log.warning("%s failed; this node will be offline until it recovers: %s", self.path, error)
            self._outage = str(error)
            return
        if self._is_probe_due:
            await self._probe()
        if self._outage:
            log.info("%s has recovered", self.path)
        self._outage = ""
        idle = [chunk_id for chunk_id in self._unconfirmed if not self._lock(chunk_id).locked()]
        await _run_concurrently(self._try_confirm, idle[:MAX_CONCURRENT_REQUESTS])

    async def _probe(self) -> None:
        """Try a small test write after a failed chunk write. The node reports as read-only while this fails."""
        try:
            await self._bucket.write("probe", b"probe")
        except BucketError as error:
            self._write_failure = str(error)
        else:
            self._write_failure = ""
            self._is_probe_due = False

    async def _put(self, chunk: ChunkData) -> None:
        """Store a chunk unless an intact copy exists. Quarantine any other readable object with its ID."""
        chunk_id = chunk.chunk_id
        await self._confirm(chunk_id)
        # Read first, because some servers ignore the condition on a conditional write.
        try:
            stored = await self._bucket.read(_key(chunk_id))
        except BucketError as error:
            if error.status not in UNREADABLE_STATUSES:
                raise
            await self._replace_unreadable(chunk)
            return
        if stored is not None:
            existing = _unpack(chunk_id, stored)
            if existing and existing.checksum == chunk.checksum:
                return
            await self._quarantine(chunk_id, stored)
        await self._write_new(chunk)

    async def _replace_unreadable(self, chunk: ChunkData) -> None:
        """Overwrite an unreadable object. Deleting it first could lose a copy that's only temporarily unreadable."""
        size = await self._bucket.size(_key(chunk.chunk_id))
        if size is None:
            await self._write_new(chunk)
        else:
            await self._write(chunk)
            self._adjust_usage(0, len(chunk.data) - _data_length(size))

    async def _write_new(self, chunk: ChunkData) -> None:
        """Write a chunk that isn't stored yet, and add it to the usage counters. Raises: DiskFull.

        Even if the write fails, the object may exist. The chunk then stays in `_unconfirmed` until `_confirm` looks it
        up.
        """
        length = len(chunk.data)
        if self.used_bytes + length > self.capacity_bytes:
            raise DiskFull(node_id=self.name)
        # Count the chunk before writing it, so that concurrent writers can't exceed the node's capacity.
        self._adjust_usage(1, length)
        self._unconfirmed[chunk.chunk_id] = length
        await self._write(chunk)
        del self._unconfirmed[chunk.chunk_id]

    async def _write(self, chunk: ChunkData) -> None:
        try:
            await self._bucket.write(_key(chunk.chunk_id), _pack_header(chunk) + chunk.data)
        except BucketError, asyncio.CancelledError:
            self._is_probe_due = True
            raise

    async def _read(self, chunk_id: str) -> memoryview:
        """Return a chunk's raw object.

        A failure is only attributed to the chunk if the rest of the prefix is readable.
        """
        try:
            stored = await self._bucket.read(_key(chunk_id))
        except BucketError as error:
            if error.status not in UNREADABLE_STATUSES:
                raise
            await self._owner.check()
            raise DiskFailed(node_id=self.name, reason=f"couldn't read chunk {chunk_id}: {error}") from error
        if stored is None:
            await self._owner.check()
            raise ChunkMissing(chunk_id=chunk_id)
        return stored

    async def _quarantine(self, chunk_id: str, stored: memoryview) -> None:
        target = f"quarantine/{chunk_id}.{secrets.token_hex(4)}"
        await self._bucket.write(target, bytes(stored))
        self._quarantined += 1
        await self._remove(chunk_id, len(stored))
        log.error("chunk %s is damaged; moved to %s/%s", chunk_id, self.path, target)

    async def _delete(self, chunk_id: str) -> None:
        async with self._lock(chunk_id):
            with self._translate_errors():
                if (size := await self._bucket.size(_key(chunk_id))) is not None:
                    await self._remove(chunk_id, size)

    async def _remove(self, chunk_id: str, size: int) -> None:
        self._unconfirmed[chunk_id] = _data_length(size)
        await self._bucket.delete(_key(chunk_id))
        self._adjust_usage(-1, -self._unconfirmed.pop(chunk_id))

    async def _try_confirm(self, chunk_id: str) -> None:
        async with self._lock(chunk_id):
            with contextlib.suppress(BucketError):
                await self._confirm(chunk_id)

    async def _confirm(self, chunk_id: str) -> None:
        """Correct the usage counters if a write or delete of this chunk got no response."""
        if chunk_id in self._unconfirmed:
            if await self._bucket.size(_key(chunk_id)) is None:
                self._adjust_usage(-1, -self._unconfirmed[chunk_id])
            del self._unconfirmed[chunk_id]

    async def _count_folder(self, folder: str) -> None:
        async for key, size in self._bucket.list_objects(folder):
            if _is_chunk(key):
                self._adjust_usage(1, _data_length(size))

    def _adjust_usage(self, chunks: int, length: int) -> None:
        # The totals could go negative if someone else modified objects after they were counted.
        self.chunk_count = max(self.chunk_count + chunks, 0)
        self.used_bytes = max(self.used_bytes + length, 0)

    def _lock(self, chunk_id: str) -> asyncio.Lock:
        return self._locks.setdefault(chunk_id, asyncio.Lock())

    @contextlib.contextmanager
    def _translate_errors(self) -> Iterator[None]:
        try:
            yield
        except (BucketError, StoreForeign) as error:
            if not self._outage:
                log.warning("%s: %s", self.path, error)
            raise self._build_unavailable_error(str(error)) from error

    def _build_unavailable_error(self, reason: str) -> NodeUnavailable:
        return NodeUnavailable(node_id=self.name, reason=f"its object store failed: {reason.rstrip('.')}")


async def _run_concurrently[Item, Answer](
    work: Callable[[Item], Awaitable[Answer]], items: Sequence[Item]
) -> list[Answer | CloudError]:
    """Run `work` on the items concurrently, and return the result or CloudError for each.

    Any other exception cancels the remaining work.
    """
    slots = asyncio.Semaphore(MAX_CONCURRENT_REQUESTS)

    async def run_item(item: Item) -> Answer | CloudError:
        async with slots:
            try:
                return await work(item)
            except CloudError as error:
                return error

    tasks = [asyncio.create_task(run_item(item)) for item in items]
    try:
        return await asyncio.gather(*tasks)
    finally:
        for task in tasks:
            task.cancel()


def _key(chunk_id: str) -> str:
    return f"chunks/{chunk_id[0]}/{chunk_id}"


def _is_chunk(key: str) -> bool:
    return bool(CHUNK_ID.match(key[-32:])) and key == _key(key[-32:])


def _data_length(object_bytes: int) -> int:
    return max(object_bytes - HEADER.size, 0)


def _pack_header(chunk: ChunkData) -> bytes:
    return HEADER.pack(MAGIC, VERSION, FLAGS, len(chunk.data), bytes.fromhex(chunk.checksum))


def _unpack(chunk_id: str, stored: memoryview) -> ChunkData | None:
    """Parse a stored object into a chunk, or return None if it's damaged."""
    data = stored[HEADER.size :]
    chunk = ChunkData(chunk_id, data, compute_checksum(data))
    return chunk if stored[: HEADER.size] == _pack_header(chunk) else None
