"""List and restore trashed entries, and delete them on request or when they expire. Rows are removed in batches."""

from __future__ import annotations

import asyncio
import logging
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING

from cloudgrpc.core.accounts.eviction import get_kept_age_us
from cloudgrpc.core.files import paths
from cloudgrpc.core.files.search_words import SearchWords
from cloudgrpc.core.paging import check_page_size
from cloudgrpc.errors import InvalidField
from cloudgrpc.gateway.actions.files.files import limits_from_settings
from cloudgrpc.gateway.actions.large_operations import finish_deletions
from cloudgrpc.gateway.actions.page_tokens import read_token, write_token
from cloudgrpc.gateway.meta.files import (
    kept_items,
    kept_overwrites,
    kept_restores,
    losses,
    purging,
    spare_space,
    trash,
    trash_search,
)

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.config import Drive
    from cloudgrpc.gateway.meta.db import Database
    from cloudgrpc.gateway.meta.files.losses import Loss
    from cloudgrpc.gateway.meta.files.trash import EmptyTrashResult, RestoreTarget, TrashRecord, TrashRestoreResult
    from cloudgrpc.gateway.meta.files.tree import Principal

log = logging.getLogger(__name__)

MAX_PAGE_SIZE = 1000

# Entries deleted per transaction. Kept small because each entry may be a large folder.
DELETE_BATCH_SIZE = 100

# Emptying needs no event for each entry, and `large_deletions.limit_batch` shortens a batch of large folders. A batch
# takes about 50 ms, and another user's save waits for one before each of its own transactions.
EMPTY_BATCH_SIZE = 250

# How long the background sweep pauses after each batch while a trash is being emptied.
SWEEP_PAUSE_S = 1.0

# Entries restored per transaction. Kept small because the transaction blocks other writers.
RESTORE_BATCH_SIZE = 25

# Rows removed per transaction, so that other writers get a turn between batches. A batch takes about 30 ms.
SWEEP_BATCH_SIZE = 100

DAY_US = 86_400_000_000


@dataclass(frozen=True)
class TrashedEntry:
    """An entry in the trash, and when it will be permanently deleted (in microseconds since 1970)."""

    trashed: TrashRecord
    ends_at: int


