"""Tell which files of the change log lead up to a state, and which belong to another timeline (version vectors).

Names only say which file was written later. After a rollback of the database, or when a replaced server boots again,
the log has two branches, and a later name can belong to either. So each gateway process has a random writer ID, and the
database records the last name that it gave to each writer. That record is its history, and every file carries a copy.
A file leads up to a state exactly if the state's history includes the file's name.

A timeline is a file that no other file includes, together with all the files that it includes. The newest timeline is
the one with the highest generation, which rises whenever an admin reopens a server, and then with the latest name.

Files from 0.6.0 and earlier have no writer. They are ordered by name alone.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Protocol

import msgspec

from cloudgrpc.core.clock import DAY_US, SECOND_US

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

# The last name of each writer. The entry under ANY_WRITER applies to all writers that aren't listed.
History = dict[str, str]
ANY_WRITER = ""

# Every manifest carries the history, at about 26 bytes per writer.
MAX_WRITERS = 64

# A failover under a running gateway may lose segments from a period this long without stopping the server.
FAILOVER_US = 30 * SECOND_US

# A timeline that turns up after the retention period is still kept this long, so that the admin can act on the alert.
MIN_NOTICE_US = DAY_US


class LogPoint(msgspec.Struct, frozen=True):
    """A position of the log, or the name of a full backup, with the history that leads up to it."""

    position: str
    writer: str
    history: History

    def is_in(self, history: History) -> bool:
        return self.position <= history.get(self.writer, history.get(ANY_WRITER, ""))

    def includes(self, other: LogPoint) -> bool:
        """Return whether the other point is this one, or leads up to it."""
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
class Divergence:
    """A timeline on the nodes with changes that the database lacks.

    `restore_name`: its newest restore point, or "" if none of those changes can be restored.
    `forked_at`: the time of the last state that both have in common, or 0 if that is unknown.
    `is_brief`: no more is missing than a failover may lose.
    """

    point: LogPoint
    generation: int
    made_at: int
    restore_name: str
    forked_at: int
    is_brief: bool


def extended(history: History, writer: str, name: str) -> History:
    """Return the history after a writer was given a name. The oldest writer is folded into ANY_WRITER if necessary."""
    writers = {one: last for one, last in history.items() if one != ANY_WRITER} | {writer: name}
    floor = history.get(ANY_WRITER, "")
    if len(writers) > MAX_WRITERS:
        oldest = min(writers, key=writers.__getitem__)
        floor = max(floor, writers.pop(oldest))
    return {ANY_WRITER: floor, **writers}


def heads(points: Iterable[LogPoint]) -> list[LogPoint]:
    """Return the points that no other point includes, latest first."""
    found: list[LogPoint] = []
    for point in sorted(points, key=lambda one: one.position, reverse=True):
        if not any(head.includes(point) for head in found):
            found.append(point)
    return found


def is_brief_loss(lost: Sequence[LogFile], known_positions: set[str], running_since_at: int) -> bool:
    """Return whether a database lacks so little of a timeline that it may continue without an admin.

    That is one segment, or a few seconds of the log if the gateway was already running when they were written. A
    gateway outlives the failover of its database, but not the rollback of its machine.
    """
    segments = sorted((file for file in lost if file.is_segment), key=lambda file: file.point.position)
    # A merged segment stands for many, and more of the log may be on offline nodes if there is a gap before the first.
    if (
        not segments
        or segments[0].start not in known_positions
        or any(one.name != one.point.position for one in segments)
    ):
        return False
    times = [file.made_at for file in lost]
    return len(lost) == 1 or (min(times) >= running_since_at and max(times) - min(times) <= FAILOVER_US)


def is_brief_failover(last: LogFile, history: History, shipped_at: int, running_since_at: int) -> bool:
    """Return whether a timeline continues a database's history, and ends seconds after that database's last segment.

    Unlike `is_brief_loss`, this also works if the lost segments have already been merged with earlier ones.
    `last`: the timeline's last file. `shipped_at`: the time of the database's last segment.
    """
    is_continuation = all(LogPoint(name, writer, {}).is_in(last.point.history) for writer, name in history.items())
    return is_continuation and running_since_at <= shipped_at <= last.made_at <= shipped_at + FAILOVER_US


def expiry(abandoned_at: int, noticed_at: int, grace_us: int, retention_us: int) -> int:
    """Return when an abandoned timeline is deleted.

    It stays for the grace period. But it contains files that were deleted after it was abandoned, so one that turns up
    late must still leave the nodes within the retention period that the terms promise.
    """
    promised_at = max(abandoned_at + retention_us, noticed_at + MIN_NOTICE_US)
    return min(noticed_at + grace_us, promised_at)
