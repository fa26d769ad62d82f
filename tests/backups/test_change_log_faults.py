"""Test change log recovery with a second gateway, a new master key, full nodes, a wrong clock or a shutdown."""

from __future__ import annotations

import shutil
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from datetime import timedelta
from itertools import count

import grpc
import pytest

from cloudgrpc.core.backups.change_log import MAX_SEGMENTS, MIN_OUTGROWN_BYTES
from cloudgrpc.core.backups.node_backups import BACKUP_PREFIX, SEGMENT_PREFIX
from cloudgrpc.errors import Exit
from support.clients.admin_cli import admin, admin_json
from support.clients.grpc_user import GrpcUser
from support.clusters.acknowledged_files import seeded_rng
from support.clusters.node_backups import (
    compare_nodes,
    lose_database,
    pass_hours,
    recover_and_list,
    rotate_master_key,
    stored_pieces,
    upload_and_log,
)
from support.clusters.settings import IDLE
from support.clusters.tls_cluster import TlsCluster
from support.servers.remote_nodes import read_node_kit, run_secrets, set_up_recovery_code, start_remote_node

pytestmark = pytest.mark.slow

# The tests trigger maintenance runs themselves.
SETTINGS = IDLE | {"cluster_heartbeat_s": 0.5}


def enroll_and_back_up(cluster):
    """Register a user, and take the cluster's first backup."""
    alice = cluster.enroll("alice@example.org")
    cluster.run_round("backups")
    return alice


def newest_backup(cluster):
    return max(stored_pieces(cluster, BACKUP_PREFIX))


