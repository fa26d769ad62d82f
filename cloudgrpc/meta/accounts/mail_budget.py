"""Limit the mails that leave within any 24 hours, by the order of `core.accounts.mail_order`.

Each mail has a row, because a rate limit with bursts would let twice the budget pass on the first day.
"""

from __future__ import annotations

import math
from enum import Enum
from typing import TYPE_CHECKING, Any

from peewee import SQL, fn

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.accounts import mail_order, parties
from cloudgrpc.core.accounts.mail_order import MailBudget, Rank, Seniority
from cloudgrpc.core.accounts.mailboxes import mailbox
from cloudgrpc.core.accounts.rate_limit import RateLimit, in_seconds, per_day, per_hour
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.monitoring import concerns as warnings
from cloudgrpc.errors import MailBudgetSpent
from cloudgrpc.meta import named_locks, prepared
from cloudgrpc.meta.accounts import rate_limits
from cloudgrpc.meta.accounts.models import Account, MailedCode
from cloudgrpc.meta.clock.confirmed import earliest_now
from cloudgrpc.meta.db import now
from cloudgrpc.meta.events import events
from cloudgrpc.meta.payments.models import Payment

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from cloudgrpc.core.nodes.peers import Visitor

# Without these limits, anybody who knows one address could use up the reserve.
RESERVE_OF_PARTY = 5  # a day, for one mailbox
RESERVE_AT_ONCE = 8  # for one mailbox
RESERVE_EVERY_US = DAY_US // 12
NEAR_PERCENT = 75  # of a limit on newcomers, at which the operator is warned
_WHEN_CLOSED = {
    Rank.OWN_DEVICE: warnings.MailBudgetEmpty,
    Rank.PAYING: warnings.MailBudgetReserve,
    Rank.YOUNG: warnings.MailBudgetEstablished,
    Rank.NEWCOMER: warnings.MailBudgetLow,
}


class Grant(Enum):
    """What the budget allows for a code."""

    MAIL = "mail"
    RESERVE = "reserve"  # a mail, because of the address's account
    NO_MAIL = "no mail"  # only the reserve is left, and the address has no account that may use it


def seniority(email: str) -> Seniority | None:
    """Return what the account of an address has earned, or None if there is none."""
    if (found := _account(email)) is None:
        return None
    created_at, quota_bytes, has_paid = found
    return mail_order.seniority(has_paid=bool(has_paid), age_us=now() - created_at, quota_bytes=quota_bytes)


def take(budget: MailBudget, mail_id: str, email: str, visitor: Visitor) -> Grant:
    """Count the mail with a code. Raises: MailBudgetSpent, which tells no stranger who has an account."""
    sent = _lock()
    earned = seniority(email)
    is_known = visitor.has_verified(email)
    earned_ranks = earned.codes if earned else ()
    ranks = (Rank.OWN_DEVICE,) if is_known and earned is mail_order.PAYING else earned_ranks
    ranks_left = [one for one in ranks if not budget.reached(one, sent)]
    unused = parties.unused_mails(email, visitor, budget.for_anybody)
    closed_us = _wait_us(budget, Rank.NEWCOMER, sent)
    may_be_first = closed_us and not (is_known and ranks_left) and not budget.reached(Rank.FIRST, sent)
    is_first = may_be_first and not rate_limits.take([parties.first_mails(visitor)])
    wait_us = 0 if is_first else closed_us or _take_of_address(unused, visitor, sent)
    if not wait_us:
        rank = Rank.FIRST if is_first else Rank.NEWCOMER
        _count(budget, mail_id, next((one for one in ranks_left if one < Rank.YOUNG), rank), sent)
        return Grant.MAIL
    # Or somebody who knows many customers' addresses could hold up receipts, and the codes of all others.
    best = Rank.WASTEFUL if rate_limits.take(unused.before_receipts) else Rank.PAYING
    told = (ranks or [Rank.NEWCOMER]) if is_known else [best]
    closed_us = min(_wait_us(budget, one, sent) for one in told)
    if reserve_us := closed_us or rate_limits.wait(unused.from_reserve) or _take_reserve(email, visitor):
        seconds = in_seconds(min(wait_us, reserve_us))
        raise MailBudgetSpent(seconds=seconds, hours=math.ceil(seconds / 3600))
    if not ranks_left:
        return Grant.NO_MAIL
    rate_limits.take(unused.from_reserve)
    _count(budget, mail_id, ranks_left[0], sent)
    return Grant.RESERVE


def code_used(email: str, visitor: Visitor, rules: Sequence[RateLimit]) -> None:
    """Take a code back from these limits. An established account also leaves its network's first mails to newcomers."""
    earned = None if visitor.has_verified(email) else seniority(email)
    is_established = earned and earned.is_established
    rate_limits.refund([*rules, parties.first_mails(visitor)] if is_established else rules)


