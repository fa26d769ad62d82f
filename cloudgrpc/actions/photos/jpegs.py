"""Convert HEIC photos to JPEG for a download. A result waits on the gateway's disk while visitors want it."""

from __future__ import annotations

import asyncio
import contextlib
import hashlib
import weakref
from functools import partial
from typing import TYPE_CHECKING

from cloudgrpc.actions.transfers.downloads import Chunks
from cloudgrpc.actions.transfers.spool import MIN_RESERVE_BYTES, spooled
from cloudgrpc.chunks.cache import Priority
from cloudgrpc.core.transfers.chunking import chunk_count
from cloudgrpc.decoder.messages import Conversion
from cloudgrpc.errors import BodyTooLarge, DecoderUnavailable, Missing
from cloudgrpc.meta.files import chunk_lists
from cloudgrpc.system.turns import ACCOUNT

if TYPE_CHECKING:
    from collections.abc import AsyncGenerator
    from pathlib import Path

    from cloudgrpc.actions.photos.scheduling import Scheduler
    from cloudgrpc.actions.transfers.downloads import Downloads
    from cloudgrpc.decoder.process import Decoder
    from cloudgrpc.meta.files.descriptions import File

ENDINGS = (".heic", ".heif", ".hif")
MAX_SOURCE_BYTES = 64 << 20
MAX_BYTES = 16 << 20
KEPT_S = 600.0  # for other visitors, and for a download that is resumed
KEPT = 100  # at most


class Jpeg:
    """Its file ends with the last reference to it."""

    def __init__(self, folder: Path) -> None:
        stack = contextlib.ExitStack()
        self.spool = stack.enter_context(spooled(folder, MIN_RESERVE_BYTES))
        self.digest = hashlib.sha256()
        weakref.finalize(self, stack.close)

    async def add(self, piece: bytes) -> None:
        self.digest.update(piece)
        try:
            await self.spool.write(piece)
        except (OSError, BodyTooLarge) as error:
            raise DecoderUnavailable(reason="the gateway's disk is full") from error


class Jpegs:
    def __init__(self, downloads: Downloads, scheduler: Scheduler, folder: Path) -> None:
        self._downloads = downloads
        self._scheduler = scheduler
        self._folder = folder
        self._kept: dict[str, Jpeg] = {}  # by version

    def is_offered(self, file: File) -> bool:
        is_heic = file.name.lower().endswith(ENDINGS) and file.size_bytes <= MAX_SOURCE_BYTES
        is_readable = file.media is not None and file.media.state in {"waiting", "ready"}
        return is_heic and is_readable and self._scheduler.is_enabled

    async def of(self, file: File) -> Jpeg:
        """Return a photo whose access the caller has checked. Raises: Missing, and why it cannot be read now."""
        make = partial(self._scheduler.with_decoder, ACCOUNT.get(), partial(self._make, file))
        if self.is_offered(file):
            jpeg = self._kept.get(file.version_id) or await make()
            if jpeg:
                return jpeg
        raise Missing(what=f"A JPEG of {file.name}")

    async def _make(self, file: File, decoder: Decoder) -> Jpeg | None:
        if jpeg := self._kept.get(file.version_id):  # made while this request waited
            return jpeg
        jpeg = Jpeg(self._folder)
        async with contextlib.aclosing(self._content(file)) as content:
            if not await decoder.convert(Conversion(file.size_bytes, "jpeg", MAX_BYTES), content, jpeg.add):
                return None
        jpeg.spool.read_at(0, 0)  # a short one gets its file now, and not in several threads at once
        self._kept = dict([*self._kept.items(), (file.version_id, jpeg)][-KEPT:])
        asyncio.get_running_loop().call_later(KEPT_S, lambda: self._kept.pop(file.version_id, None))
        return jpeg

    async def _content(self, file: File) -> AsyncGenerator[memoryview]:
        page = partial(chunk_lists.pieces, file.version_id, seal=file.seal)
        chunks = Chunks(file.name, chunk_count(file.size_bytes), page, lambda _: Priority.CONTENT)
        async with contextlib.aclosing(self._downloads.read(chunks, 0)) as read:
            async for _, chunk in read:
                for piece in chunk:
                    yield piece
