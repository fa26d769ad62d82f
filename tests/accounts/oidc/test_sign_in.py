"""Test signing in through an OpenID Connect provider at real gateways. The release tests use a certified provider."""

from __future__ import annotations

import re
import time

import grpc
import pytest
from werkzeug import Response

from cloudgrpc.client.terminal.sign_in import PAIRING_TYPO_HINT
from cloudgrpc.pb import cloud_storage_pb2 as pb
from cloudgrpc.pb import cloud_storage_pb2_grpc as stubs
from support.clients.file_transfers import new_user
from support.clients.grpc_user import CALL_S, rejected
from support.clients.shell_user import ShellUser
from support.clusters.settings import IDLE
from support.processes.program import HOST
from support.servers.oidc_providers import CertifiedProvider, FakeProvider
from support.servers.smtp import SelfSignedCertificate, SmtpServer


@pytest.fixture(scope="module", params=[FakeProvider, pytest.param(CertifiedProvider, marks=pytest.mark.release)])
def provider(request, tmp_path_factory):
    with request.param("https://drive.example.org", tmp_path_factory.mktemp("provider")) as running:
        yield running


@pytest.fixture(scope="module")
def drive(make_shared_cluster, provider):
    return make_shared_cluster(nodes=1, capacity_gb=500, movable=True, **IDLE, **provider.settings())


def call(auth, name, **fields):
    return getattr(auth, name)(getattr(pb, f"{name}Request")(**fields), timeout=CALL_S)


@pytest.fixture
def fake(provider):
    if not isinstance(provider, FakeProvider):
        pytest.skip("the certified provider can't be made to misbehave")
    yield provider
    provider.overrides, provider.responses = {}, {}


def visit_provider(auth, provider, subject, user_id="", *, reauthenticate=True):
    """Sign in at the provider, and return the arguments for FinishOidc."""
    begun = call(auth, "BeginOidc", user_id=user_id, reauthenticate=reauthenticate)
    return {"flow_token": begun.flow_token, "query": provider.authorize(begun.url, subject)}


def finish(auth, provider, subject, user_id="", *, reauthenticate=True):
    return call(auth, "FinishOidc", **visit_provider(auth, provider, subject, user_id, reauthenticate=reauthenticate))


def sign_up(cluster, provider, subject):
    result = finish(cluster.auth, provider, subject)
    proof = cluster.verify_email(result.email) if result.next_step == "confirm" else ""
    return call(cluster.auth, "Enroll", oidc_token=result.oidc_token, verification_token=proof, full_name="Aïcha")


def log_in(auth, provider, subject):
    return call(auth, "Login", oidc_token=finish(auth, provider, subject, reauthenticate=False).oidc_token)


def find_email(smtp, subject_pattern):
    return next((mail for mail in smtp.received if re.match(subject_pattern, str(mail.message["Subject"]))), None)


def expect_failure():
    return rejected("FAILED_PRECONDITION", "oidc_failed")


def test_new_user_keeps_account_after_address_change_and_key_rotation(drive, provider):
    subject = provider.add_user()
    result = finish(drive.auth, provider, subject)
    assert (result.next_step, result.email, result.full_name) == ("confirm", f"{subject}@example.org", "Aïcha Ndi")
    assert result.identity == f"Aïcha Ndi ({result.email})"
    request = {"oidc_token": result.oidc_token, "full_name": "Aïcha", "email": "other@example.org"}
    with pytest.raises(grpc.RpcError) as caught:
        call(drive.auth, "Enroll", **request)
    assert result.email in caught.value.details()
    enrolled = call(drive.auth, "Enroll", **request, verification_token=drive.verify_email(result.email))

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
    assert result.next_step == "confirm"
    with expect_failure():
        call(drive.auth, "Login", oidc_token=result.oidc_token, email=owner.email)
    with expect_failure():
        call(drive.auth, "AddOidcLink", session_token=stranger.token, oidc_token=result.oidc_token)
    call(drive.auth, "AddOidcLink", session_token=owner.token, oidc_token=result.oidc_token)
    assert log_in(drive.auth, provider, subject).user_id == owner.user_id
    call(drive.auth, "RemoveOidcLink", session_token=owner.token)
    assert finish(drive.auth, provider, subject).next_step == "confirm"


