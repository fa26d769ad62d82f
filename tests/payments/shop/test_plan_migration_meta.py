"""Test that plans bought and refunded in earlier releases keep their dates, on both database engines."""

from __future__ import annotations

import random
from dataclasses import dataclass, replace

import pytest
from peewee import Table

from cloudgrpc import config
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.payments.plans import PlanPurchase, build_timeline
from cloudgrpc.gateway.meta import schema
from cloudgrpc.gateway.meta.models import DATABASE
from cloudgrpc.gateway.meta.payments import plans
from support.metadata.meta_database import database_settings, opened

pytestmark = [pytest.mark.both_databases, pytest.mark.quick, pytest.mark.lengthy]

LAST_MIGRATION_OF_0_9_0 = "0027_places"
# Storage, days and price.
TIERS = [(20, 30, 500), (20, 360, 5000), (50, 7, 400), (50, 30, 900), (100, 30, 2000)]
HISTORIES = 200
STEPS = 10


@dataclass
class Sale:
    purchase: PlanPurchase
    ordered_at: int
    is_from_0_9_0: bool
    receipt_dates: tuple[int | None, int | None] = (None, None)
    is_refunded_in_0_9_0: bool = False


def build_earlier_timeline(sales):
    """Apply the rules of 0.10.0, which worked out what each purchase converted whenever it read a plan."""
    purchases = []
    for sale in sales:
        if sale.is_refunded_in_0_9_0:
            continue
        new = sale.purchase
        refunded_later = [item for item in purchases if (item.refunded_at or 0) > new.granted_at]
        before = build_timeline(
            replace(item, refunded_at=None) if item in refunded_later else item for item in purchases
        )
        is_largest = all(item.storage_bytes < new.storage_bytes for item in before if item.until_at > sale.ordered_at)
        converts = not new.is_gift and (sale.is_from_0_9_0 or is_largest)
        purchases.append(replace(new, converts_before=new.granted_at if converts else 0))
    return build_timeline(purchases)


def make_history(rng, account_id):
    """Return random purchases, gifts and refunds. The server is upgraded from 0.9.0 to 0.10.0 at a random step."""
    sales = []
    at = 100 * DAY_US
    upgrade_step = rng.randint(0, STEPS)
    for step in range(STEPS):
        at += rng.randint(1, rng.choice([1, 10, 40]) * DAY_US)
        unrefunded = [sale for sale in sales if sale.purchase.refunded_at is None]
        if unrefunded and rng.random() < 0.3:
            sale = rng.choice(unrefunded)
            sale.purchase = replace(sale.purchase, refunded_at=at)
            sale.is_refunded_in_0_9_0 = step < upgrade_step
            continue
        purchase = PlanPurchase(f"{account_id}-{step}", *rng.choice(TIERS), at, is_gift=rng.random() < 0.25)
        sale = Sale(purchase, at - rng.choice([0, 5 * DAY_US]), is_from_0_9_0=step < upgrade_step)
        sales.append(sale)
        if not sale.is_from_0_9_0 or rng.random() < 0.9:
            periods = build_earlier_timeline(sales)
            period = next(item for item in periods if item.purchase.payment_id == purchase.payment_id)
            sale.receipt_dates = (period.from_at, period.until_at)
    return sales


def store_history(account_id, sales):
    for sale in sales:
        purchase = sale.purchase
        # Release 0.10.0 took the storage back a microsecond after the refund.
        refunded_at = purchase.refunded_at and purchase.refunded_at - (0 if sale.is_refunded_in_0_9_0 else 1)
        shared = {"payment_id": purchase.payment_id, "account_id": account_id, "storage_bytes": purchase.storage_bytes}
        payment = {
            **dict.fromkeys(("email", "tier_id", "tier_name", "mode", "provider", "phone"), ""),
            **dict(zip(("from_at", "until_at"), sale.receipt_dates, strict=True)),
            "state": "refunded" if refunded_at else "completed",
            "days": purchase.days,
            "price_xaf": purchase.price_xaf,
            "amount_xaf": 0 if purchase.is_gift else purchase.price_xaf,
            "created_at": sale.ordered_at,
            "refunded_at": refunded_at,
        }
        grant = {
            "granted_at": purchase.granted_at,
            "is_timed": True,
            "is_gift": purchase.is_gift,
            "taken_back_at": purchase.refunded_at,
        }
        for table, row in (("payment", shared | payment), ("storage_grant", shared | grant)):
            Table(table, list(row)).bind(DATABASE.obj).insert(**row).execute()


def list_dates(timeline):
    return [(period.purchase.payment_id, period.from_at, period.until_at) for period in timeline]


@pytest.mark.parametrize("engine", ["sqlite", "postgres"])
def test_migration_keeps_dates_of_random_plans(request, tmp_path, keyring, engine):
    rng = random.Random(1)
    histories = {str(number): make_history(rng, str(number)) for number in range(HISTORIES)}
    is_postgres = engine == "postgres"
    settings = database_settings(request.getfixturevalue("postgres_database")) if is_postgres else config.Database()
    with opened(settings, tmp_path) as database:
        database.run(schema.migrate, LAST_MIGRATION_OF_0_9_0)
        for account_id, sales in histories.items():
            database.run(store_history, account_id, sales)
        database.run(schema.migrate)
        for account_id, sales in histories.items():
            timeline = database.read(plans.get_timeline, account_id)
            assert list_dates(timeline) == list_dates(build_earlier_timeline(sales)), sales
