"""Tests for handling incoming payments in the admin console on a phone.

They cover an SMS forwarder, a payer without a transaction ID, a password-protected PDF and a reversal.
"""

import json
from datetime import UTC, datetime, timedelta

import pytest
from playwright.sync_api import expect

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin
from support.clients.seller_phone import Mpesa, forward
from support.program import free_port
from support.settings import CALM
from support.statement_files import pdf

pytestmark = pytest.mark.slow

MONTH = {"tier_id": "month", "name": "Month", "storage_mb": 10, "price_xaf": 2000, "days": 30}


def open_shop(make_cluster, country, currency):
    site = {"site_country": country, "site_currency": currency, "payments_tiers": json.dumps([MONTH])}
    drive = make_cluster(nodes=1, capacity_gb=100, web_port=free_port(), **CALM, **site)
    admin(drive, "places", "add", "My number", "0711000900", "--holder", "Shop", "--yes")
    return drive


def claim(drive, email, text, payer=""):
    """Place and claim an order as a new customer. Return a function that fetches the payment."""
    buyer = drive.enroll(email)
    shelf = drive.payments.GetStorageTiers(pb.GetStorageTiersRequest(session_token=buyer.token))
    way = {"provider": "transfer", "place_id": shelf.places[0].place_id, "currency": shelf.currency}
    order = drive.payments.InitiatePayment(pb.InitiatePaymentRequest(session_token=buyer.token, tier_id="month", **way))
    request = pb.ClaimPaymentRequest(session_token=buyer.token, payment_id=order.payment_id, text=text, payer=payer)
    drive.payments.ClaimPayment(request)
    return lambda: buyer.payment(order.payment_id).payment


def test_a_seller_connects_her_phone_attaches_a_payment_and_learns_of_a_reversal(make_cluster, console):
    drive = open_shop(make_cluster, "KE", "KES")
    tab = console(drive, "/claims", "phone")
    tab.press("Connect your phone")
    tab.field("Payment SMS senders").fill("MPESA, AirtelMoney")
    tab.field("Confirm exact matches automatically").check()
    expect(tab.field("Limit per 24 hours")).to_have_value("40000")
    tab.press("Continue")
    url = tab.page.locator(".copyable").inner_text()

    mpesa = Mpesa()
    forward(url, mpesa.receive("ULTABCQZXA", 2000.15))
    forward(url, mpesa.receive("ULTABCQZXB", 2000, "JOHN OTIENO 0733000222"))
    janes = claim(drive, "jane@example.org", "", "0712 345 111")
    johns = claim(drive, "john@example.org", "ULTABCQZXB")
    tab.page.reload()
    tab.sees("Possible match from the same payer:")
    tab.is_accessible()
    tab.press("Link to order")
    tab.field("Amount on your statement").fill("2,000.15")
    tab.press("Confirm")
    tab.sees("There are no transfers to confirm.")
    assert (janes().operator_reference, johns().status) == ("ULTABCQZXA", "completed")

    later = f"{datetime.now(UTC) + timedelta(minutes=5):%Y-%m-%d %H:%M:%S}"
    rows = [
        ["ULTABCQZXA", later, "Funds received from -\n0712***111 JANE", "Completed", "2,000.15", "", "9,312.15"],
        ["ULTABCQZXC", later, "Send Money Reversal to -\n0733***222 JOHN", "Completed", "", "-2,000.00", "9,312.15"],
    ]
    headings = ["Receipt No.", "Completion Time", "Details", "Transaction Status", "Paid In", "Withdrawn", "Balance"]
    locked = {"name": "statement.pdf", "mimeType": "application/pdf", "buffer": pdf([headings, *rows], "482913")}
    tab.unfold("Add a statement or SMS messages")
    tab.field("Choose file").set_input_files(locked)
    tab.field("Statement password").fill("482913")
    tab.press("Open statement")
    tab.sees(
        "This transaction may have been reversed. A reversal matches either this transaction or another with the same "
        "payer and amount."
    )
    tab.press("Take back storage")
    tab.field("Reason (shown to the user)").fill("You had it reversed")
    tab.press("Take back storage")
    expect(tab.page.get_by_text("Confirmed, but the money may be missing")).to_have_count(0)
    assert johns().status == "refunded"


def test_francs_are_read_as_they_are_written_and_no_waiver_is_preselected(make_cluster, console):
    drive = open_shop(make_cluster, "SN", "XOF")
    payment = claim(drive, "awa@example.org", "PP261228.0912.B40517")
    tab = console(drive, "/claims", "phone", "fr")
    tab.unfold("Add a statement or SMS messages")
    tab.field("Paste your payment SMS messages, or a statement including its column headings").fill(
        "Id;Crédit\nTQ4KZB2MXW7RD5HJN;1900"
    )
    tab.press("Add text")
    tab.unfold("Money not linked to an order")
    tab.press("Link to order")
    tab.field("Customer's email address").fill("awa@example.org")
    tab.press("Continue")
    tab.field("Amount on your statement").fill("2")
    expect(tab.field("Customer gets")).to_have_value("")
    tab.press("Confirm")
    tab.field("Amount on your statement").fill("2.000")
    tab.press("Confirm")
    tab.sees("There are no transfers to confirm.")
    assert (payment().received_amount, payment().operator_reference) == (2000, "TQ4KZB2MXW7RD5HJN")
