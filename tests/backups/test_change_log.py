"""Test recovering from the loss of a running server, using the change log on its nodes."""

from __future__ import annotations

import pytest

from cloudgrpc.core.backups.change_log import MAX_SEGMENTS
from cloudgrpc.core.backups.node_backups import BACKUP_PREFIX, SEGMENT_PREFIX
from cloudgrpc.core.monitoring.admin_warnings import ChangesUnsaved
from cloudgrpc.gateway.process.data_folder import UPGRADE_TEST_MARKER
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin, admin_json, warning_codes
from support.clients.grpc_user import GrpcUser, rejected
from support.clusters.node_backups import (
    SETTINGS,
    back_up,
    compare_nodes,
    lose_database,
    pass_hours,
    pieces,
    recover,
    recover_and_list,
    reopen,
    stored_pieces,
    upload_and_log,
)
from support.clusters.settings import IDLE
from support.processes.program import ROOT
from support.releases.earlier_releases import check_out
from support.releases.executable import RELEASE_0_5_0

pytestmark = pytest.mark.slow


@pytest.fixture
def make_backed_up_cluster(make_cluster):
    """Return a function that starts a cluster and takes its first backup.

    The test must trigger all later maintenance runs itself.
    """

    def make(nodes=2, **settings):
        cluster = make_cluster(nodes=nodes, **(IDLE | {"cluster_heartbeat_s": 0.5} | settings))
        alice = cluster.enroll("alice@example.org")
        cluster.run_round("backups")
        return cluster, alice

    return make


@pytest.mark.sample
@pytest.mark.parametrize("end", ["killed after a round", "shut down"])
def test_all_kinds_of_change_survive_server_loss_with_production_defaults(production, end):
    alice = production.enroll("alice@example.org")
    edited_id = alice.upload("edited", b"first").file_id
    deleted_id = alice.upload("deleted", b"gone").file_id
    production.wait(lambda: admin_json(production, "backups")["backups"], what="a first backup that nobody asked for")
    alice.upload("new", b"new")
    alice.upload("edited", b"second")
    alice.delete(deleted_id)
    key = alice.add_key("phone").key
    production.enroll("bob@example.org")
    if end == "shut down":
        production.stop_gateway()
    else:
        production.wait(lambda: not production.rows("SELECT 1 FROM change_mark WHERE is_urgent"), what="the log")

    recover(production)
    phone = GrpcUser(production, alice.email, alice.user_id, key)
    assert sorted(phone.names()) == ["edited", "new"]
    production.wait(lambda: len(production.online()) == 3, what="the nodes")
    assert phone.download(edited_id) == b"second"
    assert production.login("bob@example.org").names() == []


@pytest.mark.release
def test_each_upload_adds_one_small_segment_and_reads_or_idling_add_none(make_backed_up_cluster):
    cluster, alice = make_backed_up_cluster(movable=True, upkeep_backup_s=0.5)
    key = alice.add_key("phone").key
    cluster.run_round("change log")
    before = pieces(cluster, "node1")
    upload_and_log(alice, *"0123456789")
    after = pieces(cluster, "node1")
    assert len(after) == len(before) + 10
    assert all(after[name].stat().st_size < 10_000 for name in after.keys() - before.keys())

    assert len(GrpcUser(cluster, alice.email, alice.user_id, key).names()) == 10
    cluster.login(alice.email)
    pass_hours(cluster, 30)
    assert pieces(cluster, "node1") == after
    assert cluster.rows("SELECT 1 FROM event WHERE kind = 'backup.tried'")


@pytest.mark.release
def test_change_log_records_and_sends_nothing_when_backups_are_off(make_backed_up_cluster):
    cluster, alice = make_backed_up_cluster(nodes=1, upkeep_backup_s=0)
    upload_and_log(alice, "a")
    assert not pieces(cluster, "node1")
    assert not cluster.rows("SELECT 1 FROM change_mark")


@pytest.mark.release
def test_merging_keeps_latest_state_and_hourly_restore_points(make_backed_up_cluster):
    cluster, alice = make_backed_up_cluster(nodes=1, movable=True)
    upload_and_log(alice, "evening", "night")
    pass_hours(cluster, 1.5)
    later = [f"{number:03}" for number in range(MAX_SEGMENTS)]
    upload_and_log(cluster.login(alice.email), *later)
    compare_nodes(cluster)
    assert len(stored_pieces(cluster, SEGMENT_PREFIX)) < MAX_SEGMENTS / 2
    _, hour, _ = admin_json(cluster, "backups")["backups"]
    assert hour["is_whole"]
    assert recover_and_list(cluster) == [*later, "evening", "night"]
    assert recover_and_list(cluster, hour["name"]) == ["evening", "night"]


