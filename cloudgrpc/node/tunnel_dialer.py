"""Keep an idle tunnel open to every gateway, so that gateways can call this node. See `common/network/tunnels.py`."""

from __future__ import annotations

import asyncio
import contextlib
import logging
import secrets
import socket
from typing import TYPE_CHECKING, Any

import grpc

from cloudgrpc.common.network import rpc, tunnels
from cloudgrpc.common.network.cluster_channel import ClusterChannel
from cloudgrpc.common.system import clock
from cloudgrpc.common.trust.identity import GATEWAY_IDENTITY
from cloudgrpc.core.backoff import Backoff
from cloudgrpc.errors import CloudError, GatewayUnreachable
from cloudgrpc.node.local_address import LOOPBACK_BY_WILDCARD
from cloudgrpc.pb import cloud_storage_pb2 as pb
from cloudgrpc.pb.cloud_storage_pb2_grpc import NodeServiceStub

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from cloudgrpc.core.encryption.rotation import AnySecret

    Call = grpc.aio.StreamStreamCall[pb.TunnelRequest, pb.TunnelResponse]

log = logging.getLogger(__name__)

DIAL_BACKOFF = Backoff(first_s=0.2, max_s=2.0)


# Stop dialling a gateway if no heartbeat response has listed it for this long.
GATEWAY_EXPIRY_S = 600.0

# Keepalive pings detect a dead connection within 30 s, and stop the router from dropping an idle one. Gateways allow
# one ping every 10 s.
OPTIONS = [*rpc.CLUSTER_CHANNEL_OPTIONS, *rpc.build_client_keepalive(12)]

# Errors raised by writing to a call that has already ended.
CALL_ENDED_ERRORS = (grpc.aio.AioRpcError, asyncio.InvalidStateError)


class _NotConnected(Exception):
    """A new connection couldn't be established. This can also happen when the network link is just saturated."""


