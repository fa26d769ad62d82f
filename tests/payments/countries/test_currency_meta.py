"""Test that each sale keeps its currency in the metadata: in totals, in receipts and after a restore."""

from __future__ import annotations

from dataclasses import replace

import pytest

from cloudgrpc.core.accounts.site import SiteSettings
from cloudgrpc.core.payments.payment_states import CampayHistoryEntry
from cloudgrpc.gateway.meta.accounts import site
from cloudgrpc.gateway.meta.backups import money_replay
from cloudgrpc.gateway.meta.monitoring import cluster_totals, overview
from cloudgrpc.gateway.meta.payments import payment_lists, payment_rebuild, payments, shop_report, vouchers
from cloudgrpc.gateway.meta.payments.models import Payment, Voucher
from support.metadata.backups import another_database, back_up, journal_records, restore
from support.metadata.payments import GENEROUS_POLICY
from support.metadata.purchases import MONTH, buy

pytestmark = pytest.mark.quick

IN_SHILLINGS = replace(MONTH, price_xaf=100, amount_xaf=100, currency="KES")
TIER = {"tier_id": "month", "name": "Month", "storage_mb": 10, "price_xaf": 100}


@pytest.mark.parametrize("mode", ["sandbox", "demo"])
def test_totals_leave_out_test_payments(database, alice, mode):
    buy(database, alice)
    database.sql(f"UPDATE payment SET mode = '{mode}', amount_xaf = 10")
    buy(database, alice)
    assert database.read(cluster_totals.count, 1).revenue == {"XAF": 500}
    assert database.read(overview.get_overview).revenue_today == {"XAF": 500}
    assert [month.sales for month in database.read(shop_report.build, 0).months.values()] == [500]
    totals = database.read(payment_lists.calculate_totals, payment_lists.PaymentListFilter(), "XAF")
    assert (totals.money.revenue, [(day.revenue, day.payments) for day in totals.days.values()], totals.by_state) == (
        500,
        [(500, 1)],
        {"completed": 2},
    )


@pytest.mark.parametrize(("campay_mode", "amounts"), [("demo", [10]), ("production", []), ("", [])])
def test_test_sales_are_only_reported_in_test_mode(database, alice, campay_mode, amounts):
    buy(database, alice)
    database.sql("UPDATE payment SET mode = 'demo', amount_xaf = 10")
    buy(database, alice)
    today = database.read(overview.get_overview, campay_mode)
    assert (list(today.test_sales_today.values()), today.revenue_today) == (amounts, {"XAF": 500})
    months = database.read(shop_report.build, 0, campay_mode).test_months
    assert [month.sales for month in months.values()] == amounts
    totals = database.read(payment_lists.calculate_totals, payment_lists.PaymentListFilter(), "XAF", campay_mode)
    assert ([day.revenue for day in totals.test_days.values()], totals.money.revenue) == (amounts, 500)


def test_totals_keep_currencies_separate(database, alice):
    buy(database, alice)
    buy(database, alice, IN_SHILLINGS)
    both = {"XAF": 500, "KES": 100}
    assert database.read(cluster_totals.count, 1).revenue == both
    assert database.read(overview.get_overview).revenue_today == both
    months = database.read(shop_report.build, 0).months
    assert {currency: sums.sales for (_, currency), sums in months.items()} == both
    totals = database.read(payment_lists.calculate_totals, payment_lists.PaymentListFilter(), "KES")
    assert (totals.money.revenue, totals.by_mode, totals.other_currencies) == (100, {"production": (100, 0)}, ["XAF"])
    assert [(day.revenue, day.payments) for day in totals.days.values()] == [(100, 1)]


def test_prices_are_offered_only_in_their_original_currency(database):
    def prices_after(**values):
        database.run(site.change, SiteSettings(), values, [], "boss")
        return [tier.price_xaf for tier in database.read(site.get_current, SiteSettings()).tiers]

    assert prices_after(tiers=[TIER]) == [100]
    assert prices_after(currency="KES") == []
    assert prices_after(tiers=[TIER]) == [100]
    assert prices_after(country="UG") == [100]
    assert prices_after(currency="XAF") == []
    assert prices_after(currency="XOF", tiers=[TIER]) == [100]


@pytest.mark.lengthy
@pytest.mark.parametrize("is_of_earlier_release", [False, True])
def test_journal_replay_restores_currency_of_each_sale(database, alice, request, tmp_path, is_of_earlier_release):
    backup = back_up(database)
    database.run(vouchers.add, ["a" * 64, "b" * 64], IN_SHILLINGS, "", "boss")
    assert database.run(vouchers.redeem, alice, "a" * 64, GENEROUS_POLICY, "").currency == "KES"
    assert '"currency": "KES"' in database.rows("SELECT facts FROM notice WHERE kind = 'receipt'")[0][0]
    records = journal_records(database)
    if is_of_earlier_release:
        for row in [*records.rows[Payment].values(), *records.rows[Voucher].values()]:
            del row["currency"]
    with another_database(request, "postgres" if database.is_postgres else "sqlite", tmp_path / "restored") as restored:
        restore(restored, backup)
        restored.run(money_replay.replay, records)
        currencies = restored.rows("SELECT currency FROM payment UNION ALL SELECT currency FROM voucher")
        assert currencies == [("XAF" if is_of_earlier_release else "KES",)] * 3


def test_rebuilt_payment_does_not_invent_price_or_storage(database):
    database.run(payment_rebuild.add, CampayHistoryEntry("reference", "a" * 32, None, "SUCCESSFUL"), "production")
    payment = database.read(payments.get_payment, "a" * 32)
    assert (payment.price_xaf, payment.storage_bytes) == (0, 0)
