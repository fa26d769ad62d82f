"""Upload many small files in one message. All the files go through the steps of `uploads` together.

begin   reserve quota and open the uploads                                    (one transaction)
chunks  compress -> encrypt -> checksum -> choose nodes; chunks for the same node are sent together
commit  record acknowledgements, make each upload its file's latest version   (one transaction)
abort   drop the uploads whose chunk or commit failed                         (one transaction)
"""

from __future__ import annotations

import asyncio
import weakref
from collections import Counter
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from cloudgrpc.core.accounts.smoke_test_account import is_smoke_test_address
from cloudgrpc.core.photos.media import detect_kind
from cloudgrpc.core.transfers.checksums import for_upload
from cloudgrpc.core.transfers.chunking import count_chunks
from cloudgrpc.core.transfers.content import ContentDigest
from cloudgrpc.errors import CloudError, TooManyCalls, UploadEnded
from cloudgrpc.gateway.actions.files.files import limits_from_settings
from cloudgrpc.gateway.actions.transfers import rejected_overwrites
from cloudgrpc.gateway.chunks.cache import CachePriority
from cloudgrpc.gateway.chunks.sealed_store import INLINE_BYTES, build_chunk, compute_saved_bytes
from cloudgrpc.gateway.meta.models import new_id, new_id_prefix
from cloudgrpc.gateway.meta.transfers import upload_commit, upload_start
from cloudgrpc.gateway.meta.transfers.upload_start import PlannedUpload
from cloudgrpc.gateway.meta.transfers.uploads import PlannedChunk, StoredChunk, StoredUpload, UploadResult, abort_all

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from cloudgrpc.common.chunks.base import ChunkData
    from cloudgrpc.config import Drive
    from cloudgrpc.core.encryption.sealing import ContentCipher
    from cloudgrpc.gateway.actions.nodes.nodes import ChunkPlacement
    from cloudgrpc.gateway.actions.transfers.upload_receiver import TransferContext
    from cloudgrpc.gateway.meta.transfers.upload_start import StartedUpload
    from cloudgrpc.gateway.meta.transfers.uploads import UploadRequest

# Unlike a stream, a batch is loaded into memory before it's counted against the memory budget, so it needs its own
# limit.
MAX_CONCURRENT_BATCHES_PER_ACCOUNT = 16


@dataclass(frozen=True)
class SmallFile:
    """A file that is empty or fits in one chunk."""

    request: UploadRequest
    content: bytes


@dataclass
class _Upload:
    """The upload of one small file. `opened` is set once it has started, and `outcome` once it has ended."""

    file: SmallFile
    plan: PlannedUpload
    opened: StartedUpload | None = None
    outcome: UploadResult | CloudError | None = None
    chunks: list[ChunkData] = field(default_factory=list)
    stored: list[StoredChunk] = field(default_factory=list)
    digest: str = ""
    checksums: str = ""
    quorum: int = 1
    is_admitted: bool = False

    @classmethod
    def from_file(cls, file: SmallFile, prefix: str) -> _Upload:
        planned = [PlannedChunk(position, new_id(prefix)) for position in range(count_chunks(len(file.content)))]
        return cls(file, PlannedUpload(new_id(prefix), file.request, planned))

    @property
    def needs_abort(self) -> bool:
        """Whether the upload may still be open in the database even though it won't be committed."""
        return not isinstance(self.outcome, UploadResult) and (self.opened is not None or self.outcome is None)

    @property
    def key(self) -> ContentCipher | None:
        return self.opened.seal if self.opened else None

    def record_start(self, begun: UploadResult | StartedUpload | CloudError) -> None:
        if isinstance(begun, UploadResult | CloudError):
            self.outcome = begun
        else:
            self.opened = begun

    def encrypt(self, *, compress: bool) -> None:
        request = self.file.request
        content = ContentDigest(for_upload(request.size_bytes, request.stated_checksums, defer_md5=request.defer_md5))
        # A small file has one chunk, or none if it is empty.
        for chunk in self.plan.planned:
            parts = [self.file.content]
            content.add(chunk.chunk_id, parts)
            self.chunks.append(build_chunk(self.key, chunk.chunk_id, chunk.position, parts, compress=compress))
        self.digest = content.digest
        self.checksums = content.checksums
        try:
            content.verify_checksums(request.name)
        except CloudError as error:
            self.outcome = error
            self.chunks = []


