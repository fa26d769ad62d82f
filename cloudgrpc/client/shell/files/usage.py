"""Add up the file sizes in each folder, for `du`. A single search request covers any number of folders."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.base.text.collation import path_key
from cloudgrpc.client.address import Address, address_of

if TYPE_CHECKING:
    from cloudgrpc.client.places import RemotePlace


@dataclass
class FolderSize:
    # The size in bytes, excluding previous versions.
    size: int = 0
    files: int = 0


class FolderSizeTotals:
    """The total sizes of a folder and its subfolders, keyed by path.

    `depth` is the number of subfolder levels to list, or 0 for none.
    """

    def __init__(self, top: str, depth: int) -> None:
        self._top = address_of(top)
        self._depth = depth
        self.by_path = {str(self._top): FolderSize()}

    def add(self, place: RemotePlace) -> None:
        """Add a file or folder from inside the top folder."""
        address = address_of(place.path)
        folder = address if place.is_folder else address.parent
        # The path starts with what the user typed, which may be in a different Unicode form from the stored names. So
        # count the path components instead of comparing them.
        below = folder.names[len(self._top.names) :][: self._depth]
        for length in range(len(below) + 1):
            path = str(Address(self._top.names + below[:length], self._top.is_shared))
            total = self.by_path.setdefault(path, FolderSize())
            if place.file:
                total.size += place.file.file_size
                total.files += 1

    def list_largest_first(self) -> list[tuple[str, FolderSize]]:
        """Return the totals, largest first, followed by the grand total for the top folder."""
        top = str(self._top)
        below = [(path, total) for path, total in self.by_path.items() if path != top]
        return [*sorted(below, key=lambda each: (-each[1].size, path_key(each[0]))), (top, self.by_path[top])]
