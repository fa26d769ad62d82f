"""Test signing in with a code or an emailed link, on a phone that reloads the page."""

from __future__ import annotations

import itertools

import pytest
from playwright.sync_api import expect

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.grpc_user import CALL_S
from support.program import free_port
from support.servers.smtp import Certificate, MailServer
from support.settings import CALM

pytestmark = pytest.mark.slow

ENTER = "Open my files"
_numbers = itertools.count(1)


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    with MailServer(Certificate.make(tmp_path_factory.mktemp("mail"))) as server:
        yield server


@pytest.fixture(scope="module")
def drive(make_shared_cluster, server):
    return make_shared_cluster(nodes=1, capacity_gb=100, web_port=free_port(), **CALM, **server.variables())


@pytest.fixture
def email():
    return f"reader{next(_numbers)}@example.org"


@pytest.fixture
def enrolled(drive, server):
    """A function that creates an account and returns its session token."""

    def enrol(email):
        drive.auth.SendOTP(pb.SendOTPRequest(email=email), timeout=CALL_S)
        proof = drive.auth.VerifyOTP(pb.VerifyOTPRequest(email=email, otp=newest(server).code), timeout=CALL_S)
        request = pb.EnrollRequest(email=email, full_name="Aïcha", verification_token=proof.verification_token)
        return drive.auth.Enroll(request, timeout=CALL_S).session_token

    return enrol


def newest(server):
    """Return the latest email that contains a code. Other emails can arrive at any time."""
    return [mail for mail in server.received if "code" in mail.message["Subject"]][-1]


def ask(tab, server, email):
    tab.field("Email address").fill(email)
    tab.press("Send me a code")
    tab.sees("Enter your code")
    return newest(server)


def type_code(tab, code):
    tab.page.locator("#code").fill(code)
    tab.keys("Enter")


def signed_in(visit, drive, server, email, path):
    tab = visit(drive, path, "phone")
    type_code(tab, ask(tab, server, email).code)
    tab.page.get_by_role("navigation", name="Main menu").wait_for()
    return tab


def test_a_discarded_tab_keeps_each_step_and_the_page_that_she_wanted(visit, drive, server, email):
    tab = visit(drive, "/trash?a=1#secret", "phone", "fr")
    first = ask(tab, server, email)
    tab.page.reload()
    tab.sees("We sent a 6-digit code to {mail}.", mail=email)
    tab.press("Change")
    expect(tab.field("Email address")).to_have_value(email)
    ask(tab, server, email)
    tab.page.close()
    tab.page = tab.context.new_page()
    tab.page.goto("/")
    type_code(tab, first.code)
    tab.field("Your name").wait_for()
    tab.page.reload()
    tab.field("Your name").fill("Aïcha")
    tab.press(ENTER)
    tab.sees("Your trash is empty")
    assert tab.page.url == f"{tab.address}/trash?a=1#secret"
    assert email not in tab.page.evaluate("JSON.stringify(localStorage)")


def test_a_link_survives_a_scanner_and_signs_in_once_in_another_browser(visit, drive, server, email):
    link = ask(visit(drive, "/trash#secret"), server, email).link
    scanner = visit(drive, link)
    scanner.press(ENTER)
    scanner.field("Your email address").fill("scanner@example.org")
    scanner.press(ENTER)
    scanner.sees("wasn't sent to scanner@example.org")

    other, sent = visit(drive, "about:blank", "phone", "fr"), []
    other.page.on("request", lambda request: sent.append(f"{request.url} {request.headers}"))
    other.page.goto(link)
    other.field("Your email address").fill("typo@example.org")
    other.press(ENTER)
    expect(other.page.locator("#mail-error")).to_contain_text("pas été envoyé à typo@example.org")
    other.field("Your email address").fill(email.upper())
    other.is_accessible()
    other.press(ENTER)
    other.field("Your name").fill("Aïcha")
    other.press(ENTER)
    other.sees("Welcome")
    assert other.page.url == f"{other.address}/", "the path stays in the browser that asked"
    assert not [request for request in sent if link.rpartition(".")[2] in request]

    scanner.field("Your email address").fill(email)
    scanner.press(ENTER)
    scanner.sees(f"has already been used or wasn't sent to {email}")


def test_in_the_same_browser_a_link_takes_one_tap_and_the_first_tab_follows(visit, drive, server, enrolled, email):
    enrolled(email)
    tab = visit(drive, "/trash", "phone")
    link, first = ask(tab, server, email).link, tab.page
    tab.page = tab.context.new_page()
    tab.page.goto(link)
    tab.press(ENTER)
    for tab.page in (tab.page, first):  # noqa: B020
        tab.sees("Your trash is empty")


def test_a_link_with_a_path_written_into_it_opens_the_files(visit, drive, server, enrolled, email):
    enrolled(email)
    drive.auth.SendOTP(pb.SendOTPRequest(email=email, link_path="/trash"), timeout=CALL_S)
    tab = visit(drive, newest(server).link.replace("#.", "#L3RyYXNo."))  # "/trash", as older releases encoded it
    tab.field("Your email address").fill(email)
    tab.press(ENTER)
    tab.page.get_by_role("navigation", name="Main menu").wait_for()
    assert tab.page.url == f"{tab.address}/"


def test_a_strangers_link_signs_her_into_no_account_of_his(visit, drive, server, enrolled, email):
    for each in (email, f"stranger-{email}"):
        enrolled(each)
    link = ask(visit(drive), server, f"stranger-{email}").link
    tab = signed_in(visit, drive, server, email, "/")
    tab.page.goto(link)
    tab.sees("You're signed in as {mail}.", mail=email)
    expect(tab.field("Your email address")).to_have_value("")
    tab.field("Your email address").fill(email)
    tab.press(ENTER)
    tab.sees(f"wasn't sent to {email}")
    tab.page.goto("/account")
    expect(tab.page.locator(".address")).to_have_text(email)


def test_the_step_after_the_end_of_a_session_outlasts_a_reload(visit, drive, server, enrolled, email):
    elsewhere = enrolled(email)
    tab = signed_in(visit, drive, server, email, "/account")
    tab.sees("This device")
    drive.auth.EndSession(pb.EndSessionRequest(session_token=elsewhere, others=True), timeout=CALL_S)
    tab.page.evaluate("document.dispatchEvent(new Event('visibilitychange'))")
    tab.sees("Didn't get the email? Check your spam folder.")
    tab.page.reload()
    tab.sees("We sent a 6-digit code to {mail}.", mail=email)
    type_code(tab, newest(server).code)
    tab.sees("This device")


def test_changing_the_address_and_closing_the_account_outlast_reloads(visit, drive, server, enrolled, email):
    enrolled(email)
    tab = signed_in(visit, drive, server, email, "/account")
    before = len(server.received)
    tab.press("Change")
    tab.field("New email address").fill(f"new-{email}")
    tab.press("Continue")
    for step in ("Code 1 of 2", "Code 2 of 2"):
        tab.sees(step)
        tab.page.reload()
        tab.sees(step)
        type_code(tab, newest(server).code)
    tab.sees(f"Your email address was changed to new-{email}")
    tab.unfold("Export or close account")
    tab.press("Close account")
    tab.sees("Didn't get the email? Check your spam folder.")
    tab.page.reload()
    type_code(tab, newest(server).code)
    tab.sees("Your files will be deleted on")
    codes = [mail for mail in server.received[before:] if "code" in mail.message["Subject"]]
    assert ["/signin" in mail.part("plain") for mail in codes] == [False] * 3
