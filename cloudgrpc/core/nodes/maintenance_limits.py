"""The limits that a node sets for repair and scrubbing."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True)
class MaintenanceLimits:
    """A node's maintenance limits. `is_paused` is true outside its maintenance hours. A rate of 0 means no limit."""

    is_paused: bool = False
    repair_mib_s: float = 0.0
    scrub_mib_s: float = 0.0


def is_within_hours(hours: str, hour: int) -> bool:
    """Return whether an hour of the day falls within a range such as "22-6".

    An empty range, or one that starts and ends at the same hour, covers the whole day.
    """
    start, end = map(int, hours.split("-")) if hours else (0, 0)
    return (hour - start) % 24 < ((end - start) % 24 or 24)