@pytest.mark.release
def test_listed_restore_point_stays_restorable_after_log_grows(make_backed_up_cluster):
    cluster, alice = make_backed_up_cluster(nodes=1)
    upload_and_log(alice, "listed")
    name = admin_json(cluster, "backups")["backups"][0]["name"]
    upload_and_log(alice, "later")
    assert recover_and_list(cluster, name) == ["listed"]


@pytest.mark.release
def test_recovery_ignores_node_that_withholds_swaps_or_alters_segments(make_backed_up_cluster):
    cluster, alice = make_backed_up_cluster()
    upload_and_log(alice, "a", "b", "c", "d")
    *_, altered, first, second, newest = stored_pieces(cluster, SEGMENT_PREFIX).values()
    altered.write_bytes(altered.read_bytes()[:-5] + b"wrong")
    first.replace(newest)
    second.replace(first)
    newest.replace(second)
    assert "node1 has files that look like backups" in recover(cluster)
    assert sorted(cluster.login(alice.email).names()) == ["a", "b", "c", "d"]


def test_log_gap_is_reported_and_only_money_and_revocations_apply_after_it(make_backed_up_cluster):
    cluster, alice = make_backed_up_cluster(nodes=1)
    key = alice.add_key("stolen").key
    upload_and_log(alice, "before")
    alice.revoke_key("stolen")
    upload_and_log(alice, "lost")
    max(stored_pieces(cluster, SEGMENT_PREFIX).values()).unlink()
    admin(cluster, "voucher", "add", "starter", "--yes")
    upload_and_log(alice, "after")
    assert "The change log has a gap" in recover(cluster)
    assert cluster.login(alice.email).names() == ["before"]
    with rejected("UNAUTHENTICATED"):
        GrpcUser(cluster, alice.email, alice.user_id, key).names()
    cluster.wait(lambda: admin(cluster, "reconcile") and cluster.rows("SELECT 1 FROM voucher"), what="the voucher")


@pytest.mark.release
def test_running_server_repairs_log_gap_with_new_backup(make_backed_up_cluster):
    cluster, alice = make_backed_up_cluster(nodes=1)
    upload_and_log(alice, "lost")
    max(stored_pieces(cluster, SEGMENT_PREFIX).values()).unlink()
    upload_and_log(alice, "after")
    compare_nodes(cluster)
    cluster.run_round("backups")
    assert recover_and_list(cluster) == ["after", "lost"]


@pytest.mark.release
def test_offline_nodes_raise_warning_and_catch_up_on_reconnect(make_backed_up_cluster):
    cluster, alice = make_backed_up_cluster(movable=True)
    cluster.kill("node1", "node2")
    alice.mkdir("while all were away")
    cluster.run_round("change log")
    cluster.advance(70)
    cluster.wait(lambda: ChangesUnsaved.code in warning_codes(cluster), what="the warning")
    assert admin_json(cluster, "--status")["backup_lag_s"] >= 70

    cluster.start_node("node1")
    cluster.wait(lambda: cluster.run_round("change log") or ChangesUnsaved.code not in warning_codes(cluster))
    cluster.start_nodes("node2", "node3")

    def are_equal():
        compare_nodes(cluster)
        return pieces(cluster, "node1").keys() == pieces(cluster, "node2").keys() == pieces(cluster, "node3").keys()

    cluster.wait(are_equal, what="the whole log on every node")
    assert len(stored_pieces(cluster, BACKUP_PREFIX)) == 2, "the one backup, with its manifest"


@pytest.mark.release
def test_recovered_server_starts_new_chain_and_survives_second_loss(make_cluster):
    cluster = make_cluster(nodes=1, **SETTINGS)
    alice = cluster.enroll("alice@example.org")
    earlier = back_up(cluster)
    upload_and_log(alice, "given up")
    recover(cluster, earlier)
    reopen(cluster)
    cluster.run_round("backups")
    upload_and_log(cluster.login(alice.email), "second life")
    assert recover_and_list(cluster) == ["second life"]


