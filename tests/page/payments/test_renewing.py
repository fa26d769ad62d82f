"""Tests for a year of time-limited storage plans in the web app, in French and on a phone."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta

import pytest
from playwright.sync_api import expect

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin, admin_json
from support.clients.every_rpc import admin_key
from support.clients.file_transfers import MIB, content
from support.clients.grpc_user import CALL_S
from support.clusters.settings import IDLE
from support.processes.program import free_port
from support.servers.campay_sandbox import SandboxServer

pytestmark = pytest.mark.slow

EMAIL, PHONE = "aicha@example.org", "670 00 00 01"
TIERS = {"month": (10, 500, 30), "year": (10, 5000, 365), "large": (50, 1200, 30), "once": (5, 900, 0)}
FORMAT_FRENCH_DATE = "(at) => new Date(at).toLocaleDateString('fr', { dateStyle: 'long' })"


@pytest.fixture
def shop(make_cluster):
    with SandboxServer(pace=0.25) as campay:
        settings = {**IDLE, **campay.variables(), "web_port": free_port(), "upkeep_round_s": 0.5}
        cluster = make_cluster(start=False, movable=True, cluster_write_quorum=1, **settings)
        cluster.start_gateway()
        cluster.start_nodes("node1")
        set_tiers(cluster, *TIERS)
        yield cluster


def set_tiers(cluster, *tier_ids):
    fields = ("storage_mb", "price_xaf", "days")
    tiers = [
        {"tier_id": tier_id, "name": "Photos", **dict(zip(fields, TIERS[tier_id], strict=True))} for tier_id in tier_ids
    ]
    request = pb.SetSiteRequest(admin_key=admin_key(cluster), settings={"tiers": tiers}, change=["tiers"])
    cluster.admin.SetSite(request, timeout=CALL_S)


def test_plan_reminder_renewal_expiry_and_late_payment_over_one_year(shop, visit, tmp_path):
    def day(number):
        return tab.page.evaluate(FORMAT_FRENCH_DATE, (start + timedelta(days=number)).isoformat())

    def turn_to(number, until):
        """Set the clock to day `number`, wait until the plan matches `until`, and sign in again."""
        shop.set_wrong_clock(timedelta(days=number))
        shop.wait(lambda: not admin_json(shop, "clock")["confirmed"])
        admin(shop, "clock", "--confirm", "--force", "--yes")
        shop.wait(lambda: shop.rows(f"SELECT 1 FROM plan WHERE {until}"), what=until)
        user = shop.login(EMAIL)
        tab.sign_in_as(user)
        tab.page.goto("/")
        return user

    def pay(quota):
        tab.press("Pay {amount}", amount="10 FCFA")
        tab.sees("You now have {quota} of storage", quota=quota)

    aicha, start = shop.enroll(EMAIL), datetime.now(UTC)
    shop.change(f"UPDATE account SET quota_bytes = {MIB}")
    for extra, name in enumerate(("mariage", "baptême")):
        (tmp_path / name).write_bytes(content(2 * MIB + extra))
    tab = visit(aicha, "/", "phone", "fr")

    tab.give(tmp_path / "mariage")
    tab.sees("Not enough storage")
    tab.press("Buy storage", "link")
    tab.page.get_by_label("1 an").check()
    tab.sees("save {n}%", n=17)
    tab.assert_accessible()
    tab.page.get_by_label("1 mois").check()
    tab.press("Continue")
    tab.sees("This plan will start as soon as you pay and last until {until}.", until=day(30))
    tab.field("MTN MoMo or Orange Money").fill(PHONE)
    pay("11 Mo")
    tab.sees("from {from} to {until}", **{"from": day(0), "until": day(30)})
    tab.press("Back to my files", "link")
    tab.lists("mariage")

    turn_to(24, "reminders > 0")
    tab.sees("Your {size} of storage expires on {day}.", size="10 Mo", day=day(30))
    tab.page.goto("/buy/large")
    tab.sees("This includes {n} extra days as credit for the time left on your current plan.", n=2)
    tab.page.goto("/buy?renew=1")  # the link in the email
    tab.sees("This will extend your current plan until {until}.", until=day(60))
    tab.assert_accessible()
    pay("11 Mo")
    tab.press("Close", "link")
    tab.sees("from {from} to {until}", **{"from": day(30), "until": day(60)})
    expect(tab.page.locator(".note")).to_have_count(0)

    set_tiers(shop, "year", "large", "once")
    aicha = turn_to(365, "ended_at IS NOT NULL")
    tab.sees("Your paid storage expired on {day}.", day=day(60))
    tab.sees("You can still download and delete files, but you can't add new ones.")
    _, saved = tab.download(lambda: tab.menu("mariage", "Download"))
    assert saved.read_bytes() == (tmp_path / "mariage").read_bytes()
    tab.give(tmp_path / "baptême")
    expect(tab.page.locator(".queue")).to_contain_text(tab.say("Your paid storage has expired"))
    tab.press("Renew {plan}", "link", plan="Photos")
    tab.sees("Your previous plan is no longer available.")
    tab.sees("This plan will start as soon as you pay and last until {until}.", until=day(395))
    pay("51 Mo")
    tab.press("Back to my files", "link")
    tab.lists("baptême", "mariage")
    expect(tab.page.locator(".note")).to_have_count(0)
    assert aicha.quota() == 51 * MIB


def test_prices_are_grouped_and_close_account_dialog_shows_export_and_paid_time(shop, visit):
    set_tiers(shop, "once", "large", "year", "month")
    tab = visit(shop.enroll(EMAIL), "/storage", "phone")
    listed = tab.page.locator("section:has(.prices)").locator("h3, li a")
    expect(listed).to_have_text(["1 month", "10 MB", "50 MB", "1 year", "10 MB", "forever", "5 MB"])
    tab.assert_accessible()
    tab.page.goto("/buy/month")
    tab.field("MTN MoMo or Orange Money").fill(PHONE)
    tab.page.get_by_role("button", name="Pay ").tap()
    tab.page.get_by_text("You now have").wait_for()
    tab.page.goto("/account")
    tab.expand("Export or close account")
    tab.press("Close account")
    dialog = tab.page.get_by_role("dialog")
    expect(dialog).to_contain_text("You've paid until")
    assert tab.download(dialog.get_by_role("button", name="Export account data").tap)[0] == "account.json"
