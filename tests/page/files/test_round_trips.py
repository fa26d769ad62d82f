"""Count the sequential round trips before the user sees a result, and check that the cached page doesn't go stale.

The tests pause every request, and then answer one set of parallel requests for each round trip. If the web app needed
anything else first, the result would never appear. The counts therefore don't depend on the machine's speed.
"""

from __future__ import annotations

from urllib.parse import urlsplit

import pytest
from playwright.sync_api import expect

from support.files.media_files import jpeg

pytestmark = pytest.mark.slow

IS_DRAWN = "() => document.querySelector('[data-id] img')?.naturalWidth"
IS_CACHED = "caches.match('/instant').then(Boolean)"
IS_FROM_CACHE = "!!document.querySelector('meta[name=cached-page]')"
# Makes the cached page look like that of an earlier release.
OUTDATE_CACHED_PAGE = """async () => {
    const cache = await caches.open((await caches.keys()).find((name) => name.startsWith("page ")));
    const page = await cache.match("/instant");
    const html = (await page.text()).replace(/(name="cached-page" content=")/, "$1old");
    await cache.put("/instant", new Response(html, page));
}"""


class PausedNetwork:
    def __init__(self, tab):
        self.tab, self.paused = tab, []
        tab.context.route("**/*", lambda route: self.paused.append(route))  # noqa: PLW0108 - Playwright needs a function
        # Answer the connection probe, or the web app would take the pause for a dead connection.
        tab.context.route("**/mark.svg", lambda route: route.continue_())

    def find(self, name):
        """Return every paused request with this name, including any that the web app has given up on and retried."""
        return [route for route in self.paused if name in urlsplit(route.request.url).path]

    def wait(self, condition, what):
        # Playwright only delivers requests during one of its own calls.
        self.tab.cluster.wait(lambda: self.tab.page.evaluate("true") and condition(), what=what)

    def round_trip(self, *names):
        """Wait until a request for each name is in flight at the same time, then let only those through."""
        self.wait(lambda: all(map(self.find, names)), f"requests for {names}")
        for route in {route for name in names for route in self.find(name)}:
            self.paused.remove(route)
            route.continue_()

    def wait_for_thumbnail(self):
        self.wait(lambda: self.tab.page.evaluate(IS_DRAWN), "a thumbnail")


def add_photo(user):
    user.upload("IMG.jpg", jpeg(), folder=user.mkdir("Trip"))
    is_ready = f"SELECT 1 FROM media WHERE account_id = '{user.user_id}' AND is_dated AND state = 'ready'"
    user.cluster.wait(lambda: user.cluster.rows(is_ready))


def install(visit, user, screen="phone"):
    """Visit the web app once, and leave it once the service worker has cached it."""
    tab = visit(user, "/", screen, "fr")
    tab.page.evaluate("navigator.serviceWorker.ready.then(() => true)")
    tab.cluster.wait(lambda: tab.page.evaluate(IS_CACHED), what="the cached page")
    tab.page.goto("/robots.txt")
    return tab


@pytest.mark.parametrize("screen", ["phone", "desktop"])
def test_round_trips_to_file_list_folder_thumbnails_and_upload(visit, user, tmp_path, screen):
    add_photo(user)
    tab = install(visit, user, screen)
    tab.page.goto("/")
    tab.press("Grid view")
    tab.page.goto("/robots.txt")
    network = PausedNetwork(tab)

    tab.page.goto("/", wait_until="commit")
    network.round_trip("ListFiles", "WhoAmI")
    tab.lists("Trip")
    assert any(urlsplit(route.request.url).path == "/" for route in network.paused), "the check for a new release"
    assert "icons.svg?v=" in tab.page.locator("use").first.get_attribute("href")

    tab.touch(tab.link("Trip"))
    network.round_trip("ResolvePath")
    tab.lists("IMG.jpg")
    network.round_trip("/thumbnails")
    network.wait_for_thumbnail()

    (tmp_path / "Scan.bin").write_bytes(bytes(50_000))
    # Drop the polls for changes first, so that none can be mistaken for the upload's listing.
    tab.page.route("**/ListFiles", lambda route: None if "knownStamp" in route.request.post_data else route.fallback())
    network.paused.clear()
    tab.give(tmp_path / "Scan.bin")
    network.round_trip("ListFiles", "FindContents")
    network.round_trip("/files")
    tab.lists("IMG.jpg", "Scan.bin")


def test_round_trips_to_first_photos(visit, user):
    add_photo(user)
    tab = install(visit, user)
    network = PausedNetwork(tab)
    tab.page.goto("/photos", wait_until="commit")
    network.round_trip("ListPhotoMonths", "ListPhotos", "WhoAmI")
    network.round_trip("/thumbnails")
    network.wait_for_thumbnail()


def test_cached_page_reloads_for_new_release(visit, user):
    user.mkdir("Trip")
    tab = install(visit, user)
    tab.page.evaluate(OUTDATE_CACHED_PAGE)
    with tab.page.expect_response(lambda response: response.status == 205):
        tab.page.goto("/", wait_until="commit")
    expect(tab.page.locator("meta[name=cloudgrpc]")).to_have_count(1)
    expect(tab.page.locator("meta[name=cached-page]")).to_have_count(0)
    tab.lists("Trip")

    with tab.page.expect_response(lambda response: "/check-page" in response.url) as check:
        tab.page.goto("/recent")
    assert check.value.status == 204
    assert tab.page.evaluate(IS_FROM_CACHE)


def test_cached_page_does_not_hide_sign_out(visit, user):
    user.mkdir("Secret")
    tab = install(visit, user)
    tab.context.clear_cookies()
    with tab.page.expect_response(lambda response: response.status == 205):
        tab.page.goto("/", wait_until="commit")
    expect(tab.page.locator("meta[name=cached-page]")).to_have_count(0)
    tab.sees("Send me a code")
    tab.lists()
    assert not tab.page.evaluate(IS_CACHED)
