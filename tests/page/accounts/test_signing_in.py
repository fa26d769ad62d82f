"""Test signing in with a code or an emailed link, on a phone that reloads the page."""

from __future__ import annotations

import itertools

import pytest
from playwright.sync_api import expect

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.grpc_user import CALL_S
from support.clusters.settings import IDLE
from support.processes.program import free_port
from support.servers.smtp import SelfSignedCertificate, SmtpServer

pytestmark = pytest.mark.slow

OPEN_FILES = "Open my files"
_numbers = itertools.count(1)


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    with SmtpServer(SelfSignedCertificate.make(tmp_path_factory.mktemp("mail"))) as server:
        yield server


@pytest.fixture(scope="module")
def site(make_shared_cluster, server):
    return make_shared_cluster(nodes=1, capacity_gb=100, web_port=free_port(), **IDLE, **server.variables())


@pytest.fixture
def email():
    return f"reader{next(_numbers)}@example.org"


@pytest.fixture
def create_account(site, server):
    """A function that creates an account and returns its session token."""

    def enrol(email):
        site.auth.SendOTP(pb.SendOTPRequest(email=email), timeout=CALL_S)
        proof = site.auth.VerifyOTP(pb.VerifyOTPRequest(email=email, otp=last_code_email(server).code), timeout=CALL_S)
        request = pb.EnrollRequest(email=email, full_name="Aïcha", verification_token=proof.verification_token)
        return site.auth.Enroll(request, timeout=CALL_S).session_token

    return enrol


def last_code_email(server):
    """Return the latest email that contains a code. Other emails can arrive at any time."""
    return [mail for mail in server.received if "code" in mail.message["Subject"]][-1]


def request_code(tab, server, email):
    tab.field("Email address").fill(email)
    tab.press("Send me a code")
    tab.sees("Enter your code")
    return last_code_email(server)


def type_code(tab, code):
    tab.page.locator("#code").fill(code)
    tab.keys("Enter")


def signed_in(visit, site, server, email, path):
    tab = visit(site, path, "phone")
    type_code(tab, request_code(tab, server, email).code)
    tab.page.get_by_role("navigation", name="Main menu").wait_for()
    return tab


def test_sign_in_step_and_target_page_survive_discarded_tab(visit, site, server, email):
    tab = visit(site, "/trash?a=1#secret", "phone", "fr")
    first = request_code(tab, server, email)
    tab.page.reload()
    tab.sees("We sent a 6-digit code to {mail}.", mail=email)
    tab.press("Change")
    expect(tab.field("Email address")).to_have_value(email)
    request_code(tab, server, email)
    tab.page.close()
    tab.page = tab.context.new_page()
    tab.page.goto("/")
    type_code(tab, first.code)
    tab.field("Your name").wait_for()
    tab.page.reload()
    tab.field("Your name").fill("Aïcha")
    tab.press(OPEN_FILES)
    tab.sees("Your trash is empty")
    assert tab.page.url == f"{tab.address}/trash?a=1#secret"
    assert email not in tab.page.evaluate("JSON.stringify(localStorage)")


def test_sign_in_link_survives_scanner_and_works_once_in_another_browser(visit, site, server, email):
    link = request_code(visit(site, "/trash#secret"), server, email).link
    scanner = visit(site, link)
    scanner.press(OPEN_FILES)
    scanner.field("Your email address").fill("scanner@example.org")
    scanner.press(OPEN_FILES)
    scanner.sees("wasn't sent to scanner@example.org")

    other, sent = visit(site, "about:blank", "phone", "fr"), []
    other.page.on("request", lambda request: sent.append(f"{request.url} {request.headers}"))
    other.page.goto(link)
    other.field("Your email address").fill("typo@example.org")
    other.press(OPEN_FILES)
    expect(other.page.locator("#mail-error")).to_contain_text("pas été envoyé à typo@example.org")
    other.field("Your email address").fill(email.upper())
    other.assert_accessible()
    other.press(OPEN_FILES)
    other.field("Your name").fill("Aïcha")
    other.press(OPEN_FILES)
    other.sees("Welcome")
    assert other.page.url == f"{other.address}/", "the path stays in the browser that asked"
    assert not [request for request in sent if link.rpartition(".")[2] in request]

    scanner.field("Your email address").fill(email)
    scanner.press(OPEN_FILES)
    scanner.sees(f"has already been used or wasn't sent to {email}")


