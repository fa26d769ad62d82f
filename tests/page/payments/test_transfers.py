"""Tests for selling without a payment provider.

They cover the customer's web app and CLI, and the admin's alerts, console and commands.
"""

import json

import pytest
from playwright.sync_api import expect

from cloudgrpc.errors import Exit
from support.clients.admin_cli import admin, admin_json, admin_key
from support.clients.file_transfers import MIB
from support.clients.shell_user import ShellUser
from support.clusters.settings import IDLE
from support.processes.program import free_port

pytestmark = pytest.mark.slow

MONTH = {"tier_id": "month", "name": "Month", "storage_mb": 1024, "price_xaf": 100, "days": 30}
SMS = "SGH7K2LM9P Confirmed. Ksh90.00 paid to WANJIRU SHOP. on 3/1/27 at 9:41 AM.New M-PESA balance is Ksh2,500.00."


def test_transfer_claimed_by_two_accounts_is_credited_to_real_payer(make_cluster, visit, httpserver, tmp_path):
    httpserver.expect_request("/alerts").respond_with_data("")
    alerts = {"alerts_webhook_url": httpserver.url_for("/alerts"), "alerts_delay_s": 0.1}
    kenya = {"site_country": "KE", "site_currency": "KES", "payments_tiers": json.dumps([MONTH])}
    cluster = make_cluster(
        nodes=1, capacity_gb=100, web_port=free_port(), **{**IDLE, "upkeep_round_s": 0.2}, **alerts, **kenya
    )

    def await_alert(words):
        cluster.wait(lambda: any(words in sent.get_data(as_text=True) for sent, _ in httpserver.log), what=words)

    console = visit(cluster, "/admin/claims", "phone")
    console.field("Admin key").fill(admin_key(cluster))
    console.press("Sign in")
    console.press("Add number")
    number_fields = {
        "Name (for example, “M-Pesa till”)": "M-Pesa till",
        "Number": "5123456",
        "Account holder": "Wanjiru Shop",
    }
    for label, text in number_fields.items():
        console.field(label).fill(text)
    console.press("Save number")
    await_alert("changed using the gateway's own key. The numbers are now: M-Pesa till 5123456 (Wanjiru Shop)")

    # Someone else has seen the transaction ID and claims it first, from the CLI.
    impostor = ShellUser(cluster, tmp_path)
    impostor.use_session(cluster.enroll("stranger@example.org"))
    ordered = impostor.run_in_process("pay", "buy", "--tier", "month", "--yes", exit_code=Exit.TOO_SLOW)
    assert "Send exactly 100 KES to M-Pesa till 5123456 (Wanjiru Shop)" in ordered
    assert "waiting for you to send the money and submit the transaction ID" in ordered
    assert "is waiting for an admin" in impostor.run_in_process("pay", "claim", "sgh7", "k2lm9p")
    await_alert("1 payment is waiting for your confirmation")

    payer = cluster.enroll("payer@example.org")
    quota_bytes = payer.quota()
    tab = visit(payer, "/buy/month", "phone", "fr", permissions=["clipboard-read", "clipboard-write"])
    tab.sees("How would you like to pay?")
    tab.press("Pay with {name}", name="M-Pesa till")
    for label, text in (("Send to this number", "5123456"), ("Send this exact amount", "100")):
        tab.touch(tab.page.get_by_role("group", name=tab.say(label)).get_by_role("button"))
        assert tab.page.evaluate("navigator.clipboard.readText()") == text
    tab.assert_accessible()
    tab.page.goto("/buy/month")
    tab.field("Transaction ID or confirmation SMS").fill(SMS)
    tab.press("I've paid")
    tab.sees("Waiting for the admin to confirm")
    await_alert("2 payments are waiting for your confirmation: 200 KES")
    await_alert("/admin/claims")
    assert "more than one payment" in admin(
        cluster, "payment", "confirm", "SGH7K2LM9P", "--amount", 90, "--yes", exit_code=Exit.NOT_NOW
    )

    console.page.reload()
    claims = console.page.locator(".claims > li")
    expect(claims.filter(has_text="More than one account has claimed this transaction")).to_have_count(2)
    console.sees("Always check your own statement, never the customer's SMS. Anyone can fake an SMS.")
    console.assert_accessible()
    console.touch(claims.filter(has_text=payer.email).get_by_role("button", name="Reject"))
    console.press("Reject")
    expect(claims).to_have_count(1)
    tab.page.reload()
    tab.sees("The admin hasn't received this payment.")
    tab.field("Transaction ID or confirmation SMS").fill("SGH7K2LM9P")
    tab.field("Sender's name or number (optional)").fill("0712 345 678")
    tab.press("Submit ID")
    tab.sees("Waiting for the admin to confirm")

    console.page.reload()
    console.touch(claims.filter(has_text="0712 345 678").get_by_role("button", name="Confirm"))
    console.field("Amount on your statement").fill("90")
    console.field("Customer gets").select_option(label="27 days of storage")
    console.press("Confirm")
    console.sees("There are no transfers to confirm.")
    tab.page.reload()
    expect(tab.page.locator(".receipt")).to_contain_text("SGH7K2LM9P")
    assert payer.quota() == quota_bytes + 1024 * MIB
    assert "already used for another purchase" in impostor.run_in_process("pay", "status")

    # A script may submit the same statement row twice.
    again = admin_json(cluster, "payment", "confirm", "sgh7k2lm9p", "--amount", "90.00", "--yes")
    assert (again["email"], again["days"], again["receipt_number"]) == (payer.email, 27, 1)
    impostor.run_in_process("pay", "claim", "TGH8A1BC2D")
    assert [claim["transaction_id"] for claim in admin_json(cluster, "payment", "claims")] == ["TGH8A1BC2D"]
    assert "has been confirmed" in admin(cluster, "payment", "confirm", "TGH8A1BC2D", "--amount", 100, "--yes")
    assert "No payment numbers" in admin(cluster, "places", "remove", "m-pesa till", "--yes")
    assert "Wave" in admin(cluster, "places", "add", "Wave", "77 123 45 67", "--holder", "Awa", "--yes")
    await_alert("Wave 77 123 45 67 (Awa)")
