"""Decide which of a person's shares a removal covers, and which ones still let them in afterwards."""

from __future__ import annotations

from enum import StrEnum
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Sequence

# The scope of a request that removes all of a person's shares in the drive.
EVERYTHING = "everything"


class ShareFate(StrEnum):
    REMOVED = "removed"
    KEPT_ABOVE = "kept_above"
    UNRELATED = "unrelated"


def decide_fate(item_path: Sequence[str], share_path: Sequence[str]) -> ShareFate:
    """Return what happens to one of a person's shares when they're removed from an item and everything in it.

    Each path has the IDs of an entry's ancestors, followed by its own. An empty `item_path` means the whole drive.
    """
    if not item_path or item_path[-1] in share_path:
        return ShareFate.REMOVED
    return ShareFate.KEPT_ABOVE if share_path[-1] in item_path else ShareFate.UNRELATED
