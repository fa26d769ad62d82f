"""Keep thumbnails of pictures and videos. Browsers make them, so the gateway never decodes what people uploaded."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.errors import InvalidField
from cloudgrpc.meta.files import thumbnails

if TYPE_CHECKING:
    from cloudgrpc.meta.db import Database
    from cloudgrpc.meta.files.tree import Person

MAX_BYTES = 32 << 10
MIME_TYPE = "image/jpeg"  # the only compact format that every browser can write
SIGNATURE = b"\xff\xd8\xff"


class Thumbnails:
    def __init__(self, database: Database) -> None:
        self._db = database

    async def store(self, person: Person, file_id: str, version: int, picture: bytes) -> None:
        """Store the thumbnail of a version; 0 is the newest. Raises: see `thumbnails.store`."""
        if not picture.startswith(SIGNATURE):
            raise InvalidField(field="body", reason="must be a JPEG picture")
        await self._db.run(thumbnails.store, person, file_id, version, picture)

    async def read(self, person: Person, file_id: str, version: int) -> bytes:
        """Return the thumbnail of a version; 0 is the newest. Raises: see `thumbnails.read`."""
        return await self._db.read(thumbnails.read, person, file_id, version)
