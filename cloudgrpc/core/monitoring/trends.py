"""Estimate the time until remaining work is done, from its recent progress."""

from __future__ import annotations

from dataclasses import dataclass
from itertools import pairwise
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Sequence

# Samples are used for this long. Older ones say nothing about the current rate.
WINDOW_S = 180.0

UNKNOWN = -1.0


@dataclass(frozen=True)
class Sample:
    """The amount of work that was left at one moment."""

    at_s: float
    left: float


def recent(samples: Sequence[Sample], latest: Sample) -> list[Sample]:
    """Return the samples to keep, with `latest` as the last one.

    At least one earlier sample stays, even if it is old. If no work is left, the earlier samples are dropped, because
    they say nothing about work that begins later.
    """
    kept = [one for one in samples if latest.at_s - WINDOW_S <= one.at_s] or list(samples[-1:])
    return [*kept, latest] if latest.left > 0 else [latest]


def rate(samples: Sequence[Sample]) -> float:
    """Return the work done per second since the first progress, or 0 if there was no progress.

    When work was added, so that more was left than before, that interval counts as no progress.
    """
    steps = list(pairwise(samples))
    while steps and steps[0][1].left >= steps[0][0].left:
        del steps[0]
    if not steps:
        return 0.0
    done = sum(max(0.0, before.left - after.left) for before, after in steps)
    return done / (steps[-1][1].at_s - steps[0][0].at_s)


def seconds_left(samples: Sequence[Sample]) -> float:
    """Return the estimated seconds until no work is left, or UNKNOWN if there was no progress yet."""
    if not samples or samples[-1].left <= 0:
        return 0.0
    speed = rate(samples)
    return samples[-1].left / speed if speed > 0 else UNKNOWN
