"""Keep each account's events and its records of uploads that are no longer open close to their limit."""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING

from cloudgrpc.meta.events import trimming
from cloudgrpc.meta.files.tree import batches

if TYPE_CHECKING:
    from cloudgrpc.meta.db import Database

# A check reads all of an account's records, so it only runs once new events add up to a tenth of the limit.
CHECKS_PER_LIMIT = 10


class Trimming:
    def __init__(self, database: Database) -> None:
        self._db = database
        self._after_id: int | None = None
        # The number of events in each account since its last check.
        self._unchecked = Counter[str]()

    async def round(self) -> None:
        """Count each account's new events, and trim its records once the count reaches a tenth of its limit."""
        while True:
            before = self._after_id
            found, last_id = await self._db.read(trimming.activity, before)
            self._after_id = last_id
            for one in found:
                self._unchecked[one.account_id] += one.events
                if self._unchecked[one.account_id] * CHECKS_PER_LIMIT >= one.limit:
                    await self._trim(one.account_id, one.limit)
                    del self._unchecked[one.account_id]
            if before is None or last_id - before < trimming.EVENTS_AT_ONCE:
                return

    async def _trim(self, account_id: str, limit: int) -> None:
        # The limit applies separately to file events, other events, uploads that are no longer open, and vacated names.
        for pile in trimming.PILES:
            is_more = True
            while is_more:
                keys = await self._db.read(trimming.surplus, pile, account_id, limit)
                for batch in batches(keys):
                    await self._db.run(trimming.delete, pile, account_id, batch)
                is_more = len(keys) == trimming.EVENTS_AT_ONCE
