"""Test recovering from the loss of a running server, using the change log on its nodes."""

from __future__ import annotations

import io
import subprocess
import tarfile

import pytest

from backups.test_node_backups import SETTINGS, back_up, lose_database, pieces, reopen
from cloudgrpc.actions.database.log_keeping import BUSY_ROUNDS
from cloudgrpc.core.database.change_log import MAX_SEGMENTS
from cloudgrpc.core.database.node_backups import BACKUPS, SEGMENTS
from cloudgrpc.core.monitoring.concerns import ChangesUnsaved
from cloudgrpc.pb import cloud_storage_pb2 as pb
from cloudgrpc.servers.data_folder import ON_TRIAL
from support.clients.admin_cli import admin, admin_json, warning_codes
from support.clients.grpc_user import User, refused
from support.executable import RELEASE_0_5_0
from support.program import ROOT
from support.settings import CALM

pytestmark = pytest.mark.slow

HOUR_S = 3600


@pytest.fixture
def make_drive(make_cluster):
    """Return a function that starts a cluster and takes its first backup.

    The test must trigger all later maintenance runs itself.
    """

    def make(nodes=2, **settings):
        cluster = make_cluster(nodes=nodes, **(CALM | {"cluster_heartbeat_s": 0.5} | settings))
        alice = cluster.enroll("alice@example.org")
        cluster.run_round("backups")
        return cluster, alice

    return make


def stored(cluster, prefix, node_id="node1"):
    return {name: path for name, path in sorted(pieces(cluster, node_id).items()) if name.startswith(prefix)}


def save(user, *names):
    """Upload each file, and write it to its own change log segment."""
    for name in names:
        user.upload(name, name.encode())
        user.cluster.run_round("change log")


def compare_nodes(cluster):
    cluster.run_round(*["backup copies"] * BUSY_ROUNDS)


def recover(cluster, name="newest"):
    lose_database(cluster)
    return admin(cluster, "backups", "--restore", name, "--yes")


def recovered_names(cluster, name="newest"):
    recover(cluster, name)
    return sorted(cluster.login("alice@example.org").names())


def check_out(commit, folder):
    archive = subprocess.check_output(["git", "archive", commit, "cloudgrpc"], cwd=ROOT)
    with tarfile.open(fileobj=io.BytesIO(archive)) as files:
        files.extractall(folder, filter="data")
    return folder


def pass_hours(cluster, hours):
    cluster.pass_time(hours * HOUR_S)
    cluster.pass_heartbeat()
    cluster.run_round("change log", "backups")
    compare_nodes(cluster)


@pytest.mark.sample
@pytest.mark.parametrize("end", ["killed after a round", "shut down"])
def test_every_kind_of_change_survives_the_server_with_the_production_defaults(production, end):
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
    phone = User(production, alice.email, alice.user_id, key)
    assert sorted(phone.names()) == ["edited", "new"]
    production.wait(lambda: len(production.online()) == 3, what="the nodes")
    assert phone.download(edited_id) == b"second"
    assert production.login("bob@example.org").names() == []


def test_ten_files_cost_ten_small_segments_and_reading_or_waiting_costs_nothing(make_drive):
    cluster, alice = make_drive(movable=True, upkeep_backup_s=0.5)
    key = alice.add_key("phone").key
    cluster.run_round("change log")
    before = pieces(cluster, "node1")
    save(alice, *"0123456789")
    after = pieces(cluster, "node1")
    assert len(after) == len(before) + 10
    assert all(after[name].stat().st_size < 10_000 for name in after.keys() - before.keys())

    assert len(User(cluster, alice.email, alice.user_id, key).names()) == 10
    cluster.login(alice.email)
    pass_hours(cluster, 30)
    assert pieces(cluster, "node1") == after
    assert cluster.rows("SELECT 1 FROM event WHERE kind = 'backup.tried'")


def test_a_drive_without_backups_marks_and_sends_nothing(make_drive):
    cluster, alice = make_drive(nodes=1, upkeep_backup_s=0)
    save(alice, "a")
    assert not pieces(cluster, "node1")
    assert not cluster.rows("SELECT 1 FROM change_mark")


def test_merging_keeps_the_last_state_and_the_state_of_each_hour(make_drive):
    cluster, alice = make_drive(nodes=1, movable=True)
    save(alice, "evening", "night")
    pass_hours(cluster, 1.5)
    later = [f"{number:03}" for number in range(MAX_SEGMENTS)]
    save(cluster.login(alice.email), *later)
    compare_nodes(cluster)
    assert len(stored(cluster, SEGMENTS)) < MAX_SEGMENTS / 2
    _, hour, _ = admin_json(cluster, "backups")["backups"]
    assert hour["is_whole"]
    assert recovered_names(cluster) == [*later, "evening", "night"]
    assert recovered_names(cluster, hour["name"]) == ["evening", "night"]


