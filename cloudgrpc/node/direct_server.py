"""Accept direct client connections to a node.

Each connection gets its own thread, which takes half as much CPU time as using the event loop.
"""

from __future__ import annotations

import asyncio
import logging
import secrets
import socket
import threading
from typing import TYPE_CHECKING

from cloudgrpc.common.network import rpc
from cloudgrpc.common.network.chunk_http import ChunkConnection, tune
from cloudgrpc.common.network.tcp_acceptor import accept
from cloudgrpc.common.network.tls_contexts import create_server_context
from cloudgrpc.common.system import clock
from cloudgrpc.core.transfers.tickets import DirectAccess, derive_current_keys
from cloudgrpc.node.chunk_forwarding import ChunkForwarder
from cloudgrpc.node.direct_requests import ConcurrencyLimit, DirectLimits, DirectRequests
from cloudgrpc.node.stores.disk import DiskStore

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.common.system.meters import ProcessMetrics
    from cloudgrpc.config import Node

log = logging.getLogger(__name__)

DEFAULT_LIMITS = DirectLimits()


class DirectServer:
    """Serve chunks from `store`, if it's a DiskStore and the settings allow it. `tls` is None for plaintext."""

    def __init__(
        self,
        store: object,
        settings: Node,
        metrics: ProcessMetrics,
        tls: Callable[[], rpc.Tls] | None,
        limits: DirectLimits = DEFAULT_LIMITS,
    ) -> None:
        # Connections for forwarding uploaded chunks to the next node.
        self._forwarder = ChunkForwarder(tls, limits.onward_s)
        self._requests = None
        if isinstance(store, DiskStore):
            self._requests = DirectRequests(store, self.access, self._forwarder, metrics, limits)
        self._settings = settings
        self._limits = limits
        self._context = create_server_context(tls) if tls else None
        # Never persisted: tickets and acknowledgements, like the monotonic clock, are only valid within this process.
        self._secret = secrets.token_bytes(32)
        self._port = 0
        self._listener: socket.socket | None = None
        self._connection_limit = ConcurrencyLimit(limits.connections, limits.connections_per_peer)
        self._threads: dict[ChunkConnection, threading.Thread] = {}

    def access(self) -> DirectAccess:
        """Return the details a gateway needs to issue tickets. The port is 0 if the server isn't listening."""
        clock_ms = int(clock.monotonic() * 1000)
        return DirectAccess(
            self._settings.direct_host, self._port, derive_current_keys(self._secret, clock_ms), clock_ms
        )

    def listen(self, host: str) -> None:
        """Open the port. Raises: PortInUse, AddressUnusable."""
        if self._requests is None or not self._settings.direct:
            return
        port = self._settings.direct_port
        rpc.check_port(host, port, "[node] direct_port")
        family, *_, address = socket.getaddrinfo(host.strip("[]"), port, type=socket.SOCK_STREAM)[0]
        is_dual = address[0] == "::" and socket.has_dualstack_ipv6()
        self._listener = socket.create_server(address, family=family, dualstack_ipv6=is_dual)
        self._listener.setblocking(False)
        self._port = self._listener.getsockname()[1]
        log.debug("serving clients on %s", rpc.address(host, self._port))

    async def run(self) -> None:
        """Serve until cancelled, then close all connections."""
        if self._listener is None or self._requests is None:
            await asyncio.get_running_loop().create_future()
            return
        try:
            while True:
                accepted, (peer, *_) = await accept(self._listener)
                self._start_connection(self._requests, accepted, peer)
                # Yield to the event loop. `accept` never waits while clients are queued, which would block heartbeats.
                await asyncio.sleep(0)
        finally:
            self._listener.close()
            self._forwarder.close()
            for connection, thread in self._threads.copy().items():
                connection.interrupt()
                thread.join(self._limits.head_s)

    def _start_connection(self, requests: DirectRequests, accepted: socket.socket, peer: str) -> None:
        """Serve a new connection in its own thread, or close it if the per-IP or total limit has been reached."""
        if not self._connection_limit.take(peer):
            accepted.close()
            return
        connection = ChunkConnection(accepted)
        try:
            tune(accepted, is_loopback=rpc.is_loopback(peer))
            thread = threading.Thread(target=self._serve, args=(requests, connection, peer), daemon=True)
            self._threads[connection] = thread
            thread.start()
        except OSError, RuntimeError:
            # The client disconnected, or the system ran out of threads.
            self._close_connection(connection, peer)

    def _serve(self, requests: DirectRequests, connection: ChunkConnection, peer: str) -> None:
        try:
            if self._context:
                connection.set_timeouts(self._limits.head_s, self._limits.head_s)
                connection.start_tls(self._context)
            requests.serve(connection)
        except OSError as error:
            log.debug("client %s: %r", peer, error)
        finally:
            self._close_connection(connection, peer)

    def _close_connection(self, connection: ChunkConnection, peer: str) -> None:
        self._connection_limit.release(peer)
        connection.close()
        self._threads.pop(connection, None)
