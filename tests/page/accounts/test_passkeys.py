"""Test passkeys in the web app, using Chromium's virtual authenticator."""

from __future__ import annotations

import pytest
from playwright.sync_api import expect

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.app_client import App
from support.clients.file_transfers import someone
from support.clients.grpc_user import CALL_S
from support.every_rpc import UNLIMITED
from support.program import free_port
from support.servers.campay_sandbox import SandboxServer
from support.settings import CALM

pytestmark = pytest.mark.slow

ADD = "Add a passkey on this device"
BY_PASSKEY = "Use a passkey"
PASSKEYS = "Passkeys"
LOCK = {"protocol": "ctap2", "isUserVerified": True, "hasResidentKey": True, "hasUserVerification": True}


@pytest.fixture(scope="module")
def drive(make_shared_cluster):
    with SandboxServer(pace=0.25) as campay:
        port = free_port()
        page = {"web_port": port, "web_public_url": f"http://localhost:{port}"}
        yield make_shared_cluster(nodes=2, capacity_gb=500, **{**CALM, **UNLIMITED, **page, **campay.variables()})


@pytest.fixture
def her(drive):
    return someone(drive)


@pytest.fixture
def phone(visit, drive, her):
    """The user's phone, which has a fingerprint reader, just after signing in with a code."""
    tab = visit(drive, "about:blank", "phone", "fr", base_url=drive.settings["web_public_url"])
    tab.lock = give_lock(tab, "internal")
    tab.page.goto("/")
    sign_in_by_code(tab, her)
    return tab


def give_lock(tab, transport):
    tab.devtools.send("WebAuthn.enable")
    return tab.devtools.send("WebAuthn.addVirtualAuthenticator", {"options": {**LOCK, "transport": transport}})


def sign_in_by_code(tab, her):
    tab.field("Email address").fill(her.email)
    tab.enter_code(her.email, lambda: tab.press("Send me a code"))
    tab.sees(ADD)


def add(tab):
    tab.press(ADD)
    expect(tab.page.get_by_role("button", name=tab.say(ADD))).to_have_count(0)
    tab.sees("You can now sign in with your fingerprint or screen lock.")


def forget_session(tab):
    tab.page.goto("about:blank")  # a page left open would request a code
    tab.context.clear_cookies()


def held(tab):
    """Return the passkeys that the device would offer."""
    return tab.devtools.send("WebAuthn.getCredentials", tab.lock)["credentials"]


def codes(drive):
    return drive.rows("SELECT COUNT(*) FROM event WHERE kind = 'code.made'")


def test_after_the_offer_her_fingerprint_connects_an_app_and_renews_a_session_without_a_code(drive, her, phone):
    phone.is_accessible()
    add(phone)
    before, app = codes(drive), App(her)
    forget_session(phone)
    phone.page.goto(app.send("POST", "/index.php/login/v2", 200).json()["login"])
    phone.sees(BY_PASSKEY)
    phone.is_accessible()
    phone.press(BY_PASSKEY)
    phone.press("Allow")
    phone.press("Devices", "link")
    phone.unfold(PASSKEYS)
    phone.sees("Added on {day}", day="")

    by_passkey = f"FROM session WHERE account_id = '{her.user_id}' AND passkey_id != ''"
    drive.change(f"DELETE {by_passkey}")
    phone.page.evaluate("document.dispatchEvent(new Event('visibilitychange'))")
    phone.sees(BY_PASSKEY)
    phone.press(BY_PASSKEY)
    expect(phone.page.get_by_role("dialog")).to_have_count(0)
    assert drive.rows(f"SELECT COUNT(*) {by_passkey}") == [(1,)]
    assert codes(drive) == before


def test_a_passkey_from_another_device_does_not_keep_the_computer_signed_in(visit, drive, her, phone):
    add(phone)
    computer = visit(drive, "/", base_url=phone.address)
    computer.devtools.send("WebAuthn.addCredential", {**give_lock(computer, "usb"), "credential": held(phone)[0]})
    computer.press(BY_PASSKEY)
    computer.sees("Welcome")
    query = f"SELECT renewal_us FROM session WHERE account_id = '{her.user_id}' AND passkey_id != ''"
    assert drive.rows(query) == [(0,)]


def test_a_removed_passkey_is_forgotten_by_the_browser_and_the_code_still_works(drive, her, phone):
    add(phone)
    (passkey,) = held(phone)
    phone.page.goto("/account")
    phone.unfold(PASSKEYS)
    phone.sees("Added on {day}", day="")
    phone.is_accessible()
    assert len(held(phone)) == 1
    phone.page.locator("details[open]").locator("li button").tap()
    phone.press("Remove")
    expect(phone.page.get_by_text(phone.say("Added on {day}", day=""))).to_have_count(0)
    drive.wait(lambda: not held(phone), what="the browser to forget the passkey")

    # A device that was absent when the passkey was removed keeps it until the server rejects it.
    forget_session(phone)
    phone.devtools.send("WebAuthn.addCredential", {**phone.lock, "credential": passkey})
    phone.page.goto("/")
    phone.press(BY_PASSKEY)
    expect(phone.page.get_by_role("alert").filter(has_text="pas été acceptée")).to_be_visible()
    drive.wait(lambda: not held(phone), what="the browser to forget the refused passkey")
    sign_in_by_code(phone, her)


def test_a_phone_that_was_signed_out_from_elsewhere_falls_back_to_a_code(drive, her, phone):
    add(phone)
    drive.auth.EndSession(pb.EndSessionRequest(session_token=her.token, others=True), timeout=CALL_S)
    phone.page.evaluate("document.dispatchEvent(new Event('visibilitychange'))")
    phone.press(BY_PASSKEY)
    phone.sees("You can always sign in with a code sent by email.")
    phone.enter_code(her.email, lambda: phone.press("Send me a code"))
    add(phone)


def test_a_declined_offer_returns_after_the_first_payment(phone):
    phone.press("Not now")
    phone.page.reload()
    phone.sees("Welcome")
    expect(phone.page.get_by_text(phone.say(ADD))).to_have_count(0)
    phone.page.goto("/buy/starter")
    phone.field("MTN MoMo or Orange Money").fill("677123456")
    phone.press("Pay {amount}", amount="10 FCFA")
    phone.sees(ADD)
    add(phone)


def test_under_a_new_name_of_the_drive_she_signs_in_by_a_code_and_adds_a_new_passkey(drive, her, phone):
    add(phone)
    renamed = f"http://new.localhost:{drive.settings['web_port']}"
    drive.kill_gateway()
    drive.start_gateway(web_public_url=renamed)
    try:
        phone.page.goto(renamed)
        phone.press(BY_PASSKEY)
        phone.sees("The request was cancelled, or passkeys aren't set up on this device.")
        sign_in_by_code(phone, her)
        add(phone)
        phone.page.goto(f"{renamed}/account")
        phone.unfold(PASSKEYS)
        phone.sees("Only works on {host}", host="localhost")
    finally:
        drive.kill_gateway()
        drive.start_gateway()
