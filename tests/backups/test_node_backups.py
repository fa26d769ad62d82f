"""Test the backups that a gateway stores on its nodes, and recovery from them while the nodes keep running."""

from __future__ import annotations

import os
import shutil
from urllib.parse import urlsplit

import pytest
import requests
from hypothesis import given
from hypothesis import strategies as st

from cloudgrpc.core.backups.node_backups import SEGMENT_PREFIX, make_next_name
from cloudgrpc.errors import BackupUnreadable, Exit
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin, admin_json
from support.clients.authenticator import Authenticator, list_passkeys
from support.clients.grpc_user import GrpcUser, rejected
from support.clusters.node_backups import SETTINGS, back_up, lose_database, pieces, reopen
from support.processes.program import HOST, ROOT, free_port

pytestmark = pytest.mark.slow


@pytest.mark.both_databases
@pytest.mark.sample
@pytest.mark.parametrize("engine", ["sqlite", "postgres"])
def test_lost_database_is_recovered_from_running_nodes(make_cluster, request, engine):
    cluster = make_cluster(nodes=2, **(SETTINGS | {"upkeep_inventory_s": 3600}))
    alice, data = cluster.enroll("alice@example.org"), os.urandom(100_000)
    file_id, key = alice.upload("holiday in Kribi.jpg", data).file_id, alice.add_key("phone").key
    passkey = Authenticator("phone").add_to(alice)
    admin(cluster, "backups", "--now")
    assert all(b"alice@" not in path.read_bytes()[-5000:] for path in pieces(cluster, "node1").values())
    assert not admin_json(cluster, "check")["summary"]["unknown"]
    later_id = alice.upload("after the backup", b"in the log").file_id
    cluster.run_round("change log")

    lose_database(cluster, request.getfixturevalue("postgres_database") if engine == "postgres" else None)
    assert "the nodes contain files" in admin(cluster, "--status")
    # opening now would delete all chunks
    admin(cluster, "reconcile", "--open", "--force", "--yes", exit_code=Exit.NOT_NOW)
    with rejected("UNAVAILABLE", "drive_restored"):
        cluster.enroll("early@example.org")
    admin(cluster, "backups", "--restore", "newest", "--yes")
    reopen(cluster)
    cluster.wait(lambda: "aren't in the database" not in admin(cluster, "--status"), what="no alarm about later files")

    phone = GrpcUser(cluster, alice.email, alice.user_id, key)
    assert phone.download(file_id) == passkey.log_in(cluster).download(file_id) == data
    assert phone.download(later_id) == b"in the log"
    assert phone.download(phone.upload("new", b"written again").file_id) == b"written again"
    assert all(cluster.node(node_id).is_running for node_id in ("node1", "node2"))
    admin(cluster, "check")


@pytest.mark.release
def test_possibly_outdated_backup_must_be_named_and_restores_no_keys(make_cluster):
    cluster = make_cluster(nodes=2, **SETTINGS)
    alice = cluster.enroll("alice@example.org")
    key, passkey = alice.add_key("stolen").key, Authenticator("stolen").add_to(alice)
    first = back_up(cluster)
    cluster.take_offline("node1")
    alice.revoke_key("stolen")
    admin(cluster, "backups", "--now")
    cluster.kill("node2")
    cluster.start_node("node1")

    lose_database(cluster)
    rejection = cluster.run("admin", "--data-dir", str(cluster.data), "backups", "--restore", "newest", "--yes")
    assert "may have a newer backup: node2" in rejection.stderr
    admin(cluster, "backups", "--restore", first, "--yes")
    assert cluster.login(alice.email).names() == []
    with rejected("UNAUTHENTICATED"):
        GrpcUser(cluster, alice.email, alice.user_id, key).names()
    with rejected("FAILED_PRECONDITION", "passkey_refused"):
        passkey.log_in(cluster)


@pytest.mark.release
def test_restore_without_a_node_declared_lost_keeps_access_keys(make_cluster):
    cluster = make_cluster(nodes=2, **SETTINGS)
    alice = cluster.enroll("alice@example.org")
    key = alice.add_key("phone").key
    alice.upload("photo", b"beach")
    back_up(cluster)
    cluster.kill("node2")

    lose_database(cluster)
    restore = ("backups", "--restore", "newest", "--yes", "--lost")
    rejection = cluster.run("admin", "--data-dir", str(cluster.data), *restore, "node3")
    assert "may have a newer backup: node2" in rejection.stderr
    admin(cluster, *restore, "node2")
    assert GrpcUser(cluster, alice.email, alice.user_id, key).names() == ["photo"]


