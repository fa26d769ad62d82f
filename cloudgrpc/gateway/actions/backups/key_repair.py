"""Replace damaged keys, in a backup or the live database, with good copies from earlier restore points.

The change log ships a damaged key like any other change, but the full backups and earlier segments on the nodes still
have the original.
"""

from __future__ import annotations

import logging
from typing import TYPE_CHECKING

from cloudgrpc.core.backups import backup_format
from cloudgrpc.core.backups.key_check import KeyCheck, iter_keys, replace_keys
from cloudgrpc.core.monitoring.admin_warnings import KeysDamaged
from cloudgrpc.errors import BackupUnreadable
from cloudgrpc.gateway.actions.backups import spool
from cloudgrpc.gateway.actions.backups.backup_reader import run_in_thread
from cloudgrpc.gateway.meta.backups.restoring import PIECE_BYTES, read_parts
from cloudgrpc.gateway.meta.encryption import stored_keys

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Iterable

    from cloudgrpc.core.backups.key_check import StoredKey
    from cloudgrpc.core.encryption.sealing import Keyring
    from cloudgrpc.core.monitoring.admin_warnings import AdminWarning
    from cloudgrpc.gateway.actions.backups.backup_reader import BackupReader
    from cloudgrpc.gateway.meta.db import Database

log = logging.getLogger(__name__)


class BackupKeyRepair:
    """Repairs the keys in a backup before it's restored or exported."""

    def __init__(self, reader: BackupReader, keyring: Keyring) -> None:
        self._reader = reader
        self._keyring = keyring
        # How many keys were replaced in the last backup.
        self.repaired_count = 0

    async def repair(self, pieces: AsyncIterator[bytes]) -> AsyncIterator[bytes]:
        """Yield the backup with its keys repaired. Keys with no good copy are left unchanged.

        Raises: BackupUnreadable, LocalFile.
        """
        with spool.open_spool(self._reader.folder) as file:
            await spool.receive(file, pieces)
            check = await run_in_thread(lambda: KeyCheck(self._keyring, iter_keys(read_parts(file))))
            await _find_good_copies(self._reader, check)
            self.repaired_count = len(check.replacements)
            if check.replacements:
                output = backup_format.write(replace_keys(read_parts(file, with_empty=True), check.replacements))
            else:
                file.seek(0)
                output = iter(lambda: file.read(PIECE_BYTES), b"")
            while (piece := await run_in_thread(lambda: next(output, None))) is not None:
                yield piece


class LiveKeyRepair:
    """Repairs the keys in the gateway's own database, and warns about those that it can't repair."""

    def __init__(self, database: Database, reader: BackupReader) -> None:
        self._db = database
        self._reader = reader
        self._unrepaired: list[StoredKey] = []
        # The nodes that have already been searched for the unrepaired keys, without success.
        self._searched_ids: set[str] = set()
        # The nodes that have triggered a retry. Each gets only one per check, because a search reads whole backups.
        self._retried_ids: set[str] = set()
        self._has_run = False

    async def run(self, *, with_files: bool) -> int:
        """Check all account keys, and return how many keys were replaced.

        `with_files` also checks the file keys, which takes much longer.
        """
        self._retried_ids.clear()
        # Always check file keys on the first run, so that any warning about them reappears after a restart.
        return await self._repair(with_files=with_files or not self._has_run)

    async def retry_on_new_nodes(self, online_ids: set[str]) -> None:
        """Try the unrepaired keys again if a node that the last search missed is now online."""
        new_ids = online_ids - self._searched_ids - self._retried_ids
        if self._unrepaired and new_ids:
            self._retried_ids |= new_ids
            await self._repair(with_files=True)

    async def _repair(self, *, with_files: bool) -> int:
        check = await self._db.read(stored_keys.check, with_files=with_files)
        if (check.unrepaired or self._unrepaired) and not with_files:
            # A replacement account key is verified against the account's file keys.
            check = await self._db.read(stored_keys.check, with_files=True)
        if check.unrepaired:
            node_ids = {store.name for store, _ in await self._reader.bases.list_by_node()}
            if check.unrepaired != self._unrepaired or not node_ids <= self._searched_ids:
                self._searched_ids = await _find_good_copies(self._reader, check)
        if check.replacements:
            await self._db.run(stored_keys.replace, check.replacements)
            log.warning("replaced %d damaged encryption keys with good copies", len(check.replacements))
        self._unrepaired = check.unrepaired
        self._has_run = True
        return len(check.replacements)

    def has_unrecoverable_keys(self, holders: Iterable[set[str]]) -> bool:
        """Return whether keys are still damaged after searching every backup.

        `holders` contains, for each backup, the IDs of the nodes that store it.
        """
        return bool(self._unrepaired) and all(node_ids & self._searched_ids for node_ids in holders if node_ids)

    async def get_warnings(self) -> list[AdminWarning]:
        return [KeysDamaged(count=len(self._unrepaired))] if self._unrepaired else []


async def _find_good_copies(reader: BackupReader, check: KeyCheck) -> set[str]:
    """Search the full backups and then the segments, newest first, until every damaged key has a replacement.

    Return the nodes that responded throughout the search.
    """
    responders: list[set[str]] = []
    for file_set in (reader.bases, reader.segments):
        if not check.unrepaired:
            break
        listing = await file_set.find()
        responders.append(listing.answered)
        with spool.open_spool(reader.folder) as file:
            for stored in listing.files:
                try:
                    await spool.receive(file, file_set.read(stored))
                    await run_in_thread(lambda: check.find_replacements(iter_keys(read_parts(file))))
                except BackupUnreadable:
                    continue
                if not check.unrepaired:
                    break
    return set.intersection(*responders) if responders else set()
