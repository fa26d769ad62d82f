"""An office removes a colleague and takes over their folder, in real browsers with the production defaults.

Screenshots of the main steps are saved in the test's temporary folder.
"""

from __future__ import annotations

import pytest
from playwright.sync_api import expect

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.sharing_tab import choose_for, enter_people, new_person, open_history, open_shared_row, panel_row
from support.metadata import large_folder

SCREENS = [("phone", "fr"), ("desktop", "en")]
OTHER_SCREENS = [pytest.param(how, marks=pytest.mark.soak) for how in (("phone", "en"), ("desktop", "fr"))]

pytestmark = [pytest.mark.slow, pytest.mark.parametrize("how", [*SCREENS, *OTHER_SCREENS], ids="-".join)]

COPIES = "They'll keep any copies already made."


@pytest.fixture
def review(tmp_path, how):
    def check(tab, name):
        if how[0] == "phone":
            tab.page.set_viewport_size({"width": 360, "height": 740})
        tab.page.screenshot(path=tmp_path / f"{name}-{'-'.join(how)}.png")
        tab.assert_accessible()

    return check


def add_member(owner, name, *folders, permission="write"):
    member = new_person(owner.cluster, name)
    for folder in folders:
        owner.share(folder, member.email, permission)
    member.answer(owner.email)
    return member


def top_dialog(tab):
    return tab.page.get_by_role("dialog").last


def confirm(tab, button):
    tab.touch(top_dialog(tab).get_by_role("button", name=tab.say(button), exact=True))


def shared_paths(owner, member):
    return sorted(share.path for share in owner.shares() if share.shared_with_email == member.email)


def test_owner_removes_colleague_from_a_folder_and_then_from_everything(visit, production, review, how):
    awa = new_person(production, "Awa Bello")
    clients, bills, plans = (awa.mkdir(name) for name in ("Clients", "Factures", "Projets"))
    year = awa.mkdir("2026", bills)
    ben = add_member(awa, "Ben Etoa", clients, awa.mkdir("Mbarga", clients), bills, year, plans)
    carl = add_member(awa, "Carl Fouda", clients)
    awa.link(clients, access="join_write")

    tab = visit(awa, "/", *how)
    tab.menu("Clients", "Share")
    choose_for(tab, "Ben Etoa", "Remove…")
    expect(top_dialog(tab)).to_contain_text("Clients/Mbarga")
    tab.sees(COPIES)
    review(tab, "remove-from-folder")
    confirm(tab, "Remove")
    tab.sees("Access removed")
    assert shared_paths(awa, ben) == ["/Factures", "/Factures/2026", "/Projets"]

    tab.page.goto("/shared?by=me")
    tab.press("By person", "link")
    tab.touch(tab.page.get_by_role("button", name="Ben Etoa"))
    tab.sees("In “{name}”", name="Factures")
    review(tab, "by-person")
    choose_for(tab, "2026", "Remove…")
    expect(top_dialog(tab).locator(".effects")).to_contain_text("Factures")
    confirm(tab, "Cancel")
    tab.press("Remove from everything")
    expect(top_dialog(tab).locator(".entry b:visible")).to_have_text(["Factures", "Factures/2026", "Projets"])
    review(tab, "remove-from-everything")
    confirm(tab, "Remove")
    expect(tab.page.get_by_role("button", name="Ben Etoa")).to_have_count(0)
    assert (shared_paths(awa, ben), shared_paths(awa, carl)) == ([], ["/Clients"])


