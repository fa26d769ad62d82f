"""Test who is credited with the storage from a completed payment, and what the receipt says."""

from __future__ import annotations

import json
from dataclasses import replace

import pytest

from cloudgrpc.core.accounts.notifications import OVER_QUOTA, GiftReceipt, PaymentReceipt
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.payments import reasons
from cloudgrpc.errors import NotRefundable, PaymentEnded, VoucherUnknown, VoucherUsed
from cloudgrpc.gateway.meta.accounts import closed_accounts
from cloudgrpc.gateway.meta.payments import payment_admin, payments, vouchers
from cloudgrpc.gateway.meta.payments.models import Countdown
from support.metadata.meta_database import visitor
from support.metadata.payments import GENEROUS_POLICY
from support.metadata.purchases import MONTH, begin, buy

pytestmark = [pytest.mark.quick, pytest.mark.both_databases]


def test_removed_account_is_not_credited(database, alice):
    payment_id = begin(database, alice)
    database.run(payments.mark_requested, payment_id, 1)
    database.run(closed_accounts.close, alice, database.verify_email(alice.email), -DAY_US, visitor())
    assert database.run(closed_accounts.remove, alice.account_id)
    assert not database.run(payments.complete, payment_id)
    assert not database.rows("SELECT 1 FROM storage_grant")


def test_purchase_cancels_only_that_customers_countdown(database, alice, bob):
    for person in (alice, bob):
        database.run(Countdown.create, account=person.account_id, kind=OVER_QUOTA, warnings=3, stepped_at=1)
    buy(database, alice)
    assert database.rows("SELECT account_id FROM countdown") == [(bob.account_id,)]


def test_receipts_have_consecutive_numbers_and_payment_dates(database, alice):
    own = database.run(payments.get_payment, buy(database, alice))
    gift = database.run(payments.get_payment, buy(database, alice, replace(MONTH, is_gift=True)))
    receipts = {kind: json.loads(facts) for kind, facts in database.rows("SELECT kind, facts FROM notice")}
    period = {"from_at": own.from_at, "until_at": own.from_at + 30 * DAY_US}
    assert receipts[PaymentReceipt.code].items() >= {"number": 1, "paid_at": own.completed_at, **period}.items()
    assert receipts[GiftReceipt.code].items() >= {"number": 2, "paid_at": gift.completed_at, "days": 30}.items()


@pytest.mark.parametrize("is_refunded", [False, True])
def test_settled_payment_cannot_be_charged_credited_failed_or_cancelled(database, alice, is_refunded):
    payment_id = buy(database, alice, replace(MONTH, days=0))
    if is_refunded:
        database.run(payment_admin.refund, payment_id, "a mistake", visitor(), "boss")
        with pytest.raises(NotRefundable):
            database.run(payment_admin.refund, payment_id, "again", visitor(), "boss")
    database.age("payment", "created_at", DAY_US)
    assert not database.run(payments.mark_requested, payment_id, 1)
    assert not database.run(payments.complete, payment_id)
    assert not database.run(payments.fail_if_unsent, payment_id)
    for fail in (payments.fail, payments.mark_rejected):
        assert not database.run(fail, payment_id, reasons.PaymentNeverSent())
    with pytest.raises(PaymentEnded):
        database.run(payments.cancel, alice, payment_id, visitor())


def test_campay_reference_belongs_to_one_payment_and_is_never_replaced(database, alice, bob):
    first, second = begin(database, alice), begin(database, bob)
    assert database.run(payments.record_reference, first, "reference", "", 1)
    assert not database.run(payments.record_reference, first, "another", "", 1)
    assert not database.run(payments.record_reference, second, "reference", "", 1)


def test_revoked_or_refunded_voucher_is_not_credited_and_used_one_cannot_be_revoked(database, alice):
    def redeem(digest):
        return database.run(vouchers.redeem, alice, digest, GENEROUS_POLICY, "").payment_id

    revoked, used = "a" * 64, "b" * 64
    database.run(vouchers.add, [revoked, used], MONTH, "", "boss")
    database.run(vouchers.revoke, revoked, "boss")
    with pytest.raises(VoucherUnknown):
        redeem(revoked)
    payment_id = redeem(used)
    assert redeem(used) == payment_id
    with pytest.raises(VoucherUsed):
        database.run(vouchers.revoke, used, "boss")
    database.run(payment_admin.refund, payment_id, "a mistake", visitor(), "boss")
    with pytest.raises(VoucherUsed):
        redeem(used)
