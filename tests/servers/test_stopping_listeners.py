"""Check that a listener leaves no connections open when it stops, and lets other tasks run when it's busy."""

from __future__ import annotations

import asyncio
import gc
import socket
import warnings
from contextlib import ExitStack, asynccontextmanager, closing

import pytest

from cloudgrpc.common.network.tunnels import Tunnels
from cloudgrpc.common.servers.http_listener import HttpListener
from cloudgrpc.common.system.meters import ProcessMetrics
from cloudgrpc.config import Node
from cloudgrpc.node.direct_server import DirectServer
from cloudgrpc.node.stores.disk import DiskStore
from support.processes.program import HOST

pytestmark = pytest.mark.quick


async def no_app(_scope, _receive, _send):
    pytest.fail("the client has sent no request")


@asynccontextmanager
async def http_listener(_folder):
    listener = HttpListener(no_app, HOST, 0, "a test")
    yield await listener.start()
    await listener.stop()


@asynccontextmanager
async def tunnel_port(_folder):
    tunnels = Tunnels()
    _, port = tunnels.ensure_local_address(("node1", "instance"))
    yield port
    await tunnels.close()


@asynccontextmanager
async def direct_server(folder):
    with closing(DiskStore.open(folder, "node1", capacity_bytes=1 << 20)) as store:
        server = DirectServer(store, Node(), ProcessMetrics(), tls=None)
        server.listen(HOST)
        running = asyncio.create_task(server.run())
        yield server.access().port
        running.cancel()
        await asyncio.wait([running])


@pytest.mark.lengthy
@pytest.mark.parametrize("rounds", range(6))
@pytest.mark.parametrize("listening", [http_listener, tunnel_port, direct_server])
def test_connection_arriving_during_listener_shutdown_is_closed(listening, rounds, tmp_path):
    """`rounds` is the number of event loop iterations between connecting and stopping."""

    async def connect_and_stop():
        with socket.socket() as client:
            async with listening(tmp_path) as port:
                await asyncio.sleep(0)
                client.connect((HOST, port))
                for _ in range(rounds):
                    await asyncio.sleep(0)

    gc.collect()
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always", ResourceWarning)
        asyncio.run(connect_and_stop())
        gc.collect()
    assert [str(warning.message) for warning in caught] == []


def test_connection_burst_does_not_block_other_node_tasks(tmp_path, monkeypatch):
    """The node's heartbeats run in the same event loop."""
    client_count = 5
    accepted = []
    monkeypatch.setattr("cloudgrpc.node.direct_server.tune", lambda connection, **_: accepted.append(connection))

    async def counts_seen_by_another_task():
        counts = set()
        with ExitStack() as clients:
            async with direct_server(tmp_path) as port:
                for _ in range(client_count):
                    clients.enter_context(socket.create_connection((HOST, port)))
                while len(accepted) < client_count:
                    await asyncio.sleep(0)
                    counts.add(len(accepted))
        return counts

    assert asyncio.run(counts_seen_by_another_task()) >= set(range(1, client_count + 1))
