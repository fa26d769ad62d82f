"""Test that a node can use its key to replace an expired certificate, unless it was revoked or removed."""

from __future__ import annotations

import time
from contextlib import closing

import pytest

from cloudgrpc.errors import Exit
from cloudgrpc.pb import cloud_storage_pb2 as pb
from cloudgrpc.pb.cloud_storage_pb2_grpc import JoinServiceStub
from cloudgrpc.trust import key_proof
from cloudgrpc.trust.authority import DAY_S, Authority
from cloudgrpc.trust.credentials import FOLDER, Credentials
from cloudgrpc.trust.gateway_credentials import HERE, certify
from cloudgrpc.trust.identity import THE_GATEWAY, node_identity
from support.clients.admin_cli import admin_key
from support.clients.grpc_user import CALL_S, refused
from support.settings import UNHURRIED
from support.tls_cluster import TlsCluster

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def drive(tmp_path_factory):
    with closing(TlsCluster(tmp_path_factory.mktemp("rejoining"), nodes=0, **UNHURRIED)) as cluster:
        yield cluster.start()


def authority_before(drive, days):
    return Authority.open(drive.certs, clock=lambda: time.time() - days * DAY_S)


def backdate(drive, node_id, data, days):
    """Make the node's only certificate look as if it was issued `days` days ago. TLS still uses real time."""
    credentials = Credentials(data / FOLDER, node_identity(node_id))
    issued = authority_before(drive, days).issue(credentials.request(), credentials.identity)
    if credentials.is_certified:
        drive.change(f"DELETE FROM certificate WHERE node_id = '{node_id}'")
    row = (issued.serial, node_id, issued.issuer, issued.issued_at * 10**6, issued.expires_at * 10**6)
    drive.change(f"INSERT INTO certificate (serial, node_id, authority, issued_at, expires_at) VALUES {row}")
    credentials.accept(issued.certificate, drive.authority.bundle)
    return credentials


def start_box(drive, node_id, data):
    code = data.with_suffix(".code")
    code.write_text(drive.invite(node_id))
    drive.start_node(node_id, data=data, more_words=["--join", str(code)])


def proof_of(credentials):
    csr = credentials.request()
    signature = key_proof.sign(credentials.tls.key, csr)
    return pb.RejoinRequest(certificate=credentials.tls.certificate, csr=csr, signature=signature)


def rejoin(drive, request):
    return JoinServiceStub(drive.channel).Rejoin(request, timeout=CALL_S)


def test_a_drive_and_its_box_work_again_after_years_off_although_the_gateway_starts_last(tmp_path):
    with closing(TlsCluster(tmp_path / "drive", nodes=1, **UNHURRIED)) as drive:
        drive.start()
        start_box(drive, "aunt", tmp_path / "aunt")
        user = drive.enroll("mother@example.org")
        photo = user.upload("photo.bin", b"before")
        drive.kill("node1", "aunt", "gateway")
        backdate(drive, "node1", drive.data, days=1000)
        backdate(drive, "aunt", tmp_path / "aunt", days=60 + 365)
        certify(authority_before(drive, 1000), Credentials(drive.certs, THE_GATEWAY), HERE)

        drive.start_node("node1", ready=False)
        drive.start_node("aunt", data=tmp_path / "aunt", ready=False)
        drive.wait(lambda: "couldn't renew the certificate" in drive.node("aunt").tail(), what="a first attempt")
        drive.start_gateway()
        drive.wait_joined("node1")
        drive.wait_joined("aunt")
        assert user.download(photo.file_id) == b"before"
        assert user.download(user.upload("later.bin", b"after").file_id) == b"after"


@pytest.mark.parametrize("days", [100, -100], ids=["expired", "from a clock that was ahead"])
def test_a_running_box_replaces_its_invalid_certificate(drive, tmp_path, days):
    node_id = f"running{days}"
    start_box(drive, node_id, tmp_path / "box")
    credentials = backdate(drive, node_id, tmp_path / "box", days)
    drive.wait(lambda: credentials.is_valid(time.time()), what="a valid certificate")
    renewed_at = time.time() * 10**6
    drive.wait(lambda: drive.heartbeats()[node_id] > renewed_at, what="a heartbeat")
    drive.kill(node_id)


def test_a_box_that_returns_too_late_stops_and_says_what_to_do(drive, tmp_path):
    start_box(drive, "late", tmp_path / "box")
    drive.kill("late")
    backdate(drive, "late", tmp_path / "box", days=90 + 401)
    box = drive.start_node("late", data=tmp_path / "box", ready=False)
    assert box.wait() == Exit.NOT_NOW
    assert "certs invite" in box.tail()


def test_a_box_whose_answer_was_lost_can_ask_again(drive, tmp_path):
    request = proof_of(backdate(drive, "repeating", tmp_path / "box", days=300))
    assert rejoin(drive, request).certificate
    drive.run_round("join codes")
    assert rejoin(drive, request).certificate


def test_a_box_that_is_revoked_after_its_expiry_stays_out(drive, tmp_path):
    request = proof_of(backdate(drive, "stolen", tmp_path / "box", days=100))
    drive.admin.RevokeNode(pb.RevokeNodeRequest(admin_key=admin_key(drive), node_id="stolen"), timeout=CALL_S)
    with refused("UNAUTHENTICATED", "certificate_revoked"):
        rejoin(drive, request)


def test_a_box_that_is_removed_after_its_expiry_stays_out(drive, tmp_path):
    start_box(drive, "removed", tmp_path / "box")
    drive.silence("removed")
    credentials = backdate(drive, "removed", tmp_path / "box", days=100)
    removal = pb.RemoveNodeRequest(admin_key=admin_key(drive), node_id="removed", lost=True)
    drive.admin.RemoveNode(removal, timeout=CALL_S)
    with refused("FAILED_PRECONDITION", "node_removed"):
        rejoin(drive, proof_of(credentials))

    # The node must still be rejected after the revoked certificate's row is deleted.
    drive.run_round("join codes")
    box = drive.start_node("removed", data=tmp_path / "box", ready=False)
    assert box.wait() == Exit.NOT_NOW
    assert not credentials.is_valid(time.time())


def test_an_old_key_is_refused_once_its_node_has_worked_with_a_newer_one(drive, tmp_path):
    request = proof_of(backdate(drive, "copied", tmp_path / "copy", days=100))
    start_box(drive, "copied", tmp_path / "box")
    drive.kill("copied")
    with refused("FAILED_PRECONDITION", "papers_expired"):
        rejoin(drive, request)


def test_a_proof_needs_the_key_of_a_certificate_from_this_drive(drive, tmp_path):
    real = proof_of(backdate(drive, "real", tmp_path / "box", days=100))
    stranger = Credentials(tmp_path / "stranger", node_identity("real"))
    certify(Authority.create(tmp_path / "other", clock=lambda: time.time() - 100 * DAY_S), stranger, [])
    foreign = proof_of(stranger)
    for request in (
        foreign,
        pb.RejoinRequest(certificate=real.certificate, csr=foreign.csr, signature=foreign.signature),
        pb.RejoinRequest(certificate=real.certificate, csr=foreign.csr, signature=real.signature),
        pb.RejoinRequest(),
    ):
        with refused("INVALID_ARGUMENT", "invalid_field"):
            rejoin(drive, request)
