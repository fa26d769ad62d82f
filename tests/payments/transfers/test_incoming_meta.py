"""Test incoming transactions: claims match them in either order, forgeries are held, and no money counts twice."""

from __future__ import annotations

import io
import time
from dataclasses import replace
from functools import partial

import pytest

from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.payments.incoming.forwarder import Envelope, Rules, digest_of
from cloudgrpc.core.payments.statements import reading
from cloudgrpc.errors import ClaimChanged, ForwarderKeyWrong, TransactionUsed
from cloudgrpc.meta.accounts import closed_accounts
from cloudgrpc.meta.accounts.models import Account
from cloudgrpc.meta.database import money_replay, restore_mode, revocation_replay
from cloudgrpc.meta.payments import claim_lists, claims, payment_admin, payments
from cloudgrpc.meta.payments.claims import Confirmation
from cloudgrpc.meta.payments.incoming import forwarder, transactions
from cloudgrpc.meta.payments.matching import alarms, automatic, intake
from support.clients.seller_phone import SENDER, Mpesa
from support.metadata.backups import another, back_up, records_in, restore
from support.metadata.meta_database import visitor
from support.metadata.purchases import MONTH, order_transfer

pytestmark = pytest.mark.quick

A, B, C = "ULTAB7Q2XA", "ULTAB7Q2XB", "ULTAB7Q2XC"
D = "ULTAB7Q2XD"
AIRTEL_ID = "X4HEY21MH7L"
JOHN = "JOHN OTIENO 0733000222"
KEY = "the phone's key"
PRICE = 500
DAY_S = 86_400


class Shop:
    """A seller whose phone is connected and whose balance has been verified by a statement."""

    def __init__(self, database):
        self.database = database
        self.mpesa = Mpesa()
        self.configure(digest_of(KEY))
        self.forward(self.mpesa.receive("UAA0000001", 7, "HER SISTER 0700000333"))
        self.paste(self.mpesa.statement)

    def configure(self, key_digest="", **changes):
        rules = {"senders": (SENDER,), "confirms": True, "max_payment": 500, "max_day": 5000, "currency": "KES"}
        self.database.run(forwarder.configure, Rules(**rules | changes), key_digest, visitor(), "boss")

    def forward(self, text, sender=SENDER):
        self.database.run(intake.deliver, KEY, Envelope(sender), reading.read_message(text, "KES"))

    def paste(self, text):
        return self.database.run(intake.import_entries, reading.read_statement(text, "KES"), visitor(), "boss")

    def order(self, buyer):
        return order_transfer(self.database, buyer, replace(MONTH, currency="KES"))

    def claim(self, transaction_id, buyer=None, payer="", payment_id="", **more):
        buyer = buyer or self.database.enroll(100)
        claiming = partial(
            claims.claim, buyer, payment_id or self.order(buyer), transaction_id, payer, visitor(), **more
        )
        return self.database.run(automatic.claim, claiming).payment_id

    def confirm(self, payment_id, transaction_id, claimed_id=None):
        confirmation = Confirmation(payment_id, transaction_id, PRICE, claimed_id=claimed_id)
        self.database.run(automatic.confirm, confirmation, visitor(), "boss")

    def open_claims(self):
        return {one.payment.payment_id: one for one in self.database.read(claim_lists.with_proposals, "KES")}

    def outcome(self, payment_id):
        """Return the claim's verdict if it's still open, or else the payment's state."""
        claim = self.open_claims().get(payment_id)
        return claim.verdict if claim else self.database.read(payments.known, payment_id).state

    def alarms(self):
        return {one.transaction_id: one.alarm for one, _ in self.database.read(transactions.with_alarms)}

    def warnings(self):
        return [one.code for one in self.database.read(alarms.concerns)]


@pytest.fixture
def shop(database):
    return Shop(database)


def test_a_claim_and_its_sms_meet_in_either_order_and_buy_once(shop):
    early = shop.claim(A)
    messages = [shop.mpesa.receive(A, PRICE), shop.mpesa.send(C, 2000, fee=33), shop.mpesa.receive(B, PRICE)]
    for text in [*reversed(messages), *messages]:
        shop.forward(text)
    assert [shop.outcome(early), shop.outcome(shop.claim(B))] == ["completed", "completed"]
    assert shop.paste(shop.mpesa.statement) == 0
    with pytest.raises(TransactionUsed):
        shop.claim(A)


def test_pasted_money_matches_a_later_claim_but_does_not_confirm_it(shop):
    assert shop.paste(shop.mpesa.receive(A, PRICE)) == 1
    assert shop.outcome(shop.claim(A)) == "matched"


