"""Test a node backed by an object store, running as a real process in a cluster."""

from __future__ import annotations

import os
from typing import TYPE_CHECKING

import pytest

from support.processes.program import ClusterProcess, free_port
from support.servers.s3 import SECRET, S3Server

if TYPE_CHECKING:
    from collections.abc import Callable

    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow


def test_only_copy_survives_object_store_outage_and_machine_replacement(
    make_cluster: Callable[..., LocalCluster], s3: S3Server
) -> None:
    cluster = make_cluster(
        nodes=0,
        cluster_secret="the-secret-that-both-machines-have-in-common",
        cluster_replication_factor=1,
        cluster_write_quorum=1,
        cluster_node_timeout_s=20,
    )
    url, data = s3.new_url(), os.urandom(5 << 20)
    with s3.failing("", 503):
        first = cluster.start_node("node1", ready=False, **s3.node_arguments(url, retry_s=0.1))
        cluster.wait(lambda: "waiting for the object store" in first.tail())
    cluster.wait_joined("node1")
    user = cluster.enroll("ada@example.org")
    file_id = user.upload("a.bin", data).file_id
    objects = s3.objects(url)
    assert {key[-32:] for key in objects if key.startswith("chunks/")} == set(cluster.chunks_of(file_id))
    assert not any(data[:64] in stored for stored in objects.values())
    assert not cluster.node_folder("node1").exists()

    with s3.failing("", 503):
        cluster.wait(lambda: not cluster.online(), what="the node offline")
    cluster.wait(cluster.online, what="the node back")

    moved = {str(cluster.node_port("node1")): str(free_port()), str(cluster.data): str(cluster.folder / "other")}
    args = [moved.get(word, word) for word in first.words]
    second = cluster.programs["second"] = ClusterProcess("second", args, first.environment, cluster.logs)
    second.start()
    cluster.wait_joined("second")
    assert first.wait() > 0
    assert "belongs to a newer process running node1" in first.tail()
    assert user.download(file_id) == data
    assert second.stop() == 0
    assert SECRET not in first.tail(10_000)
