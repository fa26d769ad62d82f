"""Test incoming transactions: claims match them in either order, forgeries are held, and no money counts twice."""

from __future__ import annotations

import io
import time
from functools import partial

import pytest

from cloudgrpc.core.clock import DAY_US
from cloudgrpc.errors import ClaimChanged, ForwarderKeyWrong, TransactionUsed
from cloudgrpc.gateway.meta.accounts import closed_accounts
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.backups import money_replay, restore_mode, revocation_replay
from cloudgrpc.gateway.meta.payments import claims, payment_admin
from cloudgrpc.gateway.meta.payments.claims import ClaimConfirmation
from cloudgrpc.gateway.meta.payments.incoming import forwarder, transactions
from cloudgrpc.gateway.meta.payments.matching import alarms, auto_confirm
from support.clients.seller_phone import FakeMpesaAccount
from support.metadata.backups import another_database, back_up, read_records, restore
from support.metadata.meta_database import visitor
from support.metadata.seller import PRICE, SellerHarness

pytestmark = [pytest.mark.quick, pytest.mark.lengthy]

A, B, C = "ULTAB7Q2XA", "ULTAB7Q2XB", "ULTAB7Q2XC"
D = "ULTAB7Q2XD"
AIRTEL_ID = "X4HEY21MH7L"
JOHN = "JOHN OTIENO 0733000222"
DAY_S = 86_400


@pytest.fixture
def shop(database):
    return SellerHarness(database)


def test_claim_and_sms_match_in_either_order_and_are_credited_once(shop):
    early = shop.claim(A)
    messages = [shop.mpesa.receive(A, PRICE), shop.mpesa.send(C, 2000, fee=33), shop.mpesa.receive(B, PRICE)]
    for text in [*reversed(messages), *messages]:
        shop.forward(text)
    assert [shop.outcome(early), shop.outcome(shop.claim(B))] == ["completed", "completed"]
    assert shop.paste(shop.mpesa.statement) == 0
    with pytest.raises(TransactionUsed):
        shop.claim(A)


def test_pasted_transaction_matches_later_claim_without_confirming_it(shop):
    assert shop.paste(shop.mpesa.receive(A, PRICE)) == 1
    assert shop.outcome(shop.claim(A)) == "matched"


@pytest.mark.parametrize("change", [{"confirms": False}, {"max_payment": 499}, {"currency": "UGX"}])
def test_match_outside_admin_rules_is_not_confirmed_automatically(shop, change):
    shop.configure(**change)
    shop.forward(shop.mpesa.receive(A, PRICE))
    assert shop.outcome(shop.claim(A)) == "matched"


def test_daily_cap_applies_for_24_hours(shop):
    shop.configure(max_day=999)
    for transaction_id in (A, B, C):
        shop.forward(shop.mpesa.receive(transaction_id, PRICE))
    assert [shop.outcome(shop.claim(claimed_id)) for claimed_id in (A, B)] == ["completed", "matched"]
    shop.database.age("incoming_transaction", "auto_confirmed_at", DAY_US)
    assert shop.outcome(shop.claim(C)) == "completed"


def test_forged_sms_chain_stays_unverified_and_does_not_block_real_sms(shop):
    forger = FakeMpesaAccount(balance=100)
    for text in (forger.send("UZZ0000001", 100, fee=0), forger.receive(A, PRICE), forger.receive(B, PRICE)):
        shop.forward(text)
    shop.forward(shop.mpesa.receive(C, PRICE))
    assert [shop.outcome(shop.claim(id_)) for id_ in (A, B, C)] == ["unverified", "unverified", "completed"]


def test_payment_sms_in_unknown_layout_is_unverified_even_if_balance_fits(shop):
    shop.forward(shop.mpesa.receive(A, PRICE).replace("New M-PESA balance", "Your new balance"))
    assert shop.outcome(shop.claim(A)) == "unverified"


def test_private_texts_and_sms_from_unlisted_senders_are_not_stored(shop):
    shop.forward(shop.mpesa.receive(A, PRICE), sender="+254700111222")
    shop.forward("Your code is 918273. Do not share it.")
    shop.forward("I have sent Ksh500 for the goat", sender="Mother")
    shop.forward(shop.mpesa.send(B, 100, fee=7))
    shop.forward("Your secret for the refund is ZQ7X4K. Ref: AB12345678")
    stored = str(shop.database.digest())
    assert not [word for word in (A, B, "code is", "goat", "Mother", "LANDLORD", "ZQ7X4K") if word in stored]


