"""Batch small chunks for the same node, because request overhead outweighs the cost of a small chunk.

As in a group commit, no chunk waits for a batch to fill up. The first chunk is sent immediately, and any that arrive
during that request are sent together in the next one.
"""

from __future__ import annotations

import asyncio
import itertools
from typing import TYPE_CHECKING

from cloudgrpc.errors import CloudError, NodeUnavailable

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterable, Sequence

# Maximum chunks and bytes per batch. The byte limit is half of gRPC's message size limit.
MAX_CHUNKS = 64
MAX_BYTES = 2 << 20
MAX_CONCURRENT_REQUESTS = 1


class PutBatcher:
    """Sends messages in batches.

    `send(messages)` sends several messages in one request and returns one result per message: None or an error.
    """

    def __init__(self, send: Callable[[Sequence[bytes]], Awaitable[list[CloudError | None]]]) -> None:
        self._send = send
        self._waiting: list[tuple[bytes, asyncio.Future[None]]] = []
        self._calls = 0
        # Strong references to the tasks. The event loop only keeps weak ones.
        self._senders: set[asyncio.Task[None]] = set()

    async def put(self, message: bytes) -> None:
        """Send a message, possibly as part of a batch. Raises: the error for this message."""
        done: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._waiting.append((message, done))
        if self._calls < MAX_CONCURRENT_REQUESTS:
            self._calls += 1
            sender = asyncio.create_task(self._send_waiting())
            self._senders.add(sender)
            sender.add_done_callback(self._senders.discard)
        await done

    async def _send_waiting(self) -> None:
        """Send batches until the queue is empty, passing each result to the waiting `put` call."""
        while self._waiting:
            count = _count_fitting(message for message, _ in self._waiting)
            batch = self._waiting[:count]
            self._waiting = self._waiting[count:]
            outcomes = await self._send_batch(batch)
            if all(isinstance(outcome, NodeUnavailable) for outcome in outcomes):
                # Fail the waiting messages too, so that each batch doesn't have to time out in turn.
                outcomes = [*outcomes, *[outcomes[0]] * len(self._waiting)]
                batch += self._waiting
                self._waiting = []
            for (_, done), outcome in zip(batch, outcomes, strict=True):
                if done.cancelled():
                    continue
                if outcome is None:
                    done.set_result(None)
                else:
                    done.set_exception(outcome)
        # Don't `await` between the queue check and this line: the next `put` must see that no sender is running.
        self._calls -= 1

    async def _send_batch(self, batch: Sequence[tuple[bytes, object]]) -> Sequence[BaseException | None]:
        """Send a batch and return one result per message, even on failure, because each has a waiting caller."""
        try:
            outcomes = await self._send([message for message, _ in batch])
        except CloudError as error:
            return [error] * len(batch)
        except Exception as error:  # noqa: BLE001 - a put must not wait for ever
            return [RuntimeError(f"a request to a node failed: {error!r}")] * len(batch)
        if len(outcomes) != len(batch):
            return [RuntimeError("a node didn't return a result for every chunk")] * len(batch)
        return outcomes


def _count_fitting(messages: Iterable[bytes]) -> int:
    """Return how many of the messages fit in one batch (at least one)."""
    sums = itertools.accumulate(map(len, messages))
    return max(
        1, sum(1 for _ in itertools.takewhile(lambda length: length <= MAX_BYTES, itertools.islice(sums, MAX_CHUNKS)))
    )
