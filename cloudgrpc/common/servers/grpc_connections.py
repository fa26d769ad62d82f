"""Close idle connections to a process's gRPC ports when there are too many, as `HttpListener` does for HTTP.

gRPC accepts its own connections, and can only cap their number. The cap saves the process's file descriptors, but alone
it would let a few idle sockets keep everyone else out. So we find its sockets among our descriptors, and shut down the
idle ones first.
"""

from __future__ import annotations

import asyncio
import os
import socket
from collections import Counter
from contextlib import contextmanager, suppress
from typing import TYPE_CHECKING, NoReturn

import grpc

from cloudgrpc.common.servers.interceptors import wrap_with_check
from cloudgrpc.common.servers.process import GRPC_PORT_SHARE, MAX_CONNECTIONS, get_open_file_limit
from cloudgrpc.common.system import clock
from cloudgrpc.core.nodes.peers import identify_visitor

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Collection, Iterator, Sequence

    from cloudgrpc.common.servers.interceptors import Context, Handler

    # A connection's remote address, as used for limits, and its remote port.
    type Remote = tuple[str, str]

SWEEP_INTERVAL_S = 1.0
DESCRIPTORS_PER_YIELD = 256

# How long a connection counts as recently used after its last call.
RECENT_S = 60.0

# A connection's score is its weight times the number of connections from its address. The highest is closed first.
UNUSED_WEIGHT = 1.0
RECENTLY_USED_WEIGHT = 0.05
BUSY_WEIGHT = 0.01


class GrpcConnections(grpc.aio.ServerInterceptor):
    """Tracks which connections are in use. One instance covers all of a process's gRPC servers."""

    def __init__(self) -> None:
        self._max_per_port = int(get_open_file_limit() * GRPC_PORT_SHARE)
        # The rest of the cap is room for the connections that arrive before the next sweep.
        self._max_kept = min(MAX_CONNECTIONS, self._max_per_port // 2)
        # Both name a connection in gRPC's format, such as ipv4:127.0.0.1:40000.
        self._running_calls: dict[asyncio.Task[object], str] = {}
        self._last_used_s: dict[str, float] = {}
        self._first_seen_s: dict[Remote, float] = {}

    def create_server(
        self, interceptors: Sequence[grpc.aio.ServerInterceptor], options: Sequence[tuple[str, int]]
    ) -> grpc.aio.Server:
        """Return a server whose connections are capped and tracked. Only calls that the interceptors accept count."""
        cap = ("grpc.max_allowed_incoming_connections", self._max_per_port)
        return grpc.aio.server(interceptors=[*interceptors, self], options=[*options, cap])

    async def intercept_service(
        self, continuation: Callable[[grpc.HandlerCallDetails], Awaitable[Handler]], details: grpc.HandlerCallDetails
    ) -> Handler:
        handler = await continuation(details)
        return handler and wrap_with_check(self._track_call, handler)

    async def run(self, *ports: int) -> NoReturn:
        """Keep room for new connections to these ports, until cancelled."""
        while True:
            await asyncio.sleep(SWEEP_INTERVAL_S)
            oldest_s = clock.monotonic() - RECENT_S
            self._last_used_s = {peer: used_s for peer, used_s in self._last_used_s.items() if used_s > oldest_s}
            # Listing the descriptors fails if something else has used them all.
            with suppress(OSError):
                await self._sweep(ports)

    async def _track_call(self, _request: object, context: Context) -> None:
        if call := asyncio.current_task():
            self._running_calls[call] = context.peer()
            call.add_done_callback(self._untrack_call)

    def _untrack_call(self, call: asyncio.Task[object]) -> None:
        self._last_used_s[self._running_calls.pop(call)] = clock.monotonic()

    async def _sweep(self, ports: Collection[int]) -> None:
        descriptors = os.listdir("/dev/fd")  # noqa: PTH208 - it's in memory, and paths are slow
        if len(descriptors) <= self._max_kept:
            self._first_seen_s.clear()
            return
        connections: dict[int, Remote] = {}
        for count, descriptor in enumerate(map(int, descriptors), start=1):
            with suppress(OSError), _borrow_socket(descriptor) as sock:
                if remote := _find_remote(sock, ports):
                    connections[descriptor] = remote
            if not count % DESCRIPTORS_PER_YIELD:
                await asyncio.sleep(0)
        for descriptor in self._sort_by_score(connections)[self._max_kept :]:
            with suppress(OSError), _borrow_socket(descriptor) as sock:
                # gRPC may have closed the descriptor since, and something else may have its number.
                if _find_remote(sock, ports) == connections[descriptor]:
                    sock.shutdown(socket.SHUT_RDWR)
            await asyncio.sleep(0)

    def _sort_by_score(self, connections: dict[int, Remote]) -> list[int]:
        now_s = clock.monotonic()
        self._first_seen_s = {remote: self._first_seen_s.get(remote, now_s) for remote in connections.values()}
        by_address = Counter(address for address, _ in connections.values())
        weights = dict.fromkeys(map(_parse_peer, self._last_used_s), RECENTLY_USED_WEIGHT)
        weights |= dict.fromkeys(map(_parse_peer, set(self._running_calls.values())), BUSY_WEIGHT)

        def compute_score(descriptor: int) -> tuple[float, float]:
            remote = connections[descriptor]
            address, _ = remote
            # Of two equal connections, the newer one may still be in its handshake.
            return weights.get(remote, UNUSED_WEIGHT) * by_address[address], now_s - self._first_seen_s[remote]

        return sorted(connections, key=compute_score)


@contextmanager
def _borrow_socket(descriptor: int) -> Iterator[socket.socket]:
    """Use a descriptor without closing it. Raises: OSError if it isn't a socket.

    It isn't duplicated, because closing a duplicate of the SQLite file would release this process's locks on it.
    """
    sock = socket.socket(fileno=descriptor)
    try:
        yield sock
    finally:
        sock.detach()


def _find_remote(sock: socket.socket, ports: Collection[int]) -> Remote | None:
    """Return the other end of a connection to one of these ports. Raises: OSError for a listening socket."""
    if sock.family not in {socket.AF_INET, socket.AF_INET6} or sock.getsockname()[1] not in ports:
        return None
    host, port, *_ = sock.getpeername()
    return _parse_peer(f"ipv4:{host}:{port}")


def _parse_peer(peer: str) -> Remote:
    return identify_visitor(peer).host, peer.rpartition(":")[2]
