"""Transfers that wait for a node: they leave the memory to others, and fetch nothing twice."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.actions.transfers.budget import CHUNKS_IN_FLIGHT, LAGGING_S
from cloudgrpc.actions.transfers.downloads import PATIENCE_S
from cloudgrpc.chunks.lanes import Lane
from cloudgrpc.core.transfers.chunking import CHUNK_BYTES
from cloudgrpc.errors import NodeUnavailable
from support.metadata.transfers import FILM, Gateway, downloaded, stored_film, three_nodes, until

if TYPE_CHECKING:
    from cloudgrpc.meta.accounts.accounts import Caller
    from support.metadata.meta_database import Meta

pytestmark = pytest.mark.quick


def test_uploads_that_wait_for_nodes_give_their_memory_to_others(database: Meta, alice: Caller) -> None:
    stores = three_nodes(database)
    gateway = Gateway(database, stores)

    async def work() -> None:
        held = asyncio.Event()
        for store in stores.values():
            store.held_puts = held
        upload = asyncio.create_task(stored_film(gateway, alice))
        await until(lambda: sum(store.puts_begun for store in stores.values()) == 8)
        await gateway.whole_budget(alice.account_id)
        held.set()
        assert await downloaded(gateway, alice, (await upload).file_id) == FILM

    asyncio.run(work())


def test_a_download_from_slow_nodes_gives_its_memory_to_others_and_outlasts_a_pause_of_its_client(
    database: Meta, alice: Caller
) -> None:
    stores = three_nodes(database)
    gateway = Gateway(database, stores)

    async def work() -> None:
        opened = await gateway.downloads.open(alice, (await stored_film(gateway, alice)).file_id, length=CHUNK_BYTES)
        held, got = asyncio.Event(), bytearray()
        for store in stores.values():
            store.held_reads = dict.fromkeys(store.chunks, held)

        async def write(piece: memoryview) -> None:
            if not got:
                reads = gateway.reads
                await asyncio.sleep(3 * PATIENCE_S)
                assert gateway.reads == reads
                for store in stores.values():
                    store.is_away = True
            got.extend(piece)

        download = asyncio.create_task(gateway.downloads.send(opened, write))
        await until(lambda: gateway.budget.busy > 0)
        async with asyncio.timeout(10 * LAGGING_S):
            taken = [await gateway.budget.take_to_send() for _ in range(CHUNKS_IN_FLIGHT)]
        for slot in taken:
            slot.release()
        held.set()
        await download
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
