"""Test transfer claims in the metadata: each ID counts once, false claims gain little, and no renewal is lost."""

from __future__ import annotations

import secrets
from dataclasses import replace
from functools import partial

import pytest

from cloudgrpc.core.accounts.notices import OVER_QUOTA
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.payments import transfers
from cloudgrpc.core.payments.places import Place
from cloudgrpc.errors import (
    AmountDiffers,
    BuyerGone,
    CannotProrate,
    ClaimChanged,
    DriveRestored,
    NotClaimable,
    NotClaimed,
    PoolPromised,
    TooManyClaims,
    TooManyPayments,
    TransactionClaimed,
    TransactionUsed,
)
from cloudgrpc.meta.accounts import closed_accounts, overcommit
from cloudgrpc.meta.accounts.models import Account
from cloudgrpc.meta.accounts.overcommit import OvercommitPolicy
from cloudgrpc.meta.database import money_replay, restore_mode
from cloudgrpc.meta.payments import claim_lists, claims, countdowns, payments, places, plans
from cloudgrpc.meta.payments.claims import Confirmation
from support.metadata.backups import another, back_up, faults_of, journal_of, restore
from support.metadata.meta_database import visitor
from support.metadata.purchases import MONTH, TILL, buy, order_transfer

pytestmark = pytest.mark.quick

ID = "SGH7K2LM9P"
MOMENTS = {
    "storage_grant": ["granted_at"],
    "plan": ["until_at", "ended_at", "settled_at", "check_at"],
    "payment": ["created_at", "claimed_at", "completed_at", "until_at"],
    "countdown": ["stepped_at", "seen_at"],
    "account": ["created_at", "last_login_at"],
    "session": ["last_used_at"],
    "pace": ["due_at"],
}


def pass_days(database, days):
    for table, columns in MOMENTS.items():
        for column in columns:
            database.age(table, column, int(days * DAY_US))
    for account_id in database.read(plans.due, 100):
        database.run(plans.settle, account_id)


def claim(database, buyer, payment_id, transaction_id=ID):
    return database.run(claims.claim, buyer, payment_id, transaction_id, "", visitor()).payment_id


def claimed(database, buyer, transaction_id=ID, offer=MONTH):
    return claim(database, buyer, order_transfer(database, buyer, offer), transaction_id)


def confirm(database, payment_id, transaction_id=ID, amount=500, difference=""):
    return database.run(claims.confirm, Confirmation(payment_id, transaction_id, amount, difference), visitor(), "boss")


def refuse(database, payment_id, returned_amount=0):
    return database.run(claims.refuse, payment_id, "", returned_amount, visitor(), "boss")


def quota(database, person):
    return database.read(payments.quota_of, person.account_id)


def mails(database, person):
    """Return the person's queued emails as {kind: line}, and remove them as if they had been sent."""
    found = database.rows(f"SELECT kind, line FROM notice WHERE email = '{person.email}'")
    database.sql(f"DELETE FROM notice WHERE email = '{person.email}'")
    return dict(found)


def test_an_order_mails_the_number_to_pay_once(database, alice):
    order_transfer(database, alice, MONTH)
    assert f"500\u00a0FCFA to {TILL.name} {TILL.number} ({TILL.holder})" in mails(database, alice)["ordered"]
    order_transfer(database, alice, MONTH)
    assert not mails(database, alice)


def test_a_stranger_who_claims_first_does_not_block_the_payer(database):
    stranger, payer = database.enroll(100), database.enroll(100)
    false_id, true_id = claimed(database, stranger, "sgh7 k2lm 9p"), claimed(database, payer)
    listed = {one.payment.payment_id: one.rival_ids for one in database.read(claim_lists.open_claims, "XAF")}
    assert listed == {false_id: [true_id], true_id: [false_id]}

    assert confirm(database, true_id).receipt_number == 1
    assert (quota(database, payer), quota(database, stranger)) == (1100, 100)
    assert "another purchase" in mails(database, stranger)["claim_refused"]
    assert not database.read(claim_lists.open_claims, "XAF")
    with pytest.raises(TransactionUsed):
        confirm(database, false_id)
    with pytest.raises(TransactionUsed):
        claimed(database, payer, f"0{ID.lower()}")


