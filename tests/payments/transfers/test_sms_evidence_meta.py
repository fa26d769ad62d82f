"""Test what forwarded SMS prove: returned money, unknown and learned layouts, unnamed fees and balance gaps."""

from __future__ import annotations

import io
import json
import time

import pytest

from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.payments.incoming.balances import MAX_GUESSES, PLACEHOLDER_PREFIX
from cloudgrpc.core.payments.incoming.forwarder import hash_key
from cloudgrpc.errors import TransactionUnknown, TransactionUsed
from cloudgrpc.gateway.meta.backups import money_replay, restore_mode, revocation_replay
from cloudgrpc.gateway.meta.payments import claims, payments
from cloudgrpc.gateway.meta.payments.incoming import learning, transactions
from cloudgrpc.gateway.meta.payments.matching import auto_confirm
from cloudgrpc.gateway.meta.payments.models import IncomingTransaction, Payment, Wallet
from support.clients.seller_phone import JANE, UNKNOWN_DEBITS, UNKNOWN_RECEIPTS, FakeMpesaAccount
from support.metadata.backups import another_database, back_up, read_records, restore
from support.metadata.meta_database import visitor
from support.metadata.seller import PRICE, SellerHarness

pytestmark = [pytest.mark.quick, pytest.mark.lengthy]

A, B, C, D = "ULTAB7Q2XA", "ULTAB7Q2XB", "ULTAB7Q2XC", "ULTAB7Q2XD"
JOHN = "JOHN OTIENO 0733000222"
WITH_NOTE, FOREIGN = UNKNOWN_RECEIPTS[1:]

# Public SMS layouts with invented details. Each starts from a balance of 20,000.
PAYMENT_BY_NAME = (
    "You have received UGX 1500 from OKELLO PAUL at 2026-12-28 09:12:00.  Fee: 0. Message: Till:600900. New balance "
    "is: UGX 21500. Transaction ID: 19100000001."
)
REVERSAL_BY_NAME = (
    "The transaction from {payer} with 1500 UGX has been reversed at 2026-12-28 09:40:00. Your new balance is 20000 "
    "UGX. Financial Transaction Id: 19100000002."
)
PUBLIC_RECEIPTS = {
    ("XAF", "19100000003", "ESSOMBA PAUL"): (
        "1Go Njoh! si tu te connectes sur l'appli New MoMoApp. Lien: link.mtn.cm/NewMoMoAppRef. Vous avez recu 1500 "
        "XAF de ESSOMBA PAUL (237650000412 ) sur votre compte Mobile Money 2026-12-28 09:12:00. Message de "
        "l'expediteur: . Votre nouveau solde est de 21500 FCFA. Frais: 0 XAF. Transaction ID: 19100000003."
    ),
    ("XAF", "MP261228.0912.B40517", "ESSOMBA"): (
        "Payment de 690000900 SHOP par 655000412 ESSOMBA reussi. Informations detaillees: ID transaction: "
        "MP261228.0912.B40517, montant transaction: 1500 FCFA"
    ),
    ("XOF", "19100000004", "DOSSOU PAUL"): (
        "Transfert 1500F de DOSSOU PAUL (2290150000412) 2026-12-28 09:12:00 Ref:drive Solde:21500F ID:19100000004"
    ),
    ("MZN", "DET0KAIXYZ5", "PAULO"): (
        "Confirmado DET0KAIXYZ5. Recebeste 1,500.00MT de 258840000412 - PAULO aos 28/12/26 as 9:12 AM o novo saldo "
        "M-Pesa e de 21,500.00MT."
    ),
}
PUBLIC_DEBITS = {
    ("XAF", 18446): (
        "Vous avez effectue avec succes le retrait de 1500 FCFA de votre compte mobile money chez AGENT le 2026-12-28 "
        "09:12:00. Votre nouveau solde est de:18446 FCFA. Transaction Id: 19100000007."
    ),
    ("XAF", 18500): (
        "Paiement de WelcomePack en succes par 690000900 SHOP. ID de transaction: MP261228.0912.B37256, Montant: 1500, "
        "Nouveau solde: 18500.0."
    ),
    ("KES", 18500): (
        "ULTAB7Q2XN Confirmed.Ksh1,500.00 transferred to M-Shwari account on 28/12/26 at 9:12 AM. M-PESA balance is "
        "Ksh18,500.00 .New M-Shwari saving account balance is Ksh54,859.48."
    ),
}


