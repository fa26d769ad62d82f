"""Test signing in through an OpenID Connect provider at real gateways. The release tests use a certified provider."""

from __future__ import annotations

import grpc
import pytest

from cloudgrpc.pb import cloud_storage_pb2 as pb
from cloudgrpc.pb import cloud_storage_pb2_grpc as stubs
from cloudgrpc.terminal.sign_in import PAIRING_TYPO_HINT
from support.clients.file_transfers import new_user
from support.clients.grpc_user import CALL_S, rejected
from support.clients.shell_user import ShellUser
from support.program import HOST
from support.servers.oidc_providers import CertifiedProvider, FakeProvider
from support.servers.smtp import SelfSignedCertificate, SmtpServer
from support.settings import IDLE


@pytest.fixture(scope="module", params=[FakeProvider, pytest.param(CertifiedProvider, marks=pytest.mark.release)])
def provider(request, tmp_path_factory):
    with request.param("https://drive.example.org", tmp_path_factory.mktemp("provider")) as running:
        yield running


@pytest.fixture(scope="module")
def drive(make_shared_cluster, provider):
    return make_shared_cluster(nodes=1, capacity_gb=500, movable=True, **IDLE, **provider.settings())


def call(auth, name, **fields):
    return getattr(auth, name)(getattr(pb, f"{name}Request")(**fields), timeout=CALL_S)


def visit_provider(auth, provider, subject, user_id=""):
    """Sign in at the provider, and return the arguments for FinishOidc."""
    begun = call(auth, "BeginOidc", user_id=user_id)
    return {"flow_token": begun.flow_token, "query": provider.authorize(begun.url, subject)}


def finish(auth, provider, subject, user_id=""):
    return call(auth, "FinishOidc", **visit_provider(auth, provider, subject, user_id))


def sign_up(auth, provider, subject):
    return call(auth, "Enroll", oidc_token=finish(auth, provider, subject).oidc_token, full_name="Aïcha")


def log_in(auth, provider, subject):
    return call(auth, "Login", oidc_token=finish(auth, provider, subject).oidc_token)


def expect_failure():
    return rejected("FAILED_PRECONDITION", "oidc_failed")


def test_new_user_keeps_account_after_address_change_and_key_rotation(drive, provider):
    subject = provider.add_user()
    result = finish(drive.auth, provider, subject)
    assert (result.next_step, result.email, result.full_name) == ("enroll", f"{subject}@example.org", "Aïcha Ndi")
    enrolled = call(drive.auth, "Enroll", oidc_token=result.oidc_token, full_name="Aïcha", email="other@example.org")

    neighbour = new_user(drive)
    provider.users[subject]["email"] = neighbour.email
    provider.rotate_key()
    token = log_in(drive.auth, provider, subject).session_token
    owner = call(drive.auth, "WhoAmI", session_token=token)
    assert (owner.user_id, owner.email) == (enrolled.user_id, result.email)
    assert call(drive.auth, "GetOidcLink", session_token=token).link.email == neighbour.email
    with pytest.raises(grpc.RpcError) as caught:
        drive.admin.GetSystemStatus(pb.SystemStatusRequest(admin_key=token), timeout=CALL_S)
    assert caught.value.code() in {grpc.StatusCode.UNAUTHENTICATED, grpc.StatusCode.PERMISSION_DENIED}


def test_existing_account_is_linked_only_by_its_own_session(drive, provider):
    owner, stranger = new_user(drive), new_user(drive)
    subject = provider.add_user(owner.email)
    result = finish(drive.auth, provider, subject)
    assert result.next_step == "link"
    with expect_failure():
        call(drive.auth, "Login", oidc_token=result.oidc_token, email=owner.email)
    with expect_failure():
        call(drive.auth, "AddOidcLink", session_token=stranger.token, oidc_token=result.oidc_token)
    call(drive.auth, "AddOidcLink", session_token=owner.token, oidc_token=result.oidc_token)
    assert log_in(drive.auth, provider, subject).user_id == owner.user_id
    call(drive.auth, "RemoveOidcLink", session_token=owner.token)
    assert finish(drive.auth, provider, subject).next_step == "link"


