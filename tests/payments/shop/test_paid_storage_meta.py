"""Test how admins' edits, refunds, countdowns, capacity and replays treat paid storage, on both database engines."""

from __future__ import annotations

import json
from dataclasses import replace
from importlib import import_module

import pytest

from cloudgrpc.core.accounts.notifications import OVER_QUOTA
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.payments import reasons
from cloudgrpc.errors import PreconditionFailed, RefundNeedsGiftPurchase, SoldOut
from cloudgrpc.gateway.meta.accounts import account_admin, overcommit, users
from cloudgrpc.gateway.meta.accounts.overcommit import OvercommitPolicy
from cloudgrpc.gateway.meta.backups import money_replay
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.payments import (
    claims,
    deletion_countdowns,
    gifts,
    payment_admin,
    payment_lists,
    payments,
    plans,
    rejected_sales,
    vouchers,
)
from cloudgrpc.gateway.meta.payments.claims import ClaimConfirmation
from cloudgrpc.gateway.meta.payments.models import Countdown, Payment, StorageGrant
from cloudgrpc.gateway.meta.payments.payment_lists import PaymentListFilter
from support.metadata.backups import another_database, back_up, journal_records, restore
from support.metadata.meta_database import visitor
from support.metadata.payments import GENEROUS_POLICY
from support.metadata.purchases import MONTH, advance_days, begin, buy, order_transfer

pytestmark = pytest.mark.quick

GIFT = replace(MONTH, is_gift=True)
YEAR = replace(MONTH, tier_id="year", storage_bytes=200, days=360)
SOLD_OUT = OvercommitPolicy(100, 1, 0)


def set_total(database, person, total_bytes):
    database.run(account_admin.set_quota, person.account_id, total_bytes, None, "boss", visitor())


def refund(database, payment_id):
    database.run(payment_admin.refund, payment_id, "asked", visitor(), "boss")


def quota(database, person):
    return database.read(payments.get_quota, person.account_id)


def count_emails(database, kind):
    return len(database.rows(f"SELECT 1 FROM notice WHERE kind = '{kind}'"))


def test_quota_below_paid_storage_is_reported_and_ends_with_next_payment(database):
    ann = database.enroll(100)
    buy(database, ann)
    set_total(database, ann, 1000)
    assert count_emails(database, "paid_storage_reduced") == 0
    set_total(database, ann, 1100)
    set_total(database, ann, 200)
    assert (quota(database, ann), count_emails(database, "paid_storage_reduced")) == (200, 1)
    assert database.read(users.get_user, ann.account_id).quota.paid_bytes == 1000
    buy(database, ann)
    assert quota(database, ann) == 1100


@pytest.mark.parametrize(("sizes", "kept_bytes"), [([600, 300], 900), ([600, 300, 200], 900)])
def test_countdown_never_deletes_below_paid_storage(database, sizes, kept_bytes):
    ann = database.enroll(100)
    buy(database, ann)
    for size_bytes in sizes:
        database.put(ann, f"file {size_bytes}", size_bytes)
    set_total(database, ann, 200)
    database.run(Countdown.create, account=ann.account_id, kind=OVER_QUOTA, warnings=3, stepped_at=1, seen_at=1)
    while database.run(deletion_countdowns.advance, ann.account_id, OVER_QUOTA, 10, 100):
        pass
    assert database.used(ann.account_id)[0] == kept_bytes
    assert not database.rows("SELECT 1 FROM countdown")


def test_refund_keeps_started_renewal_and_tells_customer_its_end(database):
    ann = database.enroll(100)
    first = buy(database, ann)
    advance_days(database, 23)
    renewal_id = buy(database, ann)
    advance_days(database, 32)
    renewal = database.read(payments.get_payment, renewal_id)
    assert database.read(payment_admin.preview_refund, first).until_at == renewal.until_at
    refund(database, first)
    assert quota(database, ann) == 1100
    ((facts,),) = database.rows("SELECT facts FROM notice WHERE kind = 'refunded'")
    assert json.loads(facts)["until_at"] == renewal.until_at


def give(database, person, offer):
    database.run(vouchers.add, ["gift"], replace(offer, amount_xaf=0), "", "boss")
    database.run(vouchers.redeem, person, "gift", GENEROUS_POLICY, "")


def list_days(database, person):
    """Return the storage and the number of days of each period that hasn't ended."""
    periods = [source for source in database.read(plans.list_sources, person.account_id) if source.until_at]
    return [(period.storage_bytes, round((period.until_at - period.from_at) / DAY_US)) for period in periods]


def confirm_transfer(database, person, payment_id, transaction_id):
    database.run(claims.claim, person, payment_id, transaction_id, "", visitor())
    database.run(claims.confirm, ClaimConfirmation(payment_id, transaction_id, 500, ""), visitor(), "boss")


