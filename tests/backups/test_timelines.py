"""Test rolling back the database, reviving a replaced server, and the late return of a node with the newest log."""

from __future__ import annotations

import shutil
from contextlib import ExitStack, closing

import pytest

from backups.test_payment_recovery import redeem
from cloudgrpc.core.backups.change_log import MAX_SEGMENTS
from cloudgrpc.core.backups.node_backups import BACKUP_PREFIX, SEGMENT_PREFIX
from cloudgrpc.errors import BackupUnreadable, Exit
from support.clients.admin_cli import admin, admin_exit_code, admin_json, warning_codes
from support.clients.grpc_user import rejected
from support.clusters.database_snapshot import DatabaseSnapshot
from support.clusters.exports import export, tree
from support.clusters.node_backups import SETTINGS as ROUNDS_BY_THEMSELVES
from support.clusters.node_backups import (
    back_up,
    compare_nodes,
    flip_last_bit,
    lose_database,
    pass_hours,
    pieces,
    recover,
    recover_and_list,
    rotate_master_key,
    stored_pieces,
    upload_and_log,
)
from support.clusters.settings import IDLE
from support.processes.program import ROOT
from support.releases.earlier_releases import check_out
from support.releases.executable import RELEASE_0_6_0
from support.servers.remote_nodes import read_node_kit, run_secrets, set_up_recovery_code

pytestmark = pytest.mark.slow

# The tests trigger maintenance runs themselves.
SETTINGS = IDLE | {"cluster_heartbeat_s": 0.5, "web_public_url": "https://drive.example.org"}
BEHIND_WARNING = "database_behind"
ABANDONED_WARNING = "timeline_abandoned"


@pytest.fixture
def launch_cluster(make_cluster, request):
    """Yield a function that starts a cluster with one file and a backup.

    The function returns the cluster, its user, and a function that takes a database snapshot.
    """
    with ExitStack() as stack:

        def start_cluster(engine="sqlite", nodes=1, capacity_gb=500, **settings):
            is_postgres = engine == "postgres"
            postgres = request.getfixturevalue("postgres") if is_postgres else None
            database = request.getfixturevalue("postgres_database") if is_postgres else None
            cluster = make_cluster(nodes=nodes, capacity_gb=capacity_gb, database=database, **SETTINGS, **settings)
            alice = cluster.enroll("alice@example.org")
            cluster.run_round("backups")
            upload_and_log(alice, "old")

            def take_snapshot():
                cluster.stop_gateway()
                snapshot = stack.enter_context(closing(DatabaseSnapshot(cluster, postgres)))
                cluster.start_gateway()
                return snapshot

            return cluster, alice, take_snapshot

        yield start_cluster


def boot_from(cluster, snapshot):
    cluster.kill_gateway()
    snapshot.restore()
    cluster.start_gateway()


def reopen_server(cluster, *flags):
    def is_compared():
        cluster.run_round("inventories")
        return set(admin_json(cluster, "reconcile")["nodes_waiting"]).isdisjoint(running_nodes(cluster))

    cluster.wait(is_compared, what="the nodes to be compared")
    admin(cluster, "reconcile", "--open", "--yes", *flags)
    cluster.run_round("backups", "expiring files")


def reopen_without_copying(cluster):
    """Open the server as if the admin had chosen an earlier restore point, so that the test can act before the copy."""
    cluster.wait(lambda: cluster.run_round("timelines") or cluster.rows("SELECT 1 FROM abandoned_timeline"))
    cluster.change("UPDATE last_restore SET is_earlier_point = TRUE")
    cluster.change("UPDATE abandoned_timeline SET is_kept = FALSE")
    reopen_server(cluster)


def wait_for_copies(cluster):
    """Wait until the server has found another timeline, and has copied all its files."""

    def are_copied():
        cluster.run_round("timelines", "expiring files")
        return set(cluster.rows("SELECT has_no_files_left FROM abandoned_timeline")) == {(True,)}

    cluster.wait(are_copied, what="the other timeline's files")
    assert not warning_codes(cluster) & {BEHIND_WARNING, ABANDONED_WARNING}


def running_nodes(cluster):
    return [name for name, program in cluster.programs.items() if name != "gateway" and program.is_running]


