"""Tests that an upload session's content is verified as a whole.

Chunks are only read back from the nodes if their digest is unknown.
"""

from __future__ import annotations

import asyncio
from contextlib import suppress
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.core.transfers.chunking import CHUNK_BYTES
from cloudgrpc.errors import (
    UploadBusy,
    UploadDiffers,
    UploadEnded,
    UploadUnfinished,
)
from cloudgrpc.gateway.meta.transfers.upload_sessions import ChunkSpan
from support.metadata.transfers import (
    DIGEST,
    FILM,
    FakeNode,
    Gateway,
    begin,
    block_reads,
    downloaded,
    three_nodes,
)
from support.runs.waiting import async_wait_until

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from support.metadata.meta_database import Meta

pytestmark = pytest.mark.quick


@pytest.fixture
def stores(database: Meta, alice: Caller) -> dict[str, FakeNode]:
    return three_nodes(database)


@pytest.fixture
def gateway(database: Meta, stores: dict[str, FakeNode]) -> Gateway:
    return Gateway(database, stores)


def test_chunks_sent_in_order_through_one_gateway_are_not_read_back(gateway: Gateway, alice: Caller) -> None:
    async def work() -> None:
        session = await begin(gateway, alice)
        for first, count in ((0, 1), (1, 2), (3, 1)):
            await gateway.put(alice, session, first, count)
        answer = await gateway.sessions.finish(alice, session.upload_id, DIGEST)
        assert (answer.digest, gateway.reads) == (DIGEST, 0)
        assert await downloaded(gateway, alice, answer.file_id) == FILM

    asyncio.run(work())


@pytest.mark.lengthy
@pytest.mark.parametrize(("way", "reads"), [("another gateway", 4), ("out of order", 2), ("partly out of order", 1)])
def test_chunks_sent_out_of_order_or_through_another_gateway_are_read_back(
    database: Meta, gateway: Gateway, stores: dict[str, FakeNode], alice: Caller, way: str, reads: int
) -> None:
    async def work() -> None:
        session, last = await begin(gateway, alice), gateway
        if way == "another gateway":
            await gateway.put(alice, session, 0, 2)
            last = Gateway(database, stores)
            await last.put(alice, session, 2, 2)
        elif way == "out of order":
            await gateway.put(alice, session, 2, 2)
            await gateway.put(alice, session, 0, 2)
        else:
            for first in (0, 1, 3, 2):
                await gateway.put(alice, session, first, 1)
        answer = await last.sessions.finish(alice, session.upload_id, DIGEST)
        assert answer.digest == DIGEST
        assert last.reads == reads
        assert await downloaded(last, alice, answer.file_id) == FILM

    asyncio.run(work())


def test_concurrent_streams_of_one_upload_give_correct_digest(gateway: Gateway, alice: Caller) -> None:
    async def work() -> None:
        session = await begin(gateway, alice)
        await asyncio.gather(gateway.put(alice, session, 0, 2), gateway.put(alice, session, 2, 2))
        assert (await gateway.sessions.finish(alice, session.upload_id, DIGEST)).digest == DIGEST

    asyncio.run(work())


def test_verification_uses_resent_chunk(gateway: Gateway, alice: Caller) -> None:
    """The gateway only knows the digest of the chunk that was replaced."""

    async def work() -> None:
        session = await begin(gateway, alice)
        wrong = bytes(CHUNK_BYTES)
        await gateway.put(alice, session, 0, 4, wrong + FILM[CHUNK_BYTES:])
        await gateway.put(alice, session, 0, 1)
        assert (await gateway.sessions.finish(alice, session.upload_id, DIGEST)).digest == DIGEST
        assert gateway.reads == 3

    asyncio.run(work())


