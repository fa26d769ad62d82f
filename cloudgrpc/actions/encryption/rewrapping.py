"""Rewrap all account keys after the master key is rotated. Files aren't affected."""

from __future__ import annotations

import logging
from typing import TYPE_CHECKING

from cloudgrpc.meta.encryption import master_keys, sealing
from cloudgrpc.system import clock

if TYPE_CHECKING:
    from cloudgrpc.meta.db import Database

log = logging.getLogger(__name__)

# Accounts per transaction. Each transaction takes 0.1 s and records one event.
BATCH = 1000

# The interval between scans of all accounts while the master key is unchanged. These scans are needed because a
# restored backup may contain keys wrapped with an older master key.
REST_S = 60.0


class KeyRewrapping:
    def __init__(self, database: Database) -> None:
        self._db = database
        # The ID of the master key that was current at the last scan.
        self._last_key = ""
        self._rest_until = 0.0

    async def round(self) -> None:
        """Rewrap every account key that still uses an older master key.

        The rotation is only recorded as complete once all account keys have been rewrapped.
        """
        current = sealing.keyring().current
        if not current or (current == self._last_key and clock.monotonic() < self._rest_until):
            return
        after = ""
        done = 0
        stuck = 0
        while found := await self._db.read(master_keys.behind, after, BATCH):
            after = found[-1]
            rewrapped, left = await self._db.run(master_keys.rewrap, found)
            done = done + rewrapped
            stuck = stuck + left
        if not stuck:
            await self._db.run(sealing.follow, current)
        else:
            log.error(
                "keys for %d accounts are damaged or wrapped with a master key that this gateway doesn't have", stuck
            )
        if done:
            log.info("rewrapped keys for %d accounts with master key %s", done, current)
        self._last_key = current
        self._rest_until = clock.monotonic() + REST_S
