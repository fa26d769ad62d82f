"""Hold a fetched chunk until its readers have sent it to their clients.

A slow client can take minutes to receive one chunk. Keeping the chunk in memory that long would starve other transfers,
and dropping it would mean fetching it twice. Instead, the chunk stays in memory briefly and then spills to a temporary
file on disk (a spool).
"""

from __future__ import annotations

import asyncio
from contextlib import ExitStack, suppress
from typing import TYPE_CHECKING

from cloudgrpc.common.network.rpc import PIECE_BYTES
from cloudgrpc.errors import ServerFull
from cloudgrpc.gateway.actions.transfers.spool import MIN_RESERVE_BYTES, open_spool

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Sequence

    from cloudgrpc.common.system.fair_semaphore import Share
    from cloudgrpc.gateway.actions.transfers.spool import SpoolFile
    from cloudgrpc.gateway.actions.transfers.upload_receiver import TransferContext

    # A chunk's content, split into pieces of PIECE_BYTES.
    Bytes = Sequence[memoryview]

# The longest a chunk stays in memory before it spills to disk.
MAX_IN_MEMORY_S = 0.5

# While other transfers are waiting for memory, a chunk spills early if no one has read it for this long.
IDLE_S = 0.1

# Chunks up to this size never spill. A slow client holds this much outside the memory budget anyway.
SMALL_BYTES = 256 << 10


class DownloadBuffer:
    """Runs `fetch`, which returns a chunk of `length` bytes, and lets any number of readers read the result.

    `share` is the memory that the caller has reserved for the chunk. If it's None, the fetch waits for memory first.
    `is_lagging` means that the chunk comes from a slow node, which uses a separate pool in the budget.
    """

    def __init__(
        self,
        context: TransferContext,
        length: int,
        fetch: Callable[[], Awaitable[Bytes]],
        share: Share | None,
        *,
        is_lagging: bool,
    ) -> None:
        self.readers = 0
        # Set when the chunk has arrived or the fetch has failed.
        self.settled = asyncio.Event()
        self._budget = context.budget
        self._spool_folder = context.spool_folder
        self._length = length
        self._reservation = share
        self._pieces: Bytes = ()
        self._was_read = False
        self._spool: SpoolFile | None = None
        self._files = ExitStack()
        self._error: Exception | None = None
        self._task = asyncio.create_task(self._run(fetch, is_lagging=is_lagging))

    @property
    def is_in_memory(self) -> bool:
        return bool(self._pieces)

    @property
    def is_gone(self) -> bool:
        """Whether the fetch failed, or the chunk was dropped because there was no space on disk or in memory."""
        return self.settled.is_set() and not (self._pieces or self._spool)

    async def read(self, offset: int, max_bytes: int) -> memoryview | None:
        """Return some bytes starting at `offset`, or None if the chunk has to be fetched again.

        Raises: the same errors as `fetch`.
        """
        await self.settled.wait()
        if self._error:
            raise self._error
        self._was_read = True
        if self._pieces:
            index, start = divmod(offset, PIECE_BYTES)
            return self._pieces[index][start : start + max_bytes]
        if self._spool:
            with suppress(OSError):
                data = await asyncio.to_thread(self._spool.read_at, offset, max_bytes)
                if data:
                    return data
        # The spool is missing or unreadable. Clearing it makes `is_gone` true, so that no new reader joins this chunk.
        self._spool = None
        return None

    def close(self) -> None:
        """Cancel the fetch, and free the memory and the spool."""
        self._task.cancel()
        self._pieces = ()
        self._release_memory()
        # Closing a file flushes its buffer, which fails if the disk is full.
        with suppress(OSError):
            self._files.close()

    async def _run(self, fetch: Callable[[], Awaitable[Bytes]], *, is_lagging: bool) -> None:
        """Reserve memory, fetch the chunk, wake the readers, and later move a large chunk to disk to free memory."""
        share = self._reservation or await self._budget.reserve_download(self._length, is_lagging=is_lagging)
        self._reservation = share
        try:
            with self._budget.demote_if_slow(share):
                self._pieces = await fetch()
        except Exception as error:  # noqa: BLE001 - each reader raises it
            self._error = error
        except asyncio.CancelledError:
            # `close` has released the share, but `demote_if_slow` may have acquired it again in another pool since
            # then.
            share.release()
            raise
        self.settled.set()
        if self._pieces and self._length > SMALL_BYTES:
            await self._wait_for_fast_readers()
            await self._spill()
        else:
            # The fetch failed, or the chunk is small enough to keep outside the memory budget.
            self._release_memory()

    async def _wait_for_fast_readers(self) -> None:
        """Wait for MAX_IN_MEMORY_S, or less if no one is reading the chunk and other transfers need its memory."""
        for _ in range(round(MAX_IN_MEMORY_S / IDLE_S)):
            self._was_read = False
            await asyncio.sleep(IDLE_S)
            # `turns` is the memory pool that the reservation came from.
            is_memory_wanted = self._reservation and self._reservation.turns.waiting
            if is_memory_wanted and not self._was_read:
                return

    async def _spill(self) -> None:
        """Move the chunk to disk. If the disk is full, keep it in spare memory if possible, or drop it."""
        with suppress(OSError, ServerFull):
            spool = self._files.enter_context(open_spool(self._spool_folder, MIN_RESERVE_BYTES))
            for piece in self._pieces:
                await spool.write(piece)
            self._spool = spool
        self._release_memory()
        # If the write failed, borrow from the pool for slow nodes, which fast downloads don't wait for.
        self._reservation = None if self._spool else self._budget.try_reserve_prefetch(self._length, is_lagging=True)
        if not self._reservation:
            self._pieces = ()

    def _release_memory(self) -> None:
        if self._reservation:
            self._reservation.release()
