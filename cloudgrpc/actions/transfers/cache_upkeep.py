"""Maintain this gateway's chunk cache in the background.

The cache evicts chunks when it stores new ones, but two things happen without that. Other programs fill the disk, so
the cache must shrink. And users delete files, whose chunks must not stay on the gateway after the nodes have deleted
them. A periodic sweep handles both, and checks one page of the cached chunks in each round.
"""

from __future__ import annotations

import asyncio
import shutil
from contextlib import suppress
from typing import TYPE_CHECKING

from cloudgrpc.chunks.cache import ChunkCache
from cloudgrpc.config import MIB
from cloudgrpc.errors import CloudError
from cloudgrpc.meta.replication import orphans

if TYPE_CHECKING:
    from cloudgrpc.config import Config
    from cloudgrpc.meta.db import Database

# This folder lies in the data folder. Each gateway of the machine has a subfolder in it, named by its number.
FOLDER = "cache"

ROUND_S = 10.0


class CacheUpkeep:
    """Creates the cache of this gateway, and sweeps it. The gateways of a machine share the configured size equally."""

    def __init__(self, database: Database, config: Config) -> None:
        self._db = database
        self._folder = config.data_folder / FOLDER
        self._gateway_count = config.gateway.processes
        self._round_s = min(ROUND_S, config.upkeep.round_s)
        self._grace_us = int(config.upkeep.grace_s * 1_000_000)
        max_bytes = config.cache.size_mb * MIB // self._gateway_count
        reserve_bytes = config.cache.disk_reserve_mb * MIB
        self.cache = ChunkCache(self._folder / str(config.gateway.number), max_bytes, reserve_bytes)

    async def run(self) -> None:
        """Load the cache that an earlier process left, and then sweep it until this task is cancelled."""
        await asyncio.to_thread(self._remove_unused_folders)
        await self.cache.load()
        unchecked: list[str] = []
        while True:
            self.cache.trim()
            await asyncio.sleep(self._round_s)
            if not unchecked:
                unchecked = self.cache.chunk_ids()
            page = unchecked[: orphans.BATCH]
            unchecked = unchecked[orphans.BATCH :]
            if page:
                await self._discard_deleted(page)

    async def _discard_deleted(self, chunk_ids: list[str]) -> None:
        """Discard those of the chunks that no file has used for the grace period."""
        # If the database is unavailable, the next pass through the cache checks these chunks again.
        with suppress(CloudError):
            deleted = await self._db.read(orphans.forgotten, chunk_ids, self._grace_us)
            for chunk_id in deleted:
                self.cache.discard(chunk_id)

    def _remove_unused_folders(self) -> None:
        """Delete the caches of gateways that no longer run, because the operator has lowered their number."""
        for folder in self._folder.glob("*"):
            if folder.name.isdecimal() and int(folder.name) > self._gateway_count:
                shutil.rmtree(folder, ignore_errors=True)