def take_for_notice(budget: MailBudget, mail_id: str, rank: Rank) -> int:
    """Count a mail that can wait and return 0, or return the microseconds to wait."""
    sent = _lock()
    if not (wait_us := _wait_us(budget, rank, sent)):
        _count(budget, mail_id, rank, sent)
    return wait_us


def give_back(mail_id: str, rules: Sequence[RateLimit] = ()) -> None:
    """Take back a mail that could not be sent, also from these limits of its caller."""
    rate_limits.refund(rules)
    MailedCode.delete().where(MailedCode.mail_id == mail_id).execute()


def sent_by_rank() -> dict[int, int]:
    """Count the mails of the last 24 hours."""
    return dict(_sent(now() - DAY_US))


def concerns(budget: MailBudget) -> list[warnings.Concern]:
    """Warn operators before somebody gets no code, and while that lasts."""
    sent = sent_by_rank()
    if not sent or not budget.reached(Rank.NEWCOMER, sent, NEAR_PERCENT):
        return []
    return [warnings.MailBudgetNear(sent=sum(sent.values()), per_day=budget.per_day), *_closed(budget, sent)]


def _closed(budget: MailBudget, sent: Mapping[int, int]) -> list[warnings.Concern]:
    """Return the warning about the highest rank that gets no code, if there is one."""
    closed = [kind for rank, kind in _WHEN_CLOSED.items() if budget.reached(rank, sent)]
    return [kind(sent=sum(sent.values()), per_day=budget.per_day) for kind in closed[:1]]


def _lock() -> dict[int, int]:
    named_locks.lock("mail budget")
    _forget(earliest_now() - DAY_US)
    return sent_by_rank()


def _count(budget: MailBudget, mail_id: str, rank: Rank, sent: Mapping[int, int]) -> None:
    prepared.insert_row(MailedCode, mail_id=mail_id, sent_at=now(), rank=int(rank))
    before = [one.code for one in _closed(budget, sent)]
    for one in _closed(budget, {**sent, rank: sent.get(rank, 0) + 1}):
        if one.code not in before and not rate_limits.take([per_hour(f"mail warning {one.code}", 1)]):
            events.record(kinds.MailLimited(warning=one, sent=sum(sent.values()) + 1))


def _take_of_address(unused: parties.UnusedMails, visitor: Visitor, sent: Mapping[int, int]) -> int:
    """Count a mail against the caller's IP address and return 0, or warn and return the microseconds to wait."""
    wait_us = rate_limits.take(unused.of_address)
    if wait_us and not rate_limits.take([per_hour(f"mail warning {visitor.host}", 1)]):
        events.record(kinds.HostLimited(host=visitor.host, sent=sum(sent.values())))
    return wait_us


def _take_reserve(email: str, visitor: Visitor) -> int:
    """Count a request for a code from the reserve and return 0, or return the microseconds to wait."""
    name = f"reserve {mailbox(email)}{' on known devices' if visitor.has_verified(email) else ''}"
    of_party = per_day(f"{name} by {visitor.party or visitor.host}", RESERVE_OF_PARTY)
    return rate_limits.take([RateLimit(name, RESERVE_EVERY_US, RESERVE_AT_ONCE), of_party])


def _wait_us(budget: MailBudget, rank: Rank, sent: Mapping[int, int]) -> int:
    return max((_until_below(ranks, limit) or 1 for ranks, limit in budget.reached(rank, sent)), default=0)


def _until_below(ranks: range, limit: int) -> int:
    """Return how long it takes until fewer than `limit` mails of these ranks are younger than a day."""
    if not limit:
        return DAY_US
    sent_at = _sent_at(ranks[0], ranks[-1], limit - 1)
    return 0 if sent_at is None else max(0, min(DAY_US, sent_at + DAY_US - now()))


@prepared.row(tuple[int, int, int])
def _account(email: str) -> Any:
    paid = Payment.select(SQL("1")).where(Payment.account_id == Account.account_id, Payment.completed_at.is_null(False))
    has_paid = fn.EXISTS(paid.where(Payment.refunded_at.is_null()))
    return Account.select(Account.created_at, Account.quota_bytes, has_paid).where(Account.email == email)


@prepared.rows(tuple[int, int])
def _sent(since_at: int) -> Any:
    query = MailedCode.select(MailedCode.rank, fn.COUNT(SQL("*"))).group_by(MailedCode.rank)
    return query.where(MailedCode.sent_at > since_at)


@prepared.row(int)
def _sent_at(first: int, last: int, newer: int) -> Any:
    query = MailedCode.select(MailedCode.sent_at).where(MailedCode.rank.between(first, last))
    return query.order_by(MailedCode.sent_at.desc()).limit(1).offset(newer)


@prepared.change
def _forget(until_at: int) -> Any:
    return MailedCode.delete().where(MailedCode.sent_at <= until_at)
