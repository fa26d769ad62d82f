"""Measure users' upload and download speeds over the last few minutes, using this process's own counters."""

from __future__ import annotations

import asyncio
import collections
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.system import clock

if TYPE_CHECKING:
    from cloudgrpc.actions.monitoring.traffic import Moved, Traffic
    from cloudgrpc.system.meters import Meters

# The interval that each recorded speed is averaged over.
SPAN_S = 5.0

# The number of speeds kept, covering the last five minutes.
SPANS = 60

EVERY_S = 1.0

# How often traffic statistics are saved. A crash loses at most one interval.
SAVE_S = 60.0


@dataclass(frozen=True)
class Speed:
    """Users' upload (`up`) and download (`down`) speeds in bytes per second, averaged over `span_s` seconds."""

    up: float
    down: float
    span_s: float


@dataclass(frozen=True)
class _Reading:
    at_s: float
    up: float
    down: float

    def since(self, earlier: _Reading) -> Speed:
        span_s = max(self.at_s - earlier.at_s, 1e-3)
        return Speed((self.up - earlier.up) / span_s, (self.down - earlier.down) / span_s, span_s)


class Speeds:
    def __init__(self, meters: Meters, traffic: Traffic) -> None:
        self._traffic = traffic
        self._meters = meters
        first = self._read()
        self._newest = collections.deque([first], maxlen=int(SPAN_S / EVERY_S) + 1)
        self._span_began = first
        self._saved_s = first.at_s
        self._spans: collections.deque[Speed] = collections.deque(maxlen=SPANS)

    @property
    def now(self) -> Speed:
        """Return the speed over the last few seconds."""
        return self._read().since(self._newest[0])

    @property
    def spans(self) -> list[Speed]:
        """Return the speeds for the last few minutes, oldest first."""
        return list(self._spans)

    @property
    def day(self) -> dict[int, Moved]:
        return self._traffic.day(clock.wall_s())

    async def round(self) -> None:
        """Sample the counters, and save the traffic statistics if a save is due."""
        self.look()
        if clock.monotonic() - self._saved_s >= SAVE_S:
            self._saved_s = clock.monotonic()
            await asyncio.to_thread(self._traffic.save)

    def close(self) -> None:
        self.look()
        self._traffic.save()

    def look(self) -> None:
        reading = self._read()
        last = self._newest[-1]
        self._traffic.add(clock.wall_s(), int(reading.up - last.up), int(reading.down - last.down))
        self._newest.append(reading)
        if reading.at_s - self._span_began.at_s >= SPAN_S:
            self._spans.append(reading.since(self._span_began))
            self._span_began = reading

    def _read(self) -> _Reading:
        up, down = self._meters.transferred()
        return _Reading(clock.monotonic(), up, down)
