"""Helpers that record storage purchases directly in the metadata database."""

import secrets

from cloudgrpc.core.payments.offers import Offer
from cloudgrpc.core.payments.places import Place
from cloudgrpc.meta.payments import payments
from cloudgrpc.meta.payments.payments import Order
from support.metadata.meta_database import visitor
from support.metadata.payments import PLENTY

MONTH = Offer("month", "Month", "", 1000, 500, 500, days=30)
TILL = Place("M-Pesa till", "5123456", "Wanjiru Shop")


def begin(database, buyer, offer=MONTH, policy=PLENTY):
    order = Order(offer, "production", "mtn_momo", "23767*****01", secrets.token_hex(4), seller="Shop\nKribi\nM0123")
    return database.run(payments.begin, buyer, order, policy, [], visitor())[0].payment_id


def order_transfer(database, buyer, offer=MONTH):
    order = Order(offer, "transfer", "transfer", "", None, place=TILL)
    return database.run(payments.begin, buyer, order, PLENTY, [], visitor())[0].payment_id


def buy(database, buyer, offer=MONTH, policy=PLENTY):
    payment_id = begin(database, buyer, offer, policy)
    database.run(payments.mark_requested, payment_id, 1)
    assert database.run(payments.complete, payment_id)
    return payment_id
