"""Convert HEIC photos to JPEG for visitors whose browsers can't display HEIC.

The results are kept in a small cache on the gateway's disk, so that other visitors and resumed downloads get the same
bytes.
"""

from __future__ import annotations

import asyncio
import contextlib
import hashlib
import weakref
from functools import partial
from typing import TYPE_CHECKING

from cloudgrpc.actions.transfers.downloads import FileChunks
from cloudgrpc.actions.transfers.spool import MIN_RESERVE_BYTES, open_spool
from cloudgrpc.chunks.cache import CachePriority
from cloudgrpc.core.transfers.chunking import chunk_count
from cloudgrpc.decoder.messages import Conversion
from cloudgrpc.errors import BodyTooLarge, DecoderUnavailable, Missing
from cloudgrpc.meta.files import chunk_lists
from cloudgrpc.system.fair_semaphore import ACCOUNT

if TYPE_CHECKING:
    from collections.abc import AsyncGenerator
    from pathlib import Path

    from cloudgrpc.actions.photos.scheduling import PreviewScheduler
    from cloudgrpc.actions.transfers.downloads import Downloads
    from cloudgrpc.decoder.process import Decoder
    from cloudgrpc.meta.files.descriptions import File

HEIC_EXTENSIONS = (".heic", ".heif", ".hif")
MAX_HEIC_BYTES = 64 << 20
MAX_JPEG_BYTES = 16 << 20

# A JPEG is evicted after this time, or once this many newer JPEGs have been cached.
CACHE_TTL_S = 600.0
MAX_CACHED = 100


class ConvertedJpeg:
    """A converted photo in an encrypted temporary file, which is deleted when this object is garbage collected."""

    def __init__(self, folder: Path) -> None:
        stack = contextlib.ExitStack()
        self.spool = stack.enter_context(open_spool(folder, MIN_RESERVE_BYTES))
        self.digest = hashlib.sha256()
        weakref.finalize(self, stack.close)

    async def append(self, piece: bytes) -> None:
        """Append the decoder's next output bytes. Raises: DecoderUnavailable."""
        self.digest.update(piece)
        try:
            await self.spool.write(piece)
        except (OSError, BodyTooLarge) as error:
            raise DecoderUnavailable(reason="the gateway's disk is full") from error


class JpegConverter:
    def __init__(self, downloads: Downloads, scheduler: PreviewScheduler, folder: Path) -> None:
        self._downloads = downloads
        self._scheduler = scheduler
        self._folder = folder
        # Keyed by version ID, oldest first.
        self._cache: dict[str, ConvertedJpeg] = {}

    def can_convert(self, file: File) -> bool:
        """Return whether a file is a HEIC photo that can probably be converted."""
        is_heic = file.name.lower().endswith(HEIC_EXTENSIONS) and file.size_bytes <= MAX_HEIC_BYTES
        is_decodable = file.media is not None and file.media.state in {"waiting", "ready"}
        return is_heic and is_decodable and self._scheduler.is_enabled

    async def get_or_convert(self, file: File) -> ConvertedJpeg:
        """Return a JPEG version of a photo. The caller must have checked access.

        Raises: Missing if there's no JPEG version, and any node or decoder error.
        """
        jpeg = None
        if self.can_convert(file):
            jpeg = self._cache.get(file.version_id)
            if jpeg is None:
                jpeg = await self._scheduler.run_with_decoder(ACCOUNT.get(), partial(self._convert, file))
        if jpeg is None:
            raise Missing(what=f"A JPEG version of {file.name}")
        return jpeg

    async def _convert(self, file: File, decoder: Decoder) -> ConvertedJpeg | None:
        """Convert a photo and cache the result. Return None if it cannot be decoded."""
        # Another request may have converted the photo while this one was waiting for a decoder.
        if file.version_id in self._cache:
            return self._cache[file.version_id]
        jpeg = ConvertedJpeg(self._folder)
        request = Conversion(file.size_bytes, "jpeg", MAX_JPEG_BYTES)
        async with contextlib.aclosing(self._read_content(file)) as content:
            is_converted = await decoder.convert(request, content, jpeg.append)
        if not is_converted:
            return None
        # A small spool only creates its file on the first read. Trigger that here so it can't happen in several threads
        # concurrently.
        jpeg.spool.read_at(0, 0)
        self._add_to_cache(file.version_id, jpeg)
        return jpeg

    def _add_to_cache(self, version_id: str, jpeg: ConvertedJpeg) -> None:
        self._cache[version_id] = jpeg
        if len(self._cache) > MAX_CACHED:
            oldest_id = next(iter(self._cache))
            del self._cache[oldest_id]
        asyncio.get_running_loop().call_later(CACHE_TTL_S, lambda: self._cache.pop(version_id, None))

    async def _read_content(self, file: File) -> AsyncGenerator[memoryview]:
        page = partial(chunk_lists.list_chunks, file.version_id, seal=file.seal)
        chunks = FileChunks(file.name, chunk_count(file.size_bytes), page, priority=lambda _: CachePriority.CONTENT)
        async with contextlib.aclosing(self._downloads.read(chunks, position=0)) as read:
            async for _, chunk in read:
                for piece in chunk:
                    yield piece
