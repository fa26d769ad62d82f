"""Helpers that record storage purchases directly in the metadata database."""

import secrets
from dataclasses import replace

from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.payments.offers import StorageOffer
from cloudgrpc.core.payments.payment_numbers import PaymentNumber
from cloudgrpc.core.payments.phone import mask
from cloudgrpc.core.payments.plans import build_timeline, compute_converts_before
from cloudgrpc.gateway.meta.payments import payments, plans
from cloudgrpc.gateway.meta.payments.payments import PaymentOrder
from support.metadata.meta_database import visitor
from support.metadata.payments import GENEROUS_POLICY

MONTH = StorageOffer("month", "Month", "", 1000, 500, 500, days=30)
TILL = PaymentNumber("M-Pesa till", "5123456", "Wanjiru Shop")

TIMESTAMP_COLUMNS = {
    "storage_grant": ["granted_at", "taken_back_at", "converts_before"],
    "plan": ["until_at", "ended_at", "settled_at", "check_at"],
    "payment": ["created_at", "completed_at", "from_at", "until_at", "refunded_at"],
    "countdown": ["stepped_at", "seen_at"],
    "account": ["created_at", "last_login_at"],
    "session": ["last_used_at"],
}


def credit_in_order(purchases, ordered_at=None):
    """Return `PlanPurchase`s as crediting stores them. `ordered_at` is when the last one was ordered."""
    credited = []
    for new in sorted(purchases, key=lambda purchase: (purchase.granted_at, purchase.payment_id)):
        at = ordered_at if ordered_at and new is purchases[-1] else new.granted_at
        timeline = build_timeline(replace(purchase, refunded_at=None) for purchase in credited)
        converts_before = compute_converts_before(timeline, new.storage_bytes, at, is_gift=new.is_gift)
        credited.append(replace(new, converts_before=converts_before))
    return credited


def advance_days(database, days):
    for table, columns in TIMESTAMP_COLUMNS.items():
        for column in columns:
            database.age(table, column, int(days * DAY_US))
    for account_id in database.read(plans.list_due, 100):
        database.run(plans.settle, account_id)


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
