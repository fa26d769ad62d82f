"""Buffer an incoming chunk: in memory while the budget allows, and otherwise on disk."""

from __future__ import annotations

import asyncio
from contextlib import ExitStack
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from cloudgrpc.common.system.fair_semaphore import Share
from cloudgrpc.errors import ServerFull, TooManySlow
from cloudgrpc.gateway.actions.transfers.spool import MIN_RESERVE_BYTES, open_spool

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Callable
    from pathlib import Path

    from cloudgrpc.gateway.actions.transfers.budget import MemoryBudget
    from cloudgrpc.gateway.actions.transfers.spool import SpoolFile

# Chunks up to this size are never spooled, because any connection's buffer can hold this much anyway.
MAX_UNSPOOLED_BYTES = 256 << 10


@dataclass
class UploadBuffer:
    """An incoming chunk of `length` bytes.

    `device` identifies the device of a link's visitor. It's "" if the device is unknown, or None if the sender is an
    account.
    """

    budget: MemoryBudget
    length: int
    # The account that the chunk's memory is charged to.
    account: str
    device: str | None
    # Returns whether the chunk would have to wait for a slow node.
    is_lagging: Callable[[], bool]
    folder: Path
    spool_wait_s: float
    _parts: list[memoryview] = field(default_factory=list)
    _spool: SpoolFile | None = None

    async def receive(self, arriving: AsyncIterator[memoryview]) -> tuple[list[memoryview], Share]:
        """Return all the chunk's parts, and the memory reservation for storing them.

        Raises: TooManySlow, and any error from `arriving`.
        """
        try:
            with ExitStack() as resources:
                await self._collect(arriving, resources)
                reservation = await self.budget.reserve_upload(self.length, self.account, is_lagging=self.is_lagging())
                try:
                    # If the chunk overflowed to disk, load it now that it has memory reserved.
                    if self._spool:
                        self._parts = await self._spool.read_all()
                except BaseException:
                    reservation.release()
                    raise
        except (ServerFull, OSError) as error:
            # Either the disk is full, or we timed out waiting for a spool slot.
            raise TooManySlow from error
        return self._parts, reservation

    async def _collect(self, arriving: AsyncIterator[memoryview], resources: ExitStack) -> None:
        """Receive the chunk into memory, moving all of it to a spool file if the memory budget runs out.

        `resources` keeps the memory and the spool file until the caller has taken over the chunk.
        """
        memory = resources.enter_context(Share(self.budget.arriving, self.account))
        async for part in arriving:
            self._parts.append(part)
            is_over_budget = not self._spool and not memory.try_grow(len(part))
            # A small chunk stays in memory, because the connection's buffer could hold that much anyway.
            if is_over_budget and self.length > MAX_UNSPOOLED_BYTES:
                self._spool = await self._open_spool(resources)
            if self._spool:
                await self._spool.write(*self._parts)
                self._parts.clear()
                memory.release()

    async def _open_spool(self, resources: ExitStack) -> SpoolFile:
        """Open a temporary file (a spool) for the chunk, once the sender is within their limit on such files.

        Raises: TimeoutError if the sender's other chunks keep using all its slots, unless slow nodes are the cause.
        """
        async with asyncio.timeout(None if self.is_lagging() else self.spool_wait_s):
            # Only link visitors have a device. They share one limit per account, and each device also has its own.
            is_visitor = self.device is not None
            if is_visitor:
                resources.enter_context(await self.budget.visitor_spooled.take(1, self.account))
            sender = self.account if self.device is None else self.device
            resources.enter_context(await self.budget.spooled.take(1, sender))
        return resources.enter_context(open_spool(self.folder, MIN_RESERVE_BYTES))
