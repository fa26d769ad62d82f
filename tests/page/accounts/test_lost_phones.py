"""Test that a phone stops showing what the server has refused, and that signing out works offline."""

from __future__ import annotations

import pytest
import requests
from playwright.sync_api import expect

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.browser_storage import COUNT_SAVED_BATCHES, IS_CACHED, KEPT_PATHS, choose, wait_for_kept
from support.clients.cookie_client import CookieClient
from support.clients.file_transfers import new_user
from support.clients.grpc_user import CALL_S
from support.files.media_files import coloured_pdf, jpeg
from support.processes.program import HOST
from support.servers.tcp_proxy import TcpProxy

pytestmark = pytest.mark.slow

READ_CACHES = """async () => (await Promise.all((await caches.keys()).map(async (name) =>
    Promise.all((await (await caches.open(name)).matchAll()).map((answer) => answer.text()))))).join()"""
LIST_CONTENT_URLS = """() => performance.getEntriesByType("resource").map(({name}) => name)
    .filter((name) => /\\/thumbnails|&page=/.test(name))"""


@pytest.fixture
def connection(idle_cluster):
    with TcpProxy(idle_cluster.settings["web_port"]) as proxy:
        yield proxy


@pytest.fixture
def owner(user):
    return new_user(user.cluster)


@pytest.fixture
def folder(owner, user):
    folder = owner.mkdir("Office")
    inner = owner.mkdir("Staff", folder)
    owner.upload("salaries.pdf", coloured_pdf(2), folder=inner)
    CookieClient(owner).get(f"/thumbnails/{owner.upload('team.jpg', jpeg(), folder=inner).file_id}")
    owner.share(folder, user.email)
    user.answer(owner.email)
    return folder


@pytest.fixture
def phone(visit, user, folder, connection):
    """A member's phone that has cached a shared subfolder, a thumbnail and a PDF page, which are in `cached_urls`."""
    tab = visit(user, "/", "phone", base_url=f"http://{connection.address}")
    tab.add_share_form()
    tab.page.goto(f"/shared/{folder}/Staff")
    tab.press("Grid view")
    expect(tab.row("team.jpg").locator("img")).to_be_visible()
    tab.touch(tab.link("salaries.pdf"))
    expect(tab.page.get_by_alt_text("Page 1")).not_to_have_js_property("naturalWidth", 0)
    tab.cached_urls = tab.cluster.wait(lambda: [url for url in tab.page.evaluate(LIST_CONTENT_URLS) if "page=1" in url])
    tab.cached_urls += [url for url in tab.page.evaluate(LIST_CONTENT_URLS) if "/thumbnails?" in url]
    assert len(tab.cached_urls) >= 2
    assert all(tab.page.evaluate(IS_CACHED, url) for url in tab.cached_urls)
    assert "salaries.pdf" in tab.page.evaluate(READ_CACHES)
    return tab


def scan_page(phone):
    phone.page.goto("/scan")
    choose(phone, "Take a photo", "button", jpeg())
    wait_for_kept(phone, "page.jpg")


def assert_forgotten(phone):
    phone.cluster.wait(lambda: "salaries.pdf" not in phone.page.evaluate(READ_CACHES), what="the lists to be cleared")
    phone.cluster.wait(lambda: not phone.page.evaluate(COUNT_SAVED_BATCHES), what="the thumbnails to be cleared")
    assert not any(phone.page.evaluate(IS_CACHED, url) for url in phone.cached_urls)


def ask_who(user, cookies):
    """Return the status of a request with these cookies, which doesn't go through the phone's connection."""
    origin = f"http://{HOST}:{user.cluster.settings['web_port']}"
    with requests.Session() as session:
        session.trust_env = False
        url = f"{origin}/api/AuthService/WhoAmI"
        return session.post(url, json={}, cookies=cookies, headers={"Origin": origin}, timeout=CALL_S).status_code


