"""Test transfer claims in the metadata: each ID counts once, false claims gain little, and no renewal is lost."""

from __future__ import annotations

import secrets
from dataclasses import replace
from functools import partial

import pytest

from cloudgrpc.core.accounts.notifications import OVER_QUOTA
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.payments import transfers
from cloudgrpc.core.payments.payment_numbers import PaymentNumber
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
from cloudgrpc.gateway.meta.accounts import closed_accounts, overcommit
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.accounts.overcommit import OvercommitPolicy
from cloudgrpc.gateway.meta.backups import money_replay, restore_mode
from cloudgrpc.gateway.meta.payments import claim_lists, claims, deletion_countdowns, payment_numbers, payments, plans
from cloudgrpc.gateway.meta.payments.claims import ClaimConfirmation
from support.metadata.backups import another_database, back_up, find_faults, journal_records, restore
from support.metadata.meta_database import visitor
from support.metadata.purchases import MONTH, TILL, buy, order_transfer

pytestmark = pytest.mark.quick

ID = "SGH7K2LM9P"
TIMESTAMP_COLUMNS = {
    "storage_grant": ["granted_at"],
    "plan": ["until_at", "ended_at", "settled_at", "check_at"],
    "payment": ["created_at", "claimed_at", "completed_at", "until_at"],
    "countdown": ["stepped_at", "seen_at"],
    "account": ["created_at", "last_login_at"],
    "session": ["last_used_at"],
    "pace": ["due_at"],
}


def advance_days(database, days):
    for table, columns in TIMESTAMP_COLUMNS.items():
        for column in columns:
            database.age(table, column, int(days * DAY_US))
    for account_id in database.read(plans.list_due, 100):
        database.run(plans.settle, account_id)


def claim(database, buyer, payment_id, transaction_id=ID):
    return database.run(claims.claim, buyer, payment_id, transaction_id, "", visitor()).payment_id


def order_and_claim(database, buyer, transaction_id=ID, offer=MONTH):
    return claim(database, buyer, order_transfer(database, buyer, offer), transaction_id)


def confirm(database, payment_id, transaction_id=ID, amount=500, difference=""):
    return database.run(
        claims.confirm, ClaimConfirmation(payment_id, transaction_id, amount, difference), visitor(), "boss"
    )


def reject(database, payment_id, returned_amount=0):
    return database.run(claims.reject, payment_id, "", returned_amount, visitor(), "boss")


def quota(database, person):
    return database.read(payments.get_quota, person.account_id)


def take_emails(database, person):
    """Return the person's queued emails as {kind: line}, and remove them as if they had been sent."""
    rows = database.rows(f"SELECT kind, line FROM notice WHERE email = '{person.email}'")
    database.sql(f"DELETE FROM notice WHERE email = '{person.email}'")
    return dict(rows)


def test_order_emails_payment_number_once(database, alice):
    order_transfer(database, alice, MONTH)
    assert f"500\u00a0FCFA to {TILL.name} {TILL.number} ({TILL.holder})" in take_emails(database, alice)["ordered"]
    order_transfer(database, alice, MONTH)
    assert not take_emails(database, alice)


def test_earlier_false_claim_does_not_block_real_payer(database):
    impostor, payer = database.enroll(100), database.enroll(100)
    false_id, true_id = order_and_claim(database, impostor, "sgh7 k2lm 9p"), order_and_claim(database, payer)
    listed = {item.payment.payment_id: item.rival_ids for item in database.read(claim_lists.open_claims, "XAF")}
    assert listed == {false_id: [true_id], true_id: [false_id]}

    assert confirm(database, true_id).receipt_number == 1
    assert (quota(database, payer), quota(database, impostor)) == (1100, 100)
    assert "another purchase" in take_emails(database, impostor)["claim_refused"]
    assert not database.read(claim_lists.open_claims, "XAF")
    with pytest.raises(TransactionUsed):
        confirm(database, false_id)
    with pytest.raises(TransactionUsed):
        order_and_claim(database, payer, f"0{ID.lower()}")