@pytest.mark.parametrize("change", [{"confirms": False}, {"max_payment": 499}, {"currency": "UGX"}])
def test_a_match_outside_the_operators_rules_waits(shop, change):
    shop.configure(**change)
    shop.forward(shop.mpesa.receive(A, PRICE))
    assert shop.outcome(shop.claim(A)) == "matched"


def test_the_daily_cap_holds_for_24_hours(shop):
    shop.configure(max_day=999)
    for transaction_id in (A, B, C):
        shop.forward(shop.mpesa.receive(transaction_id, PRICE))
    assert [shop.outcome(shop.claim(one)) for one in (A, B)] == ["completed", "matched"]
    shop.database.age("incoming_transaction", "auto_confirmed_at", DAY_US)
    assert shop.outcome(shop.claim(C)) == "completed"


def test_a_forged_sms_neither_buys_nor_prepares_another_nor_stops_real_ones(shop):
    forger = Mpesa(balance=100)
    for text in (forger.send("UZZ0000001", 100, fee=0), forger.receive(A, PRICE), forger.receive(B, PRICE)):
        shop.forward(text)
    shop.forward(shop.mpesa.receive(C, PRICE))
    assert [shop.outcome(shop.claim(one)) for one in (A, B, C)] == ["unverified", "unverified", "completed"]


def test_a_receipt_in_an_unknown_layout_waits_although_its_balance_fits(shop):
    shop.forward(shop.mpesa.receive(A, PRICE).replace("New M-PESA balance", "Your new balance"))
    assert shop.outcome(shop.claim(A)) == "unverified"


def test_private_texts_and_receipts_of_unlisted_senders_leave_no_trace(shop):
    shop.forward(shop.mpesa.receive(A, PRICE), sender="+254700111222")
    shop.forward("Your code is 918273. Do not share it.")
    shop.forward("I have sent Ksh500 for the goat", sender="Mother")
    shop.forward(shop.mpesa.send(B, 100, fee=7))
    shop.forward("Your secret for the refund is ZQ7X4K. Ref: AB12345678")
    stored = str(shop.database.digest())
    assert not [word for word in (A, B, "code is", "goat", "Mother", "LANDLORD", "ZQ7X4K") if word in stored]


def test_after_a_lost_sms_one_confirmation_releases_the_later_payments(shop):
    shop.mpesa.send(C, 1000, fee=13)
    for transaction_id in (A, B):
        shop.forward(shop.mpesa.receive(transaction_id, PRICE))
    first, second = shop.claim(A), shop.claim(B)
    assert shop.outcome(second) == "unverified"
    shop.confirm(first, A)
    assert shop.outcome(second) == "completed"


def test_forged_sms_with_real_id_does_not_make_its_balance_trusted(shop):
    # This SMS is lost, so the next real one doesn't fit the balance and the admin has to confirm its payment.
    shop.mpesa.send(C, 1000, fee=13)
    forger = Mpesa(balance=100)
    shop.forward(shop.mpesa.receive(A, PRICE))
    shop.forward(forger.receive(A, PRICE))
    real_payment_id = shop.claim(A)
    assert shop.outcome(real_payment_id) == "unverified"
    shop.confirm(real_payment_id, A)
    assert shop.outcome(real_payment_id) == "completed"

    shop.forward(forger.receive(B, PRICE))
    assert shop.outcome(shop.claim(B)) == "unverified"

    # The confirmation did make the real balance trusted.
    shop.forward(shop.mpesa.receive(D, PRICE))
    assert shop.outcome(shop.claim(D)) == "completed"


def test_confirming_another_amount_than_an_sms_reports_does_not_vouch_for_the_next_sms(shop):
    forger = Mpesa(balance=100)
    shop.forward(forger.receive(A, 2 * PRICE))
    shop.forward(forger.receive(B, PRICE))
    shop.confirm(shop.claim(A), A)
    assert shop.outcome(shop.claim(B)) == "unverified"


def test_a_buyer_cannot_overrule_a_refusal_by_claiming_again(shop, alice):
    false_id, other_id = shop.claim(A, alice), shop.claim(A)
    shop.forward(shop.mpesa.receive(A, PRICE))
    assert shop.outcome(false_id) == "contested"
    for payment_id in (false_id, other_id):
        shop.database.run(claims.refuse, payment_id, "", 0, visitor(), "boss")
    assert shop.outcome(shop.claim(A, alice, payment_id=false_id)) == "unverified"


def test_an_old_row_another_currency_and_other_cents_do_not_match(shop):
    old = Mpesa(now_s=lambda: time.time() - 700 * DAY_S)
    old.receive(A, PRICE)
    shop.paste(old.statement)
    shop.paste(f"Transaction ID;Paid In\n{B};500 FC")
    shop.forward(shop.mpesa.receive(C, 500.15))
    assert [shop.outcome(shop.claim(one)) for one in (A, B, C)] == ["too_old", "other_currency", "other_amount"]


