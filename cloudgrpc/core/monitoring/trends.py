"""Estimate how long the remaining work will take, based on recent progress."""

from __future__ import annotations

from dataclasses import dataclass
from itertools import pairwise
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Sequence

# How long samples are kept. Older samples don't reflect the current rate.
WINDOW_S = 180.0

UNKNOWN = -1.0


@dataclass(frozen=True)
class ProgressSample:
    """The amount of work remaining at a point in time."""

    at_s: float
    left: float


def add_sample(samples: Sequence[ProgressSample], latest: ProgressSample) -> list[ProgressSample]:
    """Return the samples worth keeping, with `latest` appended.

    At least one earlier sample is kept, however old. Once no work remains, all earlier samples are dropped, because
    they don't apply to work that starts later.
    """
    kept = [sample for sample in samples if latest.at_s - WINDOW_S <= sample.at_s] or list(samples[-1:])
    return [*kept, latest] if latest.left > 0 else [latest]


def compute_rate(samples: Sequence[ProgressSample]) -> float:
    """Return the work done per second since progress began, or 0 if there has been no progress.

    An interval in which the remaining work grew counts as no progress.
    """
    steps = list(pairwise(samples))
    while steps and steps[0][1].left >= steps[0][0].left:
        del steps[0]
    if not steps:
        return 0.0
    done = sum(max(0.0, before.left - after.left) for before, after in steps)
    return done / (steps[-1][1].at_s - steps[0][0].at_s)


def estimate_seconds_left(samples: Sequence[ProgressSample]) -> float:
    """Estimate the seconds until the work is done. Return `UNKNOWN` if there has been no progress yet."""
    if not samples or samples[-1].left <= 0:
        return 0.0
    speed = compute_rate(samples)
    return samples[-1].left / speed if speed > 0 else UNKNOWN
