"""Upload a file as a single stream.

begin    reserve quota and open the upload with its own data key         (transaction)
chunks   store them on nodes (see `upload_receiver`)
commit   once every chunk has reached its write quorum, record the last  (transaction), and only then respond
         acknowledgements and make the upload the latest version
abort    on any failure, release the quota; the chunks become orphans    (transaction)
"""

from __future__ import annotations

import asyncio
import secrets
import weakref
from typing import TYPE_CHECKING

from cloudgrpc.core.photos.media import detect_kind
from cloudgrpc.core.transfers.checksums import for_upload
from cloudgrpc.core.transfers.chunking import CHUNK_BYTES, count_chunks
from cloudgrpc.core.transfers.content import ContentDigest
from cloudgrpc.errors import UploadEnded, UploadSizeWrong
from cloudgrpc.gateway.actions.files.files import limits_from_settings
from cloudgrpc.gateway.actions.transfers import rejected_overwrites
from cloudgrpc.gateway.actions.transfers.access_recheck import with_access_checks
from cloudgrpc.gateway.actions.transfers.budget import deprioritise_if_large
from cloudgrpc.gateway.actions.transfers.upload_receiver import ChunkRange, UploadReceiver
from cloudgrpc.gateway.meta.transfers import revoked_uploads, upload_commit, upload_start, uploads
from cloudgrpc.gateway.meta.transfers.uploads import StoredUpload, UploadResult

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.config import Drive
    from cloudgrpc.gateway.actions.transfers.upload_receiver import Read, TransferContext
    from cloudgrpc.gateway.meta.transfers.uploads import UploadRequest


class Uploads:
    def __init__(self, context: TransferContext, settings: Drive) -> None:
        self._context = context
        self._lease_us = int(settings.upload_lease_s * 1_000_000)
        self.limits = limits_from_settings(settings)
        # Locks keyed by account and request_id, so that attempts at the same upload begin in arrival order. Each
        # attempt replaces the one that began before it. Without the lock, the first attempt could begin after its retry
        # and replace it, even though the client is only waiting for the retry.
        self._begin_locks: weakref.WeakValueDictionary[tuple[str, str], asyncio.Lock] = weakref.WeakValueDictionary()

    async def upload(
        self,
        request: UploadRequest,
        read: Read,
        commit: Callable[[StoredUpload, int], UploadResult] = upload_commit.commit_one,
    ) -> UploadResult:
        """Store the bytes returned by `read` as the latest version of the requested file.

        Nothing is kept if an error occurs. `commit` is the final transaction, which takes the stored upload and the
        number of versions to keep.

        Raises: Missing, ReadOnlyShare, NameTaken, TooDeep, PathTooLong, VersionMoved, QuotaExceeded, RequestIdReused,
        UploadSizeWrong, ChecksumWrong, and anything `UploadReceiver.run` raises.
        """
        deprioritise_if_large(request.size_bytes)
        run = self._context.db.run
        upload_id = secrets.token_hex(16)
        chunk_range = ChunkRange(
            upload_id,
            request.principal.account_id,
            request.size_bytes,
            range(count_chunks(request.size_bytes)),
            self._lease_us,
            # A single stream can't be resumed, so its chunks aren't kept if the connection is lost.
            is_kept=False,
            wrong_size=UploadSizeWrong,
            is_guest=bool(request.link_id),
            # The media kind determines which chunks previews will read.
            media_kind=detect_kind(request.name, request.mime_type),
        )
        read = with_access_checks(self._context.db, request.principal, request.parent_id, read)
        planned = chunk_range.plan()
        content = ContentDigest(for_upload(request.size_bytes, request.stated_checksums, defer_md5=request.defer_md5))
        try:
            async with self._get_begin_lock(request):
                begun = await run(upload_start.begin, upload_id, request, planned, self._lease_us, self.limits)
            # An earlier attempt with this request ID already succeeded.
            if isinstance(begun, UploadResult):
                return begun
            receiver = UploadReceiver(self._context, chunk_range, planned, read, cipher=begun.seal, content=content)
            await receiver.run()
            content.verify_checksums(request.name)
            stored_upload = StoredUpload(
                upload_id,
                receiver.pending_acks,
                content.digest,
                receiver.quorum,
                checksums=content.checksums,
                s3_metadata=request.get_s3_metadata(),
                rules=request.rules,
            )
            return await run(commit, stored_upload, self.limits.keep_versions)
        except BaseException as error:
            await run(uploads.abort_all, [upload_id], sorted(chunk_range.unsent))
            # Overwrites rejected by a full drive still count towards ransomware detection.
            await rejected_overwrites.record(self._context.db, [(request, error)])
            if isinstance(error, UploadEnded):
                # If it was aborted because a link, key or share was revoked, report that instead.
                await self._context.db.read(revoked_uploads.raise_if_access_lost, request)
            raise

    async def check_space(self, size_bytes: int) -> None:
        """Check that the nodes can take a file's first chunk. Raises: NodesTooFew, PoolFull."""
        await self._context.writer.check_space(min(size_bytes, CHUNK_BYTES))

    def _get_begin_lock(self, request: UploadRequest) -> asyncio.Lock:
        """Return the lock that stops an upload from beginning after its own retry and replacing it."""
        if not request.request_id:
            # Retries can't be recognised without a request ID, so no one shares this lock.
            return asyncio.Lock()
        return self._begin_locks.setdefault((request.principal.account_id, request.request_id), asyncio.Lock())