def add_vouchers(cluster, count):
    return [voucher["code"] for voucher in admin_json(cluster, "voucher", "add", "starter", "--count", count, "--yes")]


def list_folders(cluster):
    return sorted(folder.folder_name for folder in cluster.login("alice@example.org").ls().folders)


def read_fingerprint(cluster):
    return cluster.rows("SELECT fingerprint FROM cluster")


def wait_for_offered_state(cluster):
    """Wait until the server finds another timeline, and return the time that `--use-nodes` would restore."""
    cluster.wait(
        lambda: cluster.run_round("timelines") or cluster.rows("SELECT 1 FROM abandoned_timeline"),
        what="another timeline",
    )
    return admin_json(cluster, "reconcile")["newer_state_at"]


def abandoned_points(cluster):
    return [point for point in admin_json(cluster, "backups")["backups"] if point["is_abandoned"]]


@pytest.mark.both_databases
@pytest.mark.parametrize("engine", ["sqlite", "postgres"])
def test_older_database_is_read_only_until_admin_returns_to_state_on_nodes(launch_cluster, engine):
    cluster, alice, take_snapshot = launch_cluster(engine)
    snapshot = take_snapshot()
    upload_and_log(alice, "a", "b", "c")
    segments = stored_pieces(cluster, SEGMENT_PREFIX).keys()
    old_fingerprint = read_fingerprint(cluster)

    boot_from(cluster, snapshot)
    with rejected("UNAVAILABLE", "drive_restored"):
        alice.mkdir("the very first request")
    assert read_fingerprint(cluster) != old_fingerprint
    assert BEHIND_WARNING in warning_codes(cluster)
    cluster.run_round("change log", "backups")
    compare_nodes(cluster)
    assert stored_pieces(cluster, SEGMENT_PREFIX).keys() == segments
    assert "--use-nodes" in admin(cluster, "reconcile")
    assert "nodes differ from the database" in admin(cluster, "--status", exit_code=Exit.MISSING)

    admin(cluster, "reconcile", "--use-nodes", "--yes")
    reopen_server(cluster)
    alice = cluster.login(alice.email)
    assert sorted(alice.names()) == ["a", "b", "c", "old"]
    assert not warning_codes(cluster) & {BEHIND_WARNING, ABANDONED_WARNING}
    admin(cluster, "check")
    assert "no newer data waiting" in admin(cluster, "reconcile", "--use-nodes", "--yes", exit_code=Exit.NOT_NOW)
    upload_and_log(alice, "d")
    assert recover_and_list(cluster) == ["a", "b", "c", "d", "old"]


@pytest.mark.release
@pytest.mark.parametrize("engine", ["sqlite", "postgres"])
def test_continuing_from_older_database_keeps_payments_revocations_and_abandoned_files(launch_cluster, engine):
    cluster, alice, take_snapshot = launch_cluster(engine)
    bob = cluster.enroll("bob@example.org")
    link = alice.link(alice.mkdir("public"))
    first_code, second_code = add_vouchers(cluster, 2)
    admin(cluster, "key", "add", "helper", "--role", "view", "--yes")
    snapshot = take_snapshot()
    upload_and_log(alice, "a")
    receipt = redeem(alice, first_code)
    alice.end_link(link.link_id)
    admin(cluster, "key", "revoke", "helper", "--yes")
    lost_id = alice.upload("b", b"b").file_id
    cluster.run_round("change log")
    paid_quota = alice.quota()

    boot_from(cluster, snapshot)
    with rejected("UNAUTHENTICATED"):  # the user may have signed out since the snapshot
        alice.names()
    assert not cluster.rows("SELECT 1 FROM link")
    assert not cluster.rows("SELECT 1 FROM admin_key WHERE revoked_at IS NULL")
    reopen_server(cluster)
    alice, bob = cluster.login(alice.email), cluster.login(bob.email)
    assert alice.quota() == paid_quota
    with rejected("FAILED_PRECONDITION", "voucher_used"):
        redeem(bob, first_code)
    assert redeem(bob, second_code).receipt_number != receipt.receipt_number
    assert list_folders(cluster) == ["Recovered", "public"]

    upload_and_log(alice, "later")
    compare_nodes(cluster)
    abandoned, *_ = abandoned_points(cluster)
    assert abandoned["is_whole"]
    assert abandoned["expires_at"]
    assert recover_and_list(cluster) == ["later", "old"]
    assert not wait_for_offered_state(cluster)
    assert recover_and_list(cluster, abandoned["name"]) == ["a", "b", "old"]
    assert wait_for_offered_state(cluster)
    cluster.wait(cluster.online)
    assert cluster.login(alice.email).download(lost_id) == b"b"


