"""Test nodes that the gateway can't connect to. Each advertises a closed port, or a proxy that simulates a router."""

from __future__ import annotations

import asyncio
import json
import os
import shutil
import time
from contextlib import ExitStack, closing
from typing import TYPE_CHECKING, Any

import grpc
import pytest

from cloudgrpc.common.chunks.remote import RemoteStore
from cloudgrpc.common.network import rpc
from cloudgrpc.common.network.tunnels import MAX_UNUSED_PER_NODE
from cloudgrpc.common.trust.identity import GATEWAY_IDENTITY, node_identity
from cloudgrpc.errors import CertificateRevoked, ClusterSecretWrong, IdentityWrong, NodeUnknown
from cloudgrpc.node.tunnel_dialer import TunnelDialer
from cloudgrpc.pb import cloud_storage_pb2 as pb
from cloudgrpc.pb.cloud_storage_pb2_grpc import NodeServiceStub
from support.clients import direct_client
from support.clients.admin_cli import admin, admin_json, admin_key
from support.clients.grpc_user import CALL_S
from support.clusters.acknowledged_files import AcknowledgedFiles, seeded_rng, wait_for_replication
from support.clusters.cluster import LocalCluster
from support.clusters.tls_cluster import TlsCluster, tls_channel
from support.processes.program import HOST, PATIENCE_S, free_port
from support.servers.chunk_stores import CLUSTER_SECRET, open_disk, random_chunk, serving, tunnel_to
from support.servers.tcp_proxy import TcpProxy

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

    from support.servers.postgres import Postgres

pytestmark = pytest.mark.slow

TUNNEL_MESSAGE = "so the node will use tunnels"


def closed_address() -> str:
    return f"{HOST}:{free_port()}"


def connection_modes(cluster: LocalCluster) -> dict[str, str]:
    listed = cluster.admin.ListAllNodes(pb.ListNodesRequest(admin_key=admin_key(cluster)), timeout=CALL_S)
    return {node.node_id: node.way for node in listed.nodes}


def wait_for_output(cluster: LocalCluster, node_id: str, words: str) -> None:
    cluster.wait(lambda: words in cluster.node(node_id).output, what=f"{node_id} saying {words!r}")


@pytest.fixture(scope="module")
def homes(tmp_path_factory: pytest.TempPathFactory) -> Iterator[TlsCluster]:
    """A cluster with certificates, where the gateway can connect to node1 but not to home1 or home2."""
    with closing(TlsCluster(tmp_path_factory.mktemp("homes"), nodes=1)) as cluster:
        cluster.start()
        for node_id in ("home1", "home2"):
            cluster.start_node(node_id, node_address=closed_address())
        yield cluster


def run_admin(homes: TlsCluster, *words: str) -> str:
    return admin(homes, "--ca", homes.ca, *words)


@pytest.mark.sample
def test_connection_mode_is_reported_to_node_and_admin(homes: TlsCluster) -> None:
    wait_for_output(homes, "home1", TUNNEL_MESSAGE)
    wait_for_output(homes, "node1", f"the gateway connects to it at {HOST}:{homes.node_port('node1')}")
    listed = json.loads(run_admin(homes, "--nodes", "--json"))
    assert {node["node_id"]: node["way"] for node in listed} == {
        "home1": "tunnel",
        "home2": "tunnel",
        "node1": "inbound",
    }
    assert [line.split()[2] for line in run_admin(homes, "--nodes").splitlines()] == [
        "Connection",
        "tunnel",
        "tunnel",
        "inbound",
    ]


