"""Fetch, verify and decrypt chunks for downloads.

A chunk comes from the gateway's read-through cache if possible. Otherwise it comes from the first node that has an
intact copy, and a second node is tried if the first one lags (a hedged request). Downloads that need the same chunk at
the same time share one fetch (request coalescing, also known as single flight).
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from cloudgrpc.actions.transfers.download_buffer import DownloadBuffer
from cloudgrpc.actions.transfers.replica_selection import LAG_S, ReplicaRead, rank
from cloudgrpc.chunks.base import ChunkData, compute_checksum, require_checksum
from cloudgrpc.chunks.cache import CachePriority
from cloudgrpc.chunks.lanes import MIN_MEASURED_BYTES
from cloudgrpc.chunks.replicated import get_first_intact
from cloudgrpc.chunks.sealed_store import decrypt_chunk_async
from cloudgrpc.errors import ChunkCorrupt, ChunkMissing, CloudError, NodeUnavailable
from cloudgrpc.meta.replication import copies
from cloudgrpc.network.rpc import PIECE_BYTES

if TYPE_CHECKING:
    import asyncio
    from collections.abc import Awaitable, Callable, Iterable

    from cloudgrpc.actions.nodes.nodes import NodeClient
    from cloudgrpc.actions.transfers.download_buffer import Bytes
    from cloudgrpc.actions.transfers.upload_receiver import TransferContext
    from cloudgrpc.meta.files.chunk_lists import ChunkReplica, VersionChunk

    # Called with an encrypted chunk that has been verified, and the node that delivered it.
    OnVerified = Callable[[ChunkData, NodeClient], None]


class ChunkFetches:
    """Starts fetches, and counts how many downloads are reading each one."""

    def __init__(self, parts: TransferContext) -> None:
        self._parts = parts
        self._db = parts.db
        self._nodes = parts.nodes
        self._cache = parts.cache
        # The fetches that other downloads can join, keyed by chunk ID.
        self._joinable: dict[str, DownloadBuffer] = {}

    async def hold(
        self, piece: VersionChunk, priority: CachePriority | None, *, is_proof: bool, earlier: int
    ) -> DownloadBuffer | None:
        """Start fetching a chunk, or join a fetch in progress. The caller must `release` the result.

        `priority` is the chunk's cache priority. If it's None, the chunk is only cached if its node is slow.

        `is_proof` means that the caller wants evidence that a node has the chunk, so neither the cache nor another
        fetch can be used.

        `earlier` is the number of chunks that the caller already holds. If it isn't zero, this fetch is a read-ahead,
        and the result is None when there isn't enough spare memory or the node's connection is too busy.
        """
        is_cached = not is_proof and self._cache.get_priority(piece.chunk_id) is not None
        stores = [] if is_cached else await self._rank_stores(piece.holders, piece.length)

        # Don't add an `await` below this point, or two downloads could start the same fetch.
        held = None if is_proof else self._joinable.get(piece.chunk_id)
        if held is None or held.is_gone:
            fetch = (
                partial(self._fetch_from_nodes, piece) if is_proof else partial(self._fetch_via_cache, piece, priority)
            )
            held = self._start(piece, fetch, stores, earlier)
            if held is None:
                return None
            if not is_proof:
                self._joinable[piece.chunk_id] = held
        held.readers += 1
        return held

    def release(self, piece: VersionChunk, held: DownloadBuffer) -> None:
        """Record that a reader has finished with a chunk, and free the chunk if it was the last reader."""
        held.readers -= 1
        if held.readers:
            return
        held.close()
        if self._joinable.get(piece.chunk_id) is held:
            del self._joinable[piece.chunk_id]

    def _start(
        self, piece: VersionChunk, fetch: Callable[[], Awaitable[Bytes]], stores: list[NodeClient], earlier: int
    ) -> DownloadBuffer | None:
        """Start a fetch that will try `stores` in order. Return None for a read-ahead that has to wait."""
        lane = stores[0].line.inward if stores else None
        is_lagging = lane is not None and lane.is_slow and piece.length >= MIN_MEASURED_BYTES
        if not earlier:
            # The client needs this chunk next, so the fetch waits for memory instead of giving up.
            return DownloadBuffer(self._parts, piece.length, fetch, share=None, is_lagging=is_lagging)

        # Reading far ahead on a congested connection would make other downloads wait behind this one.
        if earlier > 1 and lane is not None and lane.expected_s() >= LAG_S:
            return None
        share = self._parts.budget.try_reserve_prefetch(piece.length, is_lagging=is_lagging)
        if share is None:
            return None
        return DownloadBuffer(self._parts, piece.length, fetch, share, is_lagging=is_lagging)

    async def _fetch_via_cache(self, piece: VersionChunk, priority: CachePriority | None) -> Bytes:
        """Return the chunk from the cache. On a miss, fetch it from the nodes and cache it if that's worthwhile."""
        cached = await self._read_cache(piece, priority or CachePriority.CONTENT)
        if cached is not None:
            return cached

        def cache_if_worthwhile(chunk: ChunkData, store: NodeClient) -> None:
            if priority is not None or store.line.inward.is_slow:
                self._cache.put(chunk, priority or CachePriority.CONTENT)

        return await self._fetch_from_nodes(piece, cache_if_worthwhile)

    async def _read_cache(self, piece: VersionChunk, priority: CachePriority) -> Bytes | None:
        """Return the decrypted chunk if the cache has an intact copy, and raise its priority to `priority`."""
        # The cache only contains encrypted chunks.
        if not piece.seal:
            return None
        data = await self._cache.get(piece.chunk_id)
        if data is None:
            return None
        chunk = ChunkData(piece.chunk_id, data, piece.checksum)
        try:
            plain = await decrypt_chunk_async(piece.seal, piece.position, chunk, piece.length, PIECE_BYTES)
        except ChunkCorrupt:
            self._cache.discard(piece.chunk_id)
            return None
        self._cache.put(chunk, priority)
        return plain

    async def _fetch_from_nodes(self, piece: VersionChunk, on_verified: OnVerified = lambda *_: None) -> Bytes:
        """Fetch the chunk from any node that stores it. Raises: NodeUnavailable, ChunkMissing, ChunkCorrupt."""
        try:
            return await self._fetch_from(piece.holders, piece, on_verified)
        except (NodeUnavailable, ChunkMissing, ChunkCorrupt) as error:
            return await self._fetch_from_new_holders(piece, error, on_verified)

    async def _fetch_from_new_holders(
        self, piece: VersionChunk, first_error: CloudError, on_verified: OnVerified
    ) -> Bytes:
        """Fetch the chunk from nodes that received a copy after this download looked up where it's stored."""
        tried = {holder.node_id for holder in piece.holders}
        holders_by_chunk = await self._db.read(copies.get_holders, [piece.chunk_id])
        untried = [holder for holder in holders_by_chunk[piece.chunk_id] if holder.node_id not in tried]
        if not untried:
            raise first_error
        try:
            return await self._fetch_from(untried, piece, on_verified)
        except (ChunkMissing, ChunkCorrupt):
            raise first_error from None

    async def _fetch_from(self, holders: Iterable[ChunkReplica], piece: VersionChunk, on_verified: OnVerified) -> Bytes:
        """Fetch the chunk from the first of these nodes that delivers an intact copy."""
        intact_node_ids: set[str] = set()
        readings: dict[str, ReplicaRead] = {}

        def start_reading(store: NodeClient) -> asyncio.Task[Bytes]:
            lane = store.line.inward
            task = lane.start(piece.length, lambda: _fetch_and_decrypt(piece, intact_node_ids, store, on_verified))
            readings[store.name] = ReplicaRead(lane, piece.length)
            return task

        def report_failure(node_id: str, chunk_id: str, error: CloudError) -> None:
            if node_id not in intact_node_ids:
                self._nodes.report(node_id, chunk_id, error)

        def is_slower(asked: NodeClient, other: NodeClient) -> bool:
            return readings[asked.name].lags_behind(other.line.inward)

        stores = await self._rank_stores(holders, piece.length)
        return await get_first_intact(stores, piece.chunk_id, start_reading, report_failure, is_slower)

    async def _rank_stores(self, holders: Iterable[ChunkReplica], length: int) -> list[NodeClient]:
        """Return the nodes that store a chunk, in the order they should be tried.

        Offline nodes and bad copies come last. They stay in the list because an offline node may still respond, and a
        bad copy may have become readable again.
        """
        view = await self._nodes.view()
        known = [holder for holder in holders if holder.node_id in view]
        known.sort(key=lambda holder: (not holder.is_good, rank(self._nodes, view[holder.node_id], length)))
        return [self._nodes.store(view[holder.node_id]) for holder in known]