def test_provider_cookie_alone_never_links(drive, fake):
    owner = new_user(drive)
    subject = fake.add_user(owner.email)
    assert "prompt=login" in call(drive.auth, "BeginOidc", user_id=owner.user_id).url
    for auth_time in (None, int(time.time()) - 3600):
        fake.overrides = {"auth_time": auth_time}
        result = finish(drive.auth, fake, subject, reauthenticate=False)
        assert (result.next_step, result.oidc_token) == ("reauthenticate", "")
    with rejected("FAILED_PRECONDITION", "oidc_not_reauthenticated"):
        finish(drive.auth, fake, subject, owner.user_id, reauthenticate=False)


def test_linked_user_signs_in_while_userinfo_is_down(drive, fake):
    subject = fake.add_user()
    sign_up(drive, fake, subject)
    fake.overrides = {"email": None}
    fake.responses["/userinfo_endpoint"] = Response(status=503)
    token = log_in(drive.auth, fake, subject).session_token
    assert call(drive.auth, "GetOidcLink", session_token=token).link.email == f"{subject}@example.org"
    with rejected("UNAVAILABLE", "oidc_unavailable"):
        finish(drive.auth, fake, fake.add_user())


def test_response_must_name_issuer_if_provider_advertises_it(drive, provider, monkeypatch):
    advertised = {"authorization_response_iss_parameter_supported": True}
    monkeypatch.setattr(provider, "metadata", advertised, raising=False)
    drive.advance(10)
    own = visit_provider(drive.auth, provider, provider.add_user())
    with expect_failure():
        call(drive.auth, "FinishOidc", **own | {"query": own["query"].replace("iss=", "other=")})
    assert call(drive.auth, "FinishOidc", **own).oidc_token


def test_server_without_email_needs_verified_address_and_logs_the_alternative(make_cluster, provider):
    cluster = make_cluster(nodes=1, **IDLE, **provider.settings(), mail_print_codes=False)
    assert sign_up(cluster, provider, provider.add_user()).session_token
    with rejected("FAILED_PRECONDITION", "oidc_email_unverified"):
        finish(cluster.auth, provider, provider.add_user(is_verified=False))
    cluster.wait(lambda: "trust_emails" in cluster.gateway.err.read_text(), what="the advice")


def test_unverified_address_can_be_linked_from_a_session(drive, provider):
    subject = provider.add_user(is_verified=False)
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
    assert sign_up(drive, provider, provider.add_user()).session_token


def test_shell_signs_in_with_pairing_code_and_no_email(make_cluster, provider, tmp_path):
    with SmtpServer(SelfSignedCertificate.make(tmp_path)) as smtp:
        cluster = make_cluster(nodes=1, **IDLE, **provider.settings(), **smtp.variables(), oidc_trust_emails=True)
        subject = provider.add_user(is_verified=False)
        token = sign_up(cluster, provider, subject).session_token
        code = call(cluster.auth, "MakePairingCode", session_token=token).code
        email = f"{subject}@example.org"
        output = ShellUser(cluster, tmp_path).shell("login", email, "--pairing-code", said=f"typo\n{code}\n")
        assert PAIRING_TYPO_HINT in output
        assert email in output
        assert not cluster.rows("SELECT email FROM otp_challenge")

        call(cluster.auth, "SendOTP", email=email)
        mail = cluster.wait(lambda: find_email(smtp, r"\d{6}"), what="a code")
        proof = call(cluster.auth, "VerifyOTP", email=email, otp=mail.code).verification_token
        token = call(cluster.auth, "Login", email=email, verification_token=proof).session_token
        assert call(cluster.auth, "WhoAmI", session_token=token).oidc_review_due
        cluster.run_round("notices")
        notice = cluster.wait(lambda: find_email(smtp, "A sign-in provider"), what="the notification")
        assert f"{email} ({subject})" in notice.part("plain")
        call(cluster.auth, "RemoveOidcLink", session_token=token)
        with rejected("FAILED_PRECONDITION", "pairing_not_offered"):
            call(cluster.auth, "MakePairingCode", session_token=token)


@pytest.mark.release
def test_each_step_can_use_a_different_gateway(make_cluster, postgres_database, provider):
    cluster = make_cluster(nodes=1, database=postgres_database, **IDLE, **provider.settings(), oidc_trust_emails=True)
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
