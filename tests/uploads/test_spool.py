"""Tests that data spooled to the gateway's disk is encrypted, never fills it, and needs few thread switches."""

from __future__ import annotations

import asyncio
import errno
import io
import shutil
import tempfile
from concurrent.futures import Future, ThreadPoolExecutor
from types import SimpleNamespace
from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc.errors import ServerFull
from cloudgrpc.gateway.actions.transfers.budget import MemoryBudget
from cloudgrpc.gateway.actions.transfers.spool import MEMORY_BYTES, PIECE_BYTES, SpoolFile, open_spool
from cloudgrpc.gateway.actions.transfers.upload_buffer import UploadBuffer

if TYPE_CHECKING:
    from collections.abc import AsyncIterator
    from pathlib import Path

pytestmark = pytest.mark.quick


def test_spool_on_full_disk_rejects_first_bytes_beyond_memory(tmp_path: Path) -> None:
    with open_spool(tmp_path, min_reserve_bytes=1 << 60) as spool:
        spool.write_sync(bytes(MEMORY_BYTES))
        with pytest.raises(ServerFull):
            spool.write_sync(b"x")


def test_spool_on_disk_without_inodes_says_that_server_is_full(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def fail(**_options: object) -> None:
        raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr(tempfile, "TemporaryFile", fail)
    with open_spool(tmp_path, 0, 0) as spool, pytest.raises(ServerFull):
        spool.write_sync(bytes(MEMORY_BYTES + 1))


def test_spool_uses_small_disk_until_status_calls_it_low(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    disk = SimpleNamespace(total=2000 << 20, free=401 << 20)
    monkeypatch.setattr(shutil, "disk_usage", lambda _folder: disk)
    with open_spool(tmp_path) as spool:
        spool.write_sync(bytes(PIECE_BYTES))
        spool.write_sync(b"x")
        disk.free = 399 << 20
        with pytest.raises(ServerFull):
            spool.write_sync(b"x")


class CountingThreads(ThreadPoolExecutor):
    calls = 0

    def submit(self, *args: Any, **kwargs: Any) -> Future[Any]:
        self.calls += 1
        return super().submit(*args, **kwargs)


def test_spooled_chunk_needs_one_disk_call_to_write_and_one_to_read(tmp_path: Path) -> None:
    pieces = [bytes([number]) * 250_000 for number in range(12)]
    content = b"".join(pieces)
    threads = CountingThreads()

    async def arriving() -> AsyncIterator[memoryview]:
        for piece in pieces:
            yield memoryview(piece)

    async def receive() -> list[memoryview]:
        asyncio.get_running_loop().set_default_executor(threads)
        budget = MemoryBudget(memory_bytes=0)
        # Leave enough memory for everything except the last piece.
        await budget.arriving.take(budget.arriving.capacity - len(content) + 1, "others")
        chunk = UploadBuffer(
            budget, len(content), "alice", device=None, is_lagging=lambda: False, folder=tmp_path, spool_wait_s=60
        )
        parts, _ = await chunk.receive(arriving())
        return parts

    assert b"".join(asyncio.run(receive())) == content
    assert threads.calls == 2


def test_spools_never_write_plaintext_or_reuse_a_keystream(tmp_path: Path) -> None:
    files = io.BytesIO(), io.BytesIO()
    for file in files:
        spool = SpoolFile(file, tmp_path, reserve_bytes=0, min_reserve_bytes=0)
        spool.write_sync(bytes(32))
        spool.write_sync(bytes(32))
    assert len({file.getvalue()[start : start + 16] for file in files for start in range(0, 64, 16)}) == 8