def test_simultaneous_confirmations_of_one_id_add_storage_once(database):
    buyers = [database.enroll(100) for _ in range(3)]
    confirmations = [Confirmation(claimed(database, buyer), ID, 500) for buyer in buyers] * 2
    database.race(partial(claims.confirm, one, visitor(), "boss") for one in confirmations)
    assert sorted(quota(database, buyer) for buyer in buyers) == [100, 100, 1100]


def test_the_operator_confirms_only_the_id_that_was_looked_up(database):
    alice = database.enroll(100)
    payment_id = order_transfer(database, alice)
    with pytest.raises(NotClaimed):
        confirm(database, payment_id)
    claim(database, alice, payment_id)
    claim(database, alice, payment_id, "INVENTED99")
    with pytest.raises(ClaimChanged):
        confirm(database, payment_id)
    assert quota(database, alice) == 100


def test_a_refused_claim_is_explained_and_can_be_corrected(database):
    alice = database.enroll(100)
    payment_id = claimed(database, alice, "MISTYPED99")
    refuse(database, payment_id)
    assert mails(database, alice)["claim_refused"] == "Transaction MISTYPED99: not found on the admin's statement"
    claim(database, alice, payment_id)
    assert [one.was_refused for one in database.read(claim_lists.open_claims, "XAF")] == [True]
    confirm(database, payment_id)
    assert quota(database, alice) == 1100


@pytest.mark.parametrize(
    ("received", "difference", "on_receipt", "days"),
    [
        (450, "as_ordered", 450, 30),
        (600, "as_ordered", 500, 30),
        (450, "prorate", 450, 27),
        (1000, "prorate", 1000, 60),
    ],
)
def test_another_amount_is_credited_only_as_the_operator_decides(database, received, difference, on_receipt, days):
    payment_id = claimed(database, database.enroll(100))
    with pytest.raises(AmountDiffers):
        confirm(database, payment_id, amount=received)
    with pytest.raises(CannotProrate):
        confirm(database, payment_id, amount=10, difference="prorate")
    for _ in range(2):
        payment = confirm(database, payment_id, amount=received, difference=difference)
        assert (payment.amount_xaf, payment.until_at - payment.from_at) == (on_receipt, days * DAY_US)


def test_money_that_was_sent_back_cannot_buy_something_else(database):
    alice = database.enroll(100)
    payment_id = claimed(database, alice)
    refuse(database, payment_id, returned_amount=200)
    assert "200" in mails(database, alice)["claim_refused"]
    with pytest.raises(TransactionUsed):
        claimed(database, alice, offer=replace(MONTH, tier_id="small", price_xaf=200, amount_xaf=200))
    with pytest.raises(NotClaimable):
        claim(database, alice, payment_id, "ANOTHER999")


def test_the_claim_of_a_removed_account_uses_nothing_up(database):
    alice, bob = database.enroll(100), database.enroll(100)
    payment_id = claimed(database, alice)
    database.run(lambda: closed_accounts.erase(Account.get_by_id(alice.account_id), by=""))
    with pytest.raises(BuyerGone):
        confirm(database, payment_id)
    confirm(database, claimed(database, bob))
    assert not database.read(claim_lists.open_claims, "XAF")


