"""Fetch and send chunks over the connections that one transfer has to nodes."""

from __future__ import annotations

import threading
import time
from typing import TYPE_CHECKING, TypeVar

from cloudgrpc.client.transfers.retries import Stopped
from cloudgrpc.core.transfers.tickets import READ, TICKET_MS, WRITE
from cloudgrpc.network import rpc
from cloudgrpc.network.chunk_http import PATH, ChunkConnection

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.client.node_reach import NodeReach
    from cloudgrpc.pb import cloud_storage_pb2 as pb

T = TypeVar("T")

FRESH_S = TICKET_MS / 2000  # older tickets are replaced before they are used
FETCH_S, FETCH_SILENCE_S = 15.0, 3.0  # short, because only quick lines download directly
SEND_S, SEND_SILENCE_S = 120.0, 5.0
PIECE_BYTES, LOCAL_PIECE_BYTES = 64 << 10, 1 << 20


class Refused(OSError):
    """A node has answered with an error."""


class CopyAbsent(Refused):
    """A node cannot read its copy."""


class NodeConnections:
    """Safe to use from several threads. Requests raise OSError, or Stopped after `cancel`."""

    def __init__(self, reach: NodeReach) -> None:
        self._reach = reach
        self._lock = threading.Lock()
        self._idle: dict[str, list[ChunkConnection]] = {}
        self._busy: set[ChunkConnection] = set()
        self._is_cancelled = False

    def fetch(self, ticket: pb.NodeTicket, chunk_id: str, buffer: memoryview) -> None:
        """Fill `buffer` with an encrypted chunk, which the caller must verify."""

        def request(connection: ChunkConnection) -> None:
            connection.allow(FETCH_S, FETCH_SILENCE_S)
            _ask(connection, READ, ticket, chunk_id, 0)
            _answer(connection, len(buffer))
            connection.read_body(buffer)

        self._run(ticket.node, request)

    def send(
        self, ticket: pb.NodeTicket, chunk_id: str, data: memoryview, checksum: str, on_sent: Callable[[int], None]
    ) -> str:
        """Store an encrypted chunk and return the receipt. `on_sent` gets the number of bytes sent so far."""
        step = LOCAL_PIECE_BYTES if rpc.is_loopback(ticket.node.host) else PIECE_BYTES

        def request(connection: ChunkConnection) -> str:
            began = time.monotonic()
            connection.allow(SEND_S, SEND_SILENCE_S)
            _ask(connection, WRITE, ticket, chunk_id, len(data), checksum=checksum)
            for start in range(0, len(data), step):
                connection.send(data[start : start + step])
                on_sent(min(start + step, len(data)))
            patience_s = SEND_SILENCE_S + time.monotonic() - began  # on a slow line, much is still in buffers
            connection.allow(patience_s, patience_s)
            return _answer(connection, 0).get("receipt", "")

        return self._run(ticket.node, request)

    def check_running(self) -> None:
        if self._is_cancelled:
            raise Stopped

    def cancel(self) -> None:
        """End all requests and close all connections."""
        with self._lock:
            self._is_cancelled = True
            for connection in self._busy:
                connection.interrupt()
            while self._idle:
                for connection in self._idle.popitem()[1]:
                    connection.socket.close()

    def _run(self, node: pb.DirectNode, request: Callable[[ChunkConnection], T]) -> T:
        while self._reach.is_usable(node):
            with self._lock:
                self.check_running()
                idle = self._idle.setdefault(node.node_id, [])
                reused = idle.pop() if idle else None
            try:
                return self._use(reused or ChunkConnection(self._reach.connect(node)), idle, request)
            except Refused:
                raise
            except OSError as error:
                self.check_running()
                if reused is None or isinstance(error, TimeoutError):  # else the node has closed an idle connection
                    self._reach.leave_out(node)
                    raise
        raise ConnectionError("the node is left out")

    def _use(
        self, connection: ChunkConnection, idle: list[ChunkConnection], request: Callable[[ChunkConnection], T]
    ) -> T:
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
                    idle.append(connection)
                else:
                    connection.socket.close()


def _ask(
    connection: ChunkConnection, method: str, ticket: pb.NodeTicket, chunk_id: str, length: int, **headers: str
) -> None:
    host = ticket.node.certificate_name
    if not all(word.isprintable() and " " not in word for word in (host, ticket.ticket)) or not chunk_id.isalnum():
        raise ConnectionError("the ticket is not valid")
    connection.send_head(f"{method} {PATH}{chunk_id} HTTP/1.1", length, host=host, ticket=ticket.ticket, **headers)


def _answer(connection: ChunkConnection, length: int) -> dict[str, str]:
    (_, status, _), headers = connection.read_head()
    if status != "200":
        raise CopyAbsent if status == "404" else Refused(status)
    if headers.get("content-length") != str(length):
        raise ConnectionError("the answer has the wrong length")
    return headers
