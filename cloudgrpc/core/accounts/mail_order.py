"""Decide which mail may leave while the day's budget runs short.

Each rank leaves a part of the reserve to those above it. The last 24 hours forecast what they will need, so a lower
rank gets only what the higher ones do not use. The ranks that anybody can reach also have a limit of their own.
"""

from __future__ import annotations

from dataclasses import dataclass
from enum import IntEnum
from typing import TYPE_CHECKING

from cloudgrpc.core.clock import DAY_US

if TYPE_CHECKING:
    from collections.abc import Mapping

OLD_US = 30 * DAY_US


class Rank(IntEnum):
    """The order of mail. The numbers are stored."""

    OWN_DEVICE = 1  # codes of paying accounts, on a device that was used before
    PAYING = 2  # their other codes
    OLD = 3  # codes of old accounts
    MONEY = 4  # receipts, reminders and warnings of paying accounts
    WARNING = 5  # warnings of old accounts, and their codes beyond the limit of OLD
    FIRST = 6  # a network's first codes for anybody, once NEWCOMER gets no more
    WASTEFUL = 7  # codes of any account for a network that leaves them unused; counted by the account's rank
    YOUNG = 8  # codes and warnings of the other accounts
    NEWCOMER = 9  # codes for anybody
    NEWS = 10  # shares, files that arrived, invitations
    STRANGER = 11  # shares of young accounts


# Of the reserve. The gap above YOUNG is wide because an abuser fills each quiet day, and the next may be a busy one.
_LEFT_PERCENT = dict(zip(Rank, (0, 5, 9, 12, 24, 24, 48, 48, 50, 52, 60), strict=True))


@dataclass(frozen=True)
class Seniority:
    """What an account has earned by its payments or its age. `share_mails`: the most in a day."""

    codes: tuple[Rank, ...]
    notices: Rank
    share_mails: int

    @property
    def is_established(self) -> bool:
        return self.notices < Rank.YOUNG


PAYING = Seniority((Rank.PAYING,), Rank.MONEY, 50)
OLD = Seniority((Rank.OLD, Rank.WARNING), Rank.WARNING, 20)
YOUNG = Seniority((Rank.YOUNG,), Rank.YOUNG, 5)
WITHOUT_STORAGE = Seniority((Rank.YOUNG,), Rank.YOUNG, 0)


def seniority(*, has_paid: bool, age_us: int, quota_bytes: int) -> Seniority:
    if has_paid:
        return PAYING
    if not quota_bytes:
        return WITHOUT_STORAGE
    return OLD if age_us >= OLD_US else YOUNG


@dataclass(frozen=True)
class MailBudget:
    per_day: int
    reserve_percent: int

    @property
    def for_anybody(self) -> int:
        return self.per_day - self.per_day * self.reserve_percent // 100

    def limits(self, rank: Rank) -> list[tuple[range, int]]:
        """Return the limits on a mail of this rank: the ranks that each one counts, and their most in 24 hours."""
        reserve = self.per_day - self.for_anybody
        end = max(Rank) + 1
        limits = [(range(min(Rank), end), self.per_day - reserve * _LEFT_PERCENT[rank] // 100)]
        own = {
            Rank.OLD: self.per_day // 4,  # or accounts that a stranger has let age would hold up receipts
            Rank.FIRST: self.per_day // 12,
            Rank.YOUNG: self.per_day - reserve * 3 // 4,
            Rank.NEWCOMER: self.for_anybody,
            Rank.NEWS: self.for_anybody // 2,
            Rank.STRANGER: self.for_anybody // 8,
        }
        stop = rank + 1 if rank < Rank.YOUNG else end
        return [*limits, (range(rank, stop), own[rank])] if rank in own else limits

    def reached(self, rank: Rank, sent: Mapping[int, int], percent: int = 100) -> list[tuple[range, int]]:
        """Return the limits of a rank that are used to this percentage. `sent`: the last day's mails by rank."""
        return [
            (ranks, limit)
            for ranks, limit in self.limits(rank)
            if 100 * sum(sent.get(one, 0) for one in ranks) >= percent * limit
        ]