def test_claims_are_limited_and_hold_no_storage(database):
    alice = database.enroll(100)
    promised_bytes = database.read(overcommit.promised_bytes)
    orders = [order_transfer(database, alice, replace(MONTH, tier_id=f"t{n}")) for n in range(4)]
    for number, payment_id in enumerate(orders[: transfers.MAX_OPEN_CLAIMS]):
        claim(database, alice, payment_id, f"FALSE000{number}")
    assert database.read(overcommit.promised_bytes) == promised_bytes
    with pytest.raises(TransactionClaimed):
        claim(database, alice, orders[-1], "FALSE0000")
    with pytest.raises(TooManyClaims):
        claim(database, alice, orders[-1])
    for number in range(transfers.CLAIMS_PER_DAY - transfers.MAX_OPEN_CLAIMS):
        claim(database, alice, orders[0], f"GUESS000{number}")
    with pytest.raises(TooManyPayments):
        claim(database, alice, orders[0])


def test_an_order_expires_and_keeps_its_price_only_for_a_month(database):
    alice, bob = database.enroll(100), database.enroll(100)
    late, too_late = order_transfer(database, alice), order_transfer(database, bob)
    pass_days(database, 6)
    assert (order_transfer(database, alice), database.read(claims.stale_orders, "XAF", 10)) == (late, [])
    pass_days(database, 2)
    for payment_id in database.read(claims.stale_orders, "XAF", 10):
        database.run(claims.cancel_order, payment_id)
    assert database.rows("SELECT DISTINCT state FROM payment") == [("cancelled",)]
    confirm(database, claim(database, alice, late))
    pass_days(database, 23)
    with pytest.raises(NotClaimable):
        claim(database, bob, too_late, "ANOTHER999")


def test_a_change_of_currency_ends_the_unclaimed_orders_and_keeps_the_claims(database):
    order_id = order_transfer(database, database.enroll(100))
    claim_id = claimed(database, database.enroll(100))
    assert database.read(claims.stale_orders, "KES", 10) == [order_id]
    assert confirm(database, claim_id).currency == "XAF"


@pytest.mark.parametrize(
    ("claimed_id", "resembled_id"), [(ID[:-1], ID), (ID[2:], ID), (f"TX{ID}1", ID), ("SGH7K2LM9Q", "")]
)
def test_the_operator_is_warned_of_a_used_id_that_was_shortened_or_lengthened(database, claimed_id, resembled_id):
    alice = database.enroll(100)
    confirm(database, claimed(database, alice))
    claimed(database, alice, claimed_id)
    assert [one.resembled_id for one in database.read(claim_lists.open_claims, "XAF")] == [resembled_id]


def renewing(database):
    """Return a user whose plan expired two days ago, and the ID of a renewal claimed two days before expiry."""
    alice = database.enroll(100)
    buy(database, alice)
    database.put(alice, "photo", 900)
    pass_days(database, 28)
    payment_id = claimed(database, alice)
    mails(database, alice)
    for days in (1.5, 2.5):
        pass_days(database, days)
    return alice, payment_id


def test_a_renewal_that_was_claimed_in_time_loses_no_upload_and_no_day(database):
    alice, payment_id = renewing(database)
    database.put(alice, "while the operator sleeps", 100)
    assert not mails(database, alice)
    assert [one.storage_bytes for one in database.read(plans.sources, alice.account_id)] == [100, 1000]
    confirm(database, payment_id)
    pass_days(database, 29.9)
    assert quota(database, alice) == 1100
    pass_days(database, 0.2)
    assert quota(database, alice) == 100


@pytest.mark.parametrize("end", ["refusal", "cancellation", "a week"])
def test_a_false_renewal_keeps_the_storage_for_a_week_at_most(database, end):
    alice, payment_id = renewing(database)
    if end == "refusal":
        refuse(database, payment_id)
    elif end == "cancellation":
        database.run(payments.cancel, alice, payment_id, visitor())
    else:
        pass_days(database, 4.9)
        assert quota(database, alice) == 1100
        pass_days(database, 0.2)
    assert quota(database, alice) == 100
    assert "plan_ended" in mails(database, alice)
    claim(database, alice, payment_id, "ANOTHER999")
    pass_days(database, 0 if end == "a week" else 5.1)
    assert quota(database, alice) == 100


