"""A day's work in real browsers: two colleagues share a folder and send a client a file, and a teacher collects
homework.

Screenshots of the main steps are saved in the test's temporary folder.
"""

from __future__ import annotations

import re

import pytest
import requests
from playwright.sync_api import expect

from support.clients.sharing_tab import (
    CAPTURE_WHATSAPP,
    create_link,
    enter_people,
    link_url,
    new_person,
    open_history,
    panel,
    panel_row,
    sent_on_whatsapp,
)
from support.files.media_files import DOUALA, encode_image, jpeg, scene

pytestmark = pytest.mark.slow

SCREENS = [("phone", "fr"), ("desktop", "en")]


@pytest.fixture
def review(tmp_path):
    """Return a function that takes a screenshot, checks accessibility, and allows a dialog at most one main button."""

    def check(tab, name):
        tab.page.screenshot(path=tmp_path / f"{name}.png")
        tab.assert_accessible()
        assert tab.page.locator("dialog").last.locator(".button.main:visible").count() <= 1

    return check


def expect_author(tab, name, author):
    expect(tab.row(name).get_by_text(author).filter(visible=True)).to_be_visible()


@pytest.mark.parametrize("how", SCREENS)
def test_colleagues_work_in_one_folder_and_send_client_a_copy(visit, idle_cluster, review, how):
    anna, ben = new_person(idle_cluster, "Anna Mbarga"), new_person(idle_cluster, "Ben Etoa")
    team = anna.mkdir("Team", anna.mkdir("Private plans"))
    anna.upload("Contract.txt", b"signed", folder=team)
    ben.upload("Quote.txt", b"1 500")
    ben.upload("Notes.txt", b"call back")

    owner = visit(anna, "/files/Private plans", *how)
    owner.menu("Team", "Share")
    owner.sees("No one else has access")
    expect(owner.field("Hide photo locations")).to_have_count(0)
    review(owner, "share")
    enter_people(owner, ben.email)
    owner.field("Access").select_option("write")
    owner.press("Invite")
    expect(panel_row(owner, ben.email)).to_contain_text(owner.say("Hasn't accepted yet"))
    expect(panel(owner)).not_to_contain_text("Ben Etoa")
    review(owner, "people")
    ben.answer(anna.email)

    # Ben moves a file to the team, changes his mind, moves it again, and copies another.
    member = visit(ben, "/", *how)
    for is_undone in (True, False):
        member.menu("Quote.txt", "Move")
        team_button = member.page.get_by_role("dialog").get_by_role("button", name="Team")
        expect(team_button).to_be_visible()
        review(member, "picker")
        member.touch(team_button)
        member.sees(
            "Files you put here will belong to {owner}, and everyone with access will see them.", owner=anna.email
        )
        member.sees("Their links and shares will stop working, and previous versions won't be moved.")
        member.press("Move here")
        member.sees("Change who has access?")
        member.press("Move")
        member.lists("Notes.txt")
        if is_undone:
            member.press("Undo")
            member.lists("Notes.txt", "Quote.txt")
            assert anna.names(team) == ["Contract.txt"]
        member.expire_toast()
    member.menu("Notes.txt", "Copy")
    member.touch(team_button)
    member.sees("Files you put here will belong to {owner}, and everyone with access will see them.", owner=anna.email)
    member.press("Copy here")
    member.sees("Change who has access?")
    member.press("Copy")
    member.expire_toast()

    member.page.goto("/recent")
    member.lists("Notes.txt", "Quote.txt", "Notes.txt", "Contract.txt")
    expect_author(member, "Contract.txt", "Anna Mbarga")
    expect(member.page.locator("body")).not_to_contain_text("Private plans")
    review(member, "recent")

    member.page.goto(f"/shared/{team}")
    expect_author(member, "Quote.txt", member.say("by you"))
    member.page.evaluate(CAPTURE_WHATSAPP)
    member.menu("Contract.txt", "More options", "Share a copy")
    review(member, "share-copy")
    member.press("Copy and share")
    member.press("Send public link on WhatsApp")
    url = sent_on_whatsapp(member)
    member.sees("Anyone with the link can download")
    review(member, "link")
    assert requests.get(f"{url}?download=1").content == b"signed"
    assert not re.search("Anna|Team|Private plans", requests.get(url).text)
    assert anna.links() == []

    owner.page.goto("/files/Private plans/Team")
    expect_author(owner, "Quote.txt", "Ben Etoa")
    review(owner, "authors")
    open_history(owner)
    expect(owner.page.locator(".folder-history .author").first).to_contain_text("Ben Etoa")
    owner.page.goto("/account")
    owner.page.get_by_role("button", name=owner.say("Close account"), include_hidden=True).dispatch_event("click")
    expect(owner.page.locator(".dependent-folders")).to_contain_text("Team")
    review(owner, "close")


