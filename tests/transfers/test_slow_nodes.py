"""Test that transfers waiting for a node leave memory for other transfers and don't fetch anything twice."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.actions.transfers.held_chunk import MEMORY_S
from cloudgrpc.chunks.lanes import MEASURED_BYTES, Lane
from cloudgrpc.core.transfers.chunking import CHUNK_BYTES
from cloudgrpc.errors import NodeUnavailable
from support.metadata.transfers import (
    FILM,
    Gateway,
    cut,
    downloaded,
    reader,
    stored_film,
    three_nodes,
    upload_request,
)
from support.waiting import until

if TYPE_CHECKING:
    from cloudgrpc.meta.accounts.accounts import Caller
    from support.metadata.meta_database import Meta

pytestmark = pytest.mark.quick


def test_an_upload_that_waits_for_nodes_leaves_memory_to_other_accounts_and_to_downloads(
    database: Meta, alice: Caller
) -> None:
    stores = three_nodes(database)
    gateway = Gateway(database, stores)

    async def work() -> None:
        held = asyncio.Event()
        for store in stores.values():
            store.held_puts = held
        uploads = [
            asyncio.create_task(gateway.uploads.upload(upload_request(alice, name, len(FILM)), reader(cut(FILM))))
            for name in "abc"
        ]
        await until(lambda: gateway.budget.to_nodes.waiting >= 2)
        async with asyncio.timeout(20):
            with await gateway.budget.to_store(CHUNK_BYTES, "other"), await gateway.budget.to_send(CHUNK_BYTES):
                await until(lambda: gateway.budget.to_slow_nodes.taken >= CHUNK_BYTES)
                held.set()
        for upload in uploads:
            assert await downloaded(gateway, alice, (await upload).file_id) == FILM
        await gateway.whole_budget()

    asyncio.run(work())


def test_a_download_from_slow_nodes_has_memory_of_its_own_and_outlasts_a_pause_of_its_client(
    database: Meta, alice: Caller
) -> None:
    stores = three_nodes(database)
    gateway = Gateway(database, stores)

    async def work() -> None:
        opened = await gateway.downloads.open(alice, (await stored_film(gateway, alice)).file_id, length=CHUNK_BYTES)
        got = bytearray()
        for store in stores.values():
            await store.line.inward.run(MEASURED_BYTES, lambda: asyncio.sleep(0.2))

        async def write(piece: memoryview) -> None:
            if not got:
                assert not gateway.budget.from_nodes.taken
                await asyncio.sleep(3 * MEMORY_S)
                for store in stores.values():
                    store.is_away = True
            got.extend(piece)

        await gateway.downloads.send(opened, write)
        assert got == FILM[:CHUNK_BYTES]

    asyncio.run(work())


def test_chunks_use_an_unknown_line_in_turn_and_fail_together_but_small_ones_pass() -> None:
    async def work() -> None:
        lane, ends, begun = Lane(), asyncio.Event(), []

        async def transfer(name: str) -> str:
            begun.append(name)
            if name == "first":
                await ends.wait()
                raise NodeUnavailable(node_id="node1", reason="silent")
            return name

        chunks = [lane.start(CHUNK_BYTES, lambda name=name: transfer(name)) for name in ("first", "left", "last")]
        assert await lane.start(50_000, lambda: transfer("small")) == "small"
        chunks[1].cancel()
        ends.set()
        outcomes = await asyncio.gather(*chunks, return_exceptions=True)
        assert [type(one) for one in outcomes] == [NodeUnavailable, asyncio.CancelledError, NodeUnavailable]
        assert "last" not in begun
        assert lane.expected_s() == 0
        assert await lane.run(CHUNK_BYTES, lambda: transfer("later")) == "later"

    asyncio.run(work())
