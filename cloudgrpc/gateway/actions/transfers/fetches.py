"""Fetch, verify and decrypt chunks for downloads.

A chunk comes from the gateway's read-through cache if possible. Otherwise it comes from the first node that has an
intact copy, and a second node is tried if the first one lags (a hedged request). Downloads that need the same chunk at
the same time share one fetch (request coalescing, also known as single flight).
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from cloudgrpc.common.chunks.base import ChunkData, compute_checksum, require_checksum
from cloudgrpc.common.chunks.lanes import MIN_MEASURED_BYTES
from cloudgrpc.common.network.rpc import PIECE_BYTES
from cloudgrpc.errors import ChunkCorrupt, ChunkMissing, CloudError, NodeUnavailable
from cloudgrpc.gateway.actions.transfers.download_buffer import DownloadBuffer
from cloudgrpc.gateway.actions.transfers.replica_selection import LAG_S, ReplicaRead, rank
from cloudgrpc.gateway.chunks.cache import CachePriority
from cloudgrpc.gateway.chunks.replicated import get_first_intact
from cloudgrpc.gateway.chunks.sealed_store import decrypt_chunk_async
from cloudgrpc.gateway.meta.replication import copies

if TYPE_CHECKING:
    import asyncio
    from collections.abc import Awaitable, Callable, Iterable

    from cloudgrpc.gateway.actions.nodes.nodes import NodeClient
    from cloudgrpc.gateway.actions.transfers.download_buffer import Bytes
    from cloudgrpc.gateway.actions.transfers.upload_receiver import TransferContext
    from cloudgrpc.gateway.meta.files.chunk_lists import ChunkReplica, VersionChunk

    # Called with an encrypted chunk that has been verified, and the node that delivered it.
    OnVerified = Callable[[ChunkData, NodeClient], None]


class ChunkFetches:
    """Starts fetches, and counts how many downloads are reading each one."""

    def __init__(self, context: TransferContext) -> None:
        self._context = context
        self._db = context.db
        self._nodes = context.nodes
        self._cache = context.cache
        # The fetches that other downloads can join, keyed by chunk ID.
        self._joinable: dict[str, DownloadBuffer] = {}

    async def acquire(
        self, record: VersionChunk, priority: CachePriority | None, *, is_proof: bool, earlier: int
    ) -> DownloadBuffer | None:
        """Start fetching a chunk, or join a fetch in progress. The caller must `release` the result.

        `priority` is the chunk's cache priority. If it's None, the chunk is only cached if its node is slow.

        `is_proof` means that the caller wants evidence that a node has the chunk, so neither the cache nor another
        fetch can be used.

        `earlier` is the number of chunks that the caller already holds. If it isn't zero, this fetch is a read-ahead,
        and the result is None when there isn't enough spare memory or the node's connection is too busy.
        """
        is_cached = not is_proof and self._cache.get_priority(record.chunk_id) is not None
        stores = [] if is_cached else await self._rank_stores(record.holders, record.length)

        # Don't add an `await` below this point, or two downloads could start the same fetch.
        buffer = None if is_proof else self._joinable.get(record.chunk_id)
        if buffer is None or buffer.is_gone:
            fetch = (
                partial(self._fetch_from_nodes, record)
                if is_proof
                else partial(self._fetch_via_cache, record, priority)
            )
            buffer = self._start_fetch(record, fetch, stores, earlier)
            if buffer is None:
                return None
            if not is_proof:
                self._joinable[record.chunk_id] = buffer
        buffer.readers += 1
        return buffer

    def release(self, record: VersionChunk, buffer: DownloadBuffer) -> None:
        """Record that a reader has finished with a chunk, and free the chunk if it was the last reader."""
        buffer.readers -= 1
        if buffer.readers:
            return
        buffer.close()
        if self._joinable.get(record.chunk_id) is buffer:
            del self._joinable[record.chunk_id]

    def _start_fetch(
        self,
        record: VersionChunk,
        fetch: Callable[[], Awaitable[Bytes]],
        stores: list[NodeClient],
        held_chunk_count: int,
    ) -> DownloadBuffer | None:
        """Start a fetch that will try `stores` in order. Return None for a read-ahead that has to wait.

        It's a read-ahead if the download already holds chunks. `stores` is empty if the chunk is cached.
        """
        # The queue of transfers from the first node. If it is slow, a large chunk uses the memory pool for slow nodes.
        download_lane = stores[0].line.inward if stores else None
        is_lagging = download_lane is not None and download_lane.is_slow and record.length >= MIN_MEASURED_BYTES
        if not held_chunk_count:
            # The client needs this chunk next, so the fetch waits for memory instead of giving up.
            return DownloadBuffer(self._context, record.length, fetch, share=None, is_lagging=is_lagging)

        # Reading far ahead on a congested connection would make other downloads wait behind this one.
        if held_chunk_count > 1 and download_lane is not None and download_lane.estimate_duration_s() >= LAG_S:
            return None
        share = self._context.budget.try_reserve_prefetch(record.length, is_lagging=is_lagging)
        if share is None:
            return None
        return DownloadBuffer(self._context, record.length, fetch, share, is_lagging=is_lagging)

    async def _fetch_via_cache(self, record: VersionChunk, priority: CachePriority | None) -> Bytes:
        """Return the chunk from the cache. On a miss, fetch it from the nodes and cache it if that's worthwhile."""
        cached = await self._read_cache(record, priority or CachePriority.CONTENT)
        if cached is not None:
            return cached

        def cache_if_worthwhile(chunk: ChunkData, store: NodeClient) -> None:
            # Without a priority, the chunk is only worth caching if fetching it again would be slow.
            if priority is not None or store.line.inward.is_slow:
                self._cache.put(chunk, priority or CachePriority.CONTENT)

        return await self._fetch_from_nodes(record, cache_if_worthwhile)

    async def _read_cache(self, record: VersionChunk, priority: CachePriority) -> Bytes | None:
        """Return the decrypted chunk if the cache has an intact copy, and raise its priority to `priority`."""
        # The cache only contains encrypted chunks, and `seal` is the chunk's cipher.
        if not record.seal:
            return None
        data = await self._cache.get(record.chunk_id)
        if data is None:
            return None
        chunk = ChunkData(record.chunk_id, data, record.checksum)
        try:
            plaintext = await decrypt_chunk_async(record.seal, record.position, chunk, record.length, PIECE_BYTES)
        except ChunkCorrupt:
            self._cache.discard(record.chunk_id)
            return None
        self._cache.put(chunk, priority)
        return plaintext

    async def _fetch_from_nodes(self, record: VersionChunk, on_verified: OnVerified = lambda *_: None) -> Bytes:
        """Fetch the chunk from any node that stores it. Raises: NodeUnavailable, ChunkMissing, ChunkCorrupt."""
        try:
            return await self._fetch_from(record.holders, record, on_verified)
        except (NodeUnavailable, ChunkMissing, ChunkCorrupt) as error:
            return await self._fetch_from_new_holders(record, error, on_verified)

    async def _fetch_from_new_holders(
        self, record: VersionChunk, first_error: CloudError, on_verified: OnVerified
    ) -> Bytes:
        """Fetch the chunk from nodes that received a copy after this download looked up where it's stored."""
        tried = {replica.node_id for replica in record.holders}
        holders_by_chunk = await self._db.read(copies.get_holders, [record.chunk_id])
        untried = [replica for replica in holders_by_chunk[record.chunk_id] if replica.node_id not in tried]
        if not untried:
            raise first_error
        try:
            return await self._fetch_from(untried, record, on_verified)
        except ChunkMissing, ChunkCorrupt:
            # The original nodes may only be unreachable, so bad new copies don't prove that the chunk is lost.
            raise first_error from None

    async def _fetch_from(
        self, replicas: Iterable[ChunkReplica], record: VersionChunk, on_verified: OnVerified
    ) -> Bytes:
        """Fetch the chunk from the first of these nodes that delivers an intact copy.

        If a node lags, the next one is asked too. `line.inward` is the queue of transfers from a node to the gateway.
        """
        # The nodes whose copy has the right checksum but can't be decrypted.
        intact_node_ids: set[str] = set()
        reads_by_node: dict[str, ReplicaRead] = {}

        def start_reading(store: NodeClient) -> asyncio.Task[Bytes]:
            lane = store.line.inward
            task = lane.start(record.length, lambda: _fetch_and_decrypt(record, intact_node_ids, store, on_verified))
            reads_by_node[store.name] = ReplicaRead(lane, record.length)
            return task

        def report_failure(node_id: str, chunk_id: str, error: CloudError) -> None:
            # A node isn't at fault if its copy matches what was uploaded but can't be decrypted.
            if node_id not in intact_node_ids:
                self._nodes.report(node_id, chunk_id, error)

        def is_slower(asked: NodeClient, other: NodeClient) -> bool:
            return reads_by_node[asked.name].lags_behind(other.line.inward)

        stores = await self._rank_stores(replicas, record.length)
        return await get_first_intact(stores, record.chunk_id, start_reading, report_failure, is_slower)

    async def _rank_stores(self, replicas: Iterable[ChunkReplica], length: int) -> list[NodeClient]:
        """Return the nodes that store a chunk, in the order they should be tried.

        Offline nodes and bad copies come last. They stay in the list because an offline node may still respond, and a
        bad copy may have become readable again.
        """
        view = await self._nodes.view()
        known = [replica for replica in replicas if replica.node_id in view]
        known.sort(key=lambda replica: (not replica.is_good, rank(self._nodes, view[replica.node_id], length)))
        return [self._nodes.store(view[replica.node_id]) for replica in known]


