"""Find the way through the change log, and choose which of its segments to merge.

The log is a chain of positions, each of which names one state of the metadata. Later positions have greater names. A
segment leads from one position to a later one. It has the format of a backup, and two sections for each changed table:

    {"table":"-entry","columns":["entry_id"]}           the primary keys of the rows that no longer exist
    {"table":"entry","columns":["entry_id",…]}          the present values of the other changed rows

Several segments may begin at one position: two gateways have written at once, a standby has taken over without the last
commits, or a merged segment lies beside its parts. Every way through them still ends in a state that once existed.
`timelines` tells which of those states lead up to each other.
"""

from __future__ import annotations

from collections import defaultdict, deque
from typing import TYPE_CHECKING, Protocol, TypeVar

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

# The section with the keys of a table's removed rows has this before the table's name.
REMOVED = "-"

# A log with more segments than this is merged. A busy drive writes this many in five minutes.
MAX_SEGMENTS = 64

# Size-tiered compaction: a segment is written again only when the later ones are together this many times as large.
MERGE_RATIO = 3

# A smaller log than this never causes a whole backup, because a new drive's first backup has only a few kilobytes.
MIN_OUTGROWN_BYTES = 1 << 20


class Segment(Protocol):
    @property
    def start(self) -> str: ...

    @property
    def end(self) -> str: ...

    @property
    def size_bytes(self) -> int: ...


S = TypeVar("S", bound=Segment)


def paths_from(start: str, segments: Iterable[S]) -> dict[str, list[S]]:
    """Return each position that the segments reach from `start`, with the shortest way there (breadth-first search)."""
    by_start = defaultdict[str, list[S]](list)
    for segment in segments:
        by_start[segment.start].append(segment)

    paths: dict[str, list[S]] = {start: []}
    waiting = deque([start])
    while waiting:
        position = waiting.popleft()
        for segment in by_start[position]:
            if segment.end not in paths:
                paths[segment.end] = [*paths[position], segment]
                waiting.append(segment.end)
    return paths


def to_merge(runs: Sequence[Sequence[S]]) -> Sequence[S]:
    """Return the consecutive segments that should become one, or none while the log is short enough.

    Each run leads from one position that must stay restorable to the next, so no merge crosses the end of a run.
    """
    longest = max(runs, key=len, default=())
    if sum(map(len, runs)) <= MAX_SEGMENTS or len(longest) < 2:
        return ()
    later_bytes = sum(segment.size_bytes for segment in longest)
    for index, segment in enumerate(longest[:-1]):
        later_bytes -= segment.size_bytes
        if later_bytes >= MERGE_RATIO * segment.size_bytes:
            return longest[index:]
    return longest[-2:]


def replaces(merged: Segment, other: Segment) -> bool:
    """Return whether a segment spans another one. That makes it needless, unless another timeline uses it."""
    return merged is not other and merged.start <= other.start and other.end <= merged.end


def has_outgrown(log_bytes: int, backup_bytes: int) -> bool:
    """Return whether a new whole backup is cheaper to keep and to restore than the last one with its log."""
    return log_bytes >= max(backup_bytes, MIN_OUTGROWN_BYTES)
