"""A teacher, two pupils and an office always know who can see a file, in real browsers.

Screenshots of the main steps are saved in the test's temporary folder.
"""

from __future__ import annotations

import pytest
import requests
from playwright.sync_api import expect

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.sharing_tab import (
    CAPTURE_WHATSAPP,
    choose_for,
    create_link,
    enter_people,
    link_url,
    new_person,
    open_row,
    panel,
    panel_row,
    sent_on_whatsapp,
)
from support.files.media_files import jpeg

SCREENS = [("phone", "fr"), ("desktop", "en")]

pytestmark = [pytest.mark.slow, pytest.mark.parametrize("how", SCREENS, ids=["phone", "desktop"])]

PROMISE = "Other visitors won't see your files."
QUESTION = "Change who has access?"


@pytest.fixture
def review(tmp_path):
    def check(tab, name):
        tab.page.screenshot(path=tmp_path / f"{name}.png")
        tab.assert_accessible()

    return check


def add_members(owner, folder, *names, permission="write"):
    members = [new_person(owner.cluster, name) for name in names]
    for member in members:
        owner.share(folder, member.email, permission)
        member.answer(owner.email)
    return members


def readers(tab, heading):
    return tab.page.get_by_role("region", name=tab.say(heading)).get_by_role("listitem")


def enter_folder(tab, name):
    tab.touch(tab.page.get_by_role("dialog").get_by_role("button", name=name))
    expect(tab.page.locator(".chooser h3").first).to_have_text(name)


@pytest.mark.sample
def test_pupils_cannot_read_each_others_homework_unless_teacher_chooses_that(visit, idle_cluster, review, how):
    teacher = new_person(idle_cluster, "Mme Ngo")
    maths = teacher.mkdir("Maths")
    jean, awa = add_members(teacher, maths, "Jean Fotso", "Awa Bello", permission="read")
    tab = visit(teacher, "/", *how)
    tab.menu("Maths", "Share")
    create_link(tab, "File request")
    tab.sees("Shared with {who}", who=tab.say("{n} other people", n=2))
    review(tab, "request-in-shared-folder")
    tab.press("Create file request")
    private_name = tab.say("{folder} - received files", folder="Maths")
    expect(tab.page.get_by_role("dialog")).to_contain_text(private_name)
    tab.sees("Only you will see the files")
    review(tab, "private-request")
    url = link_url(tab)
    private = teacher.resolve(f"/{private_name}").folder.folder_id

    pupil = visit(jean, url, *how)
    pupil.sees(PROMISE)
    pupil.field("Your name").fill("Jean")
    pupil.field("Files").set_input_files({"name": "sums.txt", "mimeType": "", "buffer": b"2 + 2"})
    pupil.touch(pupil.page.locator("form .button.main"))
    idle_cluster.wait(lambda: teacher.names(private) == ["Jean - sums.txt"])
    classmate = visit(awa, f"/shared/{maths}", *how)
    classmate.sees("This folder is empty")
    classmate.sees("{n} members", n=3)

    # In the reverse order, both kinds of invitation ask first.
    tab.press("Close")
    tab.menu(private_name, "Share")
    create_link(tab, "Invitation link")
    tab.sees("Share these files?")
    tab.press("Back")
    enter_people(tab, awa.email)
    tab.press("Invite")
    tab.sees("Share these files?")
    review(tab, "invite-to-request")
    tab.press("Back")
    assert (teacher.shares(private), [link.access for link in teacher.links()]) == ([], ["drop"])
    tab.press("Invite {n} person", n=1)
    tab.press("Invite anyway")
    expect(panel_row(tab, "Awa Bello")).to_be_visible()
    pupil.page.goto(url)
    pupil.sees("This folder is shared, so other people can see the files you send.")
    expect(pupil.page.get_by_text(pupil.say(PROMISE))).to_have_count(0)
    review(pupil, "upload-page")

    tab.page.goto("/shared?by=me")
    tab.sees("File request")
    expect(tab.page.locator(".mark.public")).to_have_count(0)


