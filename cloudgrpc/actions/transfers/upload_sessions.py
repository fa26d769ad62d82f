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

from cloudgrpc.actions.files.files import limits_of
from cloudgrpc.actions.page_tokens import read_token, write_token
from cloudgrpc.actions.transfers import refused_overwrites
from cloudgrpc.actions.transfers.budget import let_small_pass
from cloudgrpc.actions.transfers.contents import Contents
from cloudgrpc.actions.transfers.downloads import Chunks
from cloudgrpc.actions.transfers.intake import ChunkRange, Intake
from cloudgrpc.actions.transfers.recheck import rechecked
from cloudgrpc.core import faults
from cloudgrpc.core.files.attributes import NO_ATTRIBUTES, Attributes
from cloudgrpc.core.paging import check_page_size, how_many_fit
from cloudgrpc.core.photos.media import kind_of
from cloudgrpc.core.transfers.chunking import DIRECT_BYTES
from cloudgrpc.core.transfers.content import Content, ReportedContent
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
from cloudgrpc.meta.links.visits import Guest
from cloudgrpc.meta.transfers import upload_sessions as sessions
from cloudgrpc.meta.transfers import uploads

if TYPE_CHECKING:
    from cloudgrpc.actions.transfers.downloads import Downloads
    from cloudgrpc.actions.transfers.intake import Parts, Read
    from cloudgrpc.config import Drive
    from cloudgrpc.meta.files.tree import Person
    from cloudgrpc.meta.transfers.upload_sessions import Session
    from cloudgrpc.meta.transfers.uploads import Answer, UploadRequest

MAX_PAGE_SIZE = 100

# Upper bounds on the space taken in a response by one session, and by each span of its stored chunks.
SESSION_BYTES = 1300
SPAN_BYTES = 14

# Minimum interval between lease renewals while content is being read back.
RENEW_S = 1.0

# How long after its last chunk a visitor's upload expires. This is limited because the upload ties up the owner's quota
# and counts against the link's limit.
GUEST_LEASE_US = 3600 * 1_000_000


