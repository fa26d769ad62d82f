"""Limit each client's request rate (a token bucket). Each process keeps its own counts.

A signed-in client that goes over its limit is slowed down instead of being rejected, because sync programs respond to a
rejection by skipping the file or stopping altogether. Requests only wait briefly, and in limited numbers.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from typing import TYPE_CHECKING

from cloudgrpc.common.system import clock
from cloudgrpc.core.accounts.rate_limit import RateLimit, ceil_seconds, try_reserve
from cloudgrpc.core.clock import SECOND_US
from cloudgrpc.errors import TooManyCalls

if TYPE_CHECKING:
    from cloudgrpc.core.nodes.peers import PeerInfo

BURST_S = 10
MIN_PARTY_RATE = 1000  # requests per second
MAX_TRACKED_CLIENTS = 100_000

MAX_DELAY_US = 5 * SECOND_US
# A waiting request keeps its connection, and with gRPC its first message, so the queues are limited.
MAX_WAITING_PER_CLIENT = 128
MAX_WAITING = 1024

# How long an IP address counts as signed in after its last authenticated request.
SIGNED_IN_US = 60 * SECOND_US


class RateLimiter:
    """Allows each client `count` requests per `period_s`, and bursts of as many as it's allowed in `burst_s`."""

    def __init__(self, count: int, *, period_s: int = 1, burst_s: int = BURST_S) -> None:
        self._rule = RateLimit("", max(1, period_s * SECOND_US // count), count * burst_s // period_s)
        self._due: dict[str, int] = {}
        self._waiting: Counter[str] = Counter()
        self._waiting_count = 0

    def take(self, name: str) -> None:
        """Count a request from the client with this name, if it can start immediately. Raises: TooManyCalls."""
        self._reserve(name, may_wait=False)

    async def take_or_wait(self, name: str) -> bool:
        """Count a request and wait for its turn. Return whether it had to wait. Raises: TooManyCalls."""
        can_queue = self._waiting[name] < MAX_WAITING_PER_CLIENT and self._waiting_count < MAX_WAITING
        delay_us = self._reserve(name, may_wait=can_queue)
        if not delay_us:
            return False
        self._waiting[name] += 1
        self._waiting_count += 1
        try:
            await asyncio.sleep(delay_us / SECOND_US)
        finally:
            self._waiting_count -= 1
            self._waiting[name] -= 1
            if not self._waiting[name]:
                del self._waiting[name]
        return True

    def _reserve(self, name: str, *, may_wait: bool) -> int:
        """Count a request, and return the microseconds until its turn. Raises: TooManyCalls."""
        moment = clock.monotonic_us()
        due_at, delay_us = try_reserve(self._rule, self._due.get(name, 0), moment)
        if delay_us > (MAX_DELAY_US if may_wait else 0):
            raise TooManyCalls(seconds=ceil_seconds(delay_us))
        self._due[name] = due_at
        if len(self._due) > MAX_TRACKED_CLIENTS:
            self._due = {name: due for name, due in self._due.items() if due > moment}
        return delay_us


class PeerLimiter:
    """Limits requests per IP address.

    A single party (a device or connection) only gets half the limit, so that it can't block others at the same address.

    This limit applies before a request's credentials are checked. So requests may wait if someone at their address has
    recently been authenticated, and the rest are rejected without taking up room in the queues.
    """

    def __init__(self, per_second: int) -> None:
        self._addresses = RateLimiter(per_second)
        self._parties = RateLimiter(max(MIN_PARTY_RATE, per_second // 2))
        self._signed_in_until: dict[str, int] = {}

    def mark_signed_in(self, peer: PeerInfo) -> None:
        moment = clock.monotonic_us()
        self._signed_in_until[peer.host] = moment + SIGNED_IN_US
        if len(self._signed_in_until) > MAX_TRACKED_CLIENTS:
            self._signed_in_until = {host: until for host, until in self._signed_in_until.items() if until > moment}

    async def take(self, peer: PeerInfo) -> None:
        """Count a request, and wait for its turn if it may. Raises: TooManyCalls."""
        may_wait = self._signed_in_until.get(peer.host, 0) > clock.monotonic_us()
        for limiter, name in ((self._parties, peer.party), (self._addresses, peer.host)):
            if name and may_wait:
                await limiter.take_or_wait(name)
            elif name:
                limiter.take(name)
