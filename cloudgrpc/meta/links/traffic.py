"""Count the bytes that links send, for each link and account. Days are those of UTC."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from peewee import Case

from cloudgrpc.core.accounts.notices import LinksPaused
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.meta.accounts import notices, users
from cloudgrpc.meta.accounts.models import Account
from cloudgrpc.meta.db import now, rows
from cloudgrpc.meta.links.models import Link

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

BUSIEST = 10


def count(account_id: str, by_link: Mapping[str, int], allowance_of: Callable[[int], int]) -> bool:
    """Add sent bytes, and tell the owner when they reach the allowance. Return whether it is used twice over."""
    day = now() // DAY_US
    more = sum(by_link.values())
    change = Account.update(link_bytes=Account.link_bytes + more, link_day=day, link_day_bytes=_of_day(day) + more)
    if not change.where(Account.account_id == account_id, users.IS_NOT_REMOVED).execute():
        return False
    for link_id, sent_bytes in by_link.items():
        Link.update(sent_bytes=Link.sent_bytes + sent_bytes).where(Link.link_id == link_id).execute()
    owner = Account.get_by_id(account_id)
    allowance = allowance_of(owner.quota_bytes)
    if owner.link_day_bytes - more < allowance <= owner.link_day_bytes:
        notices.add(owner.email, LinksPaused(bytes=allowance, until_at=(day + 1) * DAY_US))
    return bool(0 < 2 * allowance <= owner.link_day_bytes)


def busiest(user: str) -> list[tuple[str, int, int]]:
    """Return address, bytes today and bytes in all, of one account or of those that sent most. Raises: UserUnknown."""
    today = _of_day(now() // DAY_US)
    wanted = Account.account_id == users.find(user).account_id if user else Account.link_bytes > 0
    query = Account.select(Account.email, today, Account.link_bytes).where(wanted, users.IS_NOT_REMOVED)
    return rows(query.order_by(today.desc(), Account.link_bytes.desc()).limit(BUSIEST))


def _of_day(day: int) -> Any:
    return Case(Account.link_day, [(day, Account.link_day_bytes)], 0)
