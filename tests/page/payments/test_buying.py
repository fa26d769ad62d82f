"""Tests for buying storage in the web app.
Each sandbox number must get exactly one collect request, even if the web app's request is lost or the gateway is
killed.
"""

from __future__ import annotations

import re
from datetime import UTC, datetime, timedelta

import pytest
from playwright.sync_api import expect

from cloudgrpc.gateway.integrations.campay.sandbox_scenarios import SCENARIOS
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.every_rpc import admin_key
from support.clients.file_transfers import MIB, content, new_user
from support.clients.grpc_user import CALL_S
from support.clusters.settings import IDLE
from support.processes.program import FAULTS, HOST, free_port
from support.servers.campay_sandbox import SandboxServer

pytestmark = pytest.mark.slow

INITIATE_ROUTE = "**/InitiatePayment"
QUOTA, STARTER = 1024 * MIB, 250 * MIB
FORM = "Which number will you pay with?"
UNANSWERED = "We don't know yet if the payment started"
CONFIRM = "Confirm on your phone"
UNCLEAR = "We don't know yet if your payment went through"
TO_CHECK = "This payment needs to be checked"
NOT_PAID = "Payment not completed"
PAID = "You now have 1.24 GB"
# The headings that may appear after ordering, in order, for each sandbox number. Only the last heading is required.
EXPECTED_HEADINGS = {
    **dict.fromkeys(SCENARIOS, (CONFIRM, PAID)),
    **dict.fromkeys((16, 18, 22), (UNCLEAR, CONFIRM, PAID)),
    11: (CONFIRM, NOT_PAID),
    12: (CONFIRM,),
    17: (UNCLEAR,),
    19: (CONFIRM, NOT_PAID, PAID),
    20: ("Not enough money",),
    21: (CONFIRM, TO_CHECK),
    23: (NOT_PAID,),
}
RECORD_HEADINGS = """new MutationObserver(() => {
    const heading = document.querySelector("h1")?.textContent.replaceAll("\\xa0", " ");
    if (!heading) return;
    const seen = JSON.parse(sessionStorage.headings ?? "[]");
    if (heading !== seen.at(-1)) sessionStorage.headings = JSON.stringify([...seen, heading]);
}).observe(document, { subtree: true, childList: true, characterData: true })"""


@pytest.fixture(scope="module")
def campay():
    with SandboxServer(pace=0.25) as campay:
        yield campay


@pytest.fixture(scope="module")
def shop(campay, make_shared_cluster, pytestconfig):
    port = free_port()
    campay.sandbox.webhook_url = f"http://{HOST}:{port}/webhooks/campay"
    # Only the soak cases wait for Campay to time out. On a busy machine, a short timeout could hit any payment.
    timeout = {"timeout_s": 5} if pytestconfig.getoption("--soak") else {}
    sells = {**campay.variables(**timeout), "http_port": port, "web_port": free_port()}
    return make_shared_cluster(nodes=2, capacity_gb=500, **IDLE, **sells)


@pytest.fixture
def customer(shop, campay):
    campay.told.clear()
    return new_user(shop)


def count_collect_requests(campay):
    return sum(line.startswith("collect ") for line in campay.told)


def pay(tab, phone):
    tab.field("MTN MoMo or Orange Money").fill(phone)
    tab.press("Pay {amount}", amount="10 FCFA" if tab.language == "fr" else "10 XAF")


def payment_id(tab):
    return re.search("/payment/([0-9a-f]+)", tab.page.url)[1]


def pay_normally(tab, phone):
    pay(tab, phone)


def pay_with_lost_request(tab, phone):
    tab.page.route(INITIATE_ROUTE, lambda route: route.abort())
    pay(tab, phone)
    tab.sees(UNANSWERED)
    tab.page.reload()
    tab.sees(UNANSWERED)
    tab.page.unroute(INITIATE_ROUTE)


def pay_with_gateway_crash(tab, phone):
    """Pay, and kill the gateway after it processes the order but before its response arrives."""

    def lose_answer(route):
        answer = route.fetch().json()
        if phone.endswith("01"):  # once the payment completes, only the request ID prevents a second one
            state = f"SELECT state FROM payment WHERE payment_id = '{answer['paymentId']}'"
            tab.cluster.wait(lambda: tab.cluster.rows(state)[0][0] == "completed")
        tab.cluster.kill_gateway()
        route.abort()

    tab.page.route(INITIATE_ROUTE, lose_answer, times=1)
    try:
        pay(tab, phone)
        tab.sees(UNANSWERED)
        tab.page.goto("about:blank")
    finally:
        tab.cluster.start_gateway()
    tab.page.goto("/buy/starter")


SHORT_RUN = {(1, pay_with_gateway_crash), (20, pay_with_lost_request)}


