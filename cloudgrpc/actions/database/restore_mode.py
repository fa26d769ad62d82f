"""Keep a drive that was restored from a backup read-only until an operator allows changes again."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from cloudgrpc.actions.cached import Cached
from cloudgrpc.errors import DriveMoving, DriveRestored
from cloudgrpc.meta.database import restore_mode
from cloudgrpc.meta.db import PRECONDITION

if TYPE_CHECKING:
    from cloudgrpc.core.accounts.operators import Operator
    from cloudgrpc.meta.database.restore_mode import Reconciliation
    from cloudgrpc.meta.db import Database

# A gateway uses the state that it read last for this long, even if another gateway has changed it.
KNOWN_S = 1.0


class RestoreMode:
    """Knows whether the drive is read-only, after a restore or for a move.

    `sells`: whether this gateway has a Campay account. If so, payments must be compared with Campay's records before
    changes are allowed again. `grace_us`: how long other timelines stay on the nodes after that.
    """

    def __init__(self, database: Database, *, sells: bool, grace_us: int) -> None:
        self.grace_us = grace_us
        self._db = database
        self._sells = sells
        self._is_read_only = Cached(partial(database.look, restore_mode.is_read_only), KNOWN_S, initial=False)

    async def check(self) -> None:
        """Check that users' data may be changed. Raises: DriveRestored, DriveMoving."""
        if await self._is_read_only.get():
            raise DriveMoving if await self.is_stopped() else DriveRestored

    async def is_stopped(self) -> bool:
        return await self._is_read_only.get() and await self._db.look(restore_mode.is_stopped)

    async def is_paused(self) -> bool:
        """Read from the database whether the drive is read-only. If so, upkeep must not create or delete anything."""
        return await self._is_read_only.refresh()

    def guard_changes(self, *, is_on: bool) -> None:
        """Let each later transaction of this call fail once the drive has stopped, so that the last backup has all."""
        PRECONDITION.set(restore_mode.check_not_stopped if is_on else None)

    def forget(self) -> None:
        """Read the state again at the next check, because it has just changed."""
        self._is_read_only.forget()

    async def reconcile(self, operator: Operator, *, is_opening: bool, force: bool) -> Reconciliation:
        """Return how far nodes and payments were checked since the restore.

        `is_opening`: also allow changes again; `force`: allow them even if something was not checked yet.
        Raises: NotRestored; NotReconciled if something was not checked and `force` is not set.
        """
        if not is_opening:
            return await self._db.read(restore_mode.reconciliation, sells=self._sells)
        found = await self._db.run(
            restore_mode.allow_writes, operator.name, self.grace_us, sells=self._sells, force=force
        )
        self.forget()
        return found
