"""Tests that the admin console and the web app show what a customer has paid for, in French and on a phone."""

import json

import pytest
from playwright.sync_api import expect

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin, admin_json
from support.clients.file_transfers import MIB
from support.clusters.settings import IDLE
from support.processes.program import free_port

pytestmark = pytest.mark.slow

MONTH = {"tier_id": "month", "name": "Photos du mois", "storage_mb": 100, "price_xaf": 500, "days": 30}
PROMO = {"tier_id": "promo", "name": "Promo", "storage_mb": 5, "price_xaf": 100, "days": 7}


def test_console_edits_free_storage_and_previews_refund_and_removal(make_cluster, visit, console):
    def redeem(*arguments):
        (voucher,) = admin_json(shop, "voucher", "add", *arguments, "--yes")
        shop.payments.RedeemVoucher(pb.RedeemVoucherRequest(session_token=ann.token, code=voucher["code"]))

    settings = {"payments_tiers": json.dumps([MONTH, PROMO]), "drive_new_account_mb": 10, **IDLE}
    shop = make_cluster(nodes=1, capacity_gb=1, web_port=free_port(), **settings)
    admin(shop, "places", "add", "MTN", "670000009", "--holder", "Shop", "--yes")
    ann = shop.enroll("ann@example.org")
    redeem("month")
    redeem("promo", "--gift")
    admin(shop, "quota", ann.email, "20MB", "--yes")

    tab = visit(ann, "/storage", "phone", "fr")
    tab.sees(
        "The admin has limited your storage to {quota}, although you paid for {paid}.", quota="20 Mo", paid="100 Mo"
    )
    tab.press("Renew {plan}", "link", plan=MONTH["name"])
    tab.sees("Renew your storage")

    seller = console(shop, "/people", "phone", "fr")
    seller.sees("less than they paid for")
    seller.press("Quota")
    seller.sees("Paid storage: {paid}. Free storage: {free}.", paid="100 Mo", free="10 Mo")
    seller.answer("Change quota", {"Free storage": "20 Mo"})
    assert ann.quota() == 120 * MIB

    seller.page.goto(f"/admin/people/{ann.email}")
    seller.press("Remove account")
    expect(seller.page.get_by_role("dialog")).to_contain_text(MONTH["name"])

    seller.page.goto("/admin/payments")
    seller.expand("Filter")
    seller.field("Filter by").select_option("paid")
    seller.page.get_by_role("button", name=seller.say("Details")).last.click()
    seller.press("Record refund")
    seller.sees("After the refund, {email} will have {size} of storage.", email=ann.email, size="25 Mo")
    seller.answer("Record refund", {"Reason (shown to the user)": "erreur"})
    assert ann.quota() == 25 * MIB

    seller.page.goto("/admin/vouchers")
    seller.press("Create vouchers")
    seller.answer("Create vouchers", {"Quantity": "500"})
    expect(seller.page.locator(".note.bad")).to_contain_text("ajoutez donc un nœud")
