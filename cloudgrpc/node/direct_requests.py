"""Handle a client's direct request for a chunk, if the client's ticket authorises it."""

from __future__ import annotations

import os
import threading
from collections import deque
from contextlib import contextmanager
from dataclasses import dataclass
from http import HTTPStatus
from typing import TYPE_CHECKING

from cloudgrpc.common.chunks.base import ChunkData
from cloudgrpc.common.network.chunk_http import PATH
from cloudgrpc.common.system.durable_io import MAX_DIRECT_BYTES, FileImage
from cloudgrpc.core.transfers import tickets
from cloudgrpc.errors import BadInput, CloudError
from cloudgrpc.node.stores.disk import HEADER

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping

    from cloudgrpc.common.network.chunk_http import ChunkConnection
    from cloudgrpc.common.system.meters import ProcessMetrics
    from cloudgrpc.core.transfers.tickets import DirectAccess, Ticket
    from cloudgrpc.node.chunk_forwarding import ChunkForwarder
    from cloudgrpc.node.stores.disk import DiskStore

OK_STATUS_LINE = "HTTP/1.1 200 OK"

# Buffers are reused, because zeroing a new one for each chunk took 10% of an upload's CPU time.
BUFFER_POOL_SIZE = 8


@dataclass(frozen=True)
class DirectLimits:
    """A node's limits for direct clients. A rejected client falls back to another node or the gateway."""

    connections: int = 256
    connections_per_peer: int = 64
    # Concurrent requests are limited because each write keeps a chunk in memory.
    requests: int = 48
    requests_of_account: int = 32
    # Timeout for the TLS handshake, and for receiving the next request's headers.
    head_s: float = 5.0
    silence_s: float = 30.0
    request_s: float = tickets.REQUEST_TIMEOUT_MS / 1000
    onward_s: float = tickets.ONWARD_S


class ConcurrencyLimit:
    """A thread-safe limit on concurrent use, both in total and per holder."""

    def __init__(self, limit: int, limit_per_holder: int) -> None:
        self._limit = limit
        self._limit_per_holder = limit_per_holder
        self._taken: dict[str, int] = {}
        self._total = 0
        self._lock = threading.Lock()

    def take(self, holder: str) -> bool:
        with self._lock:
            taken = self._taken.get(holder, 0)
            is_free = self._total < self._limit and taken < self._limit_per_holder
            if is_free:
                self._taken[holder] = taken + 1
                self._total += 1
            return is_free

    def release(self, holder: str) -> None:
        with self._lock:
            self._total -= 1
            if remaining := self._taken.pop(holder) - 1:
                self._taken[holder] = remaining


class DirectRequests:
    def __init__(
        self,
        store: DiskStore,
        access: Callable[[], DirectAccess],
        forwarder: ChunkForwarder,
        metrics: ProcessMetrics,
        limits: DirectLimits,
    ) -> None:
        self._store = store
        self._access = access
        self._forwarder = forwarder
        self._limits = limits
        self._concurrency_limit = ConcurrencyLimit(limits.requests, limits.requests_of_account)
        self._buffers = deque[FileImage](maxlen=BUFFER_POOL_SIZE)
        self._count_in = metrics.transferred_bytes.labels("in").inc
        self._count_out = metrics.transferred_bytes.labels("out").inc

    def serve(self, connection: ChunkConnection) -> None:
        """Handle requests until one is rejected. Raises: OSError."""
        while (status := self._handle_request(connection)) is None:
            pass
        connection.send_head(f"HTTP/1.1 {status.value} {status.phrase}", 0, connection="close")

    def _handle_request(self, connection: ChunkConnection) -> HTTPStatus | None:
        """Handle one request. Return the error status to reject it with, or None if a response has been sent."""
        connection.set_timeouts(self._limits.head_s, self._limits.head_s)
        (method, path, _), headers = connection.read_head()
        admitted = self._access().verify_ticket(headers.get("ticket", ""), method, path.removeprefix(PATH))
        if admitted is None:
            return HTTPStatus.FORBIDDEN
        # `key` is the key that signed the ticket. A write uses it to read the next hop and sign the acknowledgement.
        ticket, key = admitted
        length = ticket.length if method == tickets.WRITE else 0
        if headers.get("content-length", "0") != str(length) or "transfer-encoding" in headers:
            return HTTPStatus.BAD_REQUEST
        # The holder is a pseudonym for the account, so the node can apply per-account limits without identifying it.
        if not self._concurrency_limit.take(ticket.holder):
            return HTTPStatus.TOO_MANY_REQUESTS
        try:
            connection.set_timeouts(self._limits.request_s, self._limits.silence_s)
            if method == tickets.WRITE:
                return self._write(connection, ticket, key, headers)
            return self._read(connection, ticket)
        finally:
            self._concurrency_limit.release(ticket.holder)

    def _read(self, connection: ChunkConnection, ticket: Ticket) -> HTTPStatus | None:
        """Send a chunk straight from its file, unverified. Return an error status, or None if it was sent."""
        try:
            descriptor = self._store.open_unverified(ticket.chunk_id, ticket.length)
        except CloudError:
            return HTTPStatus.NOT_FOUND
        try:
            connection.send_head(OK_STATUS_LINE, ticket.length)
            connection.send_file(descriptor, HEADER.size, ticket.length)
        finally:
            os.close(descriptor)
        self._count_out(ticket.length)
        return None

    def _write(
        self, connection: ChunkConnection, ticket: Ticket, key: bytes, headers: Mapping[str, str]
    ) -> HTTPStatus | None:
        """Store a client's chunk, forward it to the next node if requested, and send signed acknowledgements.

        `key` is the key that signed the ticket. Return an error status, or None if a response has been sent.
        """
        hop = tickets.parse_hop(headers.get("onward", ""), key, ticket.chunk_id)
        try:
            with self._borrow_buffer(ticket.length) as data:
                connection.read_body(data)
                chunk = ChunkData(ticket.chunk_id, data, headers.get("checksum", ""))
                self._store.put_new(chunk)
                # The next hop's ticket was issued at the same time as this one, so it's useless once this one has
                # expired.
                is_fresh = self._access().clock_ms < ticket.expires_ms
                forwarded = self._forwarder.send(hop, chunk) if hop and is_fresh else {}
        except BadInput:
            return HTTPStatus.CONFLICT
        except CloudError:
            return HTTPStatus.INSUFFICIENT_STORAGE
        self._count_in(ticket.length)
        self._count_out(ticket.length if forwarded else 0)
        receipt = tickets.sign_acknowledgement(key, ticket.chunk_id, ticket.length, chunk.checksum)
        onward_receipts = " ".join(f"{node_id}={text}" for node_id, text in forwarded.items())
        connection.send_head(OK_STATUS_LINE, 0, receipt=receipt, onward_receipts=onward_receipts)
        return None

    @contextmanager
    def _borrow_buffer(self, length: int) -> Iterator[memoryview]:
        try:
            buffer = self._buffers.pop()
        except IndexError:
            buffer = FileImage(MAX_DIRECT_BYTES)
        yield buffer.content(HEADER.size, length)
        self._buffers.append(buffer)
