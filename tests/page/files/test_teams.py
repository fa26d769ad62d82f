"""Create, use and manage teams in the web app and the admin console, on a small phone.

Screenshots of the main steps are saved in the test's temporary folder.
"""

from __future__ import annotations

import pytest
from playwright.sync_api import expect

from support.clients.dav_client import DavClient
from support.clients.sharing_tab import choose_for, create_link, new_person, open_shared_row, panel, panel_row
from support.clients.team_client import call, call_as_admin, create_team, is_link_open
from support.clusters.settings import IDLE
from support.payments.shop_words import find_shop_words
from support.processes.program import free_port
from support.servers.campay_sandbox import SandboxServer

pytestmark = [
    pytest.mark.slow,
    pytest.mark.parametrize("language", ["fr", pytest.param("en", marks=pytest.mark.soak)]),
]

LOG_NOTE = "Managers can see who opens files."
AN_HOUR_AGO = "new Date(Date.now() - (new Date().getTimezoneOffset() + 60) * 60_000).toISOString().slice(0, 16)"
PHONE = {"width": 360, "height": 740}


@pytest.fixture(scope="module")
def shop(make_shared_cluster):
    with SandboxServer(pace=0.25) as campay:
        yield make_shared_cluster(nodes=2, capacity_gb=200, web_port=free_port(), **IDLE, **campay.variables())


@pytest.fixture
def awa(shop):
    return new_person(shop, "Awa Bello")


@pytest.fixture
def open_phone(visit, language):
    return lambda user, path: visit(user, path, "phone", language, viewport=PHONE)


@pytest.fixture
def review(tmp_path, language):
    def check(tab, name):
        expect(tab.page.locator("[aria-busy=true]:visible")).to_have_count(0)
        tab.page.screenshot(path=tmp_path / f"{name}-{language}.png")
        assert "@team.invalid" not in tab.page.content()
        tab.assert_accessible()

    return check


def list_folders(user, folder_id):
    return [folder.folder_name for folder in user.ls(folder_id).folders]


def open_managed(tab, row):
    tab.touch(tab.page.locator("main .entry").get_by_text(tab.say(row), exact=True))


@pytest.mark.sample
def test_new_team_invites_a_member_and_buys_its_own_storage(shop, awa, open_phone, review):
    ben, own_quota = new_person(shop, "Ben Etoa"), awa.quota()
    tab = open_phone(awa, "/shared")
    open_shared_row(tab, tab.say("New team"))
    tab.field("Name").fill("Atelier Bois")
    tab.press("Create")
    tab.field("Names or email addresses").fill(ben.email)
    review(tab, "new-team-add-people")
    tab.press("Invite")
    expect(panel_row(tab, ben.email)).to_contain_text(tab.say("Hasn't accepted yet"))
    tab.press("Close")
    tab.sees("This team has no storage yet, so no one can add files.")
    review(tab, "team-without-storage")

    member = open_phone(ben, "/shared")
    open_shared_row(member, "Atelier Bois")
    member.sees(LOG_NOTE)
    review(member, "invitation")
    member.press("Accept")
    expect(member.page.get_by_role("link", name="Atelier Bois")).to_be_visible()

    tab.press("Buy storage", "link")
    tab.sees("The team has no storage available.")
    expect(tab.field("This is a gift")).to_have_count(0)
    review(tab, "buy")
    tab.press("Continue")
    tab.field("MTN MoMo or Orange Money").fill("670 00 00 01")
    tab.keys("Enter")
    tab.sees("Thank you. We've received your payment.")
    tab.page.reload()
    expect(tab.page.locator(".receipt")).to_contain_text("Atelier Bois")
    review(tab, "receipt")
    [team] = call(awa, "ListTeams").teams
    assert (team.quota_bytes > 0, awa.quota()) == (True, own_quota)
    tab.press("Close", "link")
    tab.sees("Payments")
    review(tab, "manage-team-after-buying")

    tab.page.goto("/shared")
    expect(tab.page.locator("main a.entry-text")).to_have_count(1)
    review(tab, "shared-teams")