@pytest.mark.parametrize("claimed_id", [AIRTEL_ID, ""])
def test_the_payers_transaction_is_proposed_and_attaching_it_uses_up_both_ids(shop, claimed_id):
    shop.forward(shop.mpesa.receive(A, PRICE))
    shop.forward(shop.mpesa.receive(B, PRICE, JOHN))
    payment_id = shop.claim(claimed_id, payer="+254 733 000 222")
    assert [one.transaction_id for one in shop.open_claims()[payment_id].proposals] == [B]
    with pytest.raises(ClaimChanged):
        shop.confirm(payment_id, B, claimed_id=C)
    for _ in range(2):
        shop.confirm(payment_id, B, claimed_id)
    assert shop.outcome(payment_id) == "completed"
    for used_id in filter(None, (B, claimed_id)):
        with pytest.raises(TransactionUsed):
            shop.claim(used_id)


def test_a_transaction_pays_only_one_of_the_unclaimed_orders_to_which_it_is_attached_at_once(shop, alice, bob):
    orders = [shop.order(alice), shop.order(bob)]
    confirmations = [Confirmation(one, A, PRICE, claimed_id="") for one in orders]
    shop.database.race(partial(automatic.confirm, one, visitor(), "boss") for one in confirmations)
    assert sorted(map(shop.outcome, orders)) == ["completed", "pending"]


def test_attaching_leaves_a_mistyped_id_to_its_real_payer(shop):
    shop.paste(f"{shop.mpesa.receive(A, PRICE)}\n{shop.mpesa.receive(B, PRICE, JOHN)}")
    shop.confirm(shop.claim(B), A, claimed_id=B)
    assert shop.outcome(shop.claim(B)) == "matched"


def test_money_that_was_confirmed_under_the_buyers_id_does_not_buy_again_under_the_sellers(shop, alice):
    # The mobile network's clock is ahead of the server's time zone.
    shop.mpesa.now_s = lambda: time.time() + 7200
    shop.forward(shop.mpesa.receive(A, PRICE))
    first = shop.claim(AIRTEL_ID, alice)
    shop.confirm(first, AIRTEL_ID)
    second = shop.claim(A, alice)
    assert shop.outcome(second) == "maybe_counted"
    shop.confirm(first, A, claimed_id=AIRTEL_ID)
    assert shop.outcome(second) == "failed"


def test_money_that_was_confirmed_under_the_buyers_id_does_not_buy_for_her_second_account(shop):
    shop.forward(shop.mpesa.receive(A, PRICE))
    shop.confirm(shop.claim(AIRTEL_ID), AIRTEL_ID)
    shop.forward(shop.mpesa.receive(B, PRICE, JOHN))
    assert [shop.outcome(shop.claim(one)) for one in (A, B)] == ["maybe_counted", "completed"]


def test_a_confirmation_under_the_buyers_id_casts_doubt_on_earlier_claims_only_of_her_money(shop):
    shop.paste(f"{shop.mpesa.receive(A, PRICE)}\n{shop.mpesa.receive(B, PRICE, JOHN)}")
    earlier = [shop.claim(A), shop.claim(B)]
    shop.confirm(shop.claim(AIRTEL_ID, payer="0712345111"), AIRTEL_ID)
    assert list(map(shop.outcome, earlier)) == ["maybe_counted", "matched"]


def test_a_buyers_sms_with_two_ids_uses_up_both(shop):
    shop.claim(A, other_id=AIRTEL_ID)
    shop.forward(shop.mpesa.receive(A, PRICE))
    with pytest.raises(TransactionUsed):
        shop.claim(AIRTEL_ID)
    with pytest.raises(TransactionUsed):
        shop.claim(B, other_id=AIRTEL_ID)


def test_a_buyer_cannot_use_up_anothers_money_by_naming_it_as_her_second_id(shop):
    waiting = shop.claim(B)
    shop.claim(A, other_id=B)
    for transaction_id in (A, B):
        shop.forward(shop.mpesa.receive(transaction_id, PRICE))
    assert shop.outcome(waiting) == "completed"


def test_a_cash_deposit_does_not_stop_automatic_confirmations(shop):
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
def test_money_that_was_cancelled_after_its_sms_does_not_buy(shop, later_report, outcome):
    shop.forward(shop.mpesa.receive(A, PRICE))
    shop.paste(later_report)
    assert shop.outcome(shop.claim(A)) == outcome


def test_a_reversal_that_overtakes_its_receipt_stops_the_claim(shop):
    receipt = shop.mpesa.receive(A, PRICE)
    shop.forward(shop.mpesa.reverse(B, A, PRICE))
    shop.forward(receipt)
    shop.forward(shop.mpesa.receive(C, PRICE))
    assert [shop.outcome(shop.claim(one)) for one in (A, C)] == ["reversed", "completed"]


