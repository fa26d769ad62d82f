"""Test matching money to an order by the number that its customer gave."""

from __future__ import annotations

import time
from dataclasses import replace

import pytest

from cloudgrpc.core.payments.transfers import CLAIMS_PER_DAY
from cloudgrpc.errors import TooManyPayments
from cloudgrpc.gateway.meta.accounts import closed_accounts
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.payments import claims, payment_lists, payments
from cloudgrpc.gateway.meta.payments.incoming import transactions
from cloudgrpc.gateway.meta.payments.matching import alarms, auto_confirm
from support.clients.seller_phone import JANE
from support.metadata.meta_database import visitor
from support.metadata.purchases import MONTH, order_transfer
from support.metadata.seller import PRICE, SellerHarness

pytestmark = [pytest.mark.quick, pytest.mark.lengthy]

A, B = "ULTAB7Q2XA", "ULTAB7Q2XB"
NUMBER = "254712345111"
OTHER_NETWORK_ID = "X4HEY21MH7L"
JOHN = "JOHN OTIENO 0733000222"


@pytest.fixture
def shop(database):
    seller = SellerHarness(database)
    seller.configure(is_storage_only=True, max_overpayment=60)
    (opening_id,) = seller.unused()
    database.run(claims.exclude, opening_id, visitor(), "boss")
    return seller


def test_number_confirms_order_and_its_renewal_without_id(shop, alice):
    for transaction_id, payer in ((A, JANE), (B, "JANE WANJIKU 0712***111")):
        payment_id = shop.order(alice, NUMBER)
        shop.forward(shop.mpesa.receive(transaction_id, PRICE, payer))
        assert (shop.outcome(payment_id), shop.warnings()) == ("completed", [])
    assert shop.claim(OTHER_NETWORK_ID, alice, payment_id=payment_id) == payment_id


@pytest.mark.parametrize(
    "doubt",
    ["shared wallet", "paid first", "sent first", "overpaid", "masked", "other phone", "two orders", "used", "balance"],
)
def test_doubtful_match_is_only_suggested(shop, bob, doubt):
    shop.configure(is_storage_only=doubt != "shared wallet", max_overpayment=60)
    shop.mpesa.balance += doubt == "balance"
    payer = {"masked": "JANE 2547****5111", "other phone": JOHN}.get(doubt, JANE)
    if doubt == "paid first":
        shop.forward(shop.mpesa.receive(A, PRICE))
    other_id = shop.order(bob, NUMBER) if doubt in {"two orders", "used"} else ""
    if doubt == "used":
        shop.database.run(payments.cancel, bob, other_id, visitor())
    sent_at = time.time_ns() // 1000 - 5_000_000 if doubt == "sent first" else 0
    payment_id = shop.order(payer=NUMBER)
    if doubt != "paid first":
        shop.forward(shop.mpesa.receive(A, PRICE + (doubt == "overpaid"), payer), sent_at=sent_at)
    shop.database.run(auto_confirm.confirm_matches, [A])
    assert shop.outcome(payment_id) == "pending"
    assert (shop.suggestions()[payment_id], shop.warnings()) == ([A], ["orders_unclaimed"])
    shop.database.run(claims.exclude, A, visitor(), "boss")
    assert not shop.warnings()


def test_two_payments_for_one_order_are_only_suggested(shop):
    payment_id = shop.order(payer=NUMBER)
    for text in reversed([shop.mpesa.receive(A, PRICE), shop.mpesa.receive(B, PRICE)]):
        shop.forward(text)
    assert sorted(shop.suggestions()[payment_id]) == [A, B]


def test_claim_by_id_beats_number_and_reserves_it(shop):
    impostor, payer = shop.order(payer=NUMBER), shop.claim(A)
    for transaction_id in (A, B):
        shop.forward(shop.mpesa.receive(transaction_id, PRICE))
    assert (shop.outcome(impostor), shop.outcome(payer)) == ("pending", "completed")


