"""Upload many small files in one message. All the files go through the steps of `uploads` together.

begin   reserve quota and open the uploads                                    (one transaction)
chunks  compress -> encrypt -> checksum -> choose nodes; chunks for the same node are sent together
commit  record acknowledgements, make each upload its file's latest version   (one transaction)
abort   drop the uploads whose chunk or commit failed                         (one transaction)
"""

from __future__ import annotations

import asyncio
import secrets
import weakref
from collections import Counter
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from cloudgrpc.actions.files.files import limits_of
from cloudgrpc.actions.transfers import refused_overwrites
from cloudgrpc.chunks.cache import Priority
from cloudgrpc.chunks.sealed import INLINE_BYTES, build_chunk, saved_bytes
from cloudgrpc.core.photos.media import kind_of
from cloudgrpc.core.transfers.checksums import for_upload
from cloudgrpc.core.transfers.chunking import chunk_count
from cloudgrpc.core.transfers.content import Content
from cloudgrpc.errors import CloudError, TooManyCalls, UploadEnded
from cloudgrpc.meta.transfers import beginning, committing
from cloudgrpc.meta.transfers.beginning import PlannedUpload
from cloudgrpc.meta.transfers.committing import Sent
from cloudgrpc.meta.transfers.uploads import Answer, Planned, Stored, abandon_all

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from cloudgrpc.actions.nodes.nodes import Placing
    from cloudgrpc.actions.transfers.intake import Parts
    from cloudgrpc.chunks.base import Chunk
    from cloudgrpc.config import Drive
    from cloudgrpc.core.encryption.sealing import Seal
    from cloudgrpc.meta.transfers.beginning import Opened
    from cloudgrpc.meta.transfers.uploads import UploadRequest

# Unlike a stream, a batch is loaded into memory before it's counted against the memory budget, so it needs its own
# limit.
BATCHES_OF_ONE = 16
# All IDs in a batch share a prefix, so that a node only has to flush one folder and the database only changes a few
# index pages. This doesn't weaken the nonces, because each of these chunks has its own key.
PREFIX_BYTES = 2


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
    opened: Opened | None = None
    outcome: Answer | CloudError | None = None
    chunks: list[Chunk] = field(default_factory=list)
    stored: list[Stored] = field(default_factory=list)
    digest: str = ""
    checksums: str = ""
    quorum: int = 1
    is_admitted: bool = False

    @classmethod
    def of(cls, file: SmallFile, prefix: str) -> _Upload:
        planned = [Planned(position, _new_id(prefix)) for position in range(chunk_count(len(file.content)))]
        return cls(file, PlannedUpload(_new_id(prefix), file.request, planned))

    @property
    def is_lost(self) -> bool:
        """Whether the upload may still be open in the database even though it won't be committed."""
        return not isinstance(self.outcome, Answer) and (self.opened is not None or self.outcome is None)

    @property
    def key(self) -> Seal | None:
        return self.opened.seal if self.opened else None

    def note(self, begun: Answer | Opened | CloudError) -> None:
        if isinstance(begun, Answer | CloudError):
            self.outcome = begun
        else:
            self.opened = begun

    def seal(self, *, compress: bool) -> None:
        request = self.file.request
        content = Content(for_upload(request.size_bytes, request.stated_checksums))
        # A small file has one chunk, or none if it is empty.
        for one in self.plan.planned:
            parts = [self.file.content]
            content.add(one.chunk_id, parts)
            self.chunks.append(build_chunk(self.key, one.chunk_id, one.position, parts, compress=compress))
        self.digest = content.digest
        self.checksums = content.checksums
        try:
            content.check_stated(request.name)
        except CloudError as error:
            self.outcome = error
            self.chunks = []


