"""Decide what may be deleted to make room, and in which order. No other module chooses content to delete for space.

Content only becomes unrecoverable when someone asks to delete that very item permanently, or when a limit that its
owner was told about runs out. Each kind of `Shortage` is such a limit, and `DELETION_ORDER` lists what it may take.
"""

from __future__ import annotations

from bisect import bisect_left
from dataclasses import dataclass
from enum import Enum, auto
from itertools import accumulate, chain
from typing import TYPE_CHECKING

from cloudgrpc.core.clock import DAY_US

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence

    from cloudgrpc.core.files.retention import StoredVersion

# Long enough to notice a mistake after a weekend or a short trip.
MAX_KEPT_US = 7 * DAY_US


class ContentKind(Enum):
    # What a backup key deleted or replaced.
    KEPT_ITEM = auto()
    # An hourly, daily or weekly version beyond the version limit.
    EXTRA_VERSION = auto()
    # An item in the trash or a previous version, in one list by the time it was deleted or replaced.
    HISTORY = auto()
    LIVE_FILE = auto()


class Shortage(Enum):
    # Content that doesn't count towards the quota has outgrown the unused quota, or the pool is nearly full.
    SPARE_SPACE = auto()
    # The owner's change doesn't fit, and they've turned on `auto_free`.
    AUTO_FREE = auto()
    # The account has stayed over quota despite all of its warnings.
    COUNTDOWN = auto()


DELETION_ORDER = {
    Shortage.SPARE_SPACE: (ContentKind.KEPT_ITEM, ContentKind.EXTRA_VERSION),
    Shortage.AUTO_FREE: (ContentKind.HISTORY,),
    Shortage.COUNTDOWN: (ContentKind.HISTORY, ContentKind.LIVE_FILE),
}


@dataclass(frozen=True, order=True)
class FreeableItem:
    """An entry with everything in it, or one version of a file."""

    # When the item was deleted or replaced. For an extra version or a live file, when it was saved.
    ended_at: int
    entry_id: str
    # Empty for an entry.
    version_id: str
    size_bytes: int
    # Only set in a list that covers several drives.
    owner_id: str = ""


@dataclass(frozen=True)
class FileVersion:
    version_id: str
    number: int
    size_bytes: int
    is_by_owner: bool
    # Whether the version counts towards the quota, and no hold protects it.
    is_freeable: bool


def choose(
    shortage: Shortage, candidates: Mapping[ContentKind, Iterable[FreeableItem]], needed_bytes: int, limit: int
) -> list[FreeableItem]:
    """Return up to `limit` items to delete, stopping once they cover `needed_bytes`.

    Candidates come oldest first, except for live files, which come newest first because their owner is the likeliest to
    have another copy. A kind's candidates aren't read until all the kinds before it have been used up.
    """
    items = chain.from_iterable(candidates[kind] for kind in DELETION_ORDER[shortage])
    chosen: list[FreeableItem] = []
    # Take empty items too, or every later call would read them again.
    while needed_bytes > 0 and len(chosen) < limit and (item := next(items, None)):
        chosen.append(item)
        needed_bytes -= item.size_bytes
    return chosen


def find_protected(oldest_first: Sequence[FileVersion], kept_number: int, *, may_auto_free: bool) -> FileVersion | None:
    """Return the version that the owner's next version must not displace, because the new one may be a mistake.

    That's the latest one with content: programs empty a file before they write to it. Automatic freeing may take it,
    unless it's someone else's work. `kept_number` is the highest number among the versions that backup keys replaced.
    """
    latest = next((version for version in reversed(oldest_first) if version.size_bytes), None)
    if latest is None or latest.number < kept_number or (may_auto_free and latest.is_by_owner):
        return None
    return latest


def choose_file_versions(oldest_first: Sequence[FileVersion], needed_bytes: int) -> list[FileVersion]:
    """Choose which of a file's unprotected versions to delete because the owner's new version didn't fit."""

    def take_enough(versions: Sequence[FileVersion]) -> Sequence[FileVersion]:
        totals = list(accumulate(version.size_bytes for version in versions))
        return versions[: bisect_left(totals, needed_bytes) + 1]

    # Take the oldest versions that are enough, then select again among those, newest first. If a large version has to
    # go anyway, this may spare smaller ones before it.
    return list(take_enough(take_enough(oldest_first)[::-1]))


def may_bypass_versions(replaced: StoredVersion) -> bool:
    """Return whether a version that a backup key replaces may become a kept item instead of a previous version.

    Someone else's version may not, because a kept item is the first thing to go on a tight drive.
    """
    return replaced.is_by_owner


def get_kept_age_us(trash_age_us: int) -> int:
    """Return how long a kept item lasts. The terms promise that nothing deleted outlasts the trash."""
    return min(MAX_KEPT_US, trash_age_us)
