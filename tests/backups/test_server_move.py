"""Test moving a running cluster to a new gateway, cancelling a move, and changing the cluster's hostname."""

from __future__ import annotations

import itertools
import os
import shutil
import socket
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import grpc
import pytest

from cloudgrpc.common.network import rpc
from cloudgrpc.common.trust.join_record import read_join_record
from cloudgrpc.core.backups.node_backups import MARK_PREFIX, mark_id
from cloudgrpc.errors import Exit
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin, admin_json, warning_codes
from support.clients.grpc_user import GrpcUser, rejected
from support.clusters.settings import LOGGED, UNHURRIED
from support.clusters.tls_cluster import TlsCluster
from support.processes.program import FAULTS, HOST, PATIENCE_S
from support.servers.campay_sandbox import SandboxServer
from support.servers.tcp_proxy import TcpProxy

pytestmark = pytest.mark.slow

SETTINGS = {**UNHURRIED, **LOGGED, "upkeep_inventory_s": 1, "upkeep_round_s": 0.5}
SETTINGS["web_public_url"] = "https://drive.example.org"
NODES = ["node1", "node2"]
LATE_BACKUPS = FAULTS / "late_backup_launcher.py"


class ServerMoveScenario:
    """An old and a new gateway with the same secrets. The nodes connect through a proxy that forwards to `named`."""

    def __init__(self, make_cluster, stack, database=None, **settings):
        self.named = self.old = make_cluster(nodes=0, database=database, **SETTINGS, **settings)
        self.name = stack.enter_context(TcpProxy(0, connect=lambda: socket.create_connection((HOST, self.named.port))))
        for node_id in NODES:
            self.old.start_node(node_id, capacity_gb=500, more_words=["--gateway", self.name.address])
        self.new = make_cluster(nodes=0, start=False, **SETTINGS, **settings)
        shutil.copytree(self.old.data / "secrets", self.new.data / "secrets")

    def switch_to_new(self):
        self.new.start_gateway()
        self.named = self.new

    def wait_for_nodes(self):
        self.new.wait(lambda: self.new.online() == NODES, what="the nodes at the new gateway")

    def reopen_new(self):
        self.wait_for_nodes()
        self.new.wait(lambda: not admin_json(self.new, "reconcile")["nodes_waiting"], what="all nodes compared")
        admin(self.new, "reconcile", "--open", "--force", "--yes")


@pytest.fixture
def stack():
    with ExitStack() as stack:
        yield stack


def user_on(cluster, user, token=None):
    return GrpcUser(cluster, user.email, user.user_id, token or user.token)


def upload_until_rejected(user, prefix, stored):
    for number in itertools.count():
        data = os.urandom(1000)
        try:
            stored[user.upload(f"{prefix}{number}", data).file_id] = data
        except grpc.RpcError as error:
            return rpc.error_of(error, "the gateway").code
    raise AssertionError


def upload_slowly(user, may_finish):
    def messages():
        yield pb.UploadFileRequest(metadata=pb.FileMetadata(session_token=user.token, filename="slow", file_size=1))
        may_finish.wait(PATIENCE_S)
        yield pb.UploadFileRequest(chunk_data=b"!")

    return user.cluster.files.UploadFile(messages(), timeout=2 * PATIENCE_S)