def test_view_by_person_handles_thousands_of_shares(visit, production, review, how):
    awa, count = new_person(production, "Awa Bello"), 3000
    clients = awa.mkdir("Clients")
    ben = add_member(awa, "Ben Etoa", clients)
    large_folder.fill(production, awa, clients, count)
    with production.transaction("rw") as cursor:
        for prefix, email in (("a", f"'{ben.email}'"), ("b", "name || '@example.org'")):
            cursor.execute(
                "INSERT INTO share (share_id, entry_id, account_id, email, permission, created_at, name) "
                f"SELECT '{prefix}' || substr(entry_id, 2), entry_id, account_id, {email}, 'read', 1, name "
                f"FROM entry WHERE parent_id = '{clients}'"
            )
    tab = visit(awa, "/shared?by=me&view=people", *how)
    expect(tab.page.locator("main .entry")).to_have_count(100)
    review(tab, "many-people")
    tab.field("Find a person").fill("etoa")
    open_shared_row(tab, "Ben Etoa")
    tab.press("Remove from everything")
    confirm(tab, "Remove")
    expect(tab.page.locator(".toast")).to_contain_text("Ben Etoa", timeout=120_000)
    assert production.rows(f"SELECT count(*), sum(email = '{ben.email}') FROM share") == [(count, 0)]


def test_folder_history_shows_that_a_member_shared_a_copy(visit, production, review, how):
    awa = new_person(production, "Awa Bello")
    clients = awa.mkdir("Clients")
    awa.upload("bail.txt", b"signed", folder=clients)
    ben = add_member(awa, "Ben Etoa", clients)
    tab = visit(ben, "/shared", *how)
    tab.touch(tab.page.get_by_role("link", name="Clients"))
    tab.menu("bail.txt", "More options", "Share a copy")
    tab.press("Copy and share")
    tab.sees("No one else has access")
    tab.press("Close")
    open_history(tab)
    expect(top_dialog(tab).get_by_role("listitem").first).to_contain_text(
        tab.say("Shared a copy: {path}", path="bail.txt")
    )
    review(tab, "history")


def list_offers(user):
    return list(user.cluster.sharing.ListFolderOffers(pb.ListFolderOffersRequest(session_token=user.token)).offers)


def open_offer(visit, recipient, how):
    tab = visit(recipient, "/shared", *how)
    open_shared_row(tab, "Clients")
    tab.expand("Details")
    return tab


def effects(tab, heading):
    return tab.page.get_by_role("region", name=tab.say(heading))


def test_owner_offers_folder_and_editor_accepts_after_seeing_its_access(visit, production, review, how):
    awa = new_person(production, "Awa Bello")
    office = awa.mkdir("Bureau")
    clients = awa.mkdir("Clients", office)
    mbarga = awa.mkdir("Mbarga", clients)
    awa.upload("bail.txt", b"signed", folder=mbarga)
    ben, carl = add_member(awa, "Ben Etoa", clients), add_member(awa, "Carl Fouda", clients)
    dora = add_member(awa, "Dora Ngo", office, permission="read")
    awa.link(mbarga, password="ndop")
    awa.link(clients, access="join_read")
    awa.album("Chantier", mbarga)

    owner = visit(awa, "/shared?by=me", *how)
    owner.menu("Clients", "Share")
    for name in ("Carl Fouda", "Ben Etoa"):
        choose_for(owner, name, "Make owner…")
        owner.sees("{who} will become the owner", who=name)
        expect(effects(owner, "Access that will end")).to_contain_text("Chantier")
        review(owner, "offer")
        confirm(owner, "Send offer")
        expect(panel_row(owner, name)).to_contain_text(owner.say("Offered ownership"))
        if name == "Carl Fouda":
            choose_for(owner, name, "Withdraw offer")
            expect(panel_row(owner, name)).to_contain_text(carl.email)
    review(owner, "offer-pending")
    assert list_offers(carl) == []
    confirm(owner, "Close")
    expect(owner.page.locator("main .entry", has_text="Clients")).to_contain_text(ben.email)

    tab = open_offer(visit, ben, how)
    kept, ended = effects(tab, "Access that will carry over"), effects(tab, "Access that will end")
    expect(kept).to_contain_text(f"Clients/Mbarga · {tab.say('password-protected')}")
    expect(ended).to_contain_text(tab.say("Invitation link"))
    expect(kept).to_contain_text(tab.say("from a parent folder"))
    review(tab, "answer")
    kept.scroll_into_view_if_needed()
    review(tab, "answer-access")
    eve = add_member(awa, "Eve Onana", mbarga)
    confirm(tab, "Accept")
    tab.sees("This folder or its access has just changed. Check the updated details, then try again.")
    expect(kept).to_contain_text(eve.email)
    confirm(tab, "Accept")
    tab.lists("Mbarga")
    assert {share.shared_with_email for share in ben.shares()} == {awa.email, carl.email, dora.email, eve.email}


