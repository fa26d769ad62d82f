"""Share a background worker's time fairly between the accounts that have jobs (deficit round robin)."""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING

from cloudgrpc.common.system import clock
from cloudgrpc.gateway.meta.jobs import queue

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from cloudgrpc.core.jobs import JobKind
    from cloudgrpc.gateway.meta.db import Database

# An account that overruns this time slice skips later turns, so slow files don't give it a larger share.
TURN_S = 1.0


class JobTurns:
    """Gives out turns for one kind of job. No turn starts while `should_wait` returns True."""

    def __init__(self, database: Database, kind: JobKind, should_wait: Callable[[], Awaitable[bool]]) -> None:
        self._db = database
        self._kind = kind
        self._should_wait = should_wait
        # The account that had the last turn.
        self._account_id = ""
        # The time by which each account has overrun its turns.
        self._owed_s: defaultdict[str, float] = defaultdict(float)

    async def take(self, attempt: Callable[[str], Awaitable[None]]) -> bool:
        """Call `attempt` with the subjects of the next account's jobs for about TURN_S. Return False if none is due."""
        due = await self._db.read(queue.find_next_due, self._kind, self._account_id)
        if due is None or await self._should_wait():
            self._owed_s.clear()
            return False
        account_id = due.account_id
        self._account_id = account_id
        # A negative value is unused time from a turn that an error cut short. Discard it, or an overnight node outage
        # would earn the account hours of extra time.
        self._owed_s[account_id] = max(self._owed_s[account_id], 0) - TURN_S
        while self._owed_s[account_id] < 0:
            # Start the turn with the job found above.
            due = due or await self._db.read(queue.find_next_due_for_account, self._kind, account_id)
            if due is None:
                self._owed_s[account_id] = 0
                break
            started_at = clock.monotonic()
            try:
                await attempt(due.subject)
            finally:
                self._owed_s[account_id] += clock.monotonic() - started_at
            due = None
        return True
