"""Test freeing up storage in "What fills my drive", and viewing and hiding "On this day" photos, in a real browser."""

from __future__ import annotations

import re
from datetime import UTC, datetime, timedelta, timezone

import pytest
from playwright.sync_api import expect

from support.files import media_files

pytestmark = pytest.mark.slow

TINY_JPEG = media_files.jpeg(None, size=(64, 48))  # has no date, so the date comes from the file name


def checkbox(tab, path):
    return tab.page.get_by_label(tab.say("Select {name}", name=path), exact=True)


def row(tab, path):
    return tab.page.locator(".cleanup li").filter(has=checkbox(tab, path))


def test_cleanup_deletes_duplicates_and_large_files_but_stale_tab_keeps_last_copy(visit, user):
    film = b"f" * 300_000
    user.upload("film.mp4", film)
    folders = {name: user.mkdir(name) for name in ("Linked", "Shared", "Spare")}
    copies = {name: user.upload("film.mp4", film, folder=folder_id).file_id for name, folder_id in folders.items()}
    user.link(folders["Linked"])
    user.share(copies["Shared"], "friend@example.org")
    user.upload("notes.txt", b"1" * 400_000)
    notes_id = user.upload("notes.txt", b"2" * 400_000).file_id
    user.album("Holidays", notes_id)
    for name in ("a.txt", "b.txt"):
        user.upload(name, b"equal")

    phone = visit(user, "/storage", "phone", "fr")
    phone.press("Clean up storage", "link")
    expect(row(phone, "notes.txt")).to_contain_text(
        re.compile(r"781,3\sko.*dans un album.*inclut 1 version précédente")
    )
    phone.press("Duplicates", "link")
    expect(row(phone, "Linked/film.mp4").locator(".uses")).to_have_text("partagé par lien")
    expect(row(phone, "Shared/film.mp4").locator(".uses")).to_have_text("partagé")
    phone.press("Select extra copies")
    expect(phone.page.locator(".cleanup :checked")).to_have_count(3)
    expect(checkbox(phone, "a.txt")).to_be_disabled()
    phone.assert_accessible()

    # The selection is kept after previewing a file.
    phone.press("View {name}", "link", name="b.txt")
    phone.press("Back to folder", "link")
    expect(checkbox(phone, "b.txt")).to_be_checked()

    desktop = visit(user, "/storage/copies")
    checkbox(desktop, "a.txt").check()
    phone.press("Move {size} to trash", size="585,9\u00a0ko")
    expect(phone.page.get_by_role("dialog")).to_contain_text(re.compile("sera vide.*Spare"))
    phone.assert_accessible()
    phone.press("Move copies to trash")
    phone.sees("Deleted files use storage until you empty <link>the trash ({size})</link>.", size="585,9\u00a0ko")
    desktop.press("Move {size} to trash", size="5\u00a0B")
    desktop.sees("a.txt was kept because its duplicate has been deleted")
    assert sorted(user.names()) == ["a.txt", "notes.txt"]
    assert [user.names(folder_id) for folder_id in folders.values()] == [["film.mp4"], ["film.mp4"], []]

    desktop.press("Large files", "link")
    checkbox(desktop, "notes.txt").check()
    desktop.assert_accessible()
    desktop.press("Move {size} to trash", size="781.3\u00a0KB")
    expect(checkbox(desktop, "notes.txt")).to_have_count(0)
    desktop.press("Undo")
    expect(checkbox(desktop, "notes.txt")).not_to_be_checked()


def test_on_this_day_uses_device_time_zone_and_hides_days_on_all_devices(visit, user):
    # Pick a time zone where the date differs from UTC and midnight is at least an hour away.
    now = datetime.now(UTC)
    offset_h = -12 if now.hour < 11 else 14
    today = now.astimezone(timezone(timedelta(hours=offset_h))).date()
    zone = f"Etc/GMT{-offset_h:+}"
    # Use leap years, so that today's date always exists.
    for year in (2020, 2016):
        for second in range(4):
            user.upload(f"IMG_{year}{today:%m%d}_12000{second}.jpg", TINY_JPEG)
    for second in range(40):
        user.upload(f"IMG_2021{(today.month % 12) + 1:02}10_1200{second:02}.jpg", TINY_JPEG)

    phone = visit(user, "/photos", "phone", "fr", timezone_id=zone)
    years = phone.page.locator(".on-this-day b")
    expect(years).to_have_text(["2020", "2016"])
    pictures = phone.page.locator(".on-this-day img")
    expect(pictures.first).not_to_have_js_property("naturalWidth", 0)
    assert pictures.count() <= 4
    loaded = phone.page.evaluate("performance.getEntriesByType('resource').map((one) => one.name)")
    assert not [address for address in loaded if "/previews/" in address or "/files/" in address]
    phone.assert_accessible()

    first = phone.page.locator(".on-this-day a").first
    first.tap()
    for _ in range(3):
        phone.press("Next")
    expect(phone.page.get_by_role("heading", level=1)).to_contain_text("IMG_2016")
    phone.press("Back to photos", "link")
    expect(first).to_be_focused()
    expect(first).to_be_in_viewport()

    phone.press("Hide a day or turn off “On this day”")
    phone.page.get_by_role("menuitem", name="2020").tap()
    expect(years).to_have_text(["2016"])

    desktop = visit(user, "/photos", timezone_id=zone)
    expect(desktop.page.locator(".on-this-day b")).to_have_text(["2016"])
    desktop.press("Hide a day or turn off “On this day”")
    desktop.press("Turn off “On this day”", "menuitem")
    expect(desktop.page.locator(".on-this-day")).to_have_count(0)

    phone.press("Account", "link")
    phone.page.get_by_text(phone.say("On this day"), exact=True).tap()
    switch = phone.field("Show photos taken on this day in previous years")
    expect(switch).not_to_be_checked()
    switch.tap()
    expect(switch).to_be_checked()
    phone.page.get_by_role("button", name=phone.say("Unhide")).tap()
    expect(phone.page.get_by_role("button", name=phone.say("Unhide"))).to_have_count(0)
    phone.press("Photos", "link")
    expect(years).to_have_text(["2020", "2016"])
