"""Test that the balance, and not the wording, gives a forwarded SMS its direction and amount."""

from __future__ import annotations

import time

import pytest

from cloudgrpc.core.payments.incoming.forwarder import hash_key
from cloudgrpc.core.payments.statements.sms_readings import scan
from cloudgrpc.gateway.meta.payments import claims
from cloudgrpc.gateway.meta.payments.incoming import wallets
from cloudgrpc.gateway.meta.payments.matching import auto_confirm
from support.clients.seller_phone import JANE, UNKNOWN_DEBITS, UNKNOWN_RECEIPTS, FakeMpesaAccount
from support.metadata.meta_database import visitor
from support.metadata.seller import PRICE, SellerHarness

pytestmark = [pytest.mark.quick, pytest.mark.lengthy]

A, B, C, D = "19100000001", "19100000002", "19100000003", "19100000004"
JOHN = "JOHN OTIENO 0733000222"
NOTE_AFTER = "Transfert {amount}F de DOSSOU PAUL (2290150000412) Ref:{note} Solde:{balance}F ID:{id}"
NOTE_BEFORE = "Transfert de DOSSOU PAUL (2290150000412) Ref:{note} - {amount}F Frais:0F Solde:{balance}F ID:{id}"
BUILT_IN = "You have received {amount} XAF from {payer}. Your new MoMoPay balance: {balance}. Transaction ID: {id}."
REVERSALS = (
    (
        "Send a MoMo of at least 5000F and try to win! The transaction from ESSOMBA PAUL (237655000412) with 500 XAF "
        "has been reversed at %Y-%m-%d %H:%M:%S. Your new balance is {balance} XAF. Financial Transaction Id: "
        "19100000002."
    ),
    (
        "Annulation du transfert de 655000412 ESSOMBA reussie. ID de transaction: MP%y%m%d.%H%M.B40518, Montant: 500, "
        "Nouveau solde: {balance}.0."
    ),
)


@pytest.fixture
def shop(database):
    return SellerHarness(database)


def open_franc_shop(database, layout):
    shop = SellerHarness(database, "XAF")
    shop.forward(shop.mpesa.receive_in(BUILT_IN, "17000000009", 7))
    for number in range(3):
        shop.forward(shop.mpesa.receive_in(layout, f"1700000000{number}", 70, note=""))
    shop.paste(shop.mpesa.statement)
    return shop


def outcomes(shop, *transaction_ids):
    return [shop.outcome(shop.claim(transaction_id)) for transaction_id in transaction_ids]


@pytest.mark.parametrize(("amount", "is_reordered"), [(518, False), (1000, False), (200, True)])
def test_debit_of_any_amount_holds_all_unused_money_of_its_payee(shop, amount, is_reordered):
    shop.forward(shop.mpesa.receive(D, PRICE, JOHN))
    texts = [shop.mpesa.receive(A, PRICE), shop.mpesa.receive(B, PRICE), shop.mpesa.send(C, amount, 7, JANE)]
    start_at = time.time_ns() // 1000 - 10
    for position, text in sorted(enumerate(texts), reverse=is_reordered):
        shop.forward(text, sent_at=start_at + position)
    assert outcomes(shop, A, B, D) == ["returned", "returned", "completed"]


def test_unequal_refund_in_statement_holds_payment(shop):
    shop.mpesa.receive(A, PRICE)
    shop.mpesa.receive(B, PRICE, JOHN)
    shop.mpesa.send(C, 300, 0, JANE)
    shop.paste(shop.mpesa.statement)
    assert outcomes(shop, A, B) == ["returned", "matched"]


@pytest.mark.parametrize("reversal", REVERSALS, ids=["advertisement", "no currency"])
@pytest.mark.parametrize("way", ["forwarded", "after lost SMS", "pasted"])
def test_reversal_raises_alarm_for_confirmed_payment(database, reversal, way):
    shop = open_franc_shop(database, BUILT_IN)
    shop.forward(shop.mpesa.receive_in(BUILT_IN, A, PRICE, "ESSOMBA PAUL (237655000412)"))
    assert outcomes(shop, A) == ["completed"]
    balance = shop.mpesa.balance - PRICE + (77 if way == "after lost SMS" else 0)
    deliver = shop.paste if way == "pasted" else shop.forward
    deliver(time.strftime(reversal, time.gmtime()).format(balance=balance))
    assert shop.alarms() == {A: "reversed"}


def test_reversal_that_overtakes_two_payments_is_not_taken_for_payment(shop):
    shop.forward(shop.mpesa.receive(A, PRICE))
    shop.claim(A)
    shop.mpesa.balance += 2 * PRICE
    shop.forward(shop.mpesa.reverse(C, A, PRICE))
    assert (shop.alarms(), C in shop.unused()) == ({A: "reversed"}, False)


@pytest.mark.parametrize("is_after_lost_sms", [False, True])
def test_payer_note_cannot_turn_payment_into_reversal(database, is_after_lost_sms):
    shop = open_franc_shop(database, NOTE_AFTER)
    shop.forward(shop.mpesa.receive_in(NOTE_AFTER, A, PRICE, note="remboursement"))
    assert outcomes(shop, A) == ["completed"]
    shop.mpesa.balance += 77 * is_after_lost_sms
    text = shop.mpesa.receive_in(NOTE_AFTER, B, PRICE, note=f"refund {A}")
    for _ in range(2):
        shop.forward(text)
    assert not shop.warnings()
    assert is_after_lost_sms or PRICE in [item.amount for item in shop.unused().values()]


