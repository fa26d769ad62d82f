"""Find paths through the change log, and choose which segments to merge.

The log is a chain of positions, each of which identifies one state of the metadata. Later positions have names that
sort higher. A segment leads from one position to a later one. It uses the backup format, with two sections for each
changed table:

    {"table":"-entry","columns":["entry_id"]}           the primary keys of the deleted rows
    {"table":"entry","columns":["entry_id",...]}        the current values of the other changed rows

Several segments can start at the same position: when two gateways wrote concurrently, when a standby took over without
the latest commits, or when a merged segment is stored alongside its parts. Even so, every path through them ends in a
state that really existed. `timelines` determines which of those states are ancestors of which others.
"""

from __future__ import annotations

from collections import defaultdict, deque
from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

# The table name prefix for the section that lists the keys of deleted rows.
REMOVED_PREFIX = "-"

# The segment count above which the log is merged. A busy server writes this many in five minutes.
MAX_SEGMENTS = 64

# Size-tiered compaction: a segment is only rewritten once the later segments add up to this multiple of its size.
MERGE_RATIO = 3

# A log smaller than this never triggers a full backup, because a new server's first backup is only a few kilobytes.
MIN_OUTGROWN_BYTES = 1 << 20


class LogSegment(Protocol):
    @property
    def start(self) -> str: ...

    @property
    def end(self) -> str: ...

    @property
    def size_bytes(self) -> int: ...


def find_paths[S: LogSegment](start: str, segments: Iterable[S]) -> dict[str, list[S]]:
    """Map each position reachable from `start` to the shortest path there, using breadth-first search."""
    by_start = defaultdict[str, list[S]](list)
    for segment in segments:
        by_start[segment.start].append(segment)

    paths: dict[str, list[S]] = {start: []}
    queue = deque([start])
    while queue:
        position = queue.popleft()
        for segment in by_start[position]:
            if segment.end not in paths:
                paths[segment.end] = [*paths[position], segment]
                queue.append(segment.end)
    return paths


def select_for_merge[S: LogSegment](runs: Sequence[Sequence[S]]) -> Sequence[S]:
    """Return the consecutive segments to merge, or an empty sequence if the log is short enough.

    Each run leads from one position that must stay restorable to the next, so a merge never spans more than one run.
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


def replaces(merged: LogSegment, other: LogSegment) -> bool:
    """Return whether `merged` spans `other`, making it redundant unless another timeline uses it."""
    return merged is not other and merged.start <= other.start and other.end <= merged.end


def has_outgrown(log_bytes: int, backup_bytes: int) -> bool:
    """Return whether a new full backup is cheaper to store and restore than the last one plus its log."""
    return log_bytes >= max(backup_bytes, MIN_OUTGROWN_BYTES)
