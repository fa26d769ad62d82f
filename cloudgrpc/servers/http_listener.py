"""Serve HTTP with uvicorn, in the event loop that also serves gRPC.

uvicorn must not install its own signal handlers or logging, because the process has its own.
"""

from __future__ import annotations

import asyncio
import contextlib
import errno
import socket
from functools import partial
from typing import TYPE_CHECKING, Any

import uvicorn

from cloudgrpc.errors import PortInUse
from cloudgrpc.network import rpc
from cloudgrpc.network.tls_contexts import server_context
from cloudgrpc.servers.http_connection import HttpConnection
from cloudgrpc.servers.large_reads import LargeReads

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from starlette.types import ASGIApp

    from cloudgrpc.network.rpc import Tls

CONNECTIONS = 500  # at the same time; a further connection gets status 503
BACKLOG = 128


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


def _connect(per_address: int, **common: Any) -> LargeReads:
    connection = HttpConnection(per_address, **common)
    return LargeReads(connection, connection.readable_bytes)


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
