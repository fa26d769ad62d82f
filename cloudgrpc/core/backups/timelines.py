"""Use version vectors to tell which change log files lead up to a state, and which are on another timeline.

A file's name only tells you when it was written relative to others. After a database rollback, or when a replaced
server boots again, the log has two branches, and a later name can belong to either. So each gateway process has a
random writer ID, and the database records the last name it assigned to each writer. This record is the database's
history, and every file includes a copy. A file leads up to a state if and only if the state's history includes the
file's name.

A timeline consists of a file that no other file includes, plus all the files it includes. The newest timeline is the
one with the highest generation, which increases whenever an admin reopens a server. Ties go to the latest name.

Files without a writer (see `old_formats.backups`) are ordered by name alone.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Protocol

import msgspec

from cloudgrpc.core.clock import DAY_US, SECOND_US

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

# The last name assigned to each writer. The `ANY_WRITER` entry applies to all unlisted writers.
History = dict[str, str]
ANY_WRITER = ""

# Limits the size of the history, which adds about 26 bytes per writer to every manifest.
MAX_WRITERS = 64

# If the database fails over while a gateway is running, it may lose up to this much of the change log without the
# server stopping.
FAILOVER_US = 30 * SECOND_US

# How long to keep a timeline that is discovered after the retention period, so the admin can respond to the alert.
MIN_NOTICE_US = DAY_US


class LogPoint(msgspec.Struct, frozen=True):
    """A log position or the name of a full backup, with the history that leads up to it."""

    position: str
    writer: str
    history: History

    def is_in(self, history: History) -> bool:
        return self.position <= history.get(self.writer, history.get(ANY_WRITER, ""))

    def includes(self, other: LogPoint) -> bool:
        """Return whether `other` is this point or one of its ancestors."""
        if other.position > self.position:
            return False
        return other.is_in(self.history) if self.writer else not other.writer


class LogFile(Protocol):
    """A full backup or a segment. A segment leads from the position `start` to its `point`."""

    @property
    def name(self) -> str: ...

    @property
    def point(self) -> LogPoint: ...

    @property
    def start(self) -> str: ...

    @property
    def made_at(self) -> int: ...

    @property
    def is_segment(self) -> bool: ...


@dataclass(frozen=True)
class TimelineDivergence:
    """A timeline on the nodes that has changes missing from the database.

    `restore_name`: the timeline's newest restore point, or "" if none of the missing changes can be restored.

    `forked_at`: the time of the last state that the timeline and the database share, or 0 if unknown.

    `is_brief`: whether the loss is within what a failover is allowed to lose.

    `has_stranded_files`: see `BackupManifest`.
    """

    point: LogPoint
    generation: int
    made_at: int
    restore_name: str
    forked_at: int
    is_brief: bool
    has_stranded_files: bool = False


def extend_history(history: History, writer: str, name: str) -> History:
    """Return the history with `name` assigned to `writer`.

    If there are too many writers, the oldest is merged into `ANY_WRITER`.
    """
    writers = {writer_id: last for writer_id, last in history.items() if writer_id != ANY_WRITER} | {writer: name}
    floor = history.get(ANY_WRITER, "")
    if len(writers) > MAX_WRITERS:
        oldest = min(writers, key=writers.__getitem__)
        floor = max(floor, writers.pop(oldest))
    return {ANY_WRITER: floor, **writers}


def find_split(ours: History, theirs: History) -> str:
    """Return the last name that both histories include, or ""."""
    names = (LogPoint(name, writer, {}) for history in (ours, theirs) for writer, name in history.items())
    return max((name.position for name in names if name.is_in(ours) and name.is_in(theirs)), default="")


def find_heads(points: Iterable[LogPoint]) -> list[LogPoint]:
    """Return the points that no other point includes, latest first."""
    latest: list[LogPoint] = []
    for point in sorted(points, key=lambda item: item.position, reverse=True):
        if not any(head.includes(point) for head in latest):
            latest.append(point)
    return latest


def is_brief_loss(lost: Sequence[LogFile], known_positions: set[str], running_since_at: int) -> bool:
    """Return whether the database is missing so little of a timeline that it can carry on without an admin.

    The limit is one segment, or `FAILOVER_US` of the log if the gateway was already running when those segments were
    written. That condition tells a database failover, which the gateway process survives, from a rollback of the
    gateway's own machine, which it doesn't.
    """
    segments = sorted((file for file in lost if file.is_segment), key=lambda file: file.point.position)
    # The loss may be larger than it looks in two cases. A gap before the first segment means that more of the log may
    # be on offline nodes. A merged segment, whose name differs from its position, represents many segments.
    if (
        not segments
        or segments[0].start not in known_positions
        or any(segment.name != segment.point.position for segment in segments)
    ):
        return False
    times = [file.made_at for file in lost]
    return len(lost) == 1 or (min(times) >= running_since_at and max(times) - min(times) <= FAILOVER_US)


def is_brief_failover(last: LogFile, history: History, shipped_at: int, running_since_at: int) -> bool:
    """Return whether a timeline continues the database's history and ends seconds after its last segment.

    Unlike `is_brief_loss`, this works even if the lost segments have already been merged with earlier ones. `last` is
    the timeline's last file, and `shipped_at` is the time of the database's last segment.
    """
    is_continuation = all(LogPoint(name, writer, {}).is_in(last.point.history) for writer, name in history.items())
    return is_continuation and running_since_at <= shipped_at <= last.made_at <= shipped_at + FAILOVER_US


def compute_expiry(abandoned_at: int, noticed_at: int, grace_us: int, retention_us: int) -> int:
    """Return when an abandoned timeline should be deleted.

    A timeline is normally kept for the grace period. However, it contains files that were deleted after it was
    abandoned, so if it's discovered late, it must still be removed from the nodes within the retention period promised
    in the terms.
    """
    promised_at = max(abandoned_at + retention_us, noticed_at + MIN_NOTICE_US)
    return min(noticed_at + grace_us, promised_at)