def test_verification_detects_chunk_replaced_through_another_gateway(
    database: Meta, gateway: Gateway, stores: dict[str, FakeNode], alice: Caller
) -> None:
    async def work() -> None:
        session = await begin(gateway, alice)
        await gateway.put(alice, session, 0, 4, bytes(CHUNK_BYTES) + FILM[CHUNK_BYTES:])
        await Gateway(database, stores).put(alice, session, 0, 1)
        assert (await gateway.sessions.finish(alice, session.upload_id, "")).digest == DIGEST
        assert gateway.reads == 4

    asyncio.run(work())


def test_checksum_mismatch_discards_upload(database: Meta, gateway: Gateway, alice: Caller) -> None:
    async def work() -> None:
        session = await begin(gateway, alice)
        await gateway.put(alice, session, 0, 4, bytes(CHUNK_BYTES) + FILM[CHUNK_BYTES:])
        with pytest.raises(UploadDiffers):
            await gateway.sessions.finish(alice, session.upload_id, DIGEST)
        with pytest.raises(UploadEnded):
            await gateway.sessions.find(alice, session.upload_id)

    asyncio.run(work())
    assert database.used(alice.account_id) == (0, 0)


def test_chunk_lost_before_finish_must_be_resent(
    database: Meta, gateway: Gateway, stores: dict[str, FakeNode], alice: Caller
) -> None:
    async def work() -> None:
        session = await begin(gateway, alice)
        await gateway.put(alice, session, 0, 4)
        ((lost,),) = database.rows("SELECT chunk_id FROM upload_chunk WHERE position = 2")
        for store in stores.values():
            store.chunks.pop(lost, None)
        last = Gateway(database, stores)
        with pytest.raises(UploadUnfinished, match="1 of its 4 chunks"):
            await last.sessions.finish(alice, session.upload_id, DIGEST)
        assert (await last.sessions.find(alice, session.upload_id)).stored == (ChunkSpan(0, 2), ChunkSpan(3, 1))
        await last.put(alice, session, 2, 1)
        answer = await last.sessions.finish(alice, session.upload_id, DIGEST)
        assert await downloaded(last, alice, answer.file_id) == FILM
        await last.nodes.close()

    asyncio.run(work())


def test_retry_of_cancelled_finish_continues_reading_back(
    database: Meta, gateway: Gateway, stores: dict[str, FakeNode], alice: Caller
) -> None:
    async def work() -> None:
        session = await begin(gateway, alice)
        await gateway.put(alice, session, 0, 4)
        last = Gateway(database, stores)
        ((fourth,),) = database.rows("SELECT chunk_id FROM upload_chunk WHERE position = 3")
        held = block_reads(stores, fourth)
        finishing = asyncio.create_task(last.sessions.finish(alice, session.upload_id, DIGEST))
        await async_wait_until(lambda: last.sessions._digests.get_latest(session.upload_id).position == 3)
        finishing.cancel()
        with suppress(asyncio.CancelledError):
            await finishing
        held.set()
        assert (await last.sessions.finish(alice, session.upload_id, DIGEST)).digest == DIGEST
        assert last.reads == 4, "nothing is read twice"

    asyncio.run(work())


def test_finish_fails_without_data_loss_if_chunk_is_resent_meanwhile(
    database: Meta, gateway: Gateway, stores: dict[str, FakeNode], alice: Caller
) -> None:
    async def work() -> None:
        session = await begin(gateway, alice)
        await gateway.put(alice, session, 0, 4)
        ((fourth,),) = database.rows("SELECT chunk_id FROM upload_chunk WHERE position = 3")
        held = block_reads(stores, fourth)
        last = Gateway(database, stores)
        finishing = asyncio.create_task(last.sessions.finish(alice, session.upload_id, ""))
        await async_wait_until(lambda: last.sessions._digests.get_latest(session.upload_id).position == 3)
        await gateway.put(alice, session, 0, 1)
        held.set()
        with pytest.raises(UploadBusy):
            await finishing
        assert (await last.sessions.finish(alice, session.upload_id, DIGEST)).digest == DIGEST

    asyncio.run(work())
