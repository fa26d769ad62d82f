"""Check that an idle cluster with production defaults rarely uses its disks, but reacts as quickly as a busy one."""

from __future__ import annotations

import os
import shutil
from contextlib import closing
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support import idle_drive
from support.clients.admin_cli import admin, admin_key
from support.clients.grpc_user import CALL_S
from support.cluster import Cluster
from support.servers.pgbouncer import pooled

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from support.servers.postgres import Database

pytestmark = pytest.mark.slow

ROUND_S = 5
STEP_S = 480


def pass_rounds(cluster: Cluster, count: int) -> None:
    """Advance the clock by `count` maintenance intervals, and wait for the heartbeats after each.

    Unlike `pass_heartbeat`, this doesn't cause a write.
    """

    def heard() -> dict[str, str]:
        nodes = cluster.admin.ListAllNodes(pb.ListNodesRequest(admin_key=admin_key(cluster)), timeout=CALL_S).nodes
        return {node.node_id: node.last_heartbeat for node in nodes if cluster.programs[node.node_id].is_running}

    for _ in range(count):
        before = heard()
        cluster.advance(ROUND_S)
        cluster.wait(lambda before=before: not before.items() & heard().items(), what="heartbeats")
        cluster.run_round("activity", "node watch")


def test_an_idle_drive_commits_once_in_minutes_and_notices_a_dead_node_in_seconds(production: Cluster) -> None:
    cluster = production
    cluster.enroll("anna@example.org").upload("photo", b"content")
    idle_drive.grow_up(cluster)
    anna = cluster.login("anna@example.org")
    anna.names()
    pass_rounds(cluster, 12)

    before = idle_drive.commits(cluster)
    for _ in range(4):
        anna.names()
        pass_rounds(cluster, 12)
    # The timestamps may have been saved once, and an hourly task may have been due.
    assert idle_drive.commits(cluster) - before <= 3
    assert not cluster.rows("SELECT 1 FROM event WHERE kind = 'node.offline'")

    cluster.kill("node1")
    pass_rounds(cluster, 4)
    assert cluster.online() == ["node2", "node3"]


def test_a_crash_of_an_idle_gateway_takes_no_node_offline_and_leaves_the_time_confirmed(production: Cluster) -> None:
    cluster = production
    pass_rounds(cluster, 24)
    cluster.kill_gateway()
    cluster.start_gateway()
    cluster.enroll("anna@example.org").upload("photo", b"content")
    cluster.run_round("node watch", "clock check")
    assert not cluster.rows("SELECT kind FROM event WHERE kind IN ('node.offline', 'clock.jumped')")


def test_idle_disks_are_read_in_one_window_a_day_and_after_a_night_off(make_production: Callable[..., Cluster]) -> None:
    cluster = make_production(nodes=1)
    anna = cluster.enroll("anna@example.org")
    anna.upload("photo", os.urandom(1000))
    idle_drive.grow_up(cluster)

    def stored(column: str) -> object:
        return cluster.rows(f"SELECT {column} FROM node")[0][0]

    with closing(idle_drive.DiskWatch(cluster)) as watch:
        for _ in range(6):
            idle_drive.live(cluster, STEP_S)
        watch.touched()
        # This scrub is far behind schedule, but it still has to wait.
        cluster.change("UPDATE node SET scrub_began_at = 1, scrub_after = '', scrubbed_at = NULL")
        inventory_at = stored("inventory_at")
        for step in range(21 * 3600 // STEP_S):
            idle_drive.live(cluster, STEP_S)
            assert not watch.touched(), f"after {step} steps"

        proofs = set()
        for _ in range(6 * 3600 // STEP_S):
            idle_drive.live(cluster, STEP_S)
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


def test_a_resting_leader_sends_the_mail_of_another_gateway_behind_a_pooler(
    make_production: Callable[..., Cluster], postgres_database: Database, tmp_path: Path
) -> None:
    with pooled(postgres_database, tmp_path) as database:
        leader = make_production(nodes=1, database=database)
        leader.enroll("anna@example.org")
        leader.wait(lambda: leader.rows("SELECT 1 FROM lease WHERE name = 'upkeep'"), what="the first round")
        with closing(Cluster(tmp_path / "other", nodes=0, database=database, production=True)) as other:
            shutil.copytree(leader.data / "secrets", other.data / "secrets")
            other.start()
            # These runs find no work, so the tasks sleep for a minute, which is longer than the test waits.
            for _ in range(4):
                leader.run_round("backups", "change log", *["activity"] * 16)
                pass_rounds(leader, 1)
            admin(other, "site", "announce", "--en", "The drive moves.", "--yes")
            leader.wait(lambda: "The drive moves." in leader.gateway.said, what="the mail")
