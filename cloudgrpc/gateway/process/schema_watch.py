"""Stop a gateway when a newer one migrates their shared database, because it would misread or damage the new data."""

from __future__ import annotations

import asyncio
import logging
from typing import TYPE_CHECKING

from cloudgrpc.errors import SchemaNewer
from cloudgrpc.gateway.meta import schema, schema_steps

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.db import Database

log = logging.getLogger(__name__)

INTERVAL_S = 2.0


async def watch_schema(database: Database) -> None:
    """Check the schema until cancelled. Raises: SchemaNewer."""
    # List these only once, because an upgrade may replace the files while this process is running.
    known = schema_steps.list_names()
    while True:
        await asyncio.sleep(INTERVAL_S)
        try:
            await database.read(schema.check_not_newer, known)
        except SchemaNewer:
            raise
        except Exception:
            # The gateway must survive database failures, which maintenance already reports.
            log.debug("couldn't check the database schema", exc_info=True)
