"""Tests for hiding photos on a phone.

An import must not expose private photos, and neither a second import nor a date shift may undo the user's work.
"""

from __future__ import annotations

import json
from datetime import date

import pytest
from playwright.sync_api import expect

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.simulated_phone import Phone
from support.media_files import jpeg

pytestmark = pytest.mark.slow


def photo(seed):
    return jpeg(None, size=(64, 48), seed=seed)


def side_file(**fields):
    """Return a sidecar file dated 14 February 2019."""
    return json.dumps({"photoTakenTime": {"timestamp": "1550145600"}, **fields}).encode()


def timeline(user):
    found = user.cluster.files.ListPhotos(pb.ListPhotosRequest(session_token=user.token)).found
    return {one.file.filename: one.file for one in found}


def import_takeout(tab):
    tab.page.goto("/backup/takeout")
    tab.press("Choose Takeout folder")
    expect(tab.page.locator(".note", has_text="2 locked photos")).to_contain_text("new secret.jpg")
    tab.is_accessible()
    tab.press("Import")
    tab.sees("Import another folder")


def test_importing_again_mends_an_earlier_import_and_doubles_no_album(visit, user):
    stored = {"secret.jpg": photo(1), "receipt.jpg": photo(2), "bride.jpg": photo(3)}
    stored["secret.jpg.json"] = side_file(inLockedFolder=True)
    folder_id = user.mkdir("Takeout", user.mkdir("Photos"))
    for name, content in stored.items():
        user.upload(name, content, folder=folder_id)
    camera_id = user.mkdir("Camera", user.resolve("/Photos").folder.folder_id)
    user.album("Wedding", user.upload("IMG_1.jpg", stored["secret.jpg"], folder=camera_id).file_id)
    export = stored | {
        "receipt.jpg.json": side_file(archived=True),
        "bride.jpg.json": side_file(favorited=True),
        "new secret.jpg": photo(4),
        "new secret.jpg.json": side_file(inLockedFolder=True, favorited=True),
        "archive_browser.html": b"secret.jpg",
        "cake.jpg": photo(5),
        "cake.jpg.json": side_file(),
        "Wedding/metadata.json": b'{"title": "Wedding"}',
        "Wedding/bride.jpg": photo(3),
        "Wedding/secret.jpg": photo(1),
        "Food/metadata.json": b'{"title": "Food"}',
        "Food/cake.jpg": photo(5),
    }
    her = visit(user, "about:blank", "phone")
    phone = Phone(her)
    phone.write({f"Takeout/{path}": content for path, content in export.items()})
    phone.pick("Takeout")
    her.page.goto("/files/Photos/Takeout")
    her.menu("receipt.jpg", "More options", "Hide from Photos")
    her.press("Undo")
    user.cluster.wait(lambda: "receipt.jpg" in timeline(user), what="the undo")
    import_takeout(her)
    shown = timeline(user)
    assert sorted(shown) == ["bride.jpg", "cake.jpg"]
    assert (shown["bride.jpg"].is_favourite, shown["bride.jpg"].media.taken_at[:7]) == (True, "2019-02")
    assert user.names(folder_id) == ["bride.jpg", "cake.jpg", "cake.jpg.json", "receipt.jpg"]
    for path in ("secret.jpg", "IMG_1.jpg", "Takeout/new secret.jpg"):
        locked = user.resolve(f"/Locked Folder/{path}").file
        assert (locked.is_hidden, locked.is_favourite) == (True, False)

    her.page.goto("/files/Photos/Takeout")
    her.lists("bride.jpg", "cake.jpg", "receipt.jpg")
    her.is_accessible()
    her.press("Show 1 sidecar file (.json, .xmp)")
    her.lists("bride.jpg", "cake.jpg", "cake.jpg.json", "receipt.jpg")

    her.page.goto("/hidden")
    her.lists("Locked Folder", "receipt.jpg")
    her.menu("receipt.jpg", "Show in Photos")
    her.lists("Locked Folder")
    album_ids = {album.name: album.album_id for album in user.albums()}
    user.link_several(album_id=album_ids["Wedding"])
    user.change_album(album_ids["Food"], name="Cakes")
    import_takeout(her)
    assert {album.name: album.file_count for album in user.albums()} == {"Wedding": 1, "Cakes": 1}
    assert sorted(timeline(user)) == ["bride.jpg", "cake.jpg", "receipt.jpg"]


def test_a_backed_up_folder_with_nomedia_and_all_screenshots_leave_the_timeline(visit, user):
    her = visit(user, "about:blank", "phone", "fr")
    phone = Phone(her)
    received = phone.receive("WhatsApp", date(2024, 3, 1))
    phone.receive("WhatsApp/Sent", date(2024, 3, 2))
    phone.write({"WhatsApp/Sent/.nomedia": b"", "WhatsApp/Screenshot_1.jpg": photo(9)})
    phone.pick("WhatsApp")
    her.page.goto("/backup")
    her.press("Choose camera folder")
    phone.send_offered()
    user.cluster.wait(lambda: user.resolve("/Photos/WhatsApp/Sent").folder.is_hidden, what="the folder's mark")

    her.page.goto("/hidden")
    her.lists("Sent")
    her.field("Hide all screenshots").tap()
    her.lists("Sent", "Screenshot_1.jpg")
    her.is_accessible()
    assert list(timeline(user)) == [received.removeprefix("WhatsApp/")]


def test_correcting_a_cameras_clock_keeps_the_distances_between_its_photos(visit, user):
    names = ["IMG_20000102_230000.jpg", "IMG_20000104_080005.jpg"]
    for name in names:
        user.upload(name, photo(1))
    her = visit(user, "/", "phone")
    her.menu(names[0], "More options", "Select all")
    her.press("More")
    her.press("Change date", "menuitem")
    her.field("Date").fill("2024-02-28")
    her.field("Time").fill("10:00")
    her.is_accessible()
    her.press("Save")
    her.sees("Date changed.")
    assert [file.media.taken_at for file in user.ls().files] == ["2024-02-28T10:00:00", "2024-02-29T19:00:05"]
