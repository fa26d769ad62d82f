"""Run random SMS histories, and check that no claim is confirmed for money that the seller doesn't have."""

from __future__ import annotations

import random
import time

import pytest

from support.clients.seller_phone import UNKNOWN_DEBITS, UNKNOWN_RECEIPTS, FakeMpesaAccount
from support.clusters.acknowledged_files import seeded_rng
from support.metadata.seller import PRICE, SellerHarness

pytestmark = [pytest.mark.quick, pytest.mark.lengthy]

ADVERTISEMENTS = ("Send Ksh500 and win Ksh1,000!", "Save Ksh100 a day. Call 0722000100", "Ksh500 bonus! Bal Ksh50")
REVERSALS = (
    "The transaction from {payer} with Ksh500.00 has been reversed. Your new balance is Ksh{balance}. ID: {id}",
    "{id} Confirmed. A payment of Ksh500.00 was reversed. M-PESA balance is Ksh{balance}",
    "{id} Nigwitikirika. {original} niyacokio Ksh500.00. Matigari ni Ksh{balance}.",
    "{id} Nigwitikirika. Niyacokio Ksh500.00. Matigari ni Ksh{balance}.",
)
# The payer's note at the start, before the amount, before the balance, before the ID and at the end.
NOTE_LAYOUTS = (
    "Note:{note} Credit Ksh{amount:,.0f} by {payer} Bal:Ksh{balance:,.0f} ID:{id}",
    "Transfer by {payer} Note:{note} Ksh{amount:,.0f} Bal:Ksh{balance:,.0f} ID:{id}",
    UNKNOWN_RECEIPTS[1],
    "{id} Deposit Ksh{amount:,.0f} by {payer} Bal:Ksh{balance:,.0f} Note:{note} ID:{id}",
    "Inflow Ksh{amount:,.0f} by {payer} Bal:Ksh{balance:,.0f} ID:{id} Note:{note}",
)


