"""Wait for a condition. The timeout is only there to stop a test that hangs."""

from __future__ import annotations

import asyncio
import time
from typing import TYPE_CHECKING, TypeVar

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

T = TypeVar("T")

# Long enough for a busy machine to detect an unresponsive node (which takes 15 seconds) and react.
PATIENCE_S = 60.0


def wait_until(
    condition: Callable[[], T], what: str = "", seconds: float = PATIENCE_S, describe: Callable[[], str] = str
) -> T:
    """Poll `condition` and return its first truthy result.

    After `seconds`, fail with a message containing `what` and the output of `describe`.
    """
    intervals = _poll_intervals(what, seconds, describe)
    while not (result := condition()):
        time.sleep(next(intervals))
    return result


async def async_wait_until(
    condition: Callable[[], T], what: str = "", seconds: float = PATIENCE_S, describe: Callable[[], str] = str
) -> T:
    """Poll `condition` like `wait_until`, but without blocking the event loop."""
    intervals = _poll_intervals(what, seconds, describe)
    while not (result := condition()):
        await asyncio.sleep(next(intervals))
    return result


def _poll_intervals(what: str, seconds: float, describe: Callable[[], str]) -> Iterator[float]:
    """Yield increasing poll intervals, so that short waits end promptly and long ones use little CPU."""
    start = time.monotonic()
    while (waited_s := time.monotonic() - start) < seconds:
        yield min(0.05, 0.005 + waited_s / 20)
    raise AssertionError(f"not within {seconds:g} s: {what or 'what was waited for'}\n{describe()}")