@pytest.mark.parametrize("has_plan", [False, True])
def test_upgrade_does_not_convert_a_year_that_was_confirmed_after_its_order(database, has_plan):
    ann = database.enroll(100)
    if has_plan:
        buy(database, ann, replace(MONTH, tier_id="small", storage_bytes=100))
        advance_days(database, 10)
    year_id, month_id = order_transfer(database, ann, YEAR), order_transfer(database, ann)
    advance_days(database, 1)
    confirm_transfer(database, ann, year_id, "ULTABCQZXA")
    confirm_transfer(database, ann, month_id, "ULTABCQZXB")
    assert list_days(database, ann) == [(1000, 30), (200, 379 if has_plan else 360)]


def test_extending_a_gift_keeps_queued_year(database):
    ann = database.enroll(100)
    buy(database, ann, YEAR)
    give(database, ann, MONTH)
    buy(database, ann)
    assert list_days(database, ann) == [(1000, 30), (1000, 30), (200, 360)]


@pytest.mark.both_databases
@pytest.mark.parametrize("is_last_refunded", [False, True])
def test_replay_keeps_conversion_that_only_one_copy_of_a_purchase_has(database, is_last_refunded):
    ann = database.enroll(100)
    buy(database, ann, YEAR)
    give(database, ann, MONTH)
    last_id = buy(database, ann)
    # The migration gives an old purchase this value if the later records have a refund that came after it.
    converted = journal_records(database)
    grant = converted.rows[StorageGrant][last_id]
    grant["converts_before"] = grant["granted_at"]
    unconverted = journal_records(database)
    if is_last_refunded:
        refunded_at = grant["granted_at"] + 10 * DAY_US
        unconverted.rows[Payment][last_id] |= {"state": "refunded", "refunded_at": refunded_at}
        unconverted.rows[StorageGrant][last_id] |= {"taken_back_at": refunded_at}

    database.run(money_replay.replay, converted)
    assert list_days(database, ann) == [(1000, 30), (1000, 60)]
    assert database.read(plans.get_plan, ann.account_id).until_at > database.read(now) + 89 * DAY_US
    database.run(money_replay.replay, unconverted)
    assert database.read(StorageGrant.get_by_id, last_id).converts_before == grant["granted_at"]


def test_confirmed_renewal_ends_a_cut_while_plan_is_extended(database):
    ann = database.enroll(100)
    buy(database, ann)
    set_total(database, ann, 200)
    payment_id = order_transfer(database, ann)
    database.run(claims.claim, ann, payment_id, "ULTABCQZXA", "", visitor())
    database.age("payment", "claimed_at", 31 * DAY_US)
    advance_days(database, 31)
    assert database.read(plans.get_plan, ann.account_id).is_extended
    database.run(claims.confirm, ClaimConfirmation(payment_id, "ULTABCQZXA", 500, ""), visitor(), "boss")
    assert quota(database, ann) == 1100


@pytest.mark.lengthy
def test_replay_ends_a_cut_and_keeps_free_part_of_recreated_account(database, request, tmp_path):
    ann = database.enroll(100)
    buy(database, ann)
    set_total(database, ann, 200)
    backup = back_up(database)
    buy(database, ann)
    bob = database.enroll(70)
    buy(database, bob)
    set_total(database, bob, 200)
    records = journal_records(database)
    with another_database(request, "sqlite", tmp_path / "restored") as restored:
        restore(restored, backup)
        restored.run(money_replay.replay, records)
        assert (quota(restored, ann), quota(restored, bob)) == (1100, 1070)


@pytest.mark.both_databases
def test_upgrade_recognises_free_accounts_from_before_the_free_quota_was_lowered(database):
    *_, raised, _ = [database.enroll(size_bytes) for size_bytes in (100, 100, 1, 500)]
    set_total(database, raised, 100)
    database.sql("UPDATE account SET is_quota_set_by_admin = NULL")
    for statement in import_module("cloudgrpc.gateway.meta.migrations.0030_paid_storage").FILL_STATEMENTS:
        database.sql(statement)
    assert database.read(overcommit.compute_sellable_bytes, replace(SOLD_OUT, new_account_bytes=10)) == -600


def test_renewal_after_promotional_voucher_is_the_paid_plan_and_is_allowed_late(database):
    ann = database.enroll(100)
    paid_id = buy(database, ann)
    database.run(vouchers.add, ["promo"], replace(MONTH, name="Promo", storage_bytes=5, amount_xaf=0), "", "boss")
    database.run(vouchers.redeem, ann, "promo", GENEROUS_POLICY, "")
    advance_days(database, 31)
    assert database.read(plans.find_purchase_to_renew, ann.account_id).payment_id == paid_id
    ((facts,),) = database.rows("SELECT facts FROM notice WHERE kind = 'plan_ended'")
    assert json.loads(facts)["renewal_name"] == "Month"
    database.run(payments.check_available, ann.account_id, 1000, 30, SOLD_OUT)
    advance_days(database, 30)
    with pytest.raises(SoldOut):
        database.run(payments.check_available, ann.account_id, 1000, 30, SOLD_OUT)


