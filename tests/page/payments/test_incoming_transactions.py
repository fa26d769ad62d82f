"""Tests for handling incoming payments in the admin console on a phone.

They cover an SMS forwarder, a payer without a transaction ID, a password-protected PDF and a reversal.
"""

import json
from datetime import datetime, timedelta

import pytest
from playwright.sync_api import expect

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin, admin_json
from support.clients.seller_phone import NAIROBI, UNKNOWN_DEBITS, UNKNOWN_RECEIPTS, FakeMpesaAccount, forward
from support.clusters.settings import IDLE
from support.payments.statement_files import build_pdf
from support.processes.program import free_port

pytestmark = pytest.mark.slow

MONTH = {"tier_id": "month", "name": "Month", "storage_mb": 10, "price_xaf": 2000, "days": 30}


def open_shop(make_cluster, country, currency):
    site = {"site_country": country, "site_currency": currency, "payments_tiers": json.dumps([MONTH])}
    cluster = make_cluster(nodes=1, capacity_gb=100, web_port=free_port(), site_time_zone=NAIROBI.key, **IDLE, **site)
    admin(cluster, "places", "add", "My number", "0711000900", "--holder", "Shop", "--yes")
    return cluster


def claim(cluster, email, text, payer=""):
    """Place and claim an order as a new customer. Return a function that fetches the payment."""
    customer = cluster.enroll(email)
    offers = cluster.payments.GetStorageTiers(pb.GetStorageTiersRequest(session_token=customer.token))
    method = {"provider": "transfer", "place_id": offers.places[0].place_id, "currency": offers.currency}
    order = cluster.payments.InitiatePayment(
        pb.InitiatePaymentRequest(session_token=customer.token, tier_id="month", **method)
    )
    request = pb.ClaimPaymentRequest(session_token=customer.token, payment_id=order.payment_id, text=text, payer=payer)
    cluster.payments.ClaimPayment(request)
    return lambda: customer.payment(order.payment_id).payment


def test_seller_connects_phone_attaches_payment_and_sees_reversal(make_cluster, console):
    cluster = open_shop(make_cluster, "KE", "KES")
    tab = console(cluster, "/claims", "phone")
    tab.press("Connect your phone")
    tab.field("Payment SMS senders").fill("MPESA, AirtelMoney")
    tab.field("Confirm exact matches automatically").check()
    expect(tab.field("Limit per 24 hours")).to_have_value("40000")
    tab.press("Continue")
    url = tab.page.locator(".copyable").inner_text()

    mpesa = FakeMpesaAccount(zone=NAIROBI)
    forward(url, mpesa.receive("ULTABCQZXA", 2000.15))
    forward(url, mpesa.receive("ULTABCQZXB", 2000, "JOHN OTIENO 0733000222"))
    jane_payment = claim(cluster, "jane@example.org", "", "0712 345 111")
    john_payment = claim(cluster, "john@example.org", "ULTABCQZXB")
    tab.page.reload()
    tab.sees("Possible match from the same payer:")
    tab.assert_accessible()
    tab.press("Link to order")
    tab.field("Amount on your statement").fill("2,000.15")
    tab.press("Confirm")
    tab.sees("There are no transfers to confirm.")
    assert (jane_payment().operator_reference, john_payment().status) == ("ULTABCQZXA", "completed")

    later = f"{datetime.now(NAIROBI) + timedelta(minutes=5):%Y-%m-%d %H:%M:%S}"
    rows = [
        ["ULTABCQZXA", later, "Funds received from -\n0712***111 JANE", "Completed", "2,000.15", "", "9,312.15"],
        ["ULTABCQZXC", later, "Send Money Reversal to -\n0733***222 JOHN", "Completed", "", "-2,000.00", "9,312.15"],
    ]
    headings = ["Receipt No.", "Completion Time", "Details", "Transaction Status", "Paid In", "Withdrawn", "Balance"]
    locked = {"name": "statement.pdf", "mimeType": "application/pdf", "buffer": build_pdf([headings, *rows], "482913")}
    tab.expand("Add a statement or SMS messages")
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
    assert john_payment().status == "refunded"


