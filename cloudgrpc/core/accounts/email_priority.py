"""Decide which emails can be sent when the daily budget runs low (priority-based admission control).

Email services limit the number of emails per day, and anyone can request sign-in codes. The budget is therefore split
into an open part for anyone and a reserve for existing accounts. Every email has a rank. `RULES` defines the cut-off
for each rank, and `choose_route` decides how to respond to a request for a code.
"""

from __future__ import annotations

import math
from dataclasses import dataclass
from enum import Enum, IntEnum, auto
from fractions import Fraction
from typing import TYPE_CHECKING

from cloudgrpc.core.clock import DAY_US

if TYPE_CHECKING:
    from collections.abc import Mapping

    # The number of emails sent in the last 24 hours, by rank.
    SentCounts = Mapping[int, int]

OLD_ACCOUNT_AGE_US = 30 * DAY_US


class EmailPriority(IntEnum):
    """An email's priority, highest first. `RULES` describes each rank. The numeric values are persisted."""

    OWN_DEVICE = 1
    PAYING = 2
    MONEY = 4
    OLD = 5
    FIRST = 6
    YOUNG = 8
    NEWCOMER = 9
    NEWS = 10
    STRANGER = 11


@dataclass(frozen=True)
class EmailPriorityCap:
    """A limit on a rank that anyone can trigger, expressed as fractions of the budget's open part and reserve.

    Emails of that rank count towards the cap. So do those of all lower ranks, unless `counts_lower_ranks` is False.
    """

    open_share: Fraction
    reserve_share: Fraction = Fraction(0)
    counts_lower_ranks: bool = True
    # Rounding up leaves one email for the rank even if the reserve is tiny.
    rounds_up: bool = False

    def max_mails(self, open_part: int, reserve: int) -> int:
        allowance = self.open_share * open_part + self.reserve_share * reserve
        return math.ceil(allowance) if self.rounds_up else math.floor(allowance)


@dataclass(frozen=True)
class EmailPriorityRule:
    """A rank's cut-off: sending stops when only `leaves_percent` of the reserve is left or the cap is reached."""

    mails: str
    leaves_percent: int
    cap: EmailPriorityCap | None = None


# YOUNG (accounts less than 30 days old) is cut off with far more of the reserve left than the ranks above it. An abuser
# will use up whatever is available on a quiet day, and the next day may be busy.
RULES = {
    EmailPriority.OWN_DEVICE: EmailPriorityRule("sign-in codes for paying accounts on a device they've used before", 0),
    EmailPriority.PAYING: EmailPriorityRule("other sign-in codes for paying accounts", 5),
    EmailPriority.MONEY: EmailPriorityRule("receipts, reminders and warnings for paying accounts", 12),
    EmailPriority.OLD: EmailPriorityRule("sign-in codes and warnings for accounts more than 30 days old", 24),
    EmailPriority.FIRST: EmailPriorityRule(
        "each network's first two sign-in codes of the day, after codes for anyone else have stopped",
        24,
        EmailPriorityCap(Fraction(1, 12), Fraction(1, 12), counts_lower_ranks=False),
    ),
    EmailPriority.YOUNG: EmailPriorityRule(
        "sign-in codes and warnings for accounts less than 30 days old",
        48,
        EmailPriorityCap(Fraction(1), Fraction(1, 4), rounds_up=True),
    ),
    EmailPriority.NEWCOMER: EmailPriorityRule("sign-in codes for anyone else", 50, EmailPriorityCap(Fraction(1))),
    EmailPriority.NEWS: EmailPriorityRule(
        "invitations, announcements, and notifications about shares and received files",
        52,
        EmailPriorityCap(Fraction(1, 2)),
    ),
    EmailPriority.STRANGER: EmailPriorityRule(
        "share notifications from free accounts less than 30 days old", 60, EmailPriorityCap(Fraction(1, 8))
    ),
}


@dataclass(frozen=True)
class AccountSeniority:
    """The email ranks and daily number of share emails that an account gets, based on its payments or age."""

    codes: EmailPriority
    notices: EmailPriority
    share_mails: int

    @property
    def is_established(self) -> bool:
        return self.notices < EmailPriority.YOUNG


PAYING = AccountSeniority(codes=EmailPriority.PAYING, notices=EmailPriority.MONEY, share_mails=50)
OLD = AccountSeniority(codes=EmailPriority.OLD, notices=EmailPriority.OLD, share_mails=20)
YOUNG = AccountSeniority(codes=EmailPriority.YOUNG, notices=EmailPriority.YOUNG, share_mails=5)
WITHOUT_STORAGE = AccountSeniority(codes=EmailPriority.YOUNG, notices=EmailPriority.YOUNG, share_mails=0)


def get_seniority(*, has_paid: bool, age_us: int, quota_bytes: int) -> AccountSeniority:
    if has_paid:
        return PAYING
    if not quota_bytes:
        return WITHOUT_STORAGE
    return OLD if age_us >= OLD_ACCOUNT_AGE_US else YOUNG


@dataclass(frozen=True)
class EmailLimit:
    """A limit of `max_mails` emails per 24 hours across the ranks from `highest` to `lowest`."""

    highest: EmailPriority
    lowest: EmailPriority
    max_mails: int

    def is_reached(self, sent: SentCounts, percent: int = 100) -> bool:
        """Return whether at least `percent` per cent of the limit has been used."""
        count = sum(emails for rank, emails in sent.items() if self.highest <= rank <= self.lowest)
        return 100 * count >= percent * self.max_mails


