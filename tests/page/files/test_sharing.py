"""Test sharing files between two users and a visitor in real browsers."""

from __future__ import annotations

import pytest
from playwright.sync_api import expect

from support.clients.file_transfers import someone

pytestmark = pytest.mark.slow

CLIPBOARD = ["clipboard-read", "clipboard-write"]


def address_in(tab):
    return tab.field("Public link").last.input_value()


@pytest.mark.parametrize("how", [("desktop", "en"), pytest.param(("phone", "fr"), marks=pytest.mark.soak)])
def test_a_share_reaches_another_user_and_a_link_a_stranger_until_it_ends(visit, user, calm, how):
    user.upload("lease.txt", b"signed")
    folder, bob = user.mkdir("Bills"), someone(calm)
    alice = visit(user, "/", *how, permissions=CLIPBOARD, timezone_id="Africa/Douala")
    alice.menu("lease.txt", "More options", "Copy public link")
    alice.sees("Link copied.")
    url = alice.page.evaluate("navigator.clipboard.readText()")

    alice.menu("lease.txt", "Share")
    assert address_in(alice) == url
    alice.unfold("Options")
    alice.field("Expires").select_option("date")
    alice.field("Date and time").fill("2099-01-17T18:30")
    alice.field("Download limit").fill("1")
    alice.field("Password").click()
    alice.page.keyboard.type("ndop")
    alice.is_accessible()
    alice.keys("Escape")  # also saves the password
    calm.wait(lambda: user.links()[0].has_password)
    assert user.links()[0].until.startswith("2099-01-17T17:30")

    stranger = visit(calm, url, "phone", java_script_enabled=False)
    stranger.field("Password").fill("ndop")
    stranger.keys("Enter")
    name, saved = stranger.download(lambda: stranger.page.get_by_role("link", name="Download (6").tap())
    assert (name, saved.read_bytes()) == ("lease.txt", b"signed")

    alice.menu("Bills", "Share")
    alice.unfold("Invite people or request files")
    alice.press("Request files")
    box = address_in(alice)
    alice.field("Email addresses").fill(bob.email)
    alice.field("Access").select_option("write")
    alice.field("Expires").first.select_option("date")
    alice.press("Invite")
    expect(alice.page.locator(".people li")).to_contain_text(bob.email)
    assert [(one.permission, bool(one.until)) for one in bob.shared_with_me()] == [("write", True)]
    assert calm.rows(f"SELECT line FROM notice WHERE email = '{bob.email}'") == [(user.email,)]

    bobs = visit(bob, box)
    bobs.is_accessible()
    # Drop the response to Bob's first attempt.
    bobs.page.route("**/*request_id=*", lambda route: (route.fetch(), route.abort()), times=1)
    stranger.page.goto(box)
    for tab, sender in ((stranger, "Jean"), (bobs, "Bob")):
        tab.field("Your name").fill(sender)
        tab.field("Files").set_input_files(
            {"name": "bill.html", "mimeType": "", "buffer": b"<script>alert(1)</script>"}
        )
        tab.press("Send")
        tab.sees("1 file sent.")
    bob.answer(user.email)
    bobs.page.goto("/shared")
    bobs.page.get_by_role("link", name="Bills").click()
    bobs.lists("Bob - bill.html", "Jean - bill.html")
    bobs.page.goto(user.link(folder).url)
    bobs.is_accessible()
    bobs.page.goto(f"{bobs.page.url}/Jean - bill.html?view=1")
    bobs.sees("<script>alert(1)</script>")

    alice.page.goto("/shared?by=me")
    alice.sees("limit reached")
    alice.page.get_by_role("button", name=f"{alice.say('Change')}: lease.txt").click()
    alice.unfold("Options")
    alice.press("Disable link")
    alice.sees("Disable this link?")
    alice.press("Disable link")
    alice.sees("Create link")
    stranger.page.goto(url)
    stranger.sees("This link no longer works")


@pytest.mark.parametrize("how", [("desktop", "en"), pytest.param(("phone", "fr"), marks=pytest.mark.soak)])
def test_an_owner_resumes_what_was_suspended_and_equal_names_are_told_apart(visit, user, calm, how):
    folder, bob = user.mkdir("Reports"), someone(calm)
    user.share(user.mkdir("Reports", folder), bob.email)
    token, link = user.share(folder, bob.email, "write"), user.link(folder)
    calm.change(f"UPDATE share SET is_suspended = TRUE WHERE share_id = '{token}'")
    calm.change(f"UPDATE link SET is_suspended = TRUE WHERE link_id = '{link.link_id}'")
    alice = visit(user, "/shared?by=me", *how)
    buttons = alice.page.get_by_role("button", name=alice.say("Turn back on"))
    expect(buttons).to_have_count(2)
    alice.is_accessible()
    for left in (1, 0):
        buttons.first.click()
        expect(buttons).to_have_count(left)
    assert user.links()[0].state == "active"
    assert [one.permission for one in bob.shared_with_me()] == ["write", "read"]
    bob.answer(user.email)
    tab = visit(bob, "/shared", *how)
    tab.sees("named “{name}” in your apps", name="Reports (2)")