@pytest.mark.both_databases
def test_concurrent_confirmations_of_same_id_add_storage_once(database):
    buyers = [database.enroll(100) for _ in range(3)]
    confirmations = [ClaimConfirmation(order_and_claim(database, buyer), ID, 500) for buyer in buyers] * 2
    database.race(partial(claims.confirm, confirmation, visitor(), "boss") for confirmation in confirmations)
    assert sorted(quota(database, buyer) for buyer in buyers) == [100, 100, 1100]


def test_confirmation_requires_currently_claimed_id(database):
    alice = database.enroll(100)
    payment_id = order_transfer(database, alice)
    with pytest.raises(NotClaimed):
        confirm(database, payment_id)
    claim(database, alice, payment_id)
    claim(database, alice, payment_id, "INVENTED99")
    with pytest.raises(ClaimChanged):
        confirm(database, payment_id)
    assert quota(database, alice) == 100


def test_rejected_claim_is_explained_and_can_be_corrected(database):
    alice = database.enroll(100)
    payment_id = order_and_claim(database, alice, "MISTYPED99")
    reject(database, payment_id)
    assert take_emails(database, alice)["claim_refused"] == "Transaction MISTYPED99: not found on the admin's statement"
    claim(database, alice, payment_id)
    assert [open_claim.was_refused for open_claim in database.read(claim_lists.open_claims, "XAF")] == [True]
    confirm(database, payment_id)
    assert quota(database, alice) == 1100


@pytest.mark.lengthy
@pytest.mark.parametrize(
    ("received", "difference", "on_receipt", "days"),
    [
        (450, "as_ordered", 450, 30),
        (600, "as_ordered", 500, 30),
        (450, "prorate", 450, 27),
        (1000, "prorate", 1000, 60),
    ],
)
def test_different_amount_is_credited_only_as_admin_decides(database, received, difference, on_receipt, days):
    payment_id = order_and_claim(database, database.enroll(100))
    with pytest.raises(AmountDiffers):
        confirm(database, payment_id, amount=received)
    with pytest.raises(CannotProrate):
        confirm(database, payment_id, amount=10, difference="prorate")
    for _ in range(2):
        payment = confirm(database, payment_id, amount=received, difference=difference)
        assert (payment.amount_xaf, payment.until_at - payment.from_at) == (on_receipt, days * DAY_US)


def test_returned_money_cannot_be_claimed_again(database):
    alice = database.enroll(100)
    payment_id = order_and_claim(database, alice)
    reject(database, payment_id, returned_amount=200)
    assert "200" in take_emails(database, alice)["claim_refused"]
    with pytest.raises(TransactionUsed):
        order_and_claim(database, alice, offer=replace(MONTH, tier_id="small", price_xaf=200, amount_xaf=200))
    with pytest.raises(NotClaimable):
        claim(database, alice, payment_id, "ANOTHER999")


def test_claim_of_removed_account_does_not_use_up_id(database):
    alice, bob = database.enroll(100), database.enroll(100)
    payment_id = order_and_claim(database, alice)
    database.run(lambda: closed_accounts.erase(Account.get_by_id(alice.account_id), by=""))
    with pytest.raises(BuyerGone):
        confirm(database, payment_id)
    confirm(database, order_and_claim(database, bob))
    assert not database.read(claim_lists.open_claims, "XAF")


def test_claims_are_limited_and_reserve_no_storage(database):
    alice = database.enroll(100)
    promised_bytes = database.read(overcommit.sum_quota_bytes)
    orders = [order_transfer(database, alice, replace(MONTH, tier_id=f"t{n}")) for n in range(4)]
    for number, payment_id in enumerate(orders[: transfers.MAX_OPEN_CLAIMS]):
        claim(database, alice, payment_id, f"FALSE000{number}")
    assert database.read(overcommit.sum_quota_bytes) == promised_bytes
    with pytest.raises(TransactionClaimed):
        claim(database, alice, orders[-1], "FALSE0000")
    with pytest.raises(TooManyClaims):
        claim(database, alice, orders[-1])
    for number in range(transfers.CLAIMS_PER_DAY - transfers.MAX_OPEN_CLAIMS):
        claim(database, alice, orders[0], f"GUESS000{number}")
    with pytest.raises(TooManyPayments):
        claim(database, alice, orders[0])


