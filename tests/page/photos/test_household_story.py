"""Scenario test in which two people import, hide, share, search and tidy up photos on their phones.

It uses the production defaults. Ada uses the web app in French.
"""

from __future__ import annotations

import json
import re
import zipfile
from contextlib import contextmanager

import pytest
from playwright.sync_api import expect

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.simulated_phone import Phone
from support.media_files import jpeg

pytestmark = pytest.mark.slow

WEDDING = ["IMG_20250614_110000.jpg", "IMG_20250615_090000.jpg"]
MARKET = "IMG_20240302_100000.jpg"
HIS_PHOTOS = ["PXL_20250614_180000.jpg", "PXL_20230105_080000.jpg"]


def store(user, names):
    """Upload distinct photos to the Photos folder and return their IDs. They're dated by file name."""
    folder_id = user.mkdir("Photos")
    contents = [jpeg(None) + name.encode() for name in names]
    return [user.upload(*file, folder=folder_id).file_id for file in zip(names, contents, strict=True)]


def describe(user, file_id, text, *people):
    caption = pb.PhotoCaption(file_id=file_id, text=text, people=people)
    user.cluster.files.SetCaptions(pb.SetCaptionsRequest(session_token=user.token, captions=[caption]))


@contextmanager
def within_taps(tab, max_taps):
    """Open the home page and check that the block needs at most `max_taps` taps. Enter counts as a tap."""
    tab.page.goto("/")
    tab.page.evaluate("""() => {
        window.taps = 0;
        addEventListener("pointerdown", () => taps++, true);
        addEventListener("keydown", ({ key }) => key === "Enter" && taps++, true);
    }""")
    yield
    assert 0 < tab.page.evaluate("taps") <= max_taps


def open_photos(tab):
    tab.page.locator(".places").get_by_role("link", name="Photos").tap()


def shows(tab, *names):
    for name in names:
        expect(tab.link(name)).to_be_visible()
    expect(tab.page.locator("[data-id]")).to_have_count(len(names))


def finds(tab, words, *names):
    tab.search(words)
    tiles = tab.page.locator(".first-tiles")
    for name in names:
        expect(tiles.get_by_label(name)).to_be_visible()
    expect(tiles.get_by_role("link")).to_have_count(len(names))


def test_a_couple_shares_and_finds_their_photos(visit, production):
    ada = production.enroll("ada@example.org")
    ben = production.enroll("ben@example.org")
    first_id, second_id, _ = store(ada, [*WEDDING, MARKET])
    ada.album("Mariage d’Ada", first_id, second_id)
    describe(ada, first_id, "Devant l’église", "Noël Obi")
    describe(ben, store(ben, HIS_PHOTOS)[0], "<b>First dance</b>", "Noël Obi")
    her = visit(ada, "/", "phone", "fr")
    him = visit(ben, "/", "phone")

    he_shares_and_she_sees_his_photos(him, her)
    she_searches(her)
    she_adds_his_photo_to_her_album(her, ada)
    he_imports_hides_and_tidies(him, her, ben)
    ben.unshare(ben.shares()[0].share_token)
    only_her_copy_stays(her, ben.resolve("/Photos").folder.folder_id)


def he_shares_and_she_sees_his_photos(him, her):
    with within_taps(him, 5):
        open_photos(him)
        him.press("More options")
        him.press("Share my photos with…", "menuitem")
        him.sees("but can still open them from the folder")
        him.field("Email addresses").tap()
        him.field("Email addresses").fill("ada@example.org")
        him.press("Invite")
        expect(him.page.get_by_label("Access: ada@example.org")).to_have_value("read")
    him.is_accessible()

    with within_taps(her, 3):
        open_photos(her)
        shows(her, *WEDDING, MARKET)
        her.page.get_by_role("button", name="ben@example.org").tap()
        her.press("Accept")
        shows(her, *HIS_PHOTOS)
    her.is_accessible()

    her.link(HIS_PHOTOS[0]).tap()
    expect(her.page.get_by_role("main")).to_contain_text("<b>First dance</b>")
    expect(her.page.get_by_role("button", name=her.say("Delete"))).to_have_count(0)
    her.is_accessible()
    her.press("Next")
    her.press("Back to photos", "link")
    shows(her, *HIS_PHOTOS)
    her.page.go_back()
    shows(her, *WEDDING, MARKET)


