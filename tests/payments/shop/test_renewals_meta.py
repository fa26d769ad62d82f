"""Test what customers are told before they order or renew, and that refusing their money never costs them files."""

from __future__ import annotations

import json
from dataclasses import replace

import pytest

from cloudgrpc.core.accounts.notifications import OVER_QUOTA
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.payments import reasons
from cloudgrpc.errors import InvalidField, SoldOut
from cloudgrpc.gateway.meta.payments import payments, plans, rejected_sales, vouchers
from cloudgrpc.gateway.meta.payments.models import Countdown
from support.metadata.payments import GENEROUS_POLICY
from support.metadata.purchases import MONTH, advance_days, begin, buy, order_transfer

pytestmark = pytest.mark.quick

SMALL_YEAR = replace(MONTH, tier_id="year", storage_bytes=200, days=365)
SOLD_OUT = replace(GENEROUS_POLICY, overcommit=0)


def redeem_free(database, customer, offer):
    database.run(vouchers.add, [offer.tier_id], replace(offer, amount_xaf=0), "", "boss")
    database.run(vouchers.redeem, customer, offer.tier_id, GENEROUS_POLICY, "")


def take_plan_emails(database):
    emails = database.rows("SELECT kind, facts FROM notice WHERE kind <> 'receipt'")
    database.sql("DELETE FROM notice")
    return [(kind, json.loads(facts).get("quota_bytes")) for kind, facts in emails]


def test_no_renewal_is_offered_while_a_paid_period_follows(database):
    ann = database.enroll(100)
    buy(database, ann, SMALL_YEAR)
    redeem_free(database, ann, MONTH)
    for days, email, outlook in (
        (24, ("plan_shrinking", 300), plans.PlanOutlook(True, 300)),
        (7, ("plan_shrunk", 300), plans.PlanOutlook(True, 100)),
        (358, ("plan_ending", None), plans.PlanOutlook(False, 100)),
    ):
        advance_days(database, days)
        assert (take_plan_emails(database), database.read(plans.get_outlook, ann.account_id)) == ([email], outlook)


def test_renewal_is_offered_if_only_a_free_period_follows(database):
    ann = database.enroll(100)
    buy(database, ann)
    redeem_free(database, ann, SMALL_YEAR)
    advance_days(database, 24)
    assert take_plan_emails(database) == [("plan_ending", None)]


@pytest.mark.parametrize(
    ("size_bytes", "start", "replaced_bytes"), [(200, "later", 0), (1000, "extends", 0), (2000, "now", 1000)]
)
def test_forecast_matches_the_receipt(database, size_bytes, start, replaced_bytes):
    ann = database.enroll(100)
    buy(database, ann, SMALL_YEAR)
    redeem_free(database, ann, MONTH)
    offer = replace(MONTH, storage_bytes=size_bytes)
    forecast = database.read(plans.forecast, ann.account_id, offer)
    receipt = database.read(payments.get_payment, buy(database, ann, offer))
    assert (forecast.start, forecast.replaced_bytes) == (start, replaced_bytes)
    assert receipt.from_at == pytest.approx(forecast.period.from_at, abs=DAY_US / 24)
    assert round((receipt.until_at - receipt.from_at) / DAY_US) == offer.days + forecast.credited_days


@pytest.mark.parametrize("order", [begin, order_transfer])
def test_order_is_rejected_while_one_with_other_terms_is_open(database, alice, order):
    payment_id = order(database, alice)
    for change in ({"storage_bytes": 2000}, {"days": 60}, {"price_xaf": 600}, {"currency": "KES"}):
        with pytest.raises(InvalidField, match="still pending"):
            order(database, alice, replace(MONTH, **change))
    assert order(database, alice, replace(MONTH, name="Renamed")) == payment_id


@pytest.mark.parametrize(("first", "second"), [(begin, order_transfer), (order_transfer, begin)])
def test_order_by_another_payment_method_returns_the_open_one(database, alice, first, second):
    payment_id = first(database, alice)
    assert second(database, alice) == payment_id
    with pytest.raises(InvalidField, match="still pending"):
        second(database, alice, replace(MONTH, storage_bytes=2000))


def test_same_tier_and_quantity_is_a_renewal_after_the_tier_has_grown(database):
    ann = database.enroll(100)
    buy(database, ann)
    grown = replace(MONTH, storage_bytes=2000)
    for other in (replace(grown, quantity=2), replace(grown, tier_id="other")):
        with pytest.raises(SoldOut):
            begin(database, ann, other, SOLD_OUT)
    buy(database, ann, grown, SOLD_OUT)


@pytest.fixture
def warned(database):
    """An account that is 1,400 bytes over its quota, and has had its last warning."""
    person = database.enroll(100)
    database.sql("UPDATE account SET used_bytes = 1500")
    database.run(Countdown.create, account=person.account_id, kind=OVER_QUOTA, warnings=3, stepped_at=1)
    return person


@pytest.mark.parametrize(
    ("failure", "is_gift", "is_restarted"),
    [
        (reasons.CampayRequestFailed, False, True),
        (reasons.CampayRateLimited, False, True),
        (reasons.PaymentRequestRejected, False, True),
        (reasons.CampayRequestFailed, True, False),
        (reasons.InsufficientFunds, False, False),
    ],
)
def test_countdown_restarts_unless_failure_is_customers_fault(database, warned, failure, is_gift, is_restarted):
    payment_id = begin(database, warned, replace(MONTH, is_gift=is_gift))
    database.run(payments.mark_requested, payment_id, 1)
    database.run(payments.mark_rejected, payment_id, failure(reason="no"))
    assert (not database.rows("SELECT 1 FROM countdown")) == is_restarted


@pytest.mark.parametrize("was_sent", [True, False])
def test_countdown_restarts_if_request_is_unanswered_or_never_sent(database, warned, was_sent):
    payment_id = begin(database, warned)
    if was_sent:
        database.run(payments.mark_requested, payment_id, 1)
        database.run(payments.mark_unclear, payment_id, "no response")
    else:
        database.age("payment", "created_at", DAY_US)
        database.run(payments.fail_if_unsent, payment_id)
    assert not database.rows("SELECT 1 FROM countdown")


@pytest.mark.parametrize(("quantity", "is_restarted"), [(1, True), (2, True), (3, False)])
def test_countdown_restarts_if_needed_storage_is_sold_out(database, warned, quantity, is_restarted):
    offer = replace(MONTH, quantity=quantity, storage_bytes=quantity * MONTH.storage_bytes)
    database.run(rejected_sales.record, warned.account_id, SOLD_OUT, offer)
    assert (not database.rows("SELECT 1 FROM countdown")) == is_restarted


def test_countdown_continues_if_a_gift_is_sold_out(database, warned):
    database.run(rejected_sales.record, warned.account_id, SOLD_OUT, replace(MONTH, is_gift=True))
    assert database.rows("SELECT 1 FROM countdown")