@pytest.mark.release
def test_brief_failover_continues_and_keeps_lost_segments_through_merges(launch_cluster, tmp_path):
    cluster, alice, take_snapshot = launch_cluster("postgres")
    (code,) = add_vouchers(cluster, 1)
    standby = take_snapshot()
    upload_and_log(alice, "lost")
    redeem(alice, code)
    paid_quota = alice.quota()
    old_fingerprint = read_fingerprint(cluster)

    standby.restore()
    cluster.wait(lambda: admin_exit_code(cluster, "--nodes") == Exit.OK, what="the new connection")
    later = [f"{number:03}" for number in range(MAX_SEGMENTS)]
    upload_and_log(alice, *later)
    compare_nodes(cluster)
    assert len(stored_pieces(cluster, SEGMENT_PREFIX)) < MAX_SEGMENTS / 2
    cluster.wait(lambda: alice.quota() == paid_quota, what="the voucher's storage")
    assert read_fingerprint(cluster) != old_fingerprint
    wait_for_copies(cluster)
    (abandoned,) = abandoned_points(cluster)
    export(cluster, tmp_path / "export", "--restore-point", abandoned["name"])
    assert sorted(tree(tmp_path / "export" / alice.email)) == ["lost", "old"]
    assert [alice.names(folder.folder_id) for folder in alice.ls().folders] == [["lost"]]
    assert recover_and_list(cluster) == [*later, "old"]
    assert recover_and_list(cluster, abandoned["name"]) == ["lost", "old"]


@pytest.mark.release
def test_restart_one_segment_behind_continues_without_admin(launch_cluster):
    cluster, alice, take_snapshot = launch_cluster()
    snapshot = take_snapshot()
    upload_and_log(alice, "lost")
    boot_from(cluster, snapshot)
    upload_and_log(alice, "later")
    wait_for_copies(cluster)
    assert list_folders(cluster) == ["Recovered"]
    assert recover_and_list(cluster) == ["later", "old"]
    assert not wait_for_offered_state(cluster)


@pytest.mark.release
@pytest.mark.parametrize("is_kit_newer", [True, False])
def test_restart_one_segment_behind_is_read_only_if_disks_have_newer_kit(launch_cluster, tmp_path, is_kit_newer):
    cluster, alice, take_snapshot = launch_cluster()
    code = set_up_recovery_code(cluster)
    secrets = cluster.data / "secrets"
    upload_and_log(alice, "after the code")
    snapshot = take_snapshot()
    shutil.copytree(secrets, tmp_path / "secrets")
    if is_kit_newer:
        run_secrets(cluster.data, "add", "master")
        keys = (secrets / "master.key").read_bytes()
        cluster.wait(lambda: read_node_kit(cluster, "node1", code)["secrets/master.key"] == keys)
    upload_and_log(alice, "lost")
    cluster.kill_gateway()
    shutil.copytree(tmp_path / "secrets", secrets, dirs_exist_ok=True)
    if not is_kit_newer:
        # The kit differs here too, but only because of a change while the server was stopped.
        run_secrets(cluster.data, "add", "master")
    boot_from(cluster, snapshot)
    cluster.wait(lambda: cluster.rows("SELECT 1 FROM abandoned_timeline"), what="another timeline")
    assert (BEHIND_WARNING in warning_codes(cluster)) == is_kit_newer


@pytest.mark.release
def test_snapshot_from_before_key_rotation_is_read_only_despite_unreadable_log(launch_cluster, tmp_path):
    cluster, alice, take_snapshot = launch_cluster()
    snapshot = take_snapshot()
    shutil.copytree(cluster.data / "secrets", tmp_path / "secrets")
    rotate_master_key(cluster)
    cluster.run_round("backups")
    upload_and_log(alice, "new")
    cluster.kill_gateway()
    shutil.copytree(tmp_path / "secrets", cluster.data / "secrets", dirs_exist_ok=True)
    boot_from(cluster, snapshot)
    with rejected("UNAVAILABLE", "drive_restored"):
        alice.mkdir("too early")
    assert "newer recovery kit" in admin(cluster, "reconcile", "--open", "--yes", exit_code=BackupUnreadable.exit_code)


