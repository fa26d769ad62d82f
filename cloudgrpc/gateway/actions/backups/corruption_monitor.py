"""Warn that the database is damaged, from the first corruption error until a full integrity check passes.

Most queries never touch a damaged page, so a single error must be enough to raise an alert. The error is recorded in a
file, which survives restarts and doesn't depend on the database.
"""

from __future__ import annotations

import asyncio
import logging
from contextlib import suppress
from typing import TYPE_CHECKING

from cloudgrpc.common.system import clock
from cloudgrpc.common.trust import private_files
from cloudgrpc.core.monitoring.admin_warnings import DatabaseCorrupt
from cloudgrpc.errors import DatabaseDamaged
from cloudgrpc.gateway.meta.backups import integrity

if TYPE_CHECKING:
    from pathlib import Path

    from cloudgrpc.core.monitoring.admin_warnings import AdminWarning
    from cloudgrpc.gateway.meta.db import Database

log = logging.getLogger(__name__)

DAMAGE_FILE = "database-damaged"

# How often a damaged database is rechecked, in case the admin has replaced it. It's also checked at each startup.
RECHECK_S = 3600.0


class CorruptionMonitor:
    def __init__(self, database: Database, data_folder: Path) -> None:
        self._db = database
        self._record = data_folder / DAMAGE_FILE
        with suppress(OSError):
            database.damage = database.damage or self._record.read_text(errors="replace")
        self._recheck_at_s = clock.monotonic() if database.damage else None

    async def run_once(self) -> None:
        """Record new damage, or check whether known damage is gone. Raises: LocalFile, DatabaseUnavailable."""
        if not self._db.damage:
            return
        if self._recheck_at_s is None:
            self._recheck_at_s = clock.monotonic() + RECHECK_S
        elif clock.monotonic() >= self._recheck_at_s and await self._is_intact():
            log.info("database integrity check passed")
            await asyncio.to_thread(private_files.delete, self._record)
            self._db.damage = ""
            self._recheck_at_s = None
            return
        if not self._record.exists():
            await asyncio.to_thread(private_files.write, self._record, self._db.damage.encode())

    async def get_warnings(self) -> list[AdminWarning]:
        return [DatabaseCorrupt(reason=self._db.damage)] if self._db.damage else []

    async def _is_intact(self) -> bool:
        try:
            await self._db.read(integrity.check)
        except DatabaseDamaged:
            self._recheck_at_s = clock.monotonic() + RECHECK_S
            return False
        return True