def test_seller_sees_balance_gap_excludes_money_and_removes_learned_format(make_cluster, console, tmp_path):
    cluster = open_shop(make_cluster, "KE", "KES")
    url = admin_json(cluster, "forwarder", "connect", "--sender", "MPESA", "--confirm", "yes", "--yes")["url"]
    mpesa = FakeMpesaAccount(zone=NAIROBI)
    for number in range(3):
        forward(url, mpesa.receive_in(UNKNOWN_RECEIPTS[0], f"ULTABCQZ0{number}", 900))
    statement = tmp_path / "statement.csv"
    statement.write_text(mpesa.statement)
    admin(cluster, "transactions", "add", statement)
    mpesa.send("ULTABCQZXA", 700, fee=13)
    forward(url, mpesa.receive("ULTABCQZXB", 2000))
    claim(cluster, "jane@example.org", "ULTABCQZXB")

    tab = console(cluster, "/claims", "phone")
    expect(tab.page.locator(".claims")).to_contain_text("713 KES lower than expected")
    tab.expand("Money not linked to an order")
    tab.expand("Learned SMS formats (1)")
    tab.assert_accessible()
    unused = tab.page.locator(".transactions > li", has_text="ULTABCQZ01")
    unused.get_by_role("button", name="Not for storage").click()
    tab.press("Mark as not for storage")
    expect(unused).to_have_count(0)

    tab.press("Senders and limits")
    tab.field("Also confirm small overpayments").check()
    tab.field("Maximum overpayment").fill("60")
    tab.press("Save")
    expect(tab.page.get_by_text("Overpayments of up to")).to_contain_text("60")
    tab.press("Remove format")
    tab.press("Remove format")
    expect(tab.page.get_by_text("Learned SMS formats")).to_have_count(0)


def test_franc_amounts_parse_in_local_format_and_no_waiver_is_preselected(make_cluster, console):
    cluster = open_shop(make_cluster, "SN", "XOF")
    payment = claim(cluster, "awa@example.org", "PP261228.0912.B40517")
    tab = console(cluster, "/claims", "phone", "fr")
    tab.expand("Add a statement or SMS messages")
    tab.field("Paste your payment SMS messages, or a statement including its column headings").fill(
        "Id;Crédit\nTQ4KZB2MXW7RD5HJN;1900"
    )
    tab.press("Add text")
    tab.expand("Money not linked to an order")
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


def test_customers_pay_without_id_and_seller_handles_overpayment_withdrawal_and_dispute(make_cluster, console, visit):
    cluster = open_shop(make_cluster, "KE", "KES")
    url = admin_json(cluster, "forwarder", "connect", "--sender", "MPESA", "--confirm", "yes", "--yes")["url"]
    mpesa = FakeMpesaAccount(zone=NAIROBI)
    jane = cluster.enroll("jane@example.org")
    phone = visit(jane, "/buy/month", "phone", "fr")
    phone.field("Number you'll pay from").fill("0712 345")
    phone.press("Pay with {name}", name="My number")
    phone.sees("Enter your full mobile number, or leave this empty if you'll pay from abroad.")
    phone.assert_accessible()
    phone.field("Number you'll pay from").fill("0712 345 111")
    phone.press("Pay with {name}", name="My number")
    phone.sees("After you've paid")
    first_id = phone.page.url.rpartition("/")[2]
    forward(url, mpesa.receive("ULTABCQZXA", 2054))
    assert "possible match: ULTABCQZXA" in " ".join(admin(cluster, "payment", "claims").split())

    tab = console(cluster, "/claims", "phone")
    expect(tab.page.locator(".claims")).to_contain_text("no earlier balance")
    expect(tab.page.locator(".claims .error")).to_have_count(0)
    tab.press("Link to order")
    tab.field("Amount on your statement").fill("2054")
    tab.field("Customer gets").select_option("keep")
    tab.press("Confirm")
    tab.sees("There are no transfers to confirm.")
    first = jane.payment(first_id).payment
    assert (first.amount, first.days) == (2054, 30)
    tab.press("Senders and limits")
    tab.field("My numbers only receive payments for storage").check()
    tab.press("Save")
    tab.sees("Payments are also matched by the payer's number.")

    forward(url, mpesa.send_in(UNKNOWN_DEBITS[0], "ULTABCQZXB", mpesa.balance - 200, fee=200))
    phone.page.goto("/buy?renew=1")
    expect(phone.field("Number you'll pay from")).to_have_value("+254712345111")
    phone.press("Pay with {name}", name="My number")
    phone.sees("After you've paid")
    renewal_id = phone.page.url.rpartition("/")[2]
    forward(url, mpesa.receive("ULTABCQZXC", 2000))
    tab.page.reload()
    tab.sees("Confirm your new balance")
    tab.assert_accessible()
    tab.press("Confirm balance")
    tab.press("Confirm balance")
    tab.sees("There are no transfers to confirm.")
    assert jane.payment(renewal_id).status == "completed"

    john = visit(cluster.enroll("john@example.org"), "/buy/month", "phone", "fr")
    john.press("Pay with {name}", name="My number")
    john.field("Transaction ID or confirmation SMS").fill("ULTABCQZXC")
    john.press("I've paid")
    john.sees("If you made this payment and didn't get your storage, don't pay again. Contact the admin.")
    tab.page.reload()
    expect(tab.page.get_by_text("john@example.org has since claimed")).to_be_visible()
    tab.press("Take back storage")
    tab.sees("john@example.org won't get the storage automatically. Send them a voucher.")
    tab.field("Reason (shown to the user)").fill("John made this payment")
    tab.press("Take back storage")
    expect(tab.page.get_by_text("Confirmed, but claimed by someone else")).to_have_count(0)
    assert jane.payment(renewal_id).status == "refunded"