class UploadSessions:
    def __init__(self, parts: Parts, downloads: Downloads, settings: Drive) -> None:
        self._parts = parts
        self._db = parts.db
        self._downloads = downloads
        self.lease_us = int(settings.upload_days * 86400 * 1_000_000)
        self._keep = settings.keep_versions
        self._limits = limits_of(settings)
        # In-memory running digests of uploads, so that finishing doesn't have to read every chunk again.
        self._contents = Contents()

    async def begin(self, request: UploadRequest, fingerprint: str, *, is_resumed: bool = False) -> Session:
        """Open a resumable upload.

        If `is_resumed` is true, continue an unfinished upload of the same file, identified by `fingerprint`.

        Raises: see `begin` in `meta.transfers.upload_sessions`.
        """
        let_small_pass(request.size_bytes)
        upload_id = secrets.token_hex(16)
        quorum = await self.quorum()
        try:
            return await self._db.run(
                sessions.begin,
                upload_id,
                request,
                fingerprint,
                self._lease_us_of(request.person),
                self._limits,
                quorum=quorum,
                is_resumed=is_resumed,
            )
        except QuotaExceeded as error:
            await refused_overwrites.note(self._db, [(request, error)])
            raise

    async def put(self, person: Person, upload_id: str, first: int, count: int, read: Read) -> int:
        """Store `count` chunks starting at position `first`, and return `count`.

        Fully received chunks are kept even if an error occurs.

        Raises: Missing, UploadEnded, InvalidField, PartSizeWrong, and anything `Intake.run` raises.
        """
        session = await self._find_open(person, upload_id)
        chunk_range = self._chunk_range(person, session, first, count)
        let_small_pass(chunk_range.size_bytes)
        read = rechecked(self._db, person, session.parent_id, read)
        planned = chunk_range.plan()
        content = self._contents.take_up(upload_id, first)
        note = functools.partial(self._contents.note, upload_id)
        await Intake(self._parts, chunk_range, planned, read, seal=session.seal, content=content, note=note).run_alone()
        return count

    async def find(self, person: Person, upload_id: str) -> Session:
        """Return the state of an upload. Raises: Missing, UploadEnded."""
        return await self._db.read(sessions.find, person, upload_id, await self.quorum())

    async def list(
        self, person: Person, page_size: int, page_token: str, *, whole_drive: bool = False
    ) -> tuple[list[Session], str]:
        """Return a page of unfinished uploads and the next page token ("" on the last page).

        `whole_drive` also includes other people's uploads that count against this user's quota, unless the caller is
        using an access key.

        Raises: InvalidField.
        """
        size = check_page_size(page_size, MAX_PAGE_SIZE, MAX_PAGE_SIZE)
        (after,) = read_token(page_token, str) or ("",)
        found = await self._db.read(
            sessions.page, person, after, size + 1, await self.quorum(), whole_drive=whole_drive
        )
        fitting = how_many_fit(SESSION_BYTES + SPAN_BYTES * len(session.stored) for session in found[:size])
        return found[:fitting], write_token(found[fitting - 1].upload_id) if len(found) > fitting else ""

    async def finish(
        self,
        person: Person,
        upload_id: str,
        checksum: str,
        expected_version: int | None = None,
        attributes: Attributes = NO_ATTRIBUTES,
        *,
        chunk_ids_digest: bytes = b"",
    ) -> Answer:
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
                    person, upload_id, checksum, expected_version, reported, attributes=attributes
                )
        known = self._contents.furthest(upload_id)
        is_fresh = known.position == 0
        try:
            return await self._finish(person, upload_id, checksum, expected_version, known, attributes=attributes)
        except UploadBusy:
            self._contents.forget(upload_id)
            if is_fresh:
                raise
        # The chunks have changed since the in-memory digest was computed, so read them all back.
        return await self._finish(person, upload_id, checksum, expected_version, Content(), attributes=attributes)

    async def cancel(self, person: Person, upload_id: str) -> None:
        """Abort an unfinished upload. Raises: Missing, UploadEnded."""
        await self._db.run(sessions.cancel, person, upload_id)
        self._contents.forget(upload_id)

    async def _finish(
        self,
        person: Person,
        upload_id: str,
        checksum: str,
        expected_version: int | None,
        content: Content | ReportedContent,
        *,
        attributes: Attributes,
    ) -> Answer:
        """Finish computing the digest in `content`, reading from the nodes if needed, and commit the upload.

        A `ReportedContent` is a digest computed by the client, so nothing is read back for it. The upload is aborted if
        its content doesn't match `checksum`.
        """
        quorum = await self.quorum()
        session = await self._db.read(sessions.check_finishable, person, upload_id, quorum, expected_version)
        if isinstance(content, ReportedContent) and (session.seal is None or session.size_bytes <= DIRECT_BYTES):
            # These uploads aren't issued tickets, so the gateway computes the digest itself.
            content = Content()
        if session.answer is None and isinstance(content, Content):
            await self._read_back(session, content)
        try:
            answer = await self._db.run(
                sessions.finish,
                person,
                upload_id,
                content,
                checksum,
                expected_version,
                quorum=quorum,
                keep=self._keep,
                attributes=attributes,
            )
        except (UploadDiffers, InvalidField):
            await self._db.run(uploads.abandon, upload_id)
            self._contents.forget(upload_id)
            raise
        self._contents.forget(upload_id)
        return answer

    async def _read_back(self, session: Session, content: Content) -> None:
        """Fetch the chunks not yet hashed into `content` from the nodes, and add them to the digest."""
        page = functools.partial(sessions.pieces, session.upload_id, seal=session.seal)
        chunks = Chunks(session.name, session.chunk_count, page)
        loop = asyncio.get_running_loop()
        renew_at = loop.time()
        try:
            async with contextlib.aclosing(self._downloads.read(chunks, content.position)) as chunks_read:
                async for piece, chunk in chunks_read:
                    await asyncio.to_thread(content.add, piece.chunk_id, chunk)
                    self._contents.note(session.upload_id, content)
                    if loop.time() >= renew_at:
                        await self._db.run(uploads.receive, session.upload_id, [], [], self.lease_us)
                        renew_at = loop.time() + RENEW_S
        except DataLost as error:
            await self._db.run(sessions.lose, session.upload_id, content.position, self.lease_us)
            raise UploadUnfinished(name=session.name, missing=1, total=session.chunk_count) from error

    async def _find_open(self, person: Person, upload_id: str) -> Session:
        session = await self.find(person, upload_id)
        if session.answer is not None:
            raise UploadEnded
        return session

    def _chunk_range(self, person: Person, session: Session, first: int, count: int) -> ChunkRange:
        total = session.chunk_count
        if not 0 <= first < total:
            raise InvalidField(field="first", reason=f"is out of range; the file has {total} chunks")
        if not 0 < count <= total - first:
            raise InvalidField(field="count", reason=faults.NotInRange(minimum=1, maximum=total - first))
        return ChunkRange(
            session.upload_id,
            person.account_id,
            session.size_bytes,
            range(first, first + count),
            self._lease_us_of(person),
            is_kept=True,
            is_guest=isinstance(person, Guest),
            wrong_size=PartSizeWrong,
            # The media kind determines which chunks previews will read. There's no MIME type here, so use only the file
            # name.
            media_kind=kind_of(session.name, ""),
        )

    def _lease_us_of(self, person: Person) -> int:
        return min(self.lease_us, GUEST_LEASE_US) if isinstance(person, Guest) else self.lease_us

    async def quorum(self) -> int:
        _, quorum = await self._parts.nodes.copies()
        return quorum
