"""Test that transfers waiting for a node leave memory for other transfers and don't fetch anything twice."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.common.chunks.lanes import MIN_MEASURED_BYTES, TransferLane
from cloudgrpc.core.transfers.chunking import CHUNK_BYTES
from cloudgrpc.errors import NodeUnavailable
from cloudgrpc.gateway.actions.transfers.download_buffer import MAX_IN_MEMORY_S
from support.metadata.transfers import (
    FILM,
    Gateway,
    downloaded,
    reader,
    split_into_pieces,
    stored_film,
    three_nodes,
    upload_request,
)
from support.runs.waiting import async_wait_until

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from support.metadata.meta_database import Meta

pytestmark = pytest.mark.quick


def test_upload_waiting_for_nodes_leaves_memory_for_other_accounts_and_downloads(database: Meta, alice: Caller) -> None:
    stores = three_nodes(database)
    gateway = Gateway(database, stores)

    async def work() -> None:
        release = asyncio.Event()
        for store in stores.values():
            store.held_puts = release
        uploads = [
            asyncio.create_task(
                gateway.uploads.upload(upload_request(alice, name, len(FILM)), reader(split_into_pieces(FILM)))
            )
            for name in "abc"
        ]
        await async_wait_until(lambda: gateway.budget.to_nodes.waiting >= 2)
        async with asyncio.timeout(20):
            with (
                await gateway.budget.reserve_upload(CHUNK_BYTES, "other"),
                await gateway.budget.reserve_download(CHUNK_BYTES),
            ):
                await async_wait_until(lambda: gateway.budget.to_slow_nodes.taken >= CHUNK_BYTES)
                release.set()
        for upload in uploads:
            assert await downloaded(gateway, alice, (await upload).file_id) == FILM
        await gateway.wait_for_free_budget()

    asyncio.run(work())


def test_download_from_slow_nodes_uses_separate_pool_and_survives_client_pause(database: Meta, alice: Caller) -> None:
    stores = three_nodes(database)
    gateway = Gateway(database, stores)

    async def work() -> None:
        opened = await gateway.downloads.open(alice, (await stored_film(gateway, alice)).file_id, length=CHUNK_BYTES)
        received = bytearray()
        for store in stores.values():
            await store.line.inward.run(MIN_MEASURED_BYTES, lambda: asyncio.sleep(0.2))

        async def write(piece: memoryview) -> None:
            if not received:
                assert not gateway.budget.from_nodes.taken
                await asyncio.sleep(3 * MAX_IN_MEMORY_S)
                for store in stores.values():
                    store.is_away = True
            received.extend(piece)

        await gateway.downloads.send(opened, write)
        assert received == FILM[:CHUNK_BYTES]

    asyncio.run(work())


def test_unmeasured_lane_queues_chunks_and_fails_them_together_except_small_ones() -> None:
    async def work() -> None:
        lane, release, started = TransferLane(), asyncio.Event(), []

        async def transfer(name: str) -> str:
            started.append(name)
            if name == "first":
                await release.wait()
                raise NodeUnavailable(node_id="node1", reason="silent")
            return name

        chunks = [lane.start(CHUNK_BYTES, lambda name=name: transfer(name)) for name in ("first", "left", "last")]
        assert await lane.start(50_000, lambda: transfer("small")) == "small"
        chunks[1].cancel()
        release.set()
        outcomes = await asyncio.gather(*chunks, return_exceptions=True)
        assert [type(outcome) for outcome in outcomes] == [NodeUnavailable, asyncio.CancelledError, NodeUnavailable]
        assert "last" not in started
        assert lane.estimate_duration_s() == 0
        assert await lane.run(CHUNK_BYTES, lambda: transfer("later")) == "later"

    asyncio.run(work())
