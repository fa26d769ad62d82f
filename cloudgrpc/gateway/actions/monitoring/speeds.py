"""Measure users' upload and download speeds over the last few minutes, using this process's own counters."""

from __future__ import annotations

import asyncio
import collections
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.common.system import clock

if TYPE_CHECKING:
    from cloudgrpc.common.system.meters import ProcessMetrics
    from cloudgrpc.gateway.actions.monitoring.traffic import TrafficLog, TransferredBytes

# The interval that each recorded speed is averaged over.
AVERAGING_WINDOW_S = 5.0

# The number of speeds kept, covering the last five minutes.
HISTORY_LENGTH = 60

SAMPLE_INTERVAL_S = 1.0

# How often traffic statistics are saved. A crash loses at most one interval.
SAVE_INTERVAL_S = 60.0


@dataclass(frozen=True)
class TransferSpeed:
    """Users' upload (`up`) and download (`down`) speeds in bytes per second, averaged over `span_s` seconds."""

    up: float
    down: float
    span_s: float


@dataclass(frozen=True)
class _SpeedSample:
    at_s: float
    up: float
    down: float

    def compute_speed_since(self, earlier: _SpeedSample) -> TransferSpeed:
        span_s = max(self.at_s - earlier.at_s, 1e-3)
        return TransferSpeed((self.up - earlier.up) / span_s, (self.down - earlier.down) / span_s, span_s)


class SpeedMonitor:
    def __init__(self, metrics: ProcessMetrics, traffic: TrafficLog) -> None:
        self._traffic = traffic
        self._metrics = metrics
        first = self._read()
        self._newest = collections.deque([first], maxlen=int(AVERAGING_WINDOW_S / SAMPLE_INTERVAL_S) + 1)
        self._span_start = first
        self._saved_s = first.at_s
        self._spans: collections.deque[TransferSpeed] = collections.deque(maxlen=HISTORY_LENGTH)

    @property
    def now(self) -> TransferSpeed:
        """Return the speed over the last few seconds."""
        return self._read().compute_speed_since(self._newest[0])

    @property
    def spans(self) -> list[TransferSpeed]:
        """Return the speeds for the last few minutes, oldest first."""
        return list(self._spans)

    @property
    def day(self) -> dict[int, TransferredBytes]:
        return self._traffic.day(clock.wall_s())

    async def run_once(self) -> None:
        """Sample the counters, and save the traffic statistics if a save is due."""
        self.take_sample()
        if clock.monotonic() - self._saved_s >= SAVE_INTERVAL_S:
            self._saved_s = clock.monotonic()
            await asyncio.to_thread(self._traffic.save)

    async def close(self) -> None:
        self.take_sample()
        self._traffic.save()

    def take_sample(self) -> None:
        sample = self._read()
        last = self._newest[-1]
        self._traffic.add(clock.wall_s(), int(sample.up - last.up), int(sample.down - last.down))
        self._newest.append(sample)
        if sample.at_s - self._span_start.at_s >= AVERAGING_WINDOW_S:
            self._spans.append(sample.compute_speed_since(self._span_start))
            self._span_start = sample

    def _read(self) -> _SpeedSample:
        up, down = self._metrics.transferred()
        return _SpeedSample(clock.monotonic(), up, down)
