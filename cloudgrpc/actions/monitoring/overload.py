"""Let calls that could also come later begin a few at a time, and refuse those that have waited too long.

They queue here, where they cost nothing, and not in the event loop or at the database. So all other calls pass them.
Addresses take turns, so a flood is refused to its sender alone.
"""

from __future__ import annotations

import asyncio
import math
from contextlib import suppress
from typing import TYPE_CHECKING

from cloudgrpc.core.monitoring.concerns import GatewayOverloaded
from cloudgrpc.errors import CloudError, Overloaded
from cloudgrpc.meta.nodes import nodes
from cloudgrpc.system import clock
from cloudgrpc.system.turns import PATIENCE, Patience, Turns

if TYPE_CHECKING:
    from cloudgrpc.core.monitoring.concerns import Concern
    from cloudgrpc.meta.db import Database
    from cloudgrpc.system.turns import Share

CALLS_PER_ROUND = 16  # of the event loop; a call needs about ten rounds
LONG_QUEUE = 100  # calls that wait for the database
LOOK_S = 0.01  # between two looks at a long queue
MAX_WAIT_S = 4.0
RETRY_AFTER_S = (2, 3, 4, 5)  # in turn, so that the refused do not all return at once
# so many refusals warn, until there was none for so long
WARNING_REFUSALS = 50
WARNING_S = 900.0
LEASE = "overloaded"  # any gateway that warns renews it, and so the one that sends alerts learns of it


class Overload:
    def __init__(self, database: Database) -> None:
        self._db = database
        self.turns = Turns(CALLS_PER_ROUND, CALLS_PER_ROUND)
        self._refusals = 0
        self._refused_at = -math.inf

    async def admit(self, address: str) -> None:
        """Wait until a call from this address may begin. Raises: Overloaded."""
        PATIENCE.set(Patience.FILES)
        self._pass_on_soon(self.turns.try_take(account=address) or await self._wait(address))

    async def run(self, round_s: float, lease_us: int) -> None:
        """Tell all gateways while this one is overloaded, until cancelled."""
        while True:
            await asyncio.sleep(round_s)
            if self._recent_refusals >= WARNING_REFUSALS:
                with suppress(CloudError):
                    await self._db.run(nodes.take_lease, LEASE, "", lease_us)

    async def concerns(self) -> list[Concern]:
        return [GatewayOverloaded()] if await self._db.read(nodes.is_leased, LEASE) else []

    @property
    def _recent_refusals(self) -> int:
        return self._refusals if clock.monotonic() - self._refused_at < WARNING_S else 0

    async def _wait(self, address: str) -> Share:
        try:
            async with asyncio.timeout(MAX_WAIT_S):
                return await self.turns.take(account=address)
        except TimeoutError:
            self._refusals = self._recent_refusals + 1
            self._refused_at = clock.monotonic()
            raise Overloaded(seconds=RETRY_AFTER_S[self._refusals % len(RETRY_AFTER_S)]) from None

    def _pass_on_soon(self, turn: Share) -> None:
        if self._db.queued > LONG_QUEUE:
            asyncio.get_running_loop().call_later(LOOK_S, self._pass_on_soon, turn)
        else:
            asyncio.get_running_loop().call_soon(turn.release)
