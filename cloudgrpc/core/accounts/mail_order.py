"""Decide which mail may leave while the day's budget runs short: admission control by priority.

A mail service limits the mails of each day, and anybody can request sign-in codes. So the budget has an open part
for anybody, and a reserve for existing accounts. Every mail has a rank. `RULES` says for each rank when its mails stop,
and `route_of` says how a request for a code is answered.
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

    # The mails of the last 24 hours, counted by rank.
    Sent = Mapping[int, int]

OLD_US = 30 * DAY_US


class Rank(IntEnum):
    """The importance of a mail, the highest first. `RULES` describes each rank. The numbers are stored."""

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
class Cap:
    """A limit on a rank that anybody can reach, as shares of the budget's open part and of its reserve.

    It counts the mails of its rank, and unless `counts_lower_ranks` is False also those of all lower ranks.
    """

    of_open_part: Fraction
    of_reserve: Fraction = Fraction(0)
    counts_lower_ranks: bool = True
    # With this, even the smallest reserve has one mail for the rank.
    rounds_up: bool = False

    def max_mails(self, open_part: int, reserve: int) -> int:
        share = self.of_open_part * open_part + self.of_reserve * reserve
        return math.ceil(share) if self.rounds_up else math.floor(share)


@dataclass(frozen=True)
class Rule:
    """The mails of a rank stop when only `leaves_percent` of the reserve is left, or when they reach their cap."""

    mails: str
    leaves_percent: int
    cap: Cap | None = None


# YOUNG leaves far more than the ranks above it, because an abuser fills each quiet day, and the next one may be busy.
RULES = {
    Rank.OWN_DEVICE: Rule("sign-in codes for paying accounts on a device they've used before", 0),
    Rank.PAYING: Rule("other sign-in codes for paying accounts", 5),
    Rank.MONEY: Rule("receipts, reminders and warnings for paying accounts", 12),
    Rank.OLD: Rule("sign-in codes and warnings for accounts more than 30 days old", 24),
    Rank.FIRST: Rule(
        "each network's first two sign-in codes of the day, after codes for anyone else have stopped",
        24,
        Cap(Fraction(1, 12), Fraction(1, 12), counts_lower_ranks=False),
    ),
    Rank.YOUNG: Rule(
        "sign-in codes and warnings for accounts less than 30 days old",
        48,
        Cap(Fraction(1), Fraction(1, 4), rounds_up=True),
    ),
    Rank.NEWCOMER: Rule("sign-in codes for anyone else", 50, Cap(Fraction(1))),
    Rank.NEWS: Rule(
        "invitations, announcements, and notifications about shares and received files", 52, Cap(Fraction(1, 2))
    ),
    Rank.STRANGER: Rule("share notifications from free accounts less than 30 days old", 60, Cap(Fraction(1, 8))),
}


@dataclass(frozen=True)
class Seniority:
    """What an account has earned by its payments or its age: the ranks of its mails, and its daily share mails."""

    codes: Rank
    notices: Rank
    share_mails: int

    @property
    def is_established(self) -> bool:
        return self.notices < Rank.YOUNG


PAYING = Seniority(codes=Rank.PAYING, notices=Rank.MONEY, share_mails=50)
OLD = Seniority(codes=Rank.OLD, notices=Rank.OLD, share_mails=20)
YOUNG = Seniority(codes=Rank.YOUNG, notices=Rank.YOUNG, share_mails=5)
WITHOUT_STORAGE = Seniority(codes=Rank.YOUNG, notices=Rank.YOUNG, share_mails=0)


def seniority(*, has_paid: bool, age_us: int, quota_bytes: int) -> Seniority:
    if has_paid:
        return PAYING
    if not quota_bytes:
        return WITHOUT_STORAGE
    return OLD if age_us >= OLD_US else YOUNG


@dataclass(frozen=True)
class Limit:
    """At most `max_mails` mails with the ranks from `highest` to `lowest` may leave within 24 hours."""

    highest: Rank
    lowest: Rank
    max_mails: int

    def is_reached(self, sent: Sent, percent: int = 100) -> bool:
        """Return whether the limit is used up to this percentage."""
        count = sum(mails for rank, mails in sent.items() if self.highest <= rank <= self.lowest)
        return 100 * count >= percent * self.max_mails


@dataclass(frozen=True)
class MailBudget:
    per_day: int
    reserve_percent: int

    @property
    def reserve(self) -> int:
        return self.per_day * self.reserve_percent // 100

    @property
    def open_part(self) -> int:
        return self.per_day - self.reserve

    def total_limit(self, rank: Rank) -> Limit:
        """Return the limit on all mails together at which those of this rank stop."""
        left_to_higher_ranks = self.reserve * RULES[rank].leaves_percent // 100
        return Limit(min(Rank), max(Rank), self.per_day - left_to_higher_ranks)

    def limits(self, rank: Rank) -> list[Limit]:
        """Return all limits on a mail of this rank."""
        cap = RULES[rank].cap
        if cap is None:
            return [self.total_limit(rank)]
        max_mails = cap.max_mails(self.open_part, self.reserve)
        lowest = max(Rank) if cap.counts_lower_ranks else rank
        return [self.total_limit(rank), Limit(rank, lowest, max_mails)]

    def allows(self, rank: Rank, sent: Sent) -> bool:
        return not any(limit.is_reached(sent) for limit in self.limits(rank))


class Route(Enum):
    """How a request for a sign-in code is answered."""

    # The code is mailed, whoever has the address.
    OPEN = auto()
    # The same, as one of the first codes of the caller's network.
    FIRST = auto()
    # The code is mailed because the address has an account.
    RESERVE = auto()
    # Nothing is mailed, but the caller gets the answer of RESERVE, and so does not learn who has an account.
    NO_MAIL = auto()
    REFUSED = auto()


@dataclass(frozen=True)
class CodeRequest:
    """What is known about a request for a sign-in code."""

    # That of the address's account, or None if it has none.
    seniority: Seniority | None
    # The caller's device has verified this address before.
    is_known_device: bool
    # The caller's IP address has not used up its share of the open part.
    may_use_open_part: bool = True
    # The caller's network has not had its first codes of the day.
    may_be_first: bool = True
    # Neither the caller nor the mailbox has used up its share of the reserve.
    may_use_reserve: bool = True
    # The caller's network has left several codes from the reserve unused.
    is_wasteful: bool = False

    @property
    def own_rank(self) -> Rank | None:
        """The rank that the address's account gives to the code."""
        if self.seniority is None:
            return None
        if self.seniority is PAYING and self.is_known_device:
            return Rank.OWN_DEVICE
        return self.seniority.codes


