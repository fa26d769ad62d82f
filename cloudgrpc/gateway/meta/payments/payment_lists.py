"""Paginate payments and calculate their totals."""

from __future__ import annotations

import re
from collections import defaultdict
from dataclasses import dataclass, replace

from peewee import SQL, Case, ColumnBase, Expression, fn

from cloudgrpc.core.monitoring.admin_warnings import MoneyOwed
from cloudgrpc.core.payments import phone, transaction_ids
from cloudgrpc.core.payments.payment_states import OPEN, PaymentState
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.db import rows
from cloudgrpc.gateway.meta.payments import text_search
from cloudgrpc.gateway.meta.payments.models import (
    IS_OWED,
    IS_REAL_MONEY,
    JoinedRequest,
    Payment,
    TransactionAlias,
    is_test_sale,
)
from cloudgrpc.gateway.meta.payments.sales import SalesTotals, sum_by_day

# Any shorter prefix of a payment ID could also be a receipt number or an amount.
MIN_SEARCHED_ID_DIGITS = 6
MIN_SEARCHED_PHONE_DIGITS = 8
# Campay's phone numbers are all in Cameroon.
CAMPAY_CALLING_CODE = "237"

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
    # A name, number, reference or amount on the receipt.
    search: str = ""
    only_owed: bool = False

    def _build_date_condition(self) -> Expression:
        dated_at = Payment.completed_at if self.by_date_paid else Payment.created_at
        clause = Payment.payment_id != ""
        if self.by_date_paid:
            clause &= Payment.completed_at.is_null(False)
        if self.since is not None:
            clause &= dated_at >= self.since
        if self.until is not None:
            clause &= dated_at < self.until
        return clause

    def build_condition(self) -> Expression:
        clause = self._build_date_condition()
        if self.account_id:
            clause &= Payment.account_id == self.account_id
        if self.user:
            # A payment keeps the email address it was made with, but the account's address may have changed since.
            owner_id = Account.select(Account.account_id).where(Account.email == self.user.lower()).scalar()
            clause &= (Payment.account_id == (owner_id or self.user)) | (Payment.email == self.user.lower())
        if self.state:
            clause &= Payment.state == self.state
        if self.only_attention:
            # Written exactly as in the partial index, or SQLite wouldn't use the index.
            clause &= SQL("attention <> ''")
        if self.id_begins:
            # IDs are hexadecimal, so appending "g" sorts after every ID with this prefix.
            clause &= (Payment.payment_id >= self.id_begins) & (Payment.payment_id < self.id_begins + "g")
        if self.reference:
            clause &= _has_reference(self.reference)
        if self.search:
            clause &= _is_on_receipt(self.search)
        if self.only_owed:
            clause &= IS_OWED
        return clause


def _has_reference(reference: str) -> Expression:
    key = transaction_ids.make_key(reference)
    aliased = TransactionAlias.select(TransactionAlias.payment_id).where(TransactionAlias.transaction_key == key)
    return (
        (Payment.reference == reference)
        | (Payment.operator_reference == reference.upper())
        | (Payment.transaction_key == key)
        | (Payment.payment_id == aliased)
    )


def _is_on_receipt(text: str) -> Expression:
    """Match the payments whose receipt shows this text. Numbers and IDs may be typed with spaces between groups."""
    clause = _has_reference(text.rstrip("."))
    for column in (Payment.email, Payment.tier_name, Payment.payer, Payment.place_name, Payment.refund_reason):
        # Short numbers appear in too many addresses and phone numbers.
        if not text.isdigit() or len(text) >= MIN_SEARCHED_ID_DIGITS:
            clause |= text_search.contains(column, text)
    customers = Account.select(Account.account_id).where(
        text_search.contains(Account.full_name, text) | (Account.email == text.lower())
    )
    clause |= Payment.account_id.in_(customers)
    compact = re.sub(r"[\s,+#-]", "", text).lower()
    clause |= fn.REPLACE(Payment.place_number, " ", "") == (compact or text)
    if len(compact) >= MIN_SEARCHED_ID_DIGITS:
        clause |= Payment.payment_id.startswith(compact)
    if number := re.fullmatch(r"([0-9]{1,15})(?:[a-z]{3,4})?", compact):
        for number_column in (Payment.receipt_number, Payment.amount_xaf, Payment.received_amount):
            clause |= number_column == int(number[1])
    if re.fullmatch(f"[0-9*•]{{{MIN_SEARCHED_PHONE_DIGITS},}}", compact):
        masked = [phone.mask(compact), phone.mask(CAMPAY_CALLING_CODE + compact)]
        clause |= Payment.phone.in_(masked) | Payment.payer.endswith(compact.lstrip("0") or compact)
    return clause


