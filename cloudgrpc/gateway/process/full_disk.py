"""Let a gateway start and read from SQLite on a full disk, and return to normal once space is freed."""

from __future__ import annotations

import asyncio
import contextlib
import logging
import shutil
from typing import TYPE_CHECKING

from cloudgrpc.core.monitoring.admin_warnings import ServerDiskFull
from cloudgrpc.errors import DatabaseUnavailable
from cloudgrpc.gateway.meta.db import SQLITE_FILE

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from cloudgrpc.config import Config
    from cloudgrpc.gateway.meta.db import Database

log = logging.getLogger(__name__)

# A disk with less free space than this counts as full, because a few commits would use up the rest.
FULL_BYTES = 1 << 20


def is_full(folder: Path) -> bool:
    return shutil.disk_usage(folder).free < FULL_BYTES


class FullDiskStart:
    """Opens SQLite in exclusive mode if the disk is full at startup, until space is freed."""

    def __init__(self, config: Config, database: Database) -> None:
        self._db = database
        self._folder = config.data_folder.resolve()
        self._round_s = config.upkeep.round_s
        self._is_active = not config.database.host and is_full(self._folder)

    def begin(self) -> None:
        """Prepare the database for a full disk. Call this before the database is first used."""
        if self._is_active:
            free_bytes = shutil.disk_usage(self._folder).free
            log.error("%s", ServerDiskFull(free_bytes=free_bytes, folder=str(self._folder)).message)
            self._db.reopen_sqlite(self._folder / SQLITE_FILE, is_exclusive=True)

    @contextlib.contextmanager
    def skip_if_disk_full(self) -> Iterator[None]:
        """Skip a startup step if it fails because the disk is full. Downloads must not depend on the step."""
        try:
            yield
        except DatabaseUnavailable:
            if not self._is_active:
                raise

    async def run(self) -> None:
        """Leave exclusive mode once there's space, so that programs such as `doctor` can open the database.

        Runs until cancelled.
        """
        while self._is_active:
            await asyncio.sleep(self._round_s)
            if not is_full(self._folder):
                self._db.reopen_sqlite(self._folder / SQLITE_FILE, is_exclusive=False)
                self._is_active = False
                log.info("the server's disk has free space again")
        await asyncio.get_running_loop().create_future()
