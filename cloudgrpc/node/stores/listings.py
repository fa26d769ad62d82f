"""Cache a subfolder's sorted names between pages of a listing, so the subfolder is only read once."""

from __future__ import annotations

import bisect
import threading
from collections import Counter
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Callable

# More than one listing is cached because an inventory and a check can run concurrently.
MAX_CACHED_LISTINGS = 3


class ChunkListingCache:
    """Caches the listings of the subfolders in which recent pages ended.

    If a listing omitted a stored chunk, the gateway would consider that chunk lost. A listing is therefore only reused
    if the store hasn't written to the subfolder and the subfolder's modification time, which reveals writes by other
    programs, is unchanged.
    """

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._writes = Counter[str]()
        self._kept: dict[str, tuple[tuple[int, int], list[str]]] = {}

    def record_write(self, prefix: str) -> None:
        """Record a change to a subfolder. Call this after making the change and before acknowledging it."""
        with self._lock:
            self._writes[prefix] += 1

    def page(self, prefix: str, modified_ns: int, after: str, limit: int, read: Callable[[], list[str]]) -> list[str]:
        """Return up to `limit` names after `after`. `read` returns all names of the subfolder, sorted."""
        with self._lock:
            state = self._writes[prefix], modified_ns
            cached_state, names = self._kept.pop(prefix, (None, []))
        if cached_state != state or not after.startswith(prefix):
            names = read()
        first = bisect.bisect_right(names, after)
        if first + limit <= len(names):
            with self._lock:
                self._kept[prefix] = state, names
                if len(self._kept) > MAX_CACHED_LISTINGS:
                    del self._kept[next(iter(self._kept))]
        return names[first : first + limit]
