"""The memory budget that all transfers of this process share, counted in chunks.

A transfer takes a slot for a chunk before it reads any byte of it. Without this budget, eight uploads at once made the
gateway grow by 400-600 MiB.

No transfer can starve the others. Uploads leave some slots to downloads, because a client may stop sending. Reading
ahead uses at most half of the slots. A chunk that arrives slowly gives its slot back and waits on the disk. Many such
slow chunks are allowed, but only a few for each sender.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from contextlib import contextmanager
from typing import TYPE_CHECKING, Literal
from weakref import WeakValueDictionary

from cloudgrpc.errors import TooManySlow

if TYPE_CHECKING:
    from collections.abc import Iterator

CHUNKS_IN_FLIGHT = 8
CHUNKS_OF_UPLOADS = 6
CHUNKS_OF_ONE = 5  # for all uploads of one account, so that one slot is left for other accounts
CHUNKS_AHEAD = 4
SLOW_CHUNKS = 2000  # each takes an open file, and on average 2 MiB of the disk
SLOW_OF_GUESTS = 1000  # for the visitors of all links of one account
SLOW_OF_ONE = 12  # for all uploads of one account, or of one visitor's browser


class Slot:
    """The right to hold one chunk in memory. Only the first release counts."""

    def __init__(self, *semaphores: asyncio.Semaphore) -> None:
        self._semaphores = semaphores

    def release(self) -> None:
        semaphores, self._semaphores = self._semaphores, ()
        for semaphore in semaphores:
            semaphore.release()

    def release_after(self, _task: object) -> None:
        """Release the slot when a task is done.

        A task that is cancelled before its first step runs no clean-up of its own.
        """
        self.release()


class _CountingSemaphore(asyncio.Semaphore):
    """A semaphore that counts how many times it is held."""

    def __init__(self, value: int) -> None:
        super().__init__(value)
        self.taken = 0

    async def acquire(self) -> Literal[True]:
        await super().acquire()
        self.taken += 1
        return True

    def release(self) -> None:
        self.taken -= 1
        super().release()


class Budget:
    def __init__(self) -> None:
        self._all = _CountingSemaphore(CHUNKS_IN_FLIGHT)
        self._uploads = asyncio.Semaphore(CHUNKS_OF_UPLOADS)
        self._ahead = asyncio.Semaphore(CHUNKS_AHEAD)
        self._per_account: WeakValueDictionary[str, asyncio.Semaphore] = WeakValueDictionary()
        self._slow: Counter[str] = Counter()

    @property
    def busy(self) -> float:
        """Return the share of all slots that is taken, 0 to 1."""
        return self._all.taken / CHUNKS_IN_FLIGHT

    async def take_to_receive(self, account_id: str) -> Slot:
        own = self._per_account.setdefault(account_id, asyncio.Semaphore(CHUNKS_OF_ONE))
        taken: list[asyncio.Semaphore] = []
        try:
            for semaphore in (own, self._uploads, self._all):
                await semaphore.acquire()
                taken.append(semaphore)
        except BaseException:
            Slot(*taken).release()
            raise
        return Slot(*taken)

    async def take_to_send(self) -> Slot:
        await self._all.acquire()
        return Slot(self._all)

    async def take_ahead(self) -> Slot | None:
        """Return a slot for a chunk that a download fetches in advance, or None if other transfers may need it more."""
        if self._all.locked() or self._ahead.locked():
            return None
        await self._ahead.acquire()
        await self._all.acquire()
        return Slot(self._all, self._ahead)

    @contextmanager
    def slow(self, account_id: str, guest: str | None) -> Iterator[None]:
        """Count a chunk that waits on the disk. Raises: TooManySlow.

        `guest`: the device of a link's visitor, "" if it is unknown, or None if the account itself sends.
        """
        limits = {"all": SLOW_CHUNKS}
        if guest is None:
            limits[account_id] = SLOW_OF_ONE
        else:
            limits[f"guests of {account_id}"] = SLOW_OF_GUESTS
        if guest:
            limits[f"device {guest}"] = SLOW_OF_ONE
        if any(self._slow[name] >= limit for name, limit in limits.items()):
            raise TooManySlow
        self._slow.update(limits.keys())
        try:
            yield
        finally:
            for name in limits:
                self._slow[name] -= 1
                if not self._slow[name]:
                    del self._slow[name]
