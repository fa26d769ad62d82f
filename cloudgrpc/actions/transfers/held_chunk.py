"""Hold a fetched chunk for its readers: in memory for a moment, and then on the disk for as long as they need.

So a slow client neither keeps memory that others wait for, nor has a chunk fetched twice.
"""

from __future__ import annotations

import asyncio
from contextlib import ExitStack, suppress
from typing import TYPE_CHECKING

from cloudgrpc.actions.transfers.spool import MIN_RESERVE_BYTES, spooled
from cloudgrpc.errors import BodyTooLarge
from cloudgrpc.network.rpc import PIECE_BYTES

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Sequence

    from cloudgrpc.actions.transfers.intake import Parts
    from cloudgrpc.actions.transfers.spool import Spool
    from cloudgrpc.system.turns import Share

    Bytes = Sequence[memoryview]  # of a chunk, in pieces of PIECE_BYTES

MEMORY_S = 0.5  # the longest time in memory
IDLE_S = 0.1  # the same without a read, if others wait for memory
SMALL_BYTES = 256 << 10  # a slow client holds as much outside the budget, so a shorter chunk stays in memory


class HeldChunk:
    """A chunk of `length` bytes that `fetch` returns. `share`: its memory, or None to wait for that.

    `is_lagging`: it is expected to wait for a slow node.
    """

    def __init__(
        self, parts: Parts, length: int, fetch: Callable[[], Awaitable[Bytes]], share: Share | None, *, is_lagging: bool
    ) -> None:
        self.readers = 0
        self.settled = asyncio.Event()  # the chunk has arrived, or cannot be fetched
        self._budget = parts.budget
        self._spool_folder = parts.spool_folder
        self._length = length
        self._share = share
        self._pieces: Bytes = ()
        self._was_read = False
        self._spool: Spool | None = None
        self._files = ExitStack()
        self._error: Exception | None = None
        self._task = asyncio.create_task(self._run(fetch, is_lagging=is_lagging))

    @property
    def is_in_memory(self) -> bool:
        return bool(self._pieces)

    @property
    def is_gone(self) -> bool:
        """Whether the chunk could not be fetched, or found no place to wait."""
        return self.settled.is_set() and not (self._pieces or self._spool)

    async def read(self, offset: int, max_bytes: int) -> memoryview | None:
        """Return some bytes from `offset` on, or None if the chunk must be fetched again. Raises: as `fetch`."""
        await self.settled.wait()
        if self._error:
            raise self._error
        self._was_read = True
        if self._pieces:
            return self._pieces[offset // PIECE_BYTES][offset % PIECE_BYTES :][:max_bytes]
        with suppress(OSError):
            data = await asyncio.to_thread(self._spool.read_at, offset, max_bytes) if self._spool else None
            if data:
                return data
        self._spool = None
        return None

    def close(self) -> None:
        self._task.cancel()
        self._pieces = ()
        self._release()
        with suppress(OSError):  # a full disk refuses the file's buffer
            self._files.close()

    async def _run(self, fetch: Callable[[], Awaitable[Bytes]], *, is_lagging: bool) -> None:
        share = self._share or await self._budget.to_send(self._length, is_lagging=is_lagging)
        self._share = share
        try:
            with self._budget.making_way(share):
                self._pieces = await fetch()
        except Exception as error:  # noqa: BLE001 - each reader raises it
            self._error = error
        except asyncio.CancelledError:
            share.release()  # it may have moved since `close`
            raise
        self.settled.set()
        if self._pieces and self._length > SMALL_BYTES:
            await self._leave_memory()
        else:
            self._release()

    async def _leave_memory(self) -> None:
        for _ in range(round(MEMORY_S / IDLE_S)):
            self._was_read = False
            await asyncio.sleep(IDLE_S)
            if not self._was_read and self._share and self._share.turns.waiting:
                break
        with suppress(OSError, BodyTooLarge):
            spool = self._files.enter_context(spooled(self._spool_folder, MIN_RESERVE_BYTES))
            for piece in self._pieces:
                await spool.write(piece)
            self._spool = spool
        # With a full disk, only memory that is to spare keeps the chunk.
        self._release()
        self._share = None if self._spool else self._budget.ahead(self._length, is_lagging=True)
        if not self._share:
            self._pieces = ()

    def _release(self) -> None:
        if self._share:
            self._share.release()
