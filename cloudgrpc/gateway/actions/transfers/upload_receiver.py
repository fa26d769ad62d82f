"""Receive the bytes of one upload stream and store them on nodes, a few chunks at a time.

An acknowledgement is the database record that says a chunk is stored, and on which nodes. Each chunk goes through the
steps below. Several acknowledgements are written in one transaction.

    compress -> encrypt -> checksum -> choose nodes -> send to all concurrently -> acknowledgements
"""

from __future__ import annotations

import asyncio
import math
import secrets
from contextlib import suppress
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

from cloudgrpc.common.system.fair_semaphore import visitor_queue_name
from cloudgrpc.common.system.shielding import run_shielded
from cloudgrpc.core.nodes.peers import CURRENT_PEER
from cloudgrpc.core.photos.media import CHUNKS_READ
from cloudgrpc.core.transfers.chunking import CHUNK_BYTES, DIRECT_THRESHOLD_BYTES, count_chunks
from cloudgrpc.core.webdav.phones import get_idle_timeout_s
from cloudgrpc.errors import CloudError, PeerSilent, UploadEnded
from cloudgrpc.gateway.actions.transfers.upload_buffer import UploadBuffer
from cloudgrpc.gateway.chunks.cache import CachePriority, ChunkCache
from cloudgrpc.gateway.chunks.sealed_store import INLINE_BYTES, build_chunk, compute_saved_bytes
from cloudgrpc.gateway.meta.replication import unused_chunks
from cloudgrpc.gateway.meta.transfers import uploads
from cloudgrpc.gateway.meta.transfers.uploads import PlannedChunk, StoredChunk

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine
    from pathlib import Path

    from cloudgrpc.common.chunks.base import ChunkData
    from cloudgrpc.common.system.fair_semaphore import Share
    from cloudgrpc.common.system.meters import ProcessMetrics
    from cloudgrpc.core.encryption.sealing import ContentCipher
    from cloudgrpc.core.transfers.content import ContentDigest
    from cloudgrpc.errors import BadInput
    from cloudgrpc.gateway.actions.nodes.nodes import NodeRegistry
    from cloudgrpc.gateway.actions.transfers.budget import MemoryBudget
    from cloudgrpc.gateway.actions.transfers.chunk_writer import ChunkWriter
    from cloudgrpc.gateway.actions.visitors.access_check import DownloadAccessCheck
    from cloudgrpc.gateway.meta.db import Database

    # Returns the next bytes, or an empty view at the end of the stream.
    Read = Callable[[], Awaitable[memoryview]]
    OnChunk = Callable[[int, str, list[memoryview]], Awaitable[None]]

# The number of chunk IDs that an upload records in advance. It's more than the memory budget allows in flight, and more
# than normally arrive between two writes of acknowledgements.
IDS_AHEAD = 32
# The minimum time between writes of acknowledgements. Writing each one separately cost 2% of an upload's CPU time. If
# this process dies before writing an acknowledgement, the client resends that chunk.
RECEIPTS_EVERY_S = 0.3
SPOOL_WAIT_S = 15.0
EMPTY = memoryview(b"")


@dataclass(frozen=True)
class TransferContext:
    """The components that all transfers share."""

    db: Database
    nodes: NodeRegistry
    writer: ChunkWriter
    budget: MemoryBudget
    cache: ChunkCache
    silence_s: float
    metrics: ProcessMetrics
    # The folder where incoming chunks wait when memory is short.
    spool_folder: Path
    # The maximum time a chunk waits for a slot in the spool folder.
    spool_wait_s: float = SPOOL_WAIT_S
    compresses: bool = True
    access_check: DownloadAccessCheck = field(kw_only=True)


