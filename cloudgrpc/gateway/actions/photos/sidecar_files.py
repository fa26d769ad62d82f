"""Read Google Takeout sidecar files in background jobs to find out when their photos were taken."""

from __future__ import annotations

import logging
from functools import partial
from typing import TYPE_CHECKING

from cloudgrpc.core.jobs import SIDECAR
from cloudgrpc.core.photos import takeout
from cloudgrpc.errors import CloudError
from cloudgrpc.gateway.actions.transfers.readability import check_readable
from cloudgrpc.gateway.meta.files import chunk_lists
from cloudgrpc.gateway.meta.jobs import queue
from cloudgrpc.gateway.meta.photos import photo_dates

if TYPE_CHECKING:
    from cloudgrpc.gateway.actions.backups.restore_mode import RestoreMode
    from cloudgrpc.gateway.actions.jobs import Jobs
    from cloudgrpc.gateway.actions.transfers.downloads import Downloads
    from cloudgrpc.gateway.actions.transfers.upload_receiver import TransferContext

log = logging.getLogger(__name__)

# The number of sidecar files that a worker reads before it goes back to generating previews.
FILES_AT_ONCE = 50


class SidecarFiles:
    def __init__(self, context: TransferContext, downloads: Downloads, jobs: Jobs, restore_mode: RestoreMode) -> None:
        self._context = context
        self._db = context.db
        self._downloads = downloads
        self._jobs = jobs
        self._restore_mode = restore_mode
        self._last_account_id = ""

    async def read_batch(self) -> bool:
        """Read a batch of due sidecar files, rotating between accounts. Return whether any were read."""
        # Check first: the worker calls this before each account's previews, and most servers have no sidecar files at
        # all.
        if not await self._db.quick_read(queue.is_any_due, SIDECAR):
            return False
        has_read = False
        for _ in range(FILES_AT_ONCE):
            due = await self._db.read(queue.find_next_due, SIDECAR, self._last_account_id)
            if due is None or await self._restore_mode.is_paused():
                break
            self._last_account_id = due.account_id
            try:
                await self._read(due)
            except CloudError as error:
                log.debug("couldn't read sidecar file %s: %s", due.subject, error.code)
            else:
                has_read = True
        return has_read

    async def _read(self, due: queue.DueJob) -> None:
        version_id = due.subject
        attempt = await self._db.run(queue.claim, SIDECAR, version_id)
        if attempt is None:
            return
        name = f"Sidecar file {version_id}"
        check = partial(check_readable, self._context, name, version_id, length=takeout.MAX_BYTES)
        async with self._jobs.running(attempt, check=check):
            # A sidecar file has one chunk, or none if it has just been purged.
            chunks = await self._db.read(chunk_lists.list_chunks, version_id, after=-1, limit=1)
            content = await self._downloads.read_chunk(name, chunks[0]) if chunks else b""
            await self._db.run(photo_dates.record_sidecar, version_id, due.account_id, takeout.parse_sidecar(content))
