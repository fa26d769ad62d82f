"""Keep an overloaded gateway responsive using admission control and load shedding.

File requests, which clients can retry later, are started a few at a time. The rest are queued here, where waiting costs
nothing, rather than in the event loop or at the database. Sign-in, payment and node requests bypass the queue. A
request that waits too long is rejected with a retry delay.

The queue is fair across IP addresses, so only the client that causes a flood has its requests rejected.
"""

from __future__ import annotations

import asyncio
import math
from typing import TYPE_CHECKING

from cloudgrpc.common.system import clock
from cloudgrpc.common.system.fair_semaphore import PATIENCE, FairSemaphore, QueueDelay
from cloudgrpc.core.monitoring.admin_warnings import GatewayOverloaded
from cloudgrpc.errors import Overloaded
from cloudgrpc.gateway.meta.monitoring import overload_warnings

if TYPE_CHECKING:
    from cloudgrpc.common.system.fair_semaphore import Share
    from cloudgrpc.core.monitoring.admin_warnings import AdminWarning
    from cloudgrpc.gateway.meta.db import Database

# The maximum number of requests started per event loop iteration. A request takes about ten iterations.
REQUESTS_PER_ITERATION = 16

# While the database queue is longer than this, admitted requests don't release their slots.
MAX_DB_QUEUE_LENGTH = 100
QUEUE_POLL_INTERVAL_S = 0.01

MAX_WAIT_S = 4.0

# Rejections rotate through these retry delays, so that clients don't all retry at the same time.
RETRY_AFTER_S = (2, 3, 4, 5)

# The number of rejections that triggers an admin warning. The count resets after `REJECTION_RESET_S` without a
# rejection.
WARN_AFTER_REJECTIONS = 50
REJECTION_RESET_S = 900.0


class AdmissionControl:
    """Controls request admission for one gateway, and warns the admin when many requests are rejected."""

    def __init__(self, database: Database) -> None:
        self._db = database
        self.turns = FairSemaphore(capacity=REQUESTS_PER_ITERATION, per_account=REQUESTS_PER_ITERATION)
        self._refusals = 0
        self._last_refused_at = -math.inf

    async def admit(self, address: str) -> None:
        """Wait until a request from this IP address can start. Raises: Overloaded."""
        # Give this request a lower priority than more urgent ones in the database queue too.
        PATIENCE.set(QueueDelay.FILES)
        slot = self.turns.try_take(account=address)
        if slot is None:
            slot = await self._wait_for_slot(address)
        self._release_soon(slot)

    async def renew_warning(self, warning_us: int) -> None:
        """Renew the warning in the database if this gateway is overloaded."""
        if self._recent_rejections >= WARN_AFTER_REJECTIONS:
            await self._db.run(overload_warnings.renew, warning_us)

    async def get_warnings(self) -> list[AdminWarning]:
        """Return an admin warning if any gateway is overloaded."""
        if await self._db.read(overload_warnings.is_active):
            return [GatewayOverloaded()]
        return []

    @property
    def _recent_rejections(self) -> int:
        since_rejection_s = clock.monotonic() - self._last_refused_at
        return self._refusals if since_rejection_s < REJECTION_RESET_S else 0

    async def _wait_for_slot(self, address: str) -> Share:
        """Wait up to `MAX_WAIT_S` for a slot. On timeout, count a rejection and raise Overloaded.

        `FairSemaphore` shares its capacity fairly between accounts, so the IP address is passed as the account.
        """
        try:
            async with asyncio.timeout(MAX_WAIT_S):
                return await self.turns.take(account=address)
        except TimeoutError:
            self._refusals = self._recent_rejections + 1
            self._last_refused_at = clock.monotonic()
            retry_after_s = RETRY_AFTER_S[self._refusals % len(RETRY_AFTER_S)]
            raise Overloaded(seconds=retry_after_s) from None

    def _release_soon(self, slot: Share) -> None:
        """Release the slot on the next event loop iteration, or once the database queue is short again.

        A request doesn't keep its slot while it runs: slots limit the rate at which requests start, not their
        concurrency.
        """
        loop = asyncio.get_running_loop()
        if self._db.queued > MAX_DB_QUEUE_LENGTH:
            loop.call_later(QUEUE_POLL_INTERVAL_S, self._release_soon, slot)
        else:
            loop.call_soon(slot.release)
