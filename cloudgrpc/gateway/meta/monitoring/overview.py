"""Read cluster totals and node details for admins. See `totals_reader` for file and chunk totals."""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass
from typing import TYPE_CHECKING

from peewee import SQL, Case, ColumnBase, ModelSelect, fn

from cloudgrpc.base.text.collation import sort_key
from cloudgrpc.gateway.meta.accounts import overcommit
from cloudgrpc.gateway.meta.accounts.models import Account, Session
from cloudgrpc.gateway.meta.accounts.users import IS_NOT_REMOVED
from cloudgrpc.gateway.meta.backups import node_backups
from cloudgrpc.gateway.meta.clock import confirmed_time, uptime
from cloudgrpc.gateway.meta.db import now, rows
from cloudgrpc.gateway.meta.models import Cluster
from cloudgrpc.gateway.meta.nodes import nodes
from cloudgrpc.gateway.meta.nodes.models import Node
from cloudgrpc.gateway.meta.nodes.node_admin import count_stuck_copies, estimate_copies
from cloudgrpc.gateway.meta.payments import sales
from cloudgrpc.gateway.meta.payments.models import IS_REAL_MONEY, Payment, Voucher, is_test_sale
from cloudgrpc.gateway.meta.transfers.models import Upload

if TYPE_CHECKING:
    from cloudgrpc.core.clock import ClockState
    from cloudgrpc.gateway.meta.nodes.nodes import NodeState

DAY_US = 86_400_000_000


@dataclass(frozen=True)
class ClusterOverview:
    """Cluster totals. Times are in microseconds since the Unix epoch."""

    asked_at: int
    capacity_bytes: int
    allocated_bytes: int
    # Storage used by all accounts. Replicated data is only counted once.
    used_bytes: int
    # The sum of all quotas, plus the storage that pending payments would add.
    promised_bytes: int
    users: int
    disabled_users: int
    sessions: int
    # The number of uploads in progress.
    uploads: int
    # The number of payments started today (UTC), by status.
    payments_today: dict[str, int]
    # Today's sales minus today's refunds, by currency.
    revenue_today: dict[str, int]
    test_sales_today: dict[str, int]
    payments_attention: int
    restored_at: int | None
    last_event_id: int
    clock: ClockState
    # When the last downtime ended, or 0 if there hasn't been any.
    resumed_at: int
    backups: node_backups.BackupSeries
    awaits_backup: bool
    is_stopped: bool
    is_replaced: bool


@dataclass(frozen=True)
class NodeRecord:
    """A node's database row, the same values as a `NodeState`, and its drain progress."""

    row: Node
    state: NodeState
    # The number of copies still on a draining node.
    copies_left: int
    # How many of the remaining copies can't be moved to another node.
    copies_stuck: int
    # How long the server has been running since the node's last heartbeat (`silent_us`) and since its last storage
    # proof (`unproven_us`).
    silent_us: int
    unproven_us: int


def get_overview(campay_mode: str = "") -> ClusterOverview:
    """Read the top-level totals and states shown to admins. "Today" starts at midnight UTC.

    `allocated_bytes` is the sum of all quotas. `promised_bytes` also includes pending payments and anything that
    accounts store beyond their quotas. `awaits_backup` means that the database was lost and an empty one is being used
    until a backup is restored.
    """
    now_us = now()
    today = now_us // DAY_US * DAY_US
    users, allocated, used, disabled = rows(_select_account_totals())[0]
    cluster = Cluster.select().get()
    return ClusterOverview(
        asked_at=now_us,
        capacity_bytes=nodes.get_pool_capacity(),
        allocated_bytes=int(allocated),
        used_bytes=int(used),
        promised_bytes=overcommit.sum_quota_bytes(),
        users=users,
        disabled_users=disabled,
        sessions=Session.select().where(Session.expires_at > now_us).count(),
        uploads=Upload.select().where((Upload.state == "open") & (Upload.lease_until_at > now_us)).count(),
        payments_today=_count_payments_since(today),
        revenue_today=_sum_sales_since(today, IS_REAL_MONEY),
        test_sales_today=_sum_sales_since(today, is_test_sale(campay_mode)),
        payments_attention=Payment.select().where(SQL("attention <> ''")).count(),
        restored_at=cluster.restored_at,
        last_event_id=cluster.last_event_number,
        clock=confirmed_time.get_state(),
        resumed_at=uptime.get_resumed_at(),
        backups=node_backups.get_series(),
        is_stopped=cluster.is_stopped,
        is_replaced=bool(cluster.replaced_by),
        awaits_backup=cluster.restored_at is not None and cluster.backup_made_at is None,
    )


def list_node_records() -> list[NodeRecord]:
    """Return all nodes in natural sort order by ID."""
    states = {state.node_id: state for state in nodes.list_nodes()}
    return [
        NodeRecord(
            row,
            states[row.node_id],
            estimate_copies(row.node_id) if row.draining_at else 0,
            # The copies that an inventory finds count as bad until it has verified them.
            count_stuck_copies(row.node_id)
            if row.draining_at and row.inventory_at and not row.inventory_asked_at
            else 0,
            silent_us=uptime.measure_since(states[row.node_id].last_heartbeat_at),
            unproven_us=uptime.measure_since(row.proved_at),
        )
        for row in sorted(Node.select(), key=lambda node: sort_key(node.node_id))
    ]


def _select_account_totals() -> ModelSelect[Account]:
    disabled = fn.COALESCE(fn.SUM(Case(None, [(Account.disabled_at.is_null(False), 1)], 0)), 0)
    return Account.select(
        fn.COUNT(Account.account_id),
        fn.COALESCE(fn.SUM(Account.quota_bytes), 0),
        fn.COALESCE(fn.SUM(Account.used_bytes), 0),
        disabled,
    ).where(IS_NOT_REMOVED)


def has_sales_history() -> bool:
    """Return whether the server has ever had a payment or a voucher."""
    return Payment.select().exists() or Voucher.select().exists()


def _count_payments_since(moment: int) -> dict[str, int]:
    query = Payment.select(Payment.state, fn.COUNT(Payment.payment_id)).where(Payment.created_at >= moment)
    return dict(rows(query.group_by(Payment.state)))


def _sum_sales_since(moment: int, condition: ColumnBase) -> dict[str, int]:
    revenue: Counter[str] = Counter()
    for (_, currency), totals in sales.sum_by_day(condition, moment).items():
        revenue[currency] += totals.revenue
    return dict(revenue)