@pytest.mark.sample
@pytest.mark.parametrize(
    ("number", "line"),
    [
        pytest.param(number, line, marks=[] if (number, line) in SHORT_RUN else [pytest.mark.soak])
        for line in (pay_normally, pay_with_lost_request, pay_with_gateway_crash)
        for number in SCENARIOS
    ],
)
def test_every_sandbox_number_shows_correct_states_and_gets_one_collect_request(visit, campay, customer, number, line):
    tab = visit(customer, "about:blank", "phone")
    tab.page.add_init_script(RECORD_HEADINGS)
    tab.page.goto("/buy/starter")
    line(tab, f"6{7 if number % 2 else 9}0 00 00 {number:02}")
    expected = (FORM, "Contacting", UNANSWERED, *EXPECTED_HEADINGS[number])
    tab.sees(expected[-1])
    tab.page.reload()
    tab.sees(expected[-1])
    headings = tab.page.evaluate("JSON.parse(sessionStorage.headings)")
    assert re.fullmatch("".join(f"({re.escape(step)}.*\n)*" for step in expected), "\n".join([*headings, ""]))
    assert count_collect_requests(campay) == 1
    assert customer.quota() == QUOTA + STARTER * (expected[-1] == PAID)


@pytest.mark.soak
@pytest.mark.parametrize(
    ("moment", "end", "asked"),
    [
        ("after begin 1", PAID, 1),
        ("after mark_requested 1", UNCLEAR, 0),
        ("after collect 1", PAID, 1),
        ("before complete 1", PAID, 1),
    ],
)
def test_gateway_crash_during_payment_charges_at_most_once(
    visit, campay, shop, customer, monkeypatch, moment, end, asked
):
    monkeypatch.setenv("CRASH_ORDERS", "orders")
    shop.kill_gateway()
    shop.start_gateway(FAULTS / "crash_launcher.py")
    tab = visit(customer, "/buy/starter")
    (shop.logs / "orders").write_text(moment)
    pay(tab, "670000015")
    shop.wait(lambda: not shop.gateway.is_running, what="the gateway to be dead")
    (shop.logs / "orders").unlink()
    shop.start_gateway()
    tab.sees(end)
    assert (count_collect_requests(campay), customer.quota()) == (asked, QUOTA + asked * STARTER)


@pytest.mark.sample
def test_upload_over_quota_leads_to_purchase_and_receipt_then_resumes(visit, shop, campay, customer, tmp_path):
    shop.change(f"UPDATE account SET quota_bytes = {MIB} WHERE account_id = '{customer.user_id}'")
    (tmp_path / "film").write_bytes(content(2 * MIB))
    tab = visit(customer, "/", "phone", "fr", color_scheme="dark")
    tab.give(tmp_path / "film")
    tab.press("Buy storage", "link")
    tab.sees("You need {size} more storage.", size="1 Mo")
    tab.sees("Adding {size} would leave room for future photos.", size="3 Mo")
    tab.press("Continue")
    pay(tab, "620000001")
    tab.sees("That isn't an MTN or Orange number in Cameroon.")
    tab.assert_accessible()
    tab.field("MTN MoMo or Orange Money").fill("+237 690 00 00 01")
    tab.sees("This is an {operator} number.", operator="Orange Money")
    tab.page.evaluate("for (const tap of [1, 2]) document.querySelector('[type=submit]').click()")
    tab.sees("You now have {quota} of storage", quota="251 Mo")
    tab.assert_accessible()
    tab.press("Back to my files", "link")
    tab.lists("film")
    assert count_collect_requests(campay) == 1

    tab.press("Storage", "link")
    tab.press("Receipt", "link")
    tab.page.emulate_media(media="print")
    for fact in (customer.email, payment_id(tab), "10 FCFA", "Orange Money", "Reçu", "simulés"):
        expect(tab.page.locator("main")).to_contain_text(fact, use_inner_text=True)
    expect(tab.page.get_by_role("button")).to_have_count(0)
    # dark text, even in dark mode
    assert tab.page.evaluate("getComputedStyle(document.body).color") == "rgb(24, 33, 47)"
    refund = pb.RefundPaymentRequest(admin_key=admin_key(shop), payment_id=payment_id(tab), reason="<b>Erreur</b>")
    shop.admin.RefundPayment(refund, timeout=CALL_S)
    tab.page.reload()
    tab.sees("This payment was refunded")
    expect(tab.page.locator("main")).to_contain_text("<b>Erreur</b>")


def test_multiple_units_of_tier_are_suggested_and_bought_in_one_payment(visit, campay, customer):
    tab = visit(customer, f"/buy?need={int(6.35 * QUOTA)}", "phone")
    chosen = tab.page.locator(".choice:has(:checked)")
    expect(chosen).to_contain_text("+ 8 GB10,000 XAF4 \N{MULTIPLICATION SIGN} 2 GB in one payment")
    tab.press("Continue")
    pay(tab, "670000020")
    tab.sees("Not enough money")
    tab.press("Try again", "link")
    tab.sees("8 GB more")
    tab.press("More storage")
    tab.sees("12,500 XAF")
    pay(tab, "670000001")
    tab.sees("You now have 11 GB")


def test_second_account_for_same_mailbox_is_told_why_it_has_no_storage(visit, shop, customer):
    tab = visit(shop.enroll(customer.email.replace("@", "+again@")), "/", "phone")
    tab.sees("doesn't have any storage yet. Free storage is limited to one account per email inbox")
    tab.press("Buy storage", "link")
    tab.sees("How much more storage do you need?")


