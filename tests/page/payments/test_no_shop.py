"""Tests for a server that doesn't sell storage: no screen mentions buying, and the admin grants storage."""

import pytest
from playwright.sync_api import expect

from support.clusters.settings import IDLE
from support.payments.shop_words import find_shop_words
from support.processes.program import free_port

pytestmark = pytest.mark.slow

APP_PAGES = ("storage/cleanup", "account", "notices", "backup", "connect", "photos", "shared", "trash", "help", "terms")
CONSOLE_PAGES = ("", "nodes", "events", "upkeep", "keys", "more", "people")
WITH_LIVE_EVENTS = ("/admin/", "/admin/events")


def assert_no_shop_text(tab):
    """Check that the loaded page doesn't mention buying, even in collapsed or wide-screen-only parts."""
    expect(tab.page.locator("h1").first).to_be_attached()
    # A page with live events never reaches network idle.
    if tab.page.url.endswith(WITH_LIVE_EVENTS):
        tab.page.get_by_text("node1").last.wait_for(state="attached")
    else:
        tab.page.wait_for_load_state("networkidle")
    text = tab.page.evaluate("document.body.innerHTML.replace(/<[^>]*>/g, ' ')")
    assert find_shop_words(text) == [], tab.page.url


def test_full_drive_refers_user_to_admin_who_raises_quota(make_cluster, visit, console, tmp_path):
    site = {"site_sells": "false", "site_seller_name": "Marie", "site_contact_email": "marie@example.org"}
    cluster = make_cluster(nodes=1, capacity_gb=100, web_port=free_port(), **site, **IDLE)
    ada = cluster.enroll("ada@example.org")
    cluster.change("UPDATE account SET quota_bytes = 1000")
    link = ada.link(ada.upload("notes.txt", bytes(1000)).file_id)
    (tmp_path / "photo").write_bytes(bytes(5000))

    # Every message exists in both languages, so checking the French pages also covers the English ones.
    visitor = visit(cluster, "/signin", "phone", "fr")
    assert_no_shop_text(visitor)
    visitor.page.goto(link.url)
    assert_no_shop_text(visitor)
    newcomer = visit(cluster.enroll("bea@example.org"), "/", "phone", "fr")
    newcomer.sees("You have {size} of storage.", size="1 Go")
    tab = visit(ada, "/", "phone", "fr")
    tab.give(tmp_path / "photo")
    tab.sees("The admin can give you more storage.")
    assert_no_shop_text(tab)
    tab = visit(ada, "/buy", "phone", "fr")
    tab.sees("Ask the admin, {name}, for more storage.", name="Marie")
    assert_no_shop_text(tab)
    for path in APP_PAGES:
        tab.page.goto(f"/{path}")
        assert_no_shop_text(tab)

    admin_tab = console(cluster, "", "phone", "fr")
    admin_tab.page.locator("nav").wait_for()
    for path in CONSOLE_PAGES:
        admin_tab.page.goto(f"/admin/{path}")
        assert_no_shop_text(admin_tab)
    admin_tab.page.goto("/admin/people?q=ada")
    admin_tab.press("Quota")
    admin_tab.answer("Change quota", {"Quota": "2 Go"})
    assert ada.quota() == 2 << 30

    admin_tab.page.goto("/admin/settings")
    admin_tab.change(admin_tab.say("Sell storage"))
    admin_tab.page.get_by_role("checkbox").check()
    admin_tab.answer("Save")
    admin_tab.sees("Seller details on receipts")
    tab.page.goto("/storage")
    tab.sees("I have a voucher")