def test_editor_creates_links_and_manager_keeps_one_when_removing_them(shop, awa, open_phone, review):
    team = create_team(awa, "Studio")
    ben = team.add(new_person(shop, "Ben Etoa"))
    awa.mkdir("Clients", team.folder_id)
    plans_link = ben.link(awa.mkdir("Plans", team.folder_id))

    editor = open_phone(ben, f"/shared/{team.folder_id}")
    editor.menu("Clients", "Share")
    create_link(editor)
    editor.press("Back")
    editor.sees(LOG_NOTE)
    expect(panel(editor)).not_to_contain_text(editor.say("Invitation link"))
    review(editor, "share-as-editor")
    [clients_link] = [link for link in ben.links() if link.name == "Clients"]

    tab = open_phone(awa, f"/shared/{team.folder_id}")
    tab.sees("Managers only")
    review(tab, "team-folder")
    tab.press("Managers only", "link")
    tab.sees("This folder is empty")
    expect(tab.page.locator("h1")).to_have_text(tab.say("Managers only"))
    expect(tab.field("Share this folder")).to_have_count(0)
    review(tab, "managers-only")
    tab.page.go_back()
    tab.press("Share this folder")
    create_link(tab, "File request")
    tab.sees("Only managers will see the files")
    tab.press("Create file request")
    tab.sees("Nothing received yet")
    assert len(awa.ls(team.managers_folder_id).folders) == 1
    tab.press("Back")
    choose_for(tab, "Ben Etoa", "Also manage members, storage and the “Managers only” folder")
    expect(panel_row(tab, "Ben Etoa")).to_contain_text(tab.say("Manager"))
    review(tab, "share-as-manager")
    team.acted_by(ben).add_key("Scanner", folder="/Studio")

    choose_for(tab, "Ben Etoa", "Can view")
    tab.sees("Access keys that will stop working")
    tab.sees("Any link that this member created will be suspended if it gives more access than the new role.")
    review(tab, "demote-manager")
    tab.press("Cancel")
    choose_for(tab, "Ben Etoa", "Remove…")
    expect(panel(tab)).to_contain_text("Scanner")
    panel_row(tab, "Clients").get_by_role("checkbox").check()
    review(tab, "remove-member")
    tab.press("Remove")
    tab.sees("Access removed")
    assert (team.role_of(ben), is_link_open(clients_link), is_link_open(plans_link)) == (None, True, False)

    tab.page.goto("/teams/studio/shared?by=me")
    tab.sees("suspended because its creator no longer has enough access")
    review(tab, "team-links")
    tab.press("More options for {name}", name="Plans")
    tab.touch(tab.page.get_by_role("menuitem", name=tab.say("Turn back on")))
    expect(panel(tab)).to_contain_text(ben.email)
    expect(panel(tab)).to_contain_text("/Studio/Plans")
    review(tab, "leavers-link")
    assert not is_link_open(plans_link)
    tab.press("Turn back on")
    expect(tab.page.locator("main .badge")).to_have_count(0)
    assert is_link_open(plans_link)

    visitor = open_phone(new_person(shop, "Carl Fouda"), team.owner.link(team.folder_id, access="join_read").url)
    visitor.sees(LOG_NOTE)
    review(visitor, "join-by-link")


@pytest.mark.parametrize("device", ["phone", "desktop"])
def test_manager_turns_access_back_on_after_a_move_to_managers_only(shop, awa, visit, language, review, device):
    team, ben = create_team(awa), new_person(shop, "Ben Etoa")
    folder_id = awa.mkdir("Paie", team.folder_id)
    link = team.add(ben).link(folder_id)
    team.owner.share(folder_id, "comptable@example.org", "write")
    team.owner.add_key("Scanner", folder=team.owner.resolve("", folder_id).path)
    awa.move(folder_id, team.managers_folder_id)

    size = {"viewport": PHONE} if device == "phone" else {}
    tab = visit(awa, f"/shared/{team.managers_folder_id}", device, language, **size)
    expect(tab.page.locator("main")).to_contain_text("Paie")
    expect(tab.page.locator(".mark.public")).to_have_count(0)
    tab.page.goto("/notices")
    expect(tab.page.locator("main")).to_contain_text("comptable@example.org")
    review(tab, "suspended-notification")

    tab.page.goto(f"/teams/{team.short_name}/shared?by=me")
    tab.press("More options for {name}", name="Paie")
    review(tab, "suspended-menu")
    tab.touch(tab.page.get_by_role("menuitem", name=tab.say("Share")).first)
    tab.sees("suspended after a move to Managers only")
    expect(tab.page.locator(".mark.public")).to_have_count(0)
    review(tab, "suspended-panel")
    tab.press("Turn back on")
    tab.sees("This folder is in Managers only. The link will also give access to anything added to it later.")
    expect(panel(tab)).to_contain_text(ben.email)
    expect(panel(tab)).to_contain_text(tab.say("No longer has this access, but may still have the link"))
    review(tab, "resume-link")
    assert not is_link_open(link)
    tab.press("Turn back on")
    expect(panel(tab).locator(".mark.public:visible")).to_have_count(1)
    assert is_link_open(link)

    tab.page.goto(f"/teams/{team.short_name}/keys")
    tab.sees("Suspended, because its folder was moved to Managers only")
    review(tab, "suspended-key")
    tab.touch(tab.page.get_by_role("button", name=tab.say("Turn back on")))
    review(tab, "resume-key")
    tab.touch(tab.page.get_by_role("dialog").get_by_role("button", name=tab.say("Turn back on")))
    expect(tab.page.get_by_role("button", name=tab.say("Turn back on"))).to_have_count(0)
    assert [key.state for key in call(team.owner, "ListAccessKeys").keys] == ["active"]

    awa.upload("virus.txt", b"virus", folder=team.managers_folder_id)
    tab.page.goto(f"/teams/{team.short_name}")
    open_managed(tab, "Rewind…")
    tab.field("Undo all changes since").fill(tab.page.evaluate(AN_HOUR_AGO))
    expect(tab.page.locator(".rewind [type=submit]")).to_be_visible()
    tab.field("Folder to rewind").select_option(tab.say("Managers only"))
    tab.sees("Rewind “{name}”", name=tab.say("Managers only"))
    expect(tab.page.locator(".rewind")).to_contain_text("virus.txt")
    review(tab, "rewind-managers-only")
    tab.field("Folder to rewind").select_option(index=0)
    expect(tab.page.locator(".rewind")).not_to_contain_text("virus.txt")


