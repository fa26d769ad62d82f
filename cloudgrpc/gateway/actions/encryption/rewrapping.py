"""Rewrap all account keys after the master key is rotated. Files aren't affected."""

from __future__ import annotations

import logging
from typing import TYPE_CHECKING

from cloudgrpc.common.system import clock
from cloudgrpc.core.monitoring.task_errors import TaskError
from cloudgrpc.errors import KeyDamaged
from cloudgrpc.gateway.meta.encryption import master_keys, sealing
from cloudgrpc.gateway.meta.search import index_rows

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.db import Database

log = logging.getLogger(__name__)

# Accounts per transaction. Each transaction takes 0.1 s and records one event.
BATCH = 1000

# The interval between scans of all accounts while the master key is unchanged. These scans are needed because a
# restored backup may contain keys wrapped with an older master key.
SCAN_INTERVAL_S = 60.0


class KeyRewrapper:
    def __init__(self, database: Database) -> None:
        self._db = database
        # The ID of the master key that was current at the last scan.
        self._last_key = ""
        self._pause_until = 0.0
        self._error: TaskError | None = None

    def get_error(self) -> TaskError | None:
        """Return why the last scan couldn't rewrap every key."""
        return self._error

    async def round(self) -> None:
        """Rewrap every account key that still uses an older master key.

        This waits until every live gateway uses the same key. The rotation is only recorded as complete once all
        account keys have been rewrapped.
        """
        current = sealing.keyring().current
        if not current or (current == self._last_key and clock.monotonic() < self._pause_until):
            return
        if not await self._db.read(sealing.may_rewrap):
            return
        # These come first, because the admin may remove the old master key as soon as no account key needs it.
        await self._rewrap_index_keys()
        after = ""
        total_rewrapped = 0
        total_failed = 0
        while account_ids := await self._db.read(master_keys.find_outdated_accounts, after, BATCH):
            after = account_ids[-1]
            rewrapped, failed = await self._db.run(master_keys.rewrap, account_ids)
            total_rewrapped = total_rewrapped + rewrapped
            total_failed = total_failed + failed
        # A gateway may have started or changed its key in the meantime, leaving some accounts unchanged.
        if not await self._db.read(sealing.may_rewrap):
            return
        if not total_failed:
            await self._db.run(sealing.record_rotation, current)
            self._error = None
        else:
            message = (
                f"keys for {total_failed} accounts are damaged or wrapped with a master key that this gateway doesn't "
                "have"
            )
            log.error("maintenance (key rewrapping): %s", message)
            self._error = TaskError(KeyDamaged.code, message)
        if total_rewrapped:
            log.info("rewrapped keys for %d accounts with master key %s", total_rewrapped, current)
        self._last_key = current
        self._pause_until = clock.monotonic() + SCAN_INTERVAL_S

    async def _rewrap_index_keys(self) -> None:
        after = ""
        while account_ids := await self._db.read(index_rows.find_outdated_keys, after, BATCH):
            after = account_ids[-1]
            await self._db.run(index_rows.rewrap_keys, account_ids)
