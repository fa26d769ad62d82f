"""Measure the speed of one direction of a node connection, and queue large chunks for it.

Chunks that share a slow connection all arrive late. If they are sent one after another, the first arrives early and the
last arrives no later.
"""

from __future__ import annotations

import asyncio
import collections
import math
from typing import TYPE_CHECKING, TypeVar

from cloudgrpc.common.system import clock
from cloudgrpc.errors import NodeUnavailable

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

Answer = TypeVar("Answer")

# Minimum size of a measured transfer. Smaller transfers are dominated by round-trip time, not speed.
MIN_MEASURED_BYTES = 256 << 10

# Smaller transfers, such as batches of small files, bypass the queue.
MIN_QUEUED_BYTES = (2 << 20) + (64 << 10)

# Chunks can share the lane as long as their combined transfer time is within this limit.
MAX_SHARED_S = 4.0

SLOW_BYTES_S = 2 << 20

# The speed assumed for a lane that hasn't been measured yet.
ASSUMED_BYTES_S = 4 << 20

# How long a measured speed stays valid without another transfer.
SPEED_TTL_S = 600.0

MIN_WINDOW_S = 0.7
MAX_WINDOW_S = 5.0
LAGGED_S = 30.0


class TransferLane:
    """One direction of a node connection. `bytes_s` is the last measured speed, or 0."""

    def __init__(self) -> None:
        self.bytes_s = 0.0
        self._measured_at = -math.inf
        self._lagged_at = -math.inf
        # Total size of all running and waiting transfers.
        self._queued_bytes = 0
        # Sizes of the running transfers.
        self._running: list[int] = []
        self._waiting: collections.deque[tuple[int, asyncio.Future[None]]] = collections.deque()
        # Recent (time, bytes transferred) samples.
        self._window: collections.deque[tuple[float, int]] = collections.deque()
        # When the speed was last computed from the sample window.
        self._watched_at = -math.inf

    @property
    def is_slow(self) -> bool:
        return 0 < self._trusted_bytes_s < SLOW_BYTES_S

    @property
    def is_congested(self) -> bool:
        """Whether a new chunk would have to wait behind a slow transfer."""
        return self.is_slow and bool(self._queued_bytes)

    @property
    def has_lagged(self) -> bool:
        return clock.monotonic() - self._lagged_at < LAGGED_S

    def record_lag(self) -> None:
        """Record that a transfer took much longer than expected."""
        self._lagged_at = clock.monotonic()

    def estimate_duration_s(self, length: int = 0) -> float:
        """Estimate the seconds until a new transfer of `length` bytes would finish.

        While the speed is unknown, ignore `length` and return the time for the transfers ahead of it at
        `ASSUMED_BYTES_S`.
        """
        speed = self._trusted_bytes_s
        return (self._queued_bytes + length) / speed if speed else self._queued_bytes / ASSUMED_BYTES_S

    def start(self, length: int, work: Callable[[], Awaitable[Answer]]) -> asyncio.Task[Answer]:
        """Run a transfer in a new task, like `run`.

        The transfer counts towards `estimate_duration_s` immediately, so the next transfer can avoid this lane.
        """
        self._queued_bytes += length

        def on_done(_: object) -> None:
            self._queued_bytes -= length

        task = asyncio.create_task(self._run_queued(length, work))
        task.add_done_callback(on_done)
        return task

    async def run(self, length: int, work: Callable[[], Awaitable[Answer]]) -> Answer:
        """Queue a transfer and run it when its turn comes.

        Raises: whatever `work` raises; NodeUnavailable if a transfer ahead of this one failed with it.
        """
        self._queued_bytes += length
        try:
            return await self._run_queued(length, work)
        finally:
            self._queued_bytes -= length

    def record_progress(self, length: int) -> None:
        """Record bytes just transferred, so the speed is known long before a slow transfer finishes."""
        now = clock.monotonic()
        if not self._running:
            return
        self._window.append((now, length))
        while now - self._window[0][0] > MAX_WINDOW_S:
            self._window.popleft()
        first_at, first_bytes = self._window[0]
        if now - first_at >= MIN_WINDOW_S:
            self.bytes_s = (sum(moved for _, moved in self._window) - first_bytes) / (now - first_at)
            self._measured_at = now
            self._watched_at = now

    @property
    def _trusted_bytes_s(self) -> float:
        return self.bytes_s if clock.monotonic() - self._measured_at < SPEED_TTL_S else 0.0

    async def _run_queued(self, length: int, work: Callable[[], Awaitable[Answer]]) -> Answer:
        """Wait until the lane has capacity for `length` bytes, run the transfer, and update the measured speed."""
        if length < MIN_MEASURED_BYTES:
            return await work()
        turn: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        if length < MIN_QUEUED_BYTES:
            self._admit(length, turn)
        else:
            self._waiting.append((length, turn))
            self._admit_waiting()
        try:
            await turn
            started_at = clock.monotonic()
            shared_bytes = sum(self._running)
            result = await work()
        except NodeUnavailable as error:
            self._fail_waiting(error)
            raise
        else:
            self._record_finished(shared_bytes, started_at)
            return result
        finally:
            if turn.done() and not turn.cancelled() and not turn.exception():
                self._running.remove(length)
            if not self._running:
                self._window.clear()
            self._admit_waiting()

    def _admit(self, length: int, turn: asyncio.Future[None]) -> None:
        self._running.append(length)
        turn.set_result(None)

    def _admit_waiting(self) -> None:
        while self._waiting and sum(self._running) <= self._trusted_bytes_s * MAX_SHARED_S:
            length, turn = self._waiting.popleft()
            if not turn.done():
                self._admit(length, turn)

    def _fail_waiting(self, error: NodeUnavailable) -> None:
        """Fail all waiting transfers now, so they don't each have to time out."""
        while self._waiting:
            _, turn = self._waiting.popleft()
            if not turn.done():
                turn.set_exception(error)

    def _record_finished(self, length: int, started_at: float) -> None:
        """Update the speed from a finished transfer, unless `record_progress` already measured it.

        `length` is the total size of all transfers that were running when this one started, because they shared the
        lane.
        """
        now = clock.monotonic()
        if self._watched_at < started_at < now:
            speed = length / (now - started_at)
            self.bytes_s = (speed + (self._trusted_bytes_s or speed)) / 2
            self._measured_at = now