def test_manage_team_acts_on_the_team_and_never_on_the_manager(shop, awa, open_phone, review):
    team = create_team(awa, "Compta")
    for name, folder_id in (("mine.txt", ""), ("pay.txt", team.managers_folder_id)):
        awa.upload(name, b"text", folder=folder_id)
        awa.delete(awa.resolve(f"/{name}", folder_id).file.file_id)

    tab = open_phone(awa, "/teams/compta/unknown")
    tab.sees("Buy storage")
    review(tab, "manage-team")
    open_managed(tab, "Trash")
    tab.sees("Original location: {folder}", folder=tab.say("Managers only"))
    review(tab, "team-trash")
    tab.press("Empty trash")
    tab.sees("Empty the trash for “{name}”?", name="Compta")
    tab.press("Empty trash")
    tab.sees("The team's trash is empty")
    assert [entry.name for entry in call(awa, "ListTrash").entries] == ["mine.txt"]

    tab.page.goto("/teams/compta/keys")
    tab.press("New key")
    tab.field("What's this key for?").fill("Factures")
    tab.field("Allow creating links").check()
    review(tab, "team-key-form")
    tab.press("Create key")
    tab.sees("Your new access key")
    tab.press("Close")
    tab.sees("Created by {who}", who=awa.email)
    review(tab, "team-keys")
    assert [(key.folder, key.can_link) for key in call(team.owner, "ListAccessKeys").keys] == [("/Compta", True)]

    tab.press("Manage team", "link")
    open_managed(tab, "History")
    tab.sees("Trash emptied")
    review(tab, "team-history")
    # The Buy button must be there from the start, or its arrival would move the rows under the manager's finger.
    tab.page.route("**/teams/*/PaymentService/GetStorageTiers", lambda route: route.abort())
    tab.press("Manage team", "link")
    tab.sees("Close team")
    assert tab.page.locator(".manage-team").get_by_role("link", name=tab.say("Buy storage")).is_visible()
    tab.page.unroute("**/teams/*/PaymentService/GetStorageTiers")
    open_managed(tab, "Rename")
    tab.field("Name").fill("Finances")
    tab.keys("Enter")
    expect(tab.page.locator("h1")).to_contain_text("Finances")
    tab.enter_code(awa.email, lambda: open_managed(tab, "Close team"))
    tab.sees("The team “{name}” is closed", name="Finances")
    review(tab, "closed-team")
    person = call(awa, "WhoAmI")
    assert (person.full_name, person.closes_at) == ("Awa Bello", "")
    tab.page.goto("/notices")
    expect(tab.page.locator("a[href^='/teams/compta']").first).to_contain_text("Finances")
    review(tab, "team-notification")
    tab.touch(tab.page.locator("a[href^='/teams/compta']").first)
    tab.press("Reopen team")
    tab.sees("Buy storage")


