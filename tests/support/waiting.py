"""Wait for a condition. The limit only ends a test that hangs."""

from __future__ import annotations

import asyncio
import time
from typing import TYPE_CHECKING, TypeVar

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

T = TypeVar("T")

# Long enough for a busy machine to notice a silent node, which takes 15 seconds, and to act on it.
PATIENCE_S = 60.0


def wait_until(
    condition: Callable[[], T], what: str = "", seconds: float = PATIENCE_S, describe: Callable[[], str] = str
) -> T:
    """Return the first true result of `condition`. After `seconds`, fail with `what` and the text of `describe`."""
    pauses = _pauses(what, seconds, describe)
    while not (result := condition()):
        time.sleep(next(pauses))
    return result


async def until(
    condition: Callable[[], T], what: str = "", seconds: float = PATIENCE_S, describe: Callable[[], str] = str
) -> T:
    """Do what `wait_until` does, within an event loop."""
    pauses = _pauses(what, seconds, describe)
    while not (result := condition()):
        await asyncio.sleep(next(pauses))
    return result


def _pauses(what: str, seconds: float, describe: Callable[[], str]) -> Iterator[float]:
    """Yield pauses that grow with the wait, so that short waits end promptly and long ones cost little CPU."""
    began = time.monotonic()
    while (waited_s := time.monotonic() - began) < seconds:
        yield min(0.05, 0.005 + waited_s / 20)
    raise AssertionError(f"not within {seconds:g} s: {what or 'what was waited for'}\n{describe()}")