def test_late_renewal_is_allowed_after_a_smaller_queued_plan_has_started(database):
    ann = database.enroll(100)
    buy(database, ann)
    buy(database, ann, YEAR)
    advance_days(database, 31)
    database.run(payments.check_available, ann.account_id, 1000, 30, SOLD_OUT)
    with pytest.raises(SoldOut):
        database.run(payments.check_available, ann.account_id, 1001, 30, SOLD_OUT)


@pytest.mark.parametrize("ending", ["purchase", "new node", "time"])
def test_rejected_sale_is_reported_until_it_no_longer_matters(database, alice, ending):
    for _ in range(2):
        database.run(rejected_sales.record, alice.account_id, SOLD_OUT)
    assert database.read(rejected_sales.get_warning, SOLD_OUT).count == 1
    if ending == "purchase":
        buy(database, alice)
    elif ending == "time":
        database.age("rejected_sale", "rejected_at", 7 * DAY_US)
    assert database.read(rejected_sales.get_warning, GENEROUS_POLICY if ending == "new node" else SOLD_OUT) is None


def test_closed_payment_is_only_flagged_again_for_something_new(database, alice):
    payment_id = begin(database, alice)
    database.run(payments.mark_requested, payment_id, 1)
    wrong_amount = reasons.CampayRecordMismatch(difference=reasons.AmountMismatch(found_xaf=5, expected_xaf=500))

    def flag_and_close(reason):
        is_flagged = database.run(payments.flag, payment_id, reason)
        if is_flagged:
            database.run(payment_admin.close, payment_id, "sent back", visitor(), "boss")
        return is_flagged

    assert [flag_and_close(wrong_amount) for _ in range(2)] == [True, False]
    database.run(payments.record_transaction_details, payment_id, "SMS123", None)
    assert [flag_and_close(wrong_amount) for _ in range(2)] == [True, False]
    assert flag_and_close(reasons.AccountGone())


def test_refund_of_gift_redemption_points_to_purchase(database, alice, bob):
    purchase_id = buy(database, alice, GIFT)
    database.run(gifts.issue_voucher, alice, purchase_id, "code")
    redemption_id = database.run(vouchers.redeem, bob, "code", GENEROUS_POLICY, "").payment_id
    assert database.read(payment_admin.preview_refund, redemption_id).gift_purchase_id == purchase_id
    with pytest.raises(RefundNeedsGiftPurchase, match=purchase_id[:8]):
        refund(database, redemption_id)


def test_account_removal_lists_purchases_and_releases_only_gifts_without_code(database):
    ann = database.enroll(0)
    buy(database, ann)
    stale_token = database.read(users.get_user, ann.account_id).change_token
    database.run(gifts.issue_voucher, ann, buy(database, ann, GIFT), "code")
    buy(database, ann, replace(GIFT, storage_bytes=70))
    details = database.read(users.get_details, ann.email, 1, 1, 1)
    assert [source.storage_bytes for source in details.paid_sources] == [1000]
    assert [gift.has_code for gift in details.unredeemed_gifts] == [True, False]
    assert database.read(overcommit.sum_quota_bytes) == 2070
    with pytest.raises(PreconditionFailed):
        database.run(account_admin.remove, ann.email, ann.email, "boss", visitor(), stale_token, is_permanent=True)
    database.run(account_admin.remove, ann.email, ann.email, "boss", visitor(), is_permanent=True)
    assert database.read(overcommit.sum_quota_bytes) == 1000


def test_payments_can_be_filtered_by_date_paid_and_test_sales_sell_no_storage(database, alice):
    paid_id, test_id = buy(database, alice), buy(database, alice)
    begin(database, alice)
    database.age("payment", "created_at", 2 * DAY_US, f"payment_id IN ('{paid_id}', '{test_id}')")
    database.sql(f"UPDATE payment SET mode = 'sandbox' WHERE payment_id = '{test_id}'")
    today = PaymentListFilter(since=database.read(now) - DAY_US, by_date_paid=True)
    listed, _ = database.read(payment_lists.get_page, today, None, 10)
    assert {payment.payment_id for payment in listed} == {paid_id, test_id}
    totals = database.read(payment_lists.calculate_totals, today, "XAF")
    assert (totals.money.revenue, totals.sold_bytes) == (500, 1000)
