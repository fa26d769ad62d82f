"""Elect the gateway that runs maintenance, using leases in the database."""

from __future__ import annotations

import asyncio
import math
import secrets
from typing import TYPE_CHECKING

from cloudgrpc.common.system import clock
from cloudgrpc.errors import DatabaseUnavailable
from cloudgrpc.gateway.meta.nodes import nodes

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from cloudgrpc.gateway.meta.db import Database

MAINTENANCE_LEASE = "upkeep"


class Leases:
    """Acquires and renews the named leases together. `on_acquired` is called when this gateway takes one over."""

    def __init__(
        self, database: Database, names: Sequence[str], round_s: float, on_acquired: Callable[[], None]
    ) -> None:
        # The monotonic time of the last database failure.
        self.failed_s = -math.inf
        self._db = database
        self._names = names
        self._round_s = round_s
        self._on_acquired = on_acquired
        self._holder = secrets.token_hex(8)
        self._lock = asyncio.Lock()
        self._held: set[str] = set()
        self._known_until_s = -math.inf
        self._failed_writes = 0
        self._last_failure: DatabaseUnavailable | None = None

    async def holds(self, name: str) -> bool:
        """Return whether this gateway holds a lease, querying at most once per maintenance interval.

        Raises: DatabaseUnavailable.
        """
        earlier_failure = self._last_failure
        async with self._lock:
            # If a renewal fails, every task that was waiting for it gets the same error. Otherwise, the alert about an
            # unreachable database would be delayed by one timeout for each of the other tasks.
            if self._last_failure and self._last_failure is not earlier_failure:
                raise self._last_failure
            now_s = clock.monotonic()
            if now_s >= self._known_until_s:
                await self._renew()
                self._known_until_s = now_s + self._round_s
            return name in self._held

    async def _renew(self) -> None:
        # A database's only gateway normally skips the write that renews its leases. After any failed write, force it,
        # to test whether the database is still rejecting writes. The alerts rely on this.
        must_write = self._failed_writes != self._db.failed_writes
        self._failed_writes = self._db.failed_writes
        span_us = lease_us(self._round_s)
        try:
            held = await self._db.run(nodes.acquire_leases, self._names, self._holder, span_us, must_write=must_write)
        except DatabaseUnavailable as error:
            self._last_failure = error
            self.failed_s = clock.monotonic()
            raise
        if held - self._held:
            self._on_acquired()
        self._held = held


def lease_us(round_s: float) -> int:
    """Return the lease duration, which is at least three maintenance intervals."""
    return int(max(round_s * 3, 5) * 1_000_000)
