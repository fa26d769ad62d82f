"""Calculate the admin's shop report."""

from __future__ import annotations

from collections import Counter, defaultdict
from dataclasses import dataclass

from peewee import ColumnBase, fn

from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.payments.plans import RENEWAL_WINDOW_US
from cloudgrpc.core.units import format_rfc3339
from cloudgrpc.meta.accounts import overcommit
from cloudgrpc.meta.accounts.models import Account
from cloudgrpc.meta.db import now, rows
from cloudgrpc.meta.payments.models import IS_REAL_MONEY, Payment, Plan, is_test_sale

EXPIRING_SOON_US = 14 * DAY_US

YEAR_US = 365 * DAY_US
MAX_EXPIRING_PLANS = 200


@dataclass(frozen=True)
class AccountGroupTotals:
    accounts: int
    quota_bytes: int
    used_bytes: int


@dataclass(frozen=True)
class ShopReport:
    """Sales, renewal and usage figures for the shop.

    `months` maps each UTC month and currency to its `revenue_xaf`, `payments`, `fees_cents` and `refunded_xaf`. A
    refund counts in the month it was made.

    `ending` lists the email address, storage and expiry time of each plan that expires soon. `ended` and `renewed`
    count the periods that expired in the last year, and how many of them were renewed.
    """

    months: dict[tuple[str, str], Counter[str]]
    test_months: dict[tuple[str, str], Counter[str]]
    ending: list[tuple[str, int, int]]
    ended: int
    renewed: int
    free: AccountGroupTotals
    paying: AccountGroupTotals


def build(free_bytes: int, campay_mode: str = "") -> ShopReport:
    current_time = now()
    is_free = overcommit.is_free(free_bytes)
    expiring = Plan.select(Account.email, Plan.storage_bytes, Plan.until_at).join(Account)
    expiring = expiring.where(Plan.storage_bytes > 0, Plan.until_at < current_time + EXPIRING_SOON_US).order_by(
        Plan.until_at
    )
    return ShopReport(
        _compute_monthly_totals(IS_REAL_MONEY),
        _compute_monthly_totals(is_test_sale(campay_mode)),
        rows(expiring.limit(MAX_EXPIRING_PLANS)),
        *_count_renewals(current_time),
        _sum_accounts(is_free),
        _sum_accounts(~is_free),
    )


def _compute_monthly_totals(condition: ColumnBase) -> dict[tuple[str, str], Counter[str]]:
    """Total the revenue, payments, fees and refunds by UTC month and currency, e.g. ("2026-03", "KES").

    A refunded payment stays in its original month's revenue, and the refund counts in the month it was made.
    """
    months: dict[tuple[str, str], Counter[str]] = defaultdict(Counter)
    for column, name in ((Payment.completed_at, "revenue_xaf"), (Payment.refunded_at, "refunded_xaf")):
        day = column / DAY_US * DAY_US
        sums = fn.SUM(Payment.amount_xaf), fn.COUNT(Payment.payment_id), fn.SUM(Payment.fee_cents)
        query = Payment.select(day, Payment.currency, *sums).group_by(day, Payment.currency)
        query = query.where(column.is_null(False), condition)
        # Redeeming a gift or a free voucher has no amount and isn't a sale.
        query = query.where(Payment.amount_xaf > 0)
        for day_at, currency, amount, count, fees in rows(query):
            extra = {"payments": count, "fees_cents": int(fees or 0)} if name == "revenue_xaf" else {}
            months[format_rfc3339(day_at)[:7], currency].update({name: int(amount), **extra})
    return dict(sorted(months.items()))


def _count_renewals(moment: int) -> tuple[int, int]:
    later = Payment.alias()
    follows = (later.completed_at > Payment.completed_at) & (later.completed_at < Payment.until_at + RENEWAL_WINDOW_US)
    renewal = later.select(later.payment_id).where(later.account_id == Payment.account_id, later.days > 0, follows)
    renewal = renewal.where(~later.is_gift)
    expired = Payment.select().where(Payment.until_at.between(moment - YEAR_US, moment), Payment.refunded_at.is_null())
    return expired.count(), expired.where(fn.EXISTS(renewal.where(later.refunded_at.is_null()))).count()


def _sum_accounts(condition: ColumnBase) -> AccountGroupTotals:
    sums = Account.select(fn.COUNT(Account.account_id), fn.SUM(Account.quota_bytes), fn.SUM(Account.used_bytes))
    return AccountGroupTotals(*(int(value or 0) for value in rows(sums.where(Account.root_id != "", condition))[0]))
