"""Add up the sizes of the files in each folder, for `du`. One search request is enough for any number of folders."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.client.address import Address, address_of
from cloudgrpc.text.collation import path_key

if TYPE_CHECKING:
    from cloudgrpc.client.places import RemotePlace


@dataclass
class Sum:
    # The size is in bytes, and leaves older versions out.
    size: int = 0
    files: int = 0


class Sums:
    """The total sizes of a folder and of its subfolders, by path. `depth`: levels of subfolders to list; 0 for none."""

    def __init__(self, top: str, depth: int) -> None:
        self._top = address_of(top)
        self._depth = depth
        self.by_path = {str(self._top): Sum()}

    def add(self, place: RemotePlace) -> None:
        """Add a file or folder that lies below the top folder."""
        address = address_of(place.path)
        folder = address if place.is_folder else address.parent
        # The start of the path is as the user typed it, and may differ from the stored names in its Unicode form. So
        # count the names instead of comparing them.
        below = folder.names[len(self._top.names) :][: self._depth]
        for length in range(len(below) + 1):
            path = str(Address(self._top.names + below[:length], self._top.is_shared))
            total = self.by_path.setdefault(path, Sum())
            if place.file:
                total.size += place.file.file_size
                total.files += 1

    def largest_first(self) -> list[tuple[str, Sum]]:
        """Return the totals, largest first. The top folder comes last, with the total of everything."""
        top = str(self._top)
        below = [(path, total) for path, total in self.by_path.items() if path != top]
        return [*sorted(below, key=lambda each: (-each[1].size, path_key(each[0]))), (top, self.by_path[top])]
