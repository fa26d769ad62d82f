"""Let a gateway start and read SQLite on a full disk, and return to normal when space is free again."""

from __future__ import annotations

import asyncio
import contextlib
import logging
import shutil
from typing import TYPE_CHECKING

from cloudgrpc.core.monitoring.concerns import DiskFull
from cloudgrpc.errors import DatabaseUnavailable
from cloudgrpc.meta.db import SQLITE_FILE

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from cloudgrpc.config import Config
    from cloudgrpc.meta.db import Database

log = logging.getLogger(__name__)

# With less free space, a disk counts as full, because a few commits would use it up.
FULL_BYTES = 1 << 20


def is_full(folder: Path) -> bool:
    return shutil.disk_usage(folder).free < FULL_BYTES


class FullDiskStart:
    """Keeps SQLite to this process if the disk is full at the start, and for as long as it stays so."""

    def __init__(self, config: Config, database: Database) -> None:
        self._db = database
        self._folder = config.data_folder.resolve()
        self._round_s = config.upkeep.round_s
        self._is_active = not config.database.host and is_full(self._folder)

    def begin(self) -> None:
        """Prepare the database for a full disk, before its first use."""
        if self._is_active:
            free_bytes = shutil.disk_usage(self._folder).free
            log.error("%s", DiskFull(free_bytes=free_bytes, folder=str(self._folder)).message)
            self._db.reopen_sqlite(self._folder / SQLITE_FILE, is_exclusive=True)

    @contextlib.contextmanager
    def optional_write(self) -> Iterator[None]:
        """Skip a step of the start if the full disk refuses it. Downloads must not depend on that step."""
        try:
            yield
        except DatabaseUnavailable:
            if not self._is_active:
                raise

    async def run(self) -> None:
        """Share the database again with programs such as `doctor` once there is space. Run until cancelled."""
        while self._is_active:
            await asyncio.sleep(self._round_s)
            if not is_full(self._folder):
                self._db.reopen_sqlite(self._folder / SQLITE_FILE, is_exclusive=False)
                self._is_active = False
                log.info("the server's disk has free space again")
        await asyncio.get_running_loop().create_future()