def test_erased_account_leaves_nodes_within_eight_days_on_idle_server(make_backed_up_cluster):
    cluster, alice = make_backed_up_cluster(nodes=1, movable=True)
    upload_and_log(alice, "private")
    admin(cluster, "user", "remove", alice.email, "--permanent", "--yes")
    cluster.wait(
        lambda: cluster.run_round("purged trash", "closed accounts") or not cluster.rows("SELECT 1 FROM entry")
    )
    cluster.run_round("change log")
    with_alice = pieces(cluster, "node1").keys()
    pass_hours(cluster, 65)
    assert with_alice <= pieces(cluster, "node1").keys(), "the operator can still go back"
    pass_hours(cluster, 8 * 24 - 65)
    assert not with_alice & pieces(cluster, "node1").keys()
    recover(cluster)


@pytest.mark.release
def test_log_works_on_0_5_0_nodes_and_0_5_0_restores_its_own_backup(make_cluster, tmp_path):
    released = check_out(RELEASE_0_5_0, tmp_path / "released")
    cluster = make_cluster(nodes=0, **SETTINGS)
    cluster.checkout = released
    lose_database(cluster)
    cluster.start_node("node1", capacity_gb=500)
    alice = cluster.enroll("alice@example.org")
    link = alice.link(alice.mkdir("public"))
    admin(cluster, "backups", "--now")
    (voucher,) = admin_json(cluster, "voucher", "add", "starter", "--yes")
    cluster.wait(lambda: "the nodes have the journal" in cluster.gateway.err.read_text(), what="its journal")
    # `upgrade` leaves this file in the gateway's working directory.
    way_back = cluster.logs / "before-upgrade" / "0020_selling.backup"
    way_back.parent.mkdir()
    admin(cluster, "backup", way_back)

    cluster.checkout = ROOT
    recover(cluster)
    reopen(cluster)
    cluster.run_round("backups")
    bob = cluster.enroll("bob@example.org")
    cluster.payments.RedeemVoucher(pb.RedeemVoucherRequest(session_token=bob.token, code=voucher["code"]))
    cluster.login(alice.email).end_link(link.link_id)
    cluster.stop_gateway()
    assert stored_pieces(cluster, SEGMENT_PREFIX)

    cluster.checkout = released
    lose_database(cluster)
    admin(cluster, "restore", way_back, "--yes")
    reopen(cluster)
    assert cluster.rows("SELECT email FROM account") == [(alice.email,)]
    assert cluster.login(alice.email).mkdir("after going back")


@pytest.mark.release
def test_unconfirmed_upgrade_sends_no_changes_on_shutdown(make_cluster):
    cluster = make_cluster(nodes=1, production=True)
    admin(cluster, "backups", "--now")
    cluster.stop_gateway()
    position = cluster.rows("SELECT position FROM change_log")
    (cluster.data / UPGRADE_TEST_MARKER).touch()
    cluster.start_gateway()
    cluster.enroll("trial@example.org").upload("probe", b"trial")
    cluster.stop_gateway()
    assert cluster.rows("SELECT position FROM change_log") == position


@pytest.mark.release
def test_recovery_uses_earlier_backup_and_log_if_later_piece_is_damaged(make_backed_up_cluster):
    cluster, alice = make_backed_up_cluster(nodes=1)
    upload_and_log(alice, "before")
    # This makes the next backup larger than one piece.
    with cluster.transaction("rw") as cursor:
        cursor.execute("UPDATE cluster SET decoders = hex(randomblob(1500000))")
    admin(cluster, "backups", "--now")
    upload_and_log(alice, "after")
    last_piece = max(stored_pieces(cluster, BACKUP_PREFIX).values())
    last_piece.write_bytes(last_piece.read_bytes()[:-5] + b"wrong")
    assert recover_and_list(cluster) == ["after", "before"]


@pytest.mark.release
def test_stopping_node_waits_for_changes_that_gateway_has_not_sent(make_backed_up_cluster):
    cluster, alice = make_backed_up_cluster(nodes=1)
    alice.upload("last", b"just before the shutdown")
    assert cluster.stop("node1") == 0
    lose_database(cluster)
    cluster.start_node("node1")
    assert recover_and_list(cluster) == ["last"]
