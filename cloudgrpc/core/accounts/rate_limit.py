"""Rate limiting with the generic cell rate algorithm (ITU-T I.371), which stores just one timestamp per limit.

The timestamp, `due_at`, is when the next request would arrive if all requests were evenly spaced. A caller can be up to
`at_once - 1` requests ahead of that schedule.
"""

from __future__ import annotations

from dataclasses import dataclass

# A tolerance that stops small clock corrections from resetting a limit.
CLOCK_TOLERANCE_US = 1_000_000


@dataclass(frozen=True)
class RateLimit:
    """A limit of one request every `every_us` microseconds on average, with bursts of up to `at_once` requests.

    `name` identifies what is being counted, and for whom.
    """

    name: str
    every_us: int
    at_once: int
    # The number of requests that this one counts as.
    cost: int = 1


def per_hour(name: str, count: int) -> RateLimit:
    return RateLimit(name, 3_600_000_000 // count, count)


def per_day(name: str, count: int) -> RateLimit:
    return RateLimit(name, 86_400_000_000 // count, count)


def try_acquire(rule: RateLimit, due_at: int, now: int) -> tuple[int, int]:
    """Return (new `due_at`, 0) if the request is allowed, or else (old `due_at`, microseconds to wait)."""
    # Requests can't push `due_at` more than one burst ahead, so a later value must come from a clock that was fast.
    is_plausible = due_at <= now + rule.at_once * rule.every_us + CLOCK_TOLERANCE_US
    new_due_at, wait_us = try_reserve(rule, due_at if is_plausible else now, now)
    return (due_at, wait_us) if wait_us else (new_due_at, 0)


def try_reserve(rule: RateLimit, due_at: int, now: int) -> tuple[int, int]:
    """Return (new `due_at`, microseconds to wait) for a request that waits for its turn if necessary."""
    new_due_at = max(due_at, now) + rule.cost * rule.every_us
    return new_due_at, max(0, new_due_at - rule.at_once * rule.every_us - now)


def ceil_seconds(wait_us: int) -> int:
    """Convert a wait to whole seconds, rounding up."""
    return -(-wait_us // 1_000_000)
