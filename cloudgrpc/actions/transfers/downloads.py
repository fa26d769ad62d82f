"""Download files. The gateway fetches each chunk once, and verifies it before sending any of its bytes."""

from __future__ import annotations

import asyncio
import collections
import contextlib
import functools
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.actions.transfers.fetches import Fetches
from cloudgrpc.actions.transfers.held_chunk import MEMORY_S, SMALL_BYTES
from cloudgrpc.actions.transfers.read_ahead import ReadAhead
from cloudgrpc.actions.transfers.recheck import Recheck
from cloudgrpc.actions.transfers.small_downloads import SmallDownloads
from cloudgrpc.chunks.cache import Priority
from cloudgrpc.core import faults
from cloudgrpc.core.transfers.chunking import CHUNK_BYTES, DIRECT_BYTES, chunk_count
from cloudgrpc.errors import (
    ChunkCorrupt,
    ChunkMissing,
    CopiesUnreachable,
    DataLost,
    InvalidField,
    Missing,
    NodeUnavailable,
    PeerSilent,
)
from cloudgrpc.meta.files import chunk_lists, dates, files
from cloudgrpc.meta.links.visits import Guest
from cloudgrpc.meta.transfers import access
from cloudgrpc.network.rpc import PIECE_BYTES
from cloudgrpc.system import clock

if TYPE_CHECKING:
    from collections.abc import AsyncGenerator, Awaitable, Callable, Sequence

    from cloudgrpc.actions.transfers.held_chunk import Bytes, HeldChunk
    from cloudgrpc.actions.transfers.intake import Parts
    from cloudgrpc.core.transfers.preconditions import DateHistory
    from cloudgrpc.meta.files.chunk_lists import Piece
    from cloudgrpc.meta.files.descriptions import File
    from cloudgrpc.meta.files.tree import Person
    from cloudgrpc.meta.links.traffic import Payer

    # Returns when the client is ready for more bytes.
    Write = Callable[[memoryview], Awaitable[None]]

# The number of chunks looked up per query, covering 128 MiB of a file. On SQLite the query runs in the event loop, so
# it must be quick.
PIECES_PER_QUERY = 32

# A download starts by holding the minimum number of chunks, and increases that to the maximum if it has to wait.
MIN_AT_ONCE = 2
MAX_AT_ONCE = 5

# A client that takes longer than this to receive a piece is sent smaller pieces.
SLOW_S = 1.0

# The piece size used when progress is only visible per whole piece. Even a very slow client can receive one in time.
SLOW_PIECE_BYTES = 64 << 10


@dataclass(frozen=True)
class Opened:
    """A byte range of a file that's ready to be sent."""

    reader: Person
    file: File
    offset: int
    length: int
    # The result of `Gate.admit`. It has no default, so that a file can't be opened without the access check.
    payer: Payer | None
    # The first chunk, if it was looked up together with the file.
    first: Piece | None = None
    # The position of the content's first chunk. This is non-zero for the small copy of a video.
    first_position: int = 0

    @property
    def end(self) -> int:
        return self.offset + self.length

    @property
    def suits_direct(self) -> bool:
        return self.file.seal is not None and self.length > DIRECT_BYTES and self.payer is None

    def priority(self, piece: Piece) -> Priority | None:
        """Return a chunk's cache priority if it's likely to be needed again, otherwise None.

        Caching every chunk would slow down large downloads.
        """
        # A link's visitors tend to arrive in bursts, and they all want the same chunks.
        is_public = isinstance(self.reader, Guest) or self.payer is not None
        if is_public:
            return Priority.CONTENT

        # A player requests many ranges, and the next range often starts or ends in this range's first or last chunk.
        is_video = self.file.media is not None and self.file.media.kind == "video"
        is_read_in_ranges = is_video or self.length < self.file.size_bytes
        first_index = self.offset // CHUNK_BYTES
        last_index = chunk_count(self.end) - 1
        index = piece.position - self.first_position
        if is_read_in_ranges and index in {first_index, last_index}:
            return Priority.CONTENT
        return None


@dataclass(frozen=True)
class Chunks:
    """A file's chunks, in order.

    `page(after, limit)` is a query for up to `limit` chunks after a position. For `priority`, see `Fetches.hold`.
    Without `priority`, every chunk is fetched from a node, which proves that it's stored.
    """

    # The file's name.
    name: str
    count: int
    page: Callable[[int, int], list[Piece]]
    priority: Callable[[Piece], Priority | None] | None = None


