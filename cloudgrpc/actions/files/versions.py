"""List, restore and delete file versions, and prune the oldest ones that exceed the configured limit."""

from __future__ import annotations

import logging
from typing import TYPE_CHECKING

from cloudgrpc.actions.page_tokens import read_token, write_token
from cloudgrpc.core.paging import check_page_size
from cloudgrpc.meta.files import losses, versions
from cloudgrpc.system import clock

if TYPE_CHECKING:
    from cloudgrpc.config import Drive
    from cloudgrpc.meta.db import Database
    from cloudgrpc.meta.files.losses import Loss
    from cloudgrpc.meta.files.tree import Person
    from cloudgrpc.meta.files.versions import Content, Deleted

log = logging.getLogger(__name__)

MAX_PAGE_SIZE = 1000

# Files pruned per transaction.
PRUNED_AT_ONCE = 100

# Versions examined per maintenance run.
EXAMINED_AT_ONCE = 5000

# How long `end_old` pauses after a full scan of all files.
CHECK_EVERY_S = 3600.0


class Versions:
    def __init__(self, database: Database, settings: Drive) -> None:
        self._db = database
        self._keep = settings.keep_versions
        # The last file examined. The scan resumes after it.
        self._examined_id = ""
        self._rest_until = 0.0

    async def list(self, person: Person, file_id: str, page_size: int, page_token: str) -> tuple[list[Content], str]:
        """Return a page, newest first, and the next page's token ("" after the last). Raises: Missing, InvalidField."""
        limit = check_page_size(page_size, MAX_PAGE_SIZE, MAX_PAGE_SIZE)
        (before,) = read_token(page_token, int) or (None,)
        found, last = await self._db.read(versions.page, person, file_id, before, limit)
        return found, write_token(last) if last is not None else ""

    async def restore(self, person: Person, file_id: str, number: int, expected_version: int | None) -> int:
        """Make a previous version current again and return its new number. Raises: see `versions.restore`."""
        return await self._db.run(versions.restore, person, file_id, number, expected_version, self._keep)

    async def delete(self, person: Person, file_id: str, number: int, if_match: str = "") -> None:
        """Delete one version of a file. Raises: see `versions.delete`."""
        await self._db.run(versions.delete, person, file_id, number, if_match)

    async def preview_delete_older(self, person: Person, entry_id: str) -> Loss:
        return await self._db.read(losses.preview_previous_versions, person, entry_id)

    async def delete_older(self, person: Person, entry_id: str, if_match: str = "") -> Deleted:
        """Delete the older versions of a file, or of all files below a folder.

        Raises: Missing, OwnerOnly, PreconditionFailed.
        """
        found = await self._db.read(versions.files_with_older, person, entry_id, if_match)
        batches = [
            await self._db.run(versions.delete_older, person, entry_id, found[start : start + PRUNED_AT_ONCE])
            for start in range(0, len(found), PRUNED_AT_ONCE)
        ]
        return versions.Deleted(sum(one.versions for one in batches), sum(one.freed_bytes for one in batches))

    async def drop_extra(self) -> None:
        """Delete extra versions that no longer fit in their owner's unused quota.

        Called on every maintenance run.
        """
        for owner_id in await self._db.read(versions.short_of_storage):
            while await self._db.run(versions.drop_extra, owner_id, PRUNED_AT_ONCE) == PRUNED_AT_ONCE:
                pass

    async def end_old(self) -> None:
        """Delete versions that exceed the configured limit. Called on every maintenance run.

        Each upload already prunes its own file, so excess versions exist only after the limit has been lowered. That's
        why each run examines only some of the files, and the scan pauses for an hour after the last file.
        """
        if clock.monotonic() < self._rest_until:
            return
        found, last = await self._db.read(versions.overfull, self._examined_id, self._keep, EXAMINED_AT_ONCE)
        ended = 0
        for start in range(0, len(found), PRUNED_AT_ONCE):
            ended += await self._db.run(versions.prune_overfull, found[start : start + PRUNED_AT_ONCE], self._keep)
        self._examined_id = last
        if not last:
            self._rest_until = clock.monotonic() + CHECK_EVERY_S
        if ended:
            log.info("deleted %d previous versions, keeping the newest %d of each file", ended, self._keep)
