"""Stop a running transfer soon after its session, access key, share or link has ended, on whichever gateway."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from cloudgrpc.meta.transfers import access
from cloudgrpc.system import clock

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.actions.transfers.intake import Read
    from cloudgrpc.meta.db import Database
    from cloudgrpc.meta.files.tree import Person

RECHECK_S = 1.0
RECHECK_BYTES = 24 << 20


class Recheck:
    """Repeats a check of `meta.transfers.access` after RECHECK_S or RECHECK_BYTES, whichever passes first."""

    def __init__(self, database: Database, check: Callable[[], None]) -> None:
        self._db = database
        self._check = check
        self._checked_at = clock.monotonic()
        self._passed_bytes = 0

    async def admit(self, length: int) -> None:
        """Let the next `length` bytes pass. Raises: what the check raises."""
        self._passed_bytes += length
        if self._passed_bytes >= RECHECK_BYTES or clock.monotonic() - self._checked_at >= RECHECK_S:
            await self._db.look(self._check)
            self._checked_at = clock.monotonic()
            self._passed_bytes = 0


def rechecked(database: Database, person: Person, parent_id: str, read: Read) -> Read:
    """Return a `read` that raises what `access.check_upload` does, once the person may no longer write there."""
    recheck = Recheck(database, partial(access.check_upload, person, parent_id))

    async def checked() -> memoryview:
        data = await read()
        await recheck.admit(len(data))
        return data

    return checked
