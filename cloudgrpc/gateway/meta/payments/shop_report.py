"""Calculate the admin's shop report."""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass

from peewee import ColumnBase, fn

from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.payments.offers import REAL_MODES
from cloudgrpc.core.payments.plans import RENEWAL_WINDOW_US
from cloudgrpc.core.units import format_rfc3339
from cloudgrpc.gateway.meta.accounts import overcommit
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.db import now, rows
from cloudgrpc.gateway.meta.payments.models import IS_REAL_MONEY, Payment, Plan, is_test_sale
from cloudgrpc.gateway.meta.payments.sales import SalesTotals, sum_by_day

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

    `months` has the totals for each UTC month and currency, such as ("2026-03", "KES").

    `ending` lists the email address, storage and expiry time of each plan that expires soon. `ended` and `renewed`
    count the paid periods that expired in the last year, and how many of them were renewed.
    """

    months: dict[tuple[str, str], SalesTotals]
    test_months: dict[tuple[str, str], SalesTotals]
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


def _compute_monthly_totals(condition: ColumnBase) -> dict[tuple[str, str], SalesTotals]:
    months: dict[tuple[str, str], SalesTotals] = defaultdict(SalesTotals)
    for (day_at, currency), totals in sum_by_day(condition).items():
        months[format_rfc3339(day_at)[:7], currency] += totals
    return {key: months[key] for key in sorted(months)}


def _count_renewals(moment: int) -> tuple[int, int]:
    """Count the expired periods and their renewals. Free vouchers, gifts and test payments count as neither."""
    later = Payment.alias()
    follows = (later.completed_at > Payment.completed_at) & (later.completed_at < Payment.until_at + RENEWAL_WINDOW_US)
    renewal = later.select(later.payment_id).where(later.account_id == Payment.account_id, later.days > 0, follows)
    renewal = renewal.where(~later.is_gift, later.mode.in_(REAL_MODES), later.amount_xaf > 0)
    expired = Payment.select().where(Payment.until_at.between(moment - YEAR_US, moment), Payment.refunded_at.is_null())
    expired = expired.where(IS_REAL_MONEY, Payment.amount_xaf > 0)
    return expired.count(), expired.where(fn.EXISTS(renewal.where(later.refunded_at.is_null()))).count()


def _sum_accounts(condition: ColumnBase) -> AccountGroupTotals:
    sums = Account.select(fn.COUNT(Account.account_id), fn.SUM(Account.quota_bytes), fn.SUM(Account.used_bytes))
    return AccountGroupTotals(*(int(value or 0) for value in rows(sums.where(Account.root_id != "", condition))[0]))