@pytest.mark.release
def test_failed_backup_is_reported_and_retried(make_cluster):
    cluster = make_cluster(nodes=1, **SETTINGS)
    back_up(cluster)
    cluster.take_offline("node1")
    assert cluster.run("admin", "--data-dir", str(cluster.data), "backups", "--now").returncode
    cluster.wait(lambda: "The backup failed" in admin(cluster, "--status"))
    cluster.start_node("node1")
    cluster.wait(lambda: "The backup failed" not in admin(cluster, "--status"))
    assert not cluster.rows("SELECT 1 FROM stray")


@pytest.mark.release
def test_restore_test_passes_when_launcher_starts_from_another_folder(make_cluster):
    cluster = make_cluster(nodes=1, as_deployed=True, **SETTINGS)
    cluster.kill_gateway()
    del cluster.gateway.environment["PYTHONPATH"], cluster.gateway.environment["PYTHONSAFEPATH"]
    cluster.gateway.launcher = ROOT / "cloudgrpc.py"
    cluster.gateway.start()
    cluster.wait(lambda: "listens on" in cluster.gateway.output, what="the gateway")
    cluster.wait(lambda: cluster.online() == ["node1"], what="the node")
    cluster.enroll("alice@example.org").upload("a.txt", b"a")
    admin(cluster, "backups", "--now")
    assert cluster.rows("SELECT 1 FROM event WHERE kind = 'backup.tried'")


def test_restore_immediately_applies_revocations_made_after_backup(make_cluster):
    cluster = make_cluster(nodes=1, web_port=free_port(), **SETTINGS)
    alice = cluster.enroll("alice@example.org")
    mallory = cluster.enroll("mallory@example.org")
    folder = alice.mkdir("ended")
    disabled_link, kept_link = alice.link(folder), alice.link(folder)
    alice.share(folder, mallory.email)
    phishing = alice.link(alice.upload("bank.html", b"Enter your PIN").file_id)
    mallory_link = mallory.link(mallory.mkdir("all"))
    passport_id = alice.upload("passport", b"private").file_id
    passport_link = alice.link(passport_id)
    key = alice.add_key("stolen").key
    passkey = Authenticator("stolen").add_to(alice)
    earlier = back_up(cluster)

    alice.end_link(disabled_link.link_id)
    alice.delete(passport_id)
    alice.unshare(file_id=folder, email=mallory.email)
    alice.revoke_key("stolen")
    (listed_passkey,) = list_passkeys(alice).passkeys
    cluster.auth.RemovePasskey(pb.RemovePasskeyRequest(session_token=alice.token, passkey_id=listed_passkey.passkey_id))
    admin(cluster, "reports", "take-down", phishing.link_id, "--reason", "phishing")
    admin(cluster, "reports", "suspend", mallory_link.link_id, "--reason", "phishing")
    cluster.run_round("change log")

    # Keep maintenance from running: the restore itself must apply the revocations.
    cluster.settings["upkeep_round_s"] = 3600
    lose_database(cluster)
    summary = admin(cluster, "backups", "--restore", earlier, "--yes")
    origin = f"http://{HOST}:{cluster.settings['web_port']}"
    links = (kept_link, disabled_link, phishing, mallory_link, passport_link)
    statuses = [requests.get(origin + urlsplit(link.url).path, timeout=60).status_code for link in links]
    assert statuses == [200, 404, 404, 404, 404]
    assert not cluster.login(mallory.email).shared_with_me()
    with rejected("UNAUTHENTICATED"):
        GrpcUser(cluster, alice.email, alice.user_id, key).names()
    with rejected("FAILED_PRECONDITION", "passkey_refused"):
        passkey.log_in(cluster)
    assert "1 takedown, 1 account, 1 link, 1 linked file, 1 share" in summary
    notifications = cluster.history.ListNotices(pb.ListNoticesRequest(session_token=cluster.login(alice.email).token))
    assert "suspended after a restore" in str(notifications)


@pytest.mark.release
def test_restore_skips_damaged_copy_of_backup(make_cluster):
    cluster = make_cluster(nodes=2, **SETTINGS)
    alice = cluster.enroll("alice@example.org")
    admin(cluster, "backups", "--now")
    for path in pieces(cluster, "node1").values():
        path.write_bytes(path.read_bytes()[:-1] + b"?")
    lose_database(cluster)
    admin(cluster, "backups", "--restore", "newest", "--yes")
    assert cluster.login(alice.email).names() == []


