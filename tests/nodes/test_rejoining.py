"""Test that a node can use its key to replace an expired certificate, unless it was revoked or removed."""

from __future__ import annotations

import time
from contextlib import closing

import pytest

from cloudgrpc.common.trust import key_proof
from cloudgrpc.common.trust.certificate_authority import DAY_S, CertificateAuthority
from cloudgrpc.common.trust.credentials import CERTS_FOLDER, Credentials
from cloudgrpc.common.trust.gateway_credentials import LOOPBACK_NAMES, certify
from cloudgrpc.common.trust.identity import GATEWAY_IDENTITY, node_identity
from cloudgrpc.errors import Exit
from cloudgrpc.pb import cloud_storage_pb2 as pb
from cloudgrpc.pb.cloud_storage_pb2_grpc import JoinServiceStub
from support.clients.admin_cli import admin_key
from support.clients.grpc_user import CALL_S, rejected
from support.clusters.settings import UNHURRIED
from support.clusters.tls_cluster import TlsCluster

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    with closing(TlsCluster(tmp_path_factory.mktemp("rejoining"), nodes=0, **UNHURRIED)) as tls_cluster:
        yield tls_cluster.start()


def backdated_authority(cluster, days):
    return CertificateAuthority.open(cluster.certs, clock=lambda: time.time() - days * DAY_S)


def backdate(cluster, node_id, data, days):
    """Make the node's only certificate look as if it was issued `days` days ago. TLS still uses real time."""
    credentials = Credentials(data / CERTS_FOLDER, node_identity(node_id))
    issued = backdated_authority(cluster, days).issue(credentials.create_csr(), credentials.identity)
    if credentials.has_certificate:
        cluster.change(f"DELETE FROM certificate WHERE node_id = '{node_id}'")
    row = (issued.serial, node_id, issued.issuer, issued.issued_at * 10**6, issued.expires_at * 10**6)
    cluster.change(f"INSERT INTO certificate (serial, node_id, authority, issued_at, expires_at) VALUES {row}")
    credentials.accept(issued.certificate, cluster.authority.bundle)
    return credentials


def start_remote_node(cluster, node_id, data):
    code = data.with_suffix(".code")
    code.write_text(cluster.invite(node_id))
    cluster.start_node(node_id, data=data, more_words=["--join", str(code)])


def make_rejoin_request(credentials):
    csr = credentials.create_csr()
    signature = key_proof.sign(credentials.tls.key, csr)
    return pb.RejoinRequest(certificate=credentials.tls.certificate, csr=csr, signature=signature)


def rejoin(cluster, request):
    return JoinServiceStub(cluster.channel).Rejoin(request, timeout=CALL_S)


def test_nodes_rejoin_after_years_off_even_if_gateway_starts_last(tmp_path):
    with closing(TlsCluster(tmp_path / "drive", nodes=1, **UNHURRIED)) as cluster:
        cluster.start()
        start_remote_node(cluster, "aunt", tmp_path / "aunt")
        user = cluster.enroll("mother@example.org")
        photo = user.upload("photo.bin", b"before")
        cluster.kill("node1", "aunt", "gateway")
        backdate(cluster, "node1", cluster.data, days=1000)
        backdate(cluster, "aunt", tmp_path / "aunt", days=60 + 365)
        certify(backdated_authority(cluster, 1000), Credentials(cluster.certs, GATEWAY_IDENTITY), LOOPBACK_NAMES)

        cluster.start_node("node1", ready=False)
        cluster.start_node("aunt", data=tmp_path / "aunt", ready=False)
        cluster.wait(lambda: "couldn't renew the certificate" in cluster.node("aunt").tail(), what="a first attempt")
        cluster.start_gateway()
        cluster.wait_joined("node1")
        cluster.wait_joined("aunt")
        assert user.download(photo.file_id) == b"before"
        assert user.download(user.upload("later.bin", b"after").file_id) == b"after"


@pytest.mark.parametrize("days", [100, -100], ids=["expired", "from a clock that was ahead"])
def test_running_remote_node_replaces_invalid_certificate(server, tmp_path, days):
    node_id = f"running{days}"
    start_remote_node(server, node_id, tmp_path / "box")
    credentials = backdate(server, node_id, tmp_path / "box", days)
    server.wait(lambda: credentials.is_valid(time.time()), what="a valid certificate")
    renewed_at = time.time() * 10**6
    server.wait(lambda: server.heartbeats()[node_id] > renewed_at, what="a heartbeat")
    server.kill(node_id)


def test_remote_node_returning_too_late_exits_with_instructions(server, tmp_path):
    start_remote_node(server, "late", tmp_path / "box")
    server.kill("late")
    backdate(server, "late", tmp_path / "box", days=90 + 401)
    node = server.start_node("late", data=tmp_path / "box", ready=False)
    assert node.wait() == Exit.NOT_NOW
    assert "certs invite" in node.tail()


def test_rejoin_can_be_retried_after_lost_response(server, tmp_path):
    request = make_rejoin_request(backdate(server, "repeating", tmp_path / "box", days=300))
    assert rejoin(server, request).certificate
    server.run_round("join codes")
    assert rejoin(server, request).certificate


def test_node_revoked_after_certificate_expiry_cannot_rejoin(server, tmp_path):
    request = make_rejoin_request(backdate(server, "stolen", tmp_path / "box", days=100))
    server.admin.RevokeNode(pb.RevokeNodeRequest(admin_key=admin_key(server), node_id="stolen"), timeout=CALL_S)
    with rejected("UNAUTHENTICATED", "certificate_revoked"):
        rejoin(server, request)


def test_node_removed_after_certificate_expiry_cannot_rejoin(server, tmp_path):
    start_remote_node(server, "removed", tmp_path / "box")
    server.take_offline("removed")
    credentials = backdate(server, "removed", tmp_path / "box", days=100)
    removal = pb.RemoveNodeRequest(admin_key=admin_key(server), node_id="removed", lost=True)
    server.admin.RemoveNode(removal, timeout=CALL_S)
    with rejected("FAILED_PRECONDITION", "node_removed"):
        rejoin(server, make_rejoin_request(credentials))

    # The node must still be rejected after the revoked certificate's row is deleted.
    server.run_round("join codes")
    node = server.start_node("removed", data=tmp_path / "box", ready=False)
    assert node.wait() == Exit.NOT_NOW
    assert not credentials.is_valid(time.time())


def test_rejoin_rejects_old_key_once_node_has_used_newer_key(server, tmp_path):
    request = make_rejoin_request(backdate(server, "copied", tmp_path / "copy", days=100))
    start_remote_node(server, "copied", tmp_path / "box")
    server.kill("copied")
    with rejected("FAILED_PRECONDITION", "papers_expired"):
        rejoin(server, request)


def test_rejoin_requires_key_of_certificate_from_this_cluster(server, tmp_path):
    real = make_rejoin_request(backdate(server, "real", tmp_path / "box", days=100))
    impostor = Credentials(tmp_path / "stranger", node_identity("real"))
    certify(CertificateAuthority.create(tmp_path / "other", clock=lambda: time.time() - 100 * DAY_S), impostor, [])
    foreign = make_rejoin_request(impostor)
    for request in (
        foreign,
        pb.RejoinRequest(certificate=real.certificate, csr=foreign.csr, signature=foreign.signature),
        pb.RejoinRequest(certificate=real.certificate, csr=foreign.csr, signature=real.signature),
        pb.RejoinRequest(),
    ):
        with rejected("INVALID_ARGUMENT", "invalid_field"):
            rejoin(server, request)