def test_drain_repair_scrub_and_check_work_through_tunnels(homes: TlsCluster) -> None:
    truth = AcknowledgedFiles(homes.enroll("anna@example.org"))
    truth.fill(seeded_rng(), 8, 20_000)
    truth.upload("large.bin", os.urandom(9 << 20))
    for node_id in ("node1", "home1"):  # moves copies from tunnel to tunnel, and from tunnel to a direct address
        run_admin(homes, "node", "drain", node_id, "--wait", "--yes")
        run_admin(homes, "node", "undrain", node_id, "--yes")
    wait_for_replication(homes)
    damaged = homes.chunk_files("home2")[chunk_id := homes.chunks_of(truth.files["large.bin"][0])[0]]
    damaged.write_bytes(damaged.read_bytes()[:-1] + b"\0\0")
    homes.admin.StartScrub(pb.StartScrubRequest(admin_key=admin_key(homes), node_id="home2"), timeout=CALL_S)
    homes.wait(lambda: homes.rows("SELECT 1 FROM node WHERE scrub_bad > 0"), what=f"the scrub finding {chunk_id}")
    wait_for_replication(homes)
    truth.check()
    run_admin(homes, "check")


def test_direct_transfers_exclude_nodes_behind_tunnels(homes: TlsCluster) -> None:
    ben = homes.enroll("ben@example.org")

    def listed() -> list[str]:
        node_ids = [node.node_id for node in direct_client.call(ben, "ListDirectNodes").nodes]
        assert node_ids in ([], ["node1"])
        return node_ids

    homes.wait(listed, what="node1 being offered")  # the gateway only waits a second for a node's response


def get_tunnel_error(homes: TlsCluster, certificate_of: str, node_id: str, secret: str = "") -> type[Exception]:
    secret = secret or (homes.data / "secrets" / "cluster.key").read_text().split()[0]
    with closing(
        tls_channel(homes.cluster_port, homes.get_tls(node_identity(certificate_of)), GATEWAY_IDENTITY)
    ) as channel:
        metadata = ((rpc.SECRET_KEY, secret), (rpc.NODE_KEY, node_id))
        with pytest.raises(grpc.RpcError) as failed:
            next(NodeServiceStub(channel).Tunnel(iter([pb.TunnelRequest()]), metadata=metadata, timeout=CALL_S))
    return type(rpc.error_of(failed.value, "gateway"))  # type: ignore[arg-type]


def test_tunnel_requires_own_certificate_and_cluster_secret(homes: TlsCluster) -> None:
    assert get_tunnel_error(homes, "home2", "home1") is IdentityWrong
    assert get_tunnel_error(homes, "home2", "") is IdentityWrong
    assert get_tunnel_error(homes, "home2", "home2", "another secret") is ClusterSecretWrong
    assert get_tunnel_error(homes, "home2", "home2") is NodeUnknown  # authenticated, but no folder was given


def test_unused_tunnels_per_node_are_limited(homes: TlsCluster) -> None:
    secret = (homes.data / "secrets" / "cluster.key").read_text().split()[0]
    metadata = ((rpc.SECRET_KEY, secret), (rpc.NODE_KEY, "node1"))
    hellos = [pb.TunnelRequest(instance_id=f"{number:032x}", dialed=str(number)) for number in range(40)]
    with closing(tls_channel(homes.cluster_port, homes.get_tls(node_identity("node1")), GATEWAY_IDENTITY)) as channel:
        calls = [NodeServiceStub(channel).Tunnel(iter([hello]), metadata=metadata) for hello in hellos]
        homes.wait(lambda: sum(not call.done() for call in calls) <= MAX_UNUSED_PER_NODE, what="the surplus ending")
    AcknowledgedFiles(homes.enroll("dora@example.org")).fill(seeded_rng(), 6, 1000)


def test_files_are_readable_through_tunnels_right_after_gateway_restart(homes: TlsCluster) -> None:
    truth = AcknowledgedFiles(homes.enroll("carla@example.org"))
    truth.fill(seeded_rng(), 12, 1000)
    homes.stop_gateway()
    homes.start_gateway()
    grpc.channel_ready_future(homes.channel).result(PATIENCE_S)
    assert connection_modes(homes)["home1"] == "tunnel"
    truth.check()