def test_order_expires_and_stays_claimable_for_only_a_month(database):
    alice, bob = database.enroll(100), database.enroll(100)
    late, too_late = order_transfer(database, alice), order_transfer(database, bob)
    advance_days(database, 6)
    assert (order_transfer(database, alice), database.read(claims.list_stale_orders, "XAF", 10)) == (late, [])
    advance_days(database, 2)
    for payment_id in database.read(claims.list_stale_orders, "XAF", 10):
        database.run(claims.cancel_order, payment_id)
    assert database.rows("SELECT DISTINCT state FROM payment") == [("cancelled",)]
    confirm(database, claim(database, alice, late))
    advance_days(database, 23)
    with pytest.raises(NotClaimable):
        claim(database, bob, too_late, "ANOTHER999")


def test_currency_change_expires_unclaimed_orders_and_keeps_claims(database):
    order_id = order_transfer(database, database.enroll(100))
    claim_id = order_and_claim(database, database.enroll(100))
    assert database.read(claims.list_stale_orders, "KES", 10) == [order_id]
    assert confirm(database, claim_id).currency == "XAF"


@pytest.mark.lengthy
@pytest.mark.parametrize(
    ("claimed_id", "resembled_id"), [(ID[:-1], ID), (ID[2:], ID), (f"TX{ID}1", ID), ("SGH7K2LM9Q", "")]
)
def test_admin_is_warned_of_shortened_or_lengthened_used_id(database, claimed_id, resembled_id):
    alice = database.enroll(100)
    confirm(database, order_and_claim(database, alice))
    order_and_claim(database, alice, claimed_id)
    assert [open_claim.resembled_id for open_claim in database.read(claim_lists.open_claims, "XAF")] == [resembled_id]


def create_claimed_renewal(database):
    """Return a user whose plan expired two days ago, and the ID of a renewal claimed two days before expiry."""
    alice = database.enroll(100)
    buy(database, alice)
    database.put(alice, "photo", 900)
    advance_days(database, 28)
    payment_id = order_and_claim(database, alice)
    take_emails(database, alice)
    for days in (1.5, 2.5):
        advance_days(database, days)
    return alice, payment_id


def test_renewal_claimed_in_time_allows_uploads_and_loses_no_days(database):
    alice, payment_id = create_claimed_renewal(database)
    database.put(alice, "while the operator sleeps", 100)
    assert not take_emails(database, alice)
    assert [source.storage_bytes for source in database.read(plans.list_sources, alice.account_id)] == [100, 1000]
    confirm(database, payment_id)
    advance_days(database, 29.9)
    assert quota(database, alice) == 1100
    advance_days(database, 0.2)
    assert quota(database, alice) == 100


@pytest.mark.lengthy
@pytest.mark.parametrize("end", ["refusal", "cancellation", "a week"])
def test_false_renewal_claim_keeps_storage_for_up_to_a_week(database, end):
    alice, payment_id = create_claimed_renewal(database)
    if end == "refusal":
        reject(database, payment_id)
    elif end == "cancellation":
        database.run(payments.cancel, alice, payment_id, visitor())
    else:
        advance_days(database, 4.9)
        assert quota(database, alice) == 1100
        advance_days(database, 0.2)
    assert quota(database, alice) == 100
    assert "plan_ended" in take_emails(database, alice)
    claim(database, alice, payment_id, "ANOTHER999")
    advance_days(database, 0 if end == "a week" else 5.1)
    assert quota(database, alice) == 100


