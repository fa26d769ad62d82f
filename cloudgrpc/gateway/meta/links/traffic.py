"""Count public download traffic per link and per account.

Each account has a running total and a fixed-window counter for the current UTC day. The counter isn't reset at
midnight: the row stores which day it belongs to, and a count from an earlier day is read as 0.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from peewee import Case, ColumnBase, ModelSelect

from cloudgrpc.core.accounts.notifications import LinksPaused
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts import notifications, users
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.db import now, rows
from cloudgrpc.gateway.meta.links.models import Link

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

MAX_BUSIEST = 10


@dataclass(frozen=True)
class TrafficPayer:
    """The account whose daily allowance a response counts against, as of `read_at`.

    `link_id` is the link that the bytes are also counted for, or "" for a streaming URL.
    """

    account_id: str
    link_id: str
    quota_bytes: int
    today_bytes: int
    read_at: int


@dataclass(frozen=True)
class AccountTraffic:
    email: str
    today_bytes: int
    sent_bytes: int


def get_payer(account_id: str, link_id: str) -> TrafficPayer:
    moment = now()
    quota_bytes, counted_day, counted_bytes = _get_counters(account_id) or (0, 0, 0)
    today_bytes = counted_bytes if counted_day == moment // DAY_US else 0
    return TrafficPayer(account_id, link_id, quota_bytes=quota_bytes, today_bytes=today_bytes, read_at=moment)


def count(account_id: str, bytes_by_link: Mapping[str, int], get_allowance: Callable[[int], int]) -> bool:
    """Add sent bytes to an account and its links. Return whether today's total is at least twice the allowance.

    The owner gets an email when the allowance is reached. `get_allowance(quota_bytes)` returns the daily allowance, or
    0 for no limit.
    """
    today = now() // DAY_US
    added_bytes = sum(bytes_by_link.values())
    addition = Account.update(
        link_bytes=Account.link_bytes + added_bytes, link_day=today, link_day_bytes=_bytes_sent_on(today) + added_bytes
    )
    if not addition.where(Account.account_id == account_id, users.IS_NOT_REMOVED).execute():
        return False
    for link_id, sent_bytes in bytes_by_link.items():
        Link.update(sent_bytes=Link.sent_bytes + sent_bytes).where(Link.link_id == link_id).execute()

    owner = Account.get_by_id(account_id)
    allowance_bytes = get_allowance(owner.quota_bytes)
    if not allowance_bytes:
        return False
    earlier_bytes = owner.link_day_bytes - added_bytes
    if earlier_bytes < allowance_bytes <= owner.link_day_bytes:
        notifications.add(owner.email, LinksPaused(bytes=allowance_bytes, until_at=(today + 1) * DAY_US))
    return bool(owner.link_day_bytes >= 2 * allowance_bytes)


def list_busiest(user: str) -> list[AccountTraffic]:
    """Return one account's traffic, or today's busiest accounts if `user` is "". Raises: UserUnknown."""
    today_bytes = _bytes_sent_on(now() // DAY_US)
    condition = Account.account_id == users.find(user).account_id if user else Account.link_bytes > 0
    query = Account.select(Account.email, today_bytes, Account.link_bytes).where(condition, users.IS_NOT_REMOVED)
    query = query.order_by(today_bytes.desc(), Account.link_bytes.desc()).limit(MAX_BUSIEST)
    return [AccountTraffic(*row) for row in rows(query)]


def _bytes_sent_on(day: int) -> ColumnBase:
    """Return the SQL expression for the bytes that an account has sent on `day`."""
    return Case(Account.link_day, [(day, Account.link_day_bytes)], 0)


@prepared.row(tuple[int, int, int])
def _get_counters(account_id: str) -> ModelSelect[Account]:
    query = Account.select(Account.quota_bytes, Account.link_day, Account.link_day_bytes)
    return query.where(Account.account_id == account_id)
