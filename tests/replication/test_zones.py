"""Test zones and node health with real processes: where copies go, and how an unresponsive node looks to admins."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.grpc_user import CALL_S
from support.clusters.acknowledged_files import AcknowledgedFiles, seeded_rng
from support.processes.program import FAULTS

if TYPE_CHECKING:
    from collections.abc import Callable

    from support.clients.grpc_user import GrpcUser
    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow

ZONES = {"node1": "east", "node2": "east", "node3": "west", "node4": "west"}
KEY = "the key of the operators"


def list_nodes(cluster: LocalCluster) -> dict[str, pb.NodeInfo]:
    response = cluster.admin.ListAllNodes(pb.ListNodesRequest(admin_key=KEY), timeout=CALL_S)
    return {node.node_id: node for node in response.nodes}


def upload_and_get_holders(cluster: LocalCluster, alice: GrpcUser, *names: str) -> list[list[str]]:
    files = [alice.upload(name, name.encode() * 100) for name in names]
    return [cluster.holders(chunk_id) for file in files for chunk_id in cluster.chunks_of(file.file_id)]


def test_copies_go_to_both_zones_and_avoid_unresponsive_node(make_cluster: Callable[..., LocalCluster]) -> None:
    # Keep the default node timeouts. They're long enough that a brief stall of the test machine doesn't make the other
    # nodes unhealthy.
    cluster = make_cluster(nodes=0, admin_key=KEY)
    for node_id, zone in ZONES.items():
        cluster.start_node(node_id, ready=False, node_zone=zone)
    for node_id in ZONES:
        cluster.wait_joined(node_id)
    alice = cluster.enroll("alice@example.org")
    for nodes in upload_and_get_holders(cluster, alice, *"abcdefgh"):
        assert {ZONES[node_id] for node_id in nodes} == {"east", "west"}, nodes

    def are_well() -> bool:
        return all(node.latency_ms > 0 and node.health_score > 0.5 for node in list_nodes(cluster).values())

    cluster.wait(are_well, what="each node measured, and well")
    assert {node_id: node.zone for node_id, node in list_nodes(cluster).items()} == ZONES

    cluster.pause("node1")
    cluster.wait(lambda: list_nodes(cluster)["node1"].reason, what="node1 unwell")
    silent = list_nodes(cluster)["node1"]
    assert "its last heartbeat was" in silent.reason
    assert silent.health_score < 0.3
    for nodes in upload_and_get_holders(cluster, alice, *"ijkl"):
        assert nodes in (["node2", "node3"], ["node2", "node4"])
    cluster.resume("node1")
    cluster.wait(lambda: not list_nodes(cluster)["node1"].reason, what="node1 well again")


def test_copies_on_same_machine_are_reported_and_moved_apart(
    make_cluster: Callable[..., LocalCluster],
) -> None:
    cluster = make_cluster(nodes=0, admin_key=KEY)

    def health() -> tuple[float, set[str]]:
        status = cluster.admin.GetSystemStatus(pb.SystemStatusRequest(admin_key=KEY), timeout=CALL_S)
        return status.system_health, {warning.kind for warning in status.concerns} & {"few_zones", "together"}

    for disk in ("disk1", "disk2"):
        cluster.start_node(disk, launcher=FAULTS / "remote_node_launcher.py")
    truth = AcknowledgedFiles(cluster.enroll("alice@example.org"))
    truth.fill(seeded_rng(), 6, 1000)
    assert health()[1] == {"few_zones"}

    cluster.start_node("other", node_disk_reserve_mb=10**9)  # this node is full, so repair has to wait
    assert health()[0] <= 0.5
    assert health()[1] == {"together"}
    doctor = cluster.run("doctor", "--data-dir", str(cluster.data), gateway_port=cluster.port)
    assert "note copies 6 chunks have multiple copies on the same machine" in " ".join(doctor.stdout.split())

    cluster.stop("other")
    cluster.start_node("other")
    cluster.wait(lambda: not health()[1], what="the copies apart")
    cluster.wait(lambda: not list_nodes(cluster)["other"].reason, what="the other machine well")
    truth.fill(seeded_rng(), 12, 1000, "later")
    cluster.kill("disk1", "disk2")
    truth.check()
