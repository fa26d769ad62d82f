"""List a folder in pages without missing any entries.

Pages are sorted by name, so a rename between two pages can move an entry into the part that has already been read.
"""

from __future__ import annotations

from cloudgrpc.errors import FolderBusy

MAX_PASSES = 5


class ListingPassTracker:
    """Decides whether to list a folder again, and tracks which entries have already been returned."""

    def __init__(self, name: str) -> None:
        self._name = name
        self._seen: set[str] = set()
        self._passes = 0

    def is_new(self, entry_id: str) -> bool:
        """Return True only the first time an entry is seen."""
        is_new = entry_id not in self._seen
        self._seen.add(entry_id)
        return is_new

    def is_complete(self, first_renames: int, last_renames: int) -> bool:
        """Finish a pass and return whether the listing is complete. Raises: FolderBusy.

        The arguments are the folder's rename count as of the first and last page.
        """
        self._passes += 1
        if first_renames != last_renames and self._passes == MAX_PASSES:
            raise FolderBusy(name=self._name)
        return first_renames == last_renames
