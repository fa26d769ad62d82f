"""Paginate payments and calculate their totals."""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass

from peewee import SQL, Case, ColumnBase, Expression, fn

from cloudgrpc.core.payments import transaction_ids
from cloudgrpc.core.payments.payment_states import OPEN, PaymentState
from cloudgrpc.meta.accounts.models import Account
from cloudgrpc.meta.db import rows
from cloudgrpc.meta.payments.models import IS_REAL_MONEY, JoinedRequest, Payment, TransactionAlias, is_test_sale

DAY_US = 86_400_000_000

# Like revenue, this leaves out test payments and free vouchers. A gift counts through its purchase.
_SOLD_BYTES = Case(None, [(IS_REAL_MONEY & (Payment.amount_xaf > 0), Payment.storage_bytes)], 0)

# The creation time and ID of the last payment on a page. The next page starts after it.
PageCursor = tuple[int, str]


@dataclass(frozen=True)
class PaymentListFilter:
    """Criteria for listing payments. None and empty values match everything.

    Times are microseconds since 1970.
    """

    account_id: str = ""
    # An account ID, or the email address that the customer had at the time of purchase.
    user: str = ""
    state: str = ""
    since: int | None = None
    until: int | None = None
    only_attention: bool = False
    id_begins: str = ""
    # A reference from either Campay or the mobile network.
    reference: str = ""
    # Whether `since` and `until` apply to the date paid, as in the shop report, instead of the date started.
    by_date_paid: bool = False

    def build_condition(self) -> Expression:
        clause = Payment.payment_id != ""
        if self.account_id:
            clause &= Payment.account_id == self.account_id
        if self.user:
            # A payment keeps the email address it was made with, but the account's address may have changed since.
            owner_id = Account.select(Account.account_id).where(Account.email == self.user.lower()).scalar()
            clause &= (Payment.account_id == (owner_id or self.user)) | (Payment.email == self.user.lower())
        if self.state:
            clause &= Payment.state == self.state
        dated_at = Payment.completed_at if self.by_date_paid else Payment.created_at
        if self.by_date_paid:
            clause &= Payment.completed_at.is_null(False)
        if self.since is not None:
            clause &= dated_at >= self.since
        if self.until is not None:
            clause &= dated_at < self.until
        if self.only_attention:
            # Written exactly as in the partial index, or SQLite wouldn't use the index.
            clause &= SQL("attention <> ''")
        if self.id_begins:
            # IDs are hexadecimal, so appending "g" sorts after every ID with this prefix.
            clause &= (Payment.payment_id >= self.id_begins) & (Payment.payment_id < self.id_begins + "g")
        if self.reference:
            key = transaction_ids.make_key(self.reference)
            aliased = TransactionAlias.select(TransactionAlias.payment_id).where(
                TransactionAlias.transaction_key == key
            )
            clause &= (
                (Payment.reference == self.reference)
                | (Payment.operator_reference == self.reference.upper())
                | (Payment.transaction_key == key)
                | (Payment.payment_id == aliased)
            )
        return clause


@dataclass(frozen=True)
class PaymentTotals:
    """Totals for the selected payments.

    `days` maps the start of each day, in microseconds since 1970, to its revenue and number of completed payments.
    """

    # The amounts only include payments in this currency. The counts and `sold_bytes` include all currencies.
    currency: str
    # Any other currencies that the selected payments were paid in.
    other_currencies: list[str]
    by_state: dict[str, int]
    unclear: int
    attention: int
    revenue_xaf: int
    refunded_xaf: int
    sold_bytes: int
    # The amount paid (including refunded payments) and the fees in cents, per mode.
    by_mode: dict[str, tuple[int, int]]
    days: dict[int, tuple[int, int]]
    test_days: dict[int, tuple[int, int]]


def get_page(
    payment_filter: PaymentListFilter, after: PageCursor | None, limit: int
) -> tuple[list[Payment], PageCursor | None]:
    """Return a page of payments, newest first, and the next page's `after` cursor (None at the end)."""
    condition = payment_filter.build_condition()
    if after:
        earlier = (Payment.created_at == after[0]) & (Payment.payment_id < after[1])
        condition &= (Payment.created_at < after[0]) | earlier
    query = Payment.select().where(condition).order_by(Payment.created_at.desc(), Payment.payment_id.desc())
    results = list(query.limit(limit + 1))
    last = results[limit - 1] if len(results) > limit else None
    return results[:limit], (last.created_at, last.payment_id) if last else None


