"""Warn while PostgreSQL keeps rejecting writes for lack of space or because of a disk error.

On a full disk, a small write still succeeds if it fits in an existing page, so heartbeats and leases show nothing.
"""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING

from cloudgrpc.common.system import clock
from cloudgrpc.core.monitoring.admin_warnings import AdminWarning, DatabaseRejectsWrites
from cloudgrpc.errors import CloudError
from cloudgrpc.gateway.meta.monitoring import database_growth

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.db import Database

MIN_REJECTIONS = 3
# The warning lasts at least this long after a rejection, in case the test write doesn't share its cause.
QUIET_S = 60.0


async def get_warnings(database: Database) -> list[AdminWarning]:
    """Return the warning, unless the rejections have stopped and the database can grow again."""
    rejections = database.rejected_writes
    if rejections and clock.monotonic() - rejections[-1].at_s > QUIET_S:
        with suppress(CloudError):
            await database.run(database_growth.write_new_pages)
            rejections.clear()
    return [DatabaseRejectsWrites(error=rejections[-1].reason)] if len(rejections) >= MIN_REJECTIONS else []