def test_confirmation_after_lost_sms_releases_later_payments(shop):
    shop.mpesa.send(C, 1000, fee=13)
    for transaction_id in (A, B):
        shop.forward(shop.mpesa.receive(transaction_id, PRICE))
    first, second = shop.claim(A), shop.claim(B)
    assert shop.outcome(second) == "unverified"
    shop.confirm(first, A)
    assert shop.outcome(second) == "completed"


def test_forged_sms_with_real_id_does_not_make_its_balance_trusted(shop):
    # This transaction's SMS is never forwarded. The balance in the next real SMS therefore doesn't add up, and the
    # admin has to confirm that payment.
    shop.mpesa.send(C, 1000, fee=13)
    forger = FakeMpesaAccount(balance=100)
    shop.forward(shop.mpesa.receive(A, PRICE))
    shop.forward(forger.receive(A, PRICE))
    real_payment_id = shop.claim(A)
    assert shop.outcome(real_payment_id) == "unverified"
    shop.confirm(real_payment_id, A)
    assert shop.outcome(real_payment_id) == "completed"

    shop.forward(forger.receive(B, PRICE))
    assert shop.outcome(shop.claim(B)) == "unverified"

    # The admin's confirmation did make the server trust the real SMS's balance, so the next real payment completes by
    # itself.
    shop.forward(shop.mpesa.receive(D, PRICE))
    assert shop.outcome(shop.claim(D)) == "completed"


def test_confirming_different_amount_than_sms_does_not_verify_next_sms(shop):
    forger = FakeMpesaAccount(balance=100)
    shop.forward(forger.receive(A, 2 * PRICE))
    shop.forward(forger.receive(B, PRICE))
    shop.confirm(shop.claim(A), A)
    assert shop.outcome(shop.claim(B)) == "unverified"


def test_customer_cannot_override_rejection_by_claiming_again(shop, alice):
    false_id, other_id = shop.claim(A, alice), shop.claim(A)
    shop.forward(shop.mpesa.receive(A, PRICE))
    assert shop.outcome(false_id) == "contested"
    for payment_id in (false_id, other_id):
        shop.database.run(claims.reject, payment_id, "", 0, visitor(), "boss")
    assert shop.outcome(shop.claim(A, alice, payment_id=false_id)) == "unverified"


def test_old_row_other_currency_or_different_cents_do_not_match(shop):
    old = FakeMpesaAccount(now_s=lambda: time.time() - 700 * DAY_S)
    old.receive(A, PRICE)
    shop.paste(old.statement)
    shop.paste(f"Transaction ID;Paid In\n{B};500 FC")
    shop.forward(shop.mpesa.receive(C, 500.15))
    assert [shop.outcome(shop.claim(id_)) for id_ in (A, B, C)] == ["too_old", "other_currency", "other_amount"]


@pytest.mark.parametrize("claimed_id", [AIRTEL_ID, ""])
def test_payers_transaction_is_suggested_and_attaching_it_uses_up_both_ids(shop, claimed_id):
    shop.forward(shop.mpesa.receive(A, PRICE))
    shop.forward(shop.mpesa.receive(B, PRICE, JOHN))
    payment_id = shop.claim(claimed_id, payer="+254 733 000 222")
    assert [proposal.transaction_id for proposal in shop.open_claims()[payment_id].proposals] == [B]
    with pytest.raises(ClaimChanged):
        shop.confirm(payment_id, B, claimed_id=C)
    for _ in range(2):
        shop.confirm(payment_id, B, claimed_id)
    assert shop.outcome(payment_id) == "completed"
    for used_id in filter(None, (B, claimed_id)):
        with pytest.raises(TransactionUsed):
            shop.claim(used_id)


@pytest.mark.both_databases
def test_transaction_attached_to_two_orders_concurrently_pays_only_one(shop, alice, bob):
    orders = [shop.order(alice), shop.order(bob)]
    confirmations = [ClaimConfirmation(one, A, PRICE, claimed_id="") for one in orders]
    shop.database.race(partial(auto_confirm.confirm, one, visitor(), "boss") for one in confirmations)
    assert sorted(map(shop.outcome, orders)) == ["completed", "pending"]


def test_attaching_leaves_mistyped_id_available_to_its_real_payer(shop):
    shop.paste(f"{shop.mpesa.receive(A, PRICE)}\n{shop.mpesa.receive(B, PRICE, JOHN)}")
    shop.confirm(shop.claim(B), A, claimed_id=B)
    assert shop.outcome(shop.claim(B)) == "matched"


