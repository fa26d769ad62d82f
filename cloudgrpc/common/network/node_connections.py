"""Fetch and send chunks over a pool of reusable node connections."""

from __future__ import annotations

import threading
import time
from typing import TYPE_CHECKING, Protocol, TypeVar

from cloudgrpc.common.network.chunk_http import PATH, ChunkConnection
from cloudgrpc.core.transfers.tickets import ONWARD_S, READ, REQUEST_TIMEOUT_MS, TICKET_LIFETIME_MS, WRITE

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.pb import cloud_storage_pb2 as pb

T = TypeVar("T")

# A ticket is the gateway's short-lived permission to access a chunk on a node. Tickets older than this, half of their
# lifetime, are replaced before use.
MAX_TICKET_AGE_S = TICKET_LIFETIME_MS / 2000

# These timeouts are short because only clients on fast connections download directly.
FETCH_TIMEOUT_S = 15.0
FETCH_IDLE_TIMEOUT_S = 3.0
SEND_TIMEOUT_S = REQUEST_TIMEOUT_MS / 1000
SEND_SILENCE_S = 5.0

# How long an idle connection can be reused. The node closes it one second later.
MAX_IDLE_S = 4.0

# How long a node is skipped after a failure.
SKIP_S = 60.0


class Stopped(Exception):
    """Raised in every thread that is running a transfer when the transfers are cancelled."""


class NodeConnector(Protocol):
    """Connects to nodes and tracks which ones have failed."""

    def is_usable(self, node: pb.DirectNode) -> bool: ...

    def leave_out(self, node: pb.DirectNode) -> None: ...

    def connect(self, node: pb.DirectNode) -> ChunkConnection: ...


class NodeRequestRejected(OSError):
    """A node responded with an error."""


class CopyAbsent(NodeRequestRejected):
    """A node can't read its copy of a chunk."""


