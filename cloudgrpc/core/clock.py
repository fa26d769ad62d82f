"""Decide whether the cluster's time (the database clock) can be trusted.

After a clock jump or a long pause, the time is marked as unconfirmed. It's confirmed again when the clock returns to
the expected time, an independent clock agrees with it, or an admin confirms it. Times are in microseconds since 1970.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from cloudgrpc.core.units import format_minute

if TYPE_CHECKING:
    from collections.abc import Mapping

SECOND_US = 1_000_000
MINUTE_US = 60_000_000
DAY_US = 1440 * MINUTE_US

# The maximum difference at which two clocks are considered to agree.
TOLERANCE_US = MINUTE_US

# How long a cluster can be switched off (overnight, for example) before its time needs to be confirmed.
MAX_PAUSE_US = DAY_US


@dataclass(frozen=True)
class ClockState:
    """The clock state shared by all gateways."""

    # The time of the last check by any gateway.
    seen_at: int
    # The sum of the unconfirmed jumps. Negative if the clock went backwards.
    ahead_us: int = 0
    # The time at which the clock started running behind. Only meaningful while `ahead_us` is negative.
    lowest_at: int = 0
    # An upper bound on all stored timestamps, except those that have since been corrected.
    highest_at: int = 0
    is_confirmed: bool = True
    # A description of the last jump, or "" if there has never been one.
    finding: str = ""

    def trusted_time(self, now: int) -> int:
        """Return `now`, or the time of the last check if the clock may have jumped since."""
        return now if now <= self.seen_at + TOLERANCE_US else self.seen_at

    def as_confirmed(self) -> ClockState:
        return replace(self, ahead_us=0, is_confirmed=True)


@dataclass(frozen=True)
class ClockReading:
    """One gateway's reading of all available clocks."""

    # The database's time.
    now: int
    # The monotonic time elapsed since this gateway's last check, or None at startup.
    elapsed_us: int | None
    # How far the gateway's clock is ahead of the database's, or 0 if they agree.
    gateway_off_us: int
    # Whether the gateway's clock disagreed with the database's at its last check.
    was_gateway_off: bool
    # The times reported by independent clocks, keyed by clock name.
    witnesses: Mapping[str, int]


@dataclass(frozen=True)
class ClockVerdict:
    state: ClockState
    jump_us: int
    # A description of the problem found by this check, or "".
    finding: str
    # A description of what confirmed the time during this check, or "".
    confirmed_by: str


def evaluate_reading(before: ClockState, reading: ClockReading) -> ClockVerdict:
    """Compare a gateway's clock reading with the stored state and return the new state.

    The time becomes unconfirmed if the database clock jumps or the gateway's clock starts to disagree with it, although
    the same check may confirm it again. Unconfirmed jumps accumulate in `ahead_us`. While the clock is running behind,
    `lowest_at` marks the start of that period, so that timestamps stored during it can be corrected later.
    """
    now = reading.now
    jump_us, finding = find_jump(before.seen_at, now, reading.elapsed_us)
    if not finding and reading.gateway_off_us and not reading.was_gateway_off:
        finding = f"a gateway's clock was {format_offset(reading.gateway_off_us)} the database's"
    lowest_at = min(now, before.lowest_at + max(0, jump_us)) if before.ahead_us < 0 else now
    state = ClockState(
        seen_at=now,
        ahead_us=before.ahead_us + jump_us,
        lowest_at=lowest_at,
        highest_at=max(before.highest_at, before.seen_at, now),
        is_confirmed=before.is_confirmed and not finding,
        finding=finding or before.finding,
    )
    confirmed_by = "" if state.is_confirmed else _find_confirmation(state.ahead_us, jump_us, reading)
    return ClockVerdict(state.as_confirmed() if confirmed_by else state, jump_us, finding, confirmed_by)


def find_jump(seen_at: int, now: int, elapsed_us: int | None = None) -> tuple[int, str]:
    """Return the size and description of any clock jump since the last check at `seen_at`, or (0, "").

    `elapsed_us` is the monotonic time since this gateway's own last check, or None at startup. Another gateway may have
    checked more recently, so less than `elapsed_us` may have passed since `seen_at`. A gap of more than a day also
    counts as a jump, because the two are indistinguishable.
    """
    passed_us = now - seen_at
    if passed_us < -TOLERANCE_US:
        return passed_us, f"the clock jumped back {format_duration(passed_us)} to {format_minute(now)}"
    if elapsed_us is not None and passed_us > elapsed_us + TOLERANCE_US:
        return (
            passed_us - elapsed_us,
            f"the clock jumped forward {format_duration(passed_us - elapsed_us)} to {format_minute(now)}",
        )
    if passed_us > MAX_PAUSE_US:
        return (
            passed_us,
            (
                f"there was a gap of {format_duration(passed_us)} ending at {format_minute(now)} (either the clock "
                "jumped forward or no gateway was running)"
            ),
        )
    return 0, ""


def format_offset(off_us: int) -> str:
    return f"{format_duration(off_us)} {'ahead of' if off_us > 0 else 'behind'}"


def format_duration(span_us: int) -> str:
    for unit_us, name in ((DAY_US, "days"), (60 * MINUTE_US, "hours"), (MINUTE_US, "minutes")):
        if abs(span_us) >= 2 * unit_us:
            return f"{round(abs(span_us) / unit_us):,} {name}"
    return f"{abs(span_us) // 1_000_000} seconds"


def _find_confirmation(ahead_us: int, jump_us: int, reading: ClockReading) -> str:
    """Describe what confirms the database's time, or return "" if nothing does.

    It's enough for a majority of the witnesses (independent clocks) to agree. Without a majority, the gateway's clock
    must agree (`gateway_off_us` is 0) and the jumps must have cancelled out. `ahead_us` is the sum of all unconfirmed
    jumps, including this check's `jump_us`.
    """
    agreeing = [name for name, at in reading.witnesses.items() if abs(at - reading.now) <= TOLERANCE_US]
    if 2 * len(agreeing) > len(reading.witnesses):
        return ", ".join(sorted(agreeing))
    if reading.gateway_off_us:
        return ""
    # If there was no jump, the time was only unconfirmed because a gateway's clock disagreed.
    if not ahead_us and not jump_us:
        return "a gateway's clock"
    # A jump and its correction cancel out, except for any time when no gateway was running.
    has_returned = abs(ahead_us) <= max(TOLERANCE_US, min(MAX_PAUSE_US, abs(jump_us) // 10))
    return "its return to the expected time" if has_returned else ""
