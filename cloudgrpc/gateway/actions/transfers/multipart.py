"""Multipart uploads for any protocol, with parts of any size in any order. Each step can use a different gateway.

    begin   open the upload under a name, and reserve its size if known         (transaction)
    put     reserve the part's size, store it on nodes, replace an earlier one  (transactions, see `intake`)
    finish  assemble the chunks that aren't ready, verify, commit               (transactions)
    cancel  abort the upload; maintenance does so after days without progress   (transaction)

If the parts arrived in order through this gateway, `finish` reads back at most one of their chunks.
"""

from __future__ import annotations

import asyncio
import contextlib
import functools
import itertools
from typing import TYPE_CHECKING

from cloudgrpc.core.photos.media import detect_kind
from cloudgrpc.core.transfers.chunking import CHUNK_BYTES, DIRECT_THRESHOLD_BYTES
from cloudgrpc.core.transfers.content import ContentDigest
from cloudgrpc.core.transfers.multipart import ChunkSlice
from cloudgrpc.errors import ChecksumWrong, CloudError, DataLost, UploadEnded, UploadSizeWrong, UploadUnknown
from cloudgrpc.gateway.actions.files.files import limits_from_settings
from cloudgrpc.gateway.actions.transfers.access_recheck import with_access_checks
from cloudgrpc.gateway.actions.transfers.downloads import FileChunks
from cloudgrpc.gateway.actions.transfers.part_digests import PartDigests
from cloudgrpc.gateway.actions.transfers.upload_digests import UploadDigests
from cloudgrpc.gateway.actions.transfers.upload_receiver import EMPTY, ChunkRange, UploadReceiver
from cloudgrpc.gateway.meta.transfers import multipart, uploads

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Callable, Iterable, Sequence

    from cloudgrpc.config import Drive
    from cloudgrpc.core.transfers.checksums import Checksums
    from cloudgrpc.core.transfers.multipart import PartAttempt
    from cloudgrpc.gateway.actions.transfers.downloads import Downloads
    from cloudgrpc.gateway.actions.transfers.upload_receiver import OnChunk, Read, TransferContext
    from cloudgrpc.gateway.actions.transfers.upload_sessions import UploadSessions
    from cloudgrpc.gateway.meta.files.chunk_lists import VersionChunk
    from cloudgrpc.gateway.meta.files.tree import Principal
    from cloudgrpc.gateway.meta.transfers.multipart import MultipartLayout, MultipartUpload
    from cloudgrpc.gateway.meta.transfers.uploads import UploadRequest, UploadResult

    RunCommit = Callable[[Callable[[UploadRequest], UploadResult]], UploadResult]


