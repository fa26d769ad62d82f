"""Test the sign-in link that is emailed along with a sign-in code."""

from __future__ import annotations

import html
import itertools
import re

import pytest

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.grpc_user import CALL_S, rejected
from support.clusters.settings import IDLE
from support.processes.program import free_port
from support.servers.smtp import SelfSignedCertificate, SmtpServer

PAGE = "https://drive.example.org"
_numbers = itertools.count(1)


@pytest.fixture(scope="module")
def mail_server(tmp_path_factory):
    with SmtpServer(SelfSignedCertificate.make(tmp_path_factory.mktemp("mail"))) as server:
        yield server


@pytest.fixture(scope="module")
def drive(make_shared_cluster, mail_server):
    return make_shared_cluster(nodes=1, web_port=free_port(), web_public_url=PAGE, **IDLE, **mail_server.variables())


@pytest.fixture
def email():
    return f"reader{next(_numbers)}@example.org"


@pytest.fixture
def request_code(drive, mail_server, email):
    def ask(link_path="/", **more):
        drive.auth.SendOTP(pb.SendOTPRequest(email=email, link_path=link_path, **more), timeout=CALL_S)
        return mail_server.received[-1]

    return ask


def link_token_from(mail):
    return mail.link.rpartition(".")[2]


def verify(cluster, email, **secret):
    return cluster.auth.VerifyOTP(pb.VerifyOTPRequest(email=email, **secret), timeout=CALL_S)


def expect_link_rejected():
    return rejected("FAILED_PRECONDITION", "sign_in_link_wrong")


@pytest.mark.parametrize("path", ["/connect/call-this-number", "https://call-this-number.example.org"])
def test_link_has_secret_in_fragment_and_omits_caller_supplied_path(drive, request_code, email, path):
    mail = request_code(path)
    assert re.fullmatch(rf"{PAGE}/signin#\.[0-9a-f]{{32}}", mail.link)
    assert f'href="{html.escape(mail.link)}"' in mail.part("html")
    assert "call-this-number" not in mail.part("plain") + mail.part("html")
    assert link_token_from(mail) not in str(drive.rows("SELECT * FROM otp_challenge"))
    assert verify(drive, email, link_token=link_token_from(mail)).verification_token
    assert link_token_from(mail) not in str(drive.rows("SELECT * FROM event")) + drive.gateway.out.read_text()


def test_sign_in_email_is_single_use_by_link_or_code(drive, request_code, email):
    first = request_code()
    verify(drive, email, link_token=link_token_from(first))
    with rejected("FAILED_PRECONDITION", "code_spent"):
        verify(drive, email, otp=first.code)
    second = request_code()
    with expect_link_rejected():
        verify(drive, email, link_token=link_token_from(first))
    verify(drive, email, otp=second.code)
    with expect_link_rejected():
        verify(drive, email, link_token=link_token_from(second))


def test_link_requires_matching_email_and_survives_resends_and_wrong_codes(drive, request_code, email):
    mail = request_code()
    request_code()
    with expect_link_rejected():
        verify(drive, f"other-{email}", link_token=link_token_from(mail))
    for _ in range(5):
        with rejected("INVALID_ARGUMENT", "code_wrong"):
            verify(drive, email, otp=f"{(int(mail.code) + 1) % 1_000_000:06}")
    assert verify(drive, email, link_token=link_token_from(mail)).verification_token


def test_link_requested_from_known_device_works_in_another_browser(drive, request_code, email):
    device = verify(drive, email, otp=request_code().code).device_token
    assert verify(drive, email, link_token=link_token_from(request_code(device_token=device))).verification_token


def test_link_is_included_only_when_requested(request_code):
    assert PAGE not in request_code("").part("plain")
    assert len(request_code("/" + "x" * 5000).link) < 100


def test_pairing_code_is_not_offered_to_account_that_receives_email(drive, request_code, email):
    proof = verify(drive, email, otp=request_code().code).verification_token
    session = drive.auth.Enroll(
        pb.EnrollRequest(email=email, full_name="Awa", verification_token=proof), timeout=CALL_S
    )
    with rejected("FAILED_PRECONDITION", "pairing_not_offered"):
        drive.auth.MakePairingCode(pb.MakePairingCodeRequest(session_token=session.session_token), timeout=CALL_S)
