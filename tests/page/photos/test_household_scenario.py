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
from support.clients.sharing_tab import enter_people, panel_row
from support.clients.simulated_phone import choose_takeout
from support.files.media_files import jpeg

pytestmark = pytest.mark.slow

WEDDING = ["IMG_20250614_110000.jpg", "IMG_20250615_090000.jpg"]
MARKET = "IMG_20240302_100000.jpg"
BEN_PHOTOS = ["PXL_20250614_180000.jpg", "PXL_20230105_080000.jpg"]


def store(user, names):
    """Upload distinct photos to the Photos folder and return their IDs. They're dated by file name."""
    folder_id = user.mkdir("Photos")
    contents = [jpeg(None) + name.encode() for name in names]
    return [user.upload(*file, folder=folder_id).file_id for file in zip(names, contents, strict=True)]


def set_caption(user, file_id, text, *people):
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


def expect_photos(tab, *names):
    for name in names:
        expect(tab.link(name)).to_be_visible()
    expect(tab.page.locator("[data-id]")).to_have_count(len(names))


def expect_results(tab, words, *names):
    tab.search(words)
    tiles = tab.page.locator(".first-tiles")
    for name in names:
        expect(tiles.get_by_label(name)).to_be_visible()
    expect(tiles.get_by_role("link")).to_have_count(len(names))


def test_household_shares_and_searches_photos(visit, production, tmp_path):
    ada = production.enroll("ada@example.org")
    ben = production.enroll("ben@example.org")
    first_id, second_id, _ = store(ada, [*WEDDING, MARKET])
    ada.album("Mariage d’Ada", first_id, second_id)
    set_caption(ada, first_id, "Devant l’église", "Noël Obi")
    set_caption(ben, store(ben, BEN_PHOTOS)[0], "<b>First dance</b>", "Noël Obi")
    ada_tab = visit(ada, "/", "phone", "fr")
    ben_tab = visit(ben, "/", "phone")

    share_and_view_photos(ben_tab, ada_tab)
    search_photos(ada_tab)
    add_shared_photo_to_album(ada_tab, ada)
    import_hide_and_deduplicate(ben_tab, ada_tab, ben, tmp_path)
    folder_id = ben.resolve("/Photos").folder.folder_id
    ben.unshare(ben.shares(folder_id)[0].share_token)
    check_only_own_copy_remains(ada_tab, folder_id)


def share_and_view_photos(ben_tab, ada_tab):
    with within_taps(ben_tab, 5):
        open_photos(ben_tab)
        ben_tab.press("More options")
        ben_tab.press("Share my photos with…", "menuitem")
        ben_tab.sees("but can still open them from the folder")
        enter_people(ben_tab, "ada@example.org")
        ben_tab.press("Invite")
        expect(panel_row(ben_tab, "ada@example.org")).to_contain_text("Can view")
    ben_tab.assert_accessible()

    with within_taps(ada_tab, 3):
        open_photos(ada_tab)
        expect_photos(ada_tab, *WEDDING, MARKET)
        ada_tab.page.get_by_role("button", name="ben@example.org").tap()
        ada_tab.press("Accept")
        expect_photos(ada_tab, *BEN_PHOTOS)
    ada_tab.assert_accessible()

    ada_tab.link(BEN_PHOTOS[0]).tap()
    expect(ada_tab.page.get_by_role("main")).to_contain_text("<b>First dance</b>")
    expect(ada_tab.page.get_by_role("button", name=ada_tab.say("Delete"))).to_have_count(0)
    ada_tab.assert_accessible()
    ada_tab.press("Next")
    ada_tab.press("Back to photos", "link")
    expect_photos(ada_tab, *BEN_PHOTOS)
    ada_tab.page.go_back()
    expect_photos(ada_tab, *WEDDING, MARKET)


