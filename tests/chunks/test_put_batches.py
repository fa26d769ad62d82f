"""Test that small puts to a node are batched, and that each put gets its own result."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.chunks.put_batches import AT_ONCE, PutBatcher
from cloudgrpc.errors import CloudError, DiskFull, NodeUnavailable
from support.waiting import PATIENCE_S

if TYPE_CHECKING:
    from collections.abc import Sequence

pytestmark = pytest.mark.quick


class Node:
    """A fake node that records the batches it receives. Messages that start with "full" fail."""

    def __init__(self) -> None:
        self.batches: list[list[bytes]] = []

    async def send(self, messages: Sequence[bytes]) -> list[CloudError | None]:
        self.batches.append(list(messages))
        await asyncio.sleep(0)
        return [DiskFull(node_id="node1") if message.startswith(b"full") else None for message in messages]


def test_a_put_right_after_the_answer_to_the_last_is_answered_too() -> None:
    async def one_after_the_other() -> None:
        together = PutBatcher(Node().send)
        for number in range(50):
            await asyncio.wait_for(together.put(b"%d" % number), PATIENCE_S)

    asyncio.run(one_after_the_other())


def test_waiting_puts_are_sent_in_batches_and_in_order() -> None:
    node = Node()

    async def at_once() -> None:
        together = PutBatcher(node.send)
        await asyncio.wait_for(asyncio.gather(*(together.put(b"%03d" % number) for number in range(100))), PATIENCE_S)

    asyncio.run(at_once())
    assert [message for batch in node.batches for message in batch] == [b"%03d" % number for number in range(100)]
    assert max(map(len, node.batches)) == AT_ONCE
    assert len(node.batches) < 20


def test_one_that_fails_is_not_the_others_failure() -> None:
    async def at_once() -> list[BaseException | None]:
        together = PutBatcher(Node().send)
        puts = [together.put(message) for message in (b"a", b"full", b"b")]
        return await asyncio.wait_for(asyncio.gather(*puts, return_exceptions=True), PATIENCE_S)

    first, refused, last = asyncio.run(at_once())
    assert (first, last) == (None, None)
    assert isinstance(refused, DiskFull)


def test_a_node_out_of_reach_is_told_to_everyone_who_waits() -> None:
    async def nobody(_messages: Sequence[bytes]) -> list[CloudError | None]:
        raise NodeUnavailable(node_id="node1", reason="gone")

    async def at_once() -> list[BaseException | None]:
        together = PutBatcher(nobody)
        return await asyncio.gather(*(together.put(b"x") for _ in range(40)), return_exceptions=True)

    assert {type(outcome) for outcome in asyncio.run(at_once())} == {NodeUnavailable}


def test_a_node_that_tells_too_little_keeps_nobody_waiting() -> None:
    async def mute(_messages: Sequence[bytes]) -> list[CloudError | None]:
        return []

    async def put() -> None:
        await asyncio.wait_for(PutBatcher(mute).put(b"x"), PATIENCE_S)

    with pytest.raises(RuntimeError, match="every chunk"):
        asyncio.run(put())
