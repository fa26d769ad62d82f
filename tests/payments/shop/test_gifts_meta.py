"""Test gifts (storage bought for someone else) in the metadata, on both database engines."""

from __future__ import annotations

from dataclasses import replace

import pytest

from cloudgrpc.config import Tier
from cloudgrpc.core.accounts.site import SiteSettings
from cloudgrpc.core.payments import payment_ids
from cloudgrpc.core.payments.offers import StorageOffer, build_offer
from cloudgrpc.core.payments.payment_states import CampayHistoryEntry
from cloudgrpc.errors import NoGiftToSend, PaymentUnknown, SoldOut, TransactionClaimed, VoucherUnknown, VoucherUsed
from cloudgrpc.gateway.meta.accounts import account_admin, overcommit
from cloudgrpc.gateway.meta.accounts.overcommit import OvercommitPolicy
from cloudgrpc.gateway.meta.backups import money_replay
from cloudgrpc.gateway.meta.payments import (
    claim_lists,
    claims,
    gifts,
    paid_storage,
    payment_admin,
    payment_lists,
    payment_rebuild,
    payments,
    plans,
    shop_report,
    vouchers,
)
from cloudgrpc.gateway.meta.payments.claims import ClaimConfirmation
from support.metadata.backups import another_database, back_up, journal_records, restore
from support.metadata.meta_database import visitor
from support.metadata.payments import GENEROUS_POLICY
from support.metadata.purchases import MONTH, begin, buy, order_transfer

GIFT = replace(MONTH, is_gift=True)
PERMANENT_GIFT = StorageOffer("ever", "Ever", "", 1000, 500, 500, is_gift=True)
CODE = "a" * 64
NO_STORAGE_LEFT = OvercommitPolicy(100, 1, 0)


def buy_gift(database, buyer, offer=GIFT):
    purchase_id = buy(database, buyer, offer)
    assert database.run(gifts.issue_voucher, buyer, purchase_id, CODE)
    return purchase_id


def redeem(database, person, code=CODE, policy=GENEROUS_POLICY):
    return database.run(vouchers.redeem, person, code, policy, "")


def refund(database, purchase_id):
    database.run(payment_admin.refund, purchase_id, "Alice changed her mind", visitor(), "boss")


def quotas(database, *people):
    return [database.read(payments.get_quota, person.account_id) for person in people]


def queued_emails(database):
    return sorted(database.rows("SELECT email, kind FROM notice"))


def erase(database, person):
    database.run(account_admin.remove, person.email, person.email, "boss", visitor(), is_permanent=True)


@pytest.fixture
def family(database):
    return database.enroll(100), database.enroll(100)


def test_redeemed_gift_counts_as_one_sale(database, family):
    child, parent = family
    buy_gift(database, child)
    redeem(database, parent)
    months = database.read(shop_report.build, 100).months.values()
    assert [(month.payments, month.sales) for month in months] == [(1, 500)]


def test_gift_sends_receipt_to_purchaser_and_credits_recipient_once(database, family):
    child, parent = family
    purchase_id = buy_gift(database, child)
    assert quotas(database, child, parent) == [100, 100]
    assert database.read(plans.find_purchase_to_renew, child.account_id) is None
    assert database.read(vouchers.get_page, None, 10) == []

    redemption = redeem(database, parent)
    assert redeem(database, parent).payment_id == redemption.payment_id
    with pytest.raises(VoucherUsed):
        redeem(database, child)
    assert quotas(database, child, parent) == [100, 1100]
    purchase = database.read(payments.get_payment, purchase_id)
    assert (purchase.receipt_number, purchase.redemption_id) == (1, redemption.payment_id)
    assert (redemption.receipt_number, queued_emails(database)) == (None, [(child.email, "gift_receipt")])
    totals = database.read(payment_lists.calculate_totals, payment_lists.PaymentListFilter(), "XAF")
    assert (totals.money.revenue, totals.sold_bytes) == (500, 1000)


def test_voucher_is_issued_only_to_purchaser_of_paid_gift(database, family):
    child, parent = family
    for payment_id in (buy(database, child), begin(database, child, GIFT)):
        with pytest.raises(NoGiftToSend):
            database.run(gifts.issue_voucher, child, payment_id, CODE)
    with pytest.raises(PaymentUnknown):
        database.run(gifts.issue_voucher, parent, buy(database, child, PERMANENT_GIFT), CODE)


def test_claimed_gift_does_not_block_or_replace_purchasers_renewal(database, family):
    child, parent = family
    gift_id = order_transfer(database, child, GIFT)
    database.run(claims.claim, child, gift_id, "TLA1000001", "", visitor())
    assert database.read(paid_storage.list_claimed_renewals, child.account_id) == []
    own_id = order_transfer(database, child)
    database.run(claims.claim, child, own_id, "TLA1000002", "", visitor())
    assert database.read(payment_lists.summarise_purchases, child.account_id) == ({}, {"month": own_id}, {})

    # Half the money buys half the days.
    database.run(claims.confirm, ClaimConfirmation(gift_id, "TLA1000001", 250, "prorate"), visitor(), "boss")
    database.run(gifts.issue_voucher, child, gift_id, CODE)
    assert redeem(database, parent).days == 15
    assert quotas(database, child, parent) == [100, 1100]