def search_photos(ada_tab):
    expect_results(ada_tab, "eglise", WEDDING[0])
    expect_results(ada_tab, "noel", WEDDING[0], BEN_PHOTOS[0])
    ada_tab.assert_accessible()
    expect_results(ada_tab, "photos du 15 juin 2025", WEDDING[1])
    ada_tab.press("Show all", "link")
    expect_photos(ada_tab, WEDDING[1])
    ada_tab.link(WEDDING[1]).tap()
    ada_tab.press("Edit caption")
    ada_tab.field("Caption").fill("Le gâteau")
    ada_tab.press("Save")
    expect(ada_tab.page.get_by_role("main")).to_contain_text("Le gâteau")

    with within_taps(ada_tab, 3):
        ada_tab.field("Search all files").tap()
        ada_tab.search("mariage")
        ada_tab.page.get_by_role("link", name="Mariage d’Ada").tap()
        expect_photos(ada_tab, *WEDDING)
    expect(ada_tab.page.get_by_text(re.compile(r"14\W+15 juin 2025"))).to_be_visible()
    ada_tab.assert_accessible()


def add_shared_photo_to_album(ada_tab, ada):
    used_before = ada.storage().used_bytes
    # Adding the photo again must not create a second copy.
    for _ in range(2):
        ada_tab.press("More")
        ada_tab.press("Add photos", "menuitem")
        ada_tab.page.get_by_role("button", name="ben@example.org").tap()
        ada_tab.link(BEN_PHOTOS[0]).tap()
        expect(ada_tab.page.locator(".adding-bar")).to_contain_text(re.compile("occupera .+ dans votre drive"))
        ada_tab.assert_accessible()
        ada_tab.page.get_by_role("button", name="Ajouter 1 élément").tap()
        expect_photos(ada_tab, *WEDDING, BEN_PHOTOS[0])
    ada_tab.press("More")
    name, path = ada_tab.download(lambda: ada_tab.press("Download", "menuitem"))
    with zipfile.ZipFile(path) as archive:
        assert (name, sorted(archive.namelist())) == ("Mariage d’Ada.zip", [*WEDDING, BEN_PHOTOS[0]])
        assert ada.storage().used_bytes - used_before == len(archive.read(BEN_PHOTOS[0]))


def import_hide_and_deduplicate(ben_tab, ada_tab, ben, tmp_path):
    export = {}
    facts = {
        "beach.jpg": {"description": "Kribi"},
        "secret.jpg": {"inLockedFolder": True},
        "team.jpg": {"description": "My last day"},
    }
    for name, fields in facts.items():
        export[f"Takeout/{name}"] = jpeg(None) + name.encode()
        export[f"Takeout/{name}.json"] = json.dumps({"photoTakenTime": {"timestamp": "1550145600"}, **fields}).encode()
    ben.share(ben.upload("team.jpg", export["Takeout/team.jpg"]).file_id, "colleague@example.org")
    ben_tab.page.goto("/backup/takeout")
    choose_takeout(ben_tab, tmp_path, export)
    ben_tab.press("Import")
    ben_tab.sees("Captions and names weren't added to photos that you've already shared.")

    ben_tab.page.goto("/photos")
    ben_tab.link(BEN_PHOTOS[1]).tap()
    ben_tab.press("More")
    ben_tab.press("Hide from Photos", "menuitem")
    ben_tab.sees("Hidden from Photos, but not locked")
    ben_tab.assert_accessible()
    ben_tab.page.goto("/photos")
    ben_tab.press("More options")
    ben_tab.press("Hidden from Photos", "menuitem")
    ben_tab.lists("Locked Folder", BEN_PHOTOS[1])

    ben.upload("copy.jpg", export["Takeout/beach.jpg"], folder=ben.mkdir("To print"))
    ben_tab.page.goto("/storage/copies")
    ben_tab.press("Select extra copies")
    ben_tab.page.get_by_role("button", name="to trash").tap()
    expect(ben_tab.page.get_by_role("dialog")).to_contain_text("To print")
    ben_tab.press("Move copies to trash")
    ben_tab.sees("No duplicates found.")

    ada_tab.page.goto(f"/photos?folder={ben.resolve('/Photos').folder.folder_id}")
    expect_photos(ada_tab, BEN_PHOTOS[0], "beach.jpg")
    expect_results(ada_tab, "kribi", "beach.jpg")


def check_only_own_copy_remains(ada_tab, folder_id):
    ada_tab.page.goto(f"/photos?folder={folder_id}")
    ada_tab.sees("No longer shared")
    ada_tab.press("My photos")
    expect_photos(ada_tab, *WEDDING, MARKET, BEN_PHOTOS[0])
    expect(ada_tab.page.get_by_text("ben@example.org")).to_have_count(0)
    expect_results(ada_tab, "dance", BEN_PHOTOS[0])