class TunnelDialer:
    """Open and maintain this node's tunnels to the gateways.

    `folder` is the node's ID and instance ID, and `own` is the host and port it listens on. `gateways` is a
    comma-separated list of the configured gateways. `current_tls` is None for plaintext.
    """

    def __init__(
        self,
        folder: tuple[str, str],
        own: tuple[str, int],
        gateways: str,
        secret: AnySecret,
        current_tls: Callable[[], rpc.Tls] | None,
    ) -> None:
        self._node_id, self._instance_id = folder
        self._own = LOOPBACK_BY_WILDCARD.get(own[0], own[0]), own[1]
        self._named = rpc.split_addresses(gateways)
        self._secret = secret
        self._current_tls = current_tls
        self._reported_at: dict[str, float] = {}
        self._lines: dict[str, asyncio.Task[None]] = {}
        self._retry = asyncio.Event()

    async def run(self) -> None:
        """Keep tunnels open until cancelled."""
        try:
            self.update_gateways([])
            await asyncio.get_running_loop().create_future()
        finally:
            for task in self._lines.values():
                task.cancel()
            await asyncio.gather(*self._lines.values(), return_exceptions=True)

    def update_gateways(self, reported: Iterable[str]) -> None:
        """Start dialling the gateways that another gateway has reported, in addition to the configured ones."""
        now = clock.monotonic()
        # A reported loopback address is only usable if this node runs on the same machine as the gateways.
        is_colocated = all(map(rpc.are_loopback, self._named))
        self._reported_at |= {gateway: now for gateway in reported if is_colocated or not rpc.are_loopback(gateway)}
        self._reported_at = {gateway: at for gateway, at in self._reported_at.items() if now - at < GATEWAY_EXPIRY_S}
        wanted = {*self._named, *self._reported_at}
        for address in self._lines.keys() - wanted:
            self._lines.pop(address).cancel()
        for address in wanted - self._lines.keys():
            self._lines[address] = asyncio.create_task(self._maintain_tunnels(address))

    def rename(self, gateways: str) -> None:
        """Replace the configured gateways. Tunnels to the old ones are allowed to finish their calls."""
        former = self._named
        self._named = rpc.split_addresses(gateways)
        self.update_gateways(former)

    def redial(self, *, has_moved: bool) -> None:
        """Retry any gateway that rejected a tunnel.

        `has_moved` means that an address has changed, so all existing tunnels are dead.
        """
        self._retry.set()
        while has_moved and self._lines:
            self._lines.popitem()[1].cancel()
        self.update_gateways([])

    async def _maintain_tunnels(self, address: str) -> None:
        """Keep opening tunnels to one gateway until cancelled, backing off exponentially if they close quickly."""
        quick_failures = 0
        while True:
            started_at = clock.monotonic()
            try:
                await self._open_tunnels(address)
            except Exception:
                log.exception("couldn't open a tunnel to %s; will retry", address)
            has_lasted = clock.monotonic() - started_at > DIAL_BACKOFF.max_s
            quick_failures = 0 if has_lasted else quick_failures + 1
            await asyncio.sleep(DIAL_BACKOFF.delay_s(quick_failures + 1))

    async def _open_tunnels(self, address: str) -> None:
        """Open tunnels one after another until the gateway becomes unreachable, then close them all."""
        # A new `line_id` tells the gateway that all of this node's earlier tunnels to that address are dead.
        hello = pb.TunnelRequest(instance_id=self._instance_id, dialed=address, line_id=secrets.token_hex(8))
        active_tunnels: set[asyncio.Task[None]] = set()
        try:
            while True:
                try:
                    async with contextlib.AsyncExitStack() as closing:
                        if opened := await self._open_tunnel(address, hello, closing):
                            active_tunnels.add(task := asyncio.create_task(self._relay(*opened, closing.pop_all())))
                            task.add_done_callback(active_tunnels.discard)
                            continue
                except _NotConnected:
                    # If any tunnels are in use, their own keepalive pings will detect a dead connection.
                    if not active_tunnels:
                        return
                except GatewayUnreachable:
                    return
                except CloudError as error:
                    log.debug("the gateway at %s didn't accept the tunnel: %s", address, error)
                    await self._wait_after_rejection()
                await asyncio.sleep(DIAL_BACKOFF.first_s)
        finally:
            for task in active_tunnels:
                task.cancel()
            await asyncio.gather(*active_tunnels, return_exceptions=True)

    async def _wait_after_rejection(self) -> None:
        self._retry.clear()
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(DIAL_BACKOFF.max_s):
                await self._retry.wait()

    async def _open_tunnel(
        self, address: str, hello: pb.TunnelRequest, closing: contextlib.AsyncExitStack
    ) -> tuple[Call, bytes] | None:
        """Open a tunnel and wait for the gateway to use it.

        Return the call and the first bytes received, or None if the tunnel closes unused. Each tunnel has its own
        connection, so that the idle tunnel's pings don't queue behind chunk data.

        Raises: _NotConnected, CloudError.
        """
        ((host, port),) = rpc.places(address)
        channel: ClusterChannel[Any] = ClusterChannel(
            host, port, NodeServiceStub, current_tls=self._current_tls, expected=GATEWAY_IDENTITY.host, options=OPTIONS
        )
        closing.push_async_callback(channel.close)
        call = channel.calls.Tunnel(metadata=((rpc.SECRET_KEY, self._secret.current), (rpc.NODE_KEY, self._node_id)))
        is_connected = False
        try:
            # If the write fails, the read below reports why.
            with contextlib.suppress(*CALL_ENDED_ERRORS):
                await call.write(hello)
                is_connected = True
            initial_data = await _receive(call)
        except grpc.aio.AioRpcError as failure:
            error = rpc.error_of(failure, address)
            raise _NotConnected if isinstance(error, GatewayUnreachable) and not is_connected else error from failure
        finally:
            task = asyncio.current_task()
            if task and task.cancelling():
                # gRPC swallows cancellation while a call is still connecting, so re-raise it here.
                raise asyncio.CancelledError
        return (call, initial_data) if initial_data else None

    async def _relay(self, call: Call, first: bytes, closing: contextlib.AsyncExitStack) -> None:
        """Relay bytes in both directions between an active tunnel and this node's own gRPC port.

        `first` is the data already received. `closing` closes the tunnel's channel afterwards.
        """
        loop = asyncio.get_running_loop()
        (host, port) = self._own
        async with closing:
            try:
                family, *_, target = (await loop.getaddrinfo(host.strip("[]"), port, type=socket.SOCK_STREAM))[0]
                local = closing.enter_context(tunnels.create_local_socket(family))
                await loop.sock_connect(local, target)
                await loop.sock_sendall(local, first)
                await tunnels.relay(local, lambda: _receive(call), lambda data: call.write(pb.TunnelRequest(data=data)))
            except (OSError, *CALL_ENDED_ERRORS) as error:
                log.debug("tunnel connection lost: %r", error)


async def _receive(call: Call) -> bytes | None:
    message = await call.read()
    return message.data if isinstance(message, pb.TunnelResponse) else None
