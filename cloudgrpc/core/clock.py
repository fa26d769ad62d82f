"""Decide whether the cluster's time, which is that of the database, can be trusted.

After a jump or a long pause the time is unconfirmed. It is confirmed again when the clock returns, when an independent
clock agrees with it, or by an operator. Times are microseconds since 1970.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from cloudgrpc.core.units import minute

if TYPE_CHECKING:
    from collections.abc import Mapping

SECOND_US = 1_000_000
MINUTE_US = 60_000_000
DAY_US = 1440 * MINUTE_US

# Clocks agree if they differ by no more than this.
TOLERANCE_US = MINUTE_US

# A cluster may be switched off for this long, such as overnight, before its time needs a confirmation.
PAUSE_US = DAY_US

CONFIRM = "cloudgrpc admin clock --confirm"


@dataclass(frozen=True)
class ClockState:
    """What the gateways know about the clock."""

    # This was the time at the last check by any gateway.
    seen_at: int
    # This is the sum of the unconfirmed jumps. It is negative if the clock went back.
    ahead_us: int = 0
    # While `ahead_us` is negative, this is the time at which the clock began to run behind.
    lowest_at: int = 0
    # No stored moment is later than this, apart from those that were corrected since.
    highest_at: int = 0
    is_confirmed: bool = True
    # This describes the last jump in words. It is "" if there never was one.
    finding: str = ""

    def checked(self, now: int) -> int:
        """Return `now`, or the time of the last check if the clock may have jumped since."""
        return now if now <= self.seen_at + TOLERANCE_US else self.seen_at

    def confirmed(self) -> ClockState:
        return replace(self, ahead_us=0, is_confirmed=True)


@dataclass(frozen=True)
class Reading:
    """What one gateway reads from all clocks."""

    # This is the database's time.
    now: int
    # This much time has passed since this gateway's last check, by its monotonic clock. It is None at its start.
    elapsed_us: int | None
    # The gateway's own clock is so far ahead of the database's. It is 0 if they agree.
    gateway_off_us: int
    # The gateway's own clock disagreed at its last check.
    was_gateway_off: bool
    # These are the times of independent clocks, by their names.
    witnesses: Mapping[str, int]


@dataclass(frozen=True)
class Verdict:
    state: ClockState
    jump_us: int
    # This says what the check noticed, or is "".
    finding: str
    # This says what ended a doubt at this check, or is "".
    confirmed_by: str


def judge(before: ClockState, reading: Reading) -> Verdict:
    """Compare a gateway's reading of the clocks with the stored state, and return the new state.

    A jump of the database's clock makes the time unconfirmed, and so does a gateway's own clock that has begun to
    disagree. The same check may confirm it again. `ahead_us` sums up the unconfirmed jumps. While the clock runs
    behind, `lowest_at` marks where that period began, so that the times stored in it can be corrected later.
    """
    now = reading.now
    jump_us, finding = find_jump(before.seen_at, now, reading.elapsed_us)
    if not finding and reading.gateway_off_us and not reading.was_gateway_off:
        finding = f"a gateway's clock was {offset_words(reading.gateway_off_us)} the database's"
    lowest_at = min(now, before.lowest_at + max(0, jump_us)) if before.ahead_us < 0 else now
    state = ClockState(
        seen_at=now,
        ahead_us=before.ahead_us + jump_us,
        lowest_at=lowest_at,
        highest_at=max(before.highest_at, before.seen_at, now),
        is_confirmed=before.is_confirmed and not finding,
        finding=finding or before.finding,
    )
    by = "" if state.is_confirmed else _confirmation(state.ahead_us, jump_us, reading)
    return Verdict(state.confirmed() if by else state, jump_us, finding, by)


def find_jump(seen_at: int, now: int, elapsed_us: int | None = None) -> tuple[int, str]:
    """Return how far the clock jumped since the last check at `seen_at`, and a sentence about it, or 0 and "".

    `elapsed_us` is the time since this gateway's own last check by its monotonic clock, or None at its start. Another
    gateway may have checked since, so less than `elapsed_us` may have passed. A gap of more than a day counts as a jump
    too, because it cannot be told from one.
    """
    passed_us = now - seen_at
    if passed_us < -TOLERANCE_US:
        return passed_us, f"the clock jumped back {span_words(passed_us)} to {minute(now)}"
    if elapsed_us is not None and passed_us > elapsed_us + TOLERANCE_US:
        return passed_us - elapsed_us, f"the clock jumped forward {span_words(passed_us - elapsed_us)} to {minute(now)}"
    if passed_us > PAUSE_US:
        return (
            passed_us,
            (
                f"there was a gap of {span_words(passed_us)} ending at {minute(now)} (either the clock jumped forward "
                "or no gateway was running)"
            ),
        )
    return 0, ""


def offset_words(off_us: int) -> str:
    return f"{span_words(off_us)} {'ahead of' if off_us > 0 else 'behind'}"


def span_words(span_us: int) -> str:
    for unit_us, name in ((DAY_US, "days"), (60 * MINUTE_US, "hours"), (MINUTE_US, "minutes")):
        if abs(span_us) >= 2 * unit_us:
            return f"{round(abs(span_us) / unit_us):,} {name}"
    return f"{abs(span_us) // 1_000_000} seconds"


def _confirmation(ahead_us: int, jump_us: int, reading: Reading) -> str:
    """Return in words what confirms the database's time, or "" if nothing does.

    Witnesses are independent clocks, and a majority of them suffices. Without one, the gateway's own clock must agree
    (`gateway_off_us` is 0), and the jumps must have cancelled out. `ahead_us` is the sum of all unconfirmed jumps,
    including `jump_us`, the one of this check.
    """
    agreeing = [name for name, at in reading.witnesses.items() if abs(at - reading.now) <= TOLERANCE_US]
    if 2 * len(agreeing) > len(reading.witnesses):
        return ", ".join(sorted(agreeing))
    if reading.gateway_off_us:
        return ""
    # Without any jump, the doubt came from a gateway's own clock.
    if not ahead_us and not jump_us:
        return "a gateway's clock"
    # A jump and its correction cancel out, except for the time in which no gateway ran.
    has_returned = abs(ahead_us) <= max(TOLERANCE_US, min(PAUSE_US, abs(jump_us) // 10))
    return "its return to the expected time" if has_returned else ""