@pytest.mark.release
def test_snapshot_from_before_a_recovery_can_return_to_state_on_nodes(launch_cluster):
    cluster, alice, take_snapshot = launch_cluster()
    snapshot = take_snapshot()
    recover(cluster)
    reopen_server(cluster)
    upload_and_log(cluster.login(alice.email), "new")
    boot_from(cluster, snapshot)
    with rejected("UNAVAILABLE", "drive_moving"):
        alice.mkdir("too early")
    admin(cluster, "reconcile", "--use-nodes", "--yes")
    reopen_server(cluster)
    assert sorted(cluster.login(alice.email).names()) == ["new", "old"]


@pytest.mark.release
def test_restart_continues_without_offline_node_and_compares_it_when_it_returns(launch_cluster):
    cluster, alice, take_snapshot = launch_cluster(nodes=2)
    snapshot = take_snapshot()
    cluster.kill("node1")
    alice.mkdir("a")
    cluster.run_round("change log")
    alice.mkdir("b")
    cluster.run_round("change log")
    cluster.kill("node2")
    cluster.kill_gateway()
    snapshot.restore()
    cluster.start_gateway()
    cluster.start_node("node1")
    (code,) = add_vouchers(cluster, 1)
    redeem(alice, code)
    paid_quota = alice.quota()
    cluster.run_round("timelines")
    assert BEHIND_WARNING not in warning_codes(cluster)

    cluster.start_node("node2")
    cluster.wait(lambda: cluster.run_round("timelines") or BEHIND_WARNING in warning_codes(cluster), what="the warning")
    admin(cluster, "reconcile", "--use-nodes", "--yes")
    alice = cluster.login(alice.email)
    assert list_folders(cluster) == ["a", "b"]
    assert alice.quota() == paid_quota


def test_revived_server_sends_nothing_to_marked_nodes_and_never_wins_recovery(launch_cluster, tmp_path):
    cluster, alice, _ = launch_cluster(nodes=2)
    alice.mkdir("unsent")
    cluster.kill_gateway()
    with closing(DatabaseSnapshot(cluster)) as old_server:
        recover(cluster)
        cluster.kill("node2")
        reopen_server(cluster, "--force")
        cluster.login(alice.email).mkdir("after the recovery")
        cluster.run_round("change log")
        segments = stored_pieces(cluster, SEGMENT_PREFIX).keys()

        boot_from(cluster, old_server)
        cluster.run_round("change log")
        assert stored_pieces(cluster, SEGMENT_PREFIX).keys() == segments
        assert warning_codes(cluster) == {"replaced"}

        # node2 missed the recovery, so it can't tell the old server that it has been replaced. Let the old server reach
        # only that node.
        cluster.kill("node1")
        boot_from(cluster, old_server)
    cluster.start_node("node2")
    while max(stored_pieces(cluster, SEGMENT_PREFIX, "node2")) <= max(segments):
        alice.mkdir(f"old branch {len(stored_pieces(cluster, SEGMENT_PREFIX, 'node2'))}")
        cluster.run_round("change log")
    cluster.kill_gateway()
    export(cluster, tmp_path / "export", "--from", cluster.data)
    assert [path.name for path in (tmp_path / "export" / alice.email).iterdir() if path.is_dir()] == [
        "after the recovery"
    ]
    cluster.start_node("node1", ready=False)
    recover(cluster)
    assert list_folders(cluster) == ["after the recovery"]
    assert not wait_for_offered_state(cluster)


