"""Keep quotas in line with disk capacity on a server with shared space, unless an admin has set them."""

from __future__ import annotations

from typing import TYPE_CHECKING

from peewee import Case, ColumnBase, Expression

from cloudgrpc.core.accounts.shared_quotas import TOLERANCE
from cloudgrpc.gateway.meta.accounts import overcommit
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.db import rows

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.accounts.overcommit import OvercommitPolicy


def list_outdated(policy: OvercommitPolicy) -> list[str]:
    """Return the IDs of the accounts that `update_quota` would change."""
    size_bytes = overcommit.compute_limit_bytes(policy)
    # Without any nodes, the cluster's capacity is unknown.
    if not size_bytes:
        return []
    query = Account.select(Account.account_id).where(_is_outdated(policy, size_bytes))
    return [account_id for (account_id,) in rows(query)]


def update_quota(account_id: str, policy: OvercommitPolicy) -> None:
    """Set an account's quota to the cluster's capacity, but never below its used and reserved bytes."""
    size_bytes = overcommit.compute_limit_bytes(policy)
    change = Account.update(quota_bytes=_target_bytes(size_bytes), follows_disks=True, cut_free_bytes=None)
    change.where(Account.account_id == account_id, _is_outdated(policy, size_bytes)).execute()


def _target_bytes(size_bytes: int) -> ColumnBase:
    occupied_bytes = Account.used_bytes + Account.reserved_bytes
    return Case(None, [(occupied_bytes > size_bytes, occupied_bytes)], size_bytes)


def _is_outdated(policy: OvercommitPolicy, size_bytes: int) -> Expression:
    margin_bytes = int(size_bytes * TOLERANCE)
    is_too_small = Account.quota_bytes < size_bytes - margin_bytes
    is_too_large = Account.quota_bytes > _target_bytes(size_bytes) + margin_bytes
    condition = Account.follows_disks & (is_too_small | is_too_large)
    if policy.is_shared_space_implied and overcommit.tracks_capacity(policy):
        # An undecided account starts tracking capacity if it still has the quota that `setup` measured.
        condition |= Account.follows_disks.is_null() & (Account.quota_bytes == policy.new_account_bytes)
    return condition