def test_manager_is_warned_about_a_mass_change_and_rewinds_the_team(shop, awa, open_phone, review):
    team = create_team(awa, "Archives")
    device = DavClient(team.add(new_person(shop, "Ben Etoa")))
    for number in range(12):
        awa.upload(f"{number}.txt", b"plain", folder=team.folder_id)
    with shop.transaction("rw") as cursor:
        for table in ("entry", "version"):
            cursor.execute(f"UPDATE {table} SET created_at = created_at - 3600000000")
    for number in range(12):
        device("PUT", f"/shared/archives/Archives/{number}.txt", 204, "encrypted")
    shop.change("UPDATE job SET due_at = 0 WHERE kind = 'mass_change'")
    shop.run_round("rewinds")

    tab = open_phone(awa, "/")
    tab.sees("In the team “{name}”:", name="Archives")
    review(tab, "mass-change-warning")
    tab.press("Rewind…")
    expect(tab.page.locator(".reverted summary")).to_contain_text("12")
    review(tab, "team-rewind")
    tab.press("Rewind to this point")
    expect(tab.page.locator(".mass-change")).to_have_count(0)
    assert len(device.read("/shared/archives/Archives/0.txt")) == len(b"plain")


def test_manager_moves_a_folder_and_its_file_request_to_the_team(shop, awa, open_phone, review):
    team = create_team(awa, "Chantier")
    team.add(new_person(shop, "Ben Etoa"))
    awa.mkdir("Plans", team.folder_id)
    office = awa.mkdir("Bureau")
    clients = awa.mkdir("Clients", office)
    awa.upload("bail.txt", b"signed", folder=clients)
    dora = new_person(shop, "Dora Ngo")
    awa.share(office, dora.email, "read")
    dora.answer(awa.email)
    call(awa, "CreateLink", file_id=awa.mkdir("Reçus"), for_folder_id=clients, options={"access": "drop"})

    tab = open_phone(awa, "/files/Bureau/Clients")
    tab.lists("bail.txt")
    tab.press("Folder options")
    tab.press("Move to a team…", "menuitem")
    expect(panel(tab)).to_contain_text("Ben Etoa")
    review(tab, "move-to-team")
    tab.press("Move")
    tab.page.wait_for_url("**/shared/*")
    tab.lists("bail.txt")
    assert (list_folders(awa, office), list_folders(awa, team.managers_folder_id)) == ([], ["Reçus"])
    assert dora.email in {share.shared_with_email for share in team.owner.shares()}


def test_admin_creates_and_staffs_a_team(shop, awa, console, review, language):
    admin = console(shop, "/teams", "phone", language)
    admin.page.set_viewport_size(PHONE)
    admin.press("New team")
    admin.answer("Create", {"Name": "Direction", "Quota (optional)": "1 GB"})
    admin.sees("This team has no manager, so no one in it can add or remove people.")
    admin.press("Add member")
    admin.field("Role").select_option("manager")
    admin.answer("Add member", {"Email address or username (for example, lea)": awa.email})
    expect(admin.page.get_by_role("row").filter(has_text=awa.email).first).to_contain_text(admin.say("Manager"))
    for action in ("Sign-in link", "Create key"):
        expect(admin.page.get_by_role("button", name=admin.say(action))).to_have_count(0)
    review(admin, "admin-team")
    assert [(team.name, team.role) for team in call(awa, "ListTeams").teams] == [("Direction", "manager")]

    admin.page.goto("/admin/people?q=Direction")
    admin.sees("Team · {team}", team="direction")
    review(admin, "admin-accounts")
    admin.page.goto("/admin/teams")
    expect(admin.page.get_by_role("row").filter(has_text="Direction")).to_contain_text(awa.email)
    review(admin, "admin-teams")
    admin.page.goto(f"/admin/people/{awa.user_id}")
    expect(admin.page.get_by_role("link", name="Direction")).to_be_visible()


def test_team_without_storage_is_sent_to_the_admin_if_nothing_is_for_sale(shop, awa, open_phone, review):
    def set_selling(is_on):
        call_as_admin(shop, "SetSite", settings={"sells": is_on}, change=["sells"])

    team = create_team(awa, "Famille", quota_bytes=0)
    set_selling(False)
    try:
        tab = open_phone(awa, f"/shared/{team.folder_id}")
        tab.press("Ask the admin", "link")
        tab.sees("Ask the admin for more storage.")
        review(tab, "manage-team-without-shop")
        assert find_shop_words(tab.page.inner_text("body")) == []
    finally:
        set_selling(True)
