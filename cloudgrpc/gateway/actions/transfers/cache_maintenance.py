"""Maintain this gateway's chunk cache in the background.

The cache evicts chunks as it stores new ones, but that doesn't cover two cases. Other programs can fill the disk, so
the cache has to shrink. Users also delete files, and those chunks must not stay on the gateway after the nodes have
deleted them. A periodic sweep handles both cases, checking one page of cached chunks per run.
"""

from __future__ import annotations

import asyncio
import shutil
from typing import TYPE_CHECKING

from cloudgrpc.config import MIB
from cloudgrpc.gateway.chunks.cache import ChunkCache
from cloudgrpc.gateway.meta.replication import orphans

if TYPE_CHECKING:
    from cloudgrpc.config import Config
    from cloudgrpc.gateway.meta.db import Database

# A folder inside the data folder. Each gateway on the machine has a subfolder, named after its number.
FOLDER = "cache"

SWEEP_INTERVAL_S = 10.0


class CacheMaintenance:
    """Creates and sweeps this gateway's cache. The configured size is split equally between the machine's gateways."""

    def __init__(self, database: Database, config: Config) -> None:
        self._db = database
        self._folder = config.data_folder / FOLDER
        self._gateway_count = config.gateway.processes
        self._is_loaded = False
        self._unchecked: list[str] = []
        self._upkeep = config.upkeep
        max_bytes = config.cache.size_mb * MIB // self._gateway_count
        reserve_bytes = config.cache.disk_reserve_mb * MIB
        self.cache = ChunkCache(self._folder / str(config.gateway.number), max_bytes, reserve_bytes)

    @property
    def _grace_us(self) -> int:
        return int(self._upkeep.grace_s * 1_000_000)

    async def trim(self) -> None:
        """Shrink the cache to its allowed size. The first call loads the chunks left by a previous process."""
        if not self._is_loaded:
            await asyncio.to_thread(self._remove_unused_folders)
            await self.cache.load()
            self._is_loaded = True
        self.cache.trim()

    async def sweep(self) -> None:
        """Check the next page of cached chunks, and discard any that no file has used for the grace period."""
        unchecked = self._unchecked or self.cache.chunk_ids()
        page = unchecked[: orphans.BATCH]
        self._unchecked = unchecked[orphans.BATCH :]
        if page:
            for chunk_id in await self._db.read(orphans.find_unknown_or_expired, page, self._grace_us):
                self.cache.discard(chunk_id)

    def _remove_unused_folders(self) -> None:
        """Delete the caches of gateways that no longer run because the admin reduced the number of gateways."""
        for folder in self._folder.glob("*"):
            if folder.name.isdecimal() and int(folder.name) > self._gateway_count:
                shutil.rmtree(folder, ignore_errors=True)
