"""The maintenance task that removes the empty folders that S3 left behind."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.gateway.meta.s3 import unused_folders

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.db import Database

FOLDERS_PER_RUN = 500
# Other users' writes wait for each transaction.
REMOVALS_PER_TRANSACTION = 20


class UnusedFolderSweep:
    def __init__(self, database: Database) -> None:
        self._db = database
        self._last_id = ""

    async def run_once(self) -> None:
        """Examine the next implicit folders, and then the parents of those that were removed."""
        folder_ids = await self._db.read(unused_folders.list_implicit, self._last_id, FOLDERS_PER_RUN)
        self._last_id = folder_ids[-1] if len(folder_ids) == FOLDERS_PER_RUN else ""
        while folder_ids:
            unused = await self._db.read(unused_folders.find_unused, folder_ids)
            parent_ids = set()
            for start in range(0, len(unused), REMOVALS_PER_TRANSACTION):
                batch = unused[start : start + REMOVALS_PER_TRANSACTION]
                parent_ids.update(await self._db.run(unused_folders.remove, batch))
            folder_ids = sorted(parent_ids)
