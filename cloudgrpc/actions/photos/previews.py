"""Hand out the thumbnails and previews of pictures, videos and PDFs. All are JPEG, upright and without metadata."""

from __future__ import annotations

import asyncio
import itertools
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial
from typing import TYPE_CHECKING

from cloudgrpc.actions.photos.making import PRIORITIES
from cloudgrpc.core.photos.media import SIGNATURE, THUMBNAIL_BYTES
from cloudgrpc.decoder.messages import Request
from cloudgrpc.errors import CloudError, DataLost, DecoderUnavailable, InvalidField, Missing, PreviewPending
from cloudgrpc.meta.photos import previews, thumbnails
from cloudgrpc.meta.photos.previews import RequestedVersion

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable, Sequence

    from cloudgrpc.actions.photos.scheduling import Scheduler
    from cloudgrpc.actions.transfers.downloads import Downloads
    from cloudgrpc.core.photos.media import Size
    from cloudgrpc.meta.db import Database
    from cloudgrpc.meta.files.chunk_lists import Piece
    from cloudgrpc.meta.files.descriptions import File
    from cloudgrpc.meta.files.tree import Person
    from cloudgrpc.meta.photos.previews import Found

    IsKnown = Callable[[str], bool]
    Reading = Callable[[], Awaitable["Picture"]]

# A thumbnail that a client sends may have this size.
MAX_SENT_BYTES = 32 << 10

# A request waits at most this long, because proxies give up after 30 s.
PATIENCE_S = 25.0

LOOK_S = 0.05

# A shrunk preview gets one byte for this many pixels of the square around it, which is 40 kB for a side of 800.
PIXELS_PER_BYTE = 16


@dataclass(frozen=True)
class Picture:
    file: File
    # The content is empty if the caller already has it.
    content: bytes
    # The tag is "" for a client's thumbnail, which the gateway's own will replace.
    tag: str = ""


class Previews:
    """A thumbnail is a square of up to 256 pixels from the middle. A preview is the whole, in up to 1.5 megapixels."""

    def __init__(self, database: Database, downloads: Downloads, scheduler: Scheduler) -> None:
        self._db = database
        self._downloads = downloads
        self._scheduler = scheduler
        # The search for lost pictures continues after this chunk.
        self._examined_id = ""

    async def read(
        self, person: Person, file_id: str, version: int, size: Size, is_known: IsKnown = lambda _: False
    ) -> Picture:
        """Do as `of` for a version, also in the person's trash; 0 is the newest.

        Raises: also VersionUnknown, and as `Gate.admit`.
        """
        (reading,) = await self.read_each(person, [RequestedVersion(file_id, version)], size, is_known)
        return await reading()

    async def read_each(
        self, person: Person, wanted: Sequence[RequestedVersion], size: Size, is_known: IsKnown = lambda _: False
    ) -> list[Reading]:
        """Look all these versions up at once, and return for each a function that does the rest of `read`.

        The functions may run at the same time. Each raises only the errors of its own picture.
        """

        async def finish(outcome: tuple[File, Found] | CloudError) -> Picture:
            if isinstance(outcome, CloudError):
                raise outcome
            file, found = outcome
            payer = await self._downloads.gate.admit(person, file)
            picture = await self.of(file, size, is_known, found)
            self._downloads.gate.count(payer, len(picture.content))
            return picture

        outcomes = await self._db.look(previews.find_each, person, wanted, size)
        return [partial(finish, outcome) for outcome in outcomes]

    async def of(self, file: File, size: Size, is_known: IsKnown, first: Found | None = None) -> Picture:
        """Return a picture of a file whose access the caller has checked. One that is waiting is made now.

        `is_known(tag)`: whether the caller can do without the content.
        Raises: Missing if the file has none, PreviewPending, and why one cannot be read or made now.
        """
        try:
            async with asyncio.timeout(PATIENCE_S):
                for tries in itertools.count():
                    found = first if first and not tries else await self._db.look(previews.find, file.version_id, size)
                    picture = await self._fetch(file, size, found.picture, is_known) if found.picture else None
                    if picture:
                        return picture
                    if not (self._scheduler.is_enabled and (found.is_waiting or found.picture)):
                        break
                    # The picture is being made by the backlog, or by another gateway.
                    await asyncio.sleep(min(tries * LOOK_S, 1))
                    await self._scheduler.make_now(file.owner_id, file.version_id)
        except TimeoutError:
            raise PreviewPending(name=file.name) from None
        raise Missing(what=f"A {size} of {file.name}")

    async def shrunk(self, account_id: str, preview: Picture, side: int) -> Picture:
        """Return a preview whose longer side has at most this many pixels, or as it is if no decoder can do that."""
        length = len(preview.content)
        result = None
        request = Request(length, [(0, length)], THUMBNAIL_BYTES, side * side // PIXELS_PER_BYTE, side)

        async def content() -> AsyncIterator[bytes]:
            yield preview.content

        if self._scheduler.is_enabled and length > request.preview_bytes:
            with suppress(DecoderUnavailable):
                result = await self._scheduler.with_decoder(account_id, lambda one: one.decode(request, content()))
        return replace(preview, content=result.preview) if result and result.preview else preview

    async def replace_lost(self) -> None:
        """Examine the next stored pictures, and have those made again that have no good copy."""
        lost, self._examined_id = await self._db.read(previews.lost, self._examined_id)
        for version_id in lost:
            await self._db.run(previews.discard, version_id)

    async def store_thumbnail(self, person: Person, file_id: str, version: int, picture: bytes) -> None:
        """Store a client's thumbnail of a version; 0 is the newest. Raises: see `thumbnails.store`."""
        if not picture.startswith(SIGNATURE):
            raise InvalidField(field="body", reason="must be a JPEG image")
        await self._db.run(thumbnails.store, person, file_id, version, picture)

    async def _fetch(self, file: File, size: Size, stored: Piece | bytes, is_known: IsKnown) -> Picture | None:
        """Return the picture, or None if it is lost and now waits to be made again."""
        if isinstance(stored, bytes):
            return Picture(file, stored)
        if is_known(stored.checksum):
            return Picture(file, b"", stored.checksum)
        try:
            return Picture(file, await self._downloads.piece(file.name, stored, PRIORITIES[size]), stored.checksum)
        except DataLost:
            await self._db.run(previews.discard, file.version_id)
            return None
