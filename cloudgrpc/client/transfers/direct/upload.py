"""Encrypt consecutive chunks of an upload and send them directly to the nodes.

A chunk's nonce is derived from its ID, so each ID is only ever used for one read of the file. Falling back to another
node sends the same encrypted bytes, and a new attempt gets new IDs.
"""

from __future__ import annotations

import time
from collections import deque
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait
from contextlib import suppress
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

import xxhash

from cloudgrpc.client.transfers.direct.receipts import AcknowledgementBatcher
from cloudgrpc.client.transfers.local_files import local_fault
from cloudgrpc.common.network.node_connections import MAX_TICKET_AGE_S, NodeConnections
from cloudgrpc.common.system.buffers import LargeBuffer
from cloudgrpc.core.encryption.sealing import TAG_BYTES, ContentCipher
from cloudgrpc.core.transfers.chunking import CHUNK_BYTES
from cloudgrpc.core.transfers.tickets import PAGE_CHUNKS
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import Iterator

    from cloudgrpc.client.session import Session
    from cloudgrpc.client.transfers.file_source import OnProgress, Source
    from cloudgrpc.client.transfers.retries import Calls

MAX_CONCURRENT_CHUNKS = 4

# If a chunk takes longer than this, chunks are sent one at a time so that an interruption loses little work.
SLOW_CHUNK_S = 4.0

PROGRESS_INTERVAL_S = 0.1


@dataclass
class _OutgoingChunk:
    chunk: pb.ChunkTickets
    buffer: memoryview
    # The length before encryption.
    length: int
    sent_bytes: int = 0
    reported_bytes: int = 0
    began: float = field(default_factory=time.monotonic)

    def record_sent(self, sent_bytes: int) -> None:
        self.sent_bytes = max(self.sent_bytes, min(sent_bytes, self.length))


class DirectUpload:
    """A single attempt to upload one range of missing chunks."""

    def __init__(self, session: Session, source: Source, upload_id: str, on_progress: OnProgress) -> None:
        # The IDs of the chunks read so far, in order.
        self.chunk_ids: list[str] = []
        self._session = session
        self._source = source
        self._upload_id = upload_id
        self._on_progress = on_progress
        self._connections = NodeConnections(session.gateway.node_reach)
        self._acknowledgements = AcknowledgementBatcher(session, upload_id)
        self._running: dict[Future[pb.ChunkReceipts], _OutgoingChunk] = {}
        self._plain = memoryview(LargeBuffer(CHUNK_BYTES))
        self._buffers: list[memoryview] = []
        self._concurrency = 1

    def run(self, calls: Calls, positions: range) -> bool:
        """Send the chunks at `positions`, and return whether the gateway recorded all of them.

        If this returns False, the caller asks the gateway which chunks are missing and retries. Chunks are sent one at
        a time at first, and concurrently for as long as they finish within `SLOW_CHUNK_S`. The requests are registered
        with `calls` so that Ctrl-C can cancel them.

        Raises: FileChanged, LocalFile, any error from the gateway; Stopped.
        """
        with (
            ThreadPoolExecutor(MAX_CONCURRENT_CHUNKS, thread_name_prefix="send") as threads,
            calls.track_call(self._connections),
            calls.track_call(self._acknowledgements),
        ):
            for cipher, chunk in self._iter_tickets(positions):
                outgoing = self._encrypt(cipher, chunk)
                self._running[threads.submit(self._send, outgoing)] = outgoing
                while len(self._running) >= self._concurrency:
                    self._collect()
            while self._running:
                self._collect()
            self._acknowledgements.finish()
            return len(self.chunk_ids) == len(positions) and not self._acknowledgements.has_failed

    def _iter_tickets(self, positions: range) -> Iterator[tuple[ContentCipher, pb.ChunkTickets]]:
        """Yield the cipher and tickets for each chunk position.

        A ticket is a short-lived permission from the gateway to write a chunk to one node. Tickets are fetched in pages
        and refreshed before they expire. Pages are small on a slow connection, where extra tickets would expire unused.
        Iteration stops early if a chunk has failed or the gateway doesn't issue a ticket.
        """
        page = deque[pb.ChunkTickets]()
        cipher = ContentCipher(b"")
        requested_at = 0.0
        for position in positions:
            if self._acknowledgements.has_failed:
                return
            if not page or time.monotonic() - requested_at > MAX_TICKET_AGE_S:
                requested_at = time.monotonic()
                request = pb.GetUploadTicketsRequest(
                    session_token=self._session.token,
                    upload_id=self._upload_id,
                    first=position,
                    count=min(
                        PAGE_CHUNKS if self._concurrency > 1 else MAX_CONCURRENT_CHUNKS, positions.stop - position
                    ),
                    avoided_node_ids=self._session.gateway.node_reach.skipped_node_ids,
                )
                reply = self._session.gateway.call(self._session.gateway.direct.GetUploadTickets, request)
                page = deque(reply.chunks)
                cipher = ContentCipher(reply.data_key)
            if not page or page[0].position != position:
                return
            yield cipher, page.popleft()

    def _encrypt(self, cipher: ContentCipher, chunk: pb.ChunkTickets) -> _OutgoingChunk:
        """Read and hash a chunk of the file, then encrypt it (`cipher.close`) into a reusable buffer."""
        start = chunk.position * CHUNK_BYTES
        plaintext = self._plain[: self._source.size - start]
        try:
            self._source.read(start, plaintext)
        except OSError as error:
            raise local_fault(error, self._source.path) from error
        buffer = self._buffers.pop() if self._buffers else memoryview(LargeBuffer(CHUNK_BYTES + TAG_BYTES))
        cipher.close(chunk.chunk_id, chunk.position, [plaintext], buffer[: len(plaintext) + TAG_BYTES])
        self.chunk_ids.append(chunk.chunk_id)
        return _OutgoingChunk(chunk, buffer, len(plaintext))

    def _send(self, outgoing: _OutgoingChunk) -> pb.ChunkReceipts:
        """Send a chunk to the first node that accepts it, and return the acknowledgements.

        The result contains no acknowledgements if every node fails.
        """
        data = outgoing.buffer[: outgoing.length + TAG_BYTES]
        sent = pb.ChunkReceipts(chunk_id=outgoing.chunk.chunk_id, checksum=xxhash.xxh3_128_hexdigest(data))
        # One node is enough, because the nodes replicate the chunk themselves.
        for ticket in outgoing.chunk.tickets:
            with suppress(OSError):
                receipts = self._connections.send(
                    ticket, sent.chunk_id, data, sent.checksum, on_sent=outgoing.record_sent
                )
                sent.receipts.extend(pb.NodeReceipt(node_id=node, receipt=text) for node, text in receipts.items())
                break
        return sent

    def _collect(self) -> None:
        """Wait briefly for chunks to finish, report progress and forward their acknowledgements."""
        done, _ = wait(self._running, PROGRESS_INTERVAL_S, FIRST_COMPLETED)
        self._connections.check_running()
        for outgoing in self._running.values():
            if new_bytes := outgoing.sent_bytes - outgoing.reported_bytes:
                outgoing.reported_bytes += new_bytes
                self._on_progress(new_bytes)
        for future in done:
            outgoing = self._running.pop(future)
            self._buffers.append(outgoing.buffer)
            self._concurrency = MAX_CONCURRENT_CHUNKS if time.monotonic() - outgoing.began < SLOW_CHUNK_S else 1
            self._acknowledgements.add(future.result())
        self._acknowledgements.send_if_due()
