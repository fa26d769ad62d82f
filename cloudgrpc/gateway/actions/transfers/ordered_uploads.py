"""Receive a resumable upload sequentially, in parts of any length.

Complete chunks go to nodes. The remaining bytes, called the upload's tail, are kept in the database until a later part
completes their chunk.
"""

from __future__ import annotations

import asyncio
from collections import deque
from typing import TYPE_CHECKING

from cloudgrpc.core.transfers.chunking import CHUNK_BYTES, count_chunks
from cloudgrpc.errors import PartSizeWrong, PeerSilent, TooManySlow, UploadMoved
from cloudgrpc.gateway.actions.transfers.access_recheck import with_access_checks
from cloudgrpc.gateway.actions.transfers.upload_receiver import EMPTY
from cloudgrpc.gateway.meta.transfers import upload_tails

if TYPE_CHECKING:
    from cloudgrpc.gateway.actions.transfers.upload_receiver import Read, TransferContext
    from cloudgrpc.gateway.actions.transfers.upload_sessions import UploadSessions
    from cloudgrpc.gateway.meta.files.tree import Principal
    from cloudgrpc.gateway.meta.transfers.upload_sessions import Session
    from cloudgrpc.gateway.meta.transfers.upload_tails import OrderedUploadProgress

# The number of tail bytes stored per transaction. They're held in memory outside the budget.
BATCH_BYTES = 256 << 10


class OrderedUploads:
    def __init__(self, context: TransferContext, sessions: UploadSessions) -> None:
        self.sessions = sessions
        self._db = context.db
        self._silence_s = context.silence_s

    async def set_metadata(self, upload_id: str, metadata: str) -> None:
        await self._db.run(upload_tails.set_metadata, upload_id, metadata)

    async def find(self, principal: Principal, upload_id: str) -> OrderedUploadProgress:
        """Return an upload's progress. Raises: the same errors as `UploadSessions.find`."""
        return await self._db.read(upload_tails.get_progress, principal, upload_id, await self.sessions.get_quorum())

    async def put(
        self, principal: Principal, session: Session, offset: int, length: int | None, read: Read
    ) -> OrderedUploadProgress:
        """Store a part that starts at `offset`, and return the upload's new progress.

        `length` is None if unknown. `read` must not go past the end of the file, and must raise an error if the
        connection is lost.

        Raises: UploadMoved, TooManySlow, and any error from `UploadSessions.put`.
        """
        part = _RequestPart(read, offset, self._silence_s)
        # A part of unknown length is assumed to complete a chunk, which means reading the whole tail back. Peek to find
        # the length of a short part, so that it can just be appended to the tail.
        if length is None:
            first = await part.peek(BATCH_BYTES)
            length = first if first < BATCH_BYTES else None
        end = session.size_bytes if length is None else offset + length
        chunks_end = end if end == session.size_bytes else end - end % CHUNK_BYTES
        if chunks_end > offset:
            try:
                await self._put_chunks(principal, session, part, chunks_end)
            except PartSizeWrong:
                if length is not None:
                    raise
                part.rewind()
        try:
            await self._put_tail(principal, session, part)
        except UploadMoved, TooManySlow:
            # Ignore the error if the upload has advanced. The client will continue from the new offset.
            if (await self.find(principal, session.upload_id)).offset <= offset:
                raise
        return await self.find(principal, session.upload_id)

    async def _put_chunks(self, principal: Principal, session: Session, part: _RequestPart, end: int) -> None:
        """Store complete chunks up to offset `end`. The first chunk starts with the tail left by earlier parts."""
        first, tail_bytes = divmod(part.offset, CHUNK_BYTES)

        async def read() -> memoryview:
            nonlocal tail_bytes
            # Don't read the tail until now, when the chunk has its share of the memory budget.
            if tail_bytes:
                tail_bytes = 0
                return memoryview(await self._db.read(upload_tails.read, session, first * CHUNK_BYTES, part.offset))
            return await part.read(end - part.offset) if part.offset < end else EMPTY

        await self.sessions.put(principal, session.upload_id, first, count_chunks(end) - first, read)

    async def _put_tail(self, principal: Principal, session: Session, part: _RequestPart) -> None:
        """Append the rest of a part to the upload's tail, where the database keeps an incomplete chunk's bytes."""
        read = with_access_checks(self._db, principal, session.parent_id, part.read_batch)
        while data := bytes(await read()):
            quorum = await self.sessions.get_quorum()
            offset = part.offset - len(data)
            await self._db.run(
                upload_tails.append,
                principal,
                session.upload_id,
                offset,
                data,
                quorum=quorum,
                lease_us=self.sessions.get_lease_us(principal),
            )


class _RequestPart:
    """The body of one request. `offset` is the file offset of the next byte to be read."""

    def __init__(self, read: Read, offset: int, silence_s: float) -> None:
        self.offset = offset
        self._read = read
        self._silence_s = silence_s
        self._ahead = deque[memoryview]()
        # The bytes read since the last complete chunk.
        self._chunk_parts: list[memoryview] = []

    async def peek(self, length: int) -> int:
        """Wait until `length` bytes are buffered, and return how many are. Fewer means the stream has ended.

        Raises: PeerSilent.
        """
        buffered = sum(map(len, self._ahead))
        try:
            while buffered < length:
                async with asyncio.timeout(self._silence_s):
                    if not (data := await self._read()):
                        break
                self._ahead.append(data)
                buffered += len(data)
        except TimeoutError as error:
            raise PeerSilent(seconds=self._silence_s) from error
        return buffered

    async def read(self, max_bytes: int) -> memoryview:
        """Return the next bytes without crossing a chunk boundary, or an empty view at the end."""
        if not self._ahead and not await self.peek(1):
            return EMPTY
        data = self._take(min(max_bytes, CHUNK_BYTES - self.offset % CHUNK_BYTES))
        self._chunk_parts.append(data)
        if not self.offset % CHUNK_BYTES or len(data) == max_bytes:
            self._chunk_parts.clear()
        return data

    async def read_batch(self) -> memoryview:
        end = self.offset + min(await self.peek(BATCH_BYTES), BATCH_BYTES)
        batch = bytearray()
        while self.offset < end:
            batch += self._take(end - self.offset)
        return memoryview(batch)

    def rewind(self) -> None:
        """Put back the bytes that `read` returned for an incomplete chunk."""
        self.offset -= sum(map(len, self._chunk_parts))
        self._ahead.extendleft(reversed(self._chunk_parts))
        self._chunk_parts.clear()

    def _take(self, max_bytes: int) -> memoryview:
        data = self._ahead.popleft()
        if len(data) > max_bytes:
            self._ahead.appendleft(data[max_bytes:])
        self.offset += min(len(data), max_bytes)
        return data[:max_bytes]
