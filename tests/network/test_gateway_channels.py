"""A node's failover between gateways."""

from __future__ import annotations

import asyncio
from contextlib import AsyncExitStack

import grpc
import pytest

from cloudgrpc.common.network.gateway_channels import GatewayChannels
from cloudgrpc.pb import cloud_storage_pb2 as pb
from cloudgrpc.pb import cloud_storage_pb2_grpc as pb_grpc

pytestmark = pytest.mark.quick


class FakeGateway(pb_grpc.NodeServiceServicer):
    def __init__(self, *, is_failing: bool) -> None:
        self.is_failing = is_failing
        self.call_count = 0

    async def Heartbeat(self, _request, context):  # noqa: N802
        self.call_count += 1
        if self.is_failing:
            await context.abort(grpc.StatusCode.UNAVAILABLE, "shutting down")
        return pb.HeartbeatResponse()

    async def start(self, stack: AsyncExitStack) -> str:
        server = grpc.aio.server()
        pb_grpc.add_NodeServiceServicer_to_server(self, server)
        port = server.add_insecure_port("127.0.0.1:0")
        await server.start()
        stack.push_async_callback(server.stop, None)
        return f"127.0.0.1:{port}"


def test_next_call_skips_gateway_that_failed_concurrent_calls() -> None:
    failing, working = FakeGateway(is_failing=True), FakeGateway(is_failing=False)

    async def send_heartbeats() -> None:
        async with AsyncExitStack() as stack:
            addresses = [await gateway.start(stack) for gateway in (failing, working)]
            channels = GatewayChannels(",".join(addresses), current_tls=None, expected="")
            stack.push_async_callback(channels.close)

            async def heartbeat() -> None:
                await channels.call(lambda stub: stub.Heartbeat, pb.HeartbeatRequest(), "secret", timeout_s=60)

            await asyncio.gather(heartbeat(), heartbeat())
            await heartbeat()

    asyncio.run(send_heartbeats())
    assert (failing.call_count, working.call_count) == (2, 3)
