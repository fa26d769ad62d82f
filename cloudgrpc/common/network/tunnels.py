"""Reverse tunnels, which let a gateway reach a node that can't accept incoming connections.

A tunnel is a stream opened by the node that carries a single TCP connection. The node always keeps one unused tunnel
open. The gateway's regular channel connects to a loopback port, which forwards the connection into that tunnel, and the
node forwards the other end to its own port. TLS, certificates and calls therefore work just as they do without a
tunnel.
"""

from __future__ import annotations

import asyncio
import contextlib
import socket
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from cloudgrpc.common.network import rpc
from cloudgrpc.common.network.tcp_acceptor import accept

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    # Returns None at the end of the stream.
    Receive = Callable[[], Awaitable[bytes | None]]
    Send = Callable[[bytes], Awaitable[None]]
    # A node's storage folder, identified by node ID and instance ID so that a second process with the same node ID
    # doesn't receive requests.
    FolderId = tuple[str, str]

LOOPBACK = "127.0.0.1"
PIECE_BYTES = 64 << 10
# On loopback, the OS would otherwise buffer megabytes, and on a slow connection a small request would be stuck behind
# them. The OS sizes the other side's buffer based on the segment size.
BUFFER_BYTES = 64 << 10
SEGMENT_BYTES = 8 << 10

# How long a connection waits for an unused tunnel.
WAIT_S = 4.0

# A longer wait for when other traffic may be saturating the node's connection. It's kept below gRPC's timeout for a
# connection attempt.
BUSY_WAIT_S = 12.0

# The maximum number of unused tunnels per node. A node needs one for each address by which it knows this gateway.
MAX_UNUSED_PER_NODE = 8


def create_local_socket(family: int = socket.AF_INET) -> socket.socket:
    """Return a socket for either end of a tunnel."""
    local = socket.socket(family)
    local.setblocking(False)
    local.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, BUFFER_BYTES)
    # Not every OS supports limiting the segment size.
    with contextlib.suppress(OSError, AttributeError):
        local.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, SEGMENT_BYTES)
    return local


async def relay(local: socket.socket, receive: Receive, send: Send) -> None:
    """Relay bytes between a socket and a tunnel until both directions are closed or the tunnel ends.

    An empty message closes one direction, so that no data in transit is lost.

    Raises: whatever `receive` and `send` raise.
    """
    loop = asyncio.get_running_loop()

    async def send_outbound() -> None:
        with contextlib.suppress(OSError):
            local.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := await loop.sock_recv(local, PIECE_BYTES):
                await send(data)
        await send(b"")

    sending = asyncio.create_task(send_outbound())
    try:
        while data := await receive():
            with contextlib.suppress(OSError):
                await loop.sock_sendall(local, data)
        if data is not None:
            with contextlib.suppress(OSError):
                local.shutdown(socket.SHUT_WR)
            await sending
    finally:
        sending.cancel()
        await asyncio.gather(sending, return_exceptions=True)


@dataclass(frozen=True)
class TunnelOrigin:
    """The source of a tunnel.

    `dialed` is the address that the node used to reach this gateway. `line_id` changes when the node has dropped all
    its earlier tunnels to that address. Without it, the gateway would take a minute to notice that they're dead.
    """

    folder: FolderId
    dialed: str = ""
    line_id: str = ""
    # The remote address and port of the tunnel's connection.
    peer: tuple[str, int] = ("", 0)


@dataclass(eq=False)
class _Tunnel:
    origin: TunnelOrigin
    # The connection to relay, or None if the tunnel should close without being used.
    connection: asyncio.Future[socket.socket | None] = field(
        default_factory=lambda: asyncio.get_running_loop().create_future()
    )

    @property
    def is_unused(self) -> bool:
        return not self.connection.done()

    def end(self) -> None:
        if self.is_unused:
            self.connection.set_result(None)
        elif local := self.connection.result():
            with contextlib.suppress(OSError):
                local.shutdown(socket.SHUT_RDWR)


