"""Share a scarce resource, such as memory or threads, between accounts so that a busy account only delays itself.

`FairSemaphore` is a fair, weighted semaphore. A task acquires any amount of its capacity and holds it as a `Share`.
Each account has its own queue of waiting tasks, and the account currently holding the least is served next (max-min
fairness).
"""

from __future__ import annotations

import asyncio
from collections import Counter, deque
from contextvars import ContextVar
from enum import IntEnum
from typing import NamedTuple, Self

# The account that the current task is working for. "" means maintenance, a node or a caller that hasn't been identified
# yet.
ACCOUNT: ContextVar[str] = ContextVar("account", default="")


class QueueDelay(IntEnum):
    """How many seconds a task's database calls can be overtaken by later, more urgent calls."""

    # Sign-in, payment, node and maintenance calls are never overtaken.
    NONE = 0
    FILES = 2
    LARGE_UPLOAD = 4


PATIENCE: ContextVar[QueueDelay] = ContextVar("patience", default=QueueDelay.NONE)


def visitor_queue_name(account_id: str) -> str:
    """Return the queue name for visitors to an account's links, so that they don't delay the account itself."""
    return f"guests of {account_id}"


class Share:
    """The amount of a semaphore held by one operation, until `release` is called or its `with` block ends."""

    def __init__(self, semaphore: FairSemaphore, account: str) -> None:
        self.amount = 0
        self.turns = semaphore
        self._account = account

    def try_grow(self, amount: int) -> bool:
        """Acquire an additional amount if it's available without waiting, and return whether it was acquired."""
        if not self.turns.can_acquire(amount, self._account):
            return False
        self.add(amount)
        return True

    def add(self, amount: int) -> None:
        """Change the amount held without checking the semaphore's limits."""
        self.amount += amount
        self.turns.count(amount, self._account)

    async def move_to(self, semaphore: FairSemaphore) -> None:
        """Acquire the same amount from another semaphore, then release it from the current one."""
        acquired = await semaphore.take(self.amount, self._account)
        self.release()
        self.turns = semaphore
        self.amount = acquired.amount

    def release(self, *_: object) -> None:
        """Release the whole amount. This is idempotent and can be used as a task's done callback."""
        self.add(-self.amount)
        self.turns.wake_waiters()

    def __enter__(self) -> Self:
        return self

    __exit__ = release


class _Waiter(NamedTuple):
    """A task waiting for `amount`. The semaphore adds the amount to `share`, then resolves `granted`."""

    amount: int
    share: Share
    granted: asyncio.Future[None]


class FairSemaphore:
    """A fair semaphore of size `capacity`, for tasks on a single event loop.

    Each account may hold at most `per_account`, except for the account "", which represents many different callers. A
    request larger than a limit would otherwise wait forever, so it is granted once nothing else counts towards that
    limit.
    """

    def __init__(self, capacity: int, per_account: int) -> None:
        """Create a semaphore of size `capacity`, with a per-account limit of `per_account`."""
        self.capacity = capacity
        self.per_account = per_account
        self.taken = 0
        # Metrics: how many tasks have had to wait since startup, and their total waiting time.
        self.waits = 0
        self.waited_s = 0.0
        # An account that holds nothing has no entry here.
        self._held = Counter[str]()
        # Only accounts with waiters have a queue. The most recently served account comes last (round robin).
        self._queues: dict[str, deque[_Waiter]] = {}

    @property
    def waiting(self) -> int:
        """The number of waiting tasks."""
        return sum(len(queue) for queue in self._queues.values())

    @property
    def waiting_parties(self) -> int:
        """The number of waiting accounts. Tasks with no account count separately, as each may be a different
        person's.
        """
        without_account = len(self._queues.get("", ()))
        if not without_account:
            return len(self._queues)
        accounts = len(self._queues) - 1
        return accounts + without_account

    async def take(self, amount: int = 1, account: str | None = None) -> Share:
        """Wait until `amount` is available, and acquire it for `account`.

        The account defaults to the `ACCOUNT` context variable, which identifies who the current task is working for.
        The returned share holds the amount until it is released, usually by a `with` block. A cancelled task is left
        holding nothing.
        """
        account = ACCOUNT.get() if account is None else account
        share = Share(self, account)
        if share.try_grow(amount):
            return share

        loop = asyncio.get_running_loop()
        started_s = loop.time()
        granted = loop.create_future()
        self._queues.setdefault(account, deque()).append(_Waiter(amount, share, granted))
        try:
            self.wake_waiters()
            await granted
        except BaseException:
            # The task was cancelled. `wake_waiters` drops cancelled waiters, but it may have granted the amount just
            # before the cancellation.
            granted.cancel()
            share.release()
            raise
        finally:
            self.waits += 1
            self.waited_s += loop.time() - started_s
        return share

    def try_take(self, amount: int = 1, account: str | None = None) -> Share | None:
        """Acquire an amount like `take`, but return None instead of waiting."""
        share = Share(self, ACCOUNT.get() if account is None else account)
        return share if share.try_grow(amount) else None

    def resize(self, capacity: int) -> None:
        """Change the capacity. Shares that are already held stay valid."""
        if capacity != self.capacity:
            self.capacity = capacity
            self.wake_waiters()

    def can_acquire(self, amount: int, account: str) -> bool:
        """Return whether the account can acquire the amount now, within both limits and without queue-jumping."""
        if account in self._queues or self._find_next_account() is not None:
            return False
        return self._fits_capacity(amount) and self._fits_account_limit(amount, account)

    def count(self, amount: int, account: str) -> None:
        """Record that an account has acquired an amount, or released it if the amount is negative."""
        self.taken += amount
        self._held[account] += amount
        if not self._held[account]:
            del self._held[account]

    def wake_waiters(self) -> None:
        """Grant waiting requests in fair order, until the next one doesn't fit."""
        while (account := self._find_next_account()) is not None:
            queue = self._queues[account]
            waiter = queue[0]
            if not waiter.granted.cancelled():
                # Don't let smaller requests overtake this waiter, or it could starve.
                if not self._fits_capacity(waiter.amount):
                    return
                waiter.share.add(waiter.amount)
                waiter.granted.set_result(None)
            queue.popleft()

            # Reinserting the queue moves the account to the back.
            del self._queues[account]
            if queue:
                self._queues[account] = queue

    def _find_next_account(self) -> str | None:
        """Return the waiting account that holds the least, skipping accounts blocked by their own limit."""
        # An account that holds nothing always comes first. This shortcut avoids comparing every account when many are
        # waiting.
        for account in self._queues:
            if account not in self._held:
                return account
        eligible = (
            account for account, queue in self._queues.items() if self._fits_account_limit(queue[0].amount, account)
        )
        return min(eligible, key=lambda account: self._held[account], default=None)

    def _fits_capacity(self, amount: int) -> bool:
        return self.taken == 0 or self.taken + amount <= self.capacity

    def _fits_account_limit(self, amount: int, account: str) -> bool:
        if account == "" or account not in self._held:
            return True
        return self._held[account] + amount <= self.per_account
