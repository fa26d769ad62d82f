"""Stop a running transfer soon after its session, access key, share or link is revoked or expires, on any gateway."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from cloudgrpc.common.system import clock
from cloudgrpc.gateway.meta.transfers import access

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.gateway.actions.transfers.upload_receiver import Read
    from cloudgrpc.gateway.meta.db import Database
    from cloudgrpc.gateway.meta.files.tree import Principal

RECHECK_S = 1.0
RECHECK_BYTES = 24 << 20


class AccessRecheck:
    """Repeats a check from `meta.transfers.access` every RECHECK_S or RECHECK_BYTES, whichever comes first."""

    def __init__(self, database: Database, check: Callable[[], None]) -> None:
        self._db = database
        self._check = check
        self._checked_at = clock.monotonic()
        self._passed_bytes = 0

    async def admit(self, length: int) -> None:
        """Count the next `length` bytes, and repeat the check if it's due. Raises: any error from the check."""
        self._passed_bytes += length
        if self._passed_bytes >= RECHECK_BYTES or clock.monotonic() - self._checked_at >= RECHECK_S:
            await self._db.quick_read(self._check)
            self._checked_at = clock.monotonic()
            self._passed_bytes = 0


def with_access_checks(database: Database, principal: Principal, parent_id: str, read: Read) -> Read:
    """Wrap `read` to raise the error from `access.check_upload` once the user loses write access."""
    recheck = AccessRecheck(database, partial(access.check_upload, principal, parent_id))

    async def read_with_check() -> memoryview:
        data = await read()
        await recheck.admit(len(data))
        return data

    return read_with_check
