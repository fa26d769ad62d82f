"""Serve HTTP with uvicorn, in the event loop that also serves gRPC.

uvicorn must not install its own signal handlers or logging, because the process has its own.
"""

from __future__ import annotations

import asyncio
import contextlib
import errno
import socket
from collections import deque
from functools import partial
from typing import TYPE_CHECKING, Any

import h11
import uvicorn
from uvicorn.protocols.http.h11_impl import H11Protocol

from cloudgrpc.core.nodes.peers import visitor_of
from cloudgrpc.errors import CloudError, PortInUse
from cloudgrpc.network import rpc
from cloudgrpc.network.tls_contexts import server_context
from cloudgrpc.servers.large_reads import LargeReads

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator

    from starlette.types import ASGIApp, Message, Receive, Scope, Send

    from cloudgrpc.network.rpc import Tls

CONNECTIONS = 500  # at the same time; a further connection gets status 503
BACKLOG = 128
PIECES_AHEAD = 2  # of a body, up to 1 MiB each
CHUNKED_BYTES = 256 << 10
HEADERS_S = 15.0  # for the headers of a request to arrive
STALLED_S = 120.0  # how long a client may read nothing of a response; transfers of files have their own limit


class HttpListener:
    """An HTTP server for an ASGI app.

    `port`: 0 for any free port. `flag`: the command-line option that an error about the port names. `tls` returns the
    certificate for each new connection; None for plain HTTP. `per_address`: how many connections one address may have;
    0 for no limit.
    """

    def __init__(
        self,
        app: ASGIApp,
        host: str,
        port: int,
        flag: str,
        *,
        tls: Callable[[], Tls] | None = None,
        per_address: int = 0,
    ) -> None:
        self._host, self._port, self._flag = host, port, flag
        config = uvicorn.Config(
            app,
            http=partial(_connect, per_address),  # type: ignore[arg-type]  # uvicorn calls it like a class
            lifespan="off",
            ws="none",
            access_log=False,
            log_config=None,
            log_level="error",  # with warnings, anybody could fill the log with invalid requests
            proxy_headers=False,  # with them, any caller could fake its address
            server_header=False,
            limit_concurrency=CONNECTIONS,
            timeout_graceful_shutdown=1,
        )
        config.load()
        config.ssl = server_context(tls) if tls else None
        self._server = _Server(config)
        self._serving: asyncio.Task[None] | None = None

    async def start(self) -> int:
        """Start listening, and return the port. Raises: PortInUse, AddressUnusable."""
        rpc.check_port(self._host, self._port, self._flag)
        listener = self._bind()
        self._serving = asyncio.create_task(self._server.serve([listener]))
        ready = asyncio.create_task(self._server.ready.wait())
        await asyncio.wait([self._serving, ready], return_when=asyncio.FIRST_COMPLETED)
        ready.cancel()
        if self._serving.done():
            self._serving.result()
        return int(listener.getsockname()[1])

    async def stop(self) -> None:
        """Stop listening. Requests in progress have one second to finish."""
        if self._serving is not None:
            self._server.should_exit = True
            await self._serving

    def _bind(self) -> socket.socket:
        host = self._host.strip("[]")
        family = socket.getaddrinfo(host, self._port, type=socket.SOCK_STREAM)[0][0]
        try:
            return socket.create_server((host, self._port), family=family, backlog=BACKLOG)
        except OSError as error:
            if error.errno == errno.EADDRINUSE:  # another program took the port after `check_port`
                raise PortInUse(port=self._port, host=self._host, flag=self._flag) from error
            raise


