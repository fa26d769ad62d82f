"""Limit rates by the generic cell rate algorithm (ITU-T I.371), which stores only one time for each limit.

This time, `due_at`, is when the next call would come if all calls were evenly spaced. A caller may be up to
`at_once - 1` calls ahead of that schedule.
"""

from __future__ import annotations

from dataclasses import dataclass

# This tolerance ensures that a small correction of the clock resets no limit.
SLACK_US = 1_000_000


@dataclass(frozen=True)
class RateLimit:
    """A limit of one call every `every_us` microseconds on average, with bursts of up to `at_once` calls.

    `name` identifies what is counted, and for whom.
    """

    name: str
    every_us: int
    at_once: int


def per_hour(name: str, count: int) -> RateLimit:
    return RateLimit(name, 3_600_000_000 // count, count)


def per_day(name: str, count: int) -> RateLimit:
    return RateLimit(name, 86_400_000_000 // count, count)


def take_turn(rule: RateLimit, due_at: int, now: int) -> tuple[int, int]:
    """Return the new `due_at` and 0 if the call is allowed, otherwise the old `due_at` and the microseconds to wait."""
    # No call can move `due_at` further ahead than one burst. A later one comes from a clock that was ahead.
    due = due_at if now < due_at <= now + rule.at_once * rule.every_us + SLACK_US else now
    wait = due - (rule.at_once - 1) * rule.every_us - now
    return (due_at, wait) if wait > 0 else (due + rule.every_us, 0)


def in_seconds(wait_us: int) -> int:
    """Return a wait in whole seconds, rounded up."""
    return -(-wait_us // 1_000_000)
