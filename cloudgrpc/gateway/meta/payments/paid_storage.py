"""Read what accounts have paid for, and save the effect on their quotas. See `core.payments.paid_storage`."""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING

from cloudgrpc.core.payments.offers import TRANSFER
from cloudgrpc.core.payments.paid_storage import PaidStorage, QuotaParts, compute_paid_storage
from cloudgrpc.core.payments.payment_states import PaymentState
from cloudgrpc.core.payments.plans import ClaimedRenewal, PlanPurchase
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.db import locked, rows
from cloudgrpc.gateway.meta.payments.models import Payment, Plan, StorageGrant

if TYPE_CHECKING:
    from collections.abc import Sequence


def get(account_id: str, at: int | None = None) -> PaidStorage:
    """Return an account's paid storage at a given time, or by default the paid storage that its quota includes."""
    if at is None:
        return get_many([account_id])[account_id]
    return compute_paid_storage(list_purchases(account_id), list_claimed_renewals(account_id), at)


def get_many(account_ids: Sequence[str]) -> dict[str, PaidStorage]:
    """Return the paid storage that each account's quota includes."""
    purchases = _load_purchases(account_ids)
    customer_ids = list(purchases)
    renewals = _load_claimed_renewals(customer_ids) if customer_ids else {}
    settled = Plan.select(Plan.account, Plan.settled_at).where(Plan.account.in_(customer_ids))
    settled_times = dict(rows(settled)) if customer_ids else {}
    return {
        account_id: compute_paid_storage(
            purchases.get(account_id, []), renewals.get(account_id, []), settled_times.get(account_id, 0)
        )
        for account_id in account_ids
    }


def list_purchases(account_id: str) -> list[PlanPurchase]:
    return _load_purchases([account_id]).get(account_id, [])


def list_claimed_renewals(account_id: str) -> list[ClaimedRenewal]:
    """Return the account's transfers for time-limited storage that are awaiting admin review."""
    return _load_claimed_renewals([account_id]).get(account_id, [])


def get_quota_parts(account: Account) -> QuotaParts:
    """Return the parts of an account's quota as they were last saved, for a caller that is about to change them."""
    return split_quota(account, _get_counted_bytes(account.account_id))


def split_quota(account: Account, paid_bytes: int) -> QuotaParts:
    return QuotaParts(account.quota_bytes, paid_bytes, account.cut_free_bytes)


def save_quota(account: Account, parts: QuotaParts) -> None:
    """Save a locked account's quota."""
    if (parts.total_bytes, parts.cut_free_bytes) != (account.quota_bytes, account.cut_free_bytes):
        change = Account.update(quota_bytes=parts.total_bytes, cut_free_bytes=parts.cut_free_bytes)
        change.where(Account.account_id == account.account_id).execute()


def end_cut(account_id: str) -> None:
    """Give back any paid storage that an admin took away. Call this before saving a new purchase's grant."""
    if account := lock_account(account_id):
        save_quota(account, get_quota_parts(account).without_cut())


def apply_permanent_change(account_id: str, change_bytes: int) -> None:
    """Update a quota after a grant of permanent storage has been saved, or taken back (a negative change)."""
    if account := lock_account(account_id):
        paid_bytes = _get_counted_bytes(account_id)
        save_quota(account, split_quota(account, paid_bytes - change_bytes).with_paid(paid_bytes))


def lock_account(account_id: str) -> Account | None:
    """Lock and return an account, or return None if it has been removed."""
    account: Account | None = locked(
        Account.select().where(Account.account_id == account_id, Account.root_id != "")
    ).first()
    return account


def _get_counted_bytes(account_id: str) -> int:
    """Return the permanent storage, plus the plan's storage that `plans.settle` last added to the quota.

    The plan may have changed since. For example, confirming a claimed renewal ends its extension.
    """
    plan_bytes = Plan.select(Plan.storage_bytes).where(Plan.account == account_id).scalar() or 0
    return get(account_id).permanent_bytes + int(plan_bytes)


def _load_purchases(account_ids: Sequence[str]) -> dict[str, list[PlanPurchase]]:
    """Return the purchases of those accounts that have any, oldest first."""
    query = StorageGrant.select(
        Payment.account_id,
        # The fields of `PlanPurchase`, in order.
        Payment.payment_id,
        Payment.storage_bytes,
        Payment.days,
        Payment.price_xaf,
        StorageGrant.granted_at,
        StorageGrant.is_gift,
        Payment.currency,
        StorageGrant.converts_before,
        StorageGrant.taken_back_at,
    )
    query = query.join(Payment).where(StorageGrant.account_id.in_(account_ids))
    purchases = defaultdict(list)
    for account_id, *fields in rows(query):
        purchases[account_id].append(PlanPurchase(*fields))
    # With ORDER BY, PostgreSQL may read every grant through the index on `granted_at`.
    return {account_id: sorted(own, key=lambda item: item.granted_at) for account_id, own in purchases.items()}


def _load_claimed_renewals(account_ids: Sequence[str]) -> dict[str, list[ClaimedRenewal]]:
    is_open_claim = (Payment.mode == TRANSFER) & (Payment.state == PaymentState.PROCESSING)
    query = Payment.select(Payment.account_id, Payment.storage_bytes, Payment.claimed_at)
    query = query.where(Payment.account_id.in_(account_ids), Payment.days > 0, ~Payment.is_gift, is_open_claim)
    renewals = defaultdict(list)
    for account_id, storage_bytes, claimed_at in rows(query):
        renewals[account_id].append(ClaimedRenewal(storage_bytes, claimed_at))
    return renewals
