"""Test what sync apps and signed-out devices get from a server that was reverted to a snapshot."""

from __future__ import annotations

from contextlib import closing

import pytest

from backups.test_timelines import SETTINGS, boot_from
from cloudgrpc.gateway.actions.backups.listing_guard import NODES_TIMEOUT_S
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients import s3_client
from support.clients.admin_cli import admin
from support.clients.android import USER_AGENT
from support.clients.app_client import NAMESPACES, SyncAppClient
from support.clients.dav_client import DavClient
from support.clients.grpc_user import CALL_S, rejected
from support.clusters.database_snapshot import DatabaseSnapshot
from support.processes.program import free_port
from support.servers.remote_nodes import start_remote_node

pytestmark = pytest.mark.slow

FAVOURITES = (
    f"<oc:filter-files {NAMESPACES}><d:prop><oc:id/></d:prop>"
    "<oc:filter-rules><oc:favorite>1</oc:favorite></oc:filter-rules></oc:filter-files>"
)


def start_server(make_cluster, **options):
    """Start a server with one disk of its own. Return it, a user and their sync app."""
    cluster = make_cluster(nodes=1, capacity_gb=500, web_port=free_port(), **SETTINGS, **options)
    alice = cluster.enroll("alice@example.org")
    alice.upload("old", b"old")
    app = SyncAppClient(alice)
    cluster.run_round("backups")
    return cluster, alice, app


def take_snapshot(cluster):
    cluster.stop_gateway()
    snapshot = DatabaseSnapshot(cluster)
    cluster.start_gateway()
    return closing(snapshot)


def take_remote_offline(cluster):
    """Mark the node offline directly, because an idle cluster doesn't check heartbeats."""
    cluster.kill("remote")
    with cluster.transaction("rw") as cursor:
        cursor.execute("UPDATE node SET is_online = 0, offline_since_at = last_heartbeat_at WHERE node_id = 'remote'")


def read_fingerprint(app):
    return app.browse("/")["/"]["oc:data-fingerprint"]


def test_sync_apps_get_no_listing_until_remote_node_has_been_checked(make_cluster):
    cluster, alice, app = start_server(make_cluster)
    start_remote_node(cluster, "remote")
    known_fingerprint = read_fingerprint(app)
    take_remote_offline(cluster)
    with take_snapshot(cluster) as snapshot:
        start_remote_node(cluster, "remote")
        assert read_fingerprint(app) == known_fingerprint, "an ordinary restart"
        # The server's own disk doesn't get the newer log, as if it were part of the snapshot.
        cluster.kill("node1")
        alice.mkdir("newer")
        cluster.run_round("change log")
        cluster.kill("remote")
        boot_from(cluster, snapshot)
    cluster.start_node("node1")
    cluster.start_node("node2")

    android = SyncAppClient(alice)
    android.agent = USER_AGENT
    for client in (app, android):
        client("PROPFIND", "/", 503, Depth="1")
        client("PROPFIND", "/newer", 503, Depth="1")
        client("REPORT", "/", 503, FAVOURITES)
    android("HEAD", "/", 200)
    android("MKCOL", "/Camera", 201)
    android.browse("/Camera")
    android("PUT", "/Camera/note", 201, b"note")
    android.browse("/Camera/note")
    assert app.read("/old") == b"old"
    assert "old" in alice.names()
    DavClient(alice).find("/")
    s3 = s3_client.S3Client(alice, "newer")
    for list_items in (s3.api.list_buckets, s3.list_objects_v2):
        with s3_client.rejected(503, "ServiceUnavailable"):
            list_items()

    # This segment is later than the lost one, so only a full comparison finds that.
    cluster.run_round("change log")
    start_remote_node(cluster, "remote")
    assert read_fingerprint(app) != known_fingerprint


@pytest.mark.release
def test_sync_apps_wait_minutes_for_dead_remote_node_and_never_for_dead_own_disk(make_cluster):
    cluster, _, app = start_server(make_cluster, movable=True)
    known_fingerprint = read_fingerprint(app)
    cluster.start_node("node2")
    cluster.kill("node2")
    cluster.stop_gateway()
    with cluster.transaction("rw") as cursor:
        cursor.execute("UPDATE node SET machine = 'before the reboot'")
    cluster.start_gateway()
    assert read_fingerprint(app) == known_fingerprint

    start_remote_node(cluster, "remote")
    take_remote_offline(cluster)
    cluster.stop_gateway()
    cluster.start_gateway()
    app("PROPFIND", "/", 503, Depth="1")
    cluster.advance(NODES_TIMEOUT_S)
    assert read_fingerprint(app) == known_fingerprint


def test_mark_reverted_changes_fingerprint_and_signs_everyone_out(make_cluster):
    cluster, alice, app = start_server(make_cluster)
    known_fingerprint = read_fingerprint(app)
    result = cluster.run("admin", "mark-reverted", "--data-dir", str(cluster.data), "--yes")
    assert result.returncode == 0, result.stderr
    assert cluster.rows("SELECT 1 FROM event WHERE kind = 'cluster.marked_reverted'")
    assert read_fingerprint(app) != known_fingerprint
    with rejected("UNAUTHENTICATED"):
        alice.names()
    app("PUT", "/new", 201, b"new")
    assert int(app.file_id("/new")) > int(app.file_id("/old")) + 1000, "apps know the lost files by their numbers"


def test_snapshot_does_not_revive_signed_out_device(make_cluster):
    cluster, stolen, _ = start_server(make_cluster)
    laptop = cluster.login(stolen.email)
    with take_snapshot(cluster) as snapshot:
        cluster.auth.EndSession(pb.EndSessionRequest(session_token=laptop.token, others=True), timeout=CALL_S)
        cluster.run_round("change log")
        boot_from(cluster, snapshot)
    with rejected("UNAUTHENTICATED"):
        stolen.names()
    assert laptop.names() == ["old"]


def test_snapshot_keeps_sign_up_closed_and_newer_user_disabled(make_cluster):
    cluster, _, _ = start_server(make_cluster)
    with take_snapshot(cluster) as snapshot:
        spammer = cluster.enroll("spammer@example.org")
        admin(cluster, "user", "disable", spammer.email, "--yes")
        admin(cluster, "site", "set", "--join", "closed", "--yes")
        cluster.run_round("change log")
        boot_from(cluster, snapshot)
    cluster.wait(lambda: cluster.rows("SELECT 1 FROM event WHERE kind = 'restore.revoked'"), what="the replay")
    assert cluster.rows("SELECT value FROM site_setting WHERE name = 'join'") == [('"closed"',)]
    assert cluster.rows("SELECT email FROM account WHERE disabled_at IS NOT NULL") == [(spammer.email,)]
