"""Check whether a specific node is reachable at an address."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import grpc
from grpc_health.v1.health_pb2 import HealthCheckRequest
from grpc_health.v1.health_pb2_grpc import HealthStub

from cloudgrpc.common.network import rpc
from cloudgrpc.common.network.cluster_channel import ClusterChannel
from cloudgrpc.common.trust.identity import node_identity

if TYPE_CHECKING:
    from collections.abc import Callable


async def is_reachable(
    node_id: str, address: tuple[str, int], timeout_s: float, current_tls: Callable[[], rpc.Tls] | None
) -> bool:
    """Send the node a health check over a new connection. Nodes respond to this even before they've joined."""
    expected = node_identity(node_id).host
    channel: ClusterChannel[Any] = ClusterChannel(*address, HealthStub, current_tls=current_tls, expected=expected)
    try:
        await channel.calls.Check(HealthCheckRequest(), timeout=timeout_s, metadata=((rpc.NODE_KEY, node_id),))
    except grpc.aio.AioRpcError:
        return False
    finally:
        await channel.close()
    return True
