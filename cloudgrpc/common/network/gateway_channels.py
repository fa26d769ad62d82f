"""A node's channels to its gateways. Calls go to the gateway that responded last, and fail over to the others."""

from __future__ import annotations

import logging
from collections import Counter, deque
from typing import TYPE_CHECKING, TypeVar

import grpc

from cloudgrpc.common.network import rpc
from cloudgrpc.common.network.cluster_channel import ClusterChannel
from cloudgrpc.errors import (
    AuthorityMissing,
    CallTooSlow,
    ClusterSecretWrong,
    Disagreed,
    GatewayUnreachable,
    GrpcNotForwarded,
    Internal,
    NotOffered,
    Unavailable,
)
from cloudgrpc.pb.cloud_storage_pb2_grpc import NodeServiceStub

Request = TypeVar("Request")
Response = TypeVar("Response")

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.pb.cloud_storage_pb2_grpc import NodeServiceAsyncStub

    # Selects an RPC from a stub, so that its request and response are type-checked.
    NodeRpc = Callable[[NodeServiceAsyncStub], grpc.aio.UnaryUnaryMultiCallable[Request, Response]]

log = logging.getLogger(__name__)

# Errors that another gateway might not return. All other errors come from the database that the gateways share.
GATEWAY_SPECIFIC_ERRORS = (
    Unavailable,
    CallTooSlow,
    Disagreed,
    NotOffered,
    GrpcNotForwarded,
    Internal,
    ClusterSecretWrong,
    AuthorityMissing,
)
# The number of consecutive timeouts after which the connection is replaced. The OS would keep trying a dead connection
# for 15 minutes. Two would be too few, because reconnecting is slow on a network that is merely congested.
MAX_CONSECUTIVE_TIMEOUTS = 3


class GatewayChannels:
    """Channels to all of a node's gateways.

    `addresses`: one or more HOST:PORT values, separated by commas. The other arguments are passed to ClusterChannel.
    """

    def __init__(self, addresses: str, current_tls: Callable[[], rpc.Tls] | None, expected: str) -> None:
        self._channels: deque[ClusterChannel[NodeServiceAsyncStub]] = deque(
            ClusterChannel(host, port, NodeServiceStub, current_tls=current_tls, expected=expected)
            for host, port in rpc.places(addresses)
        )
        self._silences: Counter[str] = Counter()

    async def call(
        self, method: NodeRpc[Request, Response], request: Request, secret: str, timeout_s: float
    ) -> Response:
        """Call a NodeService method that is safe to retry. `timeout_s` applies per gateway. Raises: CloudError."""
        errors = []
        for channel in list(self._channels):
            try:
                reply = await _call(channel, method, request, secret, timeout_s)
            except GATEWAY_SPECIFIC_ERRORS as error:
                errors.append(error)
                # The gateway that failed moves to the end, so that the next call begins with another one.
                # A concurrent call may already have moved it.
                if self._channels[0] is channel:
                    self._channels.rotate(-1)
                await self._record_result(channel, is_silent=isinstance(error, CallTooSlow))
            else:
                await self._record_result(channel, is_silent=False)
                if errors:
                    log.warning("switched to the gateway at %s: %s", channel.address, errors[0])
                return reply
        # Prefer an error from a gateway that responded, because it's more informative.
        raise min(errors, key=lambda error: isinstance(error, GatewayUnreachable))

    async def reconnect(self) -> None:
        for channel in self._channels:
            await channel.reconnect()

    async def close(self) -> None:
        for channel in self._channels:
            await channel.close()

    async def _record_result(self, channel: ClusterChannel[NodeServiceAsyncStub], *, is_silent: bool) -> None:
        """Count a gateway's consecutive timeouts, and reconnect after `MAX_CONSECUTIVE_TIMEOUTS` of them."""
        self._silences[channel.address] = self._silences[channel.address] + 1 if is_silent else 0
        if self._silences[channel.address] >= MAX_CONSECUTIVE_TIMEOUTS:
            self._silences[channel.address] = 0
            await channel.reconnect()


async def _call[Request, Response](
    channel: ClusterChannel[NodeServiceAsyncStub],
    method: NodeRpc[Request, Response],
    request: Request,
    secret: str,
    timeout_s: float,
) -> Response:
    try:
        return await method(channel.calls)(request, timeout=timeout_s, metadata=((rpc.SECRET_KEY, secret),))
    except grpc.aio.AioRpcError as failure:
        error = rpc.error_of(failure, channel.address)
        tls_error = await channel.diagnose_failure(failure) if isinstance(error, GatewayUnreachable) else None
        raise tls_error or error from failure