@pytest.fixture
def shop(database):
    return SellerHarness(database)


def receive_known(shop, transaction_id, amount, balance):
    received = f"You have received {amount} {shop.currency} from PAYER (237670000111)."
    shop.forward(f"{received} Your new MoMoPay balance: {balance}. Transaction ID: {transaction_id}.")


def open_shop_with_20000(database, currency):
    shop = SellerHarness(database, currency)
    receive_known(shop, "17000000001", 7, 20_000)
    shop.paste("Transaction ID,Paid In\n17000000001,7")
    return shop


def teach(shop, layout, prefix="UTE"):
    for number in range(3):
        transaction_id = f"{prefix}ACH000{number}"
        shop.forward(shop.mpesa.receive_in(layout, transaction_id, PRICE, f"PAYER 071100000{number}"))
        payment_id = shop.claim(transaction_id)
        assert shop.outcome(payment_id) == "unverified"
        shop.confirm(payment_id, transaction_id)


def outcomes(shop, *transaction_ids):
    return [shop.outcome(shop.claim(transaction_id)) for transaction_id in transaction_ids]


@pytest.mark.parametrize("payer", ["OKELLO PAUL (256770000412)", "256770000412", "SOMEONE ELSE"])
@pytest.mark.parametrize("is_reordered", [False, True])
def test_reversal_without_matching_id_or_number_holds_payment(database, payer, is_reordered):
    shop = open_shop_with_20000(database, "UGX")
    for text in sorted([PAYMENT_BY_NAME, REVERSAL_BY_NAME.format(payer=payer)], reverse=not is_reordered):
        shop.forward(text.replace("2026-12-28", time.strftime("%Y-%m-%d", time.gmtime(time.time() - 86_400))))
    assert outcomes(shop, "19100000001") == ["reversed"]


def test_unmatched_reversal_warns_about_confirmed_payment_and_spares_later_ones(shop):
    shop.forward(shop.mpesa.receive(A, PRICE))
    assert outcomes(shop, A) == ["completed"]
    shop.forward(shop.mpesa.reverse(C, "X4HEY21MH7L", PRICE))
    shop.mpesa.now_s = lambda: time.time() + 120
    shop.forward(shop.mpesa.receive(B, PRICE, JOHN))
    assert (shop.warnings(), outcomes(shop, B)) == (["reversal_unmatched"], ["completed"])


def test_reversal_that_fits_as_credit_because_a_payment_is_late_still_holds_payment(shop):
    late, reversed_payment = shop.mpesa.receive(A, PRICE, JOHN), shop.mpesa.receive(B, PRICE)
    reversal = f"{C} Confirmed. A payment of Ksh500 was reversed. M-PESA balance is Ksh{shop.mpesa.balance - PRICE}"
    for text in (reversed_payment, reversal, late):
        shop.forward(text)
    assert outcomes(shop, B) == ["reversed"]


def test_unmatched_reversal_stored_by_previous_release_holds_payment(shop):
    shop.forward(shop.mpesa.receive(A, PRICE))
    shop.paste(f"A payment of Ksh500 has been reversed. Transaction ID: {C}")
    shop.database.run(IncomingTransaction.update(hold="").execute)
    assert outcomes(shop, A) == ["reversed"]