def test_closing_account_shows_dependent_folders_and_editor_without_space_declines(visit, production, review, how):
    awa = new_person(production, "Awa Bello")
    clients = awa.mkdir("Clients")
    awa.upload("bail.txt", bytes(2000), folder=clients)
    ben = add_member(awa, "Ben Etoa", clients)
    add_member(awa, "Dora Ngo", awa.mkdir("Modèles"), permission="read")
    production.change(f"UPDATE account SET quota_bytes = 1000 WHERE account_id = '{ben.user_id}'")

    owner = visit(awa, "/account", *how)
    owner.expand("Export or close account")
    owner.press("Close account")
    owner.sees("To transfer this folder, first let someone edit it.")
    review(owner, "close-account")
    confirm(owner, "Transfer ownership")
    owner.expand("Details")
    expect(effects(owner, "Access that will carry over")).to_be_visible()
    confirm(owner, "Send offer")
    owner.sees("Withdraw offer")
    confirm(owner, "Continue anyway")
    owner.sees("Close your account?")

    tab = open_offer(visit, ben, how)
    tab.sees("Manage storage")
    expect(top_dialog(tab).get_by_role("button", name=tab.say("Accept"))).to_have_count(0)
    review(tab, "answer-too-large")
    confirm(tab, "Decline")
    expect(effects(tab, "Waiting for your response")).to_have_count(0)
    assert list_offers(awa) == []


def test_office_keeps_its_work_from_first_invitation_to_erased_colleague(visit, console, production, review, how):
    awa, ben, carl = (new_person(production, name) for name in ("Awa Bello", "Ben Etoa", "Carl Fouda"))
    clients = awa.mkdir("Clients")
    awa.upload("bail.txt", b"signed", folder=clients)
    awa.upload("Budget.xlsx", b"60")
    owner = visit(awa, "/", *how)
    for name in ("Budget.xlsx", "Clients"):
        owner.menu(name, "Share")
        enter_people(owner, ben.email)
        owner.field("Access").select_option("write")
        owner.press("Invite")
        expect(panel_row(owner, ben.email)).to_contain_text(owner.say("Hasn't accepted yet"))
        confirm(owner, "Close")
    member = visit(ben, "/shared", *how)
    open_shared_row(member, awa.email)
    confirm(member, "Accept")
    expect(member.page.get_by_role("link", name="Budget.xlsx")).to_be_visible()

    invitation = awa.link(clients, access="join_write").url
    carl.join(invitation)
    owner.menu("Clients", "Share")
    choose_for(owner, "Carl Fouda", "Remove…")
    confirm(owner, "Remove")
    owner.sees("Access removed")
    visit(carl, invitation, *how).sees("Ask the folder's owner to invite you again.")

    choose_for(owner, "Ben Etoa", "Make owner…")
    confirm(owner, "Send offer")
    expect(panel_row(owner, "Ben Etoa")).to_contain_text(owner.say("Offered ownership"))
    member = open_offer(visit, ben, how)
    confirm(member, "Accept")
    member.lists("bail.txt")
    for tab, bookmark in ((member, f"/shared/{clients}"), (owner, "/files/Clients")):
        tab.page.goto(bookmark)
        tab.lists("bail.txt")

    owner.page.goto("/account")
    owner.expand("Export or close account")
    owner.press("Close account")
    expect(top_dialog(owner)).to_contain_text("Budget.xlsx")
    review(owner, "close-account-file")
    admin = console(production, f"/people/{awa.user_id}", *how)
    admin.sees("Shared file")
    admin.press("Remove account")
    expect(top_dialog(admin)).to_contain_text("Budget.xlsx")
    review(admin, "admin-delete-file")

    ben.upload("Budget.xlsx", ben.download(awa.resolve("/Budget.xlsx").file.file_id))
    admin.answer("Remove account")
    admin.press("Delete now")
    admin.answer("Delete now", {"Type {name} to continue": awa.email}, name=awa.email)
    entries = f"SELECT 1 FROM entry WHERE account_id = '{awa.user_id}'"
    production.wait(lambda: production.run_round("purged trash", "closed accounts") or not production.rows(entries))
    member.page.goto(f"/shared/{clients}")
    member.lists("bail.txt")
    for path, content in (("/Clients/bail.txt", b"signed"), ("/Budget.xlsx", b"60")):
        assert ben.download(ben.resolve(path).file.file_id) == content


