"""Convert files on demand for browsers that can't display them: HEIC photos, Motion Photos and the pages of PDFs.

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

import msgspec

from cloudgrpc.common.system.fair_semaphore import ACCOUNT
from cloudgrpc.core.photos.media import MAX_CONVERTED_BYTES, MOTION_PHOTO_EXTENSIONS
from cloudgrpc.core.transfers.chunking import count_chunks
from cloudgrpc.errors import DecoderUnavailable, Missing, ServerFull
from cloudgrpc.gateway.actions.transfers.downloads import FileChunks
from cloudgrpc.gateway.actions.transfers.spool import MIN_RESERVE_BYTES, open_spool
from cloudgrpc.gateway.chunks.cache import CachePriority
from cloudgrpc.gateway.decoder import programs
from cloudgrpc.gateway.decoder.messages import Conversion, PdfLayout
from cloudgrpc.gateway.meta.files import chunk_lists

if TYPE_CHECKING:
    from collections.abc import AsyncGenerator
    from pathlib import Path

    from cloudgrpc.gateway.actions.photos.decoding_policy import DecodingPolicy
    from cloudgrpc.gateway.actions.photos.scheduling import PreviewScheduler
    from cloudgrpc.gateway.actions.transfers.downloads import Downloads
    from cloudgrpc.gateway.decoder.messages import ConversionTarget
    from cloudgrpc.gateway.decoder.process import Decoder
    from cloudgrpc.gateway.meta.files.descriptions import File

HEIC_EXTENSIONS = (".heic", ".heif", ".hif")
MAX_JPEG_BYTES = 16 << 20
# Twice the size of a preview, so that a page of small print stays legible.
MAX_PAGE_BYTES = 300_000
MAX_LAYOUT_BYTES = 1000

# A result is evicted after this time, or once this many newer ones have been cached.
CACHE_TTL_S = 600.0
MAX_CACHED = 100

# The version ID, the conversion's target and the page.
_CacheKey = tuple[str, str, int]


class ConvertedFile:
    """A conversion's result in an encrypted temporary file, which is deleted when this object is garbage collected."""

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
        except (OSError, ServerFull) as error:
            raise DecoderUnavailable(reason="the gateway's disk is full") from error


class FileConverter:
    """Converts files. The caller must have checked access.

    Each conversion raises Missing if the file can't be converted, and may raise any node or decoder error.
    """

    def __init__(self, downloads: Downloads, scheduler: PreviewScheduler, policy: DecodingPolicy, folder: Path) -> None:
        self._policy = policy
        self._downloads = downloads
        self._scheduler = scheduler
        self._folder = folder
        # Oldest first.
        self._cache: dict[_CacheKey, ConvertedFile] = {}

    def has_jpeg(self, file: File) -> bool:
        """Return whether a file is a HEIC photo that can probably be converted."""
        return file.name.lower().endswith(HEIC_EXTENSIONS) and self._is_decodable(file, "picture")

    def has_pages(self, file: File) -> bool:
        """Return whether a file is a PDF whose pages can probably be rendered."""
        return self._is_decodable(file, "pdf")

    def has_motion(self, file: File, *, hide_location: bool) -> bool:
        """Return whether a file is a Motion Photo whose video can be served. Only ffmpeg can remove its location."""
        extension = file.name.lower().rpartition(".")[2]
        has_video = extension in MOTION_PHOTO_EXTENSIONS and file.media is not None and file.media.duration_ms > 0
        return has_video and self._is_decodable(file, "picture") and (not hide_location or _has_ffmpeg())

    async def get_jpeg(self, file: File) -> ConvertedFile:
        if not self.has_jpeg(file):
            raise _build_missing_error(file)
        return await self._get(file, Conversion(file.size_bytes, "jpeg", MAX_JPEG_BYTES))

    async def get_motion(self, file: File, *, hide_location: bool) -> ConvertedFile:
        """Return a Motion Photo's video as a small copy without metadata, or as it is if ffmpeg isn't installed."""
        if not self.has_motion(file, hide_location=hide_location):
            raise _build_missing_error(file)
        target: ConversionTarget = "motion" if hide_location or _has_ffmpeg() else "original_motion"
        return await self._get(file, Conversion(file.size_bytes, target, MAX_CONVERTED_BYTES))

    async def get_layout(self, file: File) -> PdfLayout:
        if not self.has_pages(file):
            raise _build_missing_error(file)
        converted = await self._get(file, Conversion(file.size_bytes, "layout", MAX_LAYOUT_BYTES))
        content = await asyncio.to_thread(converted.spool.read_at, 0, converted.spool.size_bytes)
        try:
            return msgspec.json.decode(content, type=PdfLayout)
        except msgspec.MsgspecError as error:
            raise _build_missing_error(file) from error

    async def get_page(self, file: File, number: int) -> ConvertedFile:
        """Return a page of a PDF as a JPEG. Pages are counted from 1."""
        layout = await self.get_layout(file)
        if not 1 <= number <= layout.page_count:
            raise _build_missing_error(file)
        return await self._get(file, Conversion(file.size_bytes, "page", MAX_PAGE_BYTES, page=number))

    def _is_decodable(self, file: File, kind: str) -> bool:
        is_readable = file.media is not None and file.media.kind == kind and file.media.state in {"waiting", "ready"}
        return is_readable and file.size_bytes <= MAX_CONVERTED_BYTES and self._scheduler.is_enabled

    async def _get(self, file: File, request: Conversion) -> ConvertedFile:
        key = (file.version_id, request.to, request.page)
        converted = self._cache.get(key)
        if converted is None and await self._policy.allows(file.version_id):
            converted = await self._scheduler.run_with_decoder(
                ACCOUNT.get(), partial(self._convert, key, file, request)
            )
        if converted is None:
            raise _build_missing_error(file)
        return converted

    async def _convert(self, key: _CacheKey, file: File, request: Conversion, decoder: Decoder) -> ConvertedFile | None:
        """Convert a file and cache the result. Return None if it cannot be decoded."""
        # Another request may have converted the file while this one was waiting for a decoder.
        if key in self._cache:
            return self._cache[key]
        converted = ConvertedFile(self._folder)
        async with contextlib.aclosing(self._read_content(file)) as content:
            is_converted = await decoder.convert(request, content, converted.append)
        if not is_converted:
            return None
        # A small spool only creates its file on the first read. Trigger that here so it can't happen in several threads
        # concurrently.
        converted.spool.read_at(0, 0)
        self._add_to_cache(key, converted)
        return converted

    def _add_to_cache(self, key: _CacheKey, converted: ConvertedFile) -> None:
        self._cache[key] = converted
        if len(self._cache) > MAX_CACHED:
            oldest_key = next(iter(self._cache))
            del self._cache[oldest_key]
        asyncio.get_running_loop().call_later(CACHE_TTL_S, lambda: self._cache.pop(key, None))

    async def _read_content(self, file: File) -> AsyncGenerator[memoryview]:
        page = partial(chunk_lists.list_chunks, file.version_id, cipher=file.seal)
        chunks = FileChunks(file.name, count_chunks(file.size_bytes), page, priority=lambda _: CachePriority.CONTENT)
        async with contextlib.aclosing(self._downloads.read(chunks, position=0)) as read:
            async for _, chunk in read:
                for piece in chunk:
                    yield piece


def _has_ffmpeg() -> bool:
    return bool(programs.find("video"))


def _build_missing_error(file: File) -> Missing:
    return Missing(what=f"A converted copy of {file.name}")
