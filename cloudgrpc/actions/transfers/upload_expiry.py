"""Abort uploads and release locks that their holders have left behind or are no longer allowed to use."""

from __future__ import annotations

import logging
from typing import TYPE_CHECKING

from cloudgrpc.meta.transfers import lapsed, uploads

if TYPE_CHECKING:
    from cloudgrpc.meta.db import Database

log = logging.getLogger(__name__)

EXPIRED_AT_ONCE = 100

# The number of drives checked for lapsed uploads and locks in each run.
DRIVES_AT_ONCE = 100


class UploadExpiry:
    """Cleans up uploads and locks. `record_s` is how long an upload's record is kept after the upload ends."""

    def __init__(self, database: Database, record_s: float) -> None:
        self._db = database
        self._record_us = int(record_s * 1_000_000)
        # The ID of the last drive checked for lapsed uploads and locks. The next run continues after it.
        self._examined_id = ""

    async def abandon_expired(self) -> None:
        for upload_id in await self._db.read(uploads.expired, EXPIRED_AT_ONCE):
            if await self._db.run(uploads.abandon, upload_id):
                log.info("aborted upload %s: no data received", upload_id)
        await self._db.run(uploads.forget, self._record_us)

    async def end_lapsed(self) -> None:
        """Abort uploads and release locks whose holders have lost access, in the next DRIVES_AT_ONCE drives."""
        found, self._examined_id = await self._db.read(lapsed.drives, self._examined_id, DRIVES_AT_ONCE)
        for owner_id in found:
            await self._db.run(lapsed.end, owner_id)
