"""Test what the admin's commands and the shell say and do about paid storage."""

from __future__ import annotations

import json

import grpc
import pytest

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin, admin_json, admin_key
from support.clusters.settings import IDLE

pytestmark = pytest.mark.slow

MIB = 1 << 20
TIERS = [
    {"tier_id": "month", "name": "Month", "storage_mb": 100, "price_xaf": 500, "days": 30},
    {"tier_id": "huge", "name": "Huge", "storage_mb": 900_000, "price_xaf": 9000, "days": 30},
]


@pytest.fixture
def shop(make_cluster):
    settings = {"payments_tiers": json.dumps(TIERS), "payments_remove_excess_days": 10, "drive_new_account_mb": 10}
    return make_cluster(nodes=1, capacity_gb=1, movable=True, **IDLE, **settings)


def redeem(shop, user, tier_id="month", *flags):
    (voucher,) = admin_json(shop, "voucher", "add", tier_id, *flags, "--yes")
    request = pb.RedeemVoucherRequest(session_token=user.token, code=voucher["code"])
    return shop.payments.RedeemVoucher(request).payment.payment_id


def list_warnings(shop):
    request = pb.SystemStatusRequest(admin_key=admin_key(shop))
    return {warning.kind for warning in shop.admin.GetSystemStatus(request).concerns}


def test_commands_show_paid_storage_before_they_take_it_away(shop):
    ann = shop.enroll("ann@example.org")
    first = redeem(shop, ann)
    assert "80.0 MB less than the customer paid for" in admin(shop, "quota", ann.email, "20MB", "--yes")
    assert "has less than the 100.0 MB paid for" in admin(shop, "--users")
    redeem(shop, ann)
    assert ann.quota() == 110 * MIB
    assert len(admin_json(shop, "--payments", "--paid", "--since", "1d")["payments"]) == 2
    refund = admin(shop, "payment", "refund", first, "--reason", "twice", "--yes")
    assert "will have 110.0 MB of storage" in refund
    assert "Without the refund, it would expire on" in refund
    assert "Month: 100.0 MB until" in admin(shop, "user", "remove", ann.email, "--permanent", "--yes")


@pytest.mark.release
def test_admin_is_warned_when_customers_cannot_pay_or_storage_is_sold_out(shop):
    def count_countdowns():
        shop.pass_time(120 * 3600)
        shop.run_round("shop")
        return len(shop.rows("SELECT 1 FROM countdown"))

    ann = shop.enroll("ann@example.org")
    assert "more storage than you have left to sell" in admin(shop, "voucher", "add", "huge", "--yes")
    with pytest.raises(grpc.RpcError, match="doesn't have enough storage left"):
        redeem(shop, ann, "huge", "--gift")
    assert {"sales_rejected", "countdowns_cancelled"} <= list_warnings(shop)

    ann.upload("notes.txt", b"notes")
    admin(shop, "quota", ann.email, "0", "--yes")
    assert count_countdowns() == 0
    admin(shop, "places", "add", "MTN", "670000009", "--holder", "Shop", "--yes")
    assert (count_countdowns(), "countdowns_cancelled" in list_warnings(shop)) == (1, False)
    admin(shop, "site", "set", "--currency", "KES", "--yes")
    assert (count_countdowns(), "countdowns_cancelled" in list_warnings(shop)) == (0, True)
