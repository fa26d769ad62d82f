"""Test the sign-in link that is emailed along with a sign-in code."""

from __future__ import annotations

import html
import itertools
import re

import pytest

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.grpc_user import CALL_S, refused
from support.program import free_port
from support.servers.smtp import Certificate, MailServer
from support.settings import CALM

PAGE = "https://drive.example.org"
_numbers = itertools.count(1)


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    with MailServer(Certificate.make(tmp_path_factory.mktemp("mail"))) as server:
        yield server


@pytest.fixture(scope="module")
def drive(make_shared_cluster, server):
    return make_shared_cluster(nodes=1, web_port=free_port(), web_public_url=PAGE, **CALM, **server.variables())


@pytest.fixture
def email():
    return f"reader{next(_numbers)}@example.org"


@pytest.fixture
def ask(drive, server, email):
    def ask(link_path="/", **more):
        drive.auth.SendOTP(pb.SendOTPRequest(email=email, link_path=link_path, **more), timeout=CALL_S)
        return server.received[-1]

    return ask


def token_in(mail):
    return mail.link.rpartition(".")[2]


def verify(drive, email, **secret):
    return drive.auth.VerifyOTP(pb.VerifyOTPRequest(email=email, **secret), timeout=CALL_S)


def link_is_refused():
    return refused("FAILED_PRECONDITION", "sign_in_link_wrong")


@pytest.mark.parametrize("path", ["/connect/call-this-number", "https://call-this-number.example.org"])
def test_a_link_has_its_secret_in_the_fragment_and_holds_no_path_of_the_caller(drive, ask, email, path):
    mail = ask(path)
    assert re.fullmatch(rf"{PAGE}/signin#\.[0-9a-f]{{32}}", mail.link)
    assert f'href="{html.escape(mail.link)}"' in mail.part("html")
    assert "call-this-number" not in mail.part("plain") + mail.part("html")
    assert token_in(mail) not in str(drive.rows("SELECT * FROM otp_challenge"))
    assert verify(drive, email, link_token=token_in(mail)).verification_token
    assert token_in(mail) not in str(drive.rows("SELECT * FROM event")) + drive.gateway.out.read_text()


def test_a_mail_works_once_by_its_link_or_its_code(drive, ask, email):
    first = ask()
    verify(drive, email, link_token=token_in(first))
    with refused("FAILED_PRECONDITION", "code_spent"):
        verify(drive, email, otp=first.code)
    second = ask()
    with link_is_refused():
        verify(drive, email, link_token=token_in(first))
    verify(drive, email, otp=second.code)
    with link_is_refused():
        verify(drive, email, link_token=token_in(second))


def test_a_link_needs_its_address_and_outlasts_further_mails_and_wrong_codes(drive, ask, email):
    mail = ask()
    ask()
    with link_is_refused():
        verify(drive, f"other-{email}", link_token=token_in(mail))
    for _ in range(5):
        with refused("INVALID_ARGUMENT", "code_wrong"):
            verify(drive, email, otp=f"{(int(mail.code) + 1) % 1_000_000:06}")
    assert verify(drive, email, link_token=token_in(mail)).verification_token


def test_a_link_for_a_known_device_works_in_another_browser(drive, ask, email):
    device = verify(drive, email, otp=ask().code).device_token
    assert verify(drive, email, link_token=token_in(ask(device_token=device))).verification_token


def test_only_a_page_that_asks_for_a_link_gets_one(ask):
    assert PAGE not in ask("").part("plain")
    assert len(ask("/" + "x" * 5000).link) < 100


def test_an_account_that_gets_mail_gets_no_pairing_code(drive, ask, email):
    proof = verify(drive, email, otp=ask().code).verification_token
    session = drive.auth.Enroll(
        pb.EnrollRequest(email=email, full_name="Awa", verification_token=proof), timeout=CALL_S
    )
    with refused("FAILED_PRECONDITION", "pairing_not_offered"):
        drive.auth.MakePairingCode(pb.MakePairingCodeRequest(session_token=session.session_token), timeout=CALL_S)