class NodeConnections:
    """A thread-safe pool of node connections. Requests raise OSError, or Stopped after `cancel`."""

    def __init__(self, connector: NodeConnector) -> None:
        self._connector = connector
        self._lock = threading.Lock()
        # Maps each idle connection to its node's ID and the time when it became idle.
        self._idle: dict[ChunkConnection, tuple[str, float]] = {}
        self._busy: set[ChunkConnection] = set()
        self._is_cancelled = False

    def fetch(self, ticket: pb.NodeTicket, chunk_id: str, buffer: memoryview) -> None:
        """Fill `buffer` with an encrypted chunk, which the caller must verify."""

        def request(connection: ChunkConnection) -> None:
            connection.set_timeouts(FETCH_TIMEOUT_S, FETCH_IDLE_TIMEOUT_S)
            _send_request_head(connection, READ, ticket, chunk_id, 0)
            _read_response_head(connection, len(buffer))
            connection.read_body(buffer)

        self._run(ticket.node, request)

    def send(
        self,
        ticket: pb.NodeTicket,
        chunk_id: str,
        data: memoryview,
        checksum: str,
        *,
        on_sent: Callable[[int], None] = lambda _: None,
        within_s: float = SEND_TIMEOUT_S,
    ) -> dict[str, str]:
        """Store an encrypted chunk on the ticket's node and return the acknowledgements, keyed by node ID.

        The ticket is the gateway's authorisation for this write. `ticket.onward` lets the node forward the chunk to
        other nodes, whose acknowledgements are also returned. The acknowledgements prove to the gateway that the copies
        exist. `on_sent` is called with the number of bytes sent so far. `within_s` is the timeout for the whole
        request.
        """
        deadline = time.monotonic() + within_s

        def request(connection: ChunkConnection) -> dict[str, str]:
            started_at = time.monotonic()
            sent_bytes = 0

            def allow_pause(seconds: float) -> None:
                """Set the idle timeout to `seconds` plus the time that this request has taken so far.

                On a slow connection, bytes already counted as sent can still be waiting in buffers.
                """
                now = time.monotonic()
                connection.set_timeouts(deadline - now, seconds + now - started_at)

            def record_sent(count: int) -> None:
                nonlocal sent_bytes
                sent_bytes += count
                on_sent(sent_bytes)
                allow_pause(SEND_SILENCE_S)

            allow_pause(SEND_SILENCE_S)
            _send_request_head(connection, WRITE, ticket, chunk_id, len(data), checksum=checksum, onward=ticket.onward)
            connection.send(data, record_sent)
            allow_pause(SEND_SILENCE_S + ONWARD_S)
            headers = _read_response_head(connection, 0)
            onward_acks = (word.partition("=") for word in headers.get("onward-receipts", "").split())
            return {ticket.node.node_id: headers.get("receipt", ""), **{node: text for node, _, text in onward_acks}}

        return self._run(ticket.node, request)

    def check_running(self) -> None:
        if self._is_cancelled:
            raise Stopped

    def cancel(self) -> None:
        """Abort all requests and close all connections."""
        with self._lock:
            self._is_cancelled = True
            for connection in self._busy:
                connection.interrupt()
            while self._idle:
                self._idle.popitem()[0].close()

    def _run(self, node: pb.DirectNode, request: Callable[[ChunkConnection], T]) -> T:
        """Run a request on an idle or new connection to the node and return its result.

        If a reused connection turns out to be closed, the request is retried on another. After any other network
        failure, the node is skipped for a while. A node that rejects the request isn't skipped, because it did respond.
        """
        while self._connector.is_usable(node):
            reused = self._take_idle(node.node_id)
            try:
                return self._run_on_connection(reused or self._connector.connect(node), node.node_id, request)
            except NodeRequestRejected:
                raise
            except OSError as error:
                self.check_running()
                # Except for a timeout, a failure on a reused connection just means the node closed it while it was
                # idle.
                if reused is None or isinstance(error, TimeoutError):
                    self._connector.leave_out(node)
                    raise
        raise ConnectionError("the node is being skipped")

    def _take_idle(self, node_id: str) -> ChunkConnection | None:
        """Take an idle connection to the node from the pool, or return None. Close any expired ones found."""
        with self._lock:
            self.check_running()
            for connection, (idle_node_id, since) in list(self._idle.items()):
                if time.monotonic() - since > MAX_IDLE_S:
                    del self._idle[connection]
                    connection.close()
                elif idle_node_id == node_id:
                    del self._idle[connection]
                    return connection
        return None

    def _run_on_connection(
        self, connection: ChunkConnection, node_id: str, request: Callable[[ChunkConnection], T]
    ) -> T:
        """Run a request so that `cancel` can interrupt it. Return the connection to the pool only on success."""
        is_reusable = False
        try:
            with self._lock:
                self.check_running()
                self._busy.add(connection)
            result = request(connection)
            is_reusable = True
            return result
        finally:
            with self._lock:
                self._busy.discard(connection)
                if is_reusable and not self._is_cancelled:
                    self._idle[connection] = node_id, time.monotonic()
                else:
                    connection.close()


def _send_request_head(
    connection: ChunkConnection, method: str, ticket: pb.NodeTicket, chunk_id: str, length: int, **headers: str
) -> None:
    host = ticket.node.certificate_name
    if not f"{host}{ticket.ticket}{ticket.onward}".isprintable() or not chunk_id.isalnum():
        raise ConnectionError("the ticket is invalid")
    connection.send_head(f"{method} {PATH}{chunk_id} HTTP/1.1", length, host=host, ticket=ticket.ticket, **headers)


def _read_response_head(connection: ChunkConnection, length: int) -> dict[str, str]:
    (_, status, _), headers = connection.read_head()
    if status != "200":
        raise CopyAbsent if status == "404" else NodeRequestRejected(status)
    if headers.get("content-length") != str(length):
        raise ConnectionError("the response has an unexpected length")
    return headers