def test_unverified_address_cannot_sign_up_but_can_be_linked_from_a_session(drive, provider):
    subject = provider.add_user(is_verified=False)
    with rejected("FAILED_PRECONDITION", "oidc_email_unverified"):
        finish(drive.auth, provider, subject)
    owner = new_user(drive)
    token = finish(drive.auth, provider, subject, owner.user_id).oidc_token
    call(drive.auth, "AddOidcLink", session_token=owner.token, oidc_token=token)
    assert log_in(drive.auth, provider, subject).user_id == owner.user_id


def test_response_works_once_and_only_in_the_browser_that_asked(drive, provider):
    subject = provider.add_user()
    own, other = (visit_provider(drive.auth, provider, subject) for _ in range(2))
    other_code, _, _ = other["query"].partition("&")
    _, _, own_state = own["query"].partition("&")
    for changes in (
        {"flow_token": ""},
        {"flow_token": other["flow_token"]},
        {"query": f"{other_code}&{own_state}"},
        {"query": f"{own['query']}&iss=https://other.example.org"},
        {"query": f"{own['query']}&state=%ff"},
    ):
        with expect_failure():
            call(drive.auth, "FinishOidc", **own | changes)
    assert call(drive.auth, "FinishOidc", **own).oidc_token
    with expect_failure():
        call(drive.auth, "FinishOidc", **own)
    with expect_failure():
        call(drive.auth, "Enroll", oidc_token=own["flow_token"], full_name="Aïcha")


def test_flow_and_ticket_expire(drive, provider):
    subject = provider.add_user()
    ticket = finish(drive.auth, provider, subject).oidc_token
    flow = visit_provider(drive.auth, provider, subject)
    drive.advance(16 * 60)
    with expect_failure():
        call(drive.auth, "Enroll", oidc_token=ticket, full_name="Aïcha")
    drive.advance(15 * 60)
    with expect_failure():
        call(drive.auth, "FinishOidc", **flow)


def test_emailed_codes_work_while_provider_is_down(drive, provider):
    provider.stop()
    try:
        drive.advance(10)
        with rejected("UNAVAILABLE", "oidc_unavailable"):
            call(drive.auth, "BeginOidc")
        assert drive.login(new_user(drive).email).token
    finally:
        provider.start()
    assert sign_up(drive.auth, provider, provider.add_user()).session_token


def test_shell_signs_in_with_pairing_code_and_no_email(make_cluster, provider, tmp_path):
    with SmtpServer(SelfSignedCertificate.make(tmp_path)) as smtp:
        cluster = make_cluster(nodes=1, **IDLE, **provider.settings(), **smtp.variables())
        subject = provider.add_user()
        token = sign_up(cluster.auth, provider, subject).session_token
        code = call(cluster.auth, "MakePairingCode", session_token=token).code
        email = f"{subject}@example.org"
        output = ShellUser(cluster, tmp_path).shell("login", email, "--pairing-code", said=f"typo\n{code}\n")
        assert PAIRING_TYPO_HINT in output
        assert email in output
        assert not cluster.rows("SELECT email FROM otp_challenge")
        call(cluster.auth, "RemoveOidcLink", session_token=token)
        with rejected("FAILED_PRECONDITION", "pairing_not_offered"):
            call(cluster.auth, "MakePairingCode", session_token=token)


def test_each_step_can_use_a_different_gateway(make_cluster, postgres_database, provider):
    cluster = make_cluster(nodes=1, database=postgres_database, **IDLE, **provider.settings())
    second_gateway = cluster.start_second_gateway()
    port = second_gateway.words[second_gateway.words.index("--port") + 1]
    with grpc.insecure_channel(f"{HOST}:{port}") as channel:
        second = stubs.AuthServiceStub(channel)
        subject = provider.add_user()
        ticket = call(second, "FinishOidc", **visit_provider(cluster.auth, provider, subject)).oidc_token
        call(cluster.auth, "Enroll", oidc_token=ticket, full_name="Aïcha")
        with expect_failure():
            call(second, "Login", oidc_token=ticket)
        assert log_in(second, provider, subject).session_token
