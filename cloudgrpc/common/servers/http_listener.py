"""Accept HTTP connections on the event loop that also serves gRPC, and evict connections when at capacity."""

from __future__ import annotations

import asyncio
import errno
import itertools
import logging
import socket
from collections import Counter
from contextlib import suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from cloudgrpc.common.network import rpc
from cloudgrpc.common.network.tcp_acceptor import accept, wait_until_readable
from cloudgrpc.common.network.tls_contexts import create_server_context
from cloudgrpc.common.servers import http_connection
from cloudgrpc.common.servers.client_socket import ClientSocket
from cloudgrpc.common.servers.process import MAX_CONNECTIONS, OTHER_PORT_SHARE, get_open_file_limit
from cloudgrpc.common.system import clock
from cloudgrpc.core.nodes.peers import NO_PROXIES, TrustedProxies, identify_visitor
from cloudgrpc.errors import PortInUse

if TYPE_CHECKING:
    from collections.abc import Callable

    from starlette.types import ASGIApp

    from cloudgrpc.common.network.rpc import Tls

log = logging.getLogger(__name__)

BACKLOG = 1024

DRAIN_POLL_S = 0.1
STOP_TIMEOUT_S = 1.0

# The first byte of every TLS connection: the record type of a handshake.
TLS_HANDSHAKE = b"\x16"

# The longest a connection waits for more of a request body to accumulate before reading it. This is shorter than the
# idle time after which a tus (resumable upload) client has to make way for another.
GATHER_S = 2.0

# The number of connections to accept in a row. Accepting only one per iteration of a busy event loop would leave the
# rest waiting in the backlog.
ACCEPT_BATCH_SIZE = 64

# A long timeout, because it includes sending the end of a response. `ClientSocket.finish` aborts a stalled connection
# sooner.
TLS_SHUTDOWN_TIMEOUT_S = 3600.0

# The minimum wasted time attributed to a connection. If all connections are busy, eviction then depends on the number
# of connections per address.
MIN_WASTED_S = 0.01


@dataclass(frozen=True)
class _AcceptedConnection:
    client: ClientSocket
    # The client's address as used for limits. For IPv6, this is a network.
    address: str