@dataclass(frozen=True)
class EmailBudget:
    per_day: int
    reserve_percent: int

    @property
    def reserve(self) -> int:
        return self.per_day * self.reserve_percent // 100

    @property
    def open_part(self) -> int:
        return self.per_day - self.reserve

    def get_total_limit(self, priority: EmailPriority) -> EmailLimit:
        """Return the limit on total emails (of all ranks) at which emails of this rank are cut off."""
        left_to_higher_ranks = self.reserve * RULES[priority].leaves_percent // 100
        return EmailLimit(min(EmailPriority), max(EmailPriority), self.per_day - left_to_higher_ranks)

    def limits(self, priority: EmailPriority) -> list[EmailLimit]:
        """Return all the limits that apply to an email of this rank."""
        cap = RULES[priority].cap
        if cap is None:
            return [self.get_total_limit(priority)]
        max_mails = cap.max_mails(self.open_part, self.reserve)
        lowest = max(EmailPriority) if cap.counts_lower_ranks else priority
        return [self.get_total_limit(priority), EmailLimit(priority, lowest, max_mails)]

    def allows(self, priority: EmailPriority, sent: SentCounts) -> bool:
        return not any(limit.is_reached(sent) for limit in self.limits(priority))


class CodeRequestRoute(Enum):
    """How to handle a request for a sign-in code."""

    # Email the code, whether or not the address has an account.
    OPEN = auto()
    # Like OPEN, but uses one of the few codes a day that each network still gets after the budget's open part is used
    # up.
    FIRST = auto()
    # Email the code because the address has an account.
    RESERVE = auto()
    # Send nothing, but respond as for RESERVE so that the caller can't tell who has an account.
    NO_MAIL = auto()
    REFUSED = auto()


@dataclass(frozen=True)
class CodeRequest:
    """The details of a sign-in code request that determine its route."""

    # The seniority of the account with this email address, or None if there's no such account.
    seniority: AccountSeniority | None
    # Whether the caller's device has verified this email address before.
    is_known_device: bool
    # Whether the caller's IP address still has some of its share of the open part left.
    may_use_open_part: bool = True
    # Whether the caller's network has any codes left in its daily allowance for the FIRST route.
    may_be_first: bool = True
    # Whether both the caller and the mailbox still have some of their share of the reserve left.
    may_use_reserve: bool = True
    # Whether the caller's network has left several codes from the reserve unused.
    is_wasteful: bool = False

    @property
    def own_rank(self) -> EmailPriority | None:
        """The rank that the code gets from the account with this email address, if there is one."""
        if self.seniority is None:
            return None
        if self.seniority is PAYING and self.is_known_device:
            return EmailPriority.OWN_DEVICE
        return self.seniority.codes


def choose_route(request: CodeRequest, budget: EmailBudget, sent: SentCounts) -> CodeRequestRoute:
    """Decide how to handle a request for a sign-in code. The first case that applies wins.

    The code comes from the open part of the budget if that has emails left for this caller. Once the open part is used
    up, each network still gets its first codes of the day. All other requests need the reserve, which only sends to
    existing accounts. NO_MAIL looks like success to the caller, so no one can find out who has an account. `sent` is
    the number of emails in the last 24 hours, by rank.
    """
    is_own_rank_open = request.own_rank is not None and budget.allows(request.own_rank, sent)
    if budget.allows(EmailPriority.NEWCOMER, sent):
        if request.may_use_open_part:
            return CodeRequestRoute.OPEN
    elif request.may_be_first and budget.allows(EmailPriority.FIRST, sent):
        # If a known device can get its code from the reserve, save the network's few FIRST codes for people who have no
        # account yet.
        needs_first_code = not (request.is_known_device and is_own_rank_open)
        if needs_first_code:
            return CodeRequestRoute.FIRST
    is_reserve_closed = any(limit.is_reached(sent) for limit in reserve_limits(request, budget))
    if is_reserve_closed or not request.may_use_reserve:
        return CodeRequestRoute.REFUSED
    return CodeRequestRoute.RESERVE if is_own_rank_open else CodeRequestRoute.NO_MAIL


def reserve_limits(request: CodeRequest, budget: EmailBudget) -> list[EmailLimit]:
    """Return the limits at which a caller is told that the reserve is closed.

    For an unknown device, the limits must not depend on the account. Otherwise a rejection would reveal who has one.

    The caller is rejected as soon as any of the limits is reached. `is_wasteful` means that the caller's network has
    left several codes from the reserve unused, so its requests are cut off earlier.
    """
    if request.is_known_device:
        return budget.limits(request.own_rank or EmailPriority.NEWCOMER)
    # Cut off a network that leaves its codes unused earlier than others. Otherwise, someone who knows many customers'
    # email addresses could drain the reserve, blocking receipts and everyone else's codes.
    if request.is_wasteful:
        return [budget.get_total_limit(EmailPriority.YOUNG)]
    return budget.limits(EmailPriority.PAYING)


def choose_rank(request: CodeRequest, route: CodeRequestRoute, budget: EmailBudget, sent: SentCounts) -> EmailPriority:
    """Return the rank to count an emailed code under.

    `own_priority` comes from the address's account, and is None if it has no account. A lower number means
    a higher rank, so the values below YOUNG belong to paying and old accounts.
    """
    own_priority = request.own_rank
    if own_priority is not None and route is CodeRequestRoute.RESERVE:
        return own_priority
    # The caps on the FIRST and NEWCOMER ranks are meant for people without an established account. Count a paying or
    # old account's code under its own rank, so that it doesn't use up those caps.
    if own_priority is not None and own_priority < EmailPriority.YOUNG and budget.allows(own_priority, sent):
        return own_priority
    return EmailPriority.FIRST if route is CodeRequestRoute.FIRST else EmailPriority.NEWCOMER
