"""Test a pool that is full of deleted files, and a pool with too few or too many copies."""

from __future__ import annotations

import re
import time
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.common.network import rpc
from cloudgrpc.errors import Exit
from cloudgrpc.pb import cloud_storage_pb2 as pb
from cloudgrpc.pb.cloud_storage_pb2_grpc import NodeServiceStub
from support.clients.admin_cli import admin, admin_exit_code, admin_json, confirm_lower_settings
from support.clients.file_transfers import content
from support.clients.grpc_user import CALL_S, rejected
from support.faults.backdating import execute
from support.faults.failing_nodes import CHUNK, result_or_error_code
from support.faults.wrong_clock import AHEAD, wait_for_clock_checks

if TYPE_CHECKING:
    from collections.abc import Callable

    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def tiny_pool(make_shared_cluster: Callable[..., LocalCluster]) -> LocalCluster:
    """Start two nodes with space for one chunk each."""
    return make_shared_cluster(
        nodes=2, movable=True, capacity_gb=4.2 / 1024, drive_new_account_mb=20, drive_overcommit=100
    )


def test_full_pool_frees_deleted_files_but_admin_must_reclaim_backed_up_ones(tiny_pool: LocalCluster) -> None:
    alice = tiny_pool.enroll("alice@example.org")

    def is_stored() -> bool:
        return not isinstance(result_or_error_code(lambda: alice.upload("file", content(CHUNK))), str)

    def delete_a_minute_ago() -> None:
        alice.delete(alice.resolve("/file").file.file_id, permanent=True)
        tiny_pool.wait(lambda: not tiny_pool.rows("SELECT 1 FROM extent"))
        execute(
            tiny_pool,
            "UPDATE backup SET began_at = began_at - 60000000",
            "UPDATE chunk SET unreferenced_at = unreferenced_at - 60000000, created_at = created_at - 60000000",
        )

    assert is_stored()
    delete_a_minute_ago()
    tiny_pool.wait(is_stored, what="room")
    admin(tiny_pool, "backup", tiny_pool.folder / "drive.backup")
    delete_a_minute_ago()
    tiny_pool.wait(lambda: "8.0 MB  deleted but retained" in admin(tiny_pool, "--status"))
    status = admin(tiny_pool, "--status")
    # The backup and its change log also take up a few kilobytes.
    assert re.search(r"8\.[01] of 8\.4 MB, 9[56]%", status)
    assert re.search(r"disks are 9[56]% full: add a disk or node, or free up 8\.0 MB", status)
    assert "will lose 4.0 MB" in admin(tiny_pool, "reclaim", "--dry-run")
    with rejected("RESOURCE_EXHAUSTED", "pool_full"):
        alice.upload("file", content(CHUNK))
    assert "Freed 8.0 MB" in admin(tiny_pool, "reclaim", "--yes")
    assert not tiny_pool.chunk_files("node1")
    tiny_pool.wait(lambda: admin_json(tiny_pool, "--status")["disk"]["used_bytes"] < CHUNK / 10)


def test_status_warns_until_cluster_has_promised_number_of_copies(tiny_pool: LocalCluster) -> None:
    bob = tiny_pool.enroll("bob@example.org")
    tiny_pool.wait(lambda: not isinstance(result_or_error_code(lambda: bob.upload("file", b"content")), str))
    admin(tiny_pool, "node", "drain", "node2", "--yes", "--wait")
    tiny_pool.wait(lambda: admin_exit_code(tiny_pool, "--status") == Exit.MISSING)
    status = admin_json(tiny_pool, "--status", exit_code=Exit.MISSING)
    assert status["state"] != "healthy"
    assert status["health"] <= 0.5
    assert any("only 1 of the 2 expected copies" in line for line in status["warnings"])
    admin(tiny_pool, "node", "undrain", "node2", "--yes")
    tiny_pool.wait(lambda: admin_exit_code(tiny_pool, "--status") == Exit.OK)


def test_surplus_copies_are_kept_until_node_on_other_machine_confirms_time(
    make_cluster: Callable[..., LocalCluster],
) -> None:
    cluster = make_cluster(nodes=2, movable=True)
    carol = cluster.enroll("carol@example.org")
    (chunk_id,) = cluster.chunks_of(carol.upload("file", b"content").file_id)
    cluster.stop_gateway()
    execute(cluster, "DELETE FROM lease")
    cluster.set_wrong_clock(AHEAD)
    cluster.start_gateway(cluster_replication_factor=1, cluster_write_quorum=1, upkeep_round_s=0.1)
    confirm_lower_settings(cluster)
    wait_for_clock_checks(cluster, 10)
    assert cluster.holders(chunk_id) == ["node1", "node2"]
    secret = ((rpc.SECRET_KEY, (cluster.data / "secrets" / "cluster.key").read_text().strip()),)
    at = int((time.time() + AHEAD.total_seconds()) * 1e6)
    for node_id, instance_id in cluster.rows("SELECT node_id, instance_id FROM node"):
        request = pb.HeartbeatRequest(node_id=node_id, instance_id=instance_id, clock_id=node_id, clock_us=at)
        NodeServiceStub(cluster.channel).Heartbeat(request, metadata=secret, wait_for_ready=True, timeout=CALL_S)
    cluster.wait(lambda: len(cluster.holders(chunk_id)) == 1, what="the surplus copy going")


def test_extra_versions_are_evicted_when_pool_is_full(make_cluster: Callable[..., LocalCluster]) -> None:
    settings = {"drive_new_account_mb": 100, "drive_overcommit": 100, "drive_keep_versions": 2}
    cluster = make_cluster(nodes=2, capacity_gb=18 / 1024, **settings)
    ada, bob = cluster.enroll("ada@example.org"), cluster.enroll("bob@example.org")
    for size in (CHUNK, 1000):
        ada.upload("thesis", content(size))
        execute(cluster, "UPDATE version SET created_at = created_at - 86400000000")
    ada.upload("thesis", b"one")
    ada.upload("thesis", b"two")
    extra = "SELECT size_bytes FROM version WHERE is_extra ORDER BY 1"
    assert cluster.rows(extra) == [(1000,), (CHUNK,)]
    bob.upload("film", content(CHUNK * 7 // 4))
    cluster.wait(lambda: len(cluster.rows(extra)) < 2)
    wait_for_clock_checks(cluster, 3)
    assert cluster.rows(extra) == [(1000,)]


def test_extra_versions_are_kept_when_only_small_second_node_is_full(make_cluster: Callable[..., LocalCluster]) -> None:
    cluster = make_cluster(nodes=1, drive_new_account_mb=100, drive_keep_versions=2)
    cluster.start_node("box", capacity_gb=18 / 1024)
    ada = cluster.enroll("ada@example.org")
    ada.upload("thesis", content(CHUNK))
    execute(cluster, "UPDATE version SET created_at = created_at - 86400000000")
    ada.upload("thesis", b"one")
    ada.upload("thesis", b"two")
    ada.upload("film", content(CHUNK * 7 // 4))
    cluster.wait(lambda: "too_small" in admin_json(cluster, "--status")["warning_codes"], what="the full box")
    # The gateway briefly caches the state of the nodes, so a single run might not see that the remote node is full.
    wait_for_clock_checks(cluster, 3)
    cluster.run_round("reclaiming")
    assert cluster.rows("SELECT size_bytes FROM version WHERE is_extra") == [(CHUNK,)]
