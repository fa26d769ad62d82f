"""Read large bodies from a connection in large pieces, without a copy.

For a plain protocol, the event loop reads at most 256 kB at a time and copies them.
"""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from collections.abc import Callable

LEAST_BYTES, MOST_BYTES = 16 << 10, 1 << 20


class LargeReads(asyncio.BufferedProtocol):
    """Wrap a protocol, whose `data_received` then gets views that it may keep.

    `awaited()` returns how many bytes the protocol is waiting for, or 0 if it does not know.
    """

    def __init__(self, inner: Any, awaited: Callable[[], int]) -> None:
        self._inner = inner
        self._awaited = awaited
        self._free = memoryview(b"")

    def get_buffer(self, _sizehint: int) -> memoryview:
        if not self._free:
            self._free = memoryview(bytearray(max(LEAST_BYTES, min(self._awaited(), MOST_BYTES))))
        return self._free

    def buffer_updated(self, nbytes: int) -> None:
        data, self._free = self._free[:nbytes], self._free[nbytes:]
        self._inner.data_received(data)

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._inner.connection_made(transport)

    def connection_lost(self, exc: Exception | None) -> None:
        self._inner.connection_lost(exc)

    def pause_writing(self) -> None:
        self._inner.pause_writing()

    def resume_writing(self) -> None:
        self._inner.resume_writing()
