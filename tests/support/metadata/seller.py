"""Drive a seller's claims, statements and forwarded SMS directly against the metadata."""

from __future__ import annotations

from dataclasses import replace
from functools import partial

from cloudgrpc.core.payments.incoming.forwarder import ForwarderRules, SmsEnvelope, hash_key
from cloudgrpc.core.payments.statements import sms_readings, statement_parser
from cloudgrpc.core.payments.transfers import AmountDifferenceAction
from cloudgrpc.gateway.meta.payments import claim_lists, claims, payments
from cloudgrpc.gateway.meta.payments.claims import ClaimConfirmation
from cloudgrpc.gateway.meta.payments.incoming import forwarder, transactions
from cloudgrpc.gateway.meta.payments.matching import alarms, auto_confirm, deliveries, intake
from support.clients.seller_phone import SENDER, FakeMpesaAccount
from support.metadata.meta_database import visitor
from support.metadata.purchases import MONTH, order_transfer
from support.payments.network_messages import OWN_NUMBERS

KEY = "the phone's key"
PRICE = 500


class SellerHarness:
    """A seller with a connected phone. If the currency is KES, a statement has already verified their balance."""

    def __init__(self, database, currency="KES"):
        self.database = database
        self.currency = currency
        self.mpesa = FakeMpesaAccount()
        self.configure(hash_key(KEY))
        if currency == "KES":
            self.forward(self.mpesa.receive("UAA0000001", 7, "HER SISTER 0700000333"))
            self.paste(self.mpesa.statement)

    def configure(self, key_digest="", **changes):
        rules = {"senders": (SENDER,), "confirms": True, "max_payment": 500, "max_day": 5000, "currency": self.currency}
        self.database.run(forwarder.configure, ForwarderRules(**rules | changes), key_digest, visitor(), "boss")

    def forward(self, text, sender=SENDER, sim="", sent_at=0):
        self.database.run(
            deliveries.deliver,
            KEY,
            SmsEnvelope(sender, sim, sent_at),
            sms_readings.scan(text, self.currency, OWN_NUMBERS),
        )

    def paste(self, text):
        return self.database.run(
            intake.import_entries, statement_parser.read_statement(text, self.currency), visitor(), "boss"
        )

    def order(self, customer=None, payer=""):
        customer = customer or self.database.enroll(100)
        return order_transfer(self.database, customer, replace(MONTH, currency=self.currency), payer)

    def suggestions(self):
        orders = self.database.read(claim_lists.list_unclaimed_orders, self.currency)
        return {order.payment.payment_id: [item.transaction_id for item in order.proposals] for order in orders}

    def claim(self, transaction_id, customer=None, payer="", payment_id="", **more):
        customer = customer or self.database.enroll(100)
        claiming = partial(
            claims.claim, customer, payment_id or self.order(customer), transaction_id, payer, visitor(), **more
        )
        return self.database.run(auto_confirm.claim, claiming).payment_id

    def confirm(self, payment_id, transaction_id, claimed_id=None, amount=PRICE):
        confirmation = ClaimConfirmation(
            payment_id, transaction_id, amount, AmountDifferenceAction.AS_ORDERED, claimed_id=claimed_id
        )
        self.database.run(auto_confirm.confirm, confirmation, visitor(), "boss")

    def open_claims(self):
        return {
            claim.payment.payment_id: claim
            for claim in self.database.read(claim_lists.open_claims_with_proposals, self.currency)
        }

    def outcome(self, payment_id):
        """Return the claim's verdict if it's still open, or else the payment's state."""
        claim = self.open_claims().get(payment_id)
        return claim.verdict if claim else self.database.read(payments.get_payment, payment_id).state

    def alarms(self):
        return {row.transaction_id: row.alarm for row, _ in self.database.read(transactions.list_with_alarms)}

    def warnings(self):
        return [warning.code for warning in self.database.read(alarms.get_warnings)]

    def unused(self):
        return {row.transaction_id: row for row in self.database.read(transactions.list_unused)}

    def layouts(self):
        return self.database.read(forwarder.load).layouts