class HttpListener:
    """An HTTP server for an ASGI app.

    There's no per-address connection limit, because thousands of users may share an address. Instead, when the server
    is at capacity, a new connection evicts the one that has wasted the most time, weighted by the number of connections
    from its address.

    Pass 0 as `port` to use any free port. `flag` is the command-line option to mention in errors about the port. `tls`
    returns the certificate for each new connection, or is None for plain HTTP. With `is_tls_optional`, the port
    serves both, and the app must check each request's scheme. `silence_s` is how long the app waits before giving up on
    a silent sender. Connections from `proxies` may stay idle for longer. `file_share` is the fraction of the open file
    limit that the connections may use.
    """

    def __init__(
        self,
        app: ASGIApp,
        host: str,
        port: int,
        flag: str,
        *,
        tls: Callable[[], Tls] | None = None,
        is_tls_optional: bool = False,
        silence_s: float = 30.0,
        proxies: TrustedProxies = NO_PROXIES,
        file_share: float = OTHER_PORT_SHARE,
    ) -> None:
        self._proxies = proxies
        self._gather_s = min(GATHER_S, silence_s / 4)
        self._app = app
        self._host = host
        self._port = port
        self._flag = flag
        self._context = create_server_context(tls) if tls else None
        self._is_tls_optional = is_tls_optional
        self._max_connections = min(MAX_CONNECTIONS, int(get_open_file_limit() * file_share))
        self._connections: dict[asyncio.Task[None], _AcceptedConnection] = {}
        self._by_address = Counter[str]()
        # Includes the tasks of closed connections whose requests are still running.
        self._tasks: set[asyncio.Task[None]] = set()
        self._accepting: asyncio.Task[None] | None = None
        self._is_draining = False

    async def start(self) -> int:
        """Start listening, and return the port. Raises: PortInUse, AddressUnusable."""
        rpc.check_port(self._host, self._port, self._flag)
        listener = self._bind()
        listener.setblocking(False)
        self._accepting = asyncio.create_task(self._accept(listener))
        self._accepting.add_done_callback(lambda _: listener.close())
        return int(listener.getsockname()[1])

    async def drain(self) -> None:
        """Wait for the requests that are running now. From now on, each response closes its connection."""
        self._is_draining = True
        busy = {task: connection.client for task, connection in self._connections.items()}
        while busy := {task: client for task, client in busy.items() if not (task.done() or client.is_idle)}:  # noqa: ASYNC110 - no event says that a connection is idle
            await asyncio.sleep(DRAIN_POLL_S)

    async def stop(self) -> None:
        """Stop listening. Requests in progress have one second to finish."""
        if self._accepting is None:
            return
        self._accepting.cancel()
        # This also gives the newest tasks time to take ownership of their sockets. A task that's cancelled before it
        # starts wouldn't close its socket.
        await asyncio.wait([self._accepting])
        deadline = clock.monotonic() + STOP_TIMEOUT_S
        while self._tasks and clock.monotonic() < deadline:
            for task in [task for task, connection in self._connections.items() if connection.client.is_idle]:
                task.cancel()
            await asyncio.wait(self._tasks, timeout=STOP_TIMEOUT_S / 20)
        for task in self._tasks:
            task.cancel()
        if self._tasks:
            await asyncio.wait(self._tasks, timeout=STOP_TIMEOUT_S)

    def _bind(self) -> socket.socket:
        host = self._host.strip("[]")
        family = socket.getaddrinfo(host, self._port, type=socket.SOCK_STREAM)[0][0]
        try:
            return socket.create_server((host, self._port), family=family, backlog=BACKLOG)
        except OSError as error:
            # Another program took the port after `check_port` ran.
            if error.errno == errno.EADDRINUSE:
                raise PortInUse(port=self._port, host=self._host, flag=self._flag) from error
            raise

    async def _accept(self, listener: socket.socket) -> None:
        for count in itertools.count(1):
            accepted, peer = await accept(listener)
            if len(self._connections) >= self._max_connections:
                self._evict()
            scheme = "https" if self._context else "http"
            endpoints = {"scheme": scheme, "client": peer[:2], "server": accepted.getsockname()[:2]}
            client = ClientSocket(endpoints, self._gather_s, is_proxy=self._proxies.trusts(peer[0]))
            address = identify_visitor(f"ipv4:{peer[0]}:0").host
            task = asyncio.create_task(self._serve(accepted, client))
            self._connections[task] = _AcceptedConnection(client, address)
            self._by_address[address] += 1
            self._tasks.add(task)
            task.add_done_callback(self._tasks.discard)
            task.add_done_callback(self._untrack)
            if len(self._connections) >= self._max_connections or not count % ACCEPT_BATCH_SIZE:
                # Let the new tasks take ownership of their sockets before any of them can be evicted.
                await asyncio.sleep(0)

    def _evict(self) -> None:
        now = clock.monotonic()

        def compute_score(task: asyncio.Task[None]) -> float:
            connection = self._connections[task]
            return max(connection.client.wasted_s(now), MIN_WASTED_S) * self._by_address[connection.address]

        task = max(self._connections, key=compute_score)
        client = self._connections[task].client
        self._untrack(task)
        client.abort()
        # Don't cancel a running request. It ends as if its client had disconnected.
        if client.is_idle:
            task.cancel()

    def _untrack(self, task: asyncio.Task[None]) -> None:
        if connection := self._connections.pop(task, None):
            self._by_address[connection.address] -= 1
            if not self._by_address[connection.address]:
                del self._by_address[connection.address]

    async def _serve(self, accepted: socket.socket, client: ClientSocket) -> None:
        timeouts = {"ssl_handshake_timeout": http_connection.HEADERS_S, "ssl_shutdown_timeout": TLS_SHUTDOWN_TIMEOUT_S}
        tls: Any = {"ssl": self._context, **timeouts} if self._context else {}
        try:
            # An error here means that the client disconnected, timed out or failed the handshake.
            with suppress(OSError):
                accepted.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                if tls and self._is_tls_optional and not await _starts_with_tls(accepted, is_proxy=client.is_proxy):
                    tls = {}
                    client.switch_to_plain_http()
                await asyncio.get_running_loop().connect_accepted_socket(lambda: client, accepted, **tls)
                await http_connection.serve(self._app, client, lambda: self._is_draining)
                await client.drain()
                with client.idle():
                    await client.finish()
        finally:
            client.abort()


async def _starts_with_tls(accepted: socket.socket, *, is_proxy: bool) -> bool:
    """Wait for a connection's first byte, without consuming it. On failure, close the socket. Raises: OSError."""
    try:
        async with asyncio.timeout(http_connection.PROXY_IDLE_S if is_proxy else http_connection.HEADERS_S):
            await wait_until_readable(accepted)
        return accepted.recv(1, socket.MSG_PEEK) == TLS_HANDSHAKE
    except BaseException:
        accepted.close()
        raise
