"""Serve thumbnails and previews of photos, videos and PDFs. All are upright JPEGs with no metadata."""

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

# The maximum size of a thumbnail uploaded by a client.
MAX_SENT_BYTES = 32 << 10

# The maximum time that a request waits, because proxies time out after 30 s.
PATIENCE_S = 25.0

LOOK_S = 0.05

# The size budget for a downscaled preview, in pixels of its bounding square per byte. This gives 40 kB for an 800-pixel
# side.
PIXELS_PER_BYTE = 16


@dataclass(frozen=True)
class Picture:
    file: File
    # Empty if the caller already has the content.
    content: bytes
    # "" for a thumbnail uploaded by a client, which the gateway will replace with its own.
    tag: str = ""


class Previews:
    """Serves thumbnails (a centred square of up to 256 pixels) and previews (the full image, up to 1.5 megapixels)."""

    def __init__(self, database: Database, downloads: Downloads, scheduler: Scheduler) -> None:
        self._db = database
        self._downloads = downloads
        self._scheduler = scheduler
        # The chunk ID after which the scan for lost images continues.
        self._examined_id = ""

    async def read(
        self, person: Person, file_id: str, version: int, size: Size, is_known: IsKnown = lambda _: False
    ) -> Picture:
        """Look up a file version, including in the user's trash, and return its image as `of` does.

        Version 0 is the latest.

        Raises: VersionUnknown, and the errors of `of` and `Gate.admit`.
        """
        (reading,) = await self.read_each(person, [RequestedVersion(file_id, version)], size, is_known)
        return await reading()

    async def read_each(
        self, person: Person, wanted: Sequence[RequestedVersion], size: Size, is_known: IsKnown = lambda _: False
    ) -> list[Reading]:
        """Look up these versions in one batch, and return a function for each that does the rest of `read`.

        The functions can run concurrently. Each one only raises errors for its own image.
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
        """Return a file's thumbnail or preview, generating it now if it's still queued.

        The caller must have checked access. `is_known(tag)` returns whether the content can be left out.

        Raises: Missing if the file has no such image, PreviewPending, and any error that prevents reading or generating
        it now.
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
                    # A background worker or another gateway is generating the image.
                    await asyncio.sleep(min(tries * LOOK_S, 1))
                    await self._scheduler.make_now(file.owner_id, file.version_id)
        except TimeoutError:
            raise PreviewPending(name=file.name) from None
        raise Missing(what=f"A {size} of {file.name}")

    async def shrunk(self, account_id: str, preview: Picture, side: int) -> Picture:
        """Downscale a preview to at most `side` pixels per side, or return it unchanged if no decoder can."""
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
        """Check the next page of stored images, and requeue any that have no good copy."""
        lost, self._examined_id = await self._db.read(previews.lost, self._examined_id)
        for version_id in lost:
            await self._db.run(previews.discard, version_id)

    async def store_thumbnail(self, person: Person, file_id: str, version: int, picture: bytes) -> None:
        """Store a client's thumbnail for a version (0 is the latest). Raises: see `thumbnails.store`."""
        if not picture.startswith(SIGNATURE):
            raise InvalidField(field="body", reason="must be a JPEG image")
        await self._db.run(thumbnails.store, person, file_id, version, picture)

    async def _fetch(self, file: File, size: Size, stored: Piece | bytes, is_known: IsKnown) -> Picture | None:
        """Return the image, or None if it was lost and has been queued for regeneration."""
        if isinstance(stored, bytes):
            return Picture(file, stored)
        if is_known(stored.checksum):
            return Picture(file, b"", stored.checksum)
        try:
            return Picture(file, await self._downloads.piece(file.name, stored, PRIORITIES[size]), stored.checksum)
        except DataLost:
            await self._db.run(previews.discard, file.version_id)
            return None