def calculate_totals(payment_filter: PaymentListFilter, currency: str, campay_mode: str = "") -> PaymentTotals:
    """Calculate totals for the payments that match a filter.

    Revenue and sold storage exclude refunded payments. Amounts only include payments in `currency`. Test payments
    are left out of every amount except `by_mode` and `test_days`.
    """
    condition = payment_filter.build_condition()
    is_in_currency = Payment.currency == currency
    is_paid = Payment.completed_at.is_null(False)
    amount_in_currency = Case(None, [(is_in_currency & IS_REAL_MONEY, Payment.amount_xaf)], 0)
    by_state = rows(
        Payment.select(Payment.state, fn.COUNT(Payment.payment_id), fn.SUM(amount_in_currency), fn.SUM(_SOLD_BYTES))
        .where(condition)
        .group_by(Payment.state)
    )
    counts = {state: count for state, count, _, _ in by_state}
    money = {state: int(amount) for state, _, amount, _ in by_state}
    sizes = {state: int(size) for state, _, _, size in by_state}
    paid = Payment.select(Payment.mode, fn.SUM(Payment.amount_xaf), fn.SUM(Payment.fee_cents)).group_by(Payment.mode)
    by_mode = rows(paid.where(condition & is_paid & is_in_currency))
    others = rows(
        Payment.select(Payment.currency).where(condition & is_paid & IS_REAL_MONEY & ~is_in_currency).distinct()
    )
    return PaymentTotals(
        currency=currency,
        other_currencies=sorted(code for (code,) in others),
        by_mode={mode: (int(amount), int(fees or 0)) for mode, amount, fees in by_mode},
        by_state=counts,
        # Campay may have received a collection request for these payments, but hasn't acknowledged it.
        unclear=Payment.select().where(condition & Payment.is_unclear).count(),
        # These payments need admin review.
        attention=Payment.select().where(condition & (Payment.attention != "")).count(),
        revenue_xaf=money.get(PaymentState.COMPLETED, 0),
        refunded_xaf=money.get(PaymentState.REFUNDED, 0),
        sold_bytes=sizes.get(PaymentState.COMPLETED, 0),
        days=_compute_daily_totals(condition & is_in_currency & IS_REAL_MONEY),
        test_days=_compute_daily_totals(condition & is_in_currency & is_test_sale(campay_mode)),
    )


def _compute_daily_totals(condition: ColumnBase) -> dict[int, tuple[int, int]]:
    """Return each day's revenue and number of completed payments, excluding refunded and free ones."""
    completed = condition & (Payment.state == PaymentState.COMPLETED) & (Payment.amount_xaf > 0)
    # Integer division rounds down to the start of the day. Don't use %, which peewee translates to LIKE.
    day = Payment.completed_at / DAY_US * DAY_US
    query = Payment.select(day, fn.SUM(Payment.amount_xaf), fn.COUNT(Payment.payment_id)).where(completed)
    return {
        int(day_start): (int(amount), count) for day_start, amount, count in rows(query.group_by(day).order_by(day))
    }


def has_real_payments() -> bool:
    """Return whether real money has been paid or is being confirmed. Free vouchers and unpaid orders don't count."""
    may_be_paid = Payment.completed_at.is_null(False) | (Payment.state == PaymentState.PROCESSING)
    return Payment.select().where(IS_REAL_MONEY, Payment.amount_xaf > 0, may_be_paid).exists()


def summarise_purchases(account_id: str) -> tuple[dict[str, int], dict[str, str], dict[str, str]]:
    """Return an account's purchase counts, open payment IDs and open gift IDs, each keyed by tier.

    The counts only include what the account bought for itself. A gift whose transfer has been claimed is left out,
    because it doesn't block the next gift.
    """
    counts: dict[str, int] = defaultdict(int)
    open_payments: dict[str, str] = {}
    open_gifts: dict[str, str] = {}
    query = Payment.select(Payment.tier_id, Payment.state, Payment.payment_id, Payment.is_gift)
    query = query.where(Payment.account_id == account_id, ~Payment.is_gift | Payment.transaction_key.is_null())
    for tier_id, state, payment_id, is_gift in rows(query):
        if state == PaymentState.COMPLETED and not is_gift:
            counts[tier_id] += 1
        elif state in OPEN and is_gift:
            open_gifts[tier_id] = payment_id
        elif state in OPEN:
            open_payments[tier_id] = payment_id
    return counts, open_payments, open_gifts


def get_joined_requests(account_id: str) -> dict[str, list[str]]:
    """Map each of the account's payments to the IDs of the requests that joined it."""
    request_ids: dict[str, list[str]] = {}
    query = JoinedRequest.select(JoinedRequest.payment, JoinedRequest.request_id)
    for payment_id, request_id in rows(query.where(JoinedRequest.account_id == account_id)):
        request_ids.setdefault(payment_id, []).append(request_id)
    return request_ids


def get_quota_and_usage(account_id: str) -> tuple[int, int]:
    quota, used = rows(Account.select(Account.quota_bytes, Account.used_bytes).where(Account.account_id == account_id))[
        0
    ]
    return quota, used