async def _fetch_and_decrypt(
    piece: VersionChunk, intact_node_ids: set[str], store: NodeClient, on_verified: OnVerified
) -> Bytes:
    """Fetch a store's copy of the chunk and return the plaintext.

    A client can upload bytes that can't be decrypted. A store that kept those bytes unchanged isn't at fault, so its
    name is added to `intact_node_ids`.

    Raises: ChunkCorrupt if the copy doesn't match or can't be decrypted.
    """
    if piece.seal is None:
        chunk = require_checksum(await store.get(piece.chunk_id), piece.checksum)
        plain = memoryview(chunk.data)
        return [plain[start : start + PIECE_BYTES] for start in range(0, len(plain), PIECE_BYTES)]

    # The encryption's authentication tag detects damage more reliably than a checksum. Computing the checksum as well
    # cost 2% of a download's CPU time.
    chunk = require_checksum(await _fetch_unverified(piece, store), piece.checksum)
    try:
        pieces = await decrypt_chunk_async(piece.seal, piece.position, chunk, piece.length, PIECE_BYTES)
    except ChunkCorrupt:
        if compute_checksum(chunk.data) == piece.checksum:
            intact_node_ids.add(store.name)
        raise
    on_verified(chunk, store)
    return pieces


async def _fetch_unverified(piece: VersionChunk, store: NodeClient) -> ChunkData:
    is_small = piece.length < MIN_MEASURED_BYTES
    if not (is_small and store.line.inward.is_slow):
        return await store.fetch(piece.chunk_id)

    # On a slow connection, fetch a small chunk with the batch request, which overtakes the queued large chunks.
    (outcome,) = await store.fetch_each([piece.chunk_id])
    if isinstance(outcome, CloudError):
        raise outcome
    return outcome
