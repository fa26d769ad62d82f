"""Finding scans by their words, and photos by where they were taken, in the web app."""

from __future__ import annotations

import re

import pytest
from playwright.sync_api import expect

from support.clients.browser_storage import choose
from support.clients.file_transfers import new_user
from support.clusters.search_index import index_everything, read_scans
from support.clusters.settings import IDLE
from support.files import printed_pages
from support.files.media_files import jpeg
from support.processes.program import free_port

pytestmark = [pytest.mark.slow, pytest.mark.release]

SMALL_PHONE = {"width": 360, "height": 740}
KRIBI = (2.94, 9.91)
ELSEWHERE = {"Londres": (51.507, -0.128), "Lima": (-12.046, -77.043), "Australie": (-33.868, 151.209)}


@pytest.fixture
def user(make_cluster):
    """A user on a server that only reads files when the test says so."""
    return new_user(make_cluster(nodes=1, web_port=free_port(), search_contents=True, **IDLE))


def wait_for_previews(cluster):
    cluster.wait(lambda: not cluster.rows("SELECT 1 FROM media WHERE state != 'ready'"), what="the previews")


def get_tiles(tab):
    return tab.page.locator(".first-tiles a")


@printed_pages.needs_tesseract
def test_receipt_captured_with_scan_is_found_by_a_word_on_it(visit, user, tmp_path):
    user.upload("IMG_1.jpg", printed_pages.photograph())
    phone = visit(user, "/", "phone", viewport=SMALL_PHONE)
    phone.lists("IMG_1.jpg")
    phone.press("Add")
    phone.press("Scan", "menuitem")
    choose(phone, "Take a photo", "button", printed_pages.photograph(tilt=9, height=3000))
    phone.field("Name").fill("Paper")
    phone.press("Save to “{folder}”", folder="Files")
    phone.lists("IMG_1.jpg", "Paper.pdf")
    wait_for_previews(user.cluster)
    phone.search("brouette")
    # OCR may already have finished either file.
    expect(phone.page.get_by_role("main")).to_contain_text(re.compile("Still reading|Paper.pdf"))
    expect(phone.page.get_by_role("main")).not_to_contain_text("No results")

    read_scans(user.cluster)
    phone.page.reload()
    expect(phone.row("Paper.pdf").locator("mark")).to_have_text("brouette")
    expect(get_tiles(phone)).to_have_accessible_name("IMG_1.jpg")
    expect(phone.page.locator(".search-notes .note")).to_have_count(0)
    phone.page.screenshot(path=tmp_path / "phone-scan.png")


def test_photos_are_found_by_town_country_and_date(visit, user, tmp_path):
    for number, year in enumerate([2023] * 7 + [2024]):
        user.upload(f"IMG_{year}_{number}.jpg", jpeg(f"{year}:0{number + 1}:15 12:00:00", seed=number, position=KRIBI))
    for number, position in enumerate(ELSEWHERE.values()):
        user.upload(f"DSC_{number}.jpg", jpeg("2023:03:15 12:00:00", position=position))
    wait_for_previews(user.cluster)
    tab = visit(user, "/photos?words=kribi")
    tab.sees("Still reading 11 files.")
    expect(tab.page.get_by_role("main")).not_to_contain_text("No photos")
    index_everything(user.cluster)
    tab.press("Search again")
    tab.sees("8 photos and videos")

    phone = visit(user, "/photos", "phone", "fr", viewport=SMALL_PHONE)
    expect(phone.page.locator("[data-id]").first).to_be_visible()
    phone.page.screenshot(path=tmp_path / "phone-photos.png")
    for number, place in enumerate(ELSEWHERE):
        phone.search(place)
        expect(get_tiles(phone)).to_have_accessible_name(f"DSC_{number}.jpg")
    phone.search("Kribi 2023")
    expect(phone.page.locator(".snippet")).to_have_count(1)
    expect(get_tiles(phone)).to_have_count(6)
    phone.assert_accessible()
    phone.page.screenshot(path=tmp_path / "phone-place.png")
    phone.press("Show all", "link")
    expect(phone.page.locator(".photos-head .quiet")).to_contain_text("7 photos")

    tab.page.goto("/")
    tab.search("lima")
    expect(get_tiles(tab)).to_have_accessible_name("DSC_1.jpg")
    expect(tab.row("DSC_1.jpg")).to_have_count(0)
    tab.search("kribi")
    expect(tab.page.locator(".snippet")).to_contain_text(["Location ·"] * 2)
    tab.page.screenshot(path=tmp_path / "desktop-place.png")


def test_photo_search_follows_pages_that_have_no_matches(visit, user):
    def start_with_empty_page(route):
        """Respond as a drive whose newest 10,000 photos don't match."""
        request = route.request.post_data_json
        if request.get("pageToken"):
            route.continue_(post_data=request | {"pageToken": ""})
        else:
            route.fulfill(json={"success": True, "nextPageToken": "older"})

    user.upload("IMG_1.jpg", jpeg(position=KRIBI))
    wait_for_previews(user.cluster)
    index_everything(user.cluster)
    tab = visit(user, "/")
    tab.context.route("**/ListPhoto*", start_with_empty_page)
    tab.search("kribi")
    tab.press("Show all", "link")
    expect(tab.page.locator(".photos [data-id]")).to_have_count(1)


def test_hidden_photo_matching_by_place_is_only_counted_in_files(visit, user):
    user.upload("IMG_1.jpg", jpeg(position=KRIBI), folder=user.mkdir("Private"))
    wait_for_previews(user.cluster)
    index_everything(user.cluster)
    tab = visit(user, "/", "phone")
    tab.menu("Private", "More options", "Hide from Photos")
    tab.expire_toast()
    tab.search("kribi")
    tab.sees("1 match is hidden from Photos.")
    tab.lists()
    tab.press("Show hidden matches")
    tab.lists("IMG_1.jpg")
    tab.page.goto("/photos")
    tab.search("kribi")
    tab.sees("No results for “{words}”", words="kribi")


def test_console_shows_scans_waiting_for_tesseract(console, make_cluster, tmp_path):
    cluster = make_cluster(nodes=1, start=False, web_port=free_port(), search_contents=True, **IDLE)
    cluster.start_gateway(ready=False).kill()
    cluster.gateway.environment["PATH"] = str(tmp_path)
    cluster.gateway.start()
    cluster.wait_ready(cluster.gateway, cluster.port)
    cluster.start_nodes("node1")
    new_user(cluster).upload("Paper.pdf", printed_pages.build_pdf([printed_pages.photograph()]))
    index_everything(cluster)
    cluster.run_round("scan reading")
    tab = console(cluster, "/upkeep", "phone")
    tab.sees("Scans waiting to be read: 1.")
    tab.sees("until tesseract is installed")
    tab.page.screenshot(path=tmp_path / "phone-console.png", full_page=True)
