"""Resumable uploads, which can be interrupted and continued later, even through a different gateway.

begin    reserve quota and open the upload, which stays open for days          (transaction)
put      store some chunks (see `intake`); chunks that arrived are kept
finish   verify the whole content, then commit as in `uploads`                 (transaction)
cancel   abort the upload; maintenance does this after days without progress   (transaction)
"""

from __future__ import annotations

import asyncio
import contextlib
import functools
import secrets
from contextlib import suppress
from typing import TYPE_CHECKING

from cloudgrpc.core import field_errors
from cloudgrpc.core.files.attributes import NO_ATTRIBUTES, FileAttributes
from cloudgrpc.core.paging import check_page_size, count_fitting
from cloudgrpc.core.photos.media import detect_kind
from cloudgrpc.core.transfers.chunking import DIRECT_THRESHOLD_BYTES
from cloudgrpc.core.transfers.content import ContentDigest, ReportedContent
from cloudgrpc.errors import (
    DataLost,
    InvalidField,
    PartSizeWrong,
    QuotaExceeded,
    UploadBusy,
    UploadDiffers,
    UploadEnded,
    UploadUnfinished,
)
from cloudgrpc.gateway.actions.files.files import limits_from_settings
from cloudgrpc.gateway.actions.page_tokens import read_token, write_token
from cloudgrpc.gateway.actions.transfers import rejected_overwrites
from cloudgrpc.gateway.actions.transfers.access_recheck import with_access_checks
from cloudgrpc.gateway.actions.transfers.budget import deprioritise_if_large
from cloudgrpc.gateway.actions.transfers.downloads import FileChunks
from cloudgrpc.gateway.actions.transfers.upload_digests import UploadDigests
from cloudgrpc.gateway.actions.transfers.upload_receiver import ChunkRange, UploadReceiver
from cloudgrpc.gateway.meta.links.visits import VisitorPrincipal
from cloudgrpc.gateway.meta.transfers import upload_sessions as sessions
from cloudgrpc.gateway.meta.transfers import uploads

if TYPE_CHECKING:
    from cloudgrpc.config import Drive
    from cloudgrpc.gateway.actions.transfers.downloads import Downloads
    from cloudgrpc.gateway.actions.transfers.upload_receiver import Read, TransferContext
    from cloudgrpc.gateway.meta.files.tree import Principal
    from cloudgrpc.gateway.meta.transfers.upload_sessions import Session
    from cloudgrpc.gateway.meta.transfers.uploads import UploadRequest, UploadResult

MAX_PAGE_SIZE = 100

# Upper bounds on the space taken in a response by one session, and by each span of its stored chunks.
SESSION_BYTES = 1300
SPAN_BYTES = 14

# Minimum interval between lease renewals while content is being read back.
LEASE_RENEW_INTERVAL_S = 1.0

# How long after its last chunk a visitor's upload expires. This is limited because the upload ties up the owner's quota
# and counts against the link's limit.
GUEST_LEASE_US = 3600 * 1_000_000