def test_money_confirmed_under_customer_id_is_not_credited_again_under_seller_id(shop, alice):
    # The mobile network's clock is ahead of the server's time zone.
    shop.mpesa.now_s = lambda: time.time() + 7200
    shop.forward(shop.mpesa.receive(A, PRICE))
    first = shop.claim(AIRTEL_ID, alice)
    shop.confirm(first, AIRTEL_ID)
    second = shop.claim(A, alice)
    assert shop.outcome(second) == "maybe_counted"
    shop.confirm(first, A, claimed_id=AIRTEL_ID)
    assert shop.outcome(second) == "failed"


def test_money_confirmed_under_customer_id_is_not_credited_to_second_account(shop):
    shop.forward(shop.mpesa.receive(A, PRICE))
    shop.confirm(shop.claim(AIRTEL_ID), AIRTEL_ID)
    shop.forward(shop.mpesa.receive(B, PRICE, JOHN))
    assert [shop.outcome(shop.claim(claimed_id)) for claimed_id in (A, B)] == ["maybe_counted", "completed"]


def test_confirmation_under_customer_id_flags_only_claims_for_that_payers_money(shop):
    shop.paste(f"{shop.mpesa.receive(A, PRICE)}\n{shop.mpesa.receive(B, PRICE, JOHN)}")
    earlier = [shop.claim(A), shop.claim(B)]
    shop.confirm(shop.claim(AIRTEL_ID, payer="0712345111"), AIRTEL_ID)
    assert list(map(shop.outcome, earlier)) == ["maybe_counted", "matched"]


def test_customer_sms_with_two_ids_uses_up_both(shop):
    shop.claim(A, other_id=AIRTEL_ID)
    shop.forward(shop.mpesa.receive(A, PRICE))
    with pytest.raises(TransactionUsed):
        shop.claim(AIRTEL_ID)
    with pytest.raises(TransactionUsed):
        shop.claim(B, other_id=AIRTEL_ID)


def test_customer_cannot_use_up_someone_elses_transaction_as_second_id(shop):
    waiting = shop.claim(B)
    shop.claim(A, other_id=B)
    for transaction_id in (A, B):
        shop.forward(shop.mpesa.receive(transaction_id, PRICE))
    assert shop.outcome(waiting) == "completed"


def test_cash_deposit_does_not_stop_automatic_confirmations(shop):
    shop.mpesa.balance += 1000
    shop.forward(f"{C} Confirmed. Give Ksh1,000.00 cash to AGENT New M-PESA balance is Ksh{shop.mpesa.balance}")
    shop.forward(shop.mpesa.receive(A, PRICE))
    assert shop.outcome(shop.claim(A)) == "completed"


@pytest.mark.parametrize(
    ("later_report", "outcome"),
    [
        (f"La transaction {A} a été annulée.", "reversed"),
        (f"Id;Status;Paid In\n{A};Cancelled;500", "reversed"),
        (f"Id;Status;Paid In\n{A};Pending;500", "completed"),
        (f"Reversal of transaction {A} was cancelled.", "completed"),
    ],
)
def test_transaction_cancelled_after_its_sms_is_not_credited(shop, later_report, outcome):
    shop.forward(shop.mpesa.receive(A, PRICE))
    shop.paste(later_report)
    assert shop.outcome(shop.claim(A)) == outcome


def test_reversal_arriving_before_payment_sms_blocks_claim(shop):
    receipt = shop.mpesa.receive(A, PRICE)
    shop.forward(shop.mpesa.reverse(B, A, PRICE))
    shop.forward(receipt)
    shop.forward(shop.mpesa.receive(C, PRICE))
    assert [shop.outcome(shop.claim(claimed_id)) for claimed_id in (A, C)] == ["reversed", "completed"]


def test_reversal_without_id_ignores_other_payers_and_old_or_later_payments(shop):
    start_s = time.time()
    mpesa = FakeMpesaAccount(now_s=lambda: start_s - 30 * DAY_S)
    mpesa.receive("UKK0000001", PRICE)
    mpesa.now_s = lambda: start_s - 2 * DAY_S
    mpesa.receive(A, PRICE)
    mpesa.receive(B, PRICE, JOHN)
    mpesa.reverse("URR0000001", A, PRICE)
    mpesa.now_s = time.time
    mpesa.receive(C, PRICE)
    shop.confirm(shop.claim("UKK0000001"), "UKK0000001")
    shop.paste(mpesa.statement)
    assert [shop.outcome(shop.claim(claimed_id)) for claimed_id in (A, B, C)] == ["reversed", "matched", "matched"]
    assert not shop.alarms()


