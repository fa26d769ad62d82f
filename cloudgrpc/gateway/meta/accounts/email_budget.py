"""Count the emails sent in the last 24 hours, and apply the decisions from `core.accounts.email_priority` to new ones.

Each email has its own row (a sliding window log), because a token bucket would allow twice the budget on the first day.
"""

from __future__ import annotations

import math
from dataclasses import dataclass
from enum import Enum
from typing import TYPE_CHECKING

from peewee import SQL, ModelDelete, ModelSelect, fn

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.accounts import anonymous_limits, email_priority
from cloudgrpc.core.accounts.email_priority import CodeRequest, CodeRequestRoute, EmailPriority
from cloudgrpc.core.accounts.rate_limit import ceil_seconds, per_hour
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.monitoring import admin_warnings as warnings
from cloudgrpc.errors import MailBudgetSpent
from cloudgrpc.gateway.meta import named_locks, prepared
from cloudgrpc.gateway.meta.accounts import rate_limits
from cloudgrpc.gateway.meta.accounts.models import Account, MailedCode
from cloudgrpc.gateway.meta.clock.confirmed_time import earliest_now
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.events import events
from cloudgrpc.gateway.meta.payments.models import Payment

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.core.accounts.email_priority import AccountSeniority, EmailBudget, EmailLimit, SentCounts
    from cloudgrpc.core.accounts.rate_limit import RateLimit
    from cloudgrpc.core.nodes.peers import PeerInfo

# The admin is warned when this percentage of a limit on NEWCOMER emails has been used. These are sign-in codes for
# addresses that don't have an account.
WARNING_PERCENT = 75

# The warning to show when each rank's codes are cut off, most severe first.
_WARNING_WHEN_CLOSED = {
    EmailPriority.OWN_DEVICE: warnings.EmailBudgetExhausted,
    EmailPriority.PAYING: warnings.EmailBudgetReserveOnly,
    EmailPriority.YOUNG: warnings.EmailBudgetEstablishedOnly,
    EmailPriority.NEWCOMER: warnings.EmailBudgetLow,
}


class EmailGrant(Enum):
    """The budget's decision on a code request. See `email_priority.CodeRequestRoute` for RESERVE and NO_MAIL."""

    MAIL = "mail"
    RESERVE = "reserve"
    NO_MAIL = "no mail"


@dataclass(frozen=True)
class _CallerLimits:
    """The rate limits that stop a single caller from using up the budget."""

    unused: anonymous_limits.UnusedEmailLimits
    first_emails: list[RateLimit]
    reserve_requests: list[RateLimit]

    def open_part_wait_us(self) -> int:
        return rate_limits.get_wait_us(self.unused.address_limits)

    def reserve_wait_us(self) -> int:
        return rate_limits.get_wait_us([*self.unused.from_reserve, *self.reserve_requests])

    def for_route(self, route: CodeRequestRoute) -> list[RateLimit]:
        """Return the limits that a request on this route counts against."""
        return {
            CodeRequestRoute.OPEN: self.unused.address_limits,
            CodeRequestRoute.FIRST: self.first_emails,
            CodeRequestRoute.RESERVE: [*self.reserve_requests, *self.unused.from_reserve],
            CodeRequestRoute.NO_MAIL: self.reserve_requests,
        }[route]


def get_seniority(email: str) -> AccountSeniority | None:
    """Return the seniority of the account with this email address, or None if there's no such account."""
    row = _get_seniority_row(email)
    if row is None:
        return None
    created_at, quota_bytes, has_paid = row
    return email_priority.get_seniority(has_paid=bool(has_paid), age_us=now() - created_at, quota_bytes=quota_bytes)