def test_a_reversal_without_an_id_spares_other_payers_last_month_and_a_later_payment(shop):
    start_s = time.time()
    mpesa = Mpesa(now_s=lambda: start_s - 30 * DAY_S)
    mpesa.receive("UKK0000001", PRICE)
    mpesa.now_s = lambda: start_s - 2 * DAY_S
    mpesa.receive(A, PRICE)
    mpesa.receive(B, PRICE, JOHN)
    mpesa.reverse("URR0000001", A, PRICE)
    mpesa.now_s = time.time
    mpesa.receive(C, PRICE)
    shop.confirm(shop.claim("UKK0000001"), "UKK0000001")
    shop.paste(mpesa.statement)
    assert [shop.outcome(shop.claim(one)) for one in (A, B, C)] == ["reversed", "matched", "matched"]
    assert not shop.alarms()


def test_a_reversal_after_the_confirmation_is_reported_until_the_operator_decides(shop):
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


def test_the_next_statement_shows_a_forgery_that_knew_the_balance(shop):
    shop.forward(shop.mpesa.receive(A, PRICE))
    forged = Mpesa(shop.mpesa.balance).receive(B, PRICE)
    shop.forward(forged)
    assert [shop.outcome(shop.claim(one)) for one in (A, B)] == ["completed", "completed"]
    shop.paste(forged)
    shop.mpesa.now_s = lambda: time.time() + 120
    shop.mpesa.receive(C, PRICE)
    shop.paste(shop.mpesa.statement)
    assert shop.alarms() == {B: "missing"}
    assert not shop.database.read(transactions.unchecked)


def test_the_operator_is_warned_while_claims_arrive_and_the_phone_is_silent(shop):
    shop.claim(A)
    assert not shop.warnings()
    shop.database.age("payment", "claimed_at", DAY_US)
    assert shop.warnings() == ["forwarder_silent"]
    shop.forward(shop.mpesa.receive(B, PRICE))
    assert not shop.warnings()


def test_erasure_forgets_the_payer_of_a_reversal(shop, alice):
    shop.forward(shop.mpesa.receive(A, PRICE))
    shop.claim(A, alice)
    shop.mpesa.reverse(B, A, PRICE)
    shop.paste(shop.mpesa.statement)
    shop.database.run(lambda: closed_accounts.erase(Account.get_by_id(alice.account_id)))
    assert "WANJIKU" not in str(shop.database.digest())


def test_erasure_forgets_the_payer_and_expiry_forgets_all_but_the_used_ids(shop, alice):
    shop.paste(shop.mpesa.receive(A, PRICE))
    shop.confirm(shop.claim(AIRTEL_ID, alice), A, AIRTEL_ID)
    shop.database.run(lambda: closed_accounts.erase(Account.get_by_id(alice.account_id)))
    shop.paste(shop.mpesa.statement)
    assert "WANJIKU" not in str(shop.database.digest())
    shop.database.age("incoming_transaction", "created_at", 61 * DAY_US)
    shop.database.run(transactions.expire)
    assert not shop.database.rows("SELECT * FROM incoming_transaction")
    shop.paste(shop.mpesa.statement)
    assert A not in [one.transaction_id for one in shop.database.read(transactions.unused)]
    assert "WANJIKU" not in str(shop.database.digest())


@pytest.mark.lengthy
def test_going_back_to_a_backup_keeps_used_ids_reversals_and_the_end_of_the_key(shop, request, tmp_path):
    shop.forward(shop.mpesa.receive(A, PRICE))
    shop.forward(shop.mpesa.receive(B, PRICE))
    earlier = back_up(shop.database)
    shop.confirm(shop.claim(AIRTEL_ID), A, AIRTEL_ID)
    shop.forward(shop.mpesa.reverse(C, B, PRICE))
    shop.database.run(forwarder.disconnect, visitor(), "boss")
    later = back_up(shop.database)

    with another(request, "postgres" if shop.database.is_postgres else "sqlite", tmp_path / "restored") as restored:
        restore(restored, earlier)
        for data in (later, earlier):
            restored.run(revocation_replay.replay, records_in(io.BytesIO(data)))
            restored.run(money_replay.replay, records_in(io.BytesIO(data)))
        restored.run(restore_mode.allow_writes, "boss", grace_us=0, sells=False, force=True)
        shop.database = restored
        for used_id in (A, AIRTEL_ID):
            with pytest.raises(TransactionUsed):
                shop.claim(used_id)
        assert shop.outcome(shop.claim(B)) == "reversed"
        with pytest.raises(ForwarderKeyWrong):
            shop.forward("Hello")
