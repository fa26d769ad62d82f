"""Tests for nodes on home internet connections, simulated with network namespaces.

They cover NAT, low bandwidth, high latency, changing IP addresses and outages.
"""

from __future__ import annotations

import random
import threading
import time
from contextlib import closing, contextmanager, suppress
from typing import TYPE_CHECKING, Any, NamedTuple

import grpc
import pytest

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin_key
from support.clients.grpc_user import CALL_S
from support.clusters.acknowledged_files import AcknowledgedFiles, find_damaged_copies, seeded_rng, wait_for_replication
from support.clusters.home_cluster import HomeCluster
from support.faults.namespaces import Internet

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

pytestmark = pytest.mark.slow

RECONNECT_S = 60.0  # time for a node to detect a dead connection or a new IP address, and reconnect
# Shorter than the defaults, but long enough for a saturated connection with a 300 ms round trip.
FAST_SETTINGS: dict[str, Any] = {
    "cluster_heartbeat_s": 1,
    "cluster_offline_after_s": 6,
    "cluster_node_timeout_s": 6,
    "upkeep_round_s": 1,
    "upkeep_inventory_s": 20,
    "upkeep_repair_delay_s": 5,
}


@contextmanager
def home_cluster(folder: Path, **settings: Any) -> Iterator[tuple[HomeCluster, Internet]]:
    with Internet() as internet, closing(HomeCluster(folder, internet, **settings)) as cluster:
        cluster.start()
        yield cluster, internet


def list_nodes(cluster: HomeCluster) -> dict[str, pb.NodeInfo]:
    listed = cluster.admin.ListAllNodes(pb.ListNodesRequest(admin_key=admin_key(cluster)), timeout=CALL_S)
    return {node.node_id: node for node in listed.nodes}


def wait_for_inbound(cluster: HomeCluster, node_id: str) -> None:
    """Wait until the gateway connects to the node directly.

    A node that responds too slowly during registration starts out using a tunnel.
    """
    cluster.wait(lambda: list_nodes(cluster)[node_id].way == "inbound", what=f"{node_id} being called")


class ClusterObservation(NamedTuple):
    nodes_away: int
    are_copies_missing: bool


def reported_health(cluster: HomeCluster) -> ClusterObservation:
    status = cluster.admin.GetSystemStatus(pb.SystemStatusRequest(admin_key=admin_key(cluster)), timeout=CALL_S)
    return ClusterObservation(
        status.total_nodes - status.online_nodes, bool(status.chunks.missing or status.chunks.lost)
    )


def checked_health(cluster: HomeCluster) -> ClusterObservation:
    *_, last = cluster.admin.CheckCluster(pb.CheckClusterRequest(admin_key=admin_key(cluster)), timeout=2 * RECONNECT_S)
    assert not last.summary.wrong
    return ClusterObservation(last.summary.nodes_unreachable, bool(last.summary.missing or last.summary.lost))


def health_and_check_agree(cluster: HomeCluster, nodes_away: int) -> bool:
    """Return whether the reported health matches `admin check`, and `nodes_away` nodes are unreachable."""
    # The check is expensive, so poll less often.
    time.sleep(0.3)
    result = checked_health(cluster)
    return result == reported_health(cluster) and result.nodes_away == nodes_away


@contextmanager
def background_transfers(truth: AcknowledgedFiles, rng: random.Random, sizes: list[int]) -> Iterator[None]:
    """Run uploads and downloads in background threads.

    A transfer may fail while a connection is down, but must never return the wrong data.
    """
    stop, failures = threading.Event(), []

    def upload(thread_rng: random.Random) -> None:
        truth.upload(f"{thread_rng.getrandbits(64):x}.bin", thread_rng.randbytes(thread_rng.choice(sizes)))

    def download(thread_rng: random.Random) -> None:
        truth.read(thread_rng.choice(sorted(truth.files)))

    def repeat(work: Callable[[random.Random], None], thread_rng: random.Random) -> None:
        while not stop.wait(0.5):
            try:
                with suppress(grpc.RpcError):
                    work(thread_rng)
            except AssertionError as error:
                failures.append(error)

    threads = [threading.Thread(target=repeat, args=(task, random.Random(rng.random()))) for task in (upload, download)]
    for thread in threads:
        thread.start()
    try:
        yield
    finally:
        stop.set()
        for thread in threads:
            thread.join()
    assert not failures, failures


