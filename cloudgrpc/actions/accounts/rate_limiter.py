"""Limit each client's request rate (a token bucket). Each process keeps its own counts."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.core.accounts.rate_limit import RateLimit, ceil_seconds, try_acquire
from cloudgrpc.core.clock import SECOND_US
from cloudgrpc.errors import TooManyCalls
from cloudgrpc.system import clock

if TYPE_CHECKING:
    from cloudgrpc.core.nodes.peers import PeerInfo

BURST_S = 10
MIN_PARTY_RATE = 1000  # requests per second
MAX_TRACKED_CLIENTS = 100_000


class RateLimiter:
    """Allows each client `count` requests per `period_s`, and bursts of as many as it's allowed in `burst_s`."""

    def __init__(self, count: int, *, period_s: int = 1, burst_s: int = BURST_S) -> None:
        self._rule = RateLimit("", max(1, period_s * SECOND_US // count), count * burst_s // period_s)
        self._due: dict[str, int] = {}

    def take(self, name: str) -> None:
        """Count a request from the client with this name. Raises: TooManyCalls."""
        moment = clock.monotonic_us()
        self._due[name], wait_us = try_acquire(self._rule, self._due.get(name, 0), moment)
        if wait_us:
            raise TooManyCalls(seconds=ceil_seconds(wait_us))
        if len(self._due) > MAX_TRACKED_CLIENTS:
            self._due = {name: due for name, due in self._due.items() if due > moment}


class PeerLimiter:
    """Limits requests per IP address.

    A single party (a device or connection) only gets half the limit, so that it can't block others at the same address.
    """

    def __init__(self, per_second: int) -> None:
        self._addresses = RateLimiter(per_second)
        self._parties = RateLimiter(max(MIN_PARTY_RATE, per_second // 2))

    def take(self, peer: PeerInfo) -> None:
        """Count a request. Raises: TooManyCalls."""
        if party := peer.party:
            self._parties.take(party)
        self._addresses.take(peer.host)
