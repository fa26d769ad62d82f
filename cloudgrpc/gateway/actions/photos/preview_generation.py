"""Generate the previews for one version: read it, decode it and store the resulting images."""

from __future__ import annotations

import asyncio
import contextlib
import functools
import logging
import secrets
from typing import TYPE_CHECKING

from cloudgrpc.core.photos import media
from cloudgrpc.core.transfers.chunking import CHUNK_BYTES, count_chunks
from cloudgrpc.errors import PreviewPending
from cloudgrpc.gateway.actions.photos.decoding_policy import LANDLOCK
from cloudgrpc.gateway.actions.transfers.downloads import FileChunks
from cloudgrpc.gateway.actions.transfers.readability import check_readable
from cloudgrpc.gateway.chunks.cache import CachePriority
from cloudgrpc.gateway.chunks.sealed_store import build_chunk
from cloudgrpc.gateway.decoder import programs
from cloudgrpc.gateway.decoder.messages import Request
from cloudgrpc.gateway.meta.encryption.plain_data import EncryptedChunk
from cloudgrpc.gateway.meta.files import checksums, chunk_lists
from cloudgrpc.gateway.meta.photos import backlog, locations
from cloudgrpc.gateway.meta.photos.backlog import DecodedMetadata, StoredRendition

if TYPE_CHECKING:
    from collections.abc import AsyncGenerator

    from cloudgrpc.config import Upkeep
    from cloudgrpc.core.encryption.sealing import ContentCipher
    from cloudgrpc.gateway.actions.jobs import Jobs
    from cloudgrpc.gateway.actions.photos.decoding_policy import DecodingPolicy
    from cloudgrpc.gateway.actions.transfers.downloads import Downloads
    from cloudgrpc.gateway.actions.transfers.upload_receiver import TransferContext
    from cloudgrpc.gateway.decoder.messages import DecodeResult
    from cloudgrpc.gateway.decoder.process import Decoder
    from cloudgrpc.gateway.meta.files.chunk_lists import VersionChunk
    from cloudgrpc.gateway.meta.photos.backlog import ClaimedMediaJob

log = logging.getLogger(__name__)

PRIORITIES: dict[media.Size, CachePriority] = {"thumbnail": CachePriority.THUMBNAIL, "preview": CachePriority.PREVIEW}