class _Connection(H11Protocol):
    """A connection that ends when its client is too slow. uvicorn would wait forever.

    A response that has begun stops when its client leaves. If it fails, the connection is cut, because only that tells
    the client that the response is incomplete.
    """

    _headers_timer: asyncio.TimerHandle | None = None
    _stalled_timer: asyncio.TimerHandle | None = None
    _responding: asyncio.Task[None] | None = None

    def __init__(self, per_address: int, **common: Any) -> None:
        super().__init__(**common)
        self._per_address = per_address
        self.address = ""  # as limits count it, which for IPv6 is a network

    async def _respond(self, scope: Scope, receive: Receive, send: Send) -> None:
        cycle, self._responding = self.cycle, asyncio.current_task()
        pieces = _pieces_of(scope)
        scope["cloudgrpc.abort"] = self.transport.abort  # the payment sandbox simulates lost answers with it

        async def receive_in_order() -> Message:
            if not pieces:
                pieces.append(await receive())  # what `_pass_on` adds during this wait is older
            return pieces.popleft()

        try:
            await self.config.loaded_app(scope, receive_in_order, send)
        except (CloudError, asyncio.CancelledError):
            if not cycle.response_started:
                raise
            cycle.disconnected = True  # otherwise uvicorn would log an error, and first send what is buffered
            self.transport.abort()

    def connection_made(self, transport: asyncio.Transport) -> None:  # type: ignore[override]
        super().connection_made(transport)
        self.app = self._respond
        self.address = visitor_of(f"ipv4:{self.client[0]}:0", "", "", behind_proxy=False).host if self.client else ""
        others: Iterable[Any] = self.connections
        if self._per_address and sum(one.address == self.address for one in others) > self._per_address:
            transport.abort()
        else:
            self._watch_headers()

    def data_received(self, data: bytes) -> None:
        if not self._pass_on(data):
            super().data_received(data)
            self._watch_headers()

    def awaited_bytes(self) -> int:
        """Return how much is missing of a body with a Content-Length, or 0."""
        return getattr(self.conn._reader, "_remaining", 0)  # noqa: SLF001 - h11 does not publish it

    def readable_bytes(self) -> int:
        """Return how much is worth reading at once. A chunked body, such as Finder's, has no known length."""
        return self.awaited_bytes() or (CHUNKED_BYTES if self.conn.their_state is h11.SEND_BODY else 0)

    def _pass_on(self, data: bytes) -> bool:
        """Hand a piece from the middle of a body straight to the app, and return whether it was one.

        h11 and uvicorn would copy it five times, and stop reading after each piece.
        """
        reader: Any = self.conn._reader  # noqa: SLF001 - h11 has no public way to skip bytes
        if len(data) >= self.awaited_bytes():
            return False
        if self.cycle.body or self.cycle.response_started or self.conn.trailing_data[0]:
            return False
        reader._remaining -= len(data)  # noqa: SLF001
        pieces = _pieces_of(self.cycle.scope)
        pieces.append({"type": "http.request", "body": data, "more_body": True})
        if len(pieces) >= PIECES_AHEAD:
            self.flow.pause_reading()
        self.cycle.message_event.set()
        return True

    def pause_writing(self) -> None:
        super().pause_writing()
        self._stalled_timer = self.loop.call_later(STALLED_S, self.transport.abort)

    def resume_writing(self) -> None:
        super().resume_writing()
        self._stop_stalled_timer()

    def connection_lost(self, exc: Exception | None) -> None:
        self._stop_timer()
        self._stop_stalled_timer()
        if self._responding and self.cycle.response_started and not self.cycle.response_complete:
            self._responding.cancel()
        super().connection_lost(exc)

    def _watch_headers(self) -> None:
        # Between two requests, uvicorn's own timer runs until the first byte of the next one.
        is_waiting = self.conn.their_state is h11.IDLE and self.timeout_keep_alive_task is None
        if not is_waiting:
            self._stop_timer()
        elif self._headers_timer is None:
            self._headers_timer = self.loop.call_later(HEADERS_S, self.transport.abort)

    def _stop_timer(self) -> None:
        if self._headers_timer is not None:
            self._headers_timer.cancel()
            self._headers_timer = None

    def _stop_stalled_timer(self) -> None:
        if self._stalled_timer is not None:
            self._stalled_timer.cancel()
            self._stalled_timer = None


def _connect(per_address: int, **common: Any) -> LargeReads:
    connection = _Connection(per_address, **common)
    return LargeReads(connection, connection.readable_bytes)


def _pieces_of(scope: Any) -> deque[Message]:
    """Return the pieces of a request's body that the app has not read yet."""
    pieces: deque[Message] = scope.setdefault("cloudgrpc.pieces", deque())
    return pieces


class _Server(uvicorn.Server):
    def __init__(self, config: uvicorn.Config) -> None:
        super().__init__(config)
        self.ready = asyncio.Event()

    async def startup(self, sockets: list[socket.socket] | None = None) -> None:
        await super().startup(sockets)
        self.ready.set()

    @contextlib.contextmanager
    def capture_signals(self) -> Iterator[None]:
        """Keep uvicorn from replacing the signal handlers of this process."""
        yield