def take_for_code(budget: EmailBudget, mail_id: str, email: str, peer: PeerInfo) -> EmailGrant:
    """Decide on a sign-in code request and count its email against the budget.

    The budget has an open part for any address, and a reserve for addresses that have an account. Once only the reserve
    is left, an address without an account gets NO_MAIL. The caller sees the same response as for RESERVE, so they can't
    tell who has an account. `mail_id` lets `refund_unsent` refund an email that couldn't be sent.

    Raises: MailBudgetSpent.
    """
    sent = _lock_and_count()
    caller = _CallerLimits(
        unused=anonymous_limits.build_unused_email_limits(email, peer, budget.open_part),
        first_emails=[anonymous_limits.build_first_email_limit(peer)],
        reserve_requests=anonymous_limits.reserve_request_limits(email, peer),
    )
    request = CodeRequest(
        seniority=get_seniority(email),
        is_known_device=peer.has_verified(email),
        may_use_open_part=not caller.open_part_wait_us(),
        may_be_first=not rate_limits.get_wait_us(caller.first_emails),
        may_use_reserve=not caller.reserve_wait_us(),
        is_wasteful=bool(rate_limits.get_wait_us(caller.unused.before_receipts)),
    )
    route = email_priority.choose_route(request, budget, sent)
    if route is CodeRequestRoute.REFUSED:
        raise _make_budget_spent_error(request, caller, budget, sent)

    rate_limits.take(caller.for_route(route))
    if route is not CodeRequestRoute.NO_MAIL:
        _record(budget, mail_id, email_priority.choose_rank(request, route, budget, sent), sent)
    if route in {CodeRequestRoute.OPEN, CodeRequestRoute.FIRST}:
        return EmailGrant.MAIL

    # Count the code against the caller's network. Used codes are refunded, so only wasted ones add up. Once the limit
    # is reached, the network's codes from the reserve rank below receipts.
    rate_limits.take(caller.unused.before_receipts)
    # The budget still allows codes for addresses without an account, so the caller was only excluded from its open part
    # by the limit on their IP address.
    if not request.may_use_open_part and budget.allows(EmailPriority.NEWCOMER, sent):
        _report_limited_host(peer.host, sent)
    return EmailGrant.RESERVE if route is CodeRequestRoute.RESERVE else EmailGrant.NO_MAIL


def refund_used_code(email: str, peer: PeerInfo, rules: Sequence[RateLimit]) -> None:
    """Refund a sign-in code to these rate limits once it has been used.

    Each network also has a small daily allowance of codes (`build_first_email_limit`) that is meant for people without
    an account. It's refunded too if an established (paying or old) account used the code on a new device.
    """
    refunded = list(rules)
    account_seniority = None if peer.has_verified(email) else get_seniority(email)
    if account_seniority and account_seniority.is_established:
        refunded.append(anonymous_limits.build_first_email_limit(peer))
    rate_limits.refund(refunded)


def take_for_notification(budget: EmailBudget, mail_id: str, priority: EmailPriority) -> int:
    """Count a non-urgent email and return 0, or return the microseconds to wait if it can't be sent yet."""
    sent = _lock_and_count()
    wait_us = _wait_us(budget.limits(priority), sent)
    if not wait_us:
        _record(budget, mail_id, priority, sent)
    return wait_us


def refund_unsent(mail_id: str, rules: Sequence[RateLimit] = ()) -> None:
    """Refund an email that couldn't be sent, both to the budget and to the given per-caller limits."""
    rate_limits.refund(rules)
    MailedCode.delete().where(MailedCode.mail_id == mail_id).execute()


def count_sent_by_rank() -> dict[int, int]:
    """Count the emails sent in the last 24 hours, by rank."""
    return dict(_count_by_rank(now() - DAY_US))


def get_warnings(budget: EmailBudget) -> list[warnings.AdminWarning]:
    """Return admin warnings if sign-in codes are about to be cut off for some users, or already have been."""
    sent = count_sent_by_rank()
    is_near = any(limit.is_reached(sent, WARNING_PERCENT) for limit in budget.limits(EmailPriority.NEWCOMER))
    if not sent or not is_near:
        return []
    result: list[warnings.AdminWarning] = [
        warnings.EmailBudgetNearLimit(sent=sum(sent.values()), per_day=budget.per_day)
    ]
    if closed := _build_cutoff_warning(budget, sent):
        result.append(closed)
    return result


def _lock_and_count() -> dict[int, int]:
    """Lock the budget until the transaction ends, and count the emails sent in the last 24 hours."""
    named_locks.lock("mail budget")
    _delete_until(earliest_now() - DAY_US)
    return count_sent_by_rank()


