"""Fetch verified chunks from the cache, or from the first node with an intact copy. Equal fetches are joined."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from cloudgrpc.actions.transfers.held_chunk import HeldChunk
from cloudgrpc.actions.transfers.holders import LAG_S, Reading, rank
from cloudgrpc.chunks.base import Chunk, checksum_of, expected
from cloudgrpc.chunks.cache import Priority
from cloudgrpc.chunks.lanes import MEASURED_BYTES
from cloudgrpc.chunks.replicated import first_whole
from cloudgrpc.chunks.sealed import decrypted
from cloudgrpc.errors import ChunkCorrupt, ChunkMissing, CloudError, NodeUnavailable
from cloudgrpc.meta.replication import copies
from cloudgrpc.network.rpc import PIECE_BYTES

if TYPE_CHECKING:
    import asyncio
    from collections.abc import Callable, Iterable

    from cloudgrpc.actions.nodes.nodes import NodeStore
    from cloudgrpc.actions.transfers.held_chunk import Bytes
    from cloudgrpc.actions.transfers.intake import Parts
    from cloudgrpc.meta.files.chunk_lists import Holder, Piece

    Keep = Callable[[Chunk, NodeStore], None]  # gets an encrypted chunk that has proved intact, and its node


class Fetches:
    def __init__(self, parts: Parts) -> None:
        self._parts = parts
        self._db = parts.db
        self._nodes = parts.nodes
        self._cache = parts.cache
        self._joinable: dict[str, HeldChunk] = {}  # by chunk ID

    async def hold(self, piece: Piece, priority: Priority | None, *, is_proof: bool, earlier: int) -> HeldChunk | None:
        """Begin to fetch a chunk, or join its fetch. The caller must `release` it.

        `priority`: in the cache; None keeps only a chunk from a slow node. `is_proof`: only a node may answer.
        `earlier`: how many chunks the caller holds. If any, return None when this one is not to be fetched yet.
        """
        is_cached = not is_proof and self._cache.priority_of(piece.chunk_id) is not None
        stores = [] if is_cached else await self._ranked(piece.holders, piece.length)
        held = None if is_proof else self._joinable.get(piece.chunk_id)
        if held is None or held.is_gone:
            lane = stores[0].line.inward if stores else None
            is_lagging = lane is not None and lane.is_slow and piece.length >= MEASURED_BYTES
            if earlier > 1 and lane is not None and lane.expected_s() >= LAG_S:
                return None  # other downloads would wait behind it
            share = self._parts.budget.ahead(piece.length, is_lagging=is_lagging) if earlier else None
            if earlier and not share:
                return None
            fetch = partial(self._from_nodes, piece) if is_proof else partial(self._through_cache, piece, priority)
            held = HeldChunk(self._parts, piece.length, fetch, share, is_lagging=is_lagging)
            if not is_proof:
                self._joinable[piece.chunk_id] = held
        held.readers += 1
        return held

    def release(self, piece: Piece, held: HeldChunk) -> None:
        held.readers -= 1
        if not held.readers:
            held.close()
            if self._joinable.get(piece.chunk_id) is held:
                del self._joinable[piece.chunk_id]

    async def _through_cache(self, piece: Piece, priority: Priority | None) -> Bytes:
        data = await self._cache.get(piece.chunk_id) if piece.seal else None
        if piece.seal and data is not None:
            chunk = Chunk(piece.chunk_id, data, piece.checksum)
            try:
                plain = await decrypted(piece.seal, piece.position, chunk, piece.length, PIECE_BYTES)
            except ChunkCorrupt:
                self._cache.discard(piece.chunk_id)
            else:
                self._cache.put(chunk, priority or Priority.CONTENT)
                return plain

        def keep(chunk: Chunk, store: NodeStore) -> None:
            if priority is not None or store.line.inward.is_slow:
                self._cache.put(chunk, priority or Priority.CONTENT)

        return await self._from_nodes(piece, keep)

    async def _from_nodes(self, piece: Piece, keep: Keep = lambda *_: None) -> Bytes:
        """Raises: NodeUnavailable, ChunkMissing, ChunkCorrupt."""
        try:
            return await self._fetch_from(piece.holders, piece, keep)
        except (NodeUnavailable, ChunkMissing, ChunkCorrupt) as error:
            return await self._fetch_elsewhere(piece, error, keep)

    async def _fetch_elsewhere(self, piece: Piece, error: CloudError, keep: Keep) -> Bytes:
        """Fetch the chunk from copies that the database did not have yet when this download looked them up."""
        tried = {holder.node_id for holder in piece.holders}
        held = (await self._db.read(copies.holders, [piece.chunk_id]))[piece.chunk_id]
        if tried >= {holder.node_id for holder in held}:
            raise error
        try:
            return await self._fetch_from([holder for holder in held if holder.node_id not in tried], piece, keep)
        except (ChunkMissing, ChunkCorrupt):
            raise error from None

    async def _fetch_from(self, holders: Iterable[Holder], piece: Piece, keep: Keep) -> Bytes:
        """Fetch the chunk from the first of these nodes that delivers an intact copy."""
        blameless: set[str] = set()
        readings: dict[str, Reading] = {}

        def get(store: NodeStore) -> asyncio.Task[Bytes]:
            task = store.line.inward.start(piece.length, lambda: _decrypted(piece, blameless, store, keep))
            readings[store.name] = Reading(store.line.inward, piece.length)
            return task

        def report(node_id: str, chunk_id: str, error: CloudError) -> None:
            if node_id not in blameless:
                self._nodes.report(node_id, chunk_id, error)

        def lags(asked: NodeStore, other: NodeStore) -> bool:
            return readings[asked.name].lags_behind(other.line.inward)

        return await first_whole(await self._ranked(holders, piece.length), piece.chunk_id, get, report, lags)

    async def _ranked(self, holders: Iterable[Holder], length: int) -> list[NodeStore]:
        """Return the holders in the order in which to ask them.

        An offline node may still answer, and a bad copy may be readable again, so they come last.
        """
        view = await self._nodes.view()
        known = [holder for holder in holders if holder.node_id in view]
        known.sort(key=lambda holder: (not holder.is_good, rank(self._nodes, view[holder.node_id], length)))
        return [self._nodes.store(view[holder.node_id]) for holder in known]


async def _decrypted(piece: Piece, blameless: set[str], store: NodeStore, keep: Keep) -> Bytes:
    """Return the plain bytes of a store's copy. Raises: ChunkCorrupt if it does not match or does not decrypt.

    A client can upload bytes that do not decrypt. A store that has kept them unchanged is added to `blameless`.
    """
    if piece.seal is None:
        plain = memoryview(expected(await store.get(piece.chunk_id), piece.checksum).data)
        return [plain[start : start + PIECE_BYTES] for start in range(0, len(plain), PIECE_BYTES)]
    # The authentication tag of the encryption detects damage more reliably than a checksum. Computing the checksum as
    # well cost 2 % of a download's CPU time.
    chunk = expected(await _fetched(piece, store), piece.checksum)
    try:
        pieces = await decrypted(piece.seal, piece.position, chunk, piece.length, PIECE_BYTES)
    except ChunkCorrupt:
        if checksum_of(chunk.data) == piece.checksum:
            blameless.add(store.name)
        raise
    keep(chunk, store)
    return pieces


async def _fetched(piece: Piece, store: NodeStore) -> Chunk:
    if piece.length >= MEASURED_BYTES or not store.line.inward.is_slow:
        return await store.fetch(piece.chunk_id)
    (outcome,) = await store.fetch_each([piece.chunk_id])  # this passes the large chunks on the line
    if isinstance(outcome, CloudError):
        raise outcome
    return outcome
