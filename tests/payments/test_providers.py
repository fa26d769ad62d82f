"""Test the guarantees shared by all payment methods. To cover a new provider, add its class to `make_customer`."""

from __future__ import annotations

import pytest

from cloudgrpc.core.payments.payment_states import PaymentState
from cloudgrpc.errors import InvalidField, PaymentUnknown, PriceChanged, SoldOut, TooManyPayments
from cloudgrpc.gateway.meta.accounts.overcommit import OvercommitPolicy
from cloudgrpc.gateway.meta.payments import claims, payment_numbers, payments
from cloudgrpc.gateway.meta.payments.claims import ClaimConfirmation
from support.metadata.meta_database import visitor
from support.metadata.payments import ADMIN, TIER, TIER_BYTES, PaymentHarness
from support.metadata.purchases import TILL
from support.servers.campay_sandbox import SandboxServer

pytestmark = pytest.mark.quick

QUOTA = 100


class PayingCustomer:
    """A customer using one payment method. Subclasses define how the payment succeeds or fails."""

    method = phone = place_id = ""

    def __init__(self, database, campay, **options):
        self.database = database
        self.campay = campay
        self.alice = database.enroll(QUOTA)
        self.shop = PaymentHarness(database.database, campay.settings(), **options)
        database.run(payment_numbers.replace, [TILL], visitor(), "boss")

    def buy(self, request_id="", tier=TIER, **options):
        buying = self.shop.payments.buy(
            self.alice, tier, self.method, self.phone, request_id, place_id=self.place_id, **options
        )
        payment, _ = self.shop.run(buying)
        return payment

    def state(self, payment):
        checked, quota_bytes = self.shop.run(self.shop.payments.check(self.alice, payment.payment_id))
        return checked.state, quota_bytes


class CampayCustomer(PayingCustomer):
    method = "mtn_momo"
    # The sandbox leaves payments from this number pending.
    phone = "237670000012"

    def settle(self, payment, *, is_paid):
        self.campay.sandbox.settle(payment.reference, "SUCCESSFUL" if is_paid else "FAILED")
        self.shop.run(self.shop.settling.poll(payment.payment_id))


class TransferCustomer(PayingCustomer):
    method = "transfer"
    place_id = TILL.place_id

    def settle(self, payment, *, is_paid):
        payment_id = payment.payment_id
        self.database.run(claims.claim, self.alice, payment_id, payment_id, "", visitor())
        if is_paid:
            self.database.run(
                claims.confirm, ClaimConfirmation(payment_id, payment_id, payment.amount_xaf), visitor(), "boss"
            )
        else:
            self.database.run(claims.reject, payment_id, "", 0, visitor(), "boss")


@pytest.fixture(scope="module")
def sandbox():
    with SandboxServer() as server:
        yield server


@pytest.fixture(params=[CampayCustomer, TransferCustomer])
def make_customer(request, database, sandbox):
    customers = []

    def open_with(**options):
        customers.append(request.param(database, sandbox, **options))
        return customers[-1]

    yield open_with
    for customer in customers:
        customer.shop.close()


def test_payment_adds_storage_once_and_refund_removes_it(make_customer):
    customer = make_customer()
    payment = customer.buy("one tap")
    assert customer.buy("one tap").payment_id == customer.buy("another tap").payment_id == payment.payment_id
    assert customer.state(payment)[1] == QUOTA
    for _ in range(2):
        customer.settle(payment, is_paid=True)
        assert customer.state(payment) == (PaymentState.COMPLETED, QUOTA + TIER_BYTES)
    assert customer.buy("one tap").payment_id == payment.payment_id
    assert customer.database.rows("SELECT kind FROM notice WHERE kind <> 'ordered'") == [("receipt",)]
    with pytest.raises(PaymentUnknown):
        customer.shop.run(customer.shop.payments.check(customer.database.enroll(), payment.payment_id))
    customer.shop.run(customer.shop.desk.refund(ADMIN, payment.payment_id, "twice"))
    assert customer.state(payment) == (PaymentState.REFUNDED, QUOTA)


@pytest.mark.lengthy
@pytest.mark.parametrize("end", [PaymentState.FAILED, PaymentState.CANCELLED])
def test_failed_or_cancelled_payment_adds_storage_only_if_money_arrives(make_customer, end):
    customer = make_customer()
    payment = customer.buy()
    if end == PaymentState.FAILED:
        customer.settle(payment, is_paid=False)
    else:
        customer.shop.run(customer.shop.payments.cancel(customer.alice, payment.payment_id))
    assert customer.state(payment) == (end, QUOTA)
    assert customer.buy().payment_id != payment.payment_id
    customer.settle(payment, is_paid=True)
    assert customer.state(payment) == (PaymentState.COMPLETED, QUOTA + TIER_BYTES)


def test_changed_price_unknown_method_or_rate_limit_creates_no_payment(make_customer):
    customer = make_customer(per_hour=1)
    with pytest.raises(PriceChanged):
        customer.buy(agreed_xaf=1)
    with pytest.raises(InvalidField, match=customer.method):
        customer.shop.run(customer.shop.payments.buy(customer.alice, TIER, "cash", "", ""))
    first = customer.buy()
    with pytest.raises(TooManyPayments):
        customer.buy(tier="basic")
    assert customer.database.rows("SELECT payment_id FROM payment") == [(first.payment_id,)]
    assert customer.database.read(payments.get_quota, customer.alice.account_id) == QUOTA


def test_purchase_is_rejected_when_pool_is_sold_out(make_customer):
    customer = make_customer(overcommit_policy=OvercommitPolicy(QUOTA, 1, 1))
    customer.database.sql("UPDATE node SET capacity_bytes = 1")
    with pytest.raises(SoldOut):
        customer.buy()