def test_sign_in_link_in_same_browser_takes_one_tap_and_signs_in_first_tab(visit, site, server, create_account, email):
    create_account(email)
    tab = visit(site, "/trash", "phone")
    link, first = request_code(tab, server, email).link, tab.page
    tab.page = tab.context.new_page()
    tab.page.goto(link)
    tab.press(OPEN_FILES)
    for tab.page in (tab.page, first):  # noqa: B020
        tab.sees("Your trash is empty")


def test_sign_in_link_ignores_embedded_path(visit, site, server, create_account, email):
    create_account(email)
    site.auth.SendOTP(pb.SendOTPRequest(email=email, link_path="/trash"), timeout=CALL_S)
    tab = visit(
        site, last_code_email(server).link.replace("#.", "#L3RyYXNo.")
    )  # "/trash", as older releases encoded it
    tab.field("Your email address").fill(email)
    tab.press(OPEN_FILES)
    tab.page.get_by_role("navigation", name="Main menu").wait_for()
    assert tab.page.url == f"{tab.address}/"


@pytest.mark.sample
def test_sign_in_link_of_another_user_does_not_switch_account(visit, site, server, create_account, email):
    for address in (email, f"stranger-{email}"):
        create_account(address)
    link = request_code(visit(site), server, f"stranger-{email}").link
    tab = signed_in(visit, site, server, email, "/")
    tab.page.goto(link)
    tab.sees("You're signed in as {mail}.", mail=email)
    expect(tab.field("Your email address")).to_have_value("")
    tab.field("Your email address").fill(email)
    tab.press(OPEN_FILES)
    tab.sees(f"wasn't sent to {email}")
    tab.page.goto("/account")
    expect(tab.page.locator(".address")).to_have_text(email)


def test_code_step_after_remote_sign_out_survives_reload(visit, site, server, create_account, email):
    elsewhere = create_account(email)
    tab = signed_in(visit, site, server, email, "/account")
    tab.sees("This device")
    site.auth.EndSession(pb.EndSessionRequest(session_token=elsewhere, others=True), timeout=CALL_S)
    tab.page.evaluate("document.dispatchEvent(new Event('visibilitychange'))")
    tab.sees("Didn't get the email? Check your spam folder.")
    tab.page.reload()
    tab.sees("We sent a 6-digit code to {mail}.", mail=email)
    type_code(tab, last_code_email(server).code)
    tab.sees("This device")


def test_email_change_and_account_closure_survive_reloads(visit, site, server, create_account, email):
    create_account(email)
    tab = signed_in(visit, site, server, email, "/account")
    before = len(server.received)
    tab.press("Change")
    tab.field("New email address").fill(f"new-{email}")
    tab.press("Continue")
    for step in ("Code 1 of 2", "Code 2 of 2"):
        tab.sees(step)
        tab.page.reload()
        tab.sees(step)
        type_code(tab, last_code_email(server).code)
    tab.sees(f"Your email address was changed to new-{email}")
    tab.expand("Export or close account")
    tab.press("Close account")
    tab.sees("Didn't get the email? Check your spam folder.")
    tab.page.reload()
    type_code(tab, last_code_email(server).code)
    tab.sees("Your files will be deleted on")
    codes = [mail for mail in server.received[before:] if "code" in mail.message["Subject"]]
    assert ["/signin" in mail.part("plain") for mail in codes] == [False] * 3
