"""Remember the chunks a node has deleted for as long as a ticket could still be used to rewrite them.

They don't need to be persisted, because all tickets become invalid when the node's process exits.
"""

from __future__ import annotations

import threading
from collections import OrderedDict
from typing import TYPE_CHECKING

from cloudgrpc.core.transfers.tickets import REQUEST_TIMEOUT_MS, TICKET_LIFETIME_MS

if TYPE_CHECKING:
    from collections.abc import Callable

RETENTION_S = (TICKET_LIFETIME_MS + REQUEST_TIMEOUT_MS) / 1000


class Tombstones:
    """A thread-safe set of chunk IDs that retains each ID for at least `RETENTION_S`."""

    def __init__(self, clock: Callable[[], float]) -> None:
        self._clock = clock
        self._until: OrderedDict[str, float] = OrderedDict()
        self._lock = threading.Lock()

    def add(self, chunk_id: str) -> None:
        with self._lock:
            now = self._clock()
            while self._until and next(iter(self._until.values())) < now:
                self._until.popitem(last=False)
            self._until[chunk_id] = now + RETENTION_S
            self._until.move_to_end(chunk_id)

    def __contains__(self, chunk_id: str) -> bool:
        return chunk_id in self._until