@pytest.mark.release
@pytest.mark.parametrize("place", ["after the last piece", "as a later backup"])
def test_node_with_forged_pieces_is_reported_and_newest_backup_is_restored(make_cluster, place):
    cluster = make_cluster(nodes=3, **SETTINGS)
    alice = cluster.enroll("alice@example.org")
    stolen, kept_key = alice.add_key("stolen").key, alice.add_key("kept").key
    admin(cluster, "backups", "--now")
    alice.revoke_key("stolen")
    names = [backup["name"] for backup in admin_json(cluster, "backups", "--now")["backups"]]
    last, path = max(pieces(cluster, "node2").items())
    planted = [f"{int(last, 16) + 1:032x}"]
    if place == "as a later backup":
        planted = [f"{last[:12]}f{'0' * 11}0002000{position}" for position in (0, 1)]
    for chunk_id in planted:
        shutil.copy(path, path.with_name(path.name.replace(last, chunk_id)))

    listing = admin_json(cluster, "backups")
    assert [backup["name"] for backup in listing["backups"]] == names
    assert (listing["unreadable"], listing["nodes_suspect"]) == (0, ["node2"])
    cluster.wait(lambda: "node2 has files that look like backups" in admin(cluster, "--status"), what="the warning")
    lose_database(cluster)
    assert "node2 has files that look like backups" in admin(cluster, "backups", "--restore", "newest", "--yes")
    assert GrpcUser(cluster, alice.email, alice.user_id, kept_key).names() == []
    with rejected("UNAUTHENTICATED"):
        GrpcUser(cluster, alice.email, alice.user_id, stolen).names()


@pytest.mark.release
def test_backup_list_shows_which_have_all_chunks_even_after_database_loss(make_cluster):
    cluster = make_cluster(nodes=1, **SETTINGS)
    alice = cluster.enroll("alice@example.org")

    def whole():
        return [one["is_whole"] for one in admin_json(cluster, "backups")["backups"] if one["name"] in names]

    file_id = alice.upload("a", os.urandom(1000)).file_id
    names = [back_up(cluster)]
    alice.delete(file_id, permanent=True)
    cluster.wait(lambda: cluster.rows("SELECT 1 FROM chunk WHERE unreferenced_at IS NOT NULL"), what="an unused chunk")
    names.append(back_up(cluster))
    assert whole() == [True, True]
    admin(cluster, "reclaim", "--yes")
    assert whole() == [True, False]
    cluster.run_round("change log")
    lose_database(cluster)
    assert whole() == [True, False]


@pytest.mark.release
def test_undecryptable_payment_log_blocks_reopening_unless_forced(make_cluster):
    cluster = make_cluster(nodes=1, **SETTINGS)
    cluster.enroll("alice@example.org")
    earlier = back_up(cluster)
    before = pieces(cluster, "node1")
    admin(cluster, "voucher", "add", "starter", "--yes")
    cluster.run_round("change log")
    cluster.kill_gateway()
    for chunk_id, path in pieces(cluster, "node1").items():
        if chunk_id not in before:  # each name has its own key, so a renamed piece can't be decrypted
            path.rename(path.with_name(path.name.replace(chunk_id, f"{SEGMENT_PREFIX}f{chunk_id[13:]}")))
    lose_database(cluster)
    admin(cluster, "backups", "--restore", earlier, "--yes")
    cluster.wait(lambda: not admin_json(cluster, "reconcile")["nodes_waiting"], what="the node compared")
    assert "newer recovery kit" in admin(cluster, "reconcile", "--open", "--yes", exit_code=BackupUnreadable.exit_code)
    admin(cluster, "reconcile", "--open", "--force", "--yes")


@pytest.mark.release
def test_customer_removed_after_newest_backup_stays_removed_in_older_restore(make_cluster):
    cluster = make_cluster(nodes=1, **SETTINGS)
    (voucher,) = admin_json(cluster, "voucher", "add", "starter", "--yes")
    older = back_up(cluster)
    bob = cluster.enroll("bob@example.org")
    cluster.payments.RedeemVoucher(pb.RedeemVoucherRequest(session_token=bob.token, code=voucher["code"]))
    cluster.run_round("change log")
    admin(cluster, "backups", "--now")
    admin(cluster, "user", "remove", bob.email, "--permanent", "--yes")
    cluster.run_round("change log")
    lose_database(cluster)
    admin(cluster, "backups", "--restore", older, "--yes")
    reopen(cluster)
    assert cluster.rows("SELECT state FROM payment") == [("completed",)]
    assert not cluster.rows("SELECT email FROM account")


@given(st.lists(st.integers(0, 2**40), max_size=20))
def test_backup_names_always_increase_regardless_of_clock(times_s):
    last = ""
    for time_s in times_s:
        assert (name := make_next_name(last, time_s, "0000")) > last
        assert len(last := name) == 12
