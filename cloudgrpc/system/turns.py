"""Let accounts take turns at something scarce, such as memory or threads, so that one account delays only itself."""

from __future__ import annotations

import asyncio
from collections import Counter, deque
from contextvars import ContextVar
from enum import IntEnum
from typing import Self

# For whom the current task works. "" stands for upkeep, nodes and callers who are not known yet.
ACCOUNT: ContextVar[str] = ContextVar("account", default="")


class Patience(IntEnum):
    """For how many seconds a task's calls to the database let later, less patient ones pass."""

    NONE = 0  # sign-in, payments, nodes and upkeep
    FILES = 2
    LARGE_UPLOAD = 4


PATIENCE: ContextVar[Patience] = ContextVar("patience", default=Patience.NONE)


def guests_of(account_id: str) -> str:
    """Return the name under which the visitors of an account's links take turns, apart from the account itself."""
    return f"guests of {account_id}"


class Share:
    """What one piece of work holds, until `release` or the end of its `with` block."""

    def __init__(self, turns: Turns, account: str) -> None:
        self.amount = 0
        self.turns = turns
        self._account = account

    def try_grow(self, amount: int) -> bool:
        """Take more if that is free and nobody waits for it."""
        if not self.turns.is_free(amount, self._account):
            return False
        self.add(amount)
        return True

    def add(self, amount: int) -> None:
        self.amount += amount
        self.turns.count(amount, self._account)

    async def move_to(self, turns: Turns) -> None:
        """Wait for as much of other turns, and then give this back."""
        moved = await turns.take(self.amount, self._account)
        self.release()
        self.turns = turns
        self.amount = moved.amount

    def release(self, *_: object) -> None:
        """Give everything back. This may be repeated, and may be a task's done-callback."""
        self.add(-self.amount)
        self.turns.serve()

    def __enter__(self) -> Self:
        return self

    __exit__ = release


class Turns:
    """Shares `capacity` within one event loop. Of the waiting accounts, the one that holds least goes next.

    `of_one`: the most that one account may hold, except "". A single amount above either limit is granted alone.
    `account`, in all methods: None for ACCOUNT.
    """

    def __init__(self, capacity: int, of_one: int) -> None:
        self.capacity = capacity
        self.of_one = of_one
        self.taken = 0
        # of all that had to wait, since the start
        self.waits = 0
        self.waited_s = 0.0
        self._held = Counter[str]()
        self._queues: dict[str, deque[tuple[int, Share, asyncio.Future[None]]]] = {}  # in the order of their turns

    @property
    def waiting(self) -> int:
        return sum(map(len, self._queues.values()))

    @property
    def waiting_parties(self) -> int:
        """Return how many accounts wait. Each piece of work for "" counts, because it may be another person's."""
        return len(self._queues) + max(0, len(self._queues.get("", ())) - 1)

    async def take(self, amount: int = 1, account: str | None = None) -> Share:
        account = ACCOUNT.get() if account is None else account
        share = Share(self, account)
        if share.try_grow(amount):
            return share
        loop = asyncio.get_running_loop()
        began = loop.time()
        turn = loop.create_future()
        self._queues.setdefault(account, deque()).append((amount, share, turn))
        try:
            self.serve()
            await turn
        except BaseException:
            turn.cancel()
            share.release()
            raise
        finally:
            self.waits += 1
            self.waited_s += loop.time() - began
        return share

    def try_take(self, amount: int = 1, account: str | None = None) -> Share | None:
        share = Share(self, ACCOUNT.get() if account is None else account)
        return share if share.try_grow(amount) else None

    def is_free(self, amount: int, account: str) -> bool:
        is_next = account not in self._queues and self._next() is None
        return is_next and self._fits(amount) and self._allows(amount, account)

    def count(self, amount: int, account: str) -> None:
        self.taken += amount
        self._held[account] += amount
        if not self._held[account]:
            del self._held[account]

    def serve(self) -> None:
        while (account := self._next()) is not None:
            queue = self._queues[account]
            amount, share, turn = queue[0]
            if not turn.cancelled():
                if not self._fits(amount):
                    return  # smaller amounts do not pass it, or it would starve
                share.add(amount)
                turn.set_result(None)
            queue.popleft()
            del self._queues[account]
            if queue:
                self._queues[account] = queue

    def _next(self) -> str | None:
        """Return the account whose turn it is. One that waits only for its own limit holds up nobody."""
        if (idle := next((name for name in self._queues if name not in self._held), None)) is not None:
            return idle  # found without a look at each of a crowd
        ready = (name for name, queue in self._queues.items() if self._allows(queue[0][0], name))
        return min(ready, key=self._held.__getitem__, default=None)

    def _fits(self, amount: int) -> bool:
        return not self.taken or self.taken + amount <= self.capacity

    def _allows(self, amount: int, account: str) -> bool:
        return not account or account not in self._held or self._held[account] + amount <= self.of_one