class Trash:
    def __init__(self, database: Database, settings: Drive) -> None:
        self._db = database
        self._limits = limits_from_settings(settings)
        self._settings = settings
        self._emptying_count = 0

    @property
    def _age_us(self) -> int:
        return int(self._settings.trash_days * DAY_US)

    @property
    def _kept_age_us(self) -> int:
        return get_kept_age_us(self._age_us)

    async def list(
        self, principal: Principal, page_size: int, page_token: str, folder_id: str = ""
    ) -> tuple[list[TrashedEntry], str]:
        """Return a page, newest first, and the next page's token ("" after the last). Raises: InvalidField."""
        limit = check_page_size(page_size, MAX_PAGE_SIZE, MAX_PAGE_SIZE)
        trashed_entries, last = await self._db.read(
            trash.list_page, principal, read_token(page_token, int, str), limit, folder_id=folder_id
        )
        entries = [TrashedEntry(entry, entry.trashed_at + self._age_us) for entry in trashed_entries]
        return entries, write_token(*last) if last else ""

    async def search(
        self, principal: Principal, text: str, page_size: int, page_token: str
    ) -> tuple[Sequence[TrashedEntry], str]:
        """Like `list`, but for the entries that match a search, in no particular order."""
        limit = check_page_size(page_size, MAX_PAGE_SIZE, MAX_PAGE_SIZE)
        # The text may come from a search of files, where "*" is a wildcard.
        words = SearchWords(text.replace("*", " "), "words")
        (after_id,) = read_token(page_token, str) or ("",)
        matches, last_id = await self._db.read(trash_search.search, principal, words, after_id, limit)
        entries = [TrashedEntry(match, match.trashed_at + self._age_us) for match in matches]
        return entries, write_token(last_id) if last_id else ""

    async def list_kept(
        self, principal: Principal, page_size: int, page_token: str
    ) -> tuple[Sequence[TrashedEntry], str]:
        """Like `list`, but for what backup keys have deleted or replaced."""
        limit = check_page_size(page_size, MAX_PAGE_SIZE, MAX_PAGE_SIZE)
        items, last = await self._db.read(kept_restores.list_page, principal, read_token(page_token, int, str), limit)
        entries = [TrashedEntry(item, item.trashed_at + self._kept_age_us) for item in items]
        return entries, write_token(*last) if last else ""

    async def restore(self, principal: Principal, entry_id: str, target: RestoreTarget) -> str:
        """Restore an entry, and return its new path. Raises: InvalidField, and see `kept_restores.restore`."""
        if target.name:
            paths.check_name(target.name, "new_name")
        return await self._db.run(kept_restores.restore, principal, entry_id, target, self._limits)

    async def restore_since(
        self, principal: Principal, since: int, key_id: str = "", *, kept_only: bool = False, reveals: bool = False
    ) -> TrashRestoreResult:
        """Restore everything that was deleted at or after the timestamp `since`, in batches.

        If `key_id` is given, restore only what was deleted with that access key. With `kept_only`, restore what backup
        keys have deleted or replaced, instead of the trash. For `reveals`, see `RestoreTarget`.

        Raises: InvalidField.
        """
        if key_id and kept_only:
            raise InvalidField(field="key_id", reason="can't be combined with kept_only")
        restore_from_trash = partial(trash.restore_since, key_id=key_id, reveals=reveals)
        restore_page = kept_restores.restore_deleted_since if kept_only else restore_from_trash
        total = trash.TrashRestoreResult()
        after = None
        while True:
            restored, after = await self._db.run(
                restore_page, principal, since, after, RESTORE_BATCH_SIZE, self._limits
            )
            total += restored
            if after is None:
                break
        file_ids = await self._db.read(kept_overwrites.list_file_ids, principal, since) if kept_only else []
        for start in range(0, len(file_ids), RESTORE_BATCH_SIZE):
            batch = file_ids[start : start + RESTORE_BATCH_SIZE]
            total += await self._db.run(
                kept_overwrites.restore, principal, batch, since, self._kept_age_us, self._limits
            )
        return total

    async def purge(self, principal: Principal, entry_id: str) -> None:
        """Permanently delete one entry from the trash. Raises: NotInTrash."""
        await self._db.run(trash.purge, principal, entry_id)
        await finish_deletions(self._db, principal.account_id)

    async def preview_purge(self, principal: Principal, entry_ids: Sequence[str]) -> Sequence[Loss]:
        """Count what permanently deleting each entry would destroy, whether or not it's in the trash.

        Raises: InvalidField.
        """
        if len(entry_ids) > MAX_PAGE_SIZE:
            raise InvalidField(field="file_ids", reason=f"has more than {MAX_PAGE_SIZE} IDs")
        return await self._db.read(losses.preview_entries, principal, entry_ids)

    async def preview_empty(self, principal: Principal) -> Loss:
        return await self._db.read(losses.preview_trash, principal)

    async def empty(self, principal: Principal, if_match: str = "") -> EmptyTrashResult:
        """Permanently delete everything that is in the trash now, and all kept items. Raises: PreconditionFailed."""
        until = await self._db.read(trash.get_last_trashed_at, principal, if_match)
        entries = 0
        size = 0
        self._emptying_count += 1
        try:
            while (emptied := await self._db.run(trash.empty, principal, until, EMPTY_BATCH_SIZE)).entries:
                entries += emptied.entries
                size += emptied.size_bytes
            while await self._db.run(trash.empty_kept, principal, until):
                pass
        finally:
            self._emptying_count -= 1
        await finish_deletions(self._db, principal.account_id)
        return trash.EmptyTrashResult(entries, size)

    async def delete_expired(self) -> None:
        """Permanently delete expired kept items and entries in the trash. Called on every maintenance run."""
        for owner_id in await self._db.read(kept_items.find_expired_owners, self._kept_age_us):
            while await self._db.run(kept_items.erase_expired, owner_id, self._kept_age_us):
                pass
        deleted_count = 0
        while due := await self._db.read(trash.find_expired, self._age_us, DELETE_BATCH_SIZE):
            deleted_count += await self._db.run(trash.purge_expired, due, self._age_us)
        if deleted_count:
            log.info("permanently deleted %d expired items from the trash", deleted_count)

    async def free_spare_space(self, owner_id: str = "") -> None:
        """Delete the kept items and extra versions that no longer fit. Called on every maintenance run.

        With `owner_id`, only check whether that drive's kept items have outgrown it.
        """
        if owner_id:
            owner_ids = [owner_id] if await self._db.read(spare_space.has_excess_kept, owner_id) else []
        else:
            owner_ids = await self._db.read(spare_space.find_accounts_with_excess)
        for excess_owner_id in owner_ids:
            while await self._db.run(spare_space.free, excess_owner_id, DELETE_BATCH_SIZE):
                pass

    async def sweep(self, owner_id: str = "") -> None:
        """Remove the rows of permanently deleted entries, in one drive or all drives. An upload may be waiting."""
        await finish_deletions(self._db, owner_id)
        while await self._db.run(purging.sweep, SWEEP_BATCH_SIZE, owner_id):
            pass

    async def sweep_in_background(self) -> None:
        """Like `sweep`, but give way to anyone who is emptying their trash. Called on every maintenance run."""
        await finish_deletions(self._db, "")
        while await self._db.run(purging.sweep, SWEEP_BATCH_SIZE):
            if self._emptying_count:
                await asyncio.sleep(SWEEP_PAUSE_S)