def test_correcting_a_refused_typo_brings_the_extension_back(database):
    alice, payment_id = renewing(database)
    refuse(database, payment_id)
    claim(database, alice, payment_id, "CORRECT999")
    assert quota(database, alice) == 1100
    assert database.read(plans.of, alice.account_id).ended_at is None


def test_a_corrected_renewal_is_news_although_a_newer_claim_is_open(database, bob):
    alice, payment_id = renewing(database)
    refuse(database, payment_id)
    claimed(database, bob, "ANOTHER999")
    alerted_at = database.read(claims.waiting, "").latest_at
    claim(database, alice, payment_id, "CORRECT999")
    assert database.read(claims.waiting, "").latest_at > alerted_at


def test_false_claims_postpone_a_deletion_by_a_week_at_most(database):
    honest, liar = database.enroll(100), database.enroll(100)
    for person in (honest, liar):
        buy(database, person)
        database.put(person, "photo", 900)
    pass_days(database, 31)
    payment_id = order_transfer(database, liar)
    deleted_on = {}
    for day in range(50):
        claim(database, liar, payment_id, f"F{secrets.token_hex(5)}1")
        for person in (honest, liar):
            database.run(countdowns.advance, person.account_id, OVER_QUOTA, 10, 100)
            if not database.used(person.account_id)[0]:
                deleted_on.setdefault(person.email, day)
        database.sql("DELETE FROM notice")
        pass_days(database, 1)
    assert deleted_on[liar.email] - deleted_on[honest.email] == 7


def test_a_place_to_pay_lets_people_enroll_when_no_free_storage_is_left(database):
    database.add_node("pool")
    policy = OvercommitPolicy(1 << 60, 1, 1)
    with pytest.raises(PoolPromised):
        database.run(overcommit.free_storage, "new@example.org", policy)
    database.run(places.replace, [TILL], visitor(), "boss")
    assert database.run(overcommit.free_storage, "new@example.org", policy) == 0


def test_a_restore_keeps_used_ids_open_claims_and_the_new_number(database, request, tmp_path):
    payer, stranger, corrector, slow = (database.enroll(100) for _ in range(4))
    database.run(places.replace, [TILL], visitor(), "boss")
    true_id, false_id = claimed(database, payer), claimed(database, stranger)
    mistyped_id = claimed(database, corrector, "MISTYPED99")
    refuse(database, mistyped_id)
    order_transfer(database, slow)
    data = back_up(database)
    stale = journal_of(database)
    confirm(database, true_id)
    claim(database, corrector, mistyped_id, "CORRECT999")
    order_transfer(database, database.enroll(100))
    new_till = Place("Till", "999", "Shop")
    database.run(places.replace, [new_till], visitor(), "boss")
    queries = ("SELECT email, quota_bytes FROM account ORDER BY 1", "SELECT * FROM payment ORDER BY 1")
    wanted = [database.rows(query) for query in queries]
    later = journal_of(database)

    with another(request, "postgres" if database.is_postgres else "sqlite", tmp_path / "restored") as restored:
        restore(restored, data)
        with pytest.raises(DriveRestored):
            confirm(restored, false_id)
        for records in (later, stale, later):
            restored.run(money_replay.replay, records)
            assert [restored.rows(query) for query in queries] == wanted
            assert restored.read(places.current) == (new_till,)
        checked = restored.read(restore_mode.reconciliation, sells=False)
        assert (checked.is_compared, checked.payments_waiting) == (True, 0), "no transfer waits for Campay"
        restored.run(restore_mode.allow_writes, "boss", grace_us=0, sells=False, force=True)
        with pytest.raises(TransactionUsed):
            confirm(restored, false_id)
        assert not faults_of(restored)


def test_ordering_a_transfer_keeps_the_way_that_paid_last(database, alice):
    buy(database, alice)
    order_transfer(database, alice)
    assert database.rows("SELECT provider FROM plan") == [("mtn_momo",)]
