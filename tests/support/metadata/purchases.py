"""Helpers that record storage purchases directly in the metadata database."""

import secrets

from cloudgrpc.core.payments.offers import StorageOffer
from cloudgrpc.core.payments.payment_numbers import PaymentNumber
from cloudgrpc.core.payments.phone import mask
from cloudgrpc.meta.payments import payments
from cloudgrpc.meta.payments.payments import PaymentOrder
from support.metadata.meta_database import visitor
from support.metadata.payments import GENEROUS_POLICY

MONTH = StorageOffer("month", "Month", "", 1000, 500, 500, days=30)
TILL = PaymentNumber("M-Pesa till", "5123456", "Wanjiru Shop")


def begin(database, customer, offer=MONTH, policy=GENEROUS_POLICY):
    order = PaymentOrder(
        offer, "production", "mtn_momo", "23767*****01", secrets.token_hex(4), seller="Shop\nKribi\nM0123"
    )
    return database.run(payments.begin, customer, order, policy, [], visitor())[0].payment_id


def order_transfer(database, customer, offer=MONTH, payer=""):
    order = PaymentOrder(offer, "transfer", "transfer", mask(payer), None, place=TILL, payer=payer)
    return database.run(payments.begin, customer, order, GENEROUS_POLICY, [], visitor())[0].payment_id


def buy(database, customer, offer=MONTH, policy=GENEROUS_POLICY):
    payment_id = begin(database, customer, offer, policy)
    database.run(payments.mark_requested, payment_id, 1)
    assert database.run(payments.complete, payment_id)
    return payment_id
