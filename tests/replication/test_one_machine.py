"""Test a single-machine cluster whose admin has accepted fewer copies, and a remote node that joins it later."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin, admin_words, warning_codes
from support.clients.grpc_user import CALL_S
from support.program import FAULTS, HOST, free_port
from support.servers.remote_nodes import keep_code

if TYPE_CHECKING:
    from support.clients.grpc_user import User
    from support.cluster import Cluster

pytestmark = pytest.mark.slow

PHOTO = bytes(range(256)) * 100


def status(cluster: Cluster) -> dict[str, Any]:
    return json.loads(cluster.run(*admin_words(cluster, "--status", "--json")).stdout)


def warnings(cluster: Cluster) -> set[str]:
    return warning_codes(cluster) - {"key_unsaved"}


def obstacles(cluster: Cluster, user: User) -> set[str]:
    request = pb.CheckBackupRequest(session_token=user.token, with_durability=True)
    return set(cluster.uploads.CheckBackup(request, timeout=CALL_S).obstacles) - {"key_unsaved"}


def join_box(cluster: Cluster, capacity_gb: float) -> None:
    """Start a node on another machine, without assigning it a zone."""
    launcher = FAULTS / "elsewhere_launcher.py"
    cluster.start_node("box", launcher=launcher, node_address=f"{HOST}:{free_port()}", capacity_gb=capacity_gb)


def test_one_accepted_disk_is_healthy_and_a_small_sleeping_box_adds_a_copy_and_stops_nothing(make_cluster):
    cluster = make_cluster(nodes=1, cluster_accepted_copies=1, drive_overcommit=1, upkeep_backup_s=3600)
    anna = cluster.enroll("anna@example.org")
    (chunk_id,) = cluster.chunks_of(anna.upload("old.bin", PHOTO).file_id)
    cluster.wait(lambda: status(cluster)["chunks"]["whole"], what="the count")
    alone = status(cluster)
    assert (alone["state"], alone["accepted_risk"], warnings(cluster)) == ("healthy", "disk", set())
    assert alone["health"] > 0.5
    assert alone["pool"]["promisable_bytes"] == alone["pool"]["capacity_bytes"]
    assert "lost if that disk fails" in admin(cluster, "--status")
    assert obstacles(cluster, anna) == {"no_remote_node"}

    join_box(cluster, capacity_gb=0.5)
    cluster.wait(lambda: cluster.holders(chunk_id) == ["box", "node1"], what="the second copy")
    assert status(cluster)["accepted_risk"] is None
    assert obstacles(cluster, anna) == set()

    cluster.silence("box")
    assert anna.download(anna.upload("new.bin", PHOTO[::-1]).file_id) == PHOTO[::-1]
    assert status(cluster)["pool"]["promisable_bytes"] == alone["pool"]["promisable_bytes"]
    assert "offline" in warnings(cluster)
    assert obstacles(cluster, anna) == {"nodes_offline"}


def test_two_accepted_disks_store_on_when_one_dies_and_a_box_gets_old_files_and_the_backup(make_cluster):
    cluster = make_cluster(nodes=2, cluster_accepted_copies=2, upkeep_backup_s=3600)
    anna = cluster.enroll("anna@example.org")
    old_id = anna.upload("old.bin", PHOTO).file_id
    (chunk_id,) = cluster.chunks_of(old_id)
    assert cluster.holders(chunk_id) == ["node1", "node2"]
    assert status(cluster)["accepted_risk"] is None
    keep_code(cluster)
    cluster.wait(lambda: status(cluster)["accepted_risk"] == "machine")
    assert not warnings(cluster)

    cluster.silence("node2")
    assert anna.download(old_id) == PHOTO
    (new_chunk_id,) = cluster.chunks_of(anna.upload("new.bin", PHOTO[::-1]).file_id)
    assert "offline" in warnings(cluster)
    cluster.start_node("node2")
    cluster.wait(lambda: cluster.holders(new_chunk_id) == ["node1", "node2"], what="the missing copy")

    admin(cluster, "backups", "--now")
    join_box(cluster, capacity_gb=2)
    cluster.wait(lambda: "box" in cluster.holders(chunk_id), what="a copy in the other zone")
    cluster.wait(lambda: cluster.rows("SELECT 1 FROM node_backup WHERE is_elsewhere"), what="a backup on the box")
    cluster.wait(lambda: not warnings(cluster), what="calm")
    assert status(cluster)["accepted_risk"] is None


def test_a_drive_that_has_outgrown_its_accepted_copies_requires_its_write_quorum_again(make_cluster):
    cluster = make_cluster(nodes=3, cluster_accepted_copies=1)
    assert status(cluster)["chunks"]["write_quorum"] == 1
    join_box(cluster, capacity_gb=2)
    cluster.wait(lambda: len(cluster.rows("SELECT 1 FROM node")) == 4, what="the box")
    assert status(cluster)["chunks"]["write_quorum"] == 2