def test_revoked_node_cannot_open_tunnel(homes: TlsCluster) -> None:
    homes.start_node("home3", node_address=closed_address())
    homes.admin.RevokeNode(pb.RevokeNodeRequest(admin_key=admin_key(homes), node_id="home3"), timeout=CALL_S)
    assert get_tunnel_error(homes, "home3", "home3") is CertificateRevoked


def test_connection_mode_follows_port_forward_going_down_and_up(make_cluster: Callable[..., LocalCluster]) -> None:
    cluster = make_cluster(nodes=0)
    public_port = free_port()
    cluster.start_node("home", ready=False, node_address=f"{HOST}:{public_port}")
    wait_for_output(cluster, "home", TUNNEL_MESSAGE)
    truth = AcknowledgedFiles(cluster.enroll("anna@example.org"))
    with TcpProxy(cluster.node_port("home"), public_port) as router:
        for number, way in enumerate(["inbound", "tunnel", "inbound"]):
            router.is_down = way == "tunnel"
            router.cut()
            cluster.wait(lambda way=way: connection_modes(cluster) == {"home": way}, what=f"the way {way}")
            cluster.wait(lambda: cluster.online() == ["home"])
            before = router.up.count
            truth.upload(f"{number}.bin", os.urandom(100_000))
            assert (router.up.count - before > 100_000) == (way == "inbound")
        truth.check()
    wait_for_output(cluster, "home", f"the gateway connects to it at {HOST}:{public_port}")


def test_tunnel_is_used_when_another_node_is_at_advertised_address(make_cluster: Callable[..., LocalCluster]) -> None:
    cluster = make_cluster(nodes=1)
    cluster.start_node("home", node_address=f"{HOST}:{cluster.node_port('node1')}")
    assert connection_modes(cluster) == {"home": "tunnel", "node1": "inbound"}
    cluster.enroll("anna@example.org").upload("a.bin", b"on both")
    assert cluster.chunk_files("home").keys() == cluster.chunk_files("node1").keys() != set()


def test_node_opens_tunnels_to_gateway_missing_from_its_settings(postgres: Postgres, tmp_path: Path) -> None:
    database = postgres.fresh_database()
    first, second = (LocalCluster(tmp_path / name, 0, 1, database) for name in ("first", "second"))
    with closing(first), closing(second):
        first.start().start_node("home", node_address=closed_address())
        file_id = first.enroll("anna@example.org").upload("a.bin", b"kept at home").file_id
        shutil.copytree(first.data / "secrets", second.data / "secrets")
        second.start()
        second.wait(lambda: admin_json(second, "--nodes")[0]["latency_ms"], what="an answer to the second gateway")
        assert second.login("anna@example.org").download(file_id) == b"kept at home"
    postgres.drop(database)


def test_dialer_can_be_cancelled_while_server_rejects_tunnels() -> None:
    async def run() -> None:
        server = grpc.aio.server()
        address = f"{HOST}:{server.add_insecure_port(f'{HOST}:0')}"
        await server.start()
        for steps in range(300):
            dialing = asyncio.create_task(
                TunnelDialer(("node1", "0" * 32), (HOST, 1), address, CLUSTER_SECRET, None).run()
            )
            for _ in range(steps % 30):
                await asyncio.sleep(0)
                time.sleep(0.0002)  # lets gRPC's threads deliver the rejection between any two steps
            dialing.cancel()
            assert (await asyncio.wait([dialing], timeout=PATIENCE_S))[0], f"after {steps} steps"
        await server.stop(None)

    asyncio.run(run())


