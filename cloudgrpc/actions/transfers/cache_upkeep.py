"""Let this gateway's cache yield to a disk that fills, and lose the chunks that the nodes have deleted."""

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

FOLDER = "cache"  # in the data folder, with a folder for each gateway of this machine
ROUND_S = 10.0


class CacheUpkeep:
    def __init__(self, database: Database, config: Config) -> None:
        self._db = database
        self._folder = config.data_folder / FOLDER
        self._processes = config.gateway.processes
        self._round_s = min(ROUND_S, config.upkeep.round_s)
        self._grace_us = int(config.upkeep.grace_s * 1_000_000)
        max_bytes = config.cache.size_mb * MIB // self._processes
        reserve_bytes = config.cache.disk_reserve_mb * MIB
        self.cache = ChunkCache(self._folder / str(config.gateway.number), max_bytes, reserve_bytes)

    async def run(self) -> None:
        """Work until cancelled."""
        await asyncio.to_thread(self._remove_unused_folders)
        await self.cache.load()
        unexamined: list[str] = []
        while True:
            self.cache.trim()
            await asyncio.sleep(self._round_s)
            unexamined = unexamined or self.cache.chunk_ids()
            page = unexamined[: orphans.BATCH]
            unexamined = unexamined[orphans.BATCH :]
            with suppress(CloudError):
                for chunk_id in await self._db.read(orphans.forgotten, page, self._grace_us) if page else ():
                    self.cache.discard(chunk_id)

    def _remove_unused_folders(self) -> None:
        for folder in self._folder.glob("*"):
            if folder.name.isdecimal() and int(folder.name) > self._processes:
                shutil.rmtree(folder, ignore_errors=True)
