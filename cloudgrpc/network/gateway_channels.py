"""A node's channels to its gateways. It calls the one that answered last, and the others when that one fails."""

from __future__ import annotations

import logging
from collections import Counter, deque
from typing import TYPE_CHECKING, Any

import grpc

from cloudgrpc.errors import (
    AuthorityMissing,
    CallTooSlow,
    ClusterSecretWrong,
    Disagreed,
    GatewayUnreachable,
    Internal,
    NotOffered,
    Unavailable,
)
from cloudgrpc.network import rpc
from cloudgrpc.network.cluster_channel import ClusterChannel
from cloudgrpc.pb.cloud_storage_pb2_grpc import NodeServiceStub

if TYPE_CHECKING:
    from collections.abc import Callable

log = logging.getLogger(__name__)

# Another gateway may answer differently. All other errors come from the database that they share.
OF_ONE_GATEWAY = (Unavailable, CallTooSlow, Disagreed, NotOffered, Internal, ClusterSecretWrong, AuthorityMissing)
# Calls in a row without an answer, after which the connection is replaced. The system would try a dead one for a
# quarter of an hour. Two are too few, because a new connection takes long on a line that is merely full.
MAX_SILENCES = 3


class GatewayChannels:
    """`addresses`: HOST:PORT, or several with commas between. The other arguments are those of ClusterChannel."""

    def __init__(self, addresses: str, current_tls: Callable[[], rpc.Tls] | None, expected: str) -> None:
        # Any, because the generated stubs have types only for synchronous calls.
        self._channels: deque[ClusterChannel[Any]] = deque(
            ClusterChannel(host, port, NodeServiceStub, current_tls=current_tls, expected=expected)
            for host, port in rpc.places(addresses)
        )
        self._silences: Counter[str] = Counter()

    async def call(self, method: str, request: object, secret: str, timeout_s: float) -> Any:
        """Call a method of NodeService that may be repeated. `timeout_s`: for each gateway. Raises: CloudError."""
        errors = []
        for channel in list(self._channels):
            try:
                reply = await _call(channel, method, request, secret, timeout_s)
            except OF_ONE_GATEWAY as error:
                errors.append(error)
                # The gateway that failed moves to the end, so that the next call begins with another one.
                # A concurrent call may already have moved it.
                if self._channels[0] is channel:
                    self._channels.rotate(-1)
                await self._note(channel, is_silent=isinstance(error, CallTooSlow))
            else:
                await self._note(channel, is_silent=False)
                if errors:
                    log.warning("switched to the gateway at %s: %s", channel.address, errors[0])
                return reply
        # An error from a gateway that answered is preferred, because it says more than silence does.
        raise min(errors, key=lambda error: isinstance(error, GatewayUnreachable))

    async def reconnect(self) -> None:
        for channel in self._channels:
            await channel.reconnect()

    async def close(self) -> None:
        for channel in self._channels:
            await channel.close()

    async def _note(self, channel: ClusterChannel[Any], *, is_silent: bool) -> None:
        """Count the timeouts of a gateway in a row, and replace its connection after MAX_SILENCES of them."""
        self._silences[channel.address] = self._silences[channel.address] + 1 if is_silent else 0
        if self._silences[channel.address] >= MAX_SILENCES:
            self._silences[channel.address] = 0
            await channel.reconnect()


async def _call(channel: ClusterChannel[Any], method: str, request: object, secret: str, timeout_s: float) -> Any:
    try:
        return await getattr(channel.calls, method)(request, timeout=timeout_s, metadata=((rpc.SECRET_KEY, secret),))
    except grpc.aio.AioRpcError as failure:
        error = rpc.error_of(failure, channel.address)
        why = await channel.why(failure) if isinstance(error, GatewayUnreachable) else None
        raise why or error from failure
