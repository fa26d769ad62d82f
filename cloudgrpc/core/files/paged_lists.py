"""Read a folder in pages without losing an entry.

Pages follow the order of names. A rename between two of them can move an entry to the part that was already read.
"""

from __future__ import annotations

from cloudgrpc.errors import FolderBusy

MAX_PASSES = 5


class Passes:
    """Decides whether to read a folder again, and remembers which entries were already delivered."""

    def __init__(self, name: str) -> None:
        self._name = name
        self._seen: set[str] = set()
        self._passes = 0

    def is_new(self, entry_id: str) -> bool:
        """Return True only at the first call for an entry."""
        is_new = entry_id not in self._seen
        self._seen.add(entry_id)
        return is_new

    def is_complete(self, first_renames: int, last_renames: int) -> bool:
        """End a pass, given the folder's count of renames at its first and last page. Raises: FolderBusy."""
        self._passes += 1
        if first_renames != last_renames and self._passes == MAX_PASSES:
            raise FolderBusy(name=self._name)
        return first_renames == last_renames