def test_reopening_link_asks_before_it_reveals_received_files(visit, idle_cluster, review, how):
    teacher = new_person(idle_cluster, "Mme Ngo")
    maths = teacher.mkdir("Maths")
    link = teacher.link(maths)
    teacher.link(maths, access="drop")
    idle_cluster.change(f"UPDATE link SET until_at = 1 WHERE link_id = '{link.link_id}'")
    tab = visit(teacher, "/", *how)
    tab.menu("Maths", "Share")
    open_row(tab, "Public link")
    for answer, link_count in (("Back", 0), ("Change link anyway", 1)):
        expect(tab.field("Expires")).to_have_value("date")
        tab.field("Expires").select_option("")
        tab.sees("Share these files?")
        review(tab, "reopen-link")
        tab.press(answer)
        expect(panel_row(tab, tab.say("Anyone with the link can download"))).to_have_count(link_count)
        assert teacher.audience(maths).audience.public_links == link_count

    album_id = teacher.album("Trip").album_id
    teacher.link_several(album_id=album_id, access="drop")
    tab.page.goto(f"/albums/{album_id}")
    tab.press("Share")
    open_row(tab, "Public link")
    tab.field("Visitors can").select_option("read")
    tab.sees("Share these files?")
    tab.press("Cancel")
    expect(tab.field("Visitors can")).to_have_value("drop")
    assert teacher.audience(album_id=album_id).audience.public_links == 0


def test_who_has_access_names_people_and_folders_and_changes_can_be_undone(visit, idle_cluster, review, how):
    anna = new_person(idle_cluster, "Anna Mbarga")
    clients = anna.mkdir("Clients")
    bank = anna.mkdir("Bank", clients)
    anna.upload("Loan.txt", b"terms", folder=anna.mkdir("2027", bank))
    add_members(anna, bank, "Ben Etoa", permission="read")
    link = anna.link(bank)
    tab = visit(anna, "/", *how)
    tab.menu("Clients", "Share")
    tab.sees("Shared items inside")
    expect(panel(tab)).not_to_contain_text(tab.say("No one else has access"))
    open_row(tab, "Shared items inside")
    expect(panel_row(tab, "Bank")).to_contain_text(f"{tab.say('Public')}Ben Etoa")
    review(tab, "shared-inside")

    tab.page.goto("/files/Clients/Bank/2027")
    expect(tab.page.locator(".shared-with")).to_contain_text(tab.say("Public"))
    review(tab, "visibly-shared")
    tab.menu("Loan.txt", "Share")
    expect(panel_row(tab, "Ben Etoa")).to_contain_text(tab.say("Members of “{name}”", name="Bank"))
    review(tab, "shared-above")

    idle_cluster.change(f"UPDATE link SET until_at = 1 WHERE link_id = '{link.link_id}'")
    tab.page.goto("/files/Clients")
    tab.menu("Bank", "Share")
    open_row(tab, "Public link")
    tab.sees("This link doesn't work at the moment")
    expect(tab.page.get_by_role("button", name="WhatsApp")).to_have_count(0)
    review(tab, "expired")

    tab.press("Back")
    role = panel(tab).locator(".role-button")
    role.press("Enter")
    review(tab, "role-menu")
    tab.keys("ArrowDown")
    assert [share.permission for share in anna.shares(bank)] == ["read"]
    tab.keys("Enter")
    expect(role).to_have_text(tab.say("Can edit"))
    choose_for(tab, "Ben Etoa", "Remove…")
    tab.press("Remove")
    tab.sees("Access removed")
    assert anna.shares(bank) == []
    review(tab, "removed")
    tab.press("Undo")
    expect(role).to_have_text(tab.say("Can edit"))