@pytest.mark.parametrize("layout", ["", *UNKNOWN_DEBITS])
@pytest.mark.parametrize("is_reordered", [False, True])
def test_money_sent_back_to_payer_is_held(shop, layout, is_reordered):
    shop.forward(shop.mpesa.receive(B, PRICE, JOHN))
    payment = shop.mpesa.receive(A, PRICE)
    refund = shop.mpesa.send_in(layout, C, PRICE, 7, JANE) if layout else shop.mpesa.send(C, PRICE, 7, JANE)
    for text in [refund, payment] if is_reordered else [payment, refund]:
        shop.forward(text)
    shop.paste(f"Transaction ID,Paid In\n{A},500")
    # On its own, an early refund in an unknown layout could also be a payment that follows a lost refund to John.
    is_john_in_doubt = is_reordered and layout
    assert outcomes(shop, A, B) == ["returned", "returned" if is_john_in_doubt else "completed"]


def test_new_key_forgets_layouts_but_keeps_hold_on_returned_money(shop):
    teach(shop, FOREIGN)
    shop.forward(shop.mpesa.receive(A, PRICE))
    shop.forward(shop.mpesa.send(C, PRICE, 0, JANE))
    shop.configure(hash_key("another key"))
    assert (outcomes(shop, A), shop.layouts()) == (["returned"], ())


def test_money_sent_back_is_found_in_statement_but_later_payment_is_not_held(shop):
    shop.mpesa.now_s = lambda: time.time() - 300
    shop.mpesa.receive(A, PRICE)
    shop.mpesa.receive(B, PRICE, JOHN)
    shop.mpesa.send(C, PRICE, 0, JANE)
    shop.mpesa.now_s = time.time
    shop.mpesa.receive(D, PRICE)
    shop.paste(shop.mpesa.statement)
    assert outcomes(shop, A, B, D) == ["returned", "matched", "matched"]


def test_balance_drop_by_payment_amount_holds_it_when_sms_was_lost(shop):
    shop.forward(shop.mpesa.receive(A, PRICE))
    shop.mpesa.reverse(C, A, PRICE)
    shop.forward(shop.mpesa.receive(B, 300, JOHN))
    assert outcomes(shop, A) == ["returned"]


@pytest.mark.parametrize("next_sms", ["payment", "unknown payment", "debit", "debit with unnamed fee"])
@pytest.mark.parametrize("is_payment_late", [False, True])
def test_lost_return_with_fee_holds_payment_once_any_sms_shows_the_drop(shop, next_sms, is_payment_late):
    # With this balance, the margin for an unnamed fee is larger than the price.
    shop.forward(shop.mpesa.receive(D, 90_000, JOHN))
    paid_at = time.time_ns() // 1000
    payment = shop.mpesa.receive(A, PRICE)
    if not is_payment_late:
        shop.forward(payment, sent_at=paid_at)
    shop.mpesa.send(C, PRICE, 7, JANE)
    if next_sms == "payment":
        shop.forward(shop.mpesa.receive(B, 300, JOHN))
    elif next_sms == "unknown payment":
        shop.forward(shop.mpesa.receive_in(FOREIGN, B, 300, JOHN))
    elif next_sms == "debit":
        shop.forward(shop.mpesa.send(B, 100, 0))
    else:
        shop.forward(shop.mpesa.send_in(UNKNOWN_DEBITS[0], B, 20_000, 30))
    if is_payment_late:
        shop.forward(payment, sent_at=paid_at)
    assert outcomes(shop, A)[0] in {"returned", "unverified"}


def test_drop_in_balance_spares_larger_and_later_payments(shop):
    shop.forward(shop.mpesa.receive(A, PRICE))
    shop.mpesa.send(C, 400, 7)
    for transaction_id in (B, D):
        shop.forward(shop.mpesa.receive(transaction_id, 300, JOHN))
    assert [shop.unused()[name].hold for name in (A, B, D)] == ["", "balance", "balance"]


def test_reversal_in_unknown_language_raises_alarm_for_payment_it_names(shop):
    shop.forward(shop.mpesa.receive(A, PRICE))
    shop.claim(A)
    shop.forward(f"{C} Nigwitikirika. {A} niyacokio Ksh500.00. Matigari ni Ksh{shop.mpesa.balance - PRICE}.")
    assert shop.alarms() == {A: "reversed"}


