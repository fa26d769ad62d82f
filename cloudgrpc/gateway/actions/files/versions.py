"""List, restore and delete file versions, and prune the oldest ones that exceed the configured limit."""

from __future__ import annotations

import logging
from typing import TYPE_CHECKING

from cloudgrpc.common.system import clock
from cloudgrpc.core.paging import check_page_size
from cloudgrpc.gateway.actions.page_tokens import read_token, write_token
from cloudgrpc.gateway.meta.files import losses, versions

if TYPE_CHECKING:
    from cloudgrpc.config import Drive
    from cloudgrpc.gateway.meta.db import Database
    from cloudgrpc.gateway.meta.files.losses import Loss
    from cloudgrpc.gateway.meta.files.tree import Principal
    from cloudgrpc.gateway.meta.files.versions import ListedVersion, VersionDeletionResult

log = logging.getLogger(__name__)

MAX_PAGE_SIZE = 1000

# Files pruned per transaction.
PRUNE_BATCH_SIZE = 100

# Versions examined per maintenance run.
EXAMINED_AT_ONCE = 5000

# How long `prune_excess` pauses after a full scan of all files.
SCAN_INTERVAL_S = 3600.0


class FileVersions:
    def __init__(self, database: Database, settings: Drive) -> None:
        self._db = database
        self._settings = settings
        # The last file examined. The scan resumes after it.
        self._examined_id = ""
        self._pause_until = 0.0
        # The limit that the scan is applying.
        self._scanned_limit = settings.keep_versions

    @property
    def _keep(self) -> int:
        return self._settings.keep_versions

    async def list(
        self, principal: Principal, file_id: str, page_size: int, page_token: str
    ) -> tuple[list[ListedVersion], str]:
        """Return a page, newest first, and the next page's token ("" after the last). Raises: Missing, InvalidField."""
        limit = check_page_size(page_size, MAX_PAGE_SIZE, MAX_PAGE_SIZE)
        (before,) = read_token(page_token, int) or (None,)
        page, last = await self._db.read(versions.list_page, principal, file_id, before, limit)
        return page, write_token(last) if last is not None else ""

    async def restore(
        self, principal: Principal, file_id: str, number: int, expected_version: int | None, *, reveals: bool = False
    ) -> int:
        """Make a previous version current again and return its new number. Raises: see `versions.restore`."""
        return await self._db.run(
            versions.restore, principal, file_id, number, expected_version, self._keep, reveals=reveals
        )

    async def delete(self, principal: Principal, file_id: str, number: int, if_match: str = "") -> None:
        """Delete one version of a file. Raises: see `versions.delete`."""
        await self._db.run(versions.delete, principal, file_id, number, if_match)

    async def preview_delete_older(self, principal: Principal, entry_id: str) -> Loss:
        return await self._db.read(losses.preview_previous_versions, principal, entry_id)

    async def delete_previous(self, principal: Principal, entry_id: str, if_match: str = "") -> VersionDeletionResult:
        """Delete the previous versions of a file, or of all files under a folder.

        Raises: Missing, OwnerOnly, PreconditionFailed.
        """
        file_ids = await self._db.read(versions.find_files_with_previous, principal, entry_id, if_match)
        batches = [
            await self._db.run(
                versions.delete_previous, principal, entry_id, file_ids[start : start + PRUNE_BATCH_SIZE]
            )
            for start in range(0, len(file_ids), PRUNE_BATCH_SIZE)
        ]
        return versions.VersionDeletionResult(
            sum(batch.versions for batch in batches), sum(batch.freed_bytes for batch in batches)
        )

    async def prune_excess(self) -> None:
        """Delete versions that exceed the configured limit. Called on every maintenance run.

        Each upload already prunes its own file, so excess versions exist only after the limit has been lowered. That's
        why each run examines only some of the files, and the scan pauses for an hour after the last file.
        """
        if self._keep != self._scanned_limit:
            self._scanned_limit, self._examined_id, self._pause_until = self._keep, "", 0.0
        if clock.monotonic() < self._pause_until:
            return
        file_ids, last = await self._db.read(versions.find_over_limit, self._examined_id, self._keep, EXAMINED_AT_ONCE)
        deleted_count = 0
        for start in range(0, len(file_ids), PRUNE_BATCH_SIZE):
            deleted_count += await self._db.run(
                versions.prune_over_limit, file_ids[start : start + PRUNE_BATCH_SIZE], self._keep
            )
        self._examined_id = last
        if not last:
            self._pause_until = clock.monotonic() + SCAN_INTERVAL_S
        if deleted_count:
            log.info("deleted %d previous versions, keeping the newest %d of each file", deleted_count, self._keep)
