"""Send small chunks for the same node in one message, because a call costs more than a small chunk.

As in a group commit, no chunk waits for others. The first is sent at once. Those that arrive during its call are sent
together afterwards.
"""

from __future__ import annotations

import asyncio
import itertools
from typing import TYPE_CHECKING

from cloudgrpc.errors import CloudError

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterable, Sequence

# One message carries at most this many chunks and bytes. The bytes are half of what gRPC allows.
AT_ONCE = 64
MAX_BYTES = 2 << 20
MAX_CALLS = 1


class PutBatcher:
    """Sends messages in batches.

    `send(messages)` sends several messages in one call and returns one outcome for each: None or the error.
    """

    def __init__(self, send: Callable[[Sequence[bytes]], Awaitable[list[CloudError | None]]]) -> None:
        self._send = send
        self._waiting: list[tuple[bytes, asyncio.Future[None]]] = []
        self._calls = 0
        # This set keeps the tasks alive, because the event loop holds only weak references to them.
        self._senders: set[asyncio.Task[None]] = set()

    async def put(self, message: bytes) -> None:
        """Send one message, perhaps together with others. Raises: the error for this message."""
        done: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._waiting.append((message, done))
        if self._calls < MAX_CALLS:
            self._calls += 1
            sender = asyncio.create_task(self._send_waiting())
            self._senders.add(sender)
            sender.add_done_callback(self._senders.discard)
        await done

    async def _send_waiting(self) -> None:
        """Send batches until no message waits, and hand each outcome to the `put` that waits for it."""
        while self._waiting:
            count = _count_fitting(message for message, _ in self._waiting)
            batch = self._waiting[:count]
            self._waiting = self._waiting[count:]
            for (_, done), outcome in zip(batch, await self._outcomes(batch), strict=True):
                if done.cancelled():
                    continue
                if outcome is None:
                    done.set_result(None)
                else:
                    done.set_exception(outcome)
        # No `await` may come between the check of the queue and this line: the next `put` must see that no sender runs.
        self._calls -= 1

    async def _outcomes(self, batch: Sequence[tuple[bytes, object]]) -> Sequence[BaseException | None]:
        """Send a batch and return one outcome for each message, whatever happens, because a caller waits for each."""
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
    """Return how many of the messages fit into one batch, at least one."""
    sums = itertools.accumulate(map(len, messages))
    return max(
        1, sum(1 for _ in itertools.takewhile(lambda length: length <= MAX_BYTES, itertools.islice(sums, AT_ONCE)))
    )
