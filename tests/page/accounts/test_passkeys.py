"""Test passkeys in the web app, using Chromium's virtual authenticator."""

from __future__ import annotations

import pytest
from playwright.sync_api import expect

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.app_client import SyncAppClient
from support.clients.every_rpc import UNLIMITED
from support.clients.file_transfers import new_user
from support.clients.grpc_user import CALL_S
from support.clusters.settings import IDLE
from support.processes.program import free_port
from support.servers.campay_sandbox import SandboxServer

pytestmark = pytest.mark.slow

ADD_PASSKEY = "Add a passkey on this device"
USE_PASSKEY = "Use a passkey"
PASSKEYS = "Passkeys"
AUTHENTICATOR_OPTIONS = {
    "protocol": "ctap2",
    "isUserVerified": True,
    "hasResidentKey": True,
    "hasUserVerification": True,
}


@pytest.fixture(scope="module")
def site(make_shared_cluster):
    with SandboxServer(pace=0.25) as campay:
        port = free_port()
        web = {"web_port": port, "web_public_url": f"http://localhost:{port}"}
        yield make_shared_cluster(nodes=2, capacity_gb=500, **{**IDLE, **UNLIMITED, **web, **campay.variables()})


@pytest.fixture
def account(site):
    return new_user(site)


@pytest.fixture
def phone(visit, site, account):
    """The user's phone, which has a fingerprint reader, just after signing in with a code."""
    tab = visit(site, "about:blank", "phone", "fr", base_url=site.settings["web_public_url"])
    tab.lock = add_authenticator(tab, "internal")
    tab.page.goto("/")
    sign_in_with_code(tab, account)
    return tab


def add_authenticator(tab, transport):
    tab.devtools.send("WebAuthn.enable")
    return tab.devtools.send(
        "WebAuthn.addVirtualAuthenticator", {"options": {**AUTHENTICATOR_OPTIONS, "transport": transport}}
    )


def sign_in_with_code(tab, account):
    tab.field("Email address").fill(account.email)
    tab.enter_code(account.email, lambda: tab.press("Send me a code"))
    tab.sees(ADD_PASSKEY)


def add_passkey(tab):
    tab.press(ADD_PASSKEY)
    expect(tab.page.get_by_role("button", name=tab.say(ADD_PASSKEY))).to_have_count(0)
    tab.sees("You can now sign in with your fingerprint or screen lock.")


def forget_session(tab):
    tab.page.goto("about:blank")  # a page left open would request a code
    tab.context.clear_cookies()


def stored_passkeys(tab):
    """Return the passkeys that the device would offer."""
    return tab.devtools.send("WebAuthn.getCredentials", tab.lock)["credentials"]


def count_codes(site):
    return site.rows("SELECT COUNT(*) FROM event WHERE kind = 'code.made'")


def test_passkey_connects_app_and_renews_session_without_code(site, account, phone):
    phone.assert_accessible()
    add_passkey(phone)
    before, app = count_codes(site), SyncAppClient(account)
    forget_session(phone)
    phone.page.goto(app.send("POST", "/index.php/login/v2", 200).json()["login"])
    phone.sees(USE_PASSKEY)
    phone.assert_accessible()
    phone.press(USE_PASSKEY)
    phone.press("Allow")
    phone.press("Devices", "link")
    phone.expand(PASSKEYS)
    phone.sees("Added on {day}", day="")

    by_passkey = f"FROM session WHERE account_id = '{account.user_id}' AND passkey_id != ''"
    site.change(f"DELETE {by_passkey}")
    phone.page.evaluate("document.dispatchEvent(new Event('visibilitychange'))")
    phone.sees(USE_PASSKEY)
    phone.press(USE_PASSKEY)
    expect(phone.page.get_by_role("dialog")).to_have_count(0)
    assert site.rows(f"SELECT COUNT(*) {by_passkey}") == [(1,)]
    assert count_codes(site) == before


def test_passkey_from_another_device_does_not_keep_computer_signed_in(visit, site, account, phone):
    add_passkey(phone)
    computer = visit(site, "/", base_url=phone.address)
    computer.devtools.send(
        "WebAuthn.addCredential", {**add_authenticator(computer, "usb"), "credential": stored_passkeys(phone)[0]}
    )
    computer.press(USE_PASSKEY)
    computer.sees("Welcome")
    query = f"SELECT renewal_us FROM session WHERE account_id = '{account.user_id}' AND passkey_id != ''"
    assert site.rows(query) == [(0,)]


def test_removed_passkey_is_forgotten_by_browser_and_code_still_works(site, account, phone):
    add_passkey(phone)
    (passkey,) = stored_passkeys(phone)
    phone.page.goto("/account")
    phone.expand(PASSKEYS)
    phone.sees("Added on {day}", day="")
    phone.assert_accessible()
    assert len(stored_passkeys(phone)) == 1
    phone.page.locator("details[open]").locator("li button").tap()
    phone.press("Remove")
    expect(phone.page.get_by_text(phone.say("Added on {day}", day=""))).to_have_count(0)
    site.wait(lambda: not stored_passkeys(phone), what="the browser to forget the passkey")

    # A device that was absent when the passkey was removed keeps it until the server rejects it.
    forget_session(phone)
    phone.devtools.send("WebAuthn.addCredential", {**phone.lock, "credential": passkey})
    phone.page.goto("/")
    phone.press(USE_PASSKEY)
    expect(phone.page.get_by_role("alert").filter(has_text="n’est pas acceptée")).to_be_visible()
    site.wait(lambda: not stored_passkeys(phone), what="the browser to forget the refused passkey")
    sign_in_with_code(phone, account)


def test_remotely_signed_out_phone_falls_back_to_code(site, account, phone):
    add_passkey(phone)
    site.auth.EndSession(pb.EndSessionRequest(session_token=account.token, others=True), timeout=CALL_S)
    phone.page.evaluate("document.dispatchEvent(new Event('visibilitychange'))")
    phone.press(USE_PASSKEY)
    phone.sees("You can always sign in with a code sent by email.")
    phone.enter_code(account.email, lambda: phone.press("Send me a code"))
    add_passkey(phone)


def test_declined_passkey_offer_returns_after_first_payment(phone):
    phone.press("Not now")
    phone.page.reload()
    phone.sees("Welcome")
    expect(phone.page.get_by_text(phone.say(ADD_PASSKEY))).to_have_count(0)
    phone.page.goto("/buy/starter")
    phone.field("MTN MoMo or Orange Money").fill("677123456")
    phone.press("Pay {amount}", amount="10 FCFA")
    phone.sees(ADD_PASSKEY)
    add_passkey(phone)


def test_domain_change_requires_code_sign_in_and_new_passkey(site, account, phone):
    add_passkey(phone)
    renamed = f"http://new.localhost:{site.settings['web_port']}"
    site.kill_gateway()
    site.start_gateway(web_public_url=renamed)
    try:
        phone.page.goto(renamed)
        phone.press(USE_PASSKEY)
        phone.sees("The request was cancelled, or passkeys aren't set up on this device.")
        sign_in_with_code(phone, account)
        add_passkey(phone)
        phone.page.goto(f"{renamed}/account")
        phone.expand(PASSKEYS)
        phone.sees("Only works on {host}", host="localhost")
    finally:
        site.kill_gateway()
        site.start_gateway()
