"""Helpers for chunk store tests: create chunks, run a node's gRPC server, and call async stores synchronously."""

from __future__ import annotations

import asyncio
import contextlib
import inspect
import os
import secrets
from typing import TYPE_CHECKING, Any, cast

import grpc

from cloudgrpc.common.chunks.base import ChunkData, compute_checksum
from cloudgrpc.common.chunks.remote import RemoteStore
from cloudgrpc.common.network import rpc
from cloudgrpc.common.network.shared_memory import SharedMemoryServer
from cloudgrpc.common.network.tunnels import Tunnels
from cloudgrpc.common.servers.interceptors import ClusterSecretInterceptor, ErrorInterceptor
from cloudgrpc.common.system.meters import ProcessMetrics
from cloudgrpc.common.trust.secrets import SharedSecret
from cloudgrpc.gateway.api.grpc.services.node import NodeService
from cloudgrpc.node.node_disk import NodeDisk
from cloudgrpc.node.service import NodeReadyInterceptor, add_node_disk
from cloudgrpc.node.stores.disk import DiskStore
from cloudgrpc.node.tunnel_dialer import TunnelDialer
from cloudgrpc.pb.cloud_storage_pb2_grpc import add_NodeServiceServicer_to_server
from support.processes.program import HOST, PATIENCE_S

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Callable, Iterator
    from pathlib import Path

SECRET = "the secret of the test cluster"
CLUSTER_SECRET = SharedSecret.from_values(SECRET)
GIB = 1 << 30


def make_chunk(data: bytes, chunk_id: str = "") -> ChunkData:
    return ChunkData(chunk_id or secrets.token_hex(16), data, compute_checksum(data))


def random_chunk(size: int = 1000, chunk_id: str = "") -> ChunkData:
    return make_chunk(os.urandom(size), chunk_id)


def open_disk(folder: Path, node_id: str = "node1", **settings: Any) -> DiskStore:
    return DiskStore.open(folder, node_id, **{"capacity_bytes": GIB, **settings})


def tree(folder: Path) -> dict[str, bytes | None]:
    """Map every path below a folder to its content, or to None for subfolders."""
    return {str(path): path.read_bytes() if path.is_file() else None for path in folder.rglob("*")}


@contextlib.asynccontextmanager
async def serving(
    store: DiskStore, *, joined: bool = True, connection_s: float = rpc.CONNECTION_S
) -> AsyncIterator[int]:
    """Serve this disk store from a real gRPC server, and yield the port.

    Pass `joined=False` for a node that hasn't registered yet.
    """
    readiness = NodeReadyInterceptor(store.name)
    if joined:
        readiness.open()
    server = grpc.aio.server(
        interceptors=[ErrorInterceptor(), ClusterSecretInterceptor(CLUSTER_SECRET), readiness],
        options=rpc.cluster_options(connection_s),
    )
    shared_memory = SharedMemoryServer()
    add_node_disk(
        NodeDisk(store, lambda node_id, host, port: RemoteStore(node_id, host, port, CLUSTER_SECRET, PATIENCE_S)),
        server,
        ProcessMetrics(),
        shared_memory=shared_memory,
    )
    port = shared_memory.port = server.add_insecure_port("127.0.0.1:0")
    await server.start()
    try:
        yield port
    finally:
        await server.stop(None)
        await shared_memory.stop()


@contextlib.asynccontextmanager
async def tunnel_to(port: int, node_id: str = "node1", route: Callable[[int], int] = int) -> AsyncIterator[int]:
    """Tunnel the node at this port to a gateway service, and yield the port at the gateway's end.

    `route` maps the gateway's port to the port that the node dials.
    """
    tunnels, folder, unused = Tunnels(), (node_id, "0" * 32), cast("Any", None)
    server = grpc.aio.server(
        interceptors=[ErrorInterceptor(), ClusterSecretInterceptor(CLUSTER_SECRET)], options=rpc.SERVER_OPTIONS
    )
    service = NodeService(
        unused,
        unused,
        unused,
        unused,
        tunnels=tunnels,
        gateways=unused,
        hostname_changes=unused,
        restore_mode=unused,
        upgrades=unused,
        kit_delivery=unused,
        cluster_choice=unused,
        log_shipper=unused,
    )  # type: ignore[abstract]
    add_NodeServiceServicer_to_server(service, server)
    gateway = rpc.address(HOST, route(server.add_insecure_port(f"{HOST}:0")))
    await server.start()
    dialing = asyncio.create_task(TunnelDialer(folder, (HOST, port), gateway, CLUSTER_SECRET, None).run())
    try:
        yield tunnels.ensure_local_address(folder)[1]
    finally:
        dialing.cancel()
        await asyncio.gather(dialing, return_exceptions=True)
        await server.stop(None)
        await tunnels.close()


class BlockingWrapper:
    """Wraps an object, such as a store, so that its async methods can be called without `await`."""

    def __init__(self, runner: asyncio.Runner, inner: Any) -> None:
        self._runner = runner
        self.inner = inner

    def __getattr__(self, name: str) -> Any:
        attribute = getattr(self.inner, name)
        if not inspect.iscoroutinefunction(attribute):
            return attribute
        return lambda *args, **kwargs: self._runner.run(attribute(*args, **kwargs))


@contextlib.contextmanager
def driving() -> Iterator[tuple[asyncio.Runner, contextlib.AsyncExitStack]]:
    """Yield an event loop runner and an exit stack, which is closed in that loop afterwards."""
    with asyncio.Runner() as runner:
        stack = contextlib.AsyncExitStack()
        try:
            yield runner, stack
        finally:
            runner.run(stack.aclose())