def she_searches(her):
    finds(her, "eglise", WEDDING[0])
    finds(her, "noel", WEDDING[0], HIS_PHOTOS[0])
    her.is_accessible()
    finds(her, "photos du 15 juin 2025", WEDDING[1])
    her.press("Show all", "link")
    shows(her, WEDDING[1])
    her.link(WEDDING[1]).tap()
    her.press("Edit caption")
    her.field("Caption").fill("Le gâteau")
    her.press("Save")
    expect(her.page.get_by_role("main")).to_contain_text("Le gâteau")

    with within_taps(her, 3):
        her.field("Search all files").tap()
        her.search("mariage")
        her.page.get_by_role("link", name="Mariage d’Ada").tap()
        shows(her, *WEDDING)
    expect(her.page.get_by_text(re.compile(r"14\W+15 juin 2025"))).to_be_visible()
    her.is_accessible()


def she_adds_his_photo_to_her_album(her, ada):
    used_before = ada.storage().used_bytes
    # Adding the photo again must not create a second copy.
    for _ in range(2):
        her.press("More")
        her.press("Add photos", "menuitem")
        her.page.get_by_role("button", name="ben@example.org").tap()
        her.link(HIS_PHOTOS[0]).tap()
        expect(her.page.locator(".adding-bar")).to_contain_text("de votre espace")
        her.is_accessible()
        her.page.get_by_role("button", name="Ajouter 1 photo").tap()
        shows(her, *WEDDING, HIS_PHOTOS[0])
    her.press("More")
    name, path = her.download(lambda: her.press("Download", "menuitem"))
    with zipfile.ZipFile(path) as archive:
        assert (name, sorted(archive.namelist())) == ("Mariage d’Ada.zip", [*WEDDING, HIS_PHOTOS[0]])
        assert ada.storage().used_bytes - used_before == len(archive.read(HIS_PHOTOS[0]))


def he_imports_hides_and_tidies(him, her, ben):
    export = {}
    for name, fields in {"beach.jpg": {"description": "Kribi"}, "secret.jpg": {"inLockedFolder": True}}.items():
        export[f"Takeout/{name}"] = jpeg(None) + name.encode()
        export[f"Takeout/{name}.json"] = json.dumps({"photoTakenTime": {"timestamp": "1550145600"}, **fields}).encode()
    phone = Phone(him)
    phone.write(export)
    phone.pick("Takeout")
    him.page.goto("/backup/takeout")
    him.press("Choose Takeout folder")
    him.press("Import")
    him.sees("Import another folder")

    him.page.goto("/photos")
    him.link(HIS_PHOTOS[1]).tap()
    him.press("More")
    him.press("Hide from Photos", "menuitem")
    him.sees("Hidden from Photos, but not locked")
    him.is_accessible()
    him.page.goto("/photos")
    him.press("More options")
    him.press("Hidden from Photos", "menuitem")
    him.lists("Locked Folder", HIS_PHOTOS[1])

    ben.upload("copy.jpg", export["Takeout/beach.jpg"], folder=ben.mkdir("To print"))
    him.page.goto("/storage/copies")
    him.press("Select extra copies")
    him.page.get_by_role("button", name="to trash").tap()
    expect(him.page.get_by_role("dialog")).to_contain_text("To print")
    him.press("Move copies to trash")
    him.sees("No duplicates found.")

    her.page.goto(f"/photos?folder={ben.resolve('/Photos').folder.folder_id}")
    shows(her, HIS_PHOTOS[0], "beach.jpg")
    finds(her, "kribi", "beach.jpg")


def only_her_copy_stays(her, folder_id):
    her.page.goto(f"/photos?folder={folder_id}")
    her.sees("No longer shared")
    her.press("My photos")
    shows(her, *WEDDING, MARKET, HIS_PHOTOS[0])
    expect(her.page.get_by_text("ben@example.org")).to_have_count(0)
    finds(her, "dance", HIS_PHOTOS[0])