def test_reversal_after_confirmation_is_reported_until_admin_decides(shop):
    kept, refunded = shop.claim(A), shop.claim(B)
    shop.forward(shop.mpesa.receive(A, PRICE))
    shop.confirm(refunded, B)
    shop.mpesa.reverse("URR0000001", A, PRICE)
    shop.forward(shop.mpesa.reverse("URR0000002", B, PRICE, JOHN))
    shop.paste(shop.mpesa.statement)
    assert (shop.alarms(), shop.warnings()) == ({A: "reversed", B: "reversed"}, ["money_missing"])
    shop.database.run(alarms.dismiss, kept, visitor(), "boss")
    shop.database.run(payment_admin.refund, refunded, "reversed", visitor(), "boss")
    shop.paste(shop.mpesa.statement)
    assert not shop.warnings()


def test_next_statement_exposes_forgery_with_correct_balance(shop):
    shop.forward(shop.mpesa.receive(A, PRICE))
    forged = FakeMpesaAccount(shop.mpesa.balance).receive(B, PRICE)
    shop.forward(forged)
    assert [shop.outcome(shop.claim(claimed_id)) for claimed_id in (A, B)] == ["completed", "completed"]
    shop.paste(forged)
    shop.mpesa.now_s = lambda: time.time() + 120
    shop.mpesa.receive(C, PRICE)
    shop.paste(shop.mpesa.statement)
    assert shop.alarms() == {B: "missing"}
    assert not shop.database.read(transactions.list_unchecked)


def test_admin_is_warned_when_claims_arrive_but_forwarder_is_silent(shop):
    shop.claim(A)
    assert not shop.warnings()
    shop.database.age("payment", "claimed_at", DAY_US)
    assert shop.warnings() == ["forwarder_silent"]
    shop.forward(shop.mpesa.receive(B, PRICE))
    assert not shop.warnings()


def test_account_erasure_removes_payer_from_reversal(shop, alice):
    shop.forward(shop.mpesa.receive(A, PRICE))
    shop.claim(A, alice)
    shop.mpesa.reverse(B, A, PRICE)
    shop.paste(shop.mpesa.statement)
    shop.database.run(lambda: closed_accounts.erase(Account.get_by_id(alice.account_id)))
    assert "WANJIKU" not in str(shop.database.digest())


def test_erasure_removes_payer_and_expiry_keeps_only_used_ids(shop, alice):
    shop.paste(shop.mpesa.receive(A, PRICE))
    shop.confirm(shop.claim(AIRTEL_ID, alice), A, AIRTEL_ID)
    shop.database.run(lambda: closed_accounts.erase(Account.get_by_id(alice.account_id)))
    shop.paste(shop.mpesa.statement)
    assert "WANJIKU" not in str(shop.database.digest())
    shop.database.age("incoming_transaction", "created_at", 61 * DAY_US)
    shop.database.run(transactions.expire)
    assert not shop.database.rows("SELECT * FROM incoming_transaction")
    shop.paste(shop.mpesa.statement)
    assert A not in [row.transaction_id for row in shop.database.read(transactions.list_unused)]
    assert "WANJIKU" not in str(shop.database.digest())


def test_restore_keeps_used_ids_reversals_and_forwarder_key_revocation(shop, request, tmp_path):
    shop.forward(shop.mpesa.receive(A, PRICE))
    shop.forward(shop.mpesa.receive(B, PRICE))
    earlier = back_up(shop.database)
    shop.confirm(shop.claim(AIRTEL_ID), A, AIRTEL_ID)
    shop.forward(shop.mpesa.reverse(C, B, PRICE))
    shop.database.run(forwarder.disconnect, visitor(), "boss")
    later = back_up(shop.database)

    with another_database(
        request, "postgres" if shop.database.is_postgres else "sqlite", tmp_path / "restored"
    ) as restored:
        restore(restored, earlier)
        for data in (later, earlier):
            restored.run(revocation_replay.replay, read_records(io.BytesIO(data)))
            restored.run(money_replay.replay, read_records(io.BytesIO(data)))
        restored.run(restore_mode.allow_writes, "boss", grace_us=0, sells=False, force=True)
        shop.database = restored
        for used_id in (A, AIRTEL_ID):
            with pytest.raises(TransactionUsed):
                shop.claim(used_id)
        assert shop.outcome(shop.claim(B)) == "reversed"
        with pytest.raises(ForwarderKeyWrong):
            shop.forward("Hello")
