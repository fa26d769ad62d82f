"""The memory budget that all transfers of this process share, counted in chunks.

A transfer takes a slot for a chunk before it reads any byte of it. Without this budget, eight uploads at once made the
gateway grow by 400-600 MiB.

No transfer can starve the others. Uploads leave some slots to downloads, because a client may stop sending. Reading
ahead uses at most half of the slots. A chunk that arrives slowly gives its slot back and waits on the disk. Many such
slow chunks are allowed, but only a few for each sender.

Nor can a slow node: a chunk that waits for one changes to a slot of a second, separate budget.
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
LAGGING_CHUNKS = 8  # on their way to slow nodes, and as many on their way from them
LAGGING_OF_ONE = 3  # for all uploads of one account
LAGGING_S = 2.0
SLOW_CHUNKS = 2000  # each takes an open file, and on average 2 MiB of the disk
SLOW_OF_GUESTS = 1000  # for the visitors of all links of one account
SLOW_OF_ONE = 12  # for all uploads of one account, or of one visitor's browser


class Slot:
    """The right to hold one chunk in memory. Only the first release counts.

    `lagging`: the budget for chunks of slow nodes, to which the slot belongs or may change.
    """

    def __init__(self, *semaphores: asyncio.Semaphore, lagging: asyncio.Semaphore | None = None) -> None:
        self._semaphores = semaphores
        self._lagging = lagging
        self._changing: asyncio.Task[None] | None = None

    @property
    def is_lagging(self) -> bool:
        return self._lagging in self._semaphores

    def make_way(self) -> None:
        """Change to the budget for slow nodes as soon as that has a slot."""
        if self._lagging and self._semaphores and not self.is_lagging and not self._changing:
            self._changing = asyncio.create_task(self._change(self._lagging))

    async def _change(self, lagging: asyncio.Semaphore) -> None:
        await lagging.acquire()
        Slot(*self._semaphores).release()
        self._semaphores = (lagging,)

    def release(self) -> None:
        if self._changing:
            self._changing.cancel()
        semaphores, self._semaphores = self._semaphores, ()
        for semaphore in semaphores:
            semaphore.release()

    def release_after(self, _task: object) -> None:
        """Release the slot when a task is done.

        A task that is cancelled before its first step runs no clean-up of its own.
        """
        self.release()


@contextmanager
def waiting_for_nodes(*slots: Slot) -> Iterator[None]:
    """Let these slots make way if the block takes long."""
    timers = [asyncio.get_running_loop().call_later(LAGGING_S, slot.make_way) for slot in slots]
    try:
        yield
    finally:
        for timer in timers:
            timer.cancel()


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
        self._to_slow, self._from_slow = asyncio.Semaphore(LAGGING_CHUNKS), _CountingSemaphore(LAGGING_CHUNKS)
        self._to_slow_per_account: WeakValueDictionary[str, asyncio.Semaphore] = WeakValueDictionary()
        self._slow: Counter[str] = Counter()

    @property
    def busy(self) -> float:
        """Return the share of all slots that is taken, 0 to 1."""
        return self._all.taken / CHUNKS_IN_FLIGHT

    @property
    def has_lagging_slots(self) -> bool:
        """Whether another chunk could be fetched from a slow node at once."""
        return not self._from_slow.locked()

    async def take_to_receive(self, account_id: str, *, is_lagging: bool = False) -> Slot:
        """`is_lagging`, here and below: the chunk is expected to wait for a slow node."""
        if is_lagging:
            own = self._to_slow_per_account.setdefault(account_id, asyncio.Semaphore(LAGGING_OF_ONE))
            wanted = [own, self._to_slow]
        else:
            own = self._per_account.setdefault(account_id, asyncio.Semaphore(CHUNKS_OF_ONE))
            wanted = [own, self._uploads, self._all]
        taken: list[asyncio.Semaphore] = []
        try:
            for semaphore in wanted:
                await semaphore.acquire()
                taken.append(semaphore)
        except BaseException:
            Slot(*taken).release()
            raise
        return Slot(*taken, lagging=self._to_slow)

    async def take_to_send(self, *, is_lagging: bool = False) -> Slot:
        semaphore = self._from_slow if is_lagging else self._all
        await semaphore.acquire()
        return Slot(semaphore, lagging=self._from_slow)

    async def take_ahead(self, *, is_lagging: bool = False) -> Slot | None:
        """Return a slot for a chunk that a download fetches in advance, or None if other transfers may need it more."""
        if is_lagging:
            return await self.take_to_send(is_lagging=True) if self._from_slow.taken < CHUNKS_AHEAD else None
        if self._all.locked() or self._ahead.locked():
            return None
        await self._ahead.acquire()
        await self._all.acquire()
        return Slot(self._all, self._ahead, lagging=self._from_slow)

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
