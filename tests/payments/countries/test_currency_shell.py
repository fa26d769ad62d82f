"""Test moving a server from Cameroon to Kenya, using the `admin` and `pay` commands."""

from __future__ import annotations

import csv
import json
import re

import pytest

from cloudgrpc.core.clock import DAY_US
from cloudgrpc.errors import Exit
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin, admin_json, admin_key
from support.clients.grpc_user import rejected
from support.clients.shell_user import ShellUser
from support.clusters.settings import IDLE
from support.processes.program import free_port
from support.servers.campay_sandbox import SandboxServer

pytestmark = pytest.mark.slow

CAMEROON_TERMS = re.compile(r"XAF|FCFA|MTN|Campay|\+237")


@pytest.fixture
def drive(make_cluster):
    with SandboxServer() as campay:
        yield make_cluster(
            nodes=1, capacity_gb=100, sms_url=f"http://127.0.0.1:{free_port()}/sms", **IDLE, **campay.variables()
        )


def test_country_change_requires_new_prices_and_keeps_old_sales_currency(drive, tmp_path):
    def voucher(tier):
        return admin_json(drive, "voucher", "add", tier, "--yes")[0]["code"]

    in_francs = voucher("starter")
    admin(drive, "site", "set", "--country", "XX", "--yes", exit_code=Exit.BAD_INPUT)
    admin(drive, "site", "set", "--time-zone", "Africa/Nowhere", "--yes", exit_code=Exit.BAD_INPUT)
    assert "No plans are for sale" in admin(
        drive, "site", "set", "--country", "ke", "--contact-whatsapp", "0712 345678", "--yes"
    )
    site = admin_json(drive, "site")
    assert (site["currency"], site["time_zone"], site["contact_whatsapp"]) == (
        "KES",
        "Africa/Nairobi",
        "+254 712 345678",
    )
    assert drive.rows("SELECT utc_offset_s FROM cluster") == [(3 * 3600,)]
    admin(drive, "price", "example", "--yes", exit_code=Exit.USAGE)
    admin(drive, "price", "set", "month", "--size", "2MB", "--xaf", 90, "--days", 30, "--yes")
    assert "for 100 KES" in admin(drive, "price", "set", "month", "--price", 100, "--yes")

    # An admin console opened before the change must not save its prices in francs as shillings.
    stale = pb.SiteSettings(currency="XAF", tiers=[pb.TierSetting(tier_id="a", name="A", storage_mb=1, price=500)])
    with rejected("ABORTED", "currency_changed"):
        drive.admin.SetSite(pb.SetSiteRequest(admin_key=admin_key(drive), settings=stale, change=["tiers"]))

    user = drive.enroll("wanjiru@example.org")
    wanjiru = ShellUser(drive, tmp_path)
    wanjiru.use_session(user)
    in_shillings = voucher("month")
    with rejected("FAILED_PRECONDITION", "currency_unsupported"):
        user.buy("237670000001", "month")
    (tier,) = drive.payments.GetStorageTiers(pb.GetStorageTiersRequest()).tiers
    assert (tier.price_xaf, tier.price, tier.amount, tier.currency) == (100, 100, 100, "KES")

    screens = [
        wanjiru.run_in_process("pay", "tiers"),
        wanjiru.run_in_process("pay", "redeem", in_shillings),
        wanjiru.run_in_process("pay", "history"),
        drive.history.ListNotices(pb.ListNoticesRequest(session_token=user.token)).notices[0].line,
    ]
    assert all(re.search(r"100\sKES", screen) for screen in screens)
    screens.append(
        wanjiru.run_in_process(
            "pay", "buy", "--tier", "month", "--phone", "670000001", "--yes", exit_code=Exit.UNAVAILABLE
        )
    )
    assert not CAMEROON_TERMS.search("".join(screens))

    # The user hasn't chosen a time zone, so the expiry reminder uses the server's.
    drive.change(f"UPDATE storage_grant SET granted_at = granted_at - {29 * DAY_US}")
    drive.change("UPDATE plan SET check_at = 1")
    drive.run_round("shop")
    assert "EAT" in drive.history.ListNotices(pb.ListNoticesRequest(session_token=user.token)).notices[0].line

    receipt = json.loads(wanjiru.run_in_process("pay", "redeem", in_francs, "--json"))
    assert (receipt["amount"], receipt["currency"]) == (500, "XAF")
    months = admin_json(drive, "sales")["months"]
    assert {month["currency"]: month["revenue"] for month in months} == {"KES": 100, "XAF": 500}
    totals = admin_json(drive, "--payments")["totals"]
    assert (totals["revenue"], totals["other_currencies"]) == (100, ["XAF"])
    assert admin_json(drive, "--status")["revenue_today"] == 100
    receipts = csv.DictReader(admin(drive, "sales", "--csv").splitlines())
    assert [(row["amount"], row["currency"]) for row in receipts] == [("100", "KES"), ("500", "XAF")]

    # SMS reminders go to the number that paid for a transfer, but only after the admin has confirmed the payment.
    admin(drive, "places", "add", "M-Pesa till", "555111", "--holder", "Duka Ltd", "--yes")
    (place,) = drive.payments.GetStorageTiers(pb.GetStorageTiersRequest(session_token=user.token)).places
    order = pb.InitiatePaymentRequest(
        session_token=user.token, tier_id="month", provider="transfer", place_id=place.place_id, currency="KES"
    )
    payment_id = drive.payments.InitiatePayment(order).payment_id
    wanjiru.run_in_process("pay", "claim", "QGH7KL9M2X", "--payment-id", payment_id, "--payer", "0712 345 678")
    notices = pb.ListNoticesRequest(session_token=user.token)
    assert not drive.history.ListNotices(notices).sms_phone
    admin(drive, "payment", "confirm", "QGH7KL9M2X", "--amount", 100, "--yes")
    assert drive.history.ListNotices(notices).sms_phone == "254712345678"

    *_, sale = csv.DictReader(admin(drive, "sales", "--csv").splitlines())
    assert (sale["place_name"], sale["place_number"], sale["is_gift"]) == ("M-Pesa till", "555111", "")

    # A renewal uses the payment number that the customer last paid to.
    admin(drive, "places", "add", "Airtel Money", "0733000900", "--holder", "Duka Ltd", "--yes")
    assert "to M-Pesa till 555111" in wanjiru.run_in_process("pay", "renew", "--yes", exit_code=Exit.TOO_SLOW)
    wanjiru.run_in_process("pay", "cancel", "--yes")

    # With two gifts claimed, a correction without --payment-id could replace the wrong gift's transaction ID.
    order.is_gift = True
    for transaction_id in ("AGH7KL9M21", "BGH7KL9M22"):
        gift_id = drive.payments.InitiatePayment(order).payment_id
        wanjiru.run_in_process("pay", "claim", transaction_id, "--payment-id", gift_id)
    assert "--payment-id" in wanjiru.run_in_process("pay", "claim", "CGH7KL9M23", exit_code=Exit.USAGE)

    # An order must not direct the customer to a payment number that the admin has removed.
    drive.payments.InitiatePayment(order)
    assert "Send exactly" in wanjiru.run_in_process("pay", "status")
    admin(drive, "places", "remove", "M-Pesa till", "--yes")
    assert "Don't send money to it" in wanjiru.run_in_process("pay", "status")
