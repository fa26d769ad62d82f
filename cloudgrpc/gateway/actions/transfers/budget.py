"""The memory budget, in bytes, shared by all transfers in this process. Accounts take turns to use it.

Each purpose has its own pool, so small files never wait behind chunks, downloads never wait behind uploads, and chunks
on fast nodes never wait behind chunks on slow ones. A chunk that's still arriving is only charged for the bytes
received so far.
"""

from __future__ import annotations

import asyncio
from contextlib import contextmanager
from typing import TYPE_CHECKING

from cloudgrpc.common.system.fair_semaphore import PATIENCE, FairSemaphore, QueueDelay
from cloudgrpc.core.transfers.chunking import CHUNK_BYTES

if TYPE_CHECKING:
    from collections.abc import Iterator

    from cloudgrpc.common.system.fair_semaphore import Share

# Transfers up to this size (saves, thumbnails and previews) use the pool for small transfers.
SMALL_BYTES = 512 << 10

# The budget is the gateway's memory divided by this. Each byte in the budget can use up to three bytes of real memory:
# gRPC copies a chunk for each node, and the allocator holds on to freed memory.
MEMORY_PER_BYTE = 10
MIN_BYTES = 64 << 20
MAX_BYTES = 1 << 30

# The maximum number of chunks that one account can have in a pool. More wouldn't make its transfers any faster.
MAX_CHUNKS_PER_ACCOUNT = 5

# A chunk that waits longer than this for a node moves to the pool for slow nodes.
LAGGING_S = 2.0

BUSY_BYTES = 8 * CHUNK_BYTES

# The maximum number of chunks waiting on disk. Each uses an open file and 2 MiB on average.
MAX_SPOOLED_CHUNKS = 2000

# The combined limit on spooled chunks for the visitors to all of an account's links.
MAX_SPOOLED_FOR_VISITORS = 1000

# The combined limit on spooled chunks for all uploads from one account, or from one visitor's browser.
MAX_SPOOLED_PER_SENDER = 12


def deprioritise_if_large(size_bytes: int) -> None:
    """Lower the current task's database priority if it's uploading a large file."""
    if size_bytes > SMALL_BYTES:
        PATIENCE.set(QueueDelay.LARGE_UPLOAD)


class MemoryBudget:
    """The memory pools for transfers. `memory_bytes` is this gateway's share of the machine's memory."""

    def __init__(self, memory_bytes: int) -> None:
        total_bytes = min(max(memory_bytes // MEMORY_PER_BYTE, MIN_BYTES), MAX_BYTES)

        def create_pool(sixteenths: int, chunks_per_account: int) -> FairSemaphore:
            """Create a pool with this fraction of the budget, capped so that one account can't fill it."""
            capacity = total_bytes * sixteenths // 16
            return FairSemaphore(capacity, min(chunks_per_account * CHUNK_BYTES, capacity * 5 // 6))

        # Nothing waits for this pool, because bytes that don't fit are spooled to disk. It also holds zip listings,
        # and small files that are waiting for their group.
        self.arriving = create_pool(sixteenths=5, chunks_per_account=8)
        self.small = create_pool(sixteenths=1, chunks_per_account=1)
        self.to_nodes = create_pool(sixteenths=3, chunks_per_account=MAX_CHUNKS_PER_ACCOUNT)
        self.to_slow_nodes = create_pool(sixteenths=2, chunks_per_account=3)
        self.from_nodes = create_pool(sixteenths=3, chunks_per_account=MAX_CHUNKS_PER_ACCOUNT)
        self.from_slow_nodes = create_pool(sixteenths=2, chunks_per_account=3)
        # These two count chunks waiting on disk, not bytes.
        self.spooled = FairSemaphore(MAX_SPOOLED_CHUNKS, MAX_SPOOLED_PER_SENDER)
        self.visitor_spooled = FairSemaphore(MAX_SPOOLED_CHUNKS, MAX_SPOOLED_FOR_VISITORS)

    @property
    def pools(self) -> dict[str, FairSemaphore]:
        """Return the pools, keyed by their labels in the metrics, which must never change."""
        return {
            "arriving": self.arriving,
            "small": self.small,
            "to_nodes": self.to_nodes,
            "to_slow_nodes": self.to_slow_nodes,
            "from_nodes": self.from_nodes,
            "from_slow_nodes": self.from_slow_nodes,
            "spooled": self.spooled,
            "visitor_spooled": self.visitor_spooled,
        }

    @property
    def busy(self) -> float:
        """How busy the gateway is with transfers, from 0 to 1."""
        return min(1.0, (self.small.taken + self.to_nodes.taken + self.from_nodes.taken) / BUSY_BYTES)

    async def reserve_upload(self, length: int, account: str, *, is_lagging: bool = False) -> Share:
        """Wait for memory to upload `length` bytes to nodes.

        Here and in the methods below, `is_lagging` means that a node is known to be slow.
        """
        pool = self._choose_pool(length, self.to_slow_nodes if is_lagging else self.to_nodes)
        return await pool.take(length, account)

    async def reserve_download(self, length: int, *, is_lagging: bool = False) -> Share:
        """Wait for memory to download `length` bytes from a node."""
        return await self._choose_pool(length, self.from_slow_nodes if is_lagging else self.from_nodes).take(length)

    def try_reserve_prefetch(self, length: int, *, is_lagging: bool = False) -> Share | None:
        """Reserve memory for a prefetch, or return None if other transfers may need it more."""
        pool = self._choose_pool(length, self.from_slow_nodes if is_lagging else self.from_nodes)
        leaves_space_for_another = pool.taken + 2 * length <= pool.capacity
        return pool.try_take(length) if leaves_space_for_another else None

    def try_reserve_spare(self, length: int) -> Share | None:
        """Reserve memory for bytes that are only kept to save work, or return None if incoming chunks may need it."""
        leaves_half_free = 2 * (self.arriving.taken + length) <= self.arriving.capacity
        return self.arriving.try_take(length, account="") if leaves_half_free else None

    @contextmanager
    def demote_if_slow(self, share: Share) -> Iterator[None]:
        """Move a reservation to the pool for slow nodes if the `with` block waits too long for a node.

        This frees its memory for transfers with fast nodes. `share.turns` is the pool that it's currently in.
        """

        async def demote_after_delay() -> None:
            await asyncio.sleep(LAGGING_S)
            await share.move_to(self.to_slow_nodes if share.turns is self.to_nodes else self.from_slow_nodes)

        is_in_fast_pool = share.turns in {self.to_nodes, self.from_nodes}
        demotion = asyncio.create_task(demote_after_delay()) if is_in_fast_pool else None
        try:
            yield
        finally:
            if demotion:
                demotion.cancel()

    def _choose_pool(self, length: int, large_pool: FairSemaphore) -> FairSemaphore:
        return self.small if length <= SMALL_BYTES else large_pool
