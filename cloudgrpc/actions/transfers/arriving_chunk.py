"""Hold a chunk while it arrives: in memory under a slot of the budget, or on the disk if it is slow."""

from __future__ import annotations

import asyncio
from contextlib import ExitStack
from typing import TYPE_CHECKING

from cloudgrpc.actions.transfers.budget import Slot
from cloudgrpc.actions.transfers.spool import MIN_RESERVE_BYTES, spooled
from cloudgrpc.errors import BodyTooLarge, TooManySlow

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Callable
    from pathlib import Path

    from cloudgrpc.actions.transfers.budget import Budget
    from cloudgrpc.actions.transfers.spool import Spool


class ArrivingChunk:
    """One chunk for an account. `guest`: as for `Budget.slow`. `folder`: where it waits if it is slow.

    `is_lagging` returns whether it would have to wait for a slow node.
    """

    def __init__(
        self, budget: Budget, account_id: str, guest: str | None, folder: Path, is_lagging: Callable[[], bool]
    ) -> None:
        self._is_lagging = is_lagging
        self._budget, self._account_id, self._guest, self._folder = budget, account_id, guest, folder
        self._slot = Slot()
        self._parts: list[memoryview] = []
        self._spool: Spool | None = None

    async def receive(self, arriving: AsyncIterator[memoryview], slow_s: float) -> tuple[list[memoryview], Slot]:
        """Return all parts, and the slot for them. Raises: TooManySlow, and what `arriving` raises."""
        try:
            with ExitStack() as held:
                if self._guest is None:
                    self._slot = await self._budget.take_to_receive(self._account_id, is_lagging=self._is_lagging())
                else:  # hundreds of guests would each hold a slot for `slow_s`
                    self._make_way(held)
                await self._collect(arriving, slow_s, held)
                if self._spool:
                    self._slot = await self._budget.take_to_receive(self._account_id, is_lagging=self._is_lagging())
                    while part := await self._spool.read():
                        self._parts.append(part)
        except BaseException as error:
            self._slot.release()
            if isinstance(error, BodyTooLarge | OSError):  # the disk is full, or `_collect` timed out
                raise TooManySlow from error
            raise
        return self._parts, self._slot

    async def _collect(self, arriving: AsyncIterator[memoryview], slow_s: float, held: ExitStack) -> None:
        loop, limit = asyncio.get_running_loop(), asyncio.timeout(None)

        def when_slow() -> None:
            try:
                self._make_way(held)
            except (TooManySlow, BodyTooLarge, OSError):
                limit.reschedule(loop.time())

        timer = loop.call_later(slow_s, when_slow)
        try:
            async with limit:
                async for part in arriving:
                    if self._spool:
                        await self._spool.write(part)
                    else:
                        self._parts.append(part)
        finally:
            timer.cancel()

    def _make_way(self, held: ExitStack) -> None:
        """Move what has arrived to the disk, and release the slot. A failure leaves the parts as they were."""
        if self._spool:
            return
        held.enter_context(self._budget.slow(self._account_id, self._guest))
        spool = held.enter_context(spooled(self._folder, MIN_RESERVE_BYTES))
        for part in self._parts:
            spool.write_now(part)
        self._spool, self._parts = spool, []
        self._slot.release()