@pytest.mark.release
@pytest.mark.parametrize("engine", ["sqlite", "postgres"])
def test_move_during_uploads_keeps_acknowledged_files_links_keys_and_sessions(make_cluster, stack, request, engine):
    database = request.getfixturevalue("postgres_database") if engine == "postgres" else None
    servers = ServerMoveScenario(make_cluster, stack, database)
    old, new = servers.old, servers.new
    alice, stored, may_end = old.enroll("alice@example.org"), {}, threading.Event()
    key, link = alice.add_key("phone").key, alice.link(alice.mkdir("shared"))
    admin(old, "key", "add", "helper", "--role", "view", "--yes")
    with ThreadPoolExecutor() as pool:
        slow = pool.submit(upload_slowly, alice, may_end)
        old.wait(lambda: old.rows("SELECT 1 FROM upload WHERE state = 'open'"), what="the slow upload")
        busy = [pool.submit(upload_until_rejected, user_on(old, alice, key), prefix, stored) for prefix in "ab"]
        old.wait(lambda: len(stored) > 5, what="some uploads")
        try:
            backup = admin_json(old, "move", "--yes")["backup"]
        finally:
            may_end.set()
        assert all(one.result() == "drive_moving" for one in busy)
        with rejected("UNAVAILABLE", "drive_moving"):
            slow.result()
    with rejected("UNAVAILABLE", "drive_moving"):  # otherwise the revoked key would work again on the new server
        alice.revoke_key("phone")
    assert all(old.login(alice.email).download(file_id) == stored[file_id] for file_id in list(stored)[:2])
    old.kill_gateway()
    old.start_gateway()
    assert admin_json(old, "move", "--yes")["backup"] == backup

    servers.switch_to_new()
    servers.wait_for_nodes()
    admin(new, "move", "--from", backup, "--yes")
    servers.reopen_new()
    phone = user_on(new, alice, key)
    assert {file_id: phone.download(file_id) for file_id in stored} == stored
    assert [one.link_id for one in user_on(new, alice).links()] == [link.link_id]
    assert new.rows("SELECT name FROM admin_key WHERE revoked_at IS NULL") == [("helper",)]
    assert new.rows("SELECT fingerprint FROM cluster") == old.rows("SELECT fingerprint FROM cluster")
    assert phone.download(phone.upload("later", b"later").file_id) == b"later"
    old.wait(lambda: warning_codes(old) == {"replaced"}, what="the old gateway to know")
    assert "has taken over" in admin(old, "move", "--cancel", "--yes", exit_code=Exit.NOT_NOW)


@pytest.mark.release
@pytest.mark.parametrize("late_server", ["old", "new"])
def test_late_backup_run_does_not_supersede_final_backup_of_move(make_cluster, stack, late_server):
    servers = ServerMoveScenario(make_cluster, stack)
    old, new = servers.old, servers.new
    alice = old.enroll("alice@example.org")
    file_id = alice.upload("kept", b"kept").file_id
    backup = admin_json(old, "move", "--yes")["backup"]

    def run_late_round(cluster):
        cluster.kill_gateway()
        cluster.start_gateway(LATE_BACKUPS)
        # The database still lists the nodes as online, so only a new heartbeat shows that they have reconnected.
        before = cluster.heartbeats()
        cluster.wait(lambda: all(at > before[node] for node, at in cluster.heartbeats().items()), what="the nodes")
        cluster.run_round("backups", "backup copies")

    if late_server == "old":
        run_late_round(old)
    servers.switch_to_new()
    servers.wait_for_nodes()
    if late_server == "new":
        run_late_round(new)

    admin(new, "move", "--from", backup, "--yes")
    servers.reopen_new()
    assert user_on(new, alice).download(file_id) == b"kept"


def test_payment_completed_during_move_is_credited_only_by_new_server(make_cluster, stack):
    campay = stack.enter_context(SandboxServer())
    settings = {**campay.variables(), "alerts_emails": '["alice@example.org"]'}  # only she may use the sandbox
    servers = ServerMoveScenario(make_cluster, stack, payments_look_s=600, **settings)
    old, new = servers.old, servers.new
    alice = old.enroll("alice@example.org")
    free_bytes, payment_id = alice.quota(), alice.buy("237670000001").payment_id
    old.kill_gateway()
    old.change("UPDATE cluster SET is_stopped = TRUE")  # as if killed in the middle of `move`
    old.start_gateway()
    with rejected("UNAVAILABLE", "drive_moving"):
        alice.buy("237670000001")
    old.wait(lambda: old.online() == NODES, what="the nodes")
    backup = admin_json(old, "move", "--yes")["backup"]
    alice.payment(payment_id)
    assert alice.quota() == free_bytes

    servers.switch_to_new()
    servers.wait_for_nodes()
    admin(new, "move", "--from", backup, "--yes")
    servers.reopen_new()
    new.wait(lambda: user_on(new, alice).quota() > free_bytes, what="the storage")
    assert new.rows("SELECT COUNT(*) FROM storage_grant") == [(1,)]