@pytest.mark.release
def test_late_node_restores_payments_and_revocations_after_forced_reopening(launch_cluster):
    cluster, alice, _ = launch_cluster(nodes=2)
    bob = cluster.enroll("bob@example.org")
    link = alice.link(alice.mkdir("public"))
    once, twice = add_vouchers(cluster, 2)
    compare_nodes(cluster)
    cluster.kill("node1")
    redeem(alice, once)
    redeem(bob, twice)
    alice.end_link(link.link_id)
    cluster.run_round("change log")
    paid_quota = alice.quota()

    cluster.kill("node2")
    cluster.kill_gateway()
    cluster.start_node("node1", ready=False)
    lose_database(cluster)
    admin(cluster, "backups", "--restore", admin_json(cluster, "backups")["backups"][0]["name"], "--yes")
    reopen_server(cluster, "--force")
    alice, bob = cluster.login(alice.email), cluster.login(bob.email)
    assert alice.quota() < paid_quota
    redeem(bob, twice)

    cluster.start_node("node2")
    wait_for_copies(cluster)
    assert alice.quota() == bob.quota() == paid_quota
    assert not alice.links()
    alice.mkdir("still open")


@pytest.mark.release
def test_files_after_a_chosen_restore_point_are_not_copied_and_expire_at_time_in_warning(launch_cluster):
    cluster, alice, _ = launch_cluster(movable=True)
    chosen = back_up(cluster)
    upload_and_log(alice, "a", "b")
    (chunk_id,) = cluster.chunks_of(alice.upload("c", b"c").file_id)
    cluster.run_round("change log")
    earlier = stored_pieces(cluster, SEGMENT_PREFIX).keys()
    recover(cluster, chosen)
    reopen_server(cluster)
    assert "will be deleted from the nodes" in " ".join(admin(cluster, "--status", exit_code=Exit.MISSING).split())
    assert list_folders(cluster) == []

    def wait_hours(hours):
        pass_hours(cluster, hours)
        cluster.run_round("inventories", "garbage collection")

    wait_hours(70)
    assert earlier <= pieces(cluster, "node1").keys()
    assert chunk_id in cluster.chunk_files("node1")
    assert ABANDONED_WARNING in warning_codes(cluster)
    wait_hours(3)
    assert not abandoned_points(cluster)
    assert chunk_id not in cluster.chunk_files("node1")
    assert ABANDONED_WARNING not in warning_codes(cluster)
    assert recover_and_list(cluster) == ["old"]


@pytest.mark.release
def test_log_stays_usable_after_upgrade_from_0_6_0_downgrade_and_second_upgrade(make_cluster, tmp_path):
    released = check_out(RELEASE_0_6_0, tmp_path / "released")
    cluster = make_cluster(nodes=0, start=False, **ROUNDS_BY_THEMSELVES)

    def start_release(checkout):
        cluster.checkout = checkout
        cluster.start_gateway()

    # The node stays on 0.6.0 throughout.
    start_release(released)
    cluster.start_node("node1", capacity_gb=500)
    alice = cluster.enroll("alice@example.org")
    alice.mkdir("public")
    admin(cluster, "backups", "--now")
    alice.upload("under 0.6.0", b"old")
    # `upgrade` leaves this file in the gateway's working directory.
    rollback_backup = cluster.logs / "before-upgrade" / "0021_lasting.backup"
    rollback_backup.parent.mkdir()
    admin(cluster, "backup", rollback_backup)
    cluster.stop_gateway()

    start_release(ROOT)
    alice.upload("upgraded", b"new")
    admin(cluster, "backups", "--now")
    alice.mkdir("in the newer log")
    assert not warning_codes(cluster) & {BEHIND_WARNING, ABANDONED_WARNING}
    cluster.stop_gateway()

    cluster.checkout = released
    lose_database(cluster)
    admin(cluster, "restore", rollback_backup, "--yes")
    # 0.6.0 can't read the newer log, so `upgrade --back` forces it to reopen.
    cluster.wait(lambda: cluster.rows("SELECT 1 FROM node WHERE inventory_at IS NOT NULL"), what="the comparison")
    admin(cluster, "reconcile", "--open", "--force", "--yes")
    alice = cluster.login(alice.email)
    admin(cluster, "backups", "--now")
    alice.upload("after going back", b"back")
    cluster.stop_gateway()

    cluster.checkout = ROOT
    export(cluster, tmp_path / "export", "--from", cluster.node_folder("node1"))
    assert sorted(tree(tmp_path / "export" / alice.email)) == ["after going back", "under 0.6.0"]
    with closing(DatabaseSnapshot(cluster)) as before_second_upgrade:
        assert recover_and_list(cluster) == ["after going back", "under 0.6.0"]
        boot_from(cluster, before_second_upgrade)
    alice.mkdir("after the second upgrade")
    admin(cluster, "backups", "--now")
    assert not warning_codes(cluster) & {BEHIND_WARNING, ABANDONED_WARNING}