class MultipartUploads:
    def __init__(
        self, context: TransferContext, sessions: UploadSessions, downloads: Downloads, settings: Drive
    ) -> None:
        self._context = context
        self._db = context.db
        self._sessions = sessions
        self.lease_us = sessions.lease_us
        self._downloads = downloads
        self._limits = limits_from_settings(settings)
        # The running digests of uploads, kept in memory so that finishing doesn't have to read all the chunks back.
        self._digests = UploadDigests()
        self._part_digests = PartDigests(self._digests, context.budget)

    async def begin(self, name: str, request: UploadRequest) -> None:
        """Open an upload, unless it's already open.

        The request determines whose quota the parts use. Its size is 0 if unknown.

        Raises: the same errors as `multipart.begin`.
        """
        await self._db.run(multipart.begin, name, request, self.lease_us, self._limits)

    async def find(self, principal: Principal, name: str) -> MultipartUpload:
        """Return an upload, even if it has finished. Raises: UploadUnknown."""
        return await self._db.read(multipart.find, principal, name)

    async def find_open(self, principal: Principal, name: str, *, with_parts: bool = False) -> MultipartUpload:
        """Return an unfinished upload. Raises: UploadUnknown."""
        upload = await self._db.read(multipart.find, principal, name, with_parts=with_parts)
        if upload.answer:
            raise UploadUnknown(upload_id=name)
        return upload

    async def put(
        self,
        principal: Principal,
        upload: MultipartUpload,
        number: int,
        name: str,
        size_bytes: int,
        *,
        read: Read,
        checksums: Checksums | None,
        get_s3_metadata: Callable[[], str] = str,
    ) -> None:
        """Store a part. On error, none of it is kept, and any earlier part with the same number remains.

        `checksums` has new hashers for the whole file's checksums, or is None to leave those until they're requested.

        Raises: UploadSizeWrong, and any error from `multipart.begin_part` or `UploadReceiver.run`.
        """
        run = self._db.run
        keep = self._limits.keep_versions
        part, leading_chunk = await run(multipart.begin_part, principal, upload, number, name, size_bytes, keep=keep)
        try:
            async with self._abort_on_data_loss(upload):
                # `leading_chunk` is a stored chunk whose bytes are prepended to the part, forming the start of its
                # first chunk.
                if leading_chunk:
                    read = _chain_reads(
                        self._make_reader(upload, [(leading_chunk, ChunkSlice(0, 0, leading_chunk.length))]), read
                    )
                on_chunk = self._make_digest_callback(upload, part, checksums)
                await self._store(principal, upload, part, part.positions, read, on_chunk=on_chunk)
        except BaseException:
            with contextlib.suppress(CloudError):
                await run(multipart.finish_part, principal, upload.upload_id, part, is_whole=False, keep=keep)
            raise
        await run(
            multipart.finish_part,
            principal,
            upload.upload_id,
            part,
            is_whole=True,
            keep=keep,
            s3_metadata=get_s3_metadata(),
        )

    async def assemble(
        self, upload: MultipartUpload, parts: Sequence[PartAttempt], request: UploadRequest, checksums: Checksums | None
    ) -> ContentDigest:
        """Assemble the parts into a file, ready for `finish`. An interrupted call leaves less work for the next.

        `checksums` is as for `put`, and must include any that the request declares.

        Raises: UploadBusy, UploadEnded, CopiesUnreachable, ChecksumWrong (the whole upload is discarded).
        """
        layout = await self._db.run(multipart.plan_layout, upload, parts, await self._sessions.get_quorum())
        stated = request.stated_checksums or ()
        content = self._digests.get_latest(upload.upload_id)
        known_ids = (chunk.chunk_id if chunk else "" for chunk in layout.ready[: content.position])
        has_checksums = checksums is None or content.expect(stated)
        if not (content.covers_chunks(known_ids) and has_checksums):
            content = ContentDigest(checksums)
            self._digests.discard(upload.upload_id)
        async with self._abort_on_data_loss(upload):
            for is_ready, group in itertools.groupby(layout.ready[content.position :], key=bool):
                positions = range(content.position, content.position + len(list(group)))
                if is_ready:
                    await self._read_back(upload, layout, positions.stop, content)
                else:
                    cuts = (
                        (layout.pieces[chunk_slice.slot], chunk_slice)
                        for position in positions
                        for chunk_slice in layout.cuts[position]
                    )
                    read = self._make_reader(upload, cuts)
                    await self._store(request.principal, upload, layout.joined, positions, read, content=content)
        try:
            content.verify_checksums(request.name)
        except ChecksumWrong:
            await self.cancel(upload)
            raise
        return content

    async def finish(
        self, upload: MultipartUpload, parts: Sequence[PartAttempt], content: ContentDigest, run_commit: RunCommit
    ) -> UploadResult:
        """Commit the file that `assemble` prepared. The parts are kept if this fails.

        `run_commit` is the transaction. It's given a function that commits the file to a destination of its choice.

        Raises: the same errors as `multipart.finish`.
        """
        quorum = await self._sessions.get_quorum()

        def commit(request: UploadRequest) -> UploadResult:
            return multipart.finish(
                upload, parts, request, content, quorum=quorum, lease_us=self.lease_us, limits=self._limits
            )

        result = await self._db.run(run_commit, commit)
        # Only drop the running digests on success, because a retry needs them.
        self._digests.discard(upload.upload_id)
        return result

    async def reset_over_quota(self, upload: MultipartUpload, refused_part_bytes: int) -> None:
        """Drop the parts of an upload that exceeds the quota, and block a restart until there's enough space."""
        await self._db.run(multipart.reset_over_quota, upload.upload_id, refused_part_bytes, self.lease_us)
        self._digests.discard(upload.upload_id)

    async def cancel(self, upload: MultipartUpload) -> None:
        await self._db.run(uploads.abort, upload.upload_id)
        self._digests.discard(upload.upload_id)

    def _make_digest_callback(
        self, upload: MultipartUpload, part: PartAttempt, checksums: Checksums | None
    ) -> OnChunk | None:
        """Return a function that adds the part's chunks to the running digest, unless they'll be assembled again."""
        if (part.start_bytes - part.lead_bytes) % CHUNK_BYTES:
            return None
        # If parts end inside a chunk, that chunk only exists once the upload finishes, so later ones needn't wait.
        may_wait = not part.size_bytes % CHUNK_BYTES
        return functools.partial(self._part_digests.add, upload.upload_id, checksums=checksums, may_wait=may_wait)

    async def _store(
        self,
        principal: Principal,
        upload: MultipartUpload,
        part: PartAttempt,
        positions: range,
        read: Read,
        *,
        content: ContentDigest | None = None,
        on_chunk: OnChunk | None = None,
    ) -> None:
        """Store a part's chunks at these positions in the file, using the bytes from `read`.

        The database records the chunks under the part's own slots; `shift` maps positions to slots. For `content`
        and `on_chunk`, see `UploadReceiver`.
        """
        shift = part.first_slot - part.positions.start
        chunk_range = ChunkRange(
            upload.upload_id,
            principal.account_id,
            part.end_bytes,
            positions,
            self.lease_us,
            is_kept=False,
            wrong_size=UploadSizeWrong,
            start_bytes=part.start_bytes - part.lead_bytes,
            shift=shift,
            may_grow=part.number != multipart.ASSEMBLED_PART
            and not 0 < upload.announced_bytes <= DIRECT_THRESHOLD_BYTES,
            # The kind determines which chunks previews will read. There's no MIME type, so it's based on the name.
            media_kind=detect_kind(upload.name, ""),
        )
        read = with_access_checks(self._db, principal, upload.parent_id, self._with_drop_check(upload, part, read))
        planned = chunk_range.plan()
        note = functools.partial(self._digests.save, upload.upload_id)
        await UploadReceiver(
            self._context, chunk_range, planned, read, cipher=upload.seal, content=content, note=note, on_chunk=on_chunk
        ).run_and_record()

    def _with_drop_check(self, upload: MultipartUpload, part: PartAttempt, read: Read) -> Read:
        """Wrap `read` so that its first call checks that the part hasn't been dropped.

        By the first call, `UploadReceiver` has recorded the part's first chunks. If the part is dropped after that,
        those chunks are discarded, which stops `UploadReceiver`. This check catches a part that was dropped before they
        were recorded, whose chunks would otherwise be stored without counting against the quota.
        """
        is_checked = False

        async def read_with_check() -> memoryview:
            nonlocal is_checked
            if not is_checked:
                await self._db.read(multipart.check_part, upload.upload_id, part)
                is_checked = True
            return await read()

        return read_with_check

    async def _read_back(
        self, upload: MultipartUpload, layout: MultipartLayout, stop: int, content: ContentDigest
    ) -> None:
        def page(after: int, limit: int) -> list[VersionChunk]:
            return [chunk for chunk in layout.ready[after + 1 : after + 1 + limit] if chunk]

        async with contextlib.aclosing(
            self._downloads.read(FileChunks(upload.name, stop, page), content.position)
        ) as read:
            async for piece, chunk in read:
                await asyncio.to_thread(content.add, piece.chunk_id, chunk)
                self._digests.save(upload.upload_id, content)

    def _make_reader(self, upload: MultipartUpload, cuts: Iterable[tuple[VersionChunk, ChunkSlice]]) -> Read:
        """Return a `read` function for these slices of stored chunks.

        Each chunk is only fetched when `UploadReceiver` has memory for it.
        """
        remaining = iter(cuts)

        async def read() -> memoryview:
            for chunk, chunk_slice in remaining:
                data = await self._downloads.read_chunk(upload.name, chunk, is_proof=True)
                return memoryview(data[chunk_slice.start : chunk_slice.stop])
            return EMPTY

        return read

    @contextlib.asynccontextmanager
    async def _abort_on_data_loss(self, upload: MultipartUpload) -> AsyncIterator[None]:
        """Abort the upload if it has lost a chunk.

        Some clients wouldn't notice that a part is missing, and would keep appending to the remaining parts.
        """
        try:
            yield
        except DataLost as error:
            await self.cancel(upload)
            raise UploadEnded from error


def _chain_reads(first: Read, then: Read) -> Read:
    async def read() -> memoryview:
        return await first() or await then()

    return read