def test_admin_sees_dependent_folders_and_offers_one_for_a_disabled_account(visit, console, production, review, how):
    awa = new_person(production, "Awa Bello")
    clients = awa.mkdir("Clients")
    awa.upload("bail.txt", b"signed", folder=clients)
    ben = add_member(awa, "Ben Etoa", clients)

    admin = console(production, f"/people/{awa.user_id}", *how)
    admin.press("Remove account")
    expect(top_dialog(admin).locator(".body > :first-child")).to_contain_text("Clients")
    confirm(admin, "Cancel")
    admin.press("Disable")
    expect(top_dialog(admin).locator(".body > :first-child")).to_contain_text("Clients")
    review(admin, "admin-disable")
    top_dialog(admin).locator("[name=reason]").fill("Left the office")
    confirm(admin, "Disable")
    admin.press("Transfer ownership")
    review(admin, "admin-offer")
    confirm(admin, "Send offer")
    admin.sees("Offered to {who}", who=ben.email)
    admin.page.get_by_role("button", name=admin.say("Withdraw offer")).scroll_into_view_if_needed()
    review(admin, "admin-offered")

    tab = visit(ben, "/shared", *how)
    expect(effects(tab, "Waiting for your response")).to_be_visible()
    review(tab, "offers")
    open_shared_row(tab, "Clients")
    tab.expand("Details")
    expect(top_dialog(tab)).to_contain_text(awa.email)
    confirm(tab, "Accept")
    tab.lists("bail.txt")


def test_reopened_offer_says_that_its_transfer_is_already_running(visit, production, review, how):
    awa = new_person(production, "Awa Bello")
    clients = awa.mkdir("Clients")
    ben = add_member(awa, "Ben Etoa", clients)
    awa.offer_folder(clients, ben.email)

    def mark_as_running(route):
        preview = route.fetch().json()
        route.fulfill(json={**preview, "offer": {**preview["offer"], "isRunning": True}})

    tab = visit(ben, "/shared", *how)
    tab.page.route("**/PreviewFolderTransfer", mark_as_running)
    open_shared_row(tab, "Clients")
    tab.expand("Details")
    expect(effects(tab, "Access that will carry over")).to_be_visible()
    running = tab.say("Transferring the folder. This can take a few minutes if it's large.")
    assert top_dialog(tab).get_by_role("status").all_inner_texts() == [running]
    review(tab, "answer-running")


def test_removal_from_everything_does_not_warn_about_the_parent_link_that_it_bars(visit, production, how):
    awa = new_person(production, "Awa Bello")
    office = awa.mkdir("Office")
    awa.link(office, access="join_read")
    add_member(awa, "Ben Etoa", awa.mkdir("Clients", office))
    tab = visit(awa, "/shared", *how)
    tab.press("By person", "link")
    open_shared_row(tab, "Ben Etoa")
    tab.press("Remove from everything")
    tab.sees(COPIES)
    expect(top_dialog(tab).locator(".effects")).not_to_contain_text("Office")
