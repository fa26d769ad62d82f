"""Kill and restart storage nodes. Every file must stay readable."""

from __future__ import annotations

import os
from datetime import datetime
from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin_key
from support.clients.grpc_user import CALL_S
from support.faults.backdating import delete_leases, execute, wait_offline
from support.faults.failing_nodes import CHUNK, SMALL, repair_copy_times, result_or_error_code

if TYPE_CHECKING:
    from collections.abc import Callable

    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow

OFFLINE_AFTER_S = 3.0
REPAIR_DELAY_US = 1_000_000


@pytest.fixture(scope="module")
def repairing(make_shared_cluster: Callable[..., LocalCluster]) -> LocalCluster:
    """Start three nodes with two copies of each chunk. Lost copies are replaced after one second."""
    settings: dict[str, Any] = {"upkeep_repair_delay_s": REPAIR_DELAY_US / 1_000_000}
    return make_shared_cluster(**settings)


@pytest.mark.sample
def test_file_survives_node_death_and_is_replicated_elsewhere(repairing: LocalCluster) -> None:
    alice, data = repairing.enroll("outlive@example.com"), os.urandom(2 * CHUNK + SMALL)
    file_id = alice.upload("movie.mp4", data).file_id
    chunks = repairing.chunks_of(file_id)
    victim = repairing.holders(chunks[0])[0]
    living = {"node1", "node2", "node3"} - {victim}
    lost = [chunk_id for chunk_id in chunks if victim in repairing.holders(chunk_id)]

    def are_made_anew() -> bool:
        return all(living <= set(repairing.holders(chunk_id)) for chunk_id in lost)

    assert not are_made_anew()
    repairing.kill(victim)
    assert alice.download(file_id) == data
    wait_offline(repairing, victim)
    repairing.wait(are_made_anew, what="the lost copies on the other nodes")
    ((offline_since,),) = repairing.rows(f"SELECT offline_since_at FROM node WHERE node_id = '{victim}'")
    repairing.wait(lambda: len(repair_copy_times(repairing)) == len(lost), what="the copies noted")
    assert min(repair_copy_times(repairing)) >= offline_since + REPAIR_DELAY_US
    assert alice.download(file_id) == data
    repairing.start_node(victim)


def test_cluster_crash_keeps_files_and_does_not_mark_nodes_offline_early(
    repairing: LocalCluster,
) -> None:
    """A restarted gateway only has old heartbeats, so it must wait for new ones before marking nodes offline."""
    alice, data = repairing.enroll("restart@example.com"), os.urandom(CHUNK + SMALL)
    file_id = alice.upload("kept.bin", data).file_id
    repairing.kill("gateway", "node1", "node2", "node3")
    execute(repairing, "UPDATE node SET last_heartbeat_at = 1")
    delete_leases(repairing)  # otherwise the new gateway would wait for the old one's lease to expire
    assert len(repairing.online()) == 3

    repairing.start_gateway(cluster_offline_after_s=OFFLINE_AFTER_S)
    request = pb.SystemStatusRequest(admin_key=admin_key(repairing))
    status = repairing.admin.GetSystemStatus(request, timeout=CALL_S, wait_for_ready=True)
    began_at = datetime.fromisoformat(status.started_at).timestamp() * 1_000_000
    repairing.wait(lambda: not repairing.online(), what="the dead nodes going offline")
    offline_times = [since for (since,) in repairing.rows("SELECT offline_since_at FROM node")]
    assert min(offline_times) >= began_at + OFFLINE_AFTER_S * 1_000_000 / 2

    repairing.start_nodes("node1", "node2", "node3")
    repairing.wait(
        lambda: result_or_error_code(lambda: alice.download(file_id)) == data, what="the file being readable"
    )


def test_single_node_cluster_adds_second_copy_when_second_node_joins(
    make_cluster: Callable[..., LocalCluster],
) -> None:
    cluster = make_cluster(nodes=1)
    alice, data = cluster.enroll("alice@example.com"), os.urandom(CHUNK + SMALL)
    file_id = alice.upload("early.bin", data).file_id
    chunks = cluster.chunks_of(file_id)
    assert [cluster.holders(chunk_id) for chunk_id in chunks] == [["node1"]] * 2
    cluster.start_node("node2")
    cluster.wait(lambda: all(len(cluster.holders(chunk_id)) == 2 for chunk_id in chunks), what="second copies")
    cluster.wait(lambda: len(repair_copy_times(cluster)) == 2, what="the copies noted")
    cluster.kill("node1")
    assert alice.download(file_id) == data
