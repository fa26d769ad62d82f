"""Tests that data spooled to the gateway's disk never fills it, and needs few thread switches."""

from __future__ import annotations

import asyncio
from concurrent.futures import Future, ThreadPoolExecutor
from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc.actions.transfers.arriving_chunk import ArrivingChunk
from cloudgrpc.actions.transfers.budget import Budget
from cloudgrpc.actions.transfers.spool import MEMORY_BYTES, spooled
from cloudgrpc.errors import BodyTooLarge

if TYPE_CHECKING:
    from collections.abc import AsyncIterator
    from pathlib import Path

pytestmark = pytest.mark.quick


def test_a_full_disk_takes_not_even_the_first_bytes_that_leave_the_memory(tmp_path: Path) -> None:
    with spooled(tmp_path, min_reserve_bytes=1 << 60) as spool:
        spool.write_now(bytes(MEMORY_BYTES))
        with pytest.raises(BodyTooLarge):
            spool.write_now(b"x")


class CountingThreads(ThreadPoolExecutor):
    calls = 0

    def submit(self, *args: Any, **kwargs: Any) -> Future[Any]:
        self.calls += 1
        return super().submit(*args, **kwargs)


def test_a_chunk_that_outgrows_the_memory_takes_one_call_to_the_disk_and_one_back(tmp_path: Path) -> None:
    pieces = [bytes([number]) * 250_000 for number in range(12)]
    content = b"".join(pieces)
    threads = CountingThreads()

    async def arriving() -> AsyncIterator[memoryview]:
        for piece in pieces:
            yield memoryview(piece)

    async def receive() -> list[memoryview]:
        asyncio.get_running_loop().set_default_executor(threads)
        budget = Budget(memory_bytes=0)
        # Leave enough memory for everything except the last piece.
        await budget.arriving.take(budget.arriving.capacity - len(content) + 1, "others")
        chunk = ArrivingChunk(
            budget, len(content), "alice", device=None, is_lagging=lambda: False, folder=tmp_path, spool_wait_s=60
        )
        parts, _ = await chunk.receive(arriving())
        return parts

    assert b"".join(asyncio.run(receive())) == content
    assert threads.calls == 2
