"""Work out where a team's entries ended up, from the last move of each."""

from __future__ import annotations

from dataclasses import dataclass
from itertools import pairwise
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Mapping


@dataclass(frozen=True)
class Placement:
    """An entry's last move. `folder_ids` led from the top of the drive to its new folder at the time."""

    folder_ids: tuple[str, ...]
    recorded_at: int


def find_last_paths(placements: Mapping[str, Placement]) -> dict[str, list[str]]:
    """Return the folders above each placed entry, from the top down, once all the moves have been made.

    An entry's own placement names its final parent. A folder without one has never moved, so any path that leads
    through it names its parent.
    """
    parent_ids: dict[str, str] = {}
    for placement in sorted(placements.values(), key=lambda each: each.recorded_at):
        parent_ids |= {child_id: parent_id for parent_id, child_id in pairwise(placement.folder_ids)}
    parent_ids |= {entry_id: placement.folder_ids[-1] for entry_id, placement in placements.items()}

    def trace(entry_id: str) -> list[str]:
        path = [entry_id]
        # Moves from two timelines can form a cycle.
        while (parent_id := parent_ids.get(path[-1])) and parent_id not in path:
            path.append(parent_id)
        return path[:0:-1]

    return {entry_id: trace(entry_id) for entry_id in placements}
