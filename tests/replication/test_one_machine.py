"""Test a single-machine cluster whose admin has accepted fewer copies, and a remote node that joins it later."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin, admin_args, warning_codes
from support.clients.grpc_user import CALL_S
from support.processes.program import FAULTS, HOST, free_port
from support.servers.remote_nodes import set_up_recovery_code

if TYPE_CHECKING:
    from support.clients.grpc_user import GrpcUser
    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow

PHOTO = bytes(range(256)) * 100


def get_status(cluster: LocalCluster) -> dict[str, Any]:
    return json.loads(cluster.run(*admin_args(cluster, "--status", "--json")).stdout)


def get_warnings(cluster: LocalCluster) -> set[str]:
    return warning_codes(cluster) - {"key_unsaved"}


def get_obstacles(cluster: LocalCluster, user: GrpcUser) -> set[str]:
    request = pb.CheckBackupRequest(session_token=user.token, with_durability=True)
    return set(cluster.uploads.CheckBackup(request, timeout=CALL_S).obstacles) - {"key_unsaved"}


def start_remote_node(cluster: LocalCluster, capacity_gb: float) -> None:
    """Start a node on another machine, without assigning it a zone."""
    launcher = FAULTS / "remote_node_launcher.py"
    cluster.start_node("box", launcher=launcher, node_address=f"{HOST}:{free_port()}", capacity_gb=capacity_gb)


def test_one_accepted_disk_is_healthy_and_remote_node_adds_copy_without_blocking(make_cluster):
    cluster = make_cluster(nodes=1, cluster_accepted_copies=1, drive_overcommit=1, upkeep_backup_s=3600)
    anna = cluster.enroll("anna@example.org")
    (chunk_id,) = cluster.chunks_of(anna.upload("old.bin", PHOTO).file_id)
    cluster.wait(lambda: get_status(cluster)["chunks"]["whole"], what="the count")
    alone = get_status(cluster)
    assert (alone["state"], alone["accepted_risk"], get_warnings(cluster)) == ("healthy", "disk", set())
    assert alone["health"] > 0.5
    assert alone["pool"]["promisable_bytes"] == alone["pool"]["capacity_bytes"]
    assert "lost if that disk fails" in admin(cluster, "--status")
    assert get_obstacles(cluster, anna) == {"no_remote_node"}

    start_remote_node(cluster, capacity_gb=0.5)
    cluster.wait(lambda: cluster.holders(chunk_id) == ["box", "node1"], what="the second copy")
    assert get_status(cluster)["accepted_risk"] is None
    assert get_obstacles(cluster, anna) == set()

    cluster.take_offline("box")
    assert anna.download(anna.upload("new.bin", PHOTO[::-1]).file_id) == PHOTO[::-1]
    assert get_status(cluster)["pool"]["promisable_bytes"] == alone["pool"]["promisable_bytes"]
    assert "offline" in get_warnings(cluster)
    assert get_obstacles(cluster, anna) == {"nodes_offline"}


def test_two_accepted_disks_survive_failure_and_remote_node_gets_files_and_backup(make_cluster):
    cluster = make_cluster(nodes=2, cluster_accepted_copies=2, upkeep_backup_s=3600)
    anna = cluster.enroll("anna@example.org")
    old_id = anna.upload("old.bin", PHOTO).file_id
    (chunk_id,) = cluster.chunks_of(old_id)
    assert cluster.holders(chunk_id) == ["node1", "node2"]
    assert get_status(cluster)["accepted_risk"] is None
    set_up_recovery_code(cluster)
    cluster.wait(lambda: get_status(cluster)["accepted_risk"] == "machine")
    assert not get_warnings(cluster)

    cluster.take_offline("node2")
    assert anna.download(old_id) == PHOTO
    (new_chunk_id,) = cluster.chunks_of(anna.upload("new.bin", PHOTO[::-1]).file_id)
    assert "offline" in get_warnings(cluster)
    cluster.start_node("node2")
    cluster.wait(lambda: cluster.holders(new_chunk_id) == ["node1", "node2"], what="the missing copy")

    admin(cluster, "backups", "--now")
    start_remote_node(cluster, capacity_gb=2)
    cluster.wait(lambda: "box" in cluster.holders(chunk_id), what="a copy in the other zone")
    cluster.wait(lambda: cluster.rows("SELECT 1 FROM node_backup WHERE is_elsewhere"), what="a backup on the box")
    cluster.wait(lambda: not get_warnings(cluster), what="idle_cluster")
    assert get_status(cluster)["accepted_risk"] is None


def test_write_quorum_applies_again_once_cluster_outgrows_accepted_copies(make_cluster):
    cluster = make_cluster(nodes=3, cluster_accepted_copies=1)
    assert get_status(cluster)["chunks"]["write_quorum"] == 1
    start_remote_node(cluster, capacity_gb=2)
    cluster.wait(lambda: len(cluster.rows("SELECT 1 FROM node")) == 4, what="the box")
    assert get_status(cluster)["chunks"]["write_quorum"] == 2