@pytest.mark.release
def test_cancelled_move_allows_writes_again_and_blocks_takeover(make_cluster, stack):
    servers = ServerMoveScenario(make_cluster, stack)
    old, new = servers.old, servers.new
    alice = old.enroll("alice@example.org")
    backup = admin_json(old, "move", "--yes")["backup"]
    assert admin_json(old, "--status")["state"] == "moving"
    assert "move was cancelled" in admin(old, "move", "--cancel", "--yes")
    alice.upload("later", b"later")

    servers.switch_to_new()
    servers.name.cut()
    servers.wait_for_nodes()
    assert "isn't the final backup" in admin(new, "move", "--from", backup, "--yes", exit_code=Exit.NOT_NOW)
    admin(new, "backups", "--restore", backup, "--yes")
    with rejected("UNAUTHENTICATED"):  # the user may have signed out since the backup
        user_on(new, alice).names()


@pytest.mark.release
def test_gateway_replaced_by_recovery_finds_out_from_nodes_and_stops(make_cluster, stack):
    servers = ServerMoveScenario(make_cluster, stack)
    old, new = servers.old, servers.new
    alice = old.enroll("alice@example.org")
    file_id = alice.upload("kept", b"kept").file_id
    earlier = admin_json(old, "backups", "--now")["backups"][0]["name"]
    alice.upload("later", b"later")

    servers.switch_to_new()
    servers.name.cut()
    servers.wait_for_nodes()
    admin(new, "backups", "--restore", earlier, "--yes")
    new.wait(lambda: admin_json(new, "reconcile")["later_chunks"], what="the later file to be noticed")
    assert "replaced" not in warning_codes(old)
    servers.reopen_new()
    old.wait(lambda: warning_codes(old) == {"replaced"}, what="the old gateway to know")
    with rejected("UNAVAILABLE", "drive_moving"):
        alice.delete(file_id, permanent=True)
    rejection = admin(old, "user", "add", "bob@example.org", "Bob", "--yes", exit_code=Exit.UNAVAILABLE)
    assert "another server has taken over" in rejection

    # A mark is a signed file on a node that names a server generation; a server stops if it finds a later one. Forge
    # marks of a later generation on node2 by copying the real mark. Wait for that first: the old gateway may have read
    # it from node1 before node2 received it.
    ((mark, path),) = old.wait(
        lambda: [one for one in old.chunk_files_and_pieces("node2").items() if one[0].startswith(MARK_PREFIX)],
        what="the mark on node2",
    )
    ((cluster_id,),) = new.rows("SELECT cluster_id FROM cluster")
    for forged in (f"{MARK_PREFIX}e{mark[13:]}", mark_id(0xE000_0000, cluster_id, b"a guess")):
        shutil.copy(path, path.with_name(path.name.replace(mark, forged)))
    assert "No move is in progress" in admin(new, "move", "--cancel", "--yes")  # makes the gateway check the nodes
    assert new.login(alice.email).download(file_id) == b"kept"
    assert admin_json(new, "--status")["mode"] == "open"

    assert "accepting changes again" in admin(old, "move", "--cancel", "--force", "--yes")
    new.wait(lambda: warning_codes(new) == {"replaced"}, what="the new gateway to give way")


def test_node_adopts_new_hostname_only_once_reachable_and_remembers_it(tmp_path):
    cluster = TlsCluster(tmp_path, nodes=1, **SETTINGS)
    try:
        cluster.start()

        def rename(host):
            cluster.kill_gateway()
            cluster.start_gateway(web_public_url=f"https://{host}", web_former_hosts=f'["{HOST}"]')

        rename("127.0.0.9")  # the gateway doesn't listen on this address
        cluster.wait(lambda: "couldn't switch to" in cluster.node("node1").err.read_text(), what="the node's attempt")
        assert "former_name" in warning_codes(cluster)
        assert read_join_record(cluster.certs).cluster_host == HOST

        rename("localhost")
        cluster.wait(lambda: read_join_record(cluster.certs).cluster_host == "localhost", what="the new name")
        cluster.wait(lambda: "former_name" not in warning_codes(cluster), what="the end of the warning")
        cluster.kill("node1")
        assert "joining the gateway at localhost" in cluster.start_node("node1").output
    finally:
        cluster.close()