def test_number_given_after_order_confirms_nothing(shop, alice):
    payment_id = shop.claim("", alice, NUMBER, shop.order(alice, "254712999911"))
    shop.forward(shop.mpesa.receive(A, PRICE))
    assert shop.outcome(payment_id) == "not_found"


def test_number_confirms_claim_with_unknown_id_without_using_up_that_id(shop, alice):
    payment_id = shop.claim(B, alice, payment_id=shop.order(alice, NUMBER))
    shop.forward(shop.mpesa.receive(A, PRICE))
    shop.forward(shop.mpesa.receive(B, PRICE, JOHN))
    assert (shop.outcome(payment_id), shop.outcome(shop.claim(B))) == ("completed", "completed")


def test_match_by_number_waits_for_cap(shop):
    shop.configure(is_storage_only=True, max_day=499)
    payment_id = shop.order(payer=NUMBER)
    shop.forward(shop.mpesa.receive(A, PRICE))
    assert shop.outcome(payment_id) == "pending"
    shop.configure(is_storage_only=True)
    shop.database.run(auto_confirm.confirm_within_caps)
    assert shop.outcome(payment_id) == "completed"


def test_later_claim_by_someone_else_raises_one_alarm(shop, alice, bob):
    payment_id = shop.order(alice, NUMBER)
    shop.forward(shop.mpesa.receive(A, PRICE))
    shop.forward(shop.mpesa.receive(B, PRICE, JOHN))
    shop.claim(B)
    shop.database.run(alarms.dispute, alice, shop.order(alice), [A, B])
    assert not shop.alarms()
    shop.database.run(alarms.dispute, bob, shop.order(bob), [A])
    assert (shop.alarms(), shop.warnings()) == ({A: "disputed"}, ["payments_disputed"])
    shop.database.run(alarms.dismiss, payment_id, visitor(), "boss")
    shop.database.run(alarms.dispute, bob, shop.order(bob), [A])
    assert (shop.alarms(), len(shop.database.read(transactions.list_unchecked))) == ({}, 2)


def test_erasure_removes_number_so_that_new_account_can_use_it(shop, alice):
    erased_id = shop.order(alice, NUMBER)
    shop.forward(shop.mpesa.receive(A, PRICE))
    shop.database.run(lambda: closed_accounts.erase(Account.get_by_id(alice.account_id)))
    erased = shop.database.read(payments.get_payment, erased_id)
    assert (erased.payer, erased.phone) == ("", "")
    payment_id = shop.order(payer=NUMBER)
    shop.forward(shop.mpesa.receive(B, PRICE))
    assert shop.outcome(payment_id) == "completed"


def test_number_does_not_choose_between_orders_of_one_customer(shop, alice):
    other_tier = replace(MONTH, tier_id="other", currency=shop.currency)
    payment_ids = [shop.order(alice, NUMBER), order_transfer(shop.database, alice, other_tier, NUMBER)]
    shop.forward(shop.mpesa.receive(A, PRICE))
    assert list(map(shop.outcome, payment_ids)) == ["pending", "pending"]


def test_number_does_not_confirm_delayed_sms_of_earlier_payment(shop):
    payment_id = shop.order(payer=NUMBER)
    shop.mpesa.now_s = lambda: time.time() - 3600
    shop.forward(shop.mpesa.receive(A, PRICE))
    assert shop.outcome(payment_id) == "pending"


@pytest.mark.parametrize("doubt", ["rejected", "other transaction"])
def test_number_does_not_confirm_claim_that_needs_review(shop, alice, doubt):
    payment_id = shop.claim(B, alice, payment_id=shop.order(alice, NUMBER))
    if doubt == "rejected":
        shop.database.run(claims.reject, payment_id, "", 0, visitor(), "boss")
        shop.claim(B, alice, payment_id=payment_id)
    else:
        shop.forward(shop.mpesa.receive(B, 70, JOHN))
    shop.forward(shop.mpesa.receive(A, PRICE))
    assert payment_id in shop.open_claims()


