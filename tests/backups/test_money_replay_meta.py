"""Test which row wins when payments in the database and the journal differ, and which rows a replay leaves alone.

Each test edits the database or the journal's rows directly, because a real restore is slow.
"""

from __future__ import annotations

from dataclasses import replace

import pytest

from cloudgrpc.core.payments.incoming.transactions import ReportedTransaction
from cloudgrpc.gateway.meta.accounts import account_admin
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.backups import journal, money_replay
from cloudgrpc.gateway.meta.payments import claims, payment_admin, payments, vouchers
from cloudgrpc.gateway.meta.payments.claims import ClaimConfirmation
from cloudgrpc.gateway.meta.payments.incoming import transactions
from cloudgrpc.gateway.meta.payments.models import IncomingTransaction, Payment, Voucher
from support.metadata.backups import journal_records
from support.metadata.meta_database import visitor
from support.metadata.payments import GENEROUS_POLICY
from support.metadata.purchases import MONTH, begin, buy, order_transfer

pytestmark = pytest.mark.quick

GIFT = replace(MONTH, is_gift=True)
PERMANENT_OFFER = replace(MONTH, tier_id="lasting", days=0)


def lose_payments(database):
    """Delete all payments, and return a journal that still has them."""
    records = journal_records(database)
    for table in ("storage_grant", "payment"):
        database.sql(f"DELETE FROM {table}")
    return records


def cancelled_payment_ids(database):
    return {payment_id for (payment_id,) in database.rows("SELECT payment_id FROM payment WHERE state = 'cancelled'")}


def test_replayed_open_payment_cancels_only_same_customers_duplicate_order(database, alice, bob):
    begin(database, alice)
    order_transfer(database, bob, GIFT)
    records = lose_payments(database)
    duplicates = {begin(database, alice), order_transfer(database, bob, GIFT)}
    begin(database, alice, PERMANENT_OFFER)
    order_transfer(database, alice)
    begin(database, bob)
    database.run(money_replay.replay, records)
    assert cancelled_payment_ids(database) == duplicates


def test_replayed_completed_payment_or_claimed_gift_does_not_cancel_new_order(database, alice):
    buy(database, alice)
    database.run(claims.claim, alice, order_transfer(database, alice, GIFT), "UAA0000001", "", visitor())
    records = lose_payments(database)
    begin(database, alice)
    order_transfer(database, alice, GIFT)
    database.run(money_replay.replay, records)
    assert not cancelled_payment_ids(database)


def test_payment_completed_twice_keeps_first_receipt_and_counts_once(database):
    payment_id = buy(database, database.enroll(100), PERMANENT_OFFER)
    first = journal_records(database)
    database.sql("UPDATE payment SET receipt_number = 500")
    for records in (first, journal_records(database)):
        database.run(money_replay.replay, records)
        assert database.run(payments.get_payment, payment_id).receipt_number == 1
    assert database.rows("SELECT quota_bytes FROM account") == [(1100,)]


def test_replay_recreates_lost_customer_with_restrictions_but_not_removed_one(database, bob):
    for customer in (database.enroll(0), bob):
        buy(database, customer, PERMANENT_OFFER)
    database.sql(
        "UPDATE account SET closes_at = 1, disabled_at = 2, disabled_reason = 'fraud', are_links_suspended = TRUE"
    )
    database.run(account_admin.remove, bob.email, bob.email, "boss", visitor(), is_permanent=True)
    query = "SELECT quota_bytes, created_at, closes_at, disabled_at, disabled_reason, are_links_suspended FROM account"
    expected = database.rows(f"{query} WHERE root_id <> ''")
    records = lose_payments(database)
    for table in ("entry", "account"):
        database.sql(f"DELETE FROM {table}")
    database.run(money_replay.replay, records)
    assert database.rows(query) == expected


def test_used_transaction_stays_used_even_if_unused_row_is_newer(database):
    database.run(transactions.save, [ReportedTransaction(key, key, "sms", None, "KES") for key in ("ours", "other")])
    records = journal_records(database)
    row = database.run(IncomingTransaction.select().dicts().first)
    for payment_id, changed_at in (("payment", 1), ("", 2)):
        for key in ("ours", "lost"):
            changes = {"transaction_key": key, "payment_id": payment_id, "changed_at": changed_at}
            records.rows[IncomingTransaction][key] = row | changes
        database.run(money_replay.replay, records)
    rows = database.rows("SELECT transaction_key, payment_id FROM incoming_transaction")
    assert dict(rows) == {"ours": "payment", "lost": "payment", "other": ""}