class Tunnels:
    """The gateway side of all tunnels."""

    def __init__(self) -> None:
        self._open: list[_Tunnel] = []
        self._arrived = asyncio.Condition()
        self._ports: dict[FolderId, int] = {}
        self._listening: list[asyncio.Task[None]] = []
        self._is_stopping = False

    def has(self, folder: FolderId) -> bool:
        return any(tunnel.origin.folder == folder for tunnel in self._open)

    def ensure_local_address(self, folder: FolderId) -> tuple[str, int]:
        """Return the loopback host and port that forward to this node. Requires a running event loop."""
        if folder not in self._ports:
            listener = create_local_socket()
            listener.bind((LOOPBACK, 0))
            listener.listen()
            self._ports[folder] = listener.getsockname()[1]
            self._listening.append(asyncio.create_task(self._listen(folder, listener)))
            self._listening[-1].add_done_callback(lambda _: listener.close())
        return LOOPBACK, self._ports[folder]

    def list_peers(self, address: tuple[str, int]) -> set[tuple[str, int]]:
        """Return the remote addresses of the tunnels behind a loopback address. Safe to call from any thread.

        The tunnels' connections show whether a call is making progress. The loopback port doesn't, because it accepts a
        megabyte immediately.
        """
        origins = [entry.origin for entry in self._open.copy()]
        return {origin.peer for origin in origins if (LOOPBACK, self._ports.get(origin.folder)) == address}

    async def serve(self, origin: TunnelOrigin, receive: Receive, send: Send) -> None:
        """Keep a node's tunnel open until a connection has finished using it.

        An unused tunnel is closed after `CONNECTION_S`, so that the node has to present its certificate again.
        """
        if self._is_stopping:
            return
        self._supersede(origin)
        tunnel = _Tunnel(origin)
        self._open.append(tunnel)
        try:
            async with self._arrived:
                self._arrived.notify_all()
            await asyncio.wait([tunnel.connection], timeout=rpc.CONNECTION_S)
            local = None if tunnel.is_unused else tunnel.connection.result()
            if local:
                await relay(local, receive, send)
        finally:
            self._open.remove(tunnel)
            local = None if tunnel.is_unused else tunnel.connection.result()
            if local:
                local.close()

    def stop(self) -> None:
        """Close unused tunnels and reject new ones, so that they don't delay the server's shutdown."""
        self._is_stopping = True
        for tunnel in self._open:
            if tunnel.is_unused:
                tunnel.end()

    async def close(self) -> None:
        for task in self._listening:
            task.cancel()
        await asyncio.gather(*self._listening, return_exceptions=True)

    def _supersede(self, origin: TunnelOrigin) -> None:
        """Close the tunnels that a new tunnel from this origin replaces.

        Of the tunnels from the same node to the same address, close the unused one and any with an earlier `line_id`,
        which the node has already dropped. If the node still has too many unused tunnels, also close the oldest.
        """
        for old in self._open:
            is_same_route = (old.origin.folder, old.origin.dialed) == (origin.folder, origin.dialed)
            if is_same_route and (old.is_unused or old.origin.line_id != origin.line_id):
                old.end()
        unused = [tunnel for tunnel in self._open if tunnel.origin.folder[0] == origin.folder[0] and tunnel.is_unused]
        if len(unused) >= MAX_UNUSED_PER_NODE:
            unused[0].end()

    def _find_unused(self, folder: FolderId) -> _Tunnel | None:
        return next(
            (tunnel for tunnel in reversed(self._open) if tunnel.origin.folder == folder and tunnel.is_unused), None
        )

    async def _listen(self, folder: FolderId, listener: socket.socket) -> None:
        """Accept the gateway's connections on a node's loopback port, and attach each one to a tunnel."""
        async with asyncio.TaskGroup() as group:
            while True:
                local, _ = await accept(listener)
                group.create_task(self._attach(folder, local))

    async def _attach(self, folder: FolderId, local: socket.socket) -> None:
        """Hand a local connection to the node's newest unused tunnel, or close it if none arrives in time."""
        with contextlib.suppress(TimeoutError), contextlib.ExitStack() as closing:
            closing.enter_context(local)
            async with asyncio.timeout(BUSY_WAIT_S if self.has(folder) else WAIT_S), self._arrived:
                while not (tunnel := self._find_unused(folder)):
                    await self._arrived.wait()
                tunnel.connection.set_result(local)
                # From here on, `serve` is responsible for relaying and closing the connection.
                closing.pop_all()
