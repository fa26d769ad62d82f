"""Download part of a file directly from the nodes.

If no node delivers a chunk intact, that chunk is downloaded through the gateway.
"""

from __future__ import annotations

import time
from collections import Counter, deque
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import closing, suppress
from itertools import cycle
from typing import TYPE_CHECKING

from cloudgrpc.common.network.node_connections import MAX_TICKET_AGE_S, CopyAbsent, NodeConnections
from cloudgrpc.common.system.buffers import LargeBuffer
from cloudgrpc.common.system.console import wait_for_result
from cloudgrpc.core.encryption.sealing import TAG_BYTES, ContentCipher
from cloudgrpc.core.transfers.chunking import CHUNK_BYTES, count_chunks
from cloudgrpc.errors import ChunkCorrupt, CloudError, ContentDiffers
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import Callable, Generator, Iterator

    from cloudgrpc.client.session import Session
    from cloudgrpc.client.transfers.retries import Calls

# Includes the chunk that is currently being written.
MAX_CONCURRENT_CHUNKS = 3

# The number of bad copies of one file after which a node is no longer used.
MAX_BAD_COPIES = 3


class DirectDownload:
    """A direct download of the file version that `info` describes.

    `relayed(offset, length)` is the fallback, which yields bytes through the gateway.
    """

    def __init__(
        self, session: Session, file_id: str, info: pb.FileInfo, relayed: Callable[[int, int], Generator[memoryview]]
    ) -> None:
        self._session = session
        self._connectivity = session.gateway.node_reach
        self._file_id = file_id
        self._info = info
        self._relayed = relayed
        self._connections = NodeConnections(self._connectivity)
        self._doubts = Counter[str]()

    def iter_pieces(self, calls: Calls, offset: int, end: int, piece_bytes: int) -> Generator[memoryview, None, int]:
        """Yield verified bytes starting at offset `offset`, and return the offset reached.

        Each piece is only valid until the next one is requested. If the returned offset is less than `end`, the rest
        must be downloaded through the gateway.

        Raises: any error from the gateway; Stopped.
        """
        threads = ThreadPoolExecutor(MAX_CONCURRENT_CHUNKS, thread_name_prefix="fetch")
        try:
            with calls.track_call(self._connections):
                for chunk in self._iter_chunks(threads, offset, end):
                    wanted = chunk[offset % CHUNK_BYTES :][: end - offset]
                    for start in range(0, len(wanted), piece_bytes):
                        self._connections.check_running()
                        yield wanted[start : start + piece_bytes]
                    offset += len(wanted)
        finally:
            threads.shutdown(wait=False, cancel_futures=True)
        return offset

    def _iter_chunks(self, threads: ThreadPoolExecutor, start: int, end: int) -> Iterator[memoryview]:
        """Yield the decrypted chunks covering bytes `start` to `end` in order, fetching them concurrently.

        The buffers are reused, so a chunk is only valid until the next one is requested. Each buffer has space for both
        the encrypted and the decrypted chunk.
        """
        buffers = cycle(memoryview(LargeBuffer(2 * CHUNK_BYTES + TAG_BYTES)) for _ in range(MAX_CONCURRENT_CHUNKS))
        running = deque[Future[memoryview]]()
        for cipher, chunk in self._iter_tickets(start, end):
            running.append(threads.submit(self._fetch, cipher, chunk, next(buffers)))
            if len(running) == MAX_CONCURRENT_CHUNKS:
                yield wait_for_result(running.popleft())
        while running:
            yield wait_for_result(running.popleft())

    def _iter_tickets(self, start: int, end: int) -> Iterator[tuple[ContentCipher, pb.ChunkTickets]]:
        """Yield the cipher and tickets for each chunk covering bytes `start` to `end`.

        A ticket is a short-lived permission from the gateway to read a chunk from one node. Tickets are fetched in
        pages and refreshed before they expire. Iteration stops early if no node is reachable (`share` is 0) or the
        gateway doesn't issue a ticket. The caller then downloads the rest through the gateway.
        """
        page = deque[pb.ChunkTickets]()
        cipher = ContentCipher(b"")
        requested_at = 0.0
        for position in range(start // CHUNK_BYTES, count_chunks(end)):
            if not self._connectivity.share:
                return
            if not page or time.monotonic() - requested_at > MAX_TICKET_AGE_S:
                offset = max(start, position * CHUNK_BYTES)
                requested_at = time.monotonic()
                reply = self._request_tickets(offset, end - offset)
                page = deque(reply.chunks)
                cipher = ContentCipher(reply.data_key)
            if not page or page[0].position != position:
                return
            yield cipher, page.popleft()

    def _fetch(self, cipher: ContentCipher, chunk: pb.ChunkTickets, buffer: memoryview) -> memoryview:
        """Fetch and decrypt one chunk into `buffer`, and return the plaintext.

        Uses the first node that delivers the chunk intact, and falls back to the gateway. `cipher.open` both decrypts
        and authenticates the chunk. `_report_bad_copy` reports a damaged or missing copy to the gateway.
        """
        offset = chunk.position * CHUNK_BYTES
        length = min(CHUNK_BYTES, self._info.file_size - offset)
        plaintext = buffer[:length]
        ciphertext = buffer[length : 2 * length + TAG_BYTES]
        for ticket in chunk.tickets:
            try:
                self._connections.fetch(ticket, chunk.chunk_id, ciphertext)
                cipher.open(chunk.chunk_id, chunk.position, ciphertext, plaintext)
            except ChunkCorrupt, CopyAbsent:
                self._report_bad_copy(ticket.node, offset)
            except OSError:
                continue
            else:
                return plaintext
        self._fill_through_gateway(offset, plaintext)
        return plaintext

    def _fill_through_gateway(self, offset: int, remaining: memoryview) -> None:
        """Fill the buffer `remaining` with the file's bytes, starting at `offset`.

        Raises: ContentDiffers if the gateway sends the wrong number of bytes.
        """
        with closing(self._relayed(offset, len(remaining))) as pieces:
            for piece in pieces:
                self._connections.check_running()
                if len(piece) > len(remaining):
                    raise ContentDiffers(name=self._info.filename)
                remaining[: len(piece)] = piece
                remaining = remaining[len(piece) :]
        if remaining:
            raise ContentDiffers(name=self._info.filename)

    def _report_bad_copy(self, node: pb.DirectNode, offset: int) -> None:
        self._doubts[node.node_id] += 1
        if self._doubts[node.node_id] >= MAX_BAD_COPIES:
            self._connectivity.leave_out(node)
        with suppress(CloudError):
            self._request_tickets(offset, 0, node.node_id)

    def _request_tickets(self, offset: int, length: int, doubted_node_id: str = "") -> pb.GetDownloadTicketsResponse:
        """Request tickets for a byte range of the file.

        If `doubted_node_id` is set, the gateway returns no tickets. Instead, it asks that node to verify its copy of
        the chunk at `offset`.
        """
        request = pb.GetDownloadTicketsRequest(
            session_token=self._session.token,
            file_id=self._file_id,
            version=self._info.version,
            offset=offset,
            length=length,
            doubted_node_id=doubted_node_id,
        )
        return self._session.gateway.call(self._session.gateway.direct.GetDownloadTickets, request)
