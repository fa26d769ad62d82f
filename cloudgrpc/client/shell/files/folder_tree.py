"""Draw a folder as a tree, printing each line as soon as it's available."""

from __future__ import annotations

from dataclasses import dataclass, field
from itertools import takewhile
from typing import TYPE_CHECKING

from cloudgrpc.errors import Missing

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from cloudgrpc.client.places import Places, RemotePlace


@dataclass(frozen=True)
class TreeBranch:
    # The tree lines drawn before the name, such as "│   ├── ".
    lines: str
    place: RemotePlace
    # The nesting level: 1 for items directly in the top folder.
    depth: int


@dataclass
class FolderTreePrinter:
    places: Places
    # The number of levels to draw, or 0 for all.
    depth: int
    are_files_left_out: bool
    # The number of folders drawn so far.
    folders: int = field(default=0, init=False)
    files: int = field(default=0, init=False)

    def iter_branches(self, top: RemotePlace) -> Iterator[TreeBranch]:
        """Yield the contents of the folder `top` in drawing order. Raises: Missing."""
        stack = [(mark_last(self._list_children(top)), "")]
        while stack:
            children, lines = stack[-1]
            try:
                place, is_last = next(children)
            except StopIteration:
                stack.pop()
                continue
            except Missing:
                # Another client may delete a subfolder while the tree is being drawn.
                stack.pop()
                if not stack:
                    raise
                continue
            yield TreeBranch(lines + ("└── " if is_last else "├── "), place, len(stack))
            if not place.is_folder:
                self.files += 1
                continue
            self.folders += 1
            if not self.depth or len(stack) < self.depth:
                stack.append((mark_last(self._list_children(place)), lines + ("    " if is_last else "│   ")))

    def _list_children(self, folder: RemotePlace) -> Iterator[RemotePlace]:
        children = self.places.children(folder)
        # Stop at the first file, because folders come before files.
        return takewhile(lambda place: place.is_folder, children) if self.are_files_left_out else children


def mark_last[T](items: Iterable[T]) -> Iterator[tuple[T, bool]]:
    """Yield `(item, is_last)` for each item."""
    pending: list[T] = []
    for item in items:
        if pending:
            yield pending.pop(), False
        pending.append(item)
    if pending:
        yield pending.pop(), True