class PreviewGenerator:
    def __init__(
        self, context: TransferContext, downloads: Downloads, jobs: Jobs, settings: Upkeep, policy: DecodingPolicy
    ) -> None:
        self.policy = policy
        self._context = context
        self._jobs = jobs
        self._db = context.db
        self._nodes = context.nodes
        self._writer = context.writer
        self._downloads = downloads
        self._cache = context.cache
        self._settings = settings

    @property
    def grace_us(self) -> int:
        return int(self._settings.grace_s * 1_000_000)

    async def attempt(self, version_id: str, decoder: Decoder, *, is_urgent: bool = False) -> int:
        """Make one attempt if the version's job can be claimed, and return the number of bytes read.

        An urgent attempt is one that a user is waiting for.

        Raises: any node, database or decoder error.
        """
        claimed = await self._db.run(backlog.claim, version_id, is_urgent=is_urgent)
        if claimed is None:
            return 0
        if not await self.policy.allows(version_id):
            await self._db.run(backlog.give_up, version_id, LANDLOCK)
            return 0
        parts = media.list_ranges_to_decode(claimed.kind, claimed.size_bytes)
        request = Request(
            claimed.size_bytes,
            parts,
            *media.compute_size_budgets(claimed.size_bytes),
            is_wary=claimed.is_wary,
            with_location=claimed.kind == "picture",
        )
        check = functools.partial(self.check_nodes, claimed, parts, request.preview_bytes)
        # Urgent attempts skip the retry backoff, so their failures don't count towards giving up on a photo. Otherwise,
        # viewing a gallery a few times would use up an unreadable photo's attempts.
        async with self._jobs.running(claimed.attempt, check=check, counts_faults=not is_urgent):
            await self._make(claimed, request, decoder)
        return sum(length for _, length in parts)

    async def check_nodes(self, claimed: ClaimedMediaJob, parts: list[tuple[int, int]], result_bytes: int) -> None:
        """Check that the nodes can serve these parts of a version and store the result.

        Raises: CopiesUnreachable, DataLost, NodesTooFew, PoolFull.
        """
        for offset, length in parts:
            await check_readable(self._context, claimed.name, claimed.version_id, offset=offset, length=length)
        await self._nodes.place(result_bytes)

    async def _make(self, claimed: ClaimedMediaJob, request: Request, decoder: Decoder) -> None:
        """Decode a version and record the outcome: its images, the reason it has none, or a decoder crash."""
        version_id = claimed.version_id
        cipher = (await self._db.quick_read(checksums.get_content, version_id)).seal
        async with contextlib.aclosing(self.content(claimed, cipher, request.parts)) as content:
            result = await decoder.decode(request, content)
        if result is None:
            # Retry immediately, since a user may be waiting.
            await self._jobs.record_crash(claimed.attempt, delay_us=0)
        elif result.problem or result.needs:
            log.debug(
                "can't generate a preview for version %s: %s",
                version_id,
                result.problem or f"no decoder installed for {result.needs}",
            )
            # A version that waits for a decoder is requeued once that decoder is installed. Recording an installed
            # decoder as missing would therefore requeue the version forever.
            is_missing = result.needs in programs.REQUIRED_BY_FORMAT and not programs.find(result.needs)
            await self._db.run(
                backlog.finish_undecoded, claimed, _to_metadata(result, cipher), result.needs if is_missing else ""
            )
        else:
            await self._store_result(claimed, cipher, result)

    async def content(
        self, claimed: ClaimedMediaJob, cipher: ContentCipher | None, parts: list[tuple[int, int]]
    ) -> AsyncGenerator[memoryview]:
        """Yield the content of a version's `parts`, each given as (offset, length)."""
        page = functools.partial(chunk_lists.list_chunks, claimed.version_id, cipher=cipher)

        def priority(chunk: VersionChunk) -> CachePriority | None:
            """Prioritise what a player needs: the start of a video, and its index, which may be at the end."""
            is_start = not 0 < chunk.position < count_chunks(claimed.size_bytes) - 2
            return CachePriority.VIDEO_START if claimed.kind == "video" and is_start else None

        for offset, length in parts:
            chunks = FileChunks(claimed.name, count_chunks(offset + length), page, priority)
            async with contextlib.aclosing(self._downloads.read(chunks, offset // CHUNK_BYTES)) as read:
                async for _, chunk in read:
                    for piece in chunk:
                        yield piece

    async def store(
        self, cipher: ContentCipher | None, images: dict[int, bytes], cached: dict[int, CachePriority]
    ) -> list[StoredRendition]:
        """Store each image as a chunk on the nodes, and also cache the images listed in `cached`.

        `images` and `cached` are keyed by chunk position, which distinguishes a version's images.
        """
        chunks = {
            position: build_chunk(cipher, secrets.token_hex(16), position, [data]) for position, data in images.items()
        }
        planned = [(chunk.chunk_id, len(chunk.data)) for chunk in chunks.values()]
        await self._db.run(functools.partial(backlog.plan_chunks, is_sealed=cipher is not None), planned)

        # Small chunks sent to the same node at the same time share one request.
        placing = await self._writer.place_together(sum(length for _, length in planned))
        copies = await asyncio.gather(*(self._writer.store(chunk, placing) for chunk in chunks.values()))
        renditions = []
        for (position, chunk), stored in zip(chunks.items(), copies, strict=True):
            renditions.append(
                StoredRendition(
                    position, len(images[position]), EncryptedChunk(chunk.chunk_id, chunk.checksum, stored.node_ids)
                )
            )
            # The cache only accepts encrypted chunks, because it relies on decryption to detect corruption.
            if cipher and position in cached:
                self._cache.put(chunk, cached[position])
        return renditions

    async def _store_result(self, claimed: ClaimedMediaJob, cipher: ContentCipher | None, result: DecodeResult) -> None:
        made = {media.POSITIONS["thumbnail"]: result.thumbnail, media.POSITIONS["preview"]: result.preview}
        renditions = await self.store(cipher, made, {at: PRIORITIES[size] for size, at in media.POSITIONS.items()})
        if not await self._db.run(backlog.finish, claimed, _to_metadata(result, cipher), renditions, self.grace_us):
            raise PreviewPending(name=claimed.name)


def _to_metadata(result: DecodeResult, cipher: ContentCipher | None) -> DecodedMetadata:
    location = locations.encrypt(cipher, result.location)
    return DecodedMetadata(
        result.width, result.height, result.duration_ms, result.taken, result.is_transposed, result.is_motion, location
    )
