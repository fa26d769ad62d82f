"""Hand out the thumbnails and previews of pictures, videos and PDFs. All are JPEG, upright and without metadata."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.errors import InvalidField, Missing
from cloudgrpc.meta.photos import previews, thumbnails

if TYPE_CHECKING:
    from cloudgrpc.actions.transfers.downloads import Downloads
    from cloudgrpc.core.photos.media import Size
    from cloudgrpc.meta.db import Database
    from cloudgrpc.meta.files.files import File
    from cloudgrpc.meta.files.tree import Person

MAX_SENT_BYTES = 32 << 10  # of a thumbnail that a client sends
SIGNATURE = b"\xff\xd8\xff"


class Previews:
    """A thumbnail is a square of up to 256 pixels from the middle. A preview is the whole, in up to 1,440 pixels."""

    def __init__(self, database: Database, downloads: Downloads) -> None:
        self._db = database
        self._downloads = downloads

    async def read(self, person: Person, file_id: str, version: int, size: Size) -> bytes:
        """Do as `of` for a version, also in the person's trash; 0 is the newest. Raises: also VersionUnknown."""
        return await self.of(await self._db.read(previews.find_file, person, file_id, version), size)

    async def of(self, file: File, size: Size) -> bytes:
        """Return a picture of a file whose access the caller has checked. One that is waiting is made now.

        Raises: Missing if the file has none, CopiesUnreachable.
        """
        found = await self._db.read(previews.find, file.version_id, size)
        if found is None:
            raise Missing(what=f"A {size} of {file.name}")
        return found if isinstance(found, bytes) else await self._downloads.piece(file.name, found)

    async def store_thumbnail(self, person: Person, file_id: str, version: int, picture: bytes) -> None:
        """Store a client's thumbnail of a version; 0 is the newest. Raises: see `thumbnails.store`."""
        if not picture.startswith(SIGNATURE):
            raise InvalidField(field="body", reason="must be a JPEG picture")
        await self._db.run(thumbnails.store, person, file_id, version, picture)