@pytest.mark.parametrize(
    ("amount", "note"), [(5, "500F Frais 495"), (5, "500F Frais 490 frais"), (460, "500F Frais 40")]
)
def test_note_before_amount_cannot_raise_amount(database, amount, note):
    shop = open_franc_shop(database, NOTE_BEFORE)
    shop.forward(shop.mpesa.receive_in(NOTE_BEFORE, A, PRICE, note=""))
    assert outcomes(shop, A) == ["completed"]
    shop.forward(shop.mpesa.receive_in(NOTE_BEFORE, B, amount, note=note))
    assert outcomes(shop, B)[0] not in {"completed", "matched"}


@pytest.mark.parametrize("note", ["1", "mois 1", "code 1234", "677 123 456"])
def test_note_that_runs_into_amount_is_listed_with_real_amount(database, note):
    layout = NOTE_BEFORE.replace(" - ", " ")
    shop = open_franc_shop(database, layout)
    shop.forward(shop.mpesa.receive_in(layout, A, PRICE, note=note))
    shop.forward(shop.mpesa.receive_in(layout, B, PRICE, note=""))
    assert shop.unused()[A].amount == PRICE
    assert outcomes(shop, A, B) == ["unverified", "completed"]


def test_guess_limit_counts_balances_instead_of_messages(shop):
    for number in range(5):
        shop.forward(f"UZZ000000{number} Ksh110 Ksh120 Ksh130 fee Ksh3 Bal Ksh{9000 + 100 * number}")
    shop.forward(FakeMpesaAccount(shop.mpesa.balance).receive(A, PRICE))
    assert outcomes(shop, A) == ["unverified"]


def test_guesses_beyond_limit_are_not_tried_when_admin_confirms_payment(shop):
    for number in range(5):
        shop.forward(f"UZZ000000{number} Ksh110 Ksh120 Ksh130 fee Ksh3 Bal Ksh{9000 + 100 * number}")
    shop.forward(shop.mpesa.receive(A, PRICE))
    shop.forward(FakeMpesaAccount(shop.mpesa.balance).receive(B, PRICE))
    shop.confirm(shop.claim(A), A)
    shop.forward(shop.mpesa.receive(C, PRICE, JOHN))
    assert [outcome == "completed" for outcome in outcomes(shop, B, C)] == [False, True]


@pytest.mark.parametrize("transaction_id", ["19100000005", "MP270101.0940.B40518", "DET0KAIXYZ5", "T_4KZB2MXW7RD5HJN"])
@pytest.mark.parametrize(
    "ending",
    [
        " ID:{}Frais:0F",
        "ID:{}",
        " TxnId:{}",
        " Identifiant: {}.Merci",
        " ID de transaction financiere: {}",
        " TransID {}",
    ],
)
def test_id_is_found_whatever_its_label_and_spacing(transaction_id, ending):
    sms = scan(f"Transfert 1500F de DOSSOU PAUL (2290150000412) Solde:21500F{ending.format(transaction_id)}", "XOF")
    assert (sms.transaction_id, sms.readings[0].balance) == (transaction_id, 21500)
    assert sms.readings[0].layout


def test_rejection_outlasts_other_holds(shop):
    late = shop.mpesa.receive(B, 70, JOHN)
    shop.forward(shop.mpesa.receive_in(UNKNOWN_RECEIPTS[0], A, PRICE))
    shop.database.run(claims.reject, shop.claim(A), "", 0, visitor(), "boss")
    shop.forward(late)
    shop.configure(hash_key("another key"))
    assert shop.unused()[A].hold == "refused"
    assert shop.unused()[A].holds == {"refused", "unknown_layout", "balance"}


@pytest.mark.parametrize(("fee", "earlier_outcome"), [(150, "completed"), (600, "unverified")])
def test_emptied_wallet_needs_one_confirmation_of_balance(shop, fee, earlier_outcome):
    shop.forward(shop.mpesa.receive(A, PRICE))
    shop.forward(shop.mpesa.send_in(UNKNOWN_DEBITS[0], C, shop.mpesa.balance - fee, fee))
    shop.forward(shop.mpesa.receive(B, PRICE, JOHN))
    payment_ids = [shop.claim(A), shop.claim(B)]
    assert list(map(shop.outcome, payment_ids)) == [earlier_outcome, "unverified"]
    ((_, debit),) = shop.database.read(wallets.list_unconfirmed_debits)
    shop.database.run(auto_confirm.confirm_balance, "another SMS", visitor(), "boss")
    assert (debit.unnamed_fee, debit.after, shop.warnings()) == (fee, 0, ["balance_unconfirmed"])
    shop.database.run(auto_confirm.confirm_balance, debit.sms_id, visitor(), "boss")
    assert (list(map(shop.outcome, payment_ids)), shop.warnings()) == (["completed", "completed"], [])