@dataclass(frozen=True)
class ChunkRange:
    """The chunks of an upload that arrive in one stream."""

    upload_id: str
    # The sender's account, or the link owner's account if the sender is a visitor.
    account_id: str
    # The size of the whole file.
    size_bytes: int
    positions: range
    lease_us: int
    # Whether chunks that have already arrived are kept if the connection is lost.
    is_kept: bool
    wrong_size: type[BadInput]
    # Whether the sender is a visitor using one of the account's links.
    is_guest: bool = False
    # The file offset where the range starts. Earlier bytes are excluded, even within the first chunk.
    start_bytes: int = 0
    # The number added to a chunk's position when it's recorded. `core.transfers.multipart` explains why.
    shift: int = 0
    # Whether the file may turn out to be much larger than `size_bytes`.
    may_grow: bool = False
    # The media kind (see `media.detect_kind`), which determines the chunks that preview generation will read.
    media_kind: str = ""
    # The IDs from `plan` whose chunks haven't been admitted yet.
    unsent: set[str] = field(default_factory=set)

    @property
    def length(self) -> int:
        return self.range_length(self.positions)

    @property
    def is_compressible(self) -> bool:
        """Whether the chunks can be compressed, which is only allowed for files too small for direct transfers.

        A client that transfers chunks directly to or from nodes derives each chunk's length from the file size.
        """
        return self.size_bytes <= DIRECT_THRESHOLD_BYTES and not self.may_grow

    def is_needed_for_preview(self, position: int) -> bool:
        """Return whether generating previews will read this chunk."""
        head_count, tail_count = CHUNKS_READ.get(self.media_kind, (0, 0))
        is_end_known = not self.may_grow
        return position < head_count or (is_end_known and position >= count_chunks(self.size_bytes) - tail_count)

    def range_length(self, positions: range) -> int:
        """Return how many bytes the client must send for the chunks at these positions."""
        start = max(positions.start * CHUNK_BYTES, self.start_bytes)
        return max(0, min(positions.stop * CHUNK_BYTES, self.size_bytes) - start)

    def plan(self, positions: range | None = None) -> list[PlannedChunk]:
        """Create IDs for the chunks at these positions, or for the first IDS_AHEAD chunks by default."""
        positions = self.positions[:IDS_AHEAD] if positions is None else positions
        planned = [plan_chunk(position + self.shift) for position in positions]
        self.unsent.update(chunk.chunk_id for chunk in planned)
        return planned


class ByteReader:
    """Reads an exact number of bytes at a time from a client's messages.

    `silence_s` is how long the client may go without sending anything, unless it's a phone. `count` is called with the
    length of each message.
    """

    def __init__(
        self,
        read: Read,
        announced: int,
        silence_s: float,
        wrong_size: type[BadInput],
        count: Callable[[int], object],
    ) -> None:
        self._read = read
        self._count_bytes = count
        self._announced_bytes = announced
        # The current request's User-Agent identifies phones, which may stay idle for longer.
        self._silence_s = get_idle_timeout_s(CURRENT_PEER.get().client, silence_s)
        self._wrong_size = wrong_size
        self._received_bytes = 0
        self._unread = EMPTY
        # True while the reader is waiting for the client.
        self.is_waiting = False

    async def take(self, length: int) -> list[memoryview]:
        """Return exactly `length` bytes, split as they arrived. Raises: `wrong_size`, PeerSilent."""
        return [part async for part in self.parts(length)]

    async def parts(self, length: int) -> AsyncIterator[memoryview]:
        """Yield the next `length` bytes as they arrive, keeping the rest of a message for the next call."""
        while length:
            if not self._unread:
                self._unread = await self._read_message()
                if not self._unread:
                    raise self._wrong_size(announced=self._announced_bytes, received=self._received_bytes)
            part = self._unread[:length]
            # Even an empty view would keep its whole message in memory.
            self._unread = self._unread[length:] if len(self._unread) > length else EMPTY
            length -= len(part)
            yield part

    async def expect_end(self) -> None:
        """Check that the client sends no more than it announced. Raises: `wrong_size`."""
        if self._unread or await self._read_message():
            raise self._wrong_size(announced=self._announced_bytes, received=f"more than {self._announced_bytes}")

    async def _read_message(self) -> memoryview:
        self.is_waiting = True
        try:
            async with asyncio.timeout(self._silence_s):
                data = await self._read()
        except TimeoutError as error:
            raise PeerSilent(seconds=self._silence_s) from error
        self.is_waiting = False
        self._received_bytes += len(data)
        self._count_bytes(len(data))
        return data