def test_late_sms_is_marked_as_counted_and_second_payment_is_explained(make_cluster, console, visit):
    cluster = open_shop(make_cluster, "KE", "KES")
    url = admin_json(cluster, "forwarder", "connect", "--sender", "MPESA", "--confirm", "yes", "--yes")["url"]
    admin(cluster, "forwarder", "set", "--storage-only", "yes")
    mpesa = FakeMpesaAccount(zone=NAIROBI)
    claim(cluster, "john@example.org", "X4HEY21MH7L")
    admin(cluster, "payment", "confirm", "X4HEY21MH7L", "--amount", "2000", "--yes")
    other_payment = claim(cluster, "other@example.org", "X4HEY21MH8K")
    forward(url, mpesa.receive("ULTABCQZXA", 2000, "JOHN OTIENO 0733000222"))
    tab = console(cluster, "/claims", "phone")
    expect(tab.page.locator(".claims")).to_contain_text("from john@example.org")
    tab.press("Confirm")
    tab.field("Transaction ID on your statement").fill("ULTABCQZXA")
    tab.field("Amount on your statement").fill("2000")
    tab.press("Confirm")
    expect(tab.page.get_by_role("dialog")).to_contain_text("may already have been counted")
    tab.press("Cancel")
    tab.press("Mark as counted")
    tab.field("Amount on your statement").fill("2000")
    tab.press("Confirm")
    expect(tab.page.locator(".claims").get_by_text("ULTABCQZXA")).to_have_count(0)
    assert other_payment().status == "processing"
    admin(cluster, "payment", "refuse", other_payment().payment_id, "--yes")

    phone = visit(cluster.enroll("jane@example.org"), "/buy/month", "phone", "fr")
    phone.press("Pay with {name}", name="My number")
    phone.field("Transaction ID or confirmation SMS").fill("ULTABCQZXC")
    forward(url, mpesa.receive("ULTABCQZXB", 2000))
    forward(url, mpesa.receive("ULTABCQZXC", 2000))
    payment_id = phone.page.url.rpartition("/")[2]

    def confirm_first_payment(route):
        admin(cluster, "payment", "attach", payment_id, "ULTABCQZXB", "--amount", "2000", "--yes")
        route.continue_()

    phone.page.route("**/ClaimPayment", confirm_first_payment)
    phone.press("I've paid")
    expect(phone.page.locator(".note.warn")).to_contain_text("ULTABCQZXC")
    tab.page.reload()
    expect(tab.page.get_by_text("ULTABCQZXC")).to_be_visible()
