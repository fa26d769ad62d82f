"""Test that parts which arrive out of order are digested without being read back, within the memory budget."""

import asyncio

import pytest
from blake3 import blake3

from cloudgrpc.gateway.actions.transfers import part_digests
from cloudgrpc.gateway.actions.transfers.budget import MemoryBudget
from cloudgrpc.gateway.actions.transfers.part_digests import MAX_EARLY_CHUNKS, PartDigests
from cloudgrpc.gateway.actions.transfers.upload_digests import UploadDigests
from support.runs.waiting import async_wait_until

pytestmark = pytest.mark.quick


def digest_in_turn(chunks, budget):
    """Add each pair of a position and its content, which is also its ID. Return the running digest."""
    digests = UploadDigests()

    async def work():
        parts = PartDigests(digests, budget)
        for position, content in chunks:
            await parts.add("upload", position, content, [memoryview(content.encode())], checksums=None, may_wait=True)

    asyncio.run(work())
    return digests.get_latest("upload")


@pytest.mark.parametrize(
    "chunks",
    [
        [(2, "c"), (0, "a"), (3, "d"), (1, "b")],
        [(2, "stale"), (2, "c"), (3, "d"), (0, "a"), (1, "b")],
        [(0, "a"), (1, "stale"), (3, "d"), (1, "b"), (2, "c")],
    ],
)
def test_chunks_in_any_order_are_digested_in_file_order(chunks):
    budget = MemoryBudget(0)
    content = digest_in_turn(chunks, budget)
    assert (content.digest, content.covers_chunks("abcd")) == (f"blake3:{blake3(b'abcd').hexdigest()}", True)
    assert budget.arriving.taken == 0


def test_early_chunks_are_limited_in_number():
    chunks = [(position, "x") for position in [*range(1, MAX_EARLY_CHUNKS + 5), 0]]
    assert digest_in_turn(chunks, MemoryBudget(0)).position == MAX_EARLY_CHUNKS + 1


def test_early_chunk_leaves_half_the_pool_to_incoming_chunks():
    budget = MemoryBudget(0)
    budget.arriving.try_take(budget.arriving.capacity // 2, "another account")
    assert digest_in_turn([(1, "b"), (0, "a")], budget).position == 1


def test_early_chunk_frees_its_memory_if_its_turn_never_comes(monkeypatch):
    monkeypatch.setattr(part_digests, "MAX_WAIT_S", 0)
    budget = MemoryBudget(0)

    async def work():
        await PartDigests(UploadDigests(), budget).add(
            "upload", 1, "b", [memoryview(b"b")], checksums=None, may_wait=True
        )
        assert budget.arriving.taken == 1
        await async_wait_until(lambda: not budget.arriving.taken, "the chunk to expire")

    asyncio.run(work())
