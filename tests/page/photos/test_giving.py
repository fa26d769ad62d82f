"""Tests for sharing photos with a relative from a phone, in French."""

from __future__ import annotations

import io
from urllib.parse import parse_qs, urlsplit

import pytest
from PIL import ExifTags, Image
from playwright.sync_api import expect

from support.clients.cookie_client import Browser
from support.media_files import DOUALA, jpeg

pytestmark = pytest.mark.slow

# Tests can't open other apps, so record the URLs that would be passed to them.
OTHER_APPS = """
window.open = (url) => (window.opened = url, {});
navigator.share = async ({ url }) => void (window.shared = url);
"""


def pick(tab, *names):
    for name in names:
        tab.page.get_by_label(tab.say("Select {name}", name=name), exact=True).dispatch_event("click")


def test_photos_reach_a_relative_as_a_gallery_and_stay_as_an_album(visit, user, calm):
    with Browser(user) as browser:
        for day in range(1, 6):
            photo = user.upload(f"{day}.jpg", jpeg(f"2024:03:0{day} 12:00:00", seed=day, position=DOUALA))
            # creating the thumbnail also sets the photo's date
            browser.get(f"/thumbnails/{photo.file_id}").raise_for_status()
    her = visit(user, "/photos", "phone", "fr")
    her.page.evaluate(f"() => {{ {OTHER_APPS} }}")
    pick(her, "1.jpg", "2.jpg", "3.jpg")
    her.press("Share")
    expect(her.field("Hide photo locations")).to_be_checked()
    her.page.get_by_role("button", name="WhatsApp").click()
    expect(her.field("Public link").last).to_be_visible()
    (url,) = parse_qs(urlsplit(her.page.evaluate("opened")).query)["text"]
    her.press("Other apps")
    calm.wait(lambda: her.page.evaluate("window.shared") == url)
    assert len(user.links()) == 1
    her.is_accessible()
    her.keys("Escape")

    relative = visit(calm, url, "phone", "fr", java_script_enabled=False)
    relative.page.get_by_alt_text("1.jpg").click()
    relative.page.get_by_role("link", name="Suivant").click()
    name, saved = relative.download(relative.page.get_by_role("link", name="Télécharger").click)
    assert (name, Image.open(io.BytesIO(saved.read_bytes())).getexif().get_ifd(ExifTags.IFD.GPSInfo)) == ("2.jpg", {})

    her.press("Album")
    her.press("Create")
    expect(her.page.get_by_role("heading", level=1)).to_have_text("mars 2024")
    pick(her, "1.jpg")
    her.press("Remove")
    her.sees("Removed from the album. Your files weren't deleted.")
    her.page.goto("/photos")
    pick(her, "5.jpg")
    her.press("Album")
    her.page.get_by_role("dialog").get_by_role("button", name="mars 2024").click()
    her.sees("Added to “{name}”.", name="mars 2024")
    her.press("Albums", "link")
    her.page.get_by_role("link", name="mars 2024").click()
    expect(her.page.locator(".tile[data-id]").filter(has_text=".jpg")).to_have_count(3)
    her.is_accessible()
    her.press("More")
    her.press("Rename", "menuitem")
    her.field("Name").fill("Kribi")
    her.keys("Enter")
    expect(her.page.get_by_role("heading", level=1)).to_have_text("Kribi")
    her.press("More")
    her.press("Delete album", "menuitem")
    her.press("Delete album")
    her.sees("No albums yet")
    assert len(user.names()) == 5
