"""Test connecting a sync app in the web app."""

from __future__ import annotations

import re

import pytest
from playwright.sync_api import expect

from support.clients.app_client import SyncAppClient

pytestmark = pytest.mark.slow

SHARES = "/apps/files_sharing/api/v1/shares"


def test_sync_app_can_be_allowed_after_sign_in_and_signed_out(visit, user):
    app = SyncAppClient(user)
    app.key = ""
    login_flow = app.send("POST", "/index.php/login/v2", 200, User_Agent="<b>laptop (Desktop Client - Linux)").json()
    tab = visit(user.cluster, login_flow["login"], "desktop", "fr")
    tab.field("Email address").fill(user.email)
    tab.enter_code(user.email, lambda: tab.press("Send me a code"))
    tab.sees("If someone sent you this link, choose Deny. Allowing the device would give them access to your files.")
    expect(tab.page.locator(".devices")).to_contain_text("<b>laptop")
    tab.assert_accessible()
    app.send("POST", "/index.php/login/v2/poll", 404, login_flow["poll"])
    tab.press("Allow")
    tab.sees("Device allowed")
    expect(tab.field("Free up space automatically")).not_to_be_checked()
    app.key = app.send("POST", "/index.php/login/v2/poll", 200, login_flow["poll"]).json()["appPassword"]
    app("PUT", "/a", 201, b"a")
    (notification,) = user.cluster.wait(
        lambda: app.ocs("GET", "/apps/notifications/api/v2/notifications"), what="a notice"
    )
    assert "<b>laptop" in notification["message"]

    tab.press("Devices", "link")
    device = tab.page.locator(".devices li", has_text="<b>laptop")
    expect(device).to_contain_text(tab.say("Last used {when}", when=""))
    device.get_by_role("button").click()
    expect(device).to_have_count(0)
    app("GET", "/a", 401)

    tab.page.goto(login_flow["login"] + "0")
    tab.sees("Go back to the app and sign in again.")


@pytest.mark.parametrize("keeps_links", [True, False])
def test_signing_out_device_suspends_its_links_unless_they_are_kept(visit, user, keeps_links):
    own, app = user.link(user.mkdir("papers")), SyncAppClient(user, for_device=True)
    tab = visit(user, "/account")
    device = tab.page.locator(".devices li", has_text=app.key_name)
    device.wait_for()
    app.ocs("POST", SHARES, path="/papers", shareType=3)
    device.get_by_role("button").click()
    keep = tab.page.get_by_label("Keep the links working (1)")
    if keeps_links:
        keep.check()
    tab.press("Continue")
    expect(device).to_have_count(0)
    states = [(link.link_id == own.link_id, link.state) for link in user.links()]
    assert states == [(False, "active" if keeps_links else "suspended"), (True, "active")]


def test_phone_signs_in_with_qr_code(visit, user):
    app = SyncAppClient(user)
    tab = visit(user, "/account", "phone", user_agent="Mozilla/5.0 (Linux; Android 13) Chrome/120 Mobile")
    tab.press("Connect a device", "link")
    expect(tab.field("Server address")).to_have_value(app.origin)
    tab.press("Show QR code")
    link = tab.page.get_by_role("link", name="Open the app on this phone").get_attribute("href")
    tab.assert_accessible()
    (app.key,) = re.findall(f"^nc://login/user:{app.user_id}&password:(.*)&server:{app.origin}$", link)
    app("PROPFIND", "/", 207, Depth="1")
    tab.sees("Your phone is connected.")
    expect(tab.page.get_by_role("main")).to_contain_text("Set the app to keep your original photos.")
    expect(tab.field("Free up space automatically")).not_to_be_checked()
    expect(tab.page.locator(".qr")).to_have_count(0)


def test_iphone_instructions_warn_about_photo_conversion_and_closing_app(visit, user):
    tab = visit(user, "/account", "phone")
    tab.press("Connect a device", "link")
    main = tab.page.get_by_role("main")
    tab.field("Platform").select_option("iOS")
    expect(main).to_contain_text("turn off “Most Compatible”")
    expect(main).to_contain_text("Don't close the app by swiping it away")
    tab.field("Platform").select_option("Android")
    expect(main).not_to_contain_text("Most Compatible")


def test_allowing_phone_shows_app_warnings_and_desktop_is_not_called_phone(visit, user):
    app = SyncAppClient(user)
    app.key = ""
    agent = "Mozilla/5.0 (Android) Nextcloud-android/34.1.0"
    tab = visit(user, app.send("POST", "/index.php/login/v2", 200, User_Agent=agent).json()["login"])
    tab.press("Allow")
    expect(tab.page.get_by_role("main")).to_contain_text("Set the app to keep your original photos.")
    expect(tab.page.get_by_role("main")).to_contain_text("The app only shows notifications while it's open.")
    tab.page.goto("/")
    tab.press("Add")
    tab.press("Back up photos", "menuitem")
    expect(tab.page.get_by_role("heading", level=1)).to_have_text("Back up photos")
    expect(tab.page.get_by_role("main")).not_to_contain_text("this phone")