@pytest.mark.release
def test_late_node_that_fills_gap_restores_its_payment_and_later_files(launch_cluster):
    cluster, alice, _ = launch_cluster(nodes=2)
    (code,) = add_vouchers(cluster, 1)
    cluster.run_round("change log")
    earlier = stored_pieces(cluster, SEGMENT_PREFIX)
    redeem(alice, code)
    cluster.run_round("change log")
    missed = [path for name, path in stored_pieces(cluster, SEGMENT_PREFIX).items() if name not in earlier]
    paid_quota = alice.quota()
    upload_and_log(alice, "after the gap")
    cluster.kill("node2")
    for path in missed:
        path.unlink()

    lose_database(cluster)
    admin(cluster, "backups", "--restore", admin_json(cluster, "backups")["backups"][0]["name"], "--yes")
    assert not wait_for_offered_state(cluster)
    alice = cluster.login(alice.email)
    assert alice.quota() < paid_quota

    cluster.start_node("node2")
    cluster.wait(lambda: cluster.run_round("timelines") or alice.quota() == paid_quota, what="the voucher's storage")
    cluster.wait(lambda: admin_json(cluster, "reconcile")["newer_state_at"], what="the newer state")
    admin(cluster, "reconcile", "--use-nodes", "--yes")
    assert sorted(cluster.login(alice.email).names()) == ["after the gap", "old"]


@pytest.mark.release
def test_restore_applies_later_revocations_and_payments_if_newest_backup_is_damaged(launch_cluster):
    cluster, alice, _ = launch_cluster()
    link = alice.link(alice.mkdir("public"))
    (code,) = add_vouchers(cluster, 1)
    earlier = back_up(cluster)
    back_up(cluster)
    alice.end_link(link.link_id)
    redeem(alice, code)
    cluster.run_round("change log")
    paid_quota = alice.quota()
    flip_last_bit(max(stored_pieces(cluster, BACKUP_PREFIX).values()))

    recover(cluster, earlier)
    # Public downloads already work, so the link must be disabled without waiting for the nodes to reconnect.
    assert not cluster.rows("SELECT 1 FROM link")
    alice = cluster.login(alice.email)
    cluster.wait(lambda: cluster.run_round("timelines") or alice.quota() == paid_quota, what="the voucher's storage")


@pytest.mark.release
def test_restore_replays_log_and_needs_force_if_final_backup_of_move_is_unreadable(launch_cluster):
    cluster, alice, _ = launch_cluster()
    link = alice.link(alice.mkdir("public"))
    (code,) = add_vouchers(cluster, 1)
    earlier = back_up(cluster)
    alice.end_link(link.link_id)
    redeem(alice, code)
    cluster.run_round("change log")
    paid_quota = alice.quota()
    # No log leads to a move's final backup, so only that backup has this revocation from a newer release.
    with cluster.transaction("rw") as cursor:
        cursor.execute("UPDATE revocation SET kind = 'unknown'")
        cursor.execute("DELETE FROM change_mark")
    admin(cluster, "move", "--yes")

    recover(cluster, earlier)
    wait_for_offered_state(cluster)
    assert "use --force" in admin(cluster, "reconcile", "--open", "--yes", exit_code=BackupUnreadable.exit_code)
    admin(cluster, "reconcile", "--open", "--force", "--yes")
    assert not cluster.rows("SELECT 1 FROM link")
    assert cluster.login(alice.email).quota() == paid_quota


@pytest.mark.release
def test_abandoned_timeline_stays_restorable_after_retention_drops_its_backup(launch_cluster):
    cluster, alice, take_snapshot = launch_cluster()
    ((first_backup,),) = cluster.rows("SELECT name FROM node_backup")
    snapshot = take_snapshot()
    upload_and_log(alice, "lost")
    boot_from(cluster, snapshot)
    upload_and_log(alice, "later")
    (abandoned,) = abandoned_points(cluster)
    admin(cluster, "backups", "--now")
    cluster.change(f"DELETE FROM node_backup WHERE name = '{first_backup}'")
    compare_nodes(cluster)
    assert recover_and_list(cluster, abandoned["name"]) == ["lost", "old"]
