"""Wait for work that must continue even if its caller is cancelled.

Since Python 3.14, `asyncio.shield` logs a traceback if the work fails after the cancellation, even for an expected
error.
"""

from __future__ import annotations

import asyncio
from typing import Any


async def run_shielded[T](work: asyncio.Future[T]) -> T:
    """Return the result of `work` or raise its exception. If the caller is cancelled, discard the outcome."""
    if not work.done():
        work.add_done_callback(retrieve_error)
        await asyncio.wait({work})
    return work.result()


def retrieve_error(work: asyncio.Future[Any]) -> None:
    """Retrieve a finished future's exception, so that the event loop doesn't log it as never retrieved."""
    if not work.cancelled():
        work.exception()