class UploadReceiver:
    """Receives one range of chunks.

    `planned` contains the IDs already recorded for the first chunks. `cipher` encrypts the chunks, or is None to store
    them unencrypted. `content` is the running digest of all chunks before the range, which is continued here, or None
    if no digest is needed. `note` is called with the digest after each chunk. `on_chunk` is awaited with each chunk's
    position in the file, its ID and its content.
    """

    def __init__(
        self,
        context: TransferContext,
        chunk_range: ChunkRange,
        planned: list[PlannedChunk],
        read: Read,
        *,
        cipher: ContentCipher | None,
        content: ContentDigest | None,
        note: Callable[[ContentDigest], None] = lambda _: None,
        on_chunk: OnChunk | None = None,
    ) -> None:
        self._context = context
        self._db = context.db
        self._writer = context.writer
        self._range = chunk_range
        self._cache = context.cache
        self._reader = ByteReader(
            read,
            chunk_range.length,
            context.silence_s,
            chunk_range.wrong_size,
            context.metrics.transferred_bytes.labels("in").inc,
        )
        self._cipher = cipher
        self._should_compress = chunk_range.is_compressible and context.compresses
        self._content = content
        self._on_digest = note
        self._on_chunk = on_chunk
        self._initial_plan = planned
        self._unplanned_positions = chunk_range.positions[len(planned) :]
        self._planned: asyncio.Queue[PlannedChunk] = asyncio.Queue()
        for chunk in planned:
            self._planned.put_nowait(chunk)
        # The chunks whose acknowledgements haven't been recorded yet.
        self.pending_acks: list[StoredChunk] = []
        # The earliest time for the next write of acknowledgements, on the event loop's clock. If the range has only one
        # chunk, the caller writes its acknowledgement.
        self._next_ack_write_at = 0.0 if len(chunk_range.positions) > 1 else math.inf
        # The number of chunks currently being sent to nodes.
        self._chunks_in_flight = 0
        self._is_ack_writer_waiting = False
        # Once all chunks have arrived, the caller writes the remaining acknowledgements.
        self._has_all_chunks = False
        self._write_acks_now = asyncio.Event()
        # The smallest quorum used for any chunk.
        self.quorum = context.nodes.settings.write_quorum

    async def run(self) -> None:
        """Receive all chunks in the range and store them on nodes.

        Raises: the range's `wrong_size` error, PeerSilent, TooManySlow, UploadEnded, and any error from `ChunkWriter`.
        """
        lease_task = asyncio.create_task(self._keep_renewing_lease())
        try:
            async with asyncio.TaskGroup() as send_tasks:
                try:
                    await self._receive_all(send_tasks)
                except BaseException:
                    if self._range.is_kept:
                        # The upload can be resumed, so give newly created tasks a chance to start. Once started, they
                        # store their chunk even if cancelled.
                        await asyncio.sleep(0)
                    raise
        except BaseExceptionGroup as group:
            raise _first_error(group) from group
        finally:
            lease_task.cancel()

    async def _keep_renewing_lease(self) -> None:
        """Stop the upload from expiring while it waits for nodes or memory, which can outlast its lease."""
        while True:
            # Sleep for a third of the lease.
            await asyncio.sleep(self._range.lease_us / 3_000_000)
            is_waiting_for_server = self._chunks_in_flight > 0 or not self._reader.is_waiting
            if is_waiting_for_server:
                # With no stored or planned chunks, `record_progress` only renews the lease.
                # A failure can be ignored here, because recording the next acknowledgement will hit the same error.
                with suppress(CloudError):
                    await self._db.run(uploads.record_progress, self._range.upload_id, [], [], self._range.lease_us)

    async def run_and_record(self) -> None:
        """Receive and store the chunks, and save the upload's progress in the database even after an error.

        Unlike `run`, this also records the IDs planned for the first chunks, and the acknowledgements (which nodes
        store a chunk) that are still pending at the end.
        """
        try:
            await self._db.run(
                uploads.record_progress, self._range.upload_id, [], self._initial_plan, self._range.lease_us
            )
            await self.run()
        except BaseException:
            # A failure to save progress mustn't hide the original error.
            with suppress(CloudError):
                try:
                    await self._write_acks(newly_planned=[])
                finally:
                    # Delete the unsent IDs even if the request has been cancelled in the meantime.
                    await self._db.run(unused_chunks.delete_unsent, sorted(self._range.unsent))
            raise
        await self._write_acks(newly_planned=[])

    async def _receive_all(self, send_tasks: asyncio.TaskGroup) -> None:
        """Read each chunk from the client, and store it in the background while the next one arrives."""
        for position in self._range.positions:
            if self._planned.empty():
                # A chunk can't be sent until its ID is in the database. New IDs are recorded together with the
                # acknowledgements of stored chunks, so bring that write forward.
                self._write_acks_now.set()
            planned = await self._planned.get()
            length = self._range.range_length(range(position, position + 1))
            parts, reservation = await self._create_buffer(length).receive(self._read_and_admit(planned, length))
            try:
                chunk = await self._prepare(planned, length, parts)
            except BaseException:
                reservation.release()
                raise
            send_tasks.create_task(self._send(chunk, length, reservation)).add_done_callback(reservation.release)
            # Without this, the bytes would stay in memory outside the budget until the next chunk arrives.
            del parts, chunk
        await self._reader.expect_end()
        self._has_all_chunks = True
        # Wake any task waiting to write acknowledgements, so that it can finish.
        self._write_acks_now.set()

    def _create_buffer(self, length: int) -> UploadBuffer:
        """Prepare to receive one chunk. Visitors to an account's links share a budget separate from the owner's."""
        context = self._context
        account_id = self._range.account_id
        is_guest = self._range.is_guest
        return UploadBuffer(
            context.budget,
            length,
            account=visitor_queue_name(account_id) if is_guest else account_id,
            # Each visitor is also limited by device, which comes from the current request.
            device=CURRENT_PEER.get().device if is_guest else None,
            is_lagging=context.nodes.is_congested,
            folder=context.spool_folder,
            spool_wait_s=context.spool_wait_s,
        )

    async def _read_and_admit(self, planned: PlannedChunk, length: int) -> AsyncIterator[memoryview]:
        """Yield a chunk's bytes, then wait until the drive's owner is within their limit for unused chunks."""
        async for part in self._reader.parts(length):
            yield part
        if not await self._writer.admit({planned.chunk_id: length}):
            # The chunk no longer belongs to an open upload.
            raise UploadEnded
        self._range.unsent.remove(planned.chunk_id)

    async def _prepare(self, planned: PlannedChunk, length: int, parts: list[memoryview]) -> ChunkData:
        """Add a chunk to the file's digest and encrypt it, in another thread unless the chunk is small.

        An encrypted chunk that's needed for previews is also put in the gateway's cache, to avoid fetching it back from
        a node.
        """
        if length < INLINE_BYTES:
            chunk = self._digest_and_encrypt(planned, parts)
        else:
            chunk = await asyncio.to_thread(self._digest_and_encrypt, planned, parts)
        if self._content is not None:
            self._on_digest(self._content)
        # Subtracting `shift` turns the position recorded in the database back into the position in the file.
        position = planned.position - self._range.shift
        if self._on_chunk:
            await self._on_chunk(position, planned.chunk_id, parts)
        if self._cipher and self._range.is_needed_for_preview(position):
            self._cache.put(chunk, CachePriority.CONTENT)
        return chunk

    def _digest_and_encrypt(self, planned: PlannedChunk, parts: list[memoryview]) -> ChunkData:
        if self._content is not None:
            self._content.add(planned.chunk_id, parts)
        position = planned.position - self._range.shift
        return build_chunk(self._cipher, planned.chunk_id, position, parts, compress=self._should_compress)

    async def _send(self, chunk: ChunkData, length: int, reservation: Share) -> None:
        """Store a chunk on nodes and release its memory. When due, write acknowledgements and plan more IDs."""
        storing = self._store(chunk, length)
        with reservation, self._context.budget.demote_if_slow(reservation):
            # A resumable upload finishes storing the chunk even if the request is cancelled.
            await (_run_to_completion(storing) if self._range.is_kept else storing)
            # The bytes must be freed before another chunk gets their share of the budget.
            del chunk, storing
        await self._write_acks_when_due()

    async def _write_acks_when_due(self) -> None:
        """Record the stored chunks in one batch and plan more IDs, unless another task is already waiting to do so."""
        if not self._is_ack_writer_waiting and await self._wait_until_write_due():
            self._next_ack_write_at = asyncio.get_running_loop().time() + RECEIPTS_EVERY_S
            self._write_acks_now.clear()
            # IDs are recorded before their chunks are sent. Create one per stored chunk, to keep the same number ready.
            newly_planned = self._range.plan(self._unplanned_positions[: len(self.pending_acks)])
            self._unplanned_positions = self._unplanned_positions[len(newly_planned) :]
            await self._write_acks(newly_planned)

    async def _write_acks(self, newly_planned: list[PlannedChunk]) -> None:
        """Record the stored chunks and the new chunk IDs in one transaction, then make those IDs available."""
        stored = self.pending_acks
        self.pending_acks = []
        await self._db.run(uploads.record_progress, self._range.upload_id, stored, newly_planned, self._range.lease_us)
        for chunk in newly_planned:
            self._planned.put_nowait(chunk)

    async def _wait_until_write_due(self) -> bool:
        """Wait until acknowledgements can be written again, and return whether this task must write them.

        A single waiting task writes the acknowledgements for all chunks stored in the meantime.
        """
        if asyncio.get_running_loop().time() >= self._next_ack_write_at:
            return True
        self._is_ack_writer_waiting = True
        with suppress(TimeoutError):
            async with asyncio.timeout_at(self._next_ack_write_at):
                await self._write_acks_now.wait()
        self._is_ack_writer_waiting = False
        # Once all chunks have arrived, the caller of `run` writes the remaining acknowledgements.
        return not self._has_all_chunks

    async def _store(self, chunk: ChunkData, length: int) -> None:
        """Store a chunk on nodes and queue its acknowledgement.

        `length` is the chunk's size before compression and encryption.
        """
        self._chunks_in_flight += 1
        try:
            copies = await self._writer.store(chunk)
        finally:
            self._chunks_in_flight -= 1
        # The required copy count can change during an upload, so remember the lowest.
        self.quorum = min(self.quorum, copies.quorum)
        saved_bytes = compute_saved_bytes(self._cipher, chunk, length)
        self.pending_acks.append(StoredChunk(chunk.chunk_id, length, chunk.checksum, copies.node_ids, saved_bytes))


def plan_chunk(position: int) -> PlannedChunk:
    return PlannedChunk(position, secrets.token_hex(16))


async def _run_to_completion(work: Coroutine[Any, Any, None]) -> None:
    """Run `work` to completion, delaying any cancellation until it has finished."""
    task = asyncio.ensure_future(work)
    try:
        await run_shielded(task)
    except asyncio.CancelledError:
        await asyncio.gather(task, return_exceptions=True)
        raise


def _first_error(group: BaseExceptionGroup[BaseException]) -> BaseException:
    """Return the first error, which caused the other tasks to be cancelled."""
    error = group.exceptions[0]
    return _first_error(error) if isinstance(error, BaseExceptionGroup) else error