class UploadSessions:
    def __init__(self, context: TransferContext, downloads: Downloads, settings: Drive) -> None:
        self._context = context
        self._db = context.db
        self._downloads = downloads
        self.lease_us = int(settings.upload_days * 86400 * 1_000_000)
        self._limits = limits_from_settings(settings)
        # In-memory running digests of uploads, so that finishing doesn't have to read every chunk again.
        self._digests = UploadDigests()

    async def begin(self, request: UploadRequest, fingerprint: str, *, is_resumed: bool = False) -> Session:
        """Open a resumable upload.

        If `is_resumed` is true, continue an unfinished upload of the same file, identified by `fingerprint`.

        Raises: see `begin` in `meta.transfers.upload_sessions`.
        """
        deprioritise_if_large(request.size_bytes)
        upload_id = secrets.token_hex(16)
        quorum = await self.get_quorum()
        try:
            return await self._db.run(
                sessions.begin,
                upload_id,
                request,
                fingerprint,
                self.get_lease_us(request.principal),
                self._limits,
                quorum=quorum,
                is_resumed=is_resumed,
            )
        except QuotaExceeded as error:
            await rejected_overwrites.record(self._db, [(request, error)])
            raise

    async def put(self, principal: Principal, upload_id: str, first: int, count: int, read: Read) -> int:
        """Store `count` chunks starting at position `first`, and return `count`.

        Fully received chunks are kept even if an error occurs.

        Raises: Missing, UploadEnded, InvalidField, PartSizeWrong, and anything `UploadReceiver.run` raises.
        """
        session = await self._find_open(principal, upload_id)
        chunk_range = self._build_chunk_range(principal, session, first, count)
        deprioritise_if_large(chunk_range.size_bytes)
        read = with_access_checks(self._db, principal, session.parent_id, read)
        planned = chunk_range.plan()
        content = self._digests.resume_at(upload_id, first)
        record_progress = functools.partial(self._digests.save, upload_id)
        await UploadReceiver(
            self._context, chunk_range, planned, read, cipher=session.seal, content=content, note=record_progress
        ).run_and_record()
        return count

    async def find(self, principal: Principal, upload_id: str) -> Session:
        """Return the state of an upload. Raises: Missing, UploadEnded."""
        return await self._db.read(sessions.find, principal, upload_id, await self.get_quorum())

    async def list(
        self, principal: Principal, page_size: int, page_token: str, *, whole_drive: bool = False
    ) -> tuple[list[Session], str]:
        """Return a page of unfinished uploads and the next page token ("" on the last page).

        `whole_drive` also includes other people's uploads that count against this user's quota, unless the caller is
        using an access key.

        Raises: InvalidField.
        """
        size = check_page_size(page_size, MAX_PAGE_SIZE, MAX_PAGE_SIZE)
        (after,) = read_token(page_token, str) or ("",)
        uploads_page = await self._db.read(
            sessions.list_unfinished, principal, after, size + 1, await self.get_quorum(), whole_drive=whole_drive
        )
        fitting = count_fitting(SESSION_BYTES + SPAN_BYTES * len(session.stored) for session in uploads_page[:size])
        return uploads_page[:fitting], write_token(uploads_page[fitting - 1].upload_id) if len(
            uploads_page
        ) > fitting else ""

    async def finish(
        self,
        principal: Principal,
        upload_id: str,
        checksum: str,
        expected_version: int | None = None,
        attributes: FileAttributes = NO_ATTRIBUTES,
        *,
        chunk_ids_digest: bytes = b"",
    ) -> UploadResult:
        """Commit the upload as the file's latest version, or return the earlier result if already committed.

        `checksum` is the client's digest of the content, or "" if it has none. If `expected_version` is None, the value
        passed to `begin` is used. `chunk_ids_digest` identifies the chunks that the client hashed and encrypted itself,
        which aren't read back.

        If the caller disconnects while the content is being read back, the next call resumes from that point.

        Raises: Missing, UploadEnded, UploadUnfinished, UploadBusy, UploadDiffers (the whole upload is discarded),
        ReadOnlyShare, NameTaken, VersionMoved, CopiesUnreachable.
        """
        if checksum and chunk_ids_digest:
            reported = ReportedContent(checksum, chunk_ids_digest)
            with suppress(UploadBusy):
                return await self._finish(
                    principal, upload_id, checksum, expected_version, reported, attributes=attributes
                )
        cached = self._digests.get_latest(upload_id)
        is_fresh = cached.position == 0
        try:
            return await self._finish(principal, upload_id, checksum, expected_version, cached, attributes=attributes)
        except UploadBusy:
            self._digests.discard(upload_id)
            if is_fresh:
                raise
        # The chunks have changed since the in-memory digest was computed, so read them all back.
        return await self._finish(
            principal, upload_id, checksum, expected_version, ContentDigest(), attributes=attributes
        )

    async def cancel(self, principal: Principal, upload_id: str) -> None:
        """Abort an unfinished upload. Raises: Missing, UploadEnded."""
        await self._db.run(sessions.cancel, principal, upload_id)
        self._digests.discard(upload_id)

    async def _finish(
        self,
        principal: Principal,
        upload_id: str,
        checksum: str,
        expected_version: int | None,
        content: ContentDigest | ReportedContent,
        *,
        attributes: FileAttributes,
    ) -> UploadResult:
        """Finish computing the digest in `content`, reading from the nodes if needed, and commit the upload.

        A `ReportedContent` is a digest computed by the client, so nothing is read back for it. The upload is aborted if
        its content doesn't match `checksum`.
        """
        quorum = await self.get_quorum()
        session = await self._db.read(sessions.check_finishable, principal, upload_id, quorum, expected_version)
        if isinstance(content, ReportedContent) and (
            session.seal is None or session.size_bytes <= DIRECT_THRESHOLD_BYTES
        ):
            # Unencrypted or small files can't be uploaded directly to nodes, so the gateway computes their digest
            # itself instead of trusting the client's.
            content = ContentDigest()
        if session.answer is None and isinstance(content, ContentDigest):
            await self._read_back(session, content)
        try:
            result = await self._db.run(
                sessions.finish,
                principal,
                upload_id,
                content,
                checksum,
                expected_version,
                quorum=quorum,
                keep=self._limits.keep_versions,
                attributes=attributes,
            )
        except UploadDiffers, InvalidField:
            await self._db.run(uploads.abort, upload_id)
            self._digests.discard(upload_id)
            raise
        self._digests.discard(upload_id)
        return result

    async def _read_back(self, session: Session, content: ContentDigest) -> None:
        """Fetch the chunks not yet hashed into `content` from the nodes, and add them to the digest."""
        page = functools.partial(sessions.list_chunks, session.upload_id, cipher=session.seal)
        chunks = FileChunks(session.name, session.chunk_count, page)
        loop = asyncio.get_running_loop()
        renew_at = loop.time()
        try:
            async with contextlib.aclosing(self._downloads.read(chunks, content.position)) as chunks_read:
                async for piece, chunk in chunks_read:
                    await asyncio.to_thread(content.add, piece.chunk_id, chunk)
                    self._digests.save(session.upload_id, content)
                    if loop.time() >= renew_at:
                        await self._db.run(uploads.record_progress, session.upload_id, [], [], self.lease_us)
                        renew_at = loop.time() + LEASE_RENEW_INTERVAL_S
        except DataLost as error:
            await self._db.run(sessions.discard_lost_chunk, session.upload_id, content.position, self.lease_us)
            raise UploadUnfinished(name=session.name, missing=1, total=session.chunk_count) from error

    async def _find_open(self, principal: Principal, upload_id: str) -> Session:
        session = await self.find(principal, upload_id)
        if session.answer is not None:
            raise UploadEnded
        return session

    def _build_chunk_range(self, principal: Principal, session: Session, first: int, count: int) -> ChunkRange:
        total = session.chunk_count
        if not 0 <= first < total:
            raise InvalidField(field="first", reason=f"is out of range; the file has {total} chunks")
        if not 0 < count <= total - first:
            raise InvalidField(field="count", reason=field_errors.NotInRange(minimum=1, maximum=total - first))
        return ChunkRange(
            session.upload_id,
            principal.account_id,
            session.size_bytes,
            range(first, first + count),
            self.get_lease_us(principal),
            is_kept=True,
            is_guest=isinstance(principal, VisitorPrincipal),
            wrong_size=PartSizeWrong,
            # The media kind determines which chunks previews will read. There's no MIME type here, so use only the file
            # name.
            media_kind=detect_kind(session.name, ""),
        )

    def get_lease_us(self, principal: Principal) -> int:
        return min(self.lease_us, GUEST_LEASE_US) if isinstance(principal, VisitorPrincipal) else self.lease_us

    async def get_quorum(self) -> int:
        _, quorum = await self._context.nodes.copy_counts()
        return quorum
