"""Test nodes on 2 Mbit/s connections, where transferring one chunk takes several times the timeout."""

from __future__ import annotations

import json
import random
from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin_key
from support.clusters.home_cluster import HomeCluster
from support.faults.namespaces import Internet

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

pytestmark = pytest.mark.slow

BANDWIDTH_BYTES_S = 2_000_000 / 8
PHOTO = random.Random(1).randbytes(3_000_000)
SETTINGS = {
    "cluster_node_timeout_s": 5,
    "cluster_heartbeat_s": 1,
    "cluster_offline_after_s": 8,
    "upkeep_round_s": 1,
    "upkeep_inventory_s": 3600,
    "upkeep_rebalance_percent": 100,
    "drive_upload_lease_s": 6,
}


@pytest.fixture
def internet() -> Iterator[Internet]:
    with Internet() as network:
        yield network


@pytest.fixture
def cluster(tmp_path: Path, internet: Internet) -> Iterator[HomeCluster]:
    home_cluster = HomeCluster(tmp_path, internet, **SETTINGS)
    try:
        home_cluster.start()
        yield home_cluster
    finally:
        home_cluster.close()


def test_photo_transfers_over_slow_connections_and_speeds_are_reported(
    cluster: HomeCluster, internet: Internet
) -> None:
    cluster.add_node("node1", internet.host(mbit_s=2))
    cluster.add_node("node2", internet.host(mbit_s=2, nat=True))
    user = cluster.enroll("anna@example.org")
    file_id = user.upload("photo.jpg", PHOTO).file_id
    assert user.download(file_id) == PHOTO
    assert "failed on chunk" not in cluster.gateway.err.read_text()

    listed = cluster.run("admin", "--gateway", cluster.address, "--data-dir", str(cluster.data), "--nodes", "--json")
    nodes = json.loads(listed.stdout)
    speeds = [*(node["write_bytes_s"] for node in nodes), max(node["read_bytes_s"] or 0 for node in nodes)]
    assert len(speeds) == 3
    assert all(0 < speed < 1.4 * BANDWIDTH_BYTES_S for speed in speeds)


@pytest.mark.parametrize("nat", [False, True], ids=["called", "tunnel"])
def test_small_files_are_not_blocked_by_large_chunk_on_same_connection(
    cluster: HomeCluster, internet: Internet, nat: bool
) -> None:
    cluster.add_node("node1", host := internet.host(nat=nat))
    user = cluster.enroll("anna@example.org")
    large_id, small_id = user.upload("large", PHOTO).file_id, user.upload("small", PHOTO[:8000]).file_id
    host.limit_bandwidth(1)
    request, passed = pb.ListNodesRequest(admin_key=admin_key(cluster)), 0
    with ThreadPoolExecutor(1) as thread:
        large = thread.submit(user.download, large_id)
        cluster.wait(lambda: cluster.admin.ListAllNodes(request).nodes[0].read_bytes_s)
        while not large.done():
            assert user.download(small_id) == PHOTO[:8000]
            passed += 1
        assert large.result() == PHOTO
    assert passed >= 12


def test_tunnel_on_slowest_connection_does_not_time_out(cluster: HomeCluster, internet: Internet) -> None:
    cluster.add_node("node1", internet.host(mbit_s=0.5, round_trip_ms=300, nat=True))
    cluster.enroll("anna@example.org").upload("photo.jpg", PHOTO[:1_200_000])
    assert "failed on chunk" not in cluster.gateway.err.read_text()


def test_reads_move_away_from_node_that_becomes_slow(cluster: HomeCluster, internet: Internet) -> None:
    for node_id in ("node1", "node2"):
        cluster.add_node(node_id, internet.host())
    user = cluster.enroll("anna@example.org")
    file_id = user.upload("photo.jpg", PHOTO).file_id
    cluster.hosts["node1"].limit_bandwidth(0.5)
    earlier_bytes = cluster.hosts["node1"].traffic().size_bytes
    for _ in range(16):
        assert user.download(file_id) == PHOTO
    # If reads were still split evenly between the nodes, the slow one would send about eight photos.
    assert cluster.hosts["node1"].traffic().size_bytes - earlier_bytes < 3 * len(PHOTO)
    request = pb.ListNodesRequest(admin_key=admin_key(cluster))
    assert [node.status for node in cluster.admin.ListAllNodes(request).nodes] == ["online", "online"]