def route_of(request: CodeRequest, budget: MailBudget, sent: Sent) -> Route:
    """Decide how a request for a sign-in code is answered. The first case that applies wins.

    The code comes from the open part of the budget if that has mails left for this caller. Once the open part is used
    up, a network still gets its first codes of the day. All other requests need the reserve, which mails only to
    existing accounts. NO_MAIL looks like success to the caller, so that nobody learns who has an account. `sent` counts
    the mails of the last 24 hours by rank.
    """
    is_own_rank_open = request.own_rank is not None and budget.allows(request.own_rank, sent)
    if budget.allows(Rank.NEWCOMER, sent):
        if request.may_use_open_part:
            return Route.OPEN
    elif request.may_be_first and budget.allows(Rank.FIRST, sent):
        # A known device that gets its code from the reserve leaves its network's first codes to newcomers.
        needs_first_code = not (request.is_known_device and is_own_rank_open)
        if needs_first_code:
            return Route.FIRST
    is_reserve_closed = any(limit.is_reached(sent) for limit in reserve_limits(request, budget))
    if is_reserve_closed or not request.may_use_reserve:
        return Route.REFUSED
    return Route.RESERVE if is_own_rank_open else Route.NO_MAIL


def reserve_limits(request: CodeRequest, budget: MailBudget) -> list[Limit]:
    """Return the limits at which a caller is told that the reserve is closed.

    For an unknown device they must not depend on the account, or a refusal would show a stranger who has one.

    The caller is refused as soon as one of them is reached. `is_wasteful` means that the caller's network has left
    several codes from the reserve unused, so its requests stop earlier.
    """
    if request.is_known_device:
        return budget.limits(request.own_rank or Rank.NEWCOMER)
    # Somebody who knows many customers' addresses could otherwise hold up receipts, and the codes of all others.
    if request.is_wasteful:
        return [budget.total_limit(Rank.YOUNG)]
    return budget.limits(Rank.PAYING)


def counted_rank(request: CodeRequest, route: Route, budget: MailBudget, sent: Sent) -> Rank:
    """Return the rank under which a mailed code counts.

    `own_rank` is the rank that the address's account gives, or None without an account. A lower number is a higher
    rank, so the ranks below YOUNG belong to paying and old accounts.
    """
    own_rank = request.own_rank
    if own_rank is not None and route is Route.RESERVE:
        return own_rank
    # The sign-ins of established accounts do not count against the caps, which are there for newcomers.
    if own_rank is not None and own_rank < Rank.YOUNG and budget.allows(own_rank, sent):
        return own_rank
    return Rank.FIRST if route is Route.FIRST else Rank.NEWCOMER
