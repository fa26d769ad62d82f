"""Test that small puts to a node are batched, and that each put gets its own result."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.common.chunks.put_batches import MAX_CHUNKS, PutBatcher
from cloudgrpc.errors import CloudError, DiskFull, NodeUnavailable
from support.runs.waiting import PATIENCE_S

if TYPE_CHECKING:
    from collections.abc import Sequence

pytestmark = pytest.mark.quick


class BatchRecordingNode:
    """A fake node that records the batches it receives. Messages that start with "full" fail."""

    def __init__(self) -> None:
        self.batches: list[list[bytes]] = []

    async def send(self, messages: Sequence[bytes]) -> list[CloudError | None]:
        self.batches.append(list(messages))
        await asyncio.sleep(0)
        return [DiskFull(node_id="node1") if message.startswith(b"full") else None for message in messages]


def test_back_to_back_puts_all_complete() -> None:
    async def put_sequentially() -> None:
        batcher = PutBatcher(BatchRecordingNode().send)
        for number in range(50):
            await asyncio.wait_for(batcher.put(b"%d" % number), PATIENCE_S)

    asyncio.run(put_sequentially())


def test_queued_puts_are_sent_in_batches_and_in_order() -> None:
    node = BatchRecordingNode()

    async def put_concurrently() -> None:
        batcher = PutBatcher(node.send)
        await asyncio.wait_for(asyncio.gather(*(batcher.put(b"%03d" % number) for number in range(100))), PATIENCE_S)

    asyncio.run(put_concurrently())
    assert [message for batch in node.batches for message in batch] == [b"%03d" % number for number in range(100)]
    assert max(map(len, node.batches)) == MAX_CHUNKS
    assert len(node.batches) < 20


def test_failed_put_does_not_fail_rest_of_batch() -> None:
    async def put_concurrently() -> list[BaseException | None]:
        batcher = PutBatcher(BatchRecordingNode().send)
        puts = [batcher.put(message) for message in (b"a", b"full", b"b")]
        return await asyncio.wait_for(asyncio.gather(*puts, return_exceptions=True), PATIENCE_S)

    first, rejected, last = asyncio.run(put_concurrently())
    assert (first, last) == (None, None)
    assert isinstance(rejected, DiskFull)


def test_unreachable_node_fails_all_queued_puts() -> None:
    async def send_unreachable(_messages: Sequence[bytes]) -> list[CloudError | None]:
        raise NodeUnavailable(node_id="node1", reason="gone")

    async def put_concurrently() -> list[BaseException | None]:
        batcher = PutBatcher(send_unreachable)
        return await asyncio.gather(*(batcher.put(b"x") for _ in range(40)), return_exceptions=True)

    assert {type(outcome) for outcome in asyncio.run(put_concurrently())} == {NodeUnavailable}


def test_puts_queued_behind_a_timeout_do_not_wait_for_another() -> None:
    batches = []

    async def time_out_once(messages: Sequence[bytes]) -> list[CloudError | None]:
        batches.append(messages)
        if len(batches) == 1:
            raise NodeUnavailable(node_id="node1", reason="no response within 10 s")
        return [None] * len(messages)

    async def put_concurrently() -> list[BaseException | None]:
        batcher = PutBatcher(time_out_once)
        outcomes = await asyncio.gather(*(batcher.put(b"x") for _ in range(3 * MAX_CHUNKS)), return_exceptions=True)
        await batcher.put(b"later")
        return outcomes

    assert {type(outcome) for outcome in asyncio.run(put_concurrently())} == {NodeUnavailable}
    assert batches[1:] == [[b"later"]]


def test_put_fails_instead_of_hanging_if_node_returns_too_few_results() -> None:
    async def send_without_results(_messages: Sequence[bytes]) -> list[CloudError | None]:
        return []

    async def put() -> None:
        await asyncio.wait_for(PutBatcher(send_without_results).put(b"x"), PATIENCE_S)

    with pytest.raises(RuntimeError, match="every chunk"):
        asyncio.run(put())