@pytest.mark.release
def test_two_gateways_writing_log_during_merge_lose_nothing(make_cluster, postgres_database):
    one = make_cluster(nodes=2, database=postgres_database, **SETTINGS)
    other = make_cluster(nodes=0, database=postgres_database, start=False, **SETTINGS)
    shutil.copytree(one.data / "secrets", other.data / "secrets")
    other.start()
    alice = enroll_and_back_up(one)
    first_backup = newest_backup(one)

    def work(gateway):
        names = [f"{gateway.port} {number}" for number in range(MAX_SEGMENTS * 3 // 4)]
        for name in names:
            upload_and_log(GrpcUser(gateway, alice.email, alice.user_id, alice.token), name)
            # Only the gateway that holds the maintenance lease merges segments.
            if gateway is one:
                gateway.run_round("backup copies")
        return names

    with ThreadPoolExecutor() as threads:
        at_one, at_other = threads.map(work, (one, other))
    compare_nodes(one)
    one.run_round("backups")
    assert newest_backup(one) == first_backup, "the chain was never given up"
    other.kill_gateway()
    assert recover_and_list(one) == sorted(at_one + at_other)


@pytest.mark.parametrize("trace", ["behind_since_at = 1", "behind_since_at = 1, failure = 'It took too long.'"])
def test_segment_left_unfinished_by_another_gateway_causes_no_lasting_lag(make_cluster, trace):
    cluster = make_cluster(nodes=1, **SETTINGS)
    upload_and_log(enroll_and_back_up(cluster), "a")
    compare_nodes(cluster)
    cluster.change(f"UPDATE change_log SET {trace}")
    compare_nodes(cluster)
    assert cluster.rows("SELECT behind_since_at, failure FROM change_log") == [(None, "")]


def test_segment_from_dead_gateway_that_lost_race_is_superseded(make_cluster):
    cluster = make_cluster(nodes=1, **SETTINGS)
    alice = enroll_and_back_up(cluster)
    upload_and_log(alice, "a")
    ((position,),) = cluster.rows("SELECT position FROM change_log")
    cluster.change("UPDATE account SET full_name = 'outdated'")
    cluster.run_round("change log")
    with cluster.transaction("rw") as cursor:
        cursor.execute("UPDATE account SET full_name = 'Test Person'")
        cursor.execute("UPDATE change_log SET position = ?", (position,))
        cursor.execute("DELETE FROM change_mark")
    compare_nodes(cluster)
    assert recover_and_list(cluster) == ["a"]
    assert cluster.rows("SELECT full_name FROM account") == [("Test Person",)]


@pytest.mark.release
def test_recovery_sheet_works_after_old_master_key_is_removed_immediately(make_cluster):
    cluster = make_cluster(nodes=1, **SETTINGS)
    alice = enroll_and_back_up(cluster)
    photo_id = alice.upload("photo", b"photo").file_id
    code = set_up_recovery_code(cluster)
    removal = ("--gateway", cluster.address, "remove", "master", rotate_master_key(cluster), "--yes")
    cluster.kill("node1")
    run_secrets(cluster.data, *removal, exit_code=Exit.NOT_NOW)
    cluster.start_node("node1")
    cluster.wait(lambda: admin_json(cluster, "backups")["backups"], what="the node")
    run_secrets(cluster.data, *removal)
    cluster.wait(
        lambda: len(read_node_kit(cluster, "node1", code)["secrets/master.key"].split()) == 1, what="the new kit"
    )

    cluster.kill_gateway()
    shutil.rmtree(cluster.data / "secrets")
    run_secrets(cluster.data, "restore", cluster.node_folder("node1"), typed=code)
    assert recover_and_list(cluster) == ["photo"]
    cluster.wait(cluster.online)
    assert cluster.login(alice.email).download(photo_id) == b"photo"


@pytest.mark.release
def test_log_that_outgrows_backup_triggers_one_new_backup_and_then_expires(make_cluster):
    cluster = make_cluster(nodes=1, movable=True, **SETTINGS)
    alice = enroll_and_back_up(cluster)
    first_backup = newest_backup(cluster)
    # One large value simulates the thousands of uploads that would fill the log.
    for name in (seeded_rng().randbytes(MIN_OUTGROWN_BYTES).hex(), "Alice"):
        cluster.change(f"UPDATE account SET full_name = '{name}'")
        cluster.run_round("change log")
    upload_and_log(alice, "before")
    long_log = stored_pieces(cluster, SEGMENT_PREFIX).keys()
    compare_nodes(cluster)
    pass_hours(cluster, 1.1)
    second_backup = newest_backup(cluster)
    assert second_backup != first_backup

    upload_and_log(cluster.login(alice.email), "after")
    pass_hours(cluster, 9 * 24)
    assert newest_backup(cluster) == second_backup
    assert not long_log & stored_pieces(cluster, SEGMENT_PREFIX).keys()
    assert recover_and_list(cluster) == ["after", "before"]


def test_shutdown_during_requests_sends_all_confirmed_changes_through_tunnel(tmp_path):
    with closing(TlsCluster(tmp_path, nodes=0, production=True)) as cluster, ThreadPoolExecutor() as threads:
        cluster.start()
        start_remote_node(cluster, "box")
        cluster.wait(lambda: cluster.rows("SELECT 1 FROM event WHERE kind = 'backup.stored'"), what="a first backup")
        alice = cluster.enroll("alice@example.org")
        confirmed = set()

        def work():
            with suppress(grpc.RpcError):
                for number in count():
                    confirmed.add((alice.mkdir(str(number)),))

        working = threads.submit(work)
        cluster.wait(lambda: confirmed)
        assert cluster.stop_gateway() == 0
        working.result()
        lose_database(cluster)
        cluster.wait(lambda: admin_json(cluster, "--ca", cluster.ca, "backups")["backups"], what="the tunnel")
        admin(cluster, "--ca", cluster.ca, "backups", "--restore", "newest", "--yes")
        assert not confirmed - set(cluster.rows("SELECT entry_id FROM entry"))


@pytest.mark.release
def test_node_too_full_for_files_still_accepts_log(make_cluster):
    cluster = make_cluster(nodes=1, capacity_gb=12.3 / 1024, drive_new_account_mb=20, drive_overcommit=100, **SETTINGS)
    alice = enroll_and_back_up(cluster)
    alice.upload("the last film", seeded_rng().randbytes(12 << 20))
    cluster.wait(lambda: "almost full" in admin(cluster, "--nodes", "--json"), what="a full node")
    cluster.run_round("change log")
    assert recover_and_list(cluster) == ["the last film"]


@pytest.mark.release
def test_hourly_restore_points_resume_after_clock_was_a_year_ahead(make_cluster):
    cluster = make_cluster(nodes=1, movable=True, **SETTINGS)
    alice = enroll_and_back_up(cluster)
    alice.upload("first", b"first")
    cluster.set_wrong_clock(timedelta(days=365))
    cluster.pass_time(1)
    cluster.advance_to_heartbeat()
    cluster.run_round("change log")
    cluster.set_wrong_clock(timedelta())
    cluster.pass_time(1)
    for name in ("second", "third"):
        pass_hours(cluster, 1.1)
        upload_and_log(cluster.login(alice.email), name)
    _, an_hour_ago, *_ = admin_json(cluster, "backups")["backups"]
    assert recover_and_list(cluster, an_hour_ago["name"]) == ["first", "second"]


@pytest.mark.release
def test_failing_restore_tests_trigger_only_one_full_backup_per_hour(make_cluster):
    cluster = make_cluster(nodes=1, movable=True, **SETTINGS)
    upload_and_log(enroll_and_back_up(cluster), "a")
    # Make every restore test fail: a restore always rejects an account whose master key is unknown.
    cluster.change("UPDATE account SET wrapped_key = '00000000:unknown'")

    def backup_after(minutes):
        with suppress(AssertionError):
            pass_hours(cluster, minutes / 60)
        return newest_backup(cluster)

    tried, replacement, soon, an_hour_later = map(backup_after, (11, 6, 6, 60))
    assert tried < replacement == soon < an_hour_later
