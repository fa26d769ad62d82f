"""Write a file at a path, for both WebDAV and S3. Small files are committed in groups."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.common.system import clock
from cloudgrpc.common.system.fair_semaphore import ACCOUNT, Share
from cloudgrpc.errors import UploadSizeWrong
from cloudgrpc.gateway.actions.transfers.small_uploads import SmallFile
from cloudgrpc.gateway.actions.transfers.upload_groups import MAX_FILE_BYTES, UploadGroups
from cloudgrpc.gateway.actions.transfers.upload_receiver import ByteReader

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from cloudgrpc.gateway.actions.transfers.budget import MemoryBudget
    from cloudgrpc.gateway.actions.transfers.upload_receiver import Read
    from cloudgrpc.gateway.actions.transfers.uploads import Uploads
    from cloudgrpc.gateway.meta.transfers.path_writes import FileDetails, PathWrite
    from cloudgrpc.gateway.meta.transfers.uploads import UploadResult

# Uploads that take longer than this check for new locks before committing.
LOCK_RECHECK_AFTER_S = 0.1

# A connection's own buffer holds this much, so streaming such a file when memory is short would save nothing.
ALWAYS_GROUPED_BYTES = 64 << 10


@dataclass(frozen=True)
class IncomingFile:
    """A file sent by a client. If its size is None, `read` must raise an error when the connection drops."""

    size_bytes: int | None
    read: Read
    details: FileDetails


class PathWriter:
    def __init__(self, uploads: Uploads, groups: UploadGroups, budget: MemoryBudget, *, silence_s: float) -> None:
        self._uploads = uploads
        self._groups = groups
        self._budget = budget
        self._silence_s = silence_s

    async def write(
        self, write: PathWrite, file: IncomingFile, check_unlocked: Callable[[], Awaitable[None]], checked_at_s: float
    ) -> UploadResult:
        """Store a file of known size.

        `checked_at_s` is the monotonic time at which the path's locks were checked. A slow upload calls
        `check_unlocked` once its content has arrived.

        Raises: see `Uploads.upload` and `check_unlocked`.
        """

        async def read() -> memoryview:
            data = await file.read()
            if not data and clock.monotonic() - checked_at_s > LOCK_RECHECK_AFTER_S:
                await check_unlocked()
            return data

        upload = write.to_request(file.size_bytes or 0, file.details)
        memory = self._reserve_for_group(write, upload.size_bytes)
        if memory is None:
            await self._groups.wait_for_earlier(upload)
            return await self._uploads.upload(upload, read)
        with memory:
            reader = ByteReader(read, upload.size_bytes, self._silence_s, UploadSizeWrong, count=lambda _: None)
            content = b"".join(await reader.take(upload.size_bytes))
            await reader.expect_end()
            return await self._groups.upload(SmallFile(upload, content))

    def _reserve_for_group(self, write: PathWrite, size_bytes: int) -> Share | None:
        """Reserve memory for a file to wait for its group in. Return None if it should be streamed instead."""
        if size_bytes <= ALWAYS_GROUPED_BYTES:
            share = Share(self._budget.arriving, ACCOUNT.get())
            share.add(size_bytes)
            return share
        # Only a stream is rejected before its content is sent.
        if size_bytes > MAX_FILE_BYTES or write.needs_early_rejection:
            return None
        return self._budget.arriving.try_take(size_bytes)
