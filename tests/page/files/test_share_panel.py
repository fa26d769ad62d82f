"""Test the Share panel's members, suggestions and link for members in real browsers.

Screenshots of the main steps are saved in the test's temporary folder.
"""

from __future__ import annotations

import pytest
from playwright.sync_api import expect

from support.clients.sharing_tab import choose_for, create_link, new_person, open_row, open_shared_row, panel_row

OTHER_SCREENS = [pytest.param(how, marks=pytest.mark.soak) for how in (("phone", "en"), ("desktop", "fr"))]

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("how", [("phone", "fr"), ("desktop", "en"), *OTHER_SCREENS], ids="-".join)
def test_share_panel_suggests_known_people_and_removal_bars_rejoining(visit, idle_cluster, tmp_path, how):
    def review(name):
        expect(tab.page.locator("dialog [aria-busy=true]")).to_have_count(0)
        expect(tab.page.locator("dialog")).to_have_count(1)
        tab.page.screenshot(path=tmp_path / f"{name}.png")

    names = ("Alice Ndi", "Boris Etoa", "Marie Tchoua", "Martin Pending", "Marc Stranger")
    alice, boris, marie, pending, _ = (new_person(idle_cluster, name) for name in names)
    clients, other = alice.mkdir("Clients"), alice.mkdir("Other")
    for folder in (clients, alice.mkdir("Mbarga", clients), alice.mkdir("Fouda", clients)):
        alice.share(folder, boris.email, "write")
    for person in (marie, pending):
        alice.share(other, person.email)
    for person in (boris, marie):
        person.answer(alice.email)
    alice.link(alice.upload("Devis.txt", b"60", folder=clients).file_id)
    invitation = alice.link(clients, access="join_read")

    tab = visit(alice, "/", *how)
    tab.menu("Clients", "Share")
    tab.press("Add people")
    suggestions = tab.page.get_by_role("listbox").locator("b")
    expect(suggestions).to_have_count(2)
    assert set(suggestions.all_inner_texts()) == {"Marie Tchoua", pending.email}
    tab.page.keyboard.type("mar")
    expect(suggestions).to_have_text(["Marie Tchoua"])
    tab.keys("Enter")
    review("add")
    tab.assert_accessible()
    tab.press("Invite {n} person", n=1)
    expect(panel_row(tab, "Marie Tchoua")).to_contain_text(tab.say("Can view"))
    review("members")
    tab.touch(panel_row(tab, "Boris Etoa").get_by_role("button"))
    review("role-menu")
    tab.keys("Escape")
    open_row(tab, "Invitation link")
    review("invitation")
    tab.keys("Escape")
    expect(panel_row(tab, tab.say("Invitation link")).get_by_role("button")).to_be_focused()

    choose_for(tab, "Boris Etoa", "Remove…")
    expect(panel_row(tab, "Mbarga")).to_be_visible()
    review("remove")
    tab.press("Remove")
    expect(panel_row(tab, "Boris Etoa").filter(has_text=tab.say("Access removed"))).to_be_focused()
    review("removed")
    assert boris.shared_with_me() == []
    visit(boris, invitation.url, *how).sees("You can't join with this link")


def test_link_for_members_survives_signing_in_and_grants_nothing(visit, idle_cluster):
    alice, boris, stranger = (new_person(idle_cluster, name) for name in ("Alice Ndi", "Boris Etoa", "Eve Onana"))
    clients = alice.mkdir("Clients")
    alice.upload("Devis.txt", b"our floor", folder=alice.mkdir("Mbarga", clients))
    alice.share(clients, boris.email)
    boris.answer(alice.email)
    owner = visit(alice, permissions=["clipboard-read", "clipboard-write"])
    for path, name, text in (("Clients", "Mbarga", "Devis.txt"), ("Clients/Mbarga", "Devis.txt", "our floor")):
        owner.page.goto(f"/files/{path}")
        owner.menu(name, "Share")
        open_row(owner, "Copy link for members")
        owner.sees("Link for members copied")
        url = owner.page.evaluate("navigator.clipboard.readText()")
        owner.page.goto(url)
        owner.sees(text)

        member = visit(idle_cluster, url)
        member.field("Email address").fill(boris.email)
        member.enter_code(boris.email, lambda tab=member: tab.press("Send me a code"))
        member.sees(text)

        outsider = visit(stranger, url)
        expect(outsider.page.locator(".empty")).to_be_visible()
        expect(outsider.page.locator("body")).not_to_contain_text(name)
    assert (alice.links(), list(stranger.shared_with_me())) == ([], [])


def test_share_panel_asks_about_file_request_created_since_it_opened(visit, user):
    folder = user.mkdir("Homework")
    tab = visit(user)
    tab.menu("Homework", "Share")
    tab.sees("No one else has access")
    user.link(folder, access="drop")
    create_link(tab)
    tab.sees("Share these files?")
    assert [link.access for link in user.links()] == ["drop"]


def test_members_panel_has_no_addresses_and_tells_only_editors_about_public_link(visit, idle_cluster, tmp_path):
    alice, editor, viewer = (new_person(idle_cluster, name) for name in ("Alice Ndi", "Boris Etoa", "Denis Abega"))
    clients = alice.mkdir("Clients")
    link = alice.link(alice.upload("Devis.txt", b"60", folder=clients).file_id)
    for member, permission in ((editor, "write"), (viewer, "read")):
        alice.share(clients, member.email, permission)
        member.answer(alice.email)
    for member, other_name in ((editor, "Denis"), (viewer, "Boris")):
        tab = visit(member, f"/shared/{clients}", "phone")
        tab.menu("Devis.txt", "Share")
        tab.sees("Only Alice Ndi can change access")
        tab.page.screenshot(path=tmp_path / f"{member.email}.png")
        html = tab.page.get_by_role("dialog").inner_html()
        assert [secret for secret in ("@", other_name, link.url) if secret in html] == []
        assert ("This file has a public link" in html) == (member is editor)


def test_link_is_only_copied_once_its_password_is_saved(visit, user):
    link = user.link(user.upload("Payroll.txt", b"60").file_id)
    tab = visit(user, permissions=["clipboard-read", "clipboard-write"])
    tab.menu("Payroll.txt", "Share")
    open_row(tab, "Public link")
    held = []
    tab.page.route("**/ChangeLink", lambda route: held.append(route), times=1)  # noqa: PLW0108 - Playwright needs a function
    tab.field("Password").fill("accountant")
    tab.press("Copy public link")
    user.cluster.wait(lambda: tab.page.title() and held)
    held[0].fulfill(status=400, json={"error": "invalid_field"})
    expect(tab.field("Password")).to_have_value("")
    assert tab.page.evaluate("navigator.clipboard.readText()") != link.url

    tab.field("Password").fill("accountant")
    tab.keys("Enter")
    tab.press("Copy public link")
    tab.sees("Copied")
    assert user.links()[0].has_password
    assert tab.page.evaluate("navigator.clipboard.readText()") == link.url


def test_removal_by_person_can_be_undone_and_browser_back_closes_panel(visit, user):
    user.share(user.mkdir("Clients"), "boris@example.org", "write")
    tab = visit(user, "/shared")
    tab.press("By person", "link")
    open_shared_row(tab, "boris@")
    choose_for(tab, "Clients", "Remove…")
    tab.press("Remove")
    tab.press("Undo")
    user.cluster.wait(lambda: [share.permission for share in user.shares()] == ["write"])
    tab.page.go_back()
    expect(tab.page.locator("dialog")).to_have_count(0)
