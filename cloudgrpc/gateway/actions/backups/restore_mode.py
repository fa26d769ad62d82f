"""Keep a server read-only after a restore until an admin allows changes again."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from cloudgrpc.errors import DriveRestored
from cloudgrpc.gateway.actions.read_cache import ReadCache
from cloudgrpc.gateway.meta.backups import restore_mode
from cloudgrpc.gateway.meta.db import PRECONDITION

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from cloudgrpc.config import Upkeep
    from cloudgrpc.core.accounts.admin_roles import AdminIdentity
    from cloudgrpc.gateway.meta.backups.restore_mode import Reconciliation
    from cloudgrpc.gateway.meta.db import Database

# How long a gateway caches the read-only state, even if another gateway has changed it.
STATE_CACHE_S = 1.0


class RestoreMode:
    """Tracks whether the server is read-only, either after a restore or for a move.

    `sells` is whether this gateway has a Campay account. If so, payments must be reconciled with Campay's records
    before changes are allowed again. `load_settings` loads the retention settings, which a restore may have changed.
    """

    def __init__(
        self,
        database: Database,
        *,
        sells: bool,
        settings: Upkeep,
        load_settings: Callable[[], Awaitable[None]] | None = None,
    ) -> None:
        self._settings = settings
        self._load_settings = load_settings
        self._db = database
        self._sells = sells
        self._is_read_only = ReadCache(
            partial(database.quick_read, restore_mode.is_read_only), STATE_CACHE_S, initial=False
        )

    @property
    def grace_us(self) -> int:
        """How long other timelines stay on the nodes once changes are allowed again."""
        return int(self._settings.grace_s * 1_000_000)

    async def check(self) -> None:
        """Check that user data can be modified. Raises: DriveRestored, DriveMoving."""
        if await self._is_read_only.get():
            await self._db.quick_read(restore_mode.check_not_stopped)
            raise DriveRestored

    async def is_stopped(self) -> bool:
        return await self._is_read_only.get() and await self._db.quick_read(restore_mode.is_stopped)

    async def is_paused(self) -> bool:
        """Query the database for whether the server is read-only. If so, maintenance mustn't create or delete
        anything.
        """
        return await self._is_read_only.refresh()

    def guard_changes(self, *, is_on: bool) -> None:
        """Make this request's later transactions fail once the server stops, so that the final backup is complete."""
        PRECONDITION.set(restore_mode.check_not_stopped if is_on else None)

    def invalidate(self) -> None:
        """Invalidate the cached state, because it has just changed."""
        self._is_read_only.invalidate()

    async def reconcile(self, admin: AdminIdentity, *, is_opening: bool, force: bool) -> Reconciliation:
        """Return the progress of checking nodes and payments since the restore.

        `is_opening` also allows changes again. `force` allows them even if some checks haven't finished.

        Raises: NotRestored; NotReconciled if some checks haven't finished and `force` isn't set.
        """
        if self._load_settings:
            await self._load_settings()
        if not is_opening:
            return await self._db.read(restore_mode.get_reconciliation, sells=self._sells)
        result = await self._db.run(
            restore_mode.allow_writes, admin.name, self.grace_us, sells=self._sells, force=force
        )
        self.invalidate()
        return result
