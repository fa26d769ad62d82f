"""Tests for hiding photos on a phone.

An import must not expose private photos, and neither a second import nor a date shift may undo the user's work.
"""

from __future__ import annotations

import json
from datetime import date

import pytest
from playwright.sync_api import expect

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.simulated_phone import SimulatedPhone, choose_takeout
from support.files.media_files import jpeg

pytestmark = pytest.mark.slow


def make_photo(seed):
    return jpeg(None, size=(64, 48), seed=seed)


def make_sidecar(**fields):
    """Return a sidecar file dated 14 February 2019."""
    return json.dumps({"photoTakenTime": {"timestamp": "1550145600"}, **fields}).encode()


def list_timeline(user):
    items = user.cluster.files.ListPhotos(pb.ListPhotosRequest(session_token=user.token)).found
    return {item.file.filename: item.file for item in items}


def import_takeout(tab, tmp_path, export):
    tab.page.goto("/backup/takeout")
    choose_takeout(tab, tmp_path, {f"Takeout/{path}": content for path, content in export.items()})
    expect(tab.page.locator(".note", has_text="2 locked photos")).to_contain_text("new secret.jpg")
    tab.assert_accessible()
    tab.press("Import")
    tab.sees("Import another folder")


def test_reimport_repairs_earlier_import_without_duplicating_albums(visit, user, tmp_path):
    stored = {"secret.jpg": make_photo(1), "receipt.jpg": make_photo(2), "bride.jpg": make_photo(3)}
    stored["secret.jpg.json"] = make_sidecar(inLockedFolder=True)
    folder_id = user.mkdir("Takeout", user.mkdir("Photos"))
    for name, content in stored.items():
        user.upload(name, content, folder=folder_id)
    camera_id = user.mkdir("Camera", user.resolve("/Photos").folder.folder_id)
    user.album("Wedding", user.upload("IMG_1.jpg", stored["secret.jpg"], folder=camera_id).file_id)
    export = stored | {
        "receipt.jpg.json": make_sidecar(archived=True),
        "bride.jpg.json": make_sidecar(favorited=True),
        "new secret.jpg": make_photo(4),
        "new secret.jpg.json": make_sidecar(inLockedFolder=True, favorited=True),
        "archive_browser.html": b"secret.jpg",
        "cake.jpg": make_photo(5),
        "cake.jpg.json": make_sidecar(),
        "Wedding/metadata.json": b'{"title": "Wedding"}',
        "Wedding/bride.jpg": make_photo(3),
        "Wedding/secret.jpg": make_photo(1),
        "Food/metadata.json": b'{"title": "Food"}',
        "Food/cake.jpg": make_photo(5),
    }
    tab = visit(user, "/files/Photos/Takeout", "phone")
    tab.menu("receipt.jpg", "More options", "Hide from Photos")
    tab.press("Undo")
    user.cluster.wait(lambda: "receipt.jpg" in list_timeline(user), what="the undo")
    import_takeout(tab, tmp_path, export)
    shown = list_timeline(user)
    assert sorted(shown) == ["bride.jpg", "cake.jpg"]
    assert (shown["bride.jpg"].is_favourite, shown["bride.jpg"].media.taken_at[:7]) == (True, "2019-02")
    assert user.names(folder_id) == ["bride.jpg", "cake.jpg", "cake.jpg.json", "receipt.jpg"]
    for path in ("secret.jpg", "IMG_1.jpg", "Takeout/new secret.jpg"):
        locked = user.resolve(f"/Locked Folder/{path}").file
        assert (locked.is_hidden, locked.is_favourite) == (True, False)

    tab.page.goto("/files/Photos/Takeout")
    tab.lists("bride.jpg", "cake.jpg", "receipt.jpg")
    tab.assert_accessible()
    tab.press("Show 1 sidecar file (.json, .xmp)")
    tab.lists("bride.jpg", "cake.jpg", "cake.jpg.json", "receipt.jpg")

    tab.page.goto("/hidden")
    tab.lists("Locked Folder", "receipt.jpg")
    tab.menu("receipt.jpg", "Show in Photos")
    tab.lists("Locked Folder")
    album_ids = {album.name: album.album_id for album in user.albums()}
    user.link_several(album_id=album_ids["Wedding"])
    user.change_album(album_ids["Food"], name="Cakes")
    import_takeout(tab, tmp_path, export)
    assert {album.name: album.file_count for album in user.albums()} == {"Wedding": 1, "Cakes": 1}
    assert sorted(list_timeline(user)) == ["bride.jpg", "cake.jpg", "receipt.jpg"]