@pytest.mark.sample
@pytest.mark.parametrize("refused", ["folder", "subfolder", "file"])
def test_removed_member_loses_cached_pages_but_not_unsaved_files(phone, user, owner, folder, connection, refused):
    path = {"folder": f"/shared/{folder}", "subfolder": f"/shared/{folder}/Staff", "file": phone.page.url}[refused]
    scan_page(phone)
    owner.unshare(file_id=folder, email=user.email)
    phone.page.goto(path.partition("?")[0])
    assert_forgotten(phone)
    connection.drop()
    phone.page.goto(f"/shared/{folder}/Staff")
    phone.sees("Try again")
    phone.lists()
    assert phone.page.evaluate(KEPT_PATHS) == ["page.jpg"]


@pytest.mark.parametrize("path", ["/", "/shared"])
def test_removed_member_loses_cached_pages_without_opening_folder_again(phone, user, owner, folder, path):
    owner.unshare(file_id=folder, email=user.email)
    phone.page.goto(path)
    assert_forgotten(phone)


def test_everyday_deletions_keep_cached_pictures(phone, user, owner, folder):
    owner.share(folder, user.email, "write")
    own = user.mkdir("Mine")
    for path, parent in [("/files/Mine", own), (f"/shared/{folder}", folder)]:
        for name in ("a.jpg", "b.jpg"):
            user.upload(name, jpeg(), folder=parent)
        phone.page.goto(path)
        phone.touch(phone.link("a.jpg"))
        phone.page.wait_for_url("**/preview/*")
        phone.press("Delete")
        phone.sees("“{name}” moved to trash.", name="a.jpg")
    phone.page.goto("/files/Mine")
    phone.lists("b.jpg")
    user.delete(own)
    phone.sees("This item no longer exists, or you don't have access. If it isn't yours, ask its owner.")
    assert all(phone.page.evaluate(IS_CACHED, url) for url in phone.cached_urls)


@pytest.mark.sample
def test_phone_signed_out_remotely_loses_cached_pages_but_not_unsaved_files(phone, user, folder):
    scan_page(phone)
    phone.page.goto(f"/shared/{folder}/Staff")
    phone.lists("salaries.pdf", "team.jpg")
    user.cluster.auth.Logout(pb.LogoutRequest(session_token=user.token), timeout=CALL_S)
    phone.sees("Sign in again to continue")
    assert_forgotten(phone)
    phone.keys("Escape")
    phone.lists()
    assert phone.page.evaluate(KEPT_PATHS) == ["page.jpg"]


@pytest.mark.parametrize("is_closed", [False, True])
def test_signing_out_offline_clears_phone_and_ends_session_at_next_connection(
    phone, user, connection, tmp_path, is_closed
):
    connection.drop()
    phone.page.goto("/account")
    phone.page.get_by_role("button", name="Sign out").wait_for()
    phone.page.screenshot(path=tmp_path / "offline.png")
    phone.press("Sign out")
    phone.field("Email address").wait_for()
    assert_forgotten(phone)
    assert user.email not in phone.page.evaluate(READ_CACHES)

    # The session still exists, but this browser can't use it, even for a URL from its history.
    cookies = {cookie["name"]: cookie["value"] for cookie in phone.context.cookies()}
    session_cookie = {name: value for name, value in cookies.items() if value == user.token}
    assert (ask_who(user, session_cookie), ask_who(user, cookies)) == (200, 401)

    if is_closed:
        phone.page.goto("about:blank")
    connection.is_down = False
    if is_closed:
        phone.page.goto("/")
        # The cached page is outdated, so it reloads itself, which would empty the form.
        expect(phone.page.locator("meta[name=cached-page]")).to_have_count(0)
    phone.cluster.wait(lambda: ask_who(user, session_cookie) == 401, what="the end of the session")
    phone.enrol(f"next-{user.email}")
    phone.page.reload()
    phone.sees("Welcome")