def test_replay_restores_campay_reference_assigned_after_backup(database, alice):
    payment_id = begin(database, alice)
    records = journal_records(database)
    records.rows[Payment][payment_id]["reference"] = "at Campay"
    database.run(money_replay.replay, records)
    assert database.rows("SELECT state, reference FROM payment") == [("processing", "at Campay")]


def roll_back_purchases(database):
    """Undo all purchases as a rollback would, and return journal records that still contain them."""
    records = database.read(journal.read_database)
    for table in ("storage_grant", "transaction_alias", "last_claim", "payment"):
        database.sql(f"DELETE FROM {table}")
    database.sql("UPDATE voucher SET payment_id = ''")
    database.sql("UPDATE account SET quota_bytes = 100")
    return records


def redeem_voucher(database, customer):
    return database.run(vouchers.redeem, customer, "a" * 64, GENEROUS_POLICY, "").payment_id


def pay_by_transfer(database, customer):
    payment_id = order_transfer(database, customer, PERMANENT_OFFER)
    database.run(claims.claim, customer, payment_id, "SGH7K2LM9P", "", visitor())
    database.run(claims.confirm, ClaimConfirmation(payment_id, "SGH7K2LM9P", 500), visitor(), "boss")
    return payment_id


@pytest.mark.lengthy
@pytest.mark.parametrize("pay", [redeem_voucher, pay_by_transfer])
@pytest.mark.parametrize("is_same_customer", [True, False])
def test_voucher_or_transaction_used_on_two_timelines_counts_once(database, pay, is_same_customer):
    first = database.enroll(100)
    second = first if is_same_customer else database.enroll(100)
    database.run(vouchers.add, ["a" * 64], PERMANENT_OFFER, "", "boss")
    lost_id = pay(database, first)
    records = roll_back_purchases(database)
    kept_id = pay(database, second)
    for _ in range(2):
        database.run(money_replay.replay, records)
        assert database.rows("SELECT payment_id FROM storage_grant") == [(kept_id,)]
        assert cancelled_payment_ids(database) == {lost_id}
        assert (kept_id in database.run(payments.get_payment, lost_id).attention) != is_same_customer


def test_late_payment_gets_a_new_receipt_number_if_its_own_was_issued_again(database):
    customer = database.enroll(100)
    lost_id = buy(database, customer, PERMANENT_OFFER)
    records = roll_back_purchases(database)
    kept_id = buy(database, customer, PERMANENT_OFFER)
    for _ in range(2):
        database.run(money_replay.replay, records)
        assert dict(database.rows("SELECT payment_id, receipt_number FROM payment")) == {kept_id: 1, lost_id: 102}
        assert database.rows("SELECT quota_bytes FROM account") == [(2100,)]


def test_another_clusters_payments_are_not_replayed(database, alice):
    buy(database, alice)
    records = lose_payments(database)
    records.cluster_id = "another"
    database.run(money_replay.replay, records)
    assert not database.rows("SELECT 1 FROM payment")


def test_replay_credits_customer_who_signed_up_again_after_restore(database):
    customer = database.enroll(100)
    payment_id = buy(database, customer, PERMANENT_OFFER)
    records = roll_back_purchases(database)
    records.rows[Account]["lost"] = records.rows[Account].pop(customer.account_id)
    records.rows[Payment][payment_id]["account_id"] = "lost"
    database.run(money_replay.replay, records)
    assert database.rows("SELECT account_id, quota_bytes FROM account") == [(customer.account_id, 1100)]


def test_replay_credits_payment_that_failed_here_but_does_not_undo_refund(database):
    payment_id = buy(database, database.enroll(100), PERMANENT_OFFER)
    records = journal_records(database)
    database.sql("DELETE FROM storage_grant")
    database.sql("UPDATE payment SET state = 'failed', completed_at = NULL, receipt_number = NULL")
    database.sql("UPDATE account SET quota_bytes = 100")
    database.run(money_replay.replay, records)
    assert database.rows("SELECT quota_bytes FROM account") == [(1100,)]
    database.run(payment_admin.refund, payment_id, "a mistake", visitor(), "boss")
    database.run(money_replay.replay, records)
    assert database.rows("SELECT quota_bytes FROM account") == [(100,)]


def test_voucher_stays_with_its_customer_whatever_another_timeline_did_with_it(database, alice):
    database.run(vouchers.add, ["a" * 64], MONTH, "", "boss")
    records = journal_records(database)
    payment_id = redeem_voucher(database, alice)
    for change in ({}, {"payment_id": "another"}, {"payment_id": "", "is_revoked": True}):
        records.rows[Voucher]["a" * 64] |= change
        database.run(money_replay.replay, records)
        assert database.rows("SELECT payment_id, is_revoked FROM voucher") == [(payment_id, False)]
