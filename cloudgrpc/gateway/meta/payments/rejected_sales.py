"""Remember the customers who couldn't buy storage because it was sold out, so that the admin is warned."""

from __future__ import annotations

from typing import TYPE_CHECKING

from peewee import fn

from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.monitoring.admin_warnings import SalesRejected
from cloudgrpc.gateway.meta.accounts import overcommit
from cloudgrpc.gateway.meta.db import now, rows
from cloudgrpc.gateway.meta.payments import paid_storage
from cloudgrpc.gateway.meta.payments.models import RejectedSale
from cloudgrpc.gateway.meta.payments.payments import MAX_QUOTA, restart_countdown

if TYPE_CHECKING:
    from cloudgrpc.core.payments.offers import StorageOffer
    from cloudgrpc.gateway.meta.accounts.models import Account
    from cloudgrpc.gateway.meta.accounts.overcommit import OvercommitPolicy

WARNING_US = 7 * DAY_US


def record(account_id: str, policy: OvercommitPolicy, offer: StorageOffer | None = None) -> None:
    """Record a rejection, and restart the deletion countdown of a customer who was trying to keep their files.

    `offer` is None for a voucher. Call this in a new transaction, because the sale's own has been rolled back.
    """
    if account := paid_storage.lock_account(account_id):
        if offer is None or _is_needed(account, offer):
            restart_countdown(account_id)
        limit_bytes = _compute_limit_bytes(policy)
        # A customer who keeps trying mustn't send the admin a new alert each time.
        is_outdated = (RejectedSale.rejected_at <= now() - WARNING_US) | (RejectedSale.limit_bytes < limit_bytes)
        RejectedSale.delete().where(RejectedSale.account == account_id, is_outdated).execute()
        RejectedSale.insert(
            account=account_id, limit_bytes=limit_bytes, rejected_at=now()
        ).on_conflict_ignore().execute()


def _is_needed(account: Account, offer: StorageOffer) -> bool:
    """Return whether an order is for the smallest quantity of its tier that fits the account's files, or less.

    Otherwise, anyone could avoid the deletion for ever by ordering more than any server can sell.
    """
    replaced_bytes = paid_storage.get(account.account_id).plan_bytes if offer.days else 0
    one_less_bytes = offer.storage_bytes - offer.storage_bytes // offer.quantity
    return not offer.is_gift and account.quota_bytes - replaced_bytes + one_less_bytes < account.used_bytes


def get_warning(policy: OvercommitPolicy) -> SalesRejected | None:
    """Return a warning about the last week's rejections, except those that predate an increase in capacity."""
    recent = RejectedSale.select(fn.COUNT(RejectedSale.account), fn.MAX(RejectedSale.rejected_at))
    recent = recent.where(RejectedSale.rejected_at > now() - WARNING_US)
    count, latest_at = rows(recent)[0]
    if count:
        count, latest_at = rows(recent.where(RejectedSale.limit_bytes >= _compute_limit_bytes(policy)))[0]
    return SalesRejected(count=count, latest_at=latest_at) if count else None


def _compute_limit_bytes(policy: OvercommitPolicy) -> int:
    # With a huge overcommit factor, the limit wouldn't fit in a column.
    return min(MAX_QUOTA, overcommit.compute_limit_bytes(policy))