@pytest.mark.parametrize("how", SCREENS)
def test_teacher_collects_homework_without_revealing_it_and_sends_scans(visit, idle_cluster, review, how):
    teacher = new_person(idle_cluster, "Mme Ngo")
    homework, scans = teacher.mkdir("Homework"), teacher.mkdir("Scans")
    teacher.upload("Board.jpg", jpeg())
    tab = visit(teacher, "/", *how, permissions=["clipboard-read", "clipboard-write"])
    tab.page.evaluate(CAPTURE_WHATSAPP)
    tab.menu("Homework", "Share")
    create_link(tab, "File request")
    tab.press("Send request on WhatsApp")
    url = sent_on_whatsapp(tab)
    tab.press("Close")

    pupil = visit(idle_cluster, url, *how)
    pupil.field("Your name").fill("Jean")
    pages = [{"name": f"{n}.jpg", "mimeType": "image/jpeg", "buffer": jpeg(seed=n)} for n in (1, 2, 3)]
    pupil.field("Files").set_input_files(pages)
    pupil.touch(pupil.page.locator("form .button.main"))
    idle_cluster.wait(lambda: len(teacher.names(homework)) == 3)

    # The next day, neither the dialog nor the menu creates a link to the homework without asking.
    tab.menu("Homework")
    expect(tab.page.get_by_role("menu")).not_to_contain_text(tab.say("Copy public link"))
    tab.press("Share", "menuitem")
    tab.sees("Anyone with the link can upload")
    expect(tab.page.get_by_role("button", name="WhatsApp")).to_have_count(0)
    review(tab, "request")
    create_link(tab)
    tab.sees("Share these files?")
    review(tab, "confirm")
    tab.press("Send the file request instead")
    assert link_url(tab) == url
    tab.press("Close")
    assert [link.access for link in teacher.links()] == ["drop"]

    tab.page.goto("/photos")
    expect(tab.link("Board.jpg")).to_be_visible()
    expect(tab.page.locator("[data-id]")).to_have_count(1)
    tab.page.goto("/notices")
    expect(tab.page.locator(".notices li").filter(has_text="Homework")).to_have_text([re.compile("3 fi")])
    review(tab, "notification")

    scan = encode_image(scene((64, 48)), "TIFF")
    teacher.upload("Exam.tif", scan, folder=scans)
    located = encode_image(scene((64, 48)), "TIFF", tiffinfo={34853: {2: (DOUALA[0], 0.0, 0.0)}})
    teacher.upload("Field trip.tif", located, folder=scans)
    tab.page.goto("/")
    tab.menu("Scans", "Share")
    withheld = panel(tab).locator("details .hint")
    expect(withheld).to_contain_text("Field trip.tif")
    review(tab, "withheld")
    create_link(tab)
    url = link_url(tab)
    assert requests.get(f"{url}/Exam.tif?download=1").content == scan
    assert requests.get(f"{url}/Field trip.tif?download=1").status_code == 403
    tab.field("Hide photo locations").uncheck()
    expect(withheld).to_have_count(0)
    assert requests.get(f"{url}/Field trip.tif?download=1").content == located