def test_excluded_transaction_matches_no_claim_until_admin_confirms_it(shop):
    shop.forward(shop.mpesa.receive(A, PRICE))
    shop.database.run(claims.exclude, A.lower(), visitor(), "boss")
    shop.paste(shop.mpesa.statement)
    payment_id = shop.claim(A)
    shop.database.run(claims.reject, payment_id, "", 0, visitor(), "boss")
    assert (outcomes(shop, A), A in shop.unused()) == (["excluded"], False)
    shop.confirm(payment_id, A)
    with pytest.raises(TransactionUsed):
        shop.database.run(claims.exclude, A, visitor(), "boss")
    with pytest.raises(TransactionUnknown):
        shop.database.run(claims.exclude, "", visitor(), "boss")


@pytest.mark.parametrize(("currency", "transaction_id", "payer"), PUBLIC_RECEIPTS)
def test_payment_in_unknown_layout_is_listed_and_waits(database, currency, transaction_id, payer):
    shop = open_shop_with_20000(database, currency)
    shop.forward(PUBLIC_RECEIPTS[currency, transaction_id, payer])
    listed = shop.unused()[transaction_id]
    assert (listed.amount, listed.currency, listed.payer_name, listed.hold) == (1500, currency, payer, "unknown_layout")


@pytest.mark.parametrize(("currency", "balance"), PUBLIC_DEBITS)
def test_own_spending_in_unknown_layout_does_not_block_next_customer(database, currency, balance):
    shop = open_shop_with_20000(database, currency)
    for _ in range(2):
        shop.forward(PUBLIC_DEBITS[currency, balance])
    receive_known(shop, "17000000002", PRICE, balance + PRICE)
    assert outcomes(shop, "17000000002") == ["completed"]
    assert "19100000007" not in shop.unused()


def test_payment_in_unknown_language_is_listed_once_late_sms_explains_it(shop):
    first, second = shop.mpesa.receive(A, PRICE), shop.mpesa.receive_in(FOREIGN, B, 300, JOHN)
    shop.forward(second)
    assert B not in shop.unused()
    shop.forward(first)
    assert (outcomes(shop, A), shop.unused()[B].amount) == (["completed"], 300)


def test_return_that_fits_as_credit_because_two_payments_are_late_still_holds_them(shop):
    late = [shop.mpesa.receive(A, PRICE, JOHN), shop.mpesa.receive(B, PRICE)]
    sent_at = time.time_ns() // 1000 - 60_000_000
    shop.forward(shop.mpesa.send_in(UNKNOWN_DEBITS[1], C, PRICE, payee=JANE))
    for text in late:
        shop.forward(text, sent_at=sent_at)
    assert outcomes(shop, B) == ["returned"]


@pytest.mark.parametrize("layout", UNKNOWN_RECEIPTS)
def test_layout_is_learned_from_three_customers_and_can_be_removed(shop, layout):
    shop.forward(shop.mpesa.receive_in(layout, D, PRICE))
    waiting = shop.claim(D)
    teach(shop, layout)
    shop.forward(shop.mpesa.receive_in(layout, A, PRICE, JOHN, note="for my photos"))
    shop.forward(shop.mpesa.receive_in(layout, B, PRICE))
    assert [shop.outcome(waiting), *outcomes(shop, A)] == ["completed", "completed"]
    (learned,) = shop.layouts()
    assert "payer" not in learned.pattern

    shop.database.run(learning.remove_layout, learned.layout_id, visitor(), "boss")
    shop.forward(shop.mpesa.receive_in(layout, C, PRICE, JOHN))
    shop.confirm(shop.claim(C), C)
    assert (outcomes(shop, B), shop.layouts()) == (["unverified"], ())


def test_seller_with_only_unknown_layout_gets_trusted_balance_by_teaching_it(shop):
    shop.database.run(Wallet.delete().execute)
    shop.forward(shop.mpesa.receive_in(FOREIGN, B, 90))
    teach(shop, FOREIGN)
    shop.forward(shop.mpesa.receive_in(FOREIGN, A, PRICE))
    assert outcomes(shop, A) == ["completed"]


