"""Tests for sharing photos with a relative from a phone, in French."""

from __future__ import annotations

import io
from urllib.parse import parse_qs, urlsplit

import pytest
from PIL import ExifTags, Image
from playwright.sync_api import expect

from support.clients.cookie_client import CookieClient
from support.files.media_files import DOUALA, jpeg

pytestmark = pytest.mark.slow

# Tests can't open other apps, so record the URLs that would be passed to them.
OTHER_APPS_STUB = """
window.open = (url) => (window.opened = url, {});
navigator.share = async ({ url }) => void (window.shared = url);
"""


def select_photos(tab, *names):
    for name in names:
        tab.page.get_by_label(tab.say("Select {name}", name=name), exact=True).dispatch_event("click")


def test_photos_are_shared_as_gallery_and_saved_as_album(visit, user, idle_cluster):
    with CookieClient(user) as browser:
        for day in range(1, 6):
            photo = user.upload(f"{day}.jpg", jpeg(f"2024:03:0{day} 12:00:00", seed=day, position=DOUALA))
            # creating the thumbnail also sets the photo's date
            browser.get(f"/thumbnails/{photo.file_id}").raise_for_status()
    tab = visit(user, "/photos", "phone", "fr")
    tab.page.evaluate(f"() => {{ {OTHER_APPS_STUB} }}")
    select_photos(tab, "1.jpg", "2.jpg", "3.jpg")
    tab.press("Share")
    expect(tab.field("Hide photo locations")).to_be_checked()
    tab.page.get_by_role("button", name="WhatsApp").click()
    tab.sees("Anyone with the link can download")
    (url,) = parse_qs(urlsplit(tab.page.evaluate("opened")).query)["text"]
    tab.press("Other apps")
    idle_cluster.wait(lambda: tab.page.evaluate("window.shared") == url)
    assert len(user.links()) == 1
    tab.assert_accessible()
    tab.keys("Escape")

    relative = visit(idle_cluster, url, "phone", "fr", java_script_enabled=False)
    relative.page.get_by_alt_text("1.jpg").click()
    relative.page.get_by_role("link", name="Suivant").click()
    name, saved = relative.download(relative.page.get_by_role("link", name="Télécharger").click)
    assert (name, Image.open(io.BytesIO(saved.read_bytes())).getexif().get_ifd(ExifTags.IFD.GPSInfo)) == ("2.jpg", {})

    tab.press("Album")
    tab.press("Create")
    expect(tab.page.get_by_role("heading", level=1)).to_have_text("mars 2024")
    select_photos(tab, "1.jpg")
    tab.press("Remove")
    tab.sees("Removed from the album. Your files weren't deleted.")
    tab.page.goto("/photos")
    select_photos(tab, "5.jpg")
    tab.press("Album")
    tab.page.get_by_role("dialog").get_by_role("button", name="mars 2024").click()
    tab.sees("Added to “{name}”.", name="mars 2024")
    tab.press("Albums", "link")
    tab.page.get_by_role("link", name="mars 2024").click()
    expect(tab.page.locator(".tile[data-id]").filter(has_text=".jpg")).to_have_count(3)
    tab.assert_accessible()
    tab.press("More")
    tab.press("Rename", "menuitem")
    tab.field("Name").fill("Kribi")
    tab.keys("Enter")
    expect(tab.page.get_by_role("heading", level=1)).to_have_text("Kribi")
    tab.press("More")
    tab.press("Delete album", "menuitem")
    tab.press("Delete album")
    tab.sees("No albums yet")
    assert len(user.names()) == 5
