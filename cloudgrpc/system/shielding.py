"""Wait for work that must go on if its caller is cancelled.

Since Python 3.14, `asyncio.shield` logs a traceback if such work then fails, even with an expected error.
"""

from __future__ import annotations

import asyncio
from typing import Any, TypeVar

T = TypeVar("T")


async def shielded(work: asyncio.Future[T]) -> T:
    """Return the result of `work`, or raise its error. If the caller is cancelled, its outcome is discarded."""
    if not work.done():
        work.add_done_callback(retrieve_error)
        await asyncio.wait({work})
    return work.result()


def retrieve_error(work: asyncio.Future[Any]) -> None:
    """Retrieve the error of ended work, because the event loop reports errors that nobody retrieved."""
    if not work.cancelled():
        work.exception()
