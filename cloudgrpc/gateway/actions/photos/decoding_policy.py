"""Decide whether this gateway may pass a version's content to the decoder."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.gateway.meta.files import provenance

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.db import Database

# The `Media.needs` of a version that only a gateway with Landlock may decode.
LANDLOCK = "landlock"


class DecodingPolicy:
    """Without Landlock, a file that hijacks the decoder can read the keys, so visitors' files may be skipped."""

    def __init__(self, database: Database, *, skips_visitors: bool) -> None:
        self._db = database
        self.skips_visitors = skips_visitors

    async def allows(self, version_id: str) -> bool:
        return not (self.skips_visitors and await self._db.quick_read(provenance.is_from_visitor, version_id))