def test_no_request_is_lost_when_node_closes_connections_at_max_age(tmp_path: Path) -> None:
    async def run(disk: Any) -> None:
        async with serving(disk, connection_s=1) as port, tunnel_to(port) as local_port:
            store, chunk = RemoteStore("node1", HOST, local_port, CLUSTER_SECRET, PATIENCE_S), random_chunk(1 << 20)
            await store.put(chunk)
            deadline = time.monotonic() + 2.5
            while time.monotonic() < deadline:
                assert await asyncio.gather(store.get(chunk.chunk_id), store.get(chunk.chunk_id)) == [chunk, chunk]
            await store.close()

    with closing(open_disk(tmp_path)) as disk:
        asyncio.run(run(disk))


def test_requests_continue_while_congestion_blocks_new_connections(tmp_path: Path) -> None:
    async def run(disk: Any) -> None:
        own_port, lines = free_port(), []

        def route(port: int) -> int:
            lines.append(stack.enter_context(TcpProxy(port, own_port)))
            return own_port

        async with serving(disk) as port, tunnel_to(port, route=route) as local_port:
            while not lines[0].down.count:
                await asyncio.sleep(0.01)
            lines[0].is_down = True  # affects the next tunnel that the node opens
            store, chunk = RemoteStore("node1", HOST, local_port, CLUSTER_SECRET, PATIENCE_S), random_chunk(1000)
            await store.put(chunk)
            deadline = time.monotonic() + 1
            while time.monotonic() < deadline:
                assert await store.get(chunk.chunk_id) == chunk
            await store.close()

    with closing(open_disk(tmp_path)) as disk, ExitStack() as stack:
        asyncio.run(run(disk))


def test_slow_handshake_on_congested_connection_succeeds(tmp_path: Path) -> None:
    async def run(disk: Any) -> None:
        async with serving(disk) as port:
            with TcpProxy(port) as line:
                line.down.hold_after(0)
                asyncio.get_running_loop().call_later(7, line.down.release)
                store = RemoteStore("node1", *rpc.places(line.address)[0], CLUSTER_SECRET, PATIENCE_S)
                assert await store.page("", 1) == []
                await store.close()

    with closing(open_disk(tmp_path)) as disk:
        asyncio.run(run(disk))


def test_chunk_that_delays_closing_old_connection_is_resent(tmp_path: Path) -> None:
    async def run(disk: Any) -> None:
        async with serving(disk, connection_s=1) as port:
            with TcpProxy(port) as line:
                line.up.hold_after(100_000)
                asyncio.get_running_loop().call_later(23, line.up.release)  # gRPC waits for 20 s
                store, chunk = (
                    RemoteStore("node1", *rpc.places(line.address)[0], CLUSTER_SECRET, 60),
                    random_chunk(1 << 20),
                )
                await store.put(chunk)
                assert await store.get(chunk.chunk_id) == chunk
                await store.close()

    with closing(open_disk(tmp_path)) as disk:
        asyncio.run(run(disk))


def test_slow_request_is_retried_when_connection_drops(tmp_path: Path) -> None:
    async def run(disk: Any, other_disk: Any) -> None:
        await other_disk.put(chunk := random_chunk(1000))
        async with serving(disk) as port, serving(other_disk) as other_port:
            with TcpProxy(port) as line, TcpProxy(other_port) as to_source:
                to_source.down.hold_after(0)
                timeout_s = 8  # a ping restarts this timeout with two thirds left, so a 5 s stall is harmless
                store = RemoteStore("node1", *rpc.places(line.address)[0], CLUSTER_SECRET, timeout_s)
                source = rpc.places(to_source.address)[0]
                copying = asyncio.create_task(store.copy_from(chunk.chunk_id, chunk.checksum, *source))
                await asyncio.to_thread(to_source.down.wait_held)
                asyncio.get_running_loop().call_later(timeout_s + 0.1, line.cut)
                asyncio.get_running_loop().call_later(timeout_s + 0.2, to_source.down.release)
                await copying
                assert await store.get(chunk.chunk_id) == chunk
                await store.close()

    with closing(open_disk(tmp_path / "one")) as disk, closing(open_disk(tmp_path / "other")) as other_disk:
        asyncio.run(run(disk, other_disk))
