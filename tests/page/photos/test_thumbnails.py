"""Tests for how much data thumbnails use on a phone.

They run in a real browser over plain HTTP, as on a home network, where no service worker is available.
"""

from __future__ import annotations

from urllib.parse import parse_qs, urlsplit

import pytest
from playwright.sync_api import expect

from support.clients.browser_tab import PROGRAMS, launched
from support.clients.cookie_client import Browser
from support.clients.file_transfers import someone
from support.installed import installed
from support.media_files import jpeg
from support.program import HOST, free_port
from support.settings import CALM

pytestmark = pytest.mark.slow

NAME = "drive.home.arpa"

# Lists the thumbnail requests that were served over the network rather than from the browser cache.
DOWNLOADS = """() => performance.getEntriesByType("resource")
    .filter((one) => new URL(one.name).pathname.startsWith("/thumbnails") && one.transferSize)
    .map((one) => one.name)"""
DRAWN = "() => [...document.querySelectorAll('.look img')].filter((one) => one.naturalWidth).length"
IS_KEPT = """(address) => fetch(address, {cache: "only-if-cached", mode: "same-origin"})
    .then((answer) => answer.ok, () => false)"""
NOTED = """() => new Promise((done) => indexedDB.open("cloudgrpc-thumbnails").onsuccess = ({target}) =>
    target.result.transaction("batches").objectStore("batches").count().onsuccess = ({target}) =>
        done(target.result))"""


@pytest.fixture(scope="module")
def chromium():
    installed(*PROGRAMS)
    with launched(f"--host-resolver-rules=MAP {NAME} {HOST}", "--no-proxy-server") as browser:
        yield browser


@pytest.fixture(scope="module")
def home(make_shared_cluster):
    port = free_port()
    return make_shared_cluster(nodes=1, web_port=port, web_public_url=f"http://{NAME}:{port}", **CALM)


def add_photo(user, number):
    """Upload a photo, create its thumbnail and return the thumbnail's name.

    Photos with a higher `number` come first in the timeline.
    """
    file_id = user.upload(f"IMG_20240315_1200{number:02}.jpg", jpeg(None, seed=number)).file_id
    Browser(user).get(f"/thumbnails/{file_id}").raise_for_status()
    return f"{file_id}.1"


def open_photos(visit, user):
    return visit(user, "/photos", "phone", base_url=user.cluster.settings["web_public_url"])


def wait_until_drawn(tab, count):
    tab.cluster.wait(lambda: tab.page.evaluate(DRAWN) == count, what=f"{count} thumbnails")


def downloads(tab, *, min_count=0):
    """Return the thumbnail names in each request that has used the network since the page loaded."""
    tab.cluster.wait(lambda: len(tab.page.evaluate(DOWNLOADS)) >= min_count, what="the end of the response")
    return [set(parse_qs(urlsplit(address).query).get("id", [])) for address in tab.page.evaluate(DOWNLOADS)]


def test_a_screen_takes_one_request_and_each_thumbnail_costs_data_only_once(visit, home):
    user = someone(home)
    names = {add_photo(user, number) for number in range(8)}
    tab = open_photos(visit, user)
    assert not tab.page.evaluate("isSecureContext")
    wait_until_drawn(tab, 8)
    assert downloads(tab, min_count=1) == [names]

    # The new photo shifts the position of all the others.
    new_name = add_photo(user, 8)
    tab.page.reload()
    wait_until_drawn(tab, 9)
    assert downloads(tab, min_count=1) == [{new_name}]

    tab.page.reload()
    wait_until_drawn(tab, 9)
    assert downloads(tab) == []

    tab.devtools.send("Network.clearBrowserCache")
    tab.page.reload()
    wait_until_drawn(tab, 9)


def test_a_broken_photo_keeps_its_icon_and_the_others_of_its_request_are_still_kept(visit, home):
    user = someone(home)
    add_photo(user, 0)
    broken = user.upload("IMG_20240315_120001.jpg", b"broken").file_id
    assert Browser(user).get(f"/thumbnails/{broken}").status_code == 404
    tab = open_photos(visit, user)
    wait_until_drawn(tab, 1)
    downloads(tab, min_count=1)
    tab.page.reload()
    wait_until_drawn(tab, 1)
    assert downloads(tab, min_count=1) == [{f"{broken}.1"}]
    expect(tab.link("IMG_20240315_120001.jpg").locator("img")).to_have_count(0)


def test_no_thumbnail_can_be_read_after_signing_out(visit, home):
    user = someone(home)
    address = f"/thumbnails?id={add_photo(user, 0)}"
    tab = open_photos(visit, user)
    downloads(tab, min_count=1)
    assert (tab.page.evaluate(IS_KEPT, address), tab.page.evaluate(NOTED)) == (True, 1)
    tab.page.goto("/account")
    tab.page.get_by_role("button", name="Sign out: ").first.click()
    tab.field("Email address").wait_for()
    assert (tab.page.evaluate(IS_KEPT, address), tab.page.evaluate(NOTED)) == (False, 0)