async def _fetch_and_decrypt(
    record: VersionChunk, intact_node_ids: set[str], store: NodeClient, on_verified: OnVerified
) -> Bytes:
    """Fetch a store's copy of the chunk and return the plaintext.

    A client can upload bytes that can't be decrypted. A store that kept those bytes unchanged isn't at fault, so its
    name is added to `intact_node_ids`.

    Raises: ChunkCorrupt if the copy doesn't match or can't be decrypted.
    """
    if record.seal is None:
        # The chunk has no cipher, so it's stored unencrypted.
        chunk = require_checksum(await store.get(record.chunk_id), record.checksum)
        plaintext = memoryview(chunk.data)
        return [plaintext[start : start + PIECE_BYTES] for start in range(0, len(plaintext), PIECE_BYTES)]

    # The encryption's authentication tag detects damage more reliably than a checksum. Computing the checksum as well
    # cost 2% of a download's CPU time, so `require_checksum` only compares the one that the node reports.
    chunk = require_checksum(await _fetch_unverified(record, store), record.checksum)
    try:
        pieces = await decrypt_chunk_async(record.seal, record.position, chunk, record.length, PIECE_BYTES)
    except ChunkCorrupt:
        if compute_checksum(chunk.data) == record.checksum:
            intact_node_ids.add(store.name)
        raise
    on_verified(chunk, store)
    return pieces


async def _fetch_unverified(record: VersionChunk, store: NodeClient) -> ChunkData:
    """Fetch a node's copy of a chunk, leaving the caller to check it for damage."""
    is_small = record.length < MIN_MEASURED_BYTES
    if not (is_small and store.line.inward.is_slow):
        return await store.fetch(record.chunk_id)

    # On a slow connection, fetch a small chunk with the batch request, which overtakes the queued large chunks.
    (outcome,) = await store.fetch_each([record.chunk_id])
    if isinstance(outcome, CloudError):
        raise outcome
    return outcome