def test_payment_from_another_device_is_resumed_and_can_be_cancelled(visit, campay, customer):
    tab = visit(customer, "/storage")
    tab.press("{size} more", "link", size="250 MB")
    tab.sees(FORM)
    existing = customer.buy("237670000012")
    pay(tab, "690000001")
    tab.sees("MTN MoMo is sending a payment request for 10 XAF to 67* ** ** 12")
    expect(tab.page.get_by_role("link", name="Dial")).to_have_attribute("href", "tel:*126%23")
    tab.context.set_offline(True)
    tab.sees("Showing this payment's status as of")
    tab.context.set_offline(False)
    tab.press("Cancel purchase")
    tab.sees("you'll pay twice")
    tab.press("Cancel purchase")
    tab.sees("Purchase cancelled")
    assert (customer.payment(existing.payment_id).status, count_collect_requests(campay)) == ("cancelled", 1)


def test_payment_closed_by_admin_never_says_nothing_was_charged(visit, shop, customer):
    tab = visit(customer, f"/payment/{customer.buy('237670000021').payment_id}")
    tab.sees(TO_CHECK)
    tab.sees("Don't pay again.")
    assert not tab.page.locator("[href^='/buy']").count()
    close = pb.ClosePaymentRequest(
        admin_key=admin_key(shop), payment_id=payment_id(tab), reason="Low balance: paid back"
    )
    shop.admin.ClosePayment(close, timeout=CALL_S)
    tab.sees("Low balance: paid back")
    assert not re.search("(weren't|haven't been) charged", tab.page.inner_text("main"))


def test_order_that_joined_another_devices_payment_is_found_after_lost_response(visit, shop, campay, customer):
    tab = visit(customer, "/buy/starter")

    def join_and_lose_answer(route):
        first = customer.buy("237670000012")
        assert route.fetch().json()["paymentId"] == first.payment_id
        campay.sandbox.settle(first.transaction_ref, "SUCCESSFUL")
        shop.wait(lambda: customer.payment(first.payment_id).status == "completed")
        tab.page.clock.set_system_time(datetime.now(UTC) + timedelta(hours=1))  # too late to retry the order
        route.abort()

    tab.page.route(INITIATE_ROUTE, join_and_lose_answer, times=1)
    pay(tab, "670000001")
    tab.sees(PAID)
    assert count_collect_requests(campay) == 1


@pytest.mark.sample
def test_stale_order_or_changed_price_is_not_charged(visit, shop, campay, customer):
    tab = visit(customer, "/buy/starter")
    tab.page.route(INITIATE_ROUTE, lambda route: route.abort())
    pay(tab, "670000001")
    tab.sees(UNANSWERED)
    tab.page.clock.set_system_time(datetime.now(UTC) + timedelta(hours=1))
    tab.page.unroute(INITIATE_ROUTE)
    tab.sees("Your order didn't reach the server. You weren't charged.")
    tab.sees(FORM)
    cheaper = {"tiers": [{"tier_id": "starter", "name": "Starter", "storage_mb": 250, "price_xaf": 7}]}
    shop.admin.SetSite(pb.SetSiteRequest(admin_key=admin_key(shop), settings=cheaper, change=["tiers"]), timeout=CALL_S)
    try:
        pay(tab, "670000001")
        tab.sees("The price has changed.")
        tab.sees("Pay 7 XAF")
    finally:
        shop.admin.SetSite(pb.SetSiteRequest(admin_key=admin_key(shop), reset=["tiers"]), timeout=CALL_S)
    assert count_collect_requests(campay) == 0


def test_nearly_full_warning_stays_dismissed_until_usage_drops_and_rises_again(visit, shop, customer):
    def notes_at(used_bytes):
        shop.change(
            f"UPDATE account SET quota_bytes = 1000, used_bytes = {used_bytes} WHERE email = '{customer.email}'"
        )
        tab.page.goto("/")
        tab.sees("Buy storage")
        tab.sees(f"{used_bytes} B of")
        return tab.page.get_by_text("Uploads will stop when your storage is full.").count()

    tab = visit(customer, "about:blank")
    assert notes_at(900) == 1
    tab.press("Dismiss")
    assert [notes_at(950), notes_at(899), notes_at(900)] == [0, 0, 1]


def test_storage_is_not_offered_for_sale_without_campay(visit, user):
    tab = visit(user, "/buy")
    tab.sees("This site doesn't sell storage")
    tab.press("Close", "link")
    tab.sees("Previous versions")
    assert not tab.page.locator("[href^='/buy']").count()


def test_console_labels_sandbox_purchase_as_test_sale(shop, customer, console):
    payment = customer.buy("237670000001")
    shop.wait(lambda: customer.payment(payment.payment_id).status == "completed")
    tab = console(shop, "", "phone")
    tab.sees("Test sales today")
    tab.page.goto("/admin/payments")
    tab.sees("Test sales by day")
    tab.page.goto("/admin/sales")
    tab.sees("Test sales by month")