@dataclass
class _Reading:
    """One reader's reference to a chunk of the file `name`."""

    fetches: Fetches
    name: str
    piece: Piece
    priority: Priority | None
    is_proof: bool
    held: HeldChunk | None = None

    async def hold(self, earlier: int = 0) -> bool:
        self.held = await self.fetches.hold(self.piece, self.priority, is_proof=self.is_proof, earlier=earlier)
        return self.held is not None

    def close(self) -> None:
        if self.held:
            self.fetches.release(self.piece, self.held)
        self.held = None

    async def read(self, offset: int, max_bytes: int = PIECE_BYTES) -> memoryview:
        """Return some of the chunk's bytes, starting at `offset`. Raises: DataLost, CopiesUnreachable."""
        try:
            while (data := await self.held.read(offset, max_bytes) if self.held else None) is None:
                self.close()
                await self.hold()
        except NodeUnavailable as error:
            raise CopiesUnreachable(name=self.name) from error
        except (ChunkMissing, ChunkCorrupt) as error:
            raise DataLost(name=self.name) from error
        return data

    async def read_all(self) -> Bytes:
        pieces = []
        offset = 0
        while offset < self.piece.length:
            pieces.append(await self.read(offset))
            offset += len(pieces[-1])
        return pieces


class Downloads:
    """Opens files and sends them to clients. Pass `fetches` to share chunk fetches with other downloads."""

    def __init__(self, parts: Parts, fetches: Fetches | None = None) -> None:
        self.fetches = fetches or Fetches(parts)
        self.gate = parts.gate
        self._db = parts.db
        self._silence_s = parts.silence_s
        self._batches = SmallDownloads(parts)
        self._ahead = ReadAhead(parts.db, self._batches)
        self._count: Callable[[int], object] = parts.meters.transferred_bytes.labels("out").inc

    async def open(
        self, person: Person, file_id: str, version: int = 0, offset: int = 0, length: int | None = None
    ) -> Opened:
        """Look up a byte range of a file, ready for `send`.

        Use `version` 0 for the latest version, and `length` None for the rest of the file. The range never extends past
        the end of the file.

        Raises: Missing, InvalidField, and the same errors as `Gate.admit`.
        """
        for field, value in (("version", version), ("offset", offset), ("length", length)):
            if value is not None and value < 0:
                raise InvalidField(field=field, reason=faults.Negative())
        file = await self._db.look(files.find_file, person, file_id, version)
        left = file.size_bytes - offset
        if left < 0:
            raise InvalidField(field="offset", reason=f"is past the end of the file ({file.size_bytes} bytes)")
        payer = await self.gate.admit(person, file)
        return Opened(person, file, offset, left if length is None else min(length, left), payer)

    async def date_history(self, opened: Opened) -> DateHistory:
        return await self._db.read(dates.history, opened.reader, opened.file)

    async def send(self, opened: Opened, write: Write, delivered_bytes: Callable[[], int] = lambda: 0) -> None:
        """Send the bytes in pieces to `write`, which returns when the client is ready for more.

        A client doesn't time out while `delivered_bytes()` keeps increasing, however long a piece takes.

        Raises: DataLost (a chunk has no good copy), CopiesUnreachable, Missing (purged during the download),
        PeerSilent, and the same errors as `access.check_download`.
        """
        if not opened.length:
            return
        file = opened.file
        offset = opened.offset
        first = opened.first_position
        piece_bytes = PIECE_BYTES
        page = functools.partial(chunk_lists.pieces, file.version_id, seal=file.seal)
        chunks = Chunks(file.name, first + chunk_count(opened.end), page, opened.priority)
        recheck = Recheck(self._db, functools.partial(access.check_download, opened.reader, file))
        async with contextlib.aclosing(self._readings(chunks, first + offset // CHUNK_BYTES)) as readings:
            async for reading in readings:
                start = (reading.piece.position - first) * CHUNK_BYTES
                while offset < min(opened.end, start + reading.piece.length):
                    data = await reading.read(offset - start, min(piece_bytes, opened.end - offset))
                    await recheck.admit(len(data))
                    self.gate.count(opened.payer, len(data), has_more=offset + len(data) < opened.end)
                    began = clock.monotonic()
                    await self.pass_on(write, data, delivered_bytes)
                    if clock.monotonic() - began > SLOW_S:
                        piece_bytes = SMALL_BYTES if delivered_bytes() else SLOW_PIECE_BYTES
                    offset += len(data)

    async def small(self, opened: Opened) -> bytes | None:
        """Return all the bytes if the file is no larger than a stalled client may hold anyway, otherwise None.

        Raises: the same errors as `send`.
        """
        file = opened.file
        piece = opened.first
        if piece is None or file.size_bytes > SLOW_PIECE_BYTES:
            return None
        content = await self._ahead.content(file, piece)
        if content is None:
            content = await self.piece(file.name, piece, opened.priority(piece))
        self._count(opened.length)
        self.gate.count(opened.payer, opened.length)
        return content[opened.offset : opened.end]

    async def batch(self, person: Person, file_ids: Sequence[str]) -> list[tuple[File, bytes]]:
        """Download a batch of small files. See `SmallDownloads.download`."""
        return await self._batches.download(person, file_ids)

    async def piece(
        self, name: str, piece: Piece, priority: Priority | None = None, *, is_proof: bool = False
    ) -> bytes:
        """Return one chunk of the file `name`, using `Fetches.hold`. Raises: DataLost, CopiesUnreachable."""
        with contextlib.closing(_Reading(self.fetches, name, piece, priority, is_proof)) as reading:
            return b"".join(await reading.read_all())

    async def read(self, chunks: Chunks, position: int) -> AsyncGenerator[tuple[Piece, Bytes]]:
        """Yield the chunks in order, starting at `position`. The caller must close the generator.

        Raises: DataLost, CopiesUnreachable, Missing, and any error from `chunks.page`.
        """
        async with contextlib.aclosing(self._readings(chunks, position)) as readings:
            async for reading in readings:
                yield reading.piece, await reading.read_all()

    async def pass_on(self, write: Write, piece: memoryview, delivered_bytes: Callable[[], int]) -> None:
        """Send a single piece in the same way as `send`. Raises: PeerSilent."""
        loop = asyncio.get_running_loop()
        timer: asyncio.TimerHandle

        def check(before: int) -> None:
            nonlocal timer
            if (delivered := delivered_bytes()) > before:
                timer = loop.call_later(self._silence_s, check, delivered)
            else:
                silence.reschedule(loop.time())

        # Delay the first check until the buffers between the gateway and the client have filled up.
        timer = loop.call_later(MEMORY_S, check, -1)
        try:
            async with asyncio.timeout(None) as silence:
                await write(piece)
        except TimeoutError:
            raise PeerSilent(seconds=self._silence_s) from None
        finally:
            timer.cancel()
        self._count(len(piece))

    async def _readings(self, chunks: Chunks, position: int) -> AsyncGenerator[_Reading]:
        """Yield each chunk once its fetch has finished, and prefetch the next few."""
        ahead = collections.deque[_Reading]()
        at_once = MIN_AT_ONCE
        pieces = self._pieces(chunks, position)
        try:
            upcoming = await anext(pieces, None)
            while upcoming or ahead:
                while upcoming and len(ahead) < at_once:
                    priority = chunks.priority(upcoming) if chunks.priority else None
                    reading = _Reading(self.fetches, chunks.name, upcoming, priority, is_proof=not chunks.priority)
                    if not await reading.hold(len(ahead)):
                        break
                    ahead.append(reading)
                    if upcoming := await anext(pieces, None):
                        # Let this fetch choose its node, so that the next fetch sees that node as busy.
                        await asyncio.sleep(0)
                held = ahead[0].held
                if held and not held.settled.is_set():
                    at_once = min(at_once + 1, MAX_AT_ONCE)
                    with contextlib.suppress(TimeoutError):
                        async with asyncio.timeout(MEMORY_S):
                            await held.settled.wait()
                    if not held.settled.is_set():
                        continue
                yield ahead[0]
                # If the chunk is no longer in memory, the client is slower than the nodes and doesn't need extra
                # read-ahead.
                if not (held and held.is_in_memory):
                    at_once = MIN_AT_ONCE
                ahead.popleft().close()
        finally:
            for reading in ahead:
                reading.close()
            await pieces.aclose()

    async def _pieces(self, chunks: Chunks, position: int) -> AsyncGenerator[Piece]:
        """Yield the chunks' database records from `position` onwards, reading them in pages. Raises: Missing."""
        while position < chunks.count:
            page = await self._db.look(chunks.page, position - 1, min(PIECES_PER_QUERY, chunks.count - position))
            if not page:
                raise Missing(what=chunks.name)
            for piece in page:
                # A gap means that the file was purged during the download and its rows are being deleted.
                if piece.position != position:
                    raise Missing(what=chunks.name)
                yield piece
                position += 1
