"""Keep each account's events and its records of uploads that are no longer open close to their limit."""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING

from cloudgrpc.gateway.meta.events import trimming
from cloudgrpc.gateway.meta.files.tree import split_batches

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.db import Database

# A check reads all of an account's records, so it only runs once new events add up to a tenth of the limit.
CHECKS_PER_LIMIT = 10


class RecordTrimmer:
    def __init__(self, database: Database) -> None:
        self._db = database
        self._after_id: int | None = None
        # The number of events in each account since its last check.
        self._unchecked = Counter[str]()

    async def round(self) -> None:
        """Count each account's new events, and trim its records once the count reaches a tenth of its limit."""
        while True:
            previous_id = self._after_id
            activities, last_id = await self._db.read(trimming.count_activity, previous_id)
            self._after_id = last_id
            for activity in activities:
                self._unchecked[activity.account_id] += activity.events
                if self._unchecked[activity.account_id] * CHECKS_PER_LIMIT >= activity.limit:
                    await self._trim(activity.account_id, activity.limit)
                    del self._unchecked[activity.account_id]
            if previous_id is None or last_id - previous_id < trimming.BATCH_SIZE:
                return

    async def _trim(self, account_id: str, limit: int) -> None:
        # The limit applies separately to file events, other events, uploads that are no longer open, and freed names.
        for category in trimming.CATEGORIES:
            has_more = True
            while has_more:
                keys = await self._db.read(trimming.find_excess, category, account_id, limit)
                for batch in split_batches(keys):
                    await self._db.run(trimming.delete, category, account_id, batch)
                has_more = len(keys) == trimming.BATCH_SIZE