def test_the_end_of_an_earlier_list_can_be_restored_after_the_log_has_gone_on(make_drive):
    cluster, alice = make_drive(nodes=1)
    save(alice, "listed")
    name = admin_json(cluster, "backups")["backups"][0]["name"]
    save(alice, "later")
    assert recovered_names(cluster, name) == ["listed"]


def test_a_node_that_withholds_swaps_or_alters_segments_is_outvoted(make_drive):
    cluster, alice = make_drive()
    save(alice, "a", "b", "c", "d")
    *_, altered, first, second, newest = stored(cluster, SEGMENTS).values()
    altered.write_bytes(altered.read_bytes()[:-5] + b"wrong")
    first.replace(newest)
    second.replace(first)
    newest.replace(second)
    assert "node1 has files that look like backups" in recover(cluster)
    assert sorted(cluster.login(alice.email).names()) == ["a", "b", "c", "d"]


def test_a_gap_is_named_and_only_money_and_revocations_are_taken_from_behind_it(make_drive):
    cluster, alice = make_drive(nodes=1)
    key = alice.add_key("stolen").key
    save(alice, "before")
    alice.end_key("stolen")
    save(alice, "lost")
    max(stored(cluster, SEGMENTS).values()).unlink()
    admin(cluster, "voucher", "add", "starter", "--yes")
    save(alice, "after")
    assert "The change log has a gap" in recover(cluster)
    assert cluster.login(alice.email).names() == ["before"]
    with refused("UNAUTHENTICATED"):
        User(cluster, alice.email, alice.user_id, key).names()
    cluster.wait(lambda: admin(cluster, "reconcile") and cluster.rows("SELECT 1 FROM voucher"), what="the voucher")


def test_a_running_drive_mends_a_gap_by_a_new_backup(make_drive):
    cluster, alice = make_drive(nodes=1)
    save(alice, "lost")
    max(stored(cluster, SEGMENTS).values()).unlink()
    save(alice, "after")
    compare_nodes(cluster)
    cluster.run_round("backups")
    assert recovered_names(cluster) == ["after", "lost"]


def test_nodes_that_are_away_raise_a_warning_and_each_catches_up_when_it_comes(make_drive):
    cluster, alice = make_drive(movable=True)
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
    assert len(stored(cluster, BACKUPS)) == 2, "the one backup, with its manifest"


def test_a_recovered_drive_begins_a_new_chain_and_survives_a_second_loss(make_cluster):
    cluster = make_cluster(nodes=1, **SETTINGS)
    alice = cluster.enroll("alice@example.org")
    earlier = back_up(cluster)
    save(alice, "given up")
    recover(cluster, earlier)
    reopen(cluster)
    cluster.run_round("backups")
    save(cluster.login(alice.email), "second life")
    assert recovered_names(cluster) == ["second life"]


def test_an_erased_account_leaves_the_nodes_within_eight_days_of_an_idle_drive(make_drive):
    cluster, alice = make_drive(nodes=1, movable=True)
    save(alice, "private")
    admin(cluster, "user", "remove", alice.email, "--yes")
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


def test_the_log_lives_on_nodes_of_0_5_0_and_that_release_regains_its_money(make_cluster, tmp_path):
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
    bought_quota = bob.quota()
    cluster.stop_gateway()
    assert stored(cluster, SEGMENTS)

    cluster.checkout = released
    lose_database(cluster)
    admin(cluster, "restore", way_back, "--yes")
    reopen(cluster)
    assert cluster.login(bob.email).quota() == bought_quota
    assert not cluster.rows("SELECT 1 FROM link")


def test_a_release_on_trial_sends_no_changes_when_it_stops(make_cluster):
    cluster = make_cluster(nodes=1, production=True)
    admin(cluster, "backups", "--now")
    cluster.stop_gateway()
    position = cluster.rows("SELECT position FROM change_log")
    (cluster.data / ON_TRIAL).touch()
    cluster.start_gateway()
    cluster.enroll("trial@example.org").upload("probe", b"trial")
    cluster.stop_gateway()
    assert cluster.rows("SELECT position FROM change_log") == position


def test_a_backup_that_is_damaged_after_its_first_piece_is_replaced_by_the_earlier_one_and_the_log(make_drive):
    cluster, alice = make_drive(nodes=1)
    save(alice, "before")
    # This makes the next backup larger than one piece.
    with cluster.transaction("rw") as cursor:
        cursor.execute("UPDATE cluster SET decoders = hex(randomblob(1500000))")
    admin(cluster, "backups", "--now")
    save(alice, "after")
    last_piece = max(stored(cluster, BACKUPS).values())
    last_piece.write_bytes(last_piece.read_bytes()[:-5] + b"wrong")
    assert recovered_names(cluster) == ["after", "before"]
