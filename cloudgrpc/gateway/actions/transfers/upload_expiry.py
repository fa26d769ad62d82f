"""Abort uploads and release locks that their holders have left behind or are no longer allowed to use."""

from __future__ import annotations

import logging
from typing import TYPE_CHECKING

from cloudgrpc.gateway.meta.transfers import revoked_uploads, uploads

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.db import Database

log = logging.getLogger(__name__)

UPLOADS_PER_RUN = 100

# The number of drives checked for lapsed uploads and locks in each run.
DRIVES_PER_RUN = 100


class UploadExpiry:
    """Cleans up uploads and locks. `record_s` is how long an upload's record is kept after the upload ends."""

    def __init__(self, database: Database, record_s: float) -> None:
        self._db = database
        self._record_us = int(record_s * 1_000_000)
        # The ID of the last drive checked for lapsed uploads and locks. The next run continues after it.
        self._examined_id = ""

    async def abort_expired(self) -> None:
        for upload_id in await self._db.read(uploads.find_expired, UPLOADS_PER_RUN):
            if await self._db.run(uploads.abort, upload_id):
                log.info("aborted upload %s: no data received", upload_id)
        await self._db.run(uploads.delete_old_records, self._record_us)

    async def clean_up_lapsed(self) -> None:
        """Abort uploads and release locks whose holders have lost access, in the next DRIVES_PER_RUN drives."""
        owner_ids, self._examined_id = await self._db.read(
            revoked_uploads.find_drives, self._examined_id, DRIVES_PER_RUN
        )
        for owner_id in owner_ids:
            await self._db.run(revoked_uploads.clean_up, owner_id)
