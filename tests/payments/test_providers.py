"""Test the guarantees shared by all payment methods. To cover a new provider, add its class to `open_way`."""

from __future__ import annotations

import pytest

from cloudgrpc.core.payments.payment_states import State
from cloudgrpc.errors import InvalidField, PaymentUnknown, PriceChanged, SoldOut, TooManyPayments
from cloudgrpc.meta.accounts.overcommit import OvercommitPolicy
from cloudgrpc.meta.payments import claims, payments, places
from cloudgrpc.meta.payments.claims import Confirmation
from support.metadata.meta_database import visitor
from support.metadata.payments import BOSS, TIER, TIER_BYTES, Shop
from support.metadata.purchases import TILL
from support.servers.campay_sandbox import SandboxServer

pytestmark = pytest.mark.quick

QUOTA = 100


class Way:
    """A customer using one payment method. Subclasses define how the payment succeeds or fails."""

    method = phone = place_id = ""

    def __init__(self, database, campay, **options):
        self.database = database
        self.campay = campay
        self.alice = database.enroll(QUOTA)
        self.shop = Shop(database.database, campay.settings(), **options)
        database.run(places.replace, [TILL], visitor(), "boss")

    def buy(self, request_id="", tier=TIER, **options):
        buying = self.shop.payments.buy(
            self.alice, tier, self.method, self.phone, request_id, place_id=self.place_id, **options
        )
        payment, _ = self.shop.run(buying)
        return payment

    def state(self, payment):
        found, quota_bytes = self.shop.run(self.shop.payments.check(self.alice, payment.payment_id))
        return found.state, quota_bytes


class ByCampay(Way):
    method = "mtn_momo"
    # The sandbox leaves payments from this number pending.
    phone = "237670000012"

    def settle(self, payment, *, is_paid):
        self.campay.sandbox.settle(payment.reference, "SUCCESSFUL" if is_paid else "FAILED")
        self.shop.run(self.shop.settling.look(payment.payment_id))


class ByTransfer(Way):
    method = "transfer"
    place_id = TILL.place_id

    def settle(self, payment, *, is_paid):
        payment_id = payment.payment_id
        self.database.run(claims.claim, self.alice, payment_id, payment_id, "", visitor())
        if is_paid:
            self.database.run(
                claims.confirm, Confirmation(payment_id, payment_id, payment.amount_xaf), visitor(), "boss"
            )
        else:
            self.database.run(claims.refuse, payment_id, "", 0, visitor(), "boss")


@pytest.fixture(scope="module")
def sandbox():
    with SandboxServer() as server:
        yield server


@pytest.fixture(params=[ByCampay, ByTransfer])
def open_way(request, database, sandbox):
    ways = []

    def open_with(**options):
        ways.append(request.param(database, sandbox, **options))
        return ways[-1]

    yield open_with
    for way in ways:
        way.shop.close()


def test_money_adds_its_storage_once_and_a_refund_takes_it_back(open_way):
    way = open_way()
    payment = way.buy("one tap")
    assert way.buy("one tap").payment_id == way.buy("another tap").payment_id == payment.payment_id
    assert way.state(payment)[1] == QUOTA
    for _ in range(2):
        way.settle(payment, is_paid=True)
        assert way.state(payment) == (State.COMPLETED, QUOTA + TIER_BYTES)
    assert way.buy("one tap").payment_id == payment.payment_id
    assert way.database.rows("SELECT kind FROM notice WHERE kind <> 'ordered'") == [("receipt",)]
    with pytest.raises(PaymentUnknown):
        way.shop.run(way.shop.payments.check(way.database.enroll(), payment.payment_id))
    way.shop.run(way.shop.desk.refund(BOSS, payment.payment_id, "twice"))
    assert way.state(payment) == (State.REFUNDED, QUOTA)


@pytest.mark.parametrize("end", [State.FAILED, State.CANCELLED])
def test_a_payment_that_ended_unpaid_adds_nothing_until_its_money_arrives(open_way, end):
    way = open_way()
    payment = way.buy()
    if end == State.FAILED:
        way.settle(payment, is_paid=False)
    else:
        way.shop.run(way.shop.payments.cancel(way.alice, payment.payment_id))
    assert way.state(payment) == (end, QUOTA)
    assert way.buy().payment_id != payment.payment_id
    way.settle(payment, is_paid=True)
    assert way.state(payment) == (State.COMPLETED, QUOTA + TIER_BYTES)


def test_a_changed_price_an_unknown_method_and_too_many_orders_start_nothing(open_way):
    way = open_way(per_hour=1)
    with pytest.raises(PriceChanged):
        way.buy(agreed_xaf=1)
    with pytest.raises(InvalidField, match=way.method):
        way.shop.run(way.shop.payments.buy(way.alice, TIER, "cash", "", ""))
    first = way.buy()
    with pytest.raises(TooManyPayments):
        way.buy(tier="basic")
    assert way.database.rows("SELECT payment_id FROM payment") == [(first.payment_id,)]
    assert way.database.read(payments.quota_of, way.alice.account_id) == QUOTA


def test_nobody_is_asked_to_pay_for_what_the_pool_cannot_hold(open_way):
    way = open_way(promise=OvercommitPolicy(QUOTA, 1, 1))
    way.database.sql("UPDATE node SET capacity_bytes = 1")
    with pytest.raises(SoldOut):
        way.buy()
