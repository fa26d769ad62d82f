"""Limit the sum of all accounts' quotas. `core.accounts.quota` calculates the limit."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from peewee import SQL, Select, fn

from cloudgrpc.core.accounts import quota
from cloudgrpc.core.units import format_size
from cloudgrpc.meta.db import locked
from cloudgrpc.meta.models import DATABASE, Account, Cluster, Node
from cloudgrpc.meta.payment_models import Payment
from cloudgrpc.meta.prepared import prepared

if TYPE_CHECKING:
    from cloudgrpc.errors import Limit


@dataclass(frozen=True)
class OvercommitPolicy:
    """The quota of a new account, and the settings that limit the sum of all quotas."""

    new_account_bytes: int
    copies: int
    overcommit: float


def take_turn() -> None:
    """Let only one transaction at a time raise quotas. Otherwise two could both take the last available storage."""
    prepared(lambda: locked(Cluster.select(Cluster.cluster_id))).all()


def check(needed: int, policy: OvercommitPolicy, refusal: type[Limit]) -> None:
    """Check that the sum of all quotas may grow by `needed` bytes.

    Raises: an error of the type `refusal`, which contains the sizes.
    """
    take_turn()
    capacity, promised = capacity_and_promised()
    limit = quota.promise_limit(capacity, policy.copies, policy.overcommit)
    if promised + needed > limit:
        raise refusal(needed=format_size(needed), promised=format_size(promised), limit=format_size(limit))


def capacity_and_promised() -> tuple[int, int]:
    """Return the capacity of the online nodes and the sum of all quotas, in bytes.

    The sum includes storage that open payments will add to quotas.
    """
    capacity, quotas, under_way = (int(each or 0) for each in prepared(lambda: _SUMS).one())
    return capacity, quotas + under_way


# One statement, because a payment that completes between two statements would be counted in neither. The states are
# literals, because SQLite uses a partial index only if the query repeats its condition.
_SUMS = Select(
    columns=[
        Node.select(fn.SUM(Node.capacity_bytes)).where(Node.is_online),
        Account.select(fn.SUM(Account.quota_bytes)),
        Payment.select(fn.SUM(Payment.storage_bytes)).where(SQL("state IN ('pending', 'processing')")),
    ]
).bind(DATABASE)