def test_return_in_same_layout_as_learned_payments_holds_payment(shop):
    teach(shop, FOREIGN)
    shop.forward(shop.mpesa.receive_in(FOREIGN, A, PRICE))
    shop.forward(shop.mpesa.send_in(FOREIGN, C, PRICE, payee=JANE))
    assert outcomes(shop, A, C) == ["returned", "unverified"]


def test_one_customer_cannot_teach_layout(shop, alice):
    for transaction_id in (A, B, C):
        shop.forward(shop.mpesa.receive_in(FOREIGN, transaction_id, PRICE))
        shop.confirm(shop.claim(transaction_id, alice), transaction_id)
    assert not shop.layouts()


@pytest.mark.parametrize("note", ["x ID:UZZ9999999", "x Bal:Ksh{balance}", "Ksh5,000 Bal:Ksh{more} ID:UZZ9999999"])
def test_payer_note_cannot_supply_fields_of_learned_layout(shop, note):
    teach(shop, WITH_NOTE)
    filled = note.format(balance=shop.mpesa.balance + 1, more=shop.mpesa.balance + 5000)
    shop.forward(shop.mpesa.receive_in(WITH_NOTE, A, 1, note=filled))
    (listed,) = (row for row in shop.unused().values() if row.source == "sms")
    assert (listed.amount, listed.hold) == (1, "unknown_layout")
    assert listed.transaction_id == A or listed.transaction_id.startswith(PLACEHOLDER_PREFIX)
    shop.forward(shop.mpesa.receive(B, PRICE))
    assert outcomes(shop, B) == ["completed"]


@pytest.mark.parametrize(
    "ending",
    [
        "Note: order {id} Bal:Ksh{balance}",
        "Note: x ID:{id} Bal:Ksh{balance}",
        "Note: Bal:Ksh1 ID:{id} Bal:Ksh{balance}",
        "Ref:{id} Bal:Ksh{balance}",
        "for {id} Bal:Ksh{balance}",
        "Bal:Ksh{balance} Ujumbe: 5. Transaction ID: {id}",
    ],
)
def test_payer_note_cannot_supply_id_in_layout_that_has_none(shop, ending):
    shop.forward(shop.mpesa.receive_in("Transfer Ksh{amount} by {payer} {when} " + ending, A, PRICE))
    (listed,) = (row for row in shop.unused().values() if row.source == "sms")
    assert (listed.amount, listed.transaction_id.startswith(PLACEHOLDER_PREFIX)) == (PRICE, True)
    assert outcomes(shop, A) == ["not_found"]


@pytest.mark.parametrize(("is_real_id", "outcome"), [(True, "completed"), (False, "not_found")])
def test_code_that_may_be_a_note_becomes_the_id_once_three_customers_claimed_theirs(shop, is_real_id, outcome):
    layout = "Transfer Ksh{amount} by {payer} {when} Ref:{id} Bal:Ksh{balance}"
    for number in range(3):
        code = f"UTEACH000{number}"
        shop.forward(shop.mpesa.receive_in(layout, code, PRICE, f"PAYER 071100000{number}"))
        (placeholder,) = (name for name in shop.unused() if name.startswith(PLACEHOLDER_PREFIX))
        claimed_id = code if is_real_id else f"UOTHER000{number}"
        shop.confirm(shop.claim(claimed_id), placeholder, claimed_id=claimed_id)
    shop.forward(shop.mpesa.receive_in(layout, A, PRICE))
    assert outcomes(shop, A) == [outcome]


def test_confirming_unknown_layout_does_not_trust_balance_in_payer_note(shop):
    shop.forward(f"{A} Confirmed. You have received Ksh500 from JANE. Note: balance 600")
    shop.confirm(shop.claim(A), A)
    shop.forward(FakeMpesaAccount(balance=600).receive(B, PRICE))
    assert outcomes(shop, B) == ["unverified"]


