"""Test that one cluster notices a reverted or copied node folder, and warns before a drain or a removal."""

from __future__ import annotations

import os
import shutil
from contextlib import closing

import pytest

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin, admin_streams
from support.clients.every_rpc import admin_key
from support.clusters.cluster import LocalCluster
from support.processes.program import free_port


@pytest.mark.release
def test_node_changes_are_checked_and_reported(tmp_path):
    with closing(LocalCluster(tmp_path / "cluster", nodes=2, upkeep_inventory_s=3600)) as cluster:
        cluster.start()
        alice = cluster.enroll("alice@example.org")
        cluster.wait(lambda: not cluster.rows("SELECT 1 FROM node WHERE inventory_at IS NULL"))
        folder = cluster.node_folder("node1")
        shutil.copytree(folder, tmp_path / "older")
        (chunk,) = cluster.chunks_of(alice.upload("a", os.urandom(5000)).file_id)

        def wait_for_repair():
            states = f"SELECT state FROM copy WHERE chunk_id = '{chunk}'"
            cluster.wait(lambda: chunk in cluster.chunk_files("node1") and cluster.rows(states) == [("good",)] * 2)

        wait_for_repair()
        cluster.stop("node1")
        shutil.rmtree(folder)
        shutil.copytree(tmp_path / "older", folder)
        cluster.start_node("node1")
        wait_for_repair()

        cluster.chunk_files("node1")[chunk].unlink()
        admin(cluster, "repair", "--now", "--yes")
        wait_for_repair()
        assert not cluster.rows("SELECT 1 FROM node WHERE duplicate_seen_at IS NOT NULL")

        admin(cluster, "node", "trust", "node1", "--yes")
        output, warnings = admin_streams(cluster, "node", "drain", "node2", "--yes")
        assert "only 1 copy instead of 2" in warnings
        assert "Draining node2" in output
        admin(cluster, "node", "undrain", "node2", "--yes")
        wait_for_repair()

        twin_data = tmp_path / "twin"
        shutil.copytree(folder, twin_data / folder.name)
        shutil.copytree(cluster.data / "secrets", twin_data / "secrets")
        words = ["node", "node1", str(free_port()), "1", "--data-dir", str(twin_data), "--gateway", cluster.address]
        cluster._program("twin", words, {}).start()
        cluster.wait(lambda: cluster.rows("SELECT 1 FROM node WHERE duplicate_seen_at IS NOT NULL"))
        status = cluster.admin.GetSystemStatus(pb.SystemStatusRequest(admin_key=admin_key(cluster)))
        assert any("node1 is running twice" in warning for warning in status.warnings)
        cluster.kill("twin")

        cluster.take_offline("node1")
        cluster.take_offline("node2")
        output, warnings = admin_streams(cluster, "node", "remove", "node1", "--lost", "--yes")
        assert "1 file will depend on offline nodes" in warnings
        assert "node2: 1 file" in warnings
        assert "No files will be lost" not in output + warnings
