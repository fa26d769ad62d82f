"""After a change of the master key, encrypt the keys of all accounts with the new one. Files stay as they are."""

from __future__ import annotations

import logging
from typing import TYPE_CHECKING

from cloudgrpc.meta.encryption import master_keys, sealing
from cloudgrpc.system import clock

if TYPE_CHECKING:
    from cloudgrpc.meta.db import Database

log = logging.getLogger(__name__)

# One transaction handles this many accounts. It takes 0.1 s and records one event.
BATCH = 1000

# Pause between two checks of all accounts while the master key stays the same. They are needed because a restored
# backup may contain keys that are wrapped with an older master key.
REST_S = 60.0


class KeyRewrapping:
    def __init__(self, database: Database) -> None:
        self._db = database
        # This is the ID of the master key that was current at the last check.
        self._last_key = ""
        self._rest_until = 0.0

    async def round(self) -> None:
        """Wrap every account key that still uses an older master key with the current one.

        The database records the change of the master key as complete only if no account's key is left behind.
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