@dataclass(frozen=True)
class PaymentTotals:
    """Totals for the selected payments.

    `days` maps the start of each day, in microseconds since 1970, to its totals.
    """

    # The amounts only include payments in this currency. The counts and `sold_bytes` include all currencies.
    currency: str
    # Any other currencies that the selected payments were paid in.
    other_currencies: list[str]
    by_state: dict[str, int]
    unclear: int
    attention: int
    sold_bytes: int
    # The amount paid (including refunded payments) and the fees in cents, per mode.
    by_mode: dict[str, tuple[int, int]]
    days: dict[int, SalesTotals]
    test_days: dict[int, SalesTotals]

    @property
    def money(self) -> SalesTotals:
        return sum(self.days.values(), SalesTotals())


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

    Amounts only include payments in `currency`, and always go by the date that the money moved. Test payments are left
    out of every amount except `by_mode` and `test_days`. Sold storage excludes refunded payments.
    """
    condition = payment_filter.build_condition()
    is_in_currency = Payment.currency == currency
    is_paid = replace(payment_filter, by_date_paid=True).build_condition()
    states = Payment.select(Payment.state, fn.COUNT(Payment.payment_id), fn.SUM(_SOLD_BYTES)).group_by(Payment.state)
    by_state = rows(states.where(condition))
    counts = {state: count for state, count, _ in by_state}
    sizes = {state: int(size) for state, _, size in by_state}
    paid = Payment.select(Payment.mode, fn.SUM(Payment.amount_xaf), fn.SUM(Payment.fee_cents)).group_by(Payment.mode)
    by_mode = rows(paid.where(is_paid & is_in_currency))
    others = rows(Payment.select(Payment.currency).where(is_paid & IS_REAL_MONEY & ~is_in_currency).distinct())
    return PaymentTotals(
        currency=currency,
        other_currencies=sorted(code for (code,) in others),
        by_mode={mode: (int(amount), int(fees or 0)) for mode, amount, fees in by_mode},
        by_state=counts,
        # Campay may have received a collection request for these payments, but hasn't acknowledged it.
        unclear=Payment.select().where(condition & Payment.is_unclear).count(),
        # These payments need admin review.
        attention=Payment.select().where(condition & (Payment.attention != "")).count(),
        sold_bytes=sizes.get(PaymentState.COMPLETED, 0),
        days=_compute_daily_totals(payment_filter, is_in_currency & IS_REAL_MONEY),
        test_days=_compute_daily_totals(payment_filter, is_in_currency & is_test_sale(campay_mode)),
    )


def _compute_daily_totals(payment_filter: PaymentListFilter, condition: ColumnBase) -> dict[int, SalesTotals]:
    undated = replace(payment_filter, since=None, until=None).build_condition()
    days = sum_by_day(undated & condition, payment_filter.since, payment_filter.until)
    return {day_at: totals for (day_at, _), totals in days.items()}


def get_owed_warning() -> MoneyOwed | None:
    owed = Payment.select(fn.COUNT(Payment.payment_id), fn.MAX(Payment.claimed_at)).where(IS_OWED)
    count, latest_at = rows(owed)[0]
    return MoneyOwed(count=count, latest_at=latest_at or 0) if count else None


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