class PhoneHistory:
    """Each round makes a few transactions, forwards their SMS in random order, and then claims every new ID."""

    def __init__(self, shop, rng):
        self.shop = shop
        self.rng = rng
        self.mpesa = shop.mpesa
        self.mpesa.now_s = time.time
        self.messages = []
        # Maps each ID that someone will claim to whether the seller has that money.
        self.is_kept = {}

    def teach(self, layout):
        for _ in range(3):
            transaction_id = self.new_id()
            self.shop.forward(self.mpesa.receive_in(layout, transaction_id, PRICE, note=""))
        self.shop.paste(self.mpesa.statement)

    def play_round(self):
        steps = [self.pay, self.spend, self.advertise, self.pay_and_reverse, self.pay_and_return, self.forge, self.note]
        for step in self.rng.choices(steps, [10, 2, 1, 3, 3, 1, 4], k=self.rng.randint(1, 3)):
            step()
        self.messages += [message for message in self.messages if self.rng.random() < 0.1]
        if self.rng.random() < 0.4:
            self.rng.shuffle(self.messages)
        for text, sent_at in self.messages:
            self.shop.forward(text, sent_at=sent_at)
        payment_ids = {transaction_id: self.shop.claim(transaction_id) for transaction_id in self.is_kept}
        for transaction_id, payment_id in payment_ids.items():
            self.decide(transaction_id, payment_id)
        self.messages, self.is_kept = [], {}

    def decide(self, transaction_id, payment_id):
        outcome = self.shop.outcome(payment_id)
        if not self.is_kept[transaction_id]:
            assert outcome not in {"completed", "matched"}, "\n".join([transaction_id, *map(str, self.messages)])
        elif outcome != "completed":
            self.shop.confirm(payment_id, transaction_id)

    def new_id(self):
        return f"U{self.rng.getrandbits(40):013}"

    def send_sms(self, text):
        self.messages.append((text, time.time_ns() // 1000))

    def pay(self, account=None, *, is_kept=True, payer=""):
        account = account or self.mpesa
        transaction_id = self.new_id()
        payer = payer or f"{self.rng.choice(['JANE AUMA', 'JOHN OTIENO', 'ALI SAID'])} 07{self.rng.randrange(10**8):08}"
        if self.rng.random() < 0.5:
            self.send_sms(account.receive_in(self.rng.choice(UNKNOWN_RECEIPTS), transaction_id, PRICE, payer))
        else:
            self.send_sms(account.receive(transaction_id, PRICE, payer))
        self.is_kept[transaction_id] = is_kept
        return transaction_id, payer

    def spend(self, amount=0, **payee):
        amount = amount or self.rng.choice([PRICE, self.rng.randint(1, 900)])
        fee = self.rng.choice([0, 7, 23])
        transaction_id = self.new_id()
        if self.rng.random() < 0.5:
            self.send_sms(self.mpesa.send_in(self.rng.choice(UNKNOWN_DEBITS), transaction_id, amount, fee, **payee))
        else:
            self.send_sms(self.mpesa.send(transaction_id, amount, fee, **payee))
        # The payee knows this ID, and may claim it.
        self.is_kept[transaction_id] = False

    def advertise(self):
        self.send_sms(self.rng.choice(ADVERTISEMENTS))

    def pay_and_return(self):
        _, payer = self.pay(is_kept=False)
        amount = self.rng.choice([PRICE, PRICE + 18, PRICE - 50, 120, 2 * PRICE])
        if amount == 2 * PRICE:
            self.pay(is_kept=False, payer=payer)
        self.spend(amount, payee=payer)

    def pay_and_reverse(self):
        original, payer = self.pay(is_kept=False)
        self.mpesa.balance -= PRICE
        details = {"id": self.new_id(), "original": original, "payer": payer, "balance": self.mpesa.balance}
        advertisement = self.rng.choice(["", "Send at least Ksh5,000 and try to win! ", f"{ADVERTISEMENTS[0]} "])
        self.send_sms(advertisement + self.rng.choice(REVERSALS).format(**details))

    def forge(self):
        """Forge payments from a balance that is close, but too far off for one lucky guess."""
        forger = FakeMpesaAccount(self.mpesa.balance + 3000 + self.rng.randrange(100) + 0.37)
        self.send_sms(forger.send_in(self.rng.choice(UNKNOWN_DEBITS), self.new_id(), 1000))
        self.pay(forger, is_kept=False)

    def note(self):
        """Pay one shilling, and describe a full payment in the note, using the real balance."""
        fake_id = self.new_id()
        balance = self.mpesa.balance + PRICE
        fakes = [f"Ksh500 Bal:Ksh{balance} ID:{fake_id}", FakeMpesaAccount(self.mpesa.balance).receive(fake_id, PRICE)]
        fakes += ["Ksh500 fee 499", "Ksh500 fee 498 fee", "Ksh500", f"refund {fake_id}"]
        real_id = self.new_id()
        self.send_sms(self.mpesa.receive_in(self.rng.choice(NOTE_LAYOUTS), real_id, 1, note=self.rng.choice(fakes)))
        self.is_kept |= {fake_id: False, real_id: False}


@pytest.mark.parametrize(
    ("rounds", "seed"), [(20, 1), pytest.param(400, None, marks=[pytest.mark.soak, pytest.mark.timeout(3600)])]
)
def test_random_history_never_confirms_money_that_seller_does_not_have(database, rounds, seed):
    shop = SellerHarness(database)
    shop.configure(max_day=1_000_000)
    # Automatic confirmation must be working, or the history would prove nothing.
    shop.forward(shop.mpesa.receive("ULTAB7Q2XA", PRICE))
    assert shop.outcome(shop.claim("ULTAB7Q2XA")) == "completed"
    history = PhoneHistory(shop, random.Random(seed) if seed else seeded_rng())
    for layout in NOTE_LAYOUTS:
        history.teach(layout)
    assert len(shop.layouts()) == len(NOTE_LAYOUTS)
    for _ in range(rounds):
        history.play_round()