def test_money_confirmed_under_placeholder_id_is_not_matched_again_from_statement(shop):
    shop.mpesa.now_s = lambda: time.time() - 300
    shop.forward(shop.mpesa.receive_in(WITH_NOTE, A, PRICE, note="order 12345678"))
    (placeholder,) = (name for name in shop.unused() if name.startswith(PLACEHOLDER_PREFIX))
    shop.confirm(shop.claim(""), placeholder, claimed_id="")
    shop.paste(shop.mpesa.statement)
    payment_id = shop.claim(A, payer="0712345111")
    assert shop.outcome(payment_id) == "maybe_counted"


@pytest.mark.parametrize(
    ("amount", "fee", "outcome"), [(500, 50, "completed"), (500, 51, "unverified"), (5000, 74, "unverified")]
)
def test_unnamed_fee_is_capped_by_amount_and_balance(shop, amount, fee, outcome):
    shop.forward(shop.mpesa.send_in(UNKNOWN_DEBITS[1], C, amount, fee))
    shop.forward(shop.mpesa.receive(A, PRICE))
    assert outcomes(shop, A) == [outcome]


def test_repeated_guesses_cannot_use_fee_tolerance_even_between_real_payments(shop):
    # Each guess covers 70 shillings, and together they cover the real balance.
    for number, guess in enumerate(range(shop.mpesa.balance - 400, shop.mpesa.balance + 200, 60)):
        forger = FakeMpesaAccount(guess)
        shop.forward(forger.send_in(UNKNOWN_DEBITS[0], f"UZZ00000{number:02}", 1000))
        shop.forward(forger.receive(f"UYY00000{number:02}", PRICE))
        shop.forward(shop.mpesa.receive(f"UXX00000{number:02}", 1))
    assert {row.hold for name, row in shop.unused().items() if name.startswith("UYY")} <= {"balance", "returned"}
    shop.forward(shop.mpesa.receive(A, PRICE))
    assert outcomes(shop, A) == ["completed"]


def test_fee_tolerance_returns_when_admin_restarts_chain(shop):
    shop.forward(shop.mpesa.send_in(UNKNOWN_DEBITS[0], "UZZ0000001", 100, fee=99))
    shop.forward(shop.mpesa.receive(A, PRICE))
    shop.confirm(shop.claim(A), A)
    shop.forward(shop.mpesa.send_in(UNKNOWN_DEBITS[0], C, 1000, fee=13))
    shop.forward(shop.mpesa.receive(B, PRICE))
    assert outcomes(shop, B) == ["completed"]


def test_exact_guess_is_not_accepted_after_many_wrong_ones(shop):
    for number in range(MAX_GUESSES):
        shop.forward(FakeMpesaAccount(number + 1000).send(f"UZZ00000{number:02}", 100, fee=0))
    shop.forward(FakeMpesaAccount(shop.mpesa.balance).receive(A, PRICE))
    assert outcomes(shop, A) == ["unverified"]


def test_advertisements_and_codes_change_nothing(shop):
    shop.forward(shop.mpesa.receive(A, PRICE))
    tables = ("wallet", "incoming_transaction", "incoming_reversal")
    before = [shop.database.rows(f"SELECT * FROM {table}") for table in tables]
    for text in ("Send Ksh500 and win Ksh10,000! Dial *334#", "Your code is 918273", "Your balance is Ksh7,819.00"):
        shop.forward(text)
    assert [shop.database.rows(f"SELECT * FROM {table}") for table in tables] == before


def test_wallet_from_previous_release_is_followed(shop):
    step = {"before": ["1"], "after": str(shop.mpesa.balance), "sent_at": 1, "transaction_key": "OLD"}
    shop.database.run(Wallet.update(running_balance=json.dumps({"trusted": step, "waiting": []})).execute)
    shop.forward(shop.mpesa.receive(A, PRICE))
    assert outcomes(shop, A) == ["completed"]


