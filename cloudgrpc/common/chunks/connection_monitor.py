"""Time out requests to a node when its connection stalls, but let them run as long as data is flowing."""

from __future__ import annotations

import asyncio
import contextlib
from dataclasses import dataclass, field
from enum import IntEnum
from typing import TYPE_CHECKING

from cloudgrpc.common.chunks.lanes import TransferLane
from cloudgrpc.common.system.tcp_counters import TcpCounters

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Callable, Coroutine

    from cloudgrpc.common.system.tcp_counters import Peers

# The polling interval. Shorter requests aren't monitored.
TICK_S = 0.25

# Minimum number of bytes that counts as progress. Pings alone transfer less than this within a timeout.
MIN_PROGRESS_BYTES = 8 << 10

# Requests queue behind each other, so other requests' traffic also extends a request's timeout, but only up to these
# limits. The first applies to bytes moving in the direction of the request's payload, and the second to bytes moving
# the other way.
MAX_SAME_DIRECTION_BYTES = 64 << 20
MAX_OPPOSITE_BYTES = 16 << 20
MAX_PING_EXTENSION_S = 900.0


class PayloadRoute(IntEnum):
    """The direction of a request's payload."""

    # From the node.
    INWARD = 0
    OUTWARD = 1
    # Between the node and another node.
    ELSEWHERE = 2


@dataclass(eq=False)
class _MonitoredRequest:
    load: PayloadRoute
    silence_s: float
    limit: asyncio.Timeout
    began_at: float
    # Bytes transferred on the connection since the request started, per direction.
    moved_bytes: list[int] = field(default_factory=lambda: [0, 0])
    # Bytes transferred since the request's timeout was last extended.
    fresh_bytes: int = 0

    def extend(self, moment: float) -> None:
        self.fresh_bytes = 0
        if not self.limit.expired():
            self.limit.reschedule(moment + self.silence_s)

    def record_progress(self, direction: PayloadRoute, length: int, moment: float) -> None:
        self.moved_bytes[direction] += length
        if self.moved_bytes[direction] <= (MAX_SAME_DIRECTION_BYTES if direction is self.load else MAX_OPPOSITE_BYTES):
            self.fresh_bytes += length
        if self.fresh_bytes >= MIN_PROGRESS_BYTES:
            self.extend(moment)


class ConnectionMonitor:
    """Monitors the connection to the node at `host:port`.

    `ping` sends a small request and returns whether the node responded. This is the only liveness check for requests
    whose bytes can't be counted, either because they flow between nodes or because the operating system doesn't report
    them.
    """

    def __init__(
        self, host: str, port: int, ping: Callable[[], Coroutine[None, None, bool]], carriers: Peers = tuple
    ) -> None:
        self.inward = TransferLane()
        self.outbound = TransferLane()
        self._counters = TcpCounters(host, port, carriers)
        self._ping = ping
        # Used as an ordered set, oldest request first.
        self._calls: dict[_MonitoredRequest, None] = {}
        self._watching: asyncio.Task[None] | None = None
        self._pinging: asyncio.Task[None] | None = None

    @contextlib.asynccontextmanager
    async def limit(self, route: PayloadRoute, silence_s: float) -> AsyncIterator[None]:
        """Apply an inactivity timeout to a request. Raises: TimeoutError after `silence_s` without progress."""
        async with asyncio.timeout(silence_s) as limit:
            request = _MonitoredRequest(route, silence_s, limit, asyncio.get_running_loop().time())
            self._calls[request] = None
            if self._watching is None or self._watching.done():
                self._watching = asyncio.create_task(self._watch())
            try:
                yield
            finally:
                del self._calls[request]

    async def close(self) -> None:
        tasks = [task for task in (self._watching, self._pinging) if task]
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)

    async def _watch(self) -> None:
        """Extend the timeouts of running requests while the TCP counters show that data is flowing.

        For requests whose bytes can't be counted, ping the node once a third of the timeout has elapsed.
        """
        now = asyncio.get_running_loop().time
        self._counters.restart()
        while self._calls:
            await asyncio.sleep(TICK_S)
            if not self._calls or now() - next(iter(self._calls)).began_at < TICK_S / 2:
                self._counters.restart()
                continue
            moved = await asyncio.to_thread(self._counters.moved)
            if moved:
                self._record_progress(moved, now())
            unmeasured = [request for request in self._calls if moved is None or request.load is PayloadRoute.ELSEWHERE]
            is_due = any((request.limit.when() or 0) - now() < request.silence_s * 2 / 3 for request in unmeasured)
            if is_due and (self._pinging is None or self._pinging.done()):
                self._pinging = asyncio.create_task(self._extend_if_responsive(unmeasured))

    def _record_progress(self, moved: tuple[int, int], moment: float) -> None:
        """Count the bytes received and sent towards the lane speeds and the progress of all running requests."""
        # Ignore a direction in which no running request has a payload. Bytes moving that way don't prove that the node
        # is working, because its operating system acknowledges requests even if the process is frozen.
        routes = {request.load for request in self._calls}
        for direction, lane in ((PayloadRoute.INWARD, self.inward), (PayloadRoute.OUTWARD, self.outbound)):
            length = moved[direction] if direction in routes else 0
            if length:
                if length >= MIN_PROGRESS_BYTES / 4:
                    lane.record_progress(length)
                for request in self._calls:
                    request.record_progress(direction, length, moment)

    async def _extend_if_responsive(self, requests: list[_MonitoredRequest]) -> None:
        if await self._ping():
            now = asyncio.get_running_loop().time()
            for request in requests:
                if request in self._calls and now - request.began_at < MAX_PING_EXTENSION_S:
                    request.extend(now)