def test_import_shows_edited_photo_once_and_keeps_its_original(visit, user, tmp_path):
    export = {
        "2019/a.jpg": make_photo(1),
        "2019/a-edited.jpg": jpeg(None, size=(48, 96), seed=2),
        "2019/a.jpg.json": make_sidecar(favorited=True),
        "Trip/metadata.json": b'{"title": "Trip"}',
        "Trip/a.jpg": make_photo(1),
    }
    tab = visit(user, "/backup/takeout", "phone")
    choose_takeout(tab, tmp_path, {f"Takeout/{path}": content for path, content in export.items()})
    tab.press("Import")
    tab.sees("Import another folder")
    tab.sees("1 photo has an edited version")
    assert {name: file.is_favourite for name, file in list_timeline(user).items()} == {"a-edited.jpg": True}
    original = user.resolve("/Photos/Takeout/2019/a.jpg").file
    assert (original.is_hidden, original.is_favourite) == (True, False)
    (album,) = user.albums()
    tab.page.goto(f"/albums/{album.album_id}")
    expect(tab.page.get_by_role("link", name="a-edited.jpg")).to_be_visible()
    assert album.file_count == 1


def test_import_includes_names_that_chromes_folder_handles_hide(visit, user, tmp_path):
    paths = ["2019/Pourquoi ?.jpg", "2019/~mer.jpg", "Kribi etc./plage.jpg"]
    tab = visit(user, "/backup/takeout", "phone")
    choose_takeout(tab, tmp_path, {f"Takeout/{path}": make_photo(seed) for seed, path in enumerate(paths)})
    tab.press("Import")
    tab.sees("Import another folder")
    assert sorted(list_timeline(user)) == ["Pourquoi ?.jpg", "plage.jpg", "~mer.jpg"]


def test_interrupted_import_leaves_a_reminder_until_it_is_finished(visit, user, tmp_path):
    tab = visit(user, "about:blank", "phone", "fr")
    export = {"Takeout/2019/a.jpg": make_photo(1), "Takeout/2019/a.jpg.json": make_sidecar()}
    reminder = "Your Google Photos import didn't finish. Choose the same folder to continue."
    tab.context.route("**/ImportPhotoMarks", lambda _: None)
    tab.page.goto("/backup/takeout")
    choose_takeout(tab, tmp_path, export)
    with tab.page.expect_request("**/ImportPhotoMarks"):
        tab.press("Import")
    tab.page.goto("/")
    tab.context.unroute("**/ImportPhotoMarks")
    tab.sees(reminder)
    tab.press("Continue", "link")
    choose_takeout(tab, tmp_path, export)
    tab.press("Import")
    tab.sees("Import another folder")
    tab.page.goto("/")
    tab.link("Photos").first.wait_for()
    expect(tab.page.get_by_text(tab.say(reminder))).to_have_count(0)


def test_nomedia_folder_and_screenshots_are_hidden_from_timeline(visit, user):
    tab = visit(user, "about:blank", "phone", "fr")
    phone = SimulatedPhone(tab)
    received = phone.receive("WhatsApp", date(2024, 3, 1))
    phone.receive("WhatsApp/Sent", date(2024, 3, 2))
    phone.write({"WhatsApp/Sent/.nomedia": b"", "WhatsApp/Screenshot_1.jpg": make_photo(9)})
    phone.pick("WhatsApp")
    tab.page.goto("/backup")
    tab.press("Choose camera folder")
    phone.finish_backup()
    user.cluster.wait(lambda: user.resolve("/Photos/WhatsApp/Sent").folder.is_hidden, what="the folder's mark")

    tab.page.goto("/hidden")
    tab.lists("Sent")
    tab.field("Hide all screenshots").tap()
    tab.lists("Sent", "Screenshot_1.jpg")
    tab.assert_accessible()
    assert list(list_timeline(user)) == [received.removeprefix("WhatsApp/")]


def test_changing_date_of_several_photos_keeps_intervals_between_them(visit, user):
    names = ["IMG_20000102_230000.jpg", "IMG_20000104_080005.jpg"]
    for name in names:
        user.upload(name, make_photo(1))
    tab = visit(user, "/", "phone")
    tab.menu(names[0], "More options", "Select all")
    tab.press("More")
    tab.press("Change date", "menuitem")
    tab.field("Date").fill("2024-02-28")
    tab.field("Time").fill("10:00")
    tab.assert_accessible()
    tab.press("Save")
    tab.sees("Date changed.")
    assert [file.media.taken_at for file in user.ls().files] == ["2024-02-28T10:00:00", "2024-02-29T19:00:05"]
