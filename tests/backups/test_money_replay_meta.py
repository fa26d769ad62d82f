"""Test which row wins when payments in the database and the journal differ, and which rows a replay leaves alone.

Each test edits the database or the journal's rows directly, because a real restore is slow.
"""

from __future__ import annotations

from dataclasses import replace

import pytest

from cloudgrpc.core.payments.incoming.transactions import Transaction
from cloudgrpc.meta.accounts import account_admin
from cloudgrpc.meta.database import journal, money_replay
from cloudgrpc.meta.payments import claims, payments, vouchers
from cloudgrpc.meta.payments.claims import Confirmation
from cloudgrpc.meta.payments.incoming import transactions
from cloudgrpc.meta.payments.models import IncomingTransaction, Payment
from support.metadata.backups import journal_of
from support.metadata.meta_database import visitor
from support.metadata.payments import PLENTY
from support.metadata.purchases import MONTH, begin, buy, order_transfer

pytestmark = pytest.mark.quick

GIFT = replace(MONTH, is_gift=True)
LASTING = replace(MONTH, tier_id="lasting", days=0)


def lose_payments(database):
    """Delete all payments, and return a journal that still has them."""
    records = journal_of(database)
    for table in ("storage_grant", "payment"):
        database.sql(f"DELETE FROM {table}")
    return records


def cancelled(database):
    return {payment_id for (payment_id,) in database.rows("SELECT payment_id FROM payment WHERE state = 'cancelled'")}


def test_an_open_payment_cancels_only_its_buyers_other_payment_for_the_same_product(database, alice, bob):
    begin(database, alice)
    order_transfer(database, bob, GIFT)
    records = lose_payments(database)
    duplicates = {begin(database, alice), order_transfer(database, bob, GIFT)}
    begin(database, alice, LASTING)
    order_transfer(database, alice)
    begin(database, bob)
    database.run(money_replay.replay, records)
    assert cancelled(database) == duplicates


def test_neither_a_completed_payment_nor_a_claimed_gift_cancels_a_new_order(database, alice):
    buy(database, alice)
    database.run(claims.claim, alice, order_transfer(database, alice, GIFT), "UAA0000001", "", visitor())
    records = lose_payments(database)
    begin(database, alice)
    order_transfer(database, alice, GIFT)
    database.run(money_replay.replay, records)
    assert not cancelled(database)


def test_a_payment_that_was_completed_twice_keeps_its_first_receipt_and_counts_once(database):
    payment_id = buy(database, database.enroll(100), LASTING)
    first = journal_of(database)
    database.sql("UPDATE payment SET receipt_number = 500")
    for records in (first, journal_of(database)):
        database.run(money_replay.replay, records)
        assert database.run(payments.known, payment_id).receipt_number == 1
    assert database.rows("SELECT quota_bytes FROM account") == [(1100,)]


def test_a_lost_buyer_returns_with_her_restrictions_but_a_removed_one_does_not_return(database, bob):
    for buyer in (database.enroll(0), bob):
        buy(database, buyer, LASTING)
    database.sql(
        "UPDATE account SET closes_at = 1, disabled_at = 2, disabled_reason = 'fraud', are_links_suspended = TRUE"
    )
    database.run(account_admin.remove, bob.email, bob.email, "boss", visitor())
    query = "SELECT quota_bytes, created_at, closes_at, disabled_at, disabled_reason, are_links_suspended FROM account"
    wanted = database.rows(f"{query} WHERE root_id <> ''")
    records = lose_payments(database)
    for table in ("entry", "account"):
        database.sql(f"DELETE FROM {table}")
    database.run(money_replay.replay, records)
    assert database.rows(query) == wanted


def test_a_used_transaction_stays_used_although_the_unused_row_is_newer(database):
    database.run(transactions.save, [Transaction(key, key, "sms", None, "KES") for key in ("ours", "other")])
    records = journal_of(database)
    row = database.run(IncomingTransaction.select().dicts().first)
    for payment_id, changed_at in (("payment", 1), ("", 2)):
        for key in ("ours", "lost"):
            changes = {"transaction_key": key, "payment_id": payment_id, "changed_at": changed_at}
            records.rows[IncomingTransaction][key] = row | changes
        database.run(money_replay.replay, records)
    found = database.rows("SELECT transaction_key, payment_id FROM incoming_transaction")
    assert dict(found) == {"ours": "payment", "lost": "payment", "other": ""}


def test_a_payment_gets_the_reference_that_campay_gave_it_after_the_backup(database, alice):
    payment_id = begin(database, alice)
    records = journal_of(database)
    records.rows[Payment][payment_id]["reference"] = "at Campay"
    database.run(money_replay.replay, records)
    assert database.rows("SELECT state, reference FROM payment") == [("processing", "at Campay")]


def go_back(database):
    """Undo all purchases as a rollback would, and return the records of the timeline that contains them."""
    records = database.read(journal.read_database)
    for table in ("storage_grant", "transaction_alias", "last_claim", "payment"):
        database.sql(f"DELETE FROM {table}")
    database.sql("UPDATE voucher SET payment_id = ''")
    database.sql("UPDATE account SET quota_bytes = 100")
    return records


def redeem_voucher(database, customer):
    return database.run(vouchers.redeem, customer, "a" * 64, PLENTY, "").payment_id


def pay_by_transfer(database, customer):
    payment_id = order_transfer(database, customer, LASTING)
    database.run(claims.claim, customer, payment_id, "SGH7K2LM9P", "", visitor())
    database.run(claims.confirm, Confirmation(payment_id, "SGH7K2LM9P", 500), visitor(), "boss")
    return payment_id


@pytest.mark.parametrize("pay", [redeem_voucher, pay_by_transfer])
@pytest.mark.parametrize("is_same_customer", [True, False])
def test_voucher_or_transaction_used_on_two_timelines_counts_once(database, pay, is_same_customer):
    first = database.enroll(100)
    second = first if is_same_customer else database.enroll(100)
    database.run(vouchers.add, ["a" * 64], LASTING, "", "boss")
    lost_id = pay(database, first)
    records = go_back(database)
    kept_id = pay(database, second)
    for _ in range(2):
        database.run(money_replay.replay, records)
        assert database.rows("SELECT payment_id FROM storage_grant") == [(kept_id,)]
        assert cancelled(database) == {lost_id}
        assert (kept_id in database.run(payments.known, lost_id).attention) != is_same_customer


def test_late_payment_gets_a_new_receipt_number_if_its_own_was_issued_again(database):
    customer = database.enroll(100)
    lost_id = buy(database, customer, LASTING)
    records = go_back(database)
    kept_id = buy(database, customer, LASTING)
    for _ in range(2):
        database.run(money_replay.replay, records)
        assert dict(database.rows("SELECT payment_id, receipt_number FROM payment")) == {kept_id: 1, lost_id: 102}
        assert database.rows("SELECT quota_bytes FROM account") == [(2100,)]