class SmallUploads:
    """Stores batches of small files.

    `refused` is called with the error for each file that isn't stored, because the request as a whole still succeeds.
    """

    def __init__(self, parts: Parts, settings: Drive, refused: Callable[[CloudError], None]) -> None:
        self._parts = parts
        self._lease_us = int(settings.upload_lease_s * 1_000_000)
        self._keep = settings.keep_versions
        self._limits = limits_of(settings)
        self._count_in = parts.meters.transferred_bytes.labels("in").inc
        self._refused = refused
        # The number of running batches per account.
        self._running: Counter[str] = Counter()
        # One lock per account, so that a retry can't start before the first attempt (see `Uploads`). Sharing a lock
        # doesn't slow down an account's batches, because they wait for the drive's database lock anyway.
        self._begin_locks: weakref.WeakValueDictionary[str, asyncio.Lock] = weakref.WeakValueDictionary()

    async def upload(self, account_id: str, files: Sequence[SmallFile | CloudError]) -> list[Answer | CloudError]:
        """Store the files. For each, in order, return its result or the error that `Uploads.upload` would raise.

        Errors in `files` are returned unchanged. `account_id` is the sender's account. Together, the files and their
        encrypted copies use no more memory than one chunk of a stream.

        Raises: TooManyCalls, TooMuchDeleted.
        """
        prefix = secrets.token_hex(PREFIX_BYTES)
        uploads = [_Upload.of(file, prefix) for file in files if isinstance(file, SmallFile)]
        with self._count_batch(account_id):
            await self._store_all(account_id, uploads)
        await refused_overwrites.note(self._parts.db, ((upload.file.request, upload.outcome) for upload in uploads))
        stored = (upload.outcome for upload in uploads if upload.outcome is not None)
        outcomes = [file if isinstance(file, CloudError) else next(stored) for file in files]
        for outcome in outcomes:
            if isinstance(outcome, CloudError):
                self._refused(outcome)
        return outcomes

    @contextmanager
    def _count_batch(self, account_id: str) -> Iterator[None]:
        """Count a running batch against its account's limit. Raises: TooManyCalls."""
        if self._running[account_id] >= BATCHES_OF_ONE:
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
        self._count_in(size_bytes)
        try:
            async with self._begin_locks.setdefault(account_id, asyncio.Lock()):
                await self._begin(uploads)
            await self._admit(pending())
            # Don't reserve memory until now: `_begin` can wait a long time for a locked drive, and must not block other
            # transfers while it does.
            budget = self._parts.budget
            is_lagging = self._parts.nodes.are_lines_crowded()
            share = await budget.to_store(size_bytes, account_id, is_lagging=is_lagging)
            with share, budget.making_way(share):
                await self._send_all(pending())
            await self._commit(pending())
        finally:
            await self._abandon([upload for upload in uploads if upload.is_lost])

    async def _abandon(self, lost: Sequence[_Upload]) -> None:
        """Abort uploads that won't be committed, and delete the records of their unsent chunks."""
        if not lost:
            return
        unsent_chunk_ids = []
        for upload in lost:
            if not upload.is_admitted:
                unsent_chunk_ids += [chunk.chunk_id for chunk in upload.plan.planned]
        await self._parts.db.run(abandon_all, [upload.plan.upload_id for upload in lost], unsent_chunk_ids)

    async def _begin(self, uploads: Sequence[_Upload]) -> None:
        wanted = [upload.plan for upload in uploads]
        begun = await self._parts.db.run(beginning.begin_all, wanted, self._lease_us, self._limits)
        for upload, one in zip(uploads, begun, strict=True):
            upload.note(one)

    async def _admit(self, uploads: Sequence[_Upload]) -> None:
        by_chunk = {one.chunk_id: upload for upload in uploads for one in upload.plan.planned}
        lengths = {chunk_id: len(upload.file.content) for chunk_id, upload in by_chunk.items()}
        admitted = await self._parts.storing.admit(lengths)
        for chunk_id, upload in by_chunk.items():
            upload.is_admitted = chunk_id in admitted
            if not upload.is_admitted:
                upload.outcome = UploadEnded()

    async def _send_all(self, uploads: Sequence[_Upload]) -> None:
        await _seal(uploads, compress=self._parts.may_compress())
        length = sum(len(chunk.data) for upload in uploads for chunk in upload.chunks)
        placing = await self._parts.storing.place_together(length)
        async with asyncio.TaskGroup() as sending:
            for upload in uploads:
                sending.create_task(self._send(upload, placing))

    async def _send(self, upload: _Upload, placing: Placing | None) -> None:
        # Drop the upload's reference to its chunks, so their memory is freed before others get its share of the budget.
        chunks = upload.chunks
        upload.chunks = []
        try:
            for chunk in chunks:
                copies = await self._parts.storing.store(chunk, placing)
                if upload.key and kind_of(upload.file.request.name, upload.file.request.mime_type):
                    # Cache the chunk, because the file's previews will be generated soon.
                    self._parts.cache.put(chunk, Priority.CONTENT)
                upload.quorum = copies.quorum
                length = len(upload.file.content)
                saved = saved_bytes(upload.key, chunk, length)
                upload.stored.append(Stored(chunk.chunk_id, length, chunk.checksum, copies.node_ids, saved))
        except CloudError as error:
            upload.outcome = error

    async def _commit(self, uploads: Sequence[_Upload]) -> None:
        sent = [
            Sent(one.plan.upload_id, one.stored, one.digest, one.quorum, checksums=one.checksums) for one in uploads
        ]
        for upload, outcome in zip(
            uploads, await self._parts.db.run(committing.commit_all, sent, self._keep), strict=True
        ):
            upload.outcome = outcome


def _new_id(prefix: str) -> str:
    return prefix + secrets.token_hex(16 - PREFIX_BYTES)


async def _seal(uploads: Sequence[_Upload], *, compress: bool) -> None:
    """Encrypt a batch's files. Unless they're all small, use a thread to avoid blocking the event loop."""

    def work() -> None:
        for upload in uploads:
            upload.seal(compress=compress)

    if all(len(upload.file.content) < INLINE_BYTES for upload in uploads):
        work()
    else:
        await asyncio.to_thread(work)
