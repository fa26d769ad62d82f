"""The web app stays usable when requests fail or get no response, and recovers by itself."""

from __future__ import annotations

import pytest
from playwright.sync_api import expect

from support.clients.sharing_tab import panel
from support.servers.tcp_proxy import TcpProxy

pytestmark = pytest.mark.slow


@pytest.fixture
def connection(idle_cluster):
    with TcpProxy(idle_cluster.settings["web_port"]) as proxy:
        yield proxy


def test_app_starts_from_cache_on_silent_network_and_recovers(visit, user, connection):
    user.mkdir("Lessons")
    tab = visit(user, "/", "phone", base_url=f"http://{connection.address}")
    tab.lists("Lessons")
    tab.page.evaluate("navigator.serviceWorker.ready.then(() => {})")
    connection.up.hold_after(0)
    user.mkdir("Marks")
    tab.page.goto("/files")
    tab.lists("Lessons")
    tab.sees("Can't reach the server.")
    connection.up.release()
    tab.lists("Lessons", "Marks")
    expect(tab.page.get_by_text("Can't reach the server.")).to_have_count(0)


def test_page_whose_code_gets_no_response_opens_when_network_returns(visit, user, connection):
    user.delete(user.upload("old.txt", b"old").file_id)
    tab = visit(user, "about:blank", "phone", base_url=f"http://{connection.address}", service_workers="block")
    tab.page.goto("/")
    tab.page.locator(".chips").wait_for()
    connection.up.hold_after(0)
    tab.press("Trash", "link")
    tab.sees("Couldn't load this content")
    connection.cut()
    expect(tab.page.locator(".trash")).to_contain_text("old")


def test_share_dialog_never_says_only_you_after_failed_refresh(visit, user, tmp_path):
    user.upload("marks.txt", b"marks")
    tab = visit(user, "/", "phone")
    tab.menu("marks.txt", "Share")
    tab.sees("No one else has access")
    tab.context.route("**/GetAudience", lambda route: route.fulfill(status=500), times=1)
    tab.page.get_by_role("dialog").locator(".button.main").first.tap()
    tab.sees("Couldn't refresh.")
    expect(tab.page.get_by_text("No one else has access")).to_have_count(0)
    tab.page.screenshot(path=tmp_path / "failed.png")
    tab.press("Try again")
    expect(panel(tab)).to_contain_text("Anyone with the link can download")


def test_row_that_cannot_be_shown_leaves_the_other_rows_and_the_menu(visit, user):
    tab = visit(user, "about:blank", "phone")
    notices = [
        {"number": "2", "kind": "shared", "facts": "{", "createdAt": "2026-03-15T10:00:00Z"},
        {"number": "1", "subject": "A readable one", "createdAt": "2026-03-15T09:00:00Z"},
    ]
    tab.context.route("**/ListNotices", lambda route: route.fulfill(json={"notices": notices}))
    tab.page.goto("/notices")
    tab.sees("Something went wrong.")
    tab.sees("A readable one")
    expect(tab.page.get_by_role("navigation").first).to_be_visible()
    tab.faults.clear()


def test_unexpected_error_offers_reload(visit, user):
    tab = visit(user, "about:blank", "phone")
    tab.context.route("**/ListAccessKeys", lambda route: route.fulfill(json={"keys": 1}))
    tab.page.goto("/account")
    tab.sees("Something went wrong.")
    tab.context.unroute("**/ListAccessKeys")
    tab.press("Reload")
    tab.sees("Access keys")
    tab.faults.clear()
