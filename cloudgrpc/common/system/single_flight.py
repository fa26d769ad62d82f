"""Let concurrent callers share one slow call, with a timeout."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Any

from cloudgrpc.common.system.shielding import retrieve_error

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine


class SingleFlight[T]:
    """Runs a slow call once on behalf of all concurrent callers.

    `work` is the slow call, and `seconds` is how long each caller waits for it.
    """

    def __init__(self, work: Callable[[], Coroutine[Any, Any, T]], seconds: float) -> None:
        self._work = work
        self._seconds = seconds
        self._running: asyncio.Task[T] | None = None

    async def get_result(self) -> T:
        """Return the result of the call in progress, starting a new call if there isn't one.

        Raises: TimeoutError, and anything that `work` raises.
        """
        if self._running is None or self._running.done():
            self._running = asyncio.create_task(self._work())
            self._running.add_done_callback(retrieve_error)
        running = self._running
        await asyncio.wait({running}, timeout=self._seconds)
        if not running.done():
            raise TimeoutError
        return running.result()

    async def close(self) -> None:
        """Wait for the call in progress to finish."""
        if self._running is not None:
            await asyncio.wait({self._running})
