"""Store a file at a path, even if its size isn't known until the upload ends."""

from __future__ import annotations

import asyncio
from collections import Counter
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from cloudgrpc.actions.files.files import limits_from_settings
from cloudgrpc.actions.transfers.access_recheck import with_access_checks
from cloudgrpc.actions.transfers.small_uploads import SmallFile
from cloudgrpc.actions.transfers.spool import PIECE_BYTES, open_spool
from cloudgrpc.actions.transfers.upload_groups import MAX_FILE_BYTES, UploadGroups
from cloudgrpc.actions.transfers.upload_receiver import ByteReader
from cloudgrpc.core.units import format_size
from cloudgrpc.errors import PeerSilent, UploadSizeWrong
from cloudgrpc.meta.accounts import quota
from cloudgrpc.meta.files import change_tokens
from cloudgrpc.meta.transfers.uploads import UploadRequest
from cloudgrpc.meta.webdav import checks, read_operations, write_operations
from cloudgrpc.system import clock
from cloudgrpc.system.fair_semaphore import ACCOUNT, Share

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from cloudgrpc.actions.transfers.budget import MemoryBudget
    from cloudgrpc.actions.transfers.upload_receiver import Read
    from cloudgrpc.actions.transfers.uploads import Uploads
    from cloudgrpc.config import Drive
    from cloudgrpc.core.files.attributes import FileAttributes
    from cloudgrpc.core.transfers.checksums import DeclaredChecksums
    from cloudgrpc.meta.accounts.accounts import Caller
    from cloudgrpc.meta.db import Database
    from cloudgrpc.meta.transfers.uploads import UploadResult
    from cloudgrpc.meta.webdav.path_lookup import DavRequest
    from cloudgrpc.meta.webdav.read_operations import DavUploadTarget

# Uploads that take longer than this check for new locks before committing.
LOCK_RECHECK_AFTER_S = 0.1

# A connection's own buffer holds this much, so streaming such a file when memory is short would save nothing.
ALWAYS_GROUPED_BYTES = 64 << 10


@dataclass(frozen=True)
class IncomingFile:
    """A file sent by a client. If its size is None, `read` must raise an error when the connection drops."""

    size_bytes: int | None
    mime_type: str
    attributes: FileAttributes
    read: Read
    stated_checksums: DeclaredChecksums | None = None
    # Only set for an S3 object. See `UploadRequest`.
    get_s3_metadata: Callable[[], str] | None = None


def make_upload_request(request: DavRequest, target: DavUploadTarget, file: IncomingFile) -> UploadRequest:
    return UploadRequest(
        principal=request.caller,
        parent_id=target.parent_id,
        name=request.names[-1],
        size_bytes=file.size_bytes or 0,
        mime_type=file.mime_type,
        request_id="",
        expected_version=target.expected_version,
        attributes=file.attributes,
        # An object gets a new date and new metadata even if its content is the same.
        only_if_changed=file.get_s3_metadata is None,
        stated_checksums=file.stated_checksums,
        defer_md5=request.is_by_app,
        get_s3_metadata=file.get_s3_metadata or str,
    )