def test_two_gifts_can_be_claimed_before_admin_confirms_either(database, family, request, tmp_path):
    child, _ = family
    backup = back_up(database)
    for_mother = order_transfer(database, child, GIFT)
    assert order_transfer(database, child, GIFT) == for_mother
    database.run(claims.claim, child, for_mother, "MISTYPED01", "", visitor())
    for_father = order_transfer(database, child, GIFT)
    assert for_father != for_mother

    # Correcting one claim leaves the other order open.
    database.run(claims.claim, child, for_mother, "TLA1000001", "", visitor())
    assert database.read(payment_lists.summarise_purchases, child.account_id)[2] == {"month": for_father}
    with pytest.raises(TransactionClaimed):
        database.run(claims.claim, child, for_father, "tla1000001", "", visitor())
    database.run(claims.claim, child, for_father, "TLA1000002", "", visitor())

    records = journal_records(database)
    with another_database(request, "postgres" if database.is_postgres else "sqlite", tmp_path / "restored") as restored:
        restore(restored, backup)
        restored.run(money_replay.replay, records)
        assert [claim.payment.payment_id for claim in restored.read(claim_lists.open_claims, "XAF")] == [
            for_mother,
            for_father,
        ]


def test_gift_known_only_to_campay_is_rebuilt_as_gift(database, family):
    child, _ = family
    tier = Tier(tier_id="ever", name="Ever", storage_mb=1, price_xaf=500)
    gift = replace(build_offer(tier, 1, 500, "XAF"), is_gift=True)
    ((cluster_id,),) = database.rows("SELECT cluster_id FROM cluster")
    payment_id = payment_ids.generate("0" * 32, cluster_id, child.email, gift)
    database.run(payment_rebuild.add, CampayHistoryEntry("a-reference", payment_id, 500, "SUCCESSFUL"), "production")
    assert database.run(payment_rebuild.complete, payment_id, SiteSettings(tiers=(tier,)))
    assert quotas(database, child) == [100]
    assert database.run(gifts.issue_voucher, child, payment_id, CODE)


def test_gift_with_second_code_after_digest_key_change_is_redeemed_once(database, family):
    child, parent = family
    purchase_id = buy_gift(database, child)
    database.run(gifts.issue_voucher, child, purchase_id, "b" * 64)
    redeem(database, child, "b" * 64)
    with pytest.raises(VoucherUsed):
        redeem(database, parent)
    assert quotas(database, child, parent) == [1100, 100]


def test_gift_requires_available_storage_and_reserves_it(database, family):
    child, parent = family
    buy(database, child)
    # With no storage left to sell, the customer could still renew their own plan. A gift isn't a renewal, so it's
    # rejected.
    with pytest.raises(SoldOut):
        begin(database, child, GIFT, NO_STORAGE_LEFT)
    before = database.read(overcommit.sum_quota_bytes)
    buy_gift(database, child)
    assert database.read(overcommit.sum_quota_bytes) == before + 1000
    redeem(database, parent, policy=NO_STORAGE_LEFT)
    assert database.read(overcommit.sum_quota_bytes) == before + 1000


def test_refund_revokes_unused_gift_and_keeps_purchasers_quota(database, family):
    child, parent = family
    refund(database, buy_gift(database, child, PERMANENT_GIFT))
    with pytest.raises(VoucherUnknown):
        redeem(database, parent)
    assert quotas(database, child, parent) == [100, 100]
    assert database.read(overcommit.sum_quota_bytes) == 200


@pytest.mark.parametrize("offer", [GIFT, PERMANENT_GIFT], ids=["month", "for ever"])
def test_refund_takes_back_redeemed_gift_and_notifies_recipient(database, family, offer):
    child, parent = family
    purchase_id = buy_gift(database, child, offer)
    redemption_id = redeem(database, parent).payment_id
    refund(database, purchase_id)
    assert quotas(database, child, parent) == [100, 100]
    assert (parent.email, "gift_refunded") in queued_emails(database)
    redemption = database.read(payments.get_payment, redemption_id)
    assert (redemption.state, redemption.refund_reason) == ("refunded", "")


def test_gift_survives_purchaser_removal_and_stays_used_after_recipient_removal(database, family):
    child, parent = family
    purchase_id = buy_gift(database, child)
    erase(database, child)
    redeem(database, parent)
    assert quotas(database, parent) == [1100]
    erase(database, parent)
    with pytest.raises(VoucherUsed):
        redeem(database, database.enroll(100))
    refund(database, purchase_id)
    assert database.read(payments.get_payment, purchase_id).state == "refunded"


@pytest.mark.parametrize("is_refunded", [False, True], ids=["used", "refunded"])
def test_replay_restores_gift_changes_made_since_backup(database, family, request, tmp_path, is_refunded):
    child, parent = family
    purchase_id = buy(database, child, GIFT)
    data = back_up(database)
    database.run(gifts.issue_voucher, child, purchase_id, CODE)
    issued = journal_records(database)
    redeem(database, parent)
    if is_refunded:
        refund(database, purchase_id)
    latest = journal_records(database)

    queries = [f"SELECT * FROM {table} ORDER BY 1" for table in ("payment", "storage_grant", "voucher")]
    with another_database(request, "postgres" if database.is_postgres else "sqlite", tmp_path / "restored") as restored:
        restore(restored, data)
        restored.run(money_replay.replay, issued)
        assert restored.read(vouchers.preview, parent, CODE).voucher.storage_bytes == 1000
        for records in (latest, issued):
            restored.run(money_replay.replay, records)
            assert [restored.rows(query) for query in queries] == [database.rows(query) for query in queries]
        assert quotas(restored, child, parent) == [100, 100 if is_refunded else 1100]


def test_gift_is_renewed_with_its_full_quantity(database, family):
    child, parent = family
    buy_gift(database, child, replace(GIFT, storage_bytes=3000, quantity=3))
    redeem(database, parent)
    assert database.read(plans.find_purchase_to_renew, parent.account_id).quantity == 3
