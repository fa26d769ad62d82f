"""Tests for how much data thumbnails use on a phone.

They run in a real browser over plain HTTP, as on a home network, where no service worker is available.
"""

from __future__ import annotations

from urllib.parse import parse_qs, urlsplit

import pytest
from playwright.sync_api import expect

from support.clients.browser_storage import COUNT_SAVED_BATCHES, IS_CACHED
from support.clients.browser_tab import CHROMIUM_PROGRAMS, launch_browser
from support.clients.cookie_client import CookieClient
from support.clients.file_transfers import new_user
from support.clusters.settings import IDLE
from support.files.media_files import jpeg
from support.processes.installed_programs import installed
from support.processes.program import HOST, free_port

pytestmark = pytest.mark.slow

HOSTNAME = "drive.home.arpa"

# Lists the thumbnail requests that were served over the network rather than from the browser cache.
DOWNLOADS = """() => performance.getEntriesByType("resource")
    .filter((one) => new URL(one.name).pathname.startsWith("/thumbnails") && one.transferSize)
    .map((one) => one.name)"""
COUNT_LOADED = "() => [...document.querySelectorAll('.look img')].filter((one) => one.naturalWidth).length"


@pytest.fixture(scope="module")
def chromium():
    installed(*CHROMIUM_PROGRAMS)
    with launch_browser(f"--host-resolver-rules=MAP {HOSTNAME} {HOST}", "--no-proxy-server") as browser:
        yield browser


@pytest.fixture(scope="module")
def home_cluster(make_shared_cluster):
    port = free_port()
    return make_shared_cluster(nodes=1, web_port=port, web_public_url=f"http://{HOSTNAME}:{port}", **IDLE)


def add_photo(user, number):
    """Upload a photo, create its thumbnail and return the thumbnail's name.

    Photos with a higher `number` come first in the timeline.
    """
    file_id = user.upload(f"IMG_20240315_1200{number:02}.jpg", jpeg(None, seed=number)).file_id
    CookieClient(user).get(f"/thumbnails/{file_id}").raise_for_status()
    return f"{file_id}.1"


def open_photos(visit, user):
    return visit(user, "/photos", "phone", base_url=user.cluster.settings["web_public_url"])


def wait_until_loaded(tab, count):
    tab.cluster.wait(lambda: tab.page.evaluate(COUNT_LOADED) == count, what=f"{count} thumbnails")


def list_downloads(tab, *, min_count=0):
    """Return the thumbnail names in each request that has used the network since the page loaded."""
    tab.cluster.wait(lambda: len(tab.page.evaluate(DOWNLOADS)) >= min_count, what="the end of the response")
    return [set(parse_qs(urlsplit(address).query).get("id", [])) for address in tab.page.evaluate(DOWNLOADS)]


def test_thumbnails_load_in_one_request_per_screen_and_are_downloaded_once(visit, home_cluster):
    user = new_user(home_cluster)
    names = {add_photo(user, number) for number in range(8)}
    tab = open_photos(visit, user)
    assert not tab.page.evaluate("isSecureContext")
    wait_until_loaded(tab, 8)
    assert list_downloads(tab, min_count=1) == [names]

    # The new photo shifts the position of all the others.
    new_name = add_photo(user, 8)
    tab.page.reload()
    wait_until_loaded(tab, 9)
    assert list_downloads(tab, min_count=1) == [{new_name}]

    tab.page.reload()
    wait_until_loaded(tab, 9)
    assert list_downloads(tab) == []

    tab.devtools.send("Network.clearBrowserCache")
    tab.page.reload()
    wait_until_loaded(tab, 9)


def test_broken_photo_keeps_icon_and_other_thumbnails_in_batch_are_cached(visit, home_cluster):
    user = new_user(home_cluster)
    add_photo(user, 0)
    broken = user.upload("IMG_20240315_120001.jpg", b"broken").file_id
    assert CookieClient(user).get(f"/thumbnails/{broken}").status_code == 404
    tab = open_photos(visit, user)
    wait_until_loaded(tab, 1)
    list_downloads(tab, min_count=1)
    tab.page.reload()
    wait_until_loaded(tab, 1)
    assert list_downloads(tab, min_count=1) == [{f"{broken}.1"}]
    expect(tab.link("IMG_20240315_120001.jpg").locator("img")).to_have_count(0)


def test_sign_out_clears_cached_thumbnails(visit, home_cluster):
    user = new_user(home_cluster)
    address = f"/thumbnails?id={add_photo(user, 0)}"
    tab = open_photos(visit, user)
    list_downloads(tab, min_count=1)
    assert (tab.page.evaluate(IS_CACHED, address), tab.page.evaluate(COUNT_SAVED_BATCHES)) == (True, 1)
    tab.page.goto("/account")
    tab.page.get_by_role("button", name="Sign out: ").first.click()
    tab.field("Email address").wait_for()
    assert (tab.page.evaluate(IS_CACHED, address), tab.page.evaluate(COUNT_SAVED_BATCHES)) == (False, 0)
