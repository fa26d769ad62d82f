"""Tests for a server that doesn't sell storage: no screen mentions buying, and the admin grants storage."""

import pytest
from playwright.sync_api import expect

from support.program import free_port
from support.settings import CALM
from support.shop_words import shop_words

pytestmark = pytest.mark.slow

PLACES = ("storage/cleanup", "account", "notices", "backup", "connect", "photos", "shared", "trash", "help", "terms")
CONSOLE_PLACES = ("", "nodes", "events", "upkeep", "keys", "more", "people")
WITH_LIVE_EVENTS = ("/admin/", "/admin/events")


def check_words(tab):
    """Check that the loaded page doesn't mention buying, even in collapsed or wide-screen-only parts."""
    expect(tab.page.locator("h1").first).to_be_attached()
    # A page with live events never reaches network idle.
    if tab.page.url.endswith(WITH_LIVE_EVENTS):
        tab.page.get_by_text("node1").last.wait_for(state="attached")
    else:
        tab.page.wait_for_load_state("networkidle")
    text = tab.page.evaluate("document.body.innerHTML.replace(/<[^>]*>/g, ' ')")
    assert shop_words(text) == [], tab.page.url


def test_a_full_drive_sends_its_owner_to_the_operator_who_raises_the_quota(make_cluster, visit, console, tmp_path):
    site = {"site_sells": "false", "site_seller_name": "Marie", "site_contact_email": "marie@example.org"}
    drive = make_cluster(nodes=1, capacity_gb=100, web_port=free_port(), **site, **CALM)
    ada = drive.enroll("ada@example.org")
    drive.change("UPDATE account SET quota_bytes = 1000")
    link = ada.link(ada.upload("notes.txt", bytes(1000)).file_id)
    (tmp_path / "photo").write_bytes(bytes(5000))

    # Every message exists in both languages, so checking the French pages also covers the English ones.
    stranger = visit(drive, "/signin", "phone", "fr")
    check_words(stranger)
    stranger.page.goto(link.url)
    check_words(stranger)
    newcomer = visit(drive.enroll("bea@example.org"), "/", "phone", "fr")
    newcomer.sees("You have {size} of storage.", size="1 Go")
    tab = visit(ada, "/", "phone", "fr")
    tab.give(tmp_path / "photo")
    tab.sees("The admin can give you more storage.")
    check_words(tab)
    tab = visit(ada, "/buy", "phone", "fr")
    tab.sees("Ask the admin, {name}, for more storage.", name="Marie")
    check_words(tab)
    for place in PLACES:
        tab.page.goto(f"/{place}")
        check_words(tab)

    operator = console(drive, "", "phone", "fr")
    operator.page.locator("nav").wait_for()
    for place in CONSOLE_PLACES:
        operator.page.goto(f"/admin/{place}")
        check_words(operator)
    operator.page.goto("/admin/people?q=ada")
    operator.press("Quota")
    operator.answer("Change quota", {"Quota": "2 Go"})
    assert ada.quota() == 2 << 30

    operator.page.goto("/admin/settings")
    operator.change(operator.say("Sell storage"))
    operator.page.get_by_role("checkbox").check()
    operator.answer("Save")
    operator.sees("Seller details on receipts")
    tab.page.goto("/storage")
    tab.sees("I have a voucher")