@pytest.mark.parametrize(
    ("settings", "cuts", "sizes"),
    [
        pytest.param(FAST_SETTINGS, 1, [1000, 30_000], id="short", marks=pytest.mark.timeout(400)),
        pytest.param(
            {"quick": False, "upkeep_repair_delay_s": 20, "node_disk_reserve_mb": 1},
            9,
            [1000, 30_000, 30_000, 300_000, 300_000, 300_000, 4_500_000],
            id="long, with the default intervals",
            marks=[pytest.mark.soak, pytest.mark.timeout(3600)],
        ),
    ],
)
@pytest.mark.release
def test_connection_outages_lose_no_acknowledged_file_and_health_is_accurate(
    tmp_path: Path, settings: dict[str, Any], cuts: int, sizes: list[int]
) -> None:
    rng = seeded_rng()
    with home_cluster(tmp_path, **settings) as (cluster, internet):
        hosts = {
            "natted": internet.host(nat=True),
            "slow": internet.host(mbit_s=2, round_trip_ms=300),
            "moving": internet.host(),
        }
        for node_id, host in hosts.items():
            cluster.add_node(node_id, host, ready=False)
        for node_id in hosts:
            cluster.wait_joined(node_id)
        wait_for_inbound(cluster, "moving")
        assert list_nodes(cluster)["natted"].way == "tunnel"
        truth = AcknowledgedFiles(cluster.enroll("anna@example.org"))
        while not all(map(cluster.chunk_files, hosts)):
            truth.upload(f"first{len(truth.files)}.bin", rng.randbytes(20_000))
        initial_count = len(truth.files)

        with background_transfers(truth, rng, sizes):
            for _ in range(cuts):
                node_id = rng.choice(sorted(hosts))
                print(f"{time.strftime('%X')} cutting {node_id}")
                hosts[node_id].cut()
                cluster.wait(
                    lambda: health_and_check_agree(cluster, nodes_away=1), RECONNECT_S, f"{node_id} counting as away"
                )
                for renumbered in ("moving", "natted"):
                    hosts[renumbered].change_address()
                hosts[node_id].reconnect()
                cluster.wait(
                    lambda: (
                        health_and_check_agree(cluster, nodes_away=0)
                        and list_nodes(cluster)["moving"].host == hosts["moving"].address
                    ),
                    RECONNECT_S,
                    "all nodes being back",
                )

        assert len(truth.files) > initial_count
        wait_for_replication(cluster, seconds=RECONNECT_S * cuts)
        for path in truth.files:
            truth.read(path)
        assert not find_damaged_copies(cluster)
        cluster.wait(
            lambda: reported_health(cluster) == checked_health(cluster) == (0, False), RECONNECT_S, "a healthy cluster"
        )


def test_forwarded_port_is_used_and_repair_works_between_mutually_unreachable_nodes(tmp_path: Path) -> None:
    with home_cluster(tmp_path, **FAST_SETTINGS) as (cluster, internet):
        cluster.add_node("local", cluster.hosts["gateway"], more_words=["--host", "127.0.0.1"])
        truth = AcknowledgedFiles(cluster.enroll("anna@example.org"))
        truth.fill(seeded_rng(), 3, 20_000)
        router = internet.host(nat=True)
        cluster.add_node("forwarded", router, ready=False, node_address=f"{router.address}:9001")
        router.forward_port(9001, cluster.node_port("forwarded"))
        cluster.wait_joined("forwarded")
        cluster.wait(
            lambda: {node.way for node in list_nodes(cluster).values()} == {"inbound"}, what="both being called"
        )
        wait_for_replication(cluster)
        cluster.kill("local")
        truth.check()


def test_node_started_before_network_is_up_announces_its_address(tmp_path: Path) -> None:
    with home_cluster(tmp_path, **FAST_SETTINGS) as (cluster, internet):
        host = internet.host()
        cluster.add_node("early", host).stop()
        host.inside.sh("ip route del default")
        node = cluster.start_node("early", ready=False)
        cluster.wait(lambda: "waiting for the gateway" in node.err.read_text(), what="the node waiting")
        host.change_address()
        cluster.wait_joined("early")
        assert list_nodes(cluster)["early"].host == host.address
        wait_for_inbound(cluster, "early")
