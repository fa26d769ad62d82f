"""The limits that a node sets for repair and scrubbing."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True)
class UpkeepLimits:
    """`is_paused`: it is outside the node's hours. A rate of 0 is no limit."""

    is_paused: bool = False
    repair_mib_s: float = 0.0
    scrub_mib_s: float = 0.0


def is_within(hours: str, hour: int) -> bool:
    """Return whether an hour of the day lies in a span such as "22-6". "" and equal ends mean the whole day."""
    first, end = map(int, hours.split("-")) if hours else (0, 0)
    return (hour - first) % 24 < ((end - first) % 24 or 24)
