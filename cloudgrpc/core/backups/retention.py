"""Choose which restore points to keep, using grandfather-father-son rotation.

Time is measured in intervals of `backup_s`, and each manually requested backup counts as an extra interval. A restore
point's number is the last interval that ended with the server in that state, so a server that doesn't change needs no
new restore points.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Sequence

KEPT_PER_STRIDE = 3

# For each stride N, the states after the last `KEPT_PER_STRIDE` multiples of N intervals are kept. With hourly restore
# points, these strides cover the last few hours, the last day and the last week.
STRIDES = (1, 8, 64)

# The maximum number of intervals that permanently deleted data stays in the restore points.
RETENTION_INTERVALS = KEPT_PER_STRIDE * STRIDES[-1]

# The number of intervals between a permanent deletion and the next full backup. The earlier backup still contains the
# deleted data, so it must go after `RETENTION_INTERVALS`. By then, the new backup is two of the longest strides old, so
# a restore can still go back that far.
INTERVALS_AFTER_ERASURE = STRIDES[-1]

# The maximum number of full backups that may be running on different gateways. Any earlier unfinished attempts were
# interrupted by a crash.
MAX_RUNNING = 3


@dataclass(frozen=True)
class RestorePointRecord:
    """A restore point: a full backup (`is_base`) or a log position. An unfinished backup has no number.

    `is_expired`: whether it contains data that was permanently deleted more than `RETENTION_INTERVALS` intervals ago.
    """

    name: str
    position: str
    number: int | None
    is_base: bool
    has_failed: bool = False
    is_expired: bool = False


def select_numbers_to_keep(current: int) -> set[int]:
    """Return the intervals whose final states are kept once the interval `current` has ended."""
    numbers = {(current // stride - back) * stride for stride in STRIDES for back in range(KEPT_PER_STRIDE)}
    return {number for number in numbers if number >= 0}


def find_obsolete(points: Sequence[RestorePointRecord], intervals_since: int) -> set[str]:
    """Return the names of the restore points that are no longer needed.

    `intervals_since` is the number of intervals that have ended since the last restore point.
    """
    by_number = {point.number: point for point in points if point.number is not None}
    bases = sorted((point for point in by_number.values() if point.is_base), key=lambda point: point.name)
    good_bases = [point for point in bases if not point.has_failed]

    # Keep the last attempt that ended, so that its failure can be reported, and later ones, which may still be running.
    attempts = [point for point in points if point.is_base]
    last_ended = max((point.name for point in attempts if point.has_failed or point.number is not None), default="")
    running = sorted(point.name for point in attempts if point.name > last_ended)[-MAX_RUNNING:]
    kept = {point for point in attempts if point.name in {last_ended, *running}}
    kept.update(bases[-1:], good_bases[-1:])
    if not by_number:
        return {point.name for point in points if point not in kept}

    # Keep the last restore point, because the numbering continues from it.
    kept.add(by_number[max(by_number)])
    for wanted in select_numbers_to_keep(max(by_number) + intervals_since):
        covering = [number for number in by_number if number >= wanted]
        if not covering:
            continue
        covering_point = by_number[min(covering)]
        base = next((point for point in reversed(bases) if point.position <= covering_point.position), None)
        if base and (base in kept or not base.is_expired):
            kept.update((covering_point, base))
    return {point.name for point in points if point not in kept}