def _record(budget: EmailBudget, mail_id: str, priority: EmailPriority, sent: SentCounts) -> None:
    """Count an email. If this cuts off another rank's codes, record an event (at most hourly per kind)."""
    prepared.insert_row(MailedCode, mail_id=mail_id, sent_at=now(), rank=int(priority))
    sent_now = {**sent, priority: sent.get(priority, 0) + 1}
    before = _build_cutoff_warning(budget, sent)
    after = _build_cutoff_warning(budget, sent_now)
    if after is None or (before and before.code == after.code):
        return
    if _is_first_in_hour(f"mail warning {after.code}"):
        events.record(kinds.EmailLimitReached(warning=after, sent=sum(sent_now.values())))


def _report_limited_host(host: str, sent: SentCounts) -> None:
    if _is_first_in_hour(f"mail warning {host}"):
        events.record(kinds.HostLimited(host=host, sent=sum(sent.values())))


def _is_first_in_hour(name: str) -> bool:
    return not rate_limits.take([per_hour(name, 1)])


def _build_cutoff_warning(budget: EmailBudget, sent: SentCounts) -> warnings.AdminWarning | None:
    """Return the warning for the highest rank whose codes are cut off, if any."""
    for priority, warning in _WARNING_WHEN_CLOSED.items():
        if not budget.allows(priority, sent):
            return warning(sent=sum(sent.values()), per_day=budget.per_day)
    return None


def _make_budget_spent_error(
    request: CodeRequest, caller: _CallerLimits, budget: EmailBudget, sent: SentCounts
) -> MailBudgetSpent:
    """Build the error that tells this caller when the email budget will next allow them a sign-in code.

    The code may come from the budget's open part (for any address) or its reserve (for existing accounts).
    """
    open_part_us = max(_wait_us(budget.limits(EmailPriority.NEWCOMER), sent), caller.open_part_wait_us())
    reserve_us = max(_wait_us(email_priority.reserve_limits(request, budget), sent), caller.reserve_wait_us())
    seconds = max(1, ceil_seconds(min(open_part_us, reserve_us)))
    return MailBudgetSpent(seconds=seconds, hours=math.ceil(seconds / 3600))


def _wait_us(limits: Sequence[EmailLimit], sent: SentCounts) -> int:
    """Return the time until none of the limits is reached. This is only 0 if none is reached now."""
    waits_us = [max(1, _compute_wait_us(limit)) for limit in limits if limit.is_reached(sent)]
    return max(waits_us, default=0)


def _compute_wait_us(limit: EmailLimit) -> int:
    """Return the time until enough emails have left the 24-hour window for the limit to allow another."""
    if not limit.max_mails:
        return DAY_US
    # The limit counts emails across a range of ranks. It allows another email when the oldest of the newest `max_mails`
    # emails leaves the window.
    blocking_at = _get_sent_at(int(limit.highest), int(limit.lowest), newer_mails=limit.max_mails - 1)
    if blocking_at is None:
        return 0
    return min(DAY_US, blocking_at + DAY_US - now())


@prepared.row(tuple[int, int, int])
def _get_seniority_row(email: str) -> ModelSelect[Account]:
    is_paid = Payment.completed_at.is_null(False) & Payment.refunded_at.is_null()
    payments = Payment.select(SQL("1")).where(Payment.account_id == Account.account_id, is_paid)
    return Account.select(Account.created_at, Account.quota_bytes, fn.EXISTS(payments)).where(Account.email == email)


@prepared.rows(tuple[int, int])
def _count_by_rank(since_at: int) -> ModelSelect[MailedCode]:
    query = MailedCode.select(MailedCode.rank, fn.COUNT(SQL("*"))).group_by(MailedCode.rank)
    return query.where(MailedCode.sent_at > since_at)


@prepared.row(int)
def _get_sent_at(highest_rank: int, lowest_rank: int, newer_mails: int) -> ModelSelect[MailedCode]:
    query = MailedCode.select(MailedCode.sent_at).where(MailedCode.rank.between(highest_rank, lowest_rank))
    return query.order_by(MailedCode.sent_at.desc()).limit(1).offset(newer_mails)


@prepared.change
def _delete_until(until_at: int) -> ModelDelete:
    return MailedCode.delete().where(MailedCode.sent_at <= until_at)