class SmallUploads:
    """Stores batches of small files.

    `refused` is called with the error for each file that isn't stored, because the request as a whole still succeeds.
    """

    def __init__(self, context: TransferContext, settings: Drive, refused: Callable[[CloudError], None]) -> None:
        self._context = context
        self._lease_us = int(settings.upload_lease_s * 1_000_000)
        self._limits = limits_from_settings(settings)
        self._count_in = context.metrics.transferred_bytes.labels("in").inc
        self._refused = refused
        # The number of running batches per account.
        self._running: Counter[str] = Counter()
        # One lock per account, so that a retry can't start before the first attempt (see `Uploads`). Sharing a lock
        # doesn't slow down an account's batches, because they wait for the drive's database lock anyway.
        self._begin_locks: weakref.WeakValueDictionary[str, asyncio.Lock] = weakref.WeakValueDictionary()

    async def upload(self, account_id: str, files: Sequence[SmallFile | CloudError]) -> list[UploadResult | CloudError]:
        """Store the files. For each, in order, return its result or the error that `Uploads.upload` would raise.

        Errors in `files` are returned unchanged. `account_id` is the sender's account. Together, the files and their
        encrypted copies use no more memory than one chunk of a stream.

        Raises: TooManyCalls, TooMuchDeleted.
        """
        # With a shared prefix, a node also only has to flush one folder. This doesn't weaken the nonces, because each
        # of these chunks has its own key.
        prefix = new_id_prefix()
        uploads = [_Upload.from_file(file, prefix) for file in files if isinstance(file, SmallFile)]
        with self._count_batch(account_id):
            await self._store_all(account_id, uploads)
        await rejected_overwrites.record(
            self._context.db, ((upload.file.request, upload.outcome) for upload in uploads)
        )
        stored = (upload.outcome for upload in uploads if upload.outcome is not None)
        outcomes = [file if isinstance(file, CloudError) else next(stored) for file in files]
        for outcome in outcomes:
            if isinstance(outcome, CloudError):
                self._refused(outcome)
        return outcomes

    @contextmanager
    def _count_batch(self, account_id: str) -> Iterator[None]:
        """Count a running batch against its account's limit. Raises: TooManyCalls."""
        if self._running[account_id] >= MAX_CONCURRENT_BATCHES_PER_ACCOUNT:
            raise TooManyCalls(seconds=1)
        self._running[account_id] += 1
        try:
            yield
        finally:
            self._running[account_id] -= 1
            if not self._running[account_id]:
                del self._running[account_id]

    async def _store_all(self, account_id: str, uploads: Sequence[_Upload]) -> None:
        """Take all uploads through each step together. Once an upload has an outcome, it skips the other steps."""

        def pending() -> list[_Upload]:
            return [upload for upload in uploads if upload.outcome is None]

        size_bytes = sum(len(upload.file.content) for upload in uploads)
        if uploads and not is_smoke_test_address(uploads[0].file.request.principal.email):
            self._count_in(size_bytes)
        try:
            async with self._begin_locks.setdefault(account_id, asyncio.Lock()):
                await self._begin(uploads)
            await self._admit(pending())
            # Don't reserve memory until now: `_begin` can wait a long time for a locked drive, and must not block other
            # transfers while it does.
            budget = self._context.budget
            is_lagging = self._context.nodes.is_congested()
            share = await budget.reserve_upload(size_bytes, account_id, is_lagging=is_lagging)
            with share, budget.demote_if_slow(share):
                await self._send_all(pending())
            await self._commit(pending())
        finally:
            await self._abort([upload for upload in uploads if upload.needs_abort])

    async def _abort(self, lost: Sequence[_Upload]) -> None:
        """Abort uploads that won't be committed, and delete the records of their unsent chunks."""
        if not lost:
            return
        unsent_chunk_ids = []
        for upload in lost:
            if not upload.is_admitted:
                unsent_chunk_ids += [chunk.chunk_id for chunk in upload.plan.planned]
        await self._context.db.run(abort_all, [upload.plan.upload_id for upload in lost], unsent_chunk_ids)

    async def _begin(self, uploads: Sequence[_Upload]) -> None:
        plans = [upload.plan for upload in uploads]
        results = await self._context.db.run(upload_start.begin_all, plans, self._lease_us, self._limits)
        for upload, result in zip(uploads, results, strict=True):
            upload.record_start(result)

    async def _admit(self, uploads: Sequence[_Upload]) -> None:
        by_chunk = {chunk.chunk_id: upload for upload in uploads for chunk in upload.plan.planned}
        lengths = {chunk_id: len(upload.file.content) for chunk_id, upload in by_chunk.items()}
        admitted = await self._context.writer.admit(lengths)
        for chunk_id, upload in by_chunk.items():
            upload.is_admitted = chunk_id in admitted
            if not upload.is_admitted:
                upload.outcome = UploadEnded()

    async def _send_all(self, uploads: Sequence[_Upload]) -> None:
        await _encrypt_all(uploads, compress=self._context.compresses)
        length = sum(len(chunk.data) for upload in uploads for chunk in upload.chunks)
        placement = await self._context.writer.place_together(length)
        async with asyncio.TaskGroup() as sending:
            for upload in uploads:
                sending.create_task(self._send(upload, placement))

    async def _send(self, upload: _Upload, placement: ChunkPlacement | None) -> None:
        # Drop the upload's reference to its chunks, so their memory is freed before others get its share of the budget.
        chunks = upload.chunks
        upload.chunks = []
        try:
            for chunk in chunks:
                copies = await self._context.writer.store(chunk, placement)
                if upload.key and detect_kind(upload.file.request.name, upload.file.request.mime_type):
                    # Cache the chunk, because the file's previews will be generated soon.
                    self._context.cache.put(chunk, CachePriority.CONTENT)
                upload.quorum = copies.quorum
                length = len(upload.file.content)
                saved = compute_saved_bytes(upload.key, chunk, length)
                upload.stored.append(StoredChunk(chunk.chunk_id, length, chunk.checksum, copies.node_ids, saved))
        except CloudError as error:
            upload.outcome = error

    async def _commit(self, uploads: Sequence[_Upload]) -> None:
        stored_uploads = [
            StoredUpload(
                upload.plan.upload_id,
                upload.stored,
                upload.digest,
                upload.quorum,
                checksums=upload.checksums,
                s3_metadata=upload.file.request.get_s3_metadata(),
                rules=upload.file.request.rules,
            )
            for upload in uploads
        ]
        for upload, outcome in zip(
            uploads,
            await self._context.db.run(upload_commit.commit_all, stored_uploads, self._limits.keep_versions),
            strict=True,
        ):
            upload.outcome = outcome


async def _encrypt_all(uploads: Sequence[_Upload], *, compress: bool) -> None:
    """Encrypt a batch's files. Unless they're all small, use a thread to avoid blocking the event loop."""

    def encrypt_each() -> None:
        for upload in uploads:
            upload.encrypt(compress=compress)

    if all(len(upload.file.content) < INLINE_BYTES for upload in uploads):
        encrypt_each()
    else:
        await asyncio.to_thread(encrypt_each)