def test_copy_for_client_and_private_caption_stay_out_of_shared_folders(visit, idle_cluster, review, how):
    anna = new_person(idle_cluster, "Anna Mbarga")
    office = anna.mkdir("Office")
    anna.upload("Contract.txt", b"signed", folder=office)
    (ben,) = add_members(anna, office, "Ben Etoa")
    family_folders = [ben.mkdir(name) for name in ("Copies partagées", "Shared copies")]
    ben.link(family_folders[0])
    ben.share(family_folders[1], "mother@example.org")
    tab = visit(ben, f"/shared/{office}", *how)
    tab.page.evaluate(CAPTURE_WHATSAPP)
    tab.menu("Contract.txt", "More options", "Share a copy")
    private_name = f"{tab.say('Shared copies')} (2)"
    expect(tab.page.get_by_role("dialog")).to_contain_text(private_name)
    tab.press("Copy and share")
    tab.sees("No one else has access")
    tab.press("Send public link on WhatsApp")
    assert requests.get(f"{sent_on_whatsapp(tab)}?download=1").content == b"signed"
    assert [ben.names(folder) for folder in family_folders] == [[], []]
    assert ben.resolve(f"/{private_name}/Contract.txt").HasField("file")

    ben.link(ben.mkdir("Photos"))
    tab.page.goto("/backup")
    tab.sees("Your “{folder}” folder is shared with {who}.", folder="Photos", who=tab.say("anyone with a public link"))
    review(tab, "backup")

    shared_id, private_id = (anna.upload("Party.jpg", jpeg(), folder=folder).file_id for folder in (office, ""))
    caption = pb.PhotoCaption(file_id=private_id, text="Before I resigned")
    idle_cluster.files.SetCaptions(pb.SetCaptionsRequest(session_token=anna.token, captions=[caption]))
    owner = visit(anna, "/storage/copies", *how)
    owner.page.get_by_label(owner.say("Select {name}", name="Party.jpg"), exact=True).check()
    owner.touch(owner.page.get_by_role("toolbar").get_by_role("button").last)
    owner.sees("A caption is in the trash too, because more people can see the copy you kept.")
    review(owner, "caption")
    details = idle_cluster.files.GetPhotoDetails(pb.GetPhotoDetailsRequest(session_token=ben.token, file_id=shared_id))
    assert not details.caption.text


@pytest.mark.sample
def test_moving_copying_and_restoring_ask_before_changing_who_has_access(visit, idle_cluster, review, how):
    anna = new_person(idle_cluster, "Anna Mbarga")
    office = anna.mkdir("Office")
    anna.mkdir("Accounts", office)
    ben, _ = add_members(anna, office, "Ben Etoa", "Cleo Ndi")
    member = visit(ben, f"/shared/{office}", *how)
    for answer in ("Cancel", "Move"):
        member.menu("Accounts", "Move")
        enter_folder(member, member.say("Files"))
        member.press("Move here")
        lost = [f"Anna Mbarga ({anna.email})", member.say("{n} other person", n=1)]
        expect(readers(member, "Who will lose access")).to_have_text(lost)
        member.sees("The owner will be notified.")
        review(member, "move-out")
        assert [folder.folder_name for folder in anna.ls(office).folders] == ["Accounts"]
        member.press(answer)
    member.sees("This folder is empty")
    owner = visit(anna, "/notices", *how)
    expect(owner.page.locator(".notices li").filter(has_text="Accounts")).to_contain_text(ben.email)
    review(owner, "notification")

    # Albums are only mentioned when something would leave one.
    albums_note = "Albums don't follow a move to someone else's drive, so these items will leave your albums."
    ben.album("Kribi", ben.upload("Beach.jpg", jpeg()).file_id)
    member.page.goto("/")
    for name, note_count in (("Accounts", 0), ("Beach.jpg", 1)):
        member.menu(name, "Move")
        enter_folder(member, "Office")
        review(member, "picker")
        member.press("Move here")
        expect(readers(member, "Who will get access")).to_have_count(2)
        expect(member.page.get_by_text(member.say(albums_note))).to_have_count(note_count)
        review(member, "move-in")
        member.press("Cancel")

    anna.upload("Salaries.txt", b"secret")
    owner.page.goto("/")
    owner.menu("Salaries.txt", "Copy")
    enter_folder(owner, "Office")
    owner.press("Copy here")
    expect(readers(owner, "Who will get access").filter(has_text="Cleo Ndi")).to_be_visible()
    owner.press("Cancel")
    if how[0] == "desktop":
        owner.row("Salaries.txt").drag_to(owner.row("Office"))
        owner.sees(QUESTION)
        owner.press("Cancel")
    assert anna.names(office) == []

    owner.page.goto("/trash")
    owner.press("Restore all")
    owner.sees(QUESTION)
    owner.press("Cancel")
    owner.press("Restore")
    expect(readers(owner, "Who will get access")).to_have_count(2)
    review(owner, "restore")
    owner.press("Restore")
    owner.sees("Restored to “{folder}”.", folder="Office")