def test_claim_with_id_from_payers_network_blocks_match_by_number(shop):
    impostor = shop.order(payer=NUMBER)
    shop.claim(B)
    when = time.strftime("%d/%m/%y %I:%M %p", time.gmtime())
    balance = shop.mpesa.balance + PRICE
    shop.forward(f"TID:{A}. Received Ksh {PRICE} from JANE {NUMBER} on {when}. Bal:Ksh {balance} Sender TID:{B}.")
    assert shop.outcome(impostor) == "pending"


def test_money_without_order_is_only_reported_on_storage_only_number(shop):
    shop.forward(shop.mpesa.receive(A, PRICE))
    assert shop.warnings() == ["money_without_order"]
    shop.configure(is_storage_only=False)
    assert not shop.warnings()


def test_money_sent_back_is_not_offered_for_a_new_order(shop):
    shop.forward(shop.mpesa.receive(A, PRICE, JOHN))
    shop.forward(shop.mpesa.send(B, PRICE, 0, JOHN))
    assert not shop.warnings()


def test_order_counts_as_real_payment_once_claimed(shop, alice):
    payment_id = shop.order(alice, NUMBER)
    assert not shop.database.read(payment_lists.has_real_payments)
    shop.claim(A, alice, payment_id=payment_id)
    assert shop.database.read(payment_lists.has_real_payments)


def test_second_payment_is_only_reported_for_different_unused_transaction(shop, alice):
    payment_id = shop.order(alice, NUMBER)
    reversed_id, excluded_id = "ULTAB7Q2XC", "ULTAB7Q2XD"
    for transaction_id in (A, B, reversed_id, excluded_id):
        shop.forward(shop.mpesa.receive(transaction_id, PRICE))
    shop.forward(shop.mpesa.reverse("ULTAB7Q2XE", reversed_id, PRICE))
    shop.database.run(claims.exclude, excluded_id, visitor(), "boss")
    for claimed_id in (A, OTHER_NETWORK_ID, reversed_id, excluded_id, ""):
        assert not shop.database.run(claims.find_second_payment, alice, payment_id, [claimed_id])
    assert shop.database.run(claims.find_second_payment, alice, payment_id, [B]) == B
    assert (shop.outcome(shop.claim(B, alice)), shop.warnings()) == ("completed", [])


def test_paid_order_cannot_be_used_to_guess_unused_ids(shop, alice):
    payment_id = shop.order(alice, NUMBER)
    shop.forward(shop.mpesa.receive(A, PRICE))
    for _ in range(CLAIMS_PER_DAY):
        shop.database.run(claims.find_second_payment, alice, payment_id, [B])
    with pytest.raises(TooManyPayments):
        shop.database.run(claims.find_second_payment, alice, payment_id, [B])


@pytest.mark.parametrize("state", ["completed", "failed"])
def test_late_sms_names_payment_decided_by_hand_until_linked(shop, alice, state):
    payment_id = shop.claim(OTHER_NETWORK_ID, alice)
    if state == "completed":
        shop.confirm(payment_id, OTHER_NETWORK_ID)
    else:
        shop.database.run(claims.reject, payment_id, "", PRICE, visitor(), "boss")
    shop.order()
    shop.forward(shop.mpesa.receive(A, PRICE))
    shop.forward(shop.mpesa.receive(B, PRICE, JOHN))
    (warning,) = shop.database.read(alarms.get_warnings)
    assert f"already have been counted (payment ID: {payment_id[:12]})" in warning.message
    assert not shop.database.run(claims.find_second_payment, alice, payment_id, [A])
    shop.confirm(payment_id, A, claimed_id=OTHER_NETWORK_ID)
    assert (shop.outcome(payment_id), list(shop.unused()), shop.warnings()) == (state, [B], ["orders_unclaimed"])


def test_late_sms_does_not_confirm_next_order_of_same_payer(shop, alice):
    shop.confirm(shop.claim(OTHER_NETWORK_ID, alice, NUMBER), OTHER_NETWORK_ID)
    payment_id = shop.order(alice, NUMBER)
    shop.forward(shop.mpesa.receive(A, PRICE))
    assert (shop.outcome(payment_id), shop.warnings()) == ("pending", ["money_maybe_counted"])
