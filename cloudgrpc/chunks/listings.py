"""Keep the sorted names of a subfolder between the pages of a list, so that the subfolder is read only once."""

from __future__ import annotations

import bisect
import threading
from collections import Counter
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Callable

# Several listings are kept, because an inventory and a check may run at the same time.
KEPT = 3


class Listings:
    """The last listings that a page ended in.

    A listing that lacks a stored chunk would make the gateway take it for lost. So one is used again only if the store
    has not written to the subfolder, and the subfolder's time of change, which shows other programs, is the same.
    """

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._writes = Counter[str]()
        self._kept: dict[str, tuple[tuple[int, int], list[str]]] = {}

    def note_write(self, prefix: str) -> None:
        """Call this after a subfolder has changed, and before the change is confirmed."""
        with self._lock:
            self._writes[prefix] += 1

    def page(self, prefix: str, modified_ns: int, after: str, limit: int, read: Callable[[], list[str]]) -> list[str]:
        """Return up to `limit` names after `after`. `read` returns all names of the subfolder, sorted."""
        with self._lock:
            state = self._writes[prefix], modified_ns
            kept_state, names = self._kept.pop(prefix, (None, []))
        if kept_state != state or not after.startswith(prefix):
            names = read()
        first = bisect.bisect_right(names, after)
        if first + limit <= len(names):
            with self._lock:
                self._kept[prefix] = state, names
                if len(self._kept) > KEPT:
                    del self._kept[next(iter(self._kept))]
        return names[first : first + limit]