class PathUploads:
    """Uploads addressed by path. Files of unknown size are spooled in `folder` until they're complete."""

    def __init__(
        self,
        database: Database,
        uploads: Uploads,
        groups: UploadGroups,
        budget: MemoryBudget,
        *,
        settings: Drive,
        folder: Path,
    ) -> None:
        self._db = database
        self._uploads = uploads
        self._groups = groups
        self._budget = budget
        self._settings = settings
        self._folder = folder
        # Spooled bytes per drive. Each total must stay within that drive's free quota.
        self._spooled_bytes: Counter[str] = Counter()

    async def put(self, request: DavRequest, file: IncomingFile) -> tuple[UploadResult, bool]:
        """Store a file, and return the result and whether the file is new.

        Raises: see `read_operations.find_upload_target` and `Uploads.upload`.
        """
        started = clock.monotonic()
        target = await self.resolve_target(request)
        store = self._spool if file.size_bytes is None else self._store
        return await store(request, target, file, started), target.is_new

    async def store(self, request: DavRequest, target: DavUploadTarget, file: IncomingFile) -> UploadResult:
        """Store a file of known size at a target that the caller has resolved. Raises: see `Uploads.upload`."""
        return await self._store(request, target, file, clock.monotonic())

    async def resolve_target(self, request: DavRequest) -> DavUploadTarget:
        """Return the upload target. Raises: see `read_operations.find_upload_target`."""
        read = self._db.quick_read if request.is_cheap else self._db.read
        target = await read(read_operations.find_upload_target, request)
        if target is None:
            target = await self._db.run(
                write_operations.prepare_upload_target, request, limits_from_settings(self._settings)
            )
        return target

    async def list_writable_shares(self, caller: Caller) -> list[str]:
        """Return the ID of one entry that the user can edit in each other user's drive."""
        shares = await self._db.read(change_tokens.list_received_shares, caller)
        return list({share.owner_email: share.entry_id for share in shares if share.permission == "write"}.values())

    async def _store(
        self, request: DavRequest, target: DavUploadTarget, file: IncomingFile, started: float
    ) -> UploadResult:
        """Store a file of known size, batching small files. Slow uploads recheck the locks at the end."""
        look_up = self._db.quick_read if request.is_cheap else self._db.read

        async def read() -> memoryview:
            data = await file.read()
            if not data and clock.monotonic() - started > LOCK_RECHECK_AFTER_S:
                await look_up(checks.check_still_unlocked, request)
            return data

        upload = make_upload_request(request, target, file)
        memory = self._reserve_for_group(request, upload.size_bytes)
        if memory is None:
            await self._groups.wait_for_earlier(upload)
            return await self._uploads.upload(upload, read)
        with memory:
            silence_s = self._settings.silence_s
            reader = ByteReader(read, upload.size_bytes, silence_s, UploadSizeWrong, count=lambda _: None)
            content = b"".join(await reader.take(upload.size_bytes))
            await reader.expect_end()
            return await self._groups.upload(SmallFile(upload, content))

    def _reserve_for_group(self, request: DavRequest, size_bytes: int) -> Share | None:
        """Reserve memory for a file to wait for its group in. Return None if it should be streamed instead."""
        if size_bytes <= ALWAYS_GROUPED_BYTES:
            share = Share(self._budget.arriving, ACCOUNT.get())
            share.add(size_bytes)
            return share
        # A stream is rejected before its content is sent. That matters on Android, which keeps retrying when the drive
        # is full, and sends one file at a time anyway.
        if size_bytes > MAX_FILE_BYTES or request.is_by_android:
            return None
        return self._budget.arriving.try_take(size_bytes)

    async def _spool(
        self, request: DavRequest, target: DavUploadTarget, file: IncomingFile, started: float
    ) -> UploadResult:
        """Spool a file of unknown size to the gateway's disk, up to the drive's free quota, then store it."""
        limit_bytes = await self._db.read(
            read_operations.get_upload_limit, request.caller, target, self._settings.keep_versions
        )
        received_bytes = 0
        read = with_access_checks(self._db, request.caller, target.parent_id, file.read)
        try:
            with open_spool(self._folder) as spool:
                while piece := await self._read_piece(read):
                    received_bytes += len(piece)
                    self._spooled_bytes[target.drive_id] += len(piece)
                    others_bytes = self._spooled_bytes[target.drive_id] - received_bytes
                    if received_bytes > limit_bytes - others_bytes:
                        needed = f"at least {format_size(received_bytes)}"
                        raise await self._db.read(
                            quota.build_exceeded_error,
                            request.caller,
                            target.drive_id,
                            request.names[-1],
                            needed,
                            limit_bytes - others_bytes,
                        )
                    await spool.write(piece)
                # From here on, these bytes are covered by the upload's quota reservation.
                self._spooled_bytes -= Counter({target.drive_id: received_bytes})
                received_bytes = 0
                complete = replace(file, size_bytes=spool.size_bytes, read=spool.read)
                return await self._store(request, target, complete, started)
        finally:
            self._spooled_bytes -= Counter({target.drive_id: received_bytes})

    async def _read_piece(self, read: Read) -> bytearray:
        """Buffer enough bytes to be worth writing. Return no bytes at the end of the stream. Raises: PeerSilent."""
        piece = bytearray()
        try:
            while len(piece) < PIECE_BYTES:
                data = await asyncio.wait_for(read(), self._settings.silence_s)
                if not data:
                    break
                piece += data
        except TimeoutError as error:
            raise PeerSilent(seconds=self._settings.silence_s) from error
        return piece
