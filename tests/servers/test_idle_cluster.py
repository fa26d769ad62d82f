"""Check that an idle cluster with production defaults rarely uses its disks, but reacts as quickly as a busy one."""

from __future__ import annotations

import os
import shutil
from contextlib import closing
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin, admin_key
from support.clients.grpc_user import CALL_S
from support.clusters import disk_activity
from support.clusters.cluster import LocalCluster
from support.servers.pgbouncer import pooled

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from support.servers.postgres import Database

pytestmark = pytest.mark.slow

ROUND_S = 5
STEP_S = 480


def advance_intervals(cluster: LocalCluster, count: int) -> None:
    """Advance the clock by `count` maintenance intervals, and wait for the heartbeats after each.

    Unlike `advance_to_heartbeat`, this doesn't cause a write.
    """

    def heard() -> dict[str, str]:
        nodes = cluster.admin.ListAllNodes(pb.ListNodesRequest(admin_key=admin_key(cluster)), timeout=CALL_S).nodes
        return {node.node_id: node.last_heartbeat for node in nodes if cluster.programs[node.node_id].is_running}

    for _ in range(count):
        before = heard()
        cluster.advance(ROUND_S)
        cluster.wait(lambda before=before: not before.items() & heard().items(), what="heartbeats")
        cluster.run_round("activity", "node watch")


def test_idle_cluster_rarely_commits_but_detects_dead_node_in_seconds(production: LocalCluster) -> None:
    cluster = production
    cluster.enroll("anna@example.org").upload("photo", b"content")
    disk_activity.age_by_one_week(cluster)
    anna = cluster.login("anna@example.org")
    anna.names()
    advance_intervals(cluster, 12)

    before = disk_activity.count_commits(cluster)
    for _ in range(4):
        anna.names()
        advance_intervals(cluster, 12)
    # Allow a few commits: the timestamps that the gateway keeps in memory may have been saved once, and an hourly task
    # may have been due.
    assert disk_activity.count_commits(cluster) - before <= 3
    assert not cluster.rows("SELECT 1 FROM event WHERE kind = 'node.offline'")

    cluster.kill("node1")
    advance_intervals(cluster, 4)
    assert cluster.online() == ["node2", "node3"]


def test_idle_gateway_crash_keeps_nodes_online_and_clock_confirmed(production: LocalCluster) -> None:
    cluster = production
    advance_intervals(cluster, 24)
    cluster.kill_gateway()
    cluster.start_gateway()
    cluster.enroll("anna@example.org").upload("photo", b"content")
    cluster.run_round("node watch", "clock check")
    assert not cluster.rows("SELECT kind FROM event WHERE kind IN ('node.offline', 'clock.jumped')")


def test_idle_disks_are_read_in_one_daily_window_and_after_overnight_shutdown(
    make_production: Callable[..., LocalCluster],
) -> None:
    cluster = make_production(nodes=1)
    anna = cluster.enroll("anna@example.org")
    anna.upload("photo", os.urandom(1000))
    disk_activity.age_by_one_week(cluster)

    def stored(column: str) -> object:
        return cluster.rows(f"SELECT {column} FROM node")[0][0]

    with closing(disk_activity.DiskActivityMonitor(cluster)) as watch:
        for _ in range(6):
            disk_activity.advance_and_maintain(cluster, STEP_S)
        watch.touched()
        # Make a scrub far behind schedule. It must still wait for the daily window in which the disks are read.
        cluster.change("UPDATE node SET scrub_began_at = 1, scrub_after = '', scrubbed_at = NULL")
        inventory_at = stored("inventory_at")
        for step in range(21 * 3600 // STEP_S):
            disk_activity.advance_and_maintain(cluster, STEP_S)
            assert not watch.touched(), f"after {step} steps"

        proofs = set()
        for _ in range(6 * 3600 // STEP_S):
            disk_activity.advance_and_maintain(cluster, STEP_S)
            proofs.add(stored("proved_at"))
        assert watch.touched()
        assert 20 <= len(proofs) <= 26
        assert stored("scrubbed_at")
        assert stored("inventory_at") != inventory_at

    cluster.stop_gateway()
    cluster.advance(8 * 3600)
    cluster.start_gateway()
    cluster.run_round("proofs")
    assert stored("proved_at") not in proofs


def test_idle_leader_sends_email_queued_by_another_gateway_behind_a_pooler(
    make_production: Callable[..., LocalCluster], postgres_database: Database, tmp_path: Path
) -> None:
    with pooled(postgres_database, tmp_path) as database:
        leader = make_production(nodes=1, database=database)
        leader.enroll("anna@example.org")
        leader.wait(lambda: leader.rows("SELECT 1 FROM lease WHERE name = 'upkeep'"), what="the first round")
        with closing(LocalCluster(tmp_path / "other", nodes=0, database=database, production=True)) as other:
            shutil.copytree(leader.data / "secrets", other.data / "secrets")
            other.start()
            # These runs find no work, so the tasks sleep for a minute, which is longer than the test waits.
            for _ in range(4):
                leader.run_round("backups", "change log", *["activity"] * 16)
                advance_intervals(leader, 1)
            admin(other, "site", "announce", "--en", "The drive moves.", "--yes")
            leader.wait(lambda: "The drive moves." in leader.gateway.output, what="the mail")
