"""Show admins which master keys exist, and how many accounts need each one."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.meta.encryption import master_keys

if TYPE_CHECKING:
    from cloudgrpc.meta.db import Database
    from cloudgrpc.meta.encryption.master_keys import MasterKeyUsage


class MasterKeys:
    def __init__(self, database: Database) -> None:
        self._db = database

    async def list_usage(self) -> list[MasterKeyUsage]:
        """Return how many accounts need each master key, current key first. Raises: DatabaseUnavailable."""
        return await self._db.read(master_keys.list_usage)