def test_waiting_payments_show_gap_in_balance(shop):
    shop.mpesa.send(C, 1000, fee=13)
    for transaction_id in (A, B):
        shop.forward(shop.mpesa.receive(transaction_id, PRICE))
        shop.claim(transaction_id)
    assert [claim.balance_gap for claim in shop.open_claims().values()] == [-1013, -1013]


@pytest.mark.parametrize(
    ("limit", "amount", "outcome"),
    [(0, 554, "other_amount"), (54, 554, "completed"), (54, 555, "other_amount"), (54, 499, "other_amount")],
)
def test_small_overpayment_is_confirmed_and_recorded_if_admin_allows_it(shop, limit, amount, outcome):
    shop.configure(max_overpayment=limit)
    shop.forward(shop.mpesa.receive(A, amount))
    payment_id = shop.claim(A)
    payment = shop.database.read(payments.get_payment, payment_id)
    assert shop.outcome(payment_id) == outcome
    assert (payment.amount_xaf, payment.received_amount) == (PRICE, amount if outcome == "completed" else None)


def test_claims_over_daily_cap_are_confirmed_next_day_oldest_first(shop):
    shop.configure(max_day=999)
    for transaction_id in (A, B, C):
        shop.forward(shop.mpesa.receive(transaction_id, PRICE))
    payment_ids = [shop.claim(transaction_id) for transaction_id in (A, B, C)]
    assert not shop.database.read(auto_confirm.list_within_caps_again)
    shop.database.age("incoming_transaction", "auto_confirmed_at", DAY_US)
    shop.database.run(auto_confirm.confirm_within_caps)
    assert list(map(shop.outcome, payment_ids)) == ["completed", "completed", "matched"]


def test_admin_is_warned_when_one_of_two_sims_is_silent(shop):
    def claim_to_second_number(transaction_id):
        payment_id = shop.claim(transaction_id)
        shop.database.run(Payment.update(place_number="0722000900").where(Payment.payment_id == payment_id).execute)
        return payment_id

    second = FakeMpesaAccount(balance=91)
    shop.forward(second.receive(A, PRICE), sim="sim2")
    shop.confirm(claim_to_second_number(A), A)
    claim_to_second_number(B)
    shop.forward(shop.mpesa.receive(C, PRICE))
    shop.claim(C)
    shop.database.age("payment", "claimed_at", DAY_US)
    assert shop.warnings() == ["forwarder_silent"]
    shop.forward(second.receive(D, PRICE), sim="sim2")
    assert not shop.warnings()


def test_payment_without_statement_leaves_list_after_35_days(shop):
    shop.forward(shop.mpesa.receive(A, PRICE))
    shop.claim(A)
    assert shop.database.read(transactions.list_recent_unchecked)
    shop.database.age("incoming_transaction", "created_at", 36 * DAY_US)
    assert not shop.database.read(transactions.list_recent_unchecked)


def test_restore_keeps_holds_and_does_not_bring_back_removed_layout(shop, request, tmp_path):
    teach(shop, FOREIGN)
    shop.forward(shop.mpesa.receive(A, PRICE))
    shop.forward(shop.mpesa.receive(B, PRICE, JOHN))
    earlier = back_up(shop.database)
    shop.forward(shop.mpesa.send(C, PRICE, 0, JANE))
    shop.database.run(claims.exclude, B, visitor(), "boss")
    shop.database.run(learning.remove_layout, shop.layouts()[0].layout_id, visitor(), "boss")
    later = back_up(shop.database)

    engine = "postgres" if shop.database.is_postgres else "sqlite"
    with another_database(request, engine, tmp_path / "restored") as restored:
        restore(restored, earlier)
        restored.run(revocation_replay.replay, read_records(io.BytesIO(later)))
        restored.run(money_replay.replay, read_records(io.BytesIO(later)))
        restored.run(restore_mode.allow_writes, "boss", grace_us=0, sells=False, force=True)
        shop.database = restored
        assert (outcomes(shop, A, B), shop.layouts()) == (["returned", "excluded"], ())
