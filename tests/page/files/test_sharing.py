"""Test sharing files between two users and a visitor in real browsers."""

from __future__ import annotations

import pytest
from playwright.sync_api import expect

from support.clients.file_transfers import new_user
from support.clients.sharing_tab import create_link, enter_people, link_url, open_row, panel_row

pytestmark = pytest.mark.slow

CLIPBOARD = ["clipboard-read", "clipboard-write"]


@pytest.mark.parametrize("how", [("desktop", "en"), pytest.param(("phone", "fr"), marks=pytest.mark.soak)])
def test_shares_reach_users_and_links_reach_visitors_until_disabled(visit, user, idle_cluster, how):
    user.link(user.upload("lease.txt", b"signed").file_id, hide_position=True)
    folder, bob = user.mkdir("Bills"), new_user(idle_cluster)
    alice = visit(user, "/", *how, permissions=CLIPBOARD, timezone_id="Africa/Douala")
    alice.menu("lease.txt", "Copy public link")
    alice.sees("Link copied.")
    url = alice.page.evaluate("navigator.clipboard.readText()")

    alice.menu("lease.txt", "Share")
    open_row(alice, "Public link")
    assert link_url(alice) == url
    alice.expand("More options")
    alice.field("Expires").select_option("date")
    alice.field("Date and time").fill("2099-01-17T18:30")
    alice.field("Download limit").fill("1")
    alice.field("Password").click()
    alice.page.keyboard.type("ndop")
    alice.assert_accessible()
    alice.keys("Escape")  # also saves the password
    alice.press("Close")
    idle_cluster.wait(lambda: user.links()[0].has_password)
    assert user.links()[0].until.startswith("2099-01-17T17:30")

    visitor = visit(idle_cluster, url, "phone", java_script_enabled=False)
    visitor.field("Password").fill("ndop")
    visitor.keys("Enter")
    name, saved = visitor.download(lambda: visitor.page.get_by_role("link", name="Download (6").tap())
    assert (name, saved.read_bytes()) == ("lease.txt", b"signed")

    alice.menu("Bills", "Share")
    create_link(alice, "File request")
    request_url = link_url(alice)
    alice.press("Back")
    enter_people(alice, bob.email)
    alice.field("Access").select_option("write")
    alice.field("Expires").first.select_option("date")
    alice.press("Invite")
    alice.press("Invite anyway")
    expect(panel_row(alice, bob.email)).to_be_visible()
    assert [(share.permission, bool(share.until)) for share in bob.shared_with_me()] == [("write", True)]
    assert idle_cluster.rows(f"SELECT line FROM notice WHERE email = '{bob.email}'") == [(user.email,)]

    bob_tab = visit(bob, request_url)
    bob_tab.assert_accessible()
    # Drop the response to Bob's first attempt.
    bob_tab.page.route("**/*request_id=*", lambda route: (route.fetch(), route.abort()), times=1)
    visitor.page.goto(request_url)
    for tab, sender in ((visitor, "Jean"), (bob_tab, "Bob")):
        tab.field("Your name").fill(sender)
        tab.field("Files").set_input_files(
            {"name": "bill.html", "mimeType": "", "buffer": b"<script>alert(1)</script>"}
        )
        tab.press("Send")
        tab.sees("1 file sent.")
    expect(bob_tab.page.locator(".note.ok")).to_contain_text("bill.html")
    bob.answer(user.email)
    bob_tab.page.goto("/shared")
    bob_tab.page.get_by_role("link", name="Bills").click()
    bob_tab.lists("Bob - bill.html", "Jean - bill.html")
    bob_tab.page.goto(user.link(folder).url)
    bob_tab.assert_accessible()
    bob_tab.page.goto(f"{bob_tab.page.url}/Jean - bill.html?view=1")
    bob_tab.sees("<script>alert(1)</script>")

    alice.page.goto("/shared?by=me")
    alice.sees("limit reached")
    alice.menu("lease.txt", "Share")
    open_row(alice, "Public link")
    alice.press("Disable link…")
    alice.sees("Disable this link?")
    alice.press("Disable link")
    alice.sees("Off · for people without an account")
    visitor.page.goto(url)
    visitor.sees("This link no longer works")


@pytest.mark.parametrize("how", [("desktop", "en"), pytest.param(("phone", "fr"), marks=pytest.mark.soak)])
def test_owner_resumes_suspended_shares_and_duplicate_names_are_distinguished(visit, user, idle_cluster, how):
    folder, bob = user.mkdir("Reports"), new_user(idle_cluster)
    user.share(user.mkdir("Reports", folder), bob.email)
    token, link = user.share(folder, bob.email, "write"), user.link(folder)
    idle_cluster.change(f"UPDATE share SET is_suspended = TRUE WHERE share_id = '{token}'")
    idle_cluster.change(f"UPDATE link SET is_suspended = TRUE WHERE link_id = '{link.link_id}'")
    alice = visit(user, "/shared?by=me", *how)
    suspended = alice.page.locator("main li", has_text=alice.say("suspended"))
    expect(suspended).to_be_visible()
    alice.assert_accessible()
    for subject in (alice.say("Public link"), bob.email):
        suspended.get_by_role("button").click()
        alice.page.get_by_role("menuitem", name=f"{alice.say('Turn back on')} {subject}").click()
    expect(suspended).to_have_count(0)
    assert user.links()[0].state == "active"
    assert [share.permission for share in bob.shared_with_me()] == ["write", "read"]
    bob.answer(user.email)
    tab = visit(bob, "/shared", *how)
    tab.sees("named “{name}” in your apps", name="Reports (2)")