def test_correcting_rejected_claim_restores_plan_extension(database):
    alice, payment_id = create_claimed_renewal(database)
    reject(database, payment_id)
    claim(database, alice, payment_id, "CORRECT999")
    assert quota(database, alice) == 1100
    assert database.read(plans.get_plan, alice.account_id).ended_at is None


def test_corrected_renewal_alerts_admin_even_if_newer_claim_is_open(database, bob):
    alice, payment_id = create_claimed_renewal(database)
    reject(database, payment_id)
    order_and_claim(database, bob, "ANOTHER999")
    alerted_at = database.read(claims.open_claims_warning, "").latest_at
    claim(database, alice, payment_id, "CORRECT999")
    assert database.read(claims.open_claims_warning, "").latest_at > alerted_at


@pytest.mark.lengthy
def test_false_claims_postpone_deletion_by_up_to_a_week(database):
    honest, liar = database.enroll(100), database.enroll(100)
    for person in (honest, liar):
        buy(database, person)
        database.put(person, "photo", 900)
    advance_days(database, 31)
    payment_id = order_transfer(database, liar)
    deleted_on = {}
    for day in range(50):
        claim(database, liar, payment_id, f"F{secrets.token_hex(5)}1")
        for person in (honest, liar):
            database.run(deletion_countdowns.advance, person.account_id, OVER_QUOTA, 10, 100)
            if not database.used(person.account_id)[0]:
                deleted_on.setdefault(person.email, day)
        database.sql("DELETE FROM notice")
        advance_days(database, 1)
    assert deleted_on[liar.email] - deleted_on[honest.email] == 7


def test_payment_number_allows_signup_when_no_free_storage_is_left(database):
    database.add_node("pool")
    policy = OvercommitPolicy(1 << 60, 1, 1)
    with pytest.raises(PoolPromised):
        database.run(overcommit.get_free_quota, "new@example.org", policy)
    database.run(payment_numbers.replace, [TILL], visitor(), "boss")
    assert database.run(overcommit.get_free_quota, "new@example.org", policy) == 0


@pytest.mark.lengthy
def test_restore_keeps_used_ids_open_claims_and_new_payment_number(database, request, tmp_path):
    payer, impostor, corrector, slow = (database.enroll(100) for _ in range(4))
    database.run(payment_numbers.replace, [TILL], visitor(), "boss")
    true_id, false_id = order_and_claim(database, payer), order_and_claim(database, impostor)
    mistyped_id = order_and_claim(database, corrector, "MISTYPED99")
    reject(database, mistyped_id)
    order_transfer(database, slow)
    data = back_up(database)
    stale = journal_records(database)
    confirm(database, true_id)
    claim(database, corrector, mistyped_id, "CORRECT999")
    order_transfer(database, database.enroll(100))
    new_till = PaymentNumber("Till", "999", "Shop")
    database.run(payment_numbers.replace, [new_till], visitor(), "boss")
    queries = ("SELECT email, quota_bytes FROM account ORDER BY 1", "SELECT * FROM payment ORDER BY 1")
    expected = [database.rows(query) for query in queries]
    later = journal_records(database)

    with another_database(request, "postgres" if database.is_postgres else "sqlite", tmp_path / "restored") as restored:
        restore(restored, data)
        with pytest.raises(DriveRestored):
            confirm(restored, false_id)
        for records in (later, stale, later):
            restored.run(money_replay.replay, records)
            assert [restored.rows(query) for query in queries] == expected
            assert restored.read(payment_numbers.get_current) == (new_till,)
        checked = restored.read(restore_mode.get_reconciliation, sells=False)
        assert (checked.is_compared, checked.payments_waiting) == (True, 0), "no transfer waits for Campay"
        restored.run(restore_mode.allow_writes, "boss", grace_us=0, sells=False, force=True)
        with pytest.raises(TransactionUsed):
            confirm(restored, false_id)
        assert not find_faults(restored)


def test_ordering_transfer_keeps_last_used_payment_method(database, alice):
    buy(database, alice)
    order_transfer(database, alice)
    assert database.rows("SELECT provider FROM plan") == [("mtn_momo",)]
