"""Measure what an import skips, so that its report can say how much is only in the source folder."""

from __future__ import annotations

import stat
from contextlib import suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from pathlib import Path

    from cloudgrpc.client.transfers.local_tree import LocalTree


@dataclass
class SkippedItem:
    """A skipped file, or a skipped folder with the totals of everything inside it."""

    path: Path
    is_folder: bool
    file_count: int = 0
    size_bytes: int = 0
    # True if part of it couldn't be read, so the totals may be too low.
    is_partial: bool = False


def measure(tree: LocalTree) -> list[SkippedItem]:
    return [_measure_item(path) for path in sorted([*tree.excluded, *tree.left_out])]


def _measure_item(top: Path) -> SkippedItem:
    item = SkippedItem(top, is_folder=False)
    with suppress(OSError):
        item.is_folder = stat.S_ISDIR(top.lstat().st_mode)
    pending = [top]
    while pending:
        path = pending.pop()
        try:
            state = path.lstat()
            if stat.S_ISDIR(state.st_mode):
                pending += path.iterdir()
            else:
                item.file_count += 1
                item.size_bytes += state.st_size
        except OSError:
            item.is_partial = True
    return item
