"""Load timelines from the nodes and count the files that each lacks. No database is needed, so exports use it too."""

from __future__ import annotations

from collections import Counter
from contextlib import ExitStack, asynccontextmanager, suppress
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from cloudgrpc.core.backups.node_backups import get_serial
from cloudgrpc.core.backups.timelines import find_split
from cloudgrpc.core.clock import SECOND_US
from cloudgrpc.errors import BackupUnreadable
from cloudgrpc.gateway.actions.backups import spool
from cloudgrpc.gateway.actions.backups.backup_reader import run_in_thread
from cloudgrpc.gateway.actions.backups.key_repair import BackupKeyRepair
from cloudgrpc.gateway.meta.export.snapshot import open_snapshot
from cloudgrpc.gateway.meta.export.timeline_files import TimelineSnapshot, iter_missing

if TYPE_CHECKING:
    from collections.abc import AsyncIterator
    from typing import BinaryIO

    from cloudgrpc.core.backups.timelines import History
    from cloudgrpc.core.encryption.sealing import Keyring
    from cloudgrpc.gateway.actions.backups.backup_reader import BackupReader, BackupTimeline, RestorePointListing

ORPHAN_FOLDER = "Recovered files"


@dataclass(frozen=True)
class TimelineDifference:
    """How another timeline's files differ from ours."""

    name: str
    made_at: int
    # The number of files that only the other timeline has, by email address.
    files_by_owner: dict[str, int] = field(default_factory=dict)
    files_only_here: int = 0
    # Whether some of the timeline couldn't be read, so that it may have more files.
    is_partial: bool = False


class TimelineComparison:
    """Compares the state that has this `history` with the other timelines in `listing`."""

    def __init__(self, reader: BackupReader, keyring: Keyring, listing: RestorePointListing, history: History) -> None:
        self.listing = listing
        self.history = history
        self.others = [timeline for timeline in listing.timelines if timeline.files_outside(history)]
        self._reader = reader
        self._keyring = keyring

    async def compare(self, ours: TimelineSnapshot, timeline: BackupTimeline) -> TimelineDifference:
        def count(theirs: TimelineSnapshot, shared: TimelineSnapshot | None, split_at: int) -> TimelineDifference:
            by_owner = Counter(file.owner.email for file in iter_missing(theirs, ours, shared, self._keyring, split_at))
            only_here = sum(1 for _ in iter_missing(ours, theirs, shared, self._keyring, split_at))
            return TimelineDifference(timeline.name, timeline.made_at, dict(by_owner), only_here, timeline.has_gap)

        try:
            async with self.open_with_shared(timeline) as (theirs, shared, split_at):
                return await run_in_thread(lambda: count(theirs, shared, split_at))
        except BackupUnreadable:
            return TimelineDifference(timeline.name, timeline.made_at, is_partial=True)

    @asynccontextmanager
    async def open_with_shared(
        self, timeline: BackupTimeline
    ) -> AsyncIterator[tuple[TimelineSnapshot, TimelineSnapshot | None, int]]:
        """Yield a timeline's end, and `iter_missing`'s `shared` and `split_at`. Raises: BackupUnreadable, LocalFile."""
        shared_points = [
            backup
            for backup in self.listing.by_name.values()
            if backup.point.is_in(self.history) and timeline.point.includes(backup.point)
        ]
        with ExitStack() as stack, spool.open_spool(self._reader.folder) as file:
            await self.download(timeline, file)
            theirs = await load_snapshot(file, stack)
            shared = None
            shared_position = ""
            if shared_points:
                last = max(shared_points, key=lambda backup: backup.position)
                # Without it, files that we have permanently deleted since the split count as missing too.
                with suppress(BackupUnreadable):
                    await spool.receive(file, self._reader.read(last))
                    shared = await load_snapshot(file, stack)
                    shared_position = last.position
            split = find_split(self.history, timeline.point.history)
            # A name starts with its creation time, rounded down to seconds.
            split_at = (int(get_serial(split), 16) + 1) * SECOND_US if split > shared_position else 0
            yield theirs, shared, split_at

    async def download(self, timeline: BackupTimeline, file: BinaryIO) -> None:
        """Write a timeline's end to `file` as a backup, continuing past gaps. Raises: BackupUnreadable, LocalFile."""
        end = timeline.end
        if end is None:
            sources = [self._reader.read_salvaged(timeline.files, base=None, skipped=[])]
        elif end.after_gap:
            sources = [
                self._reader.read_salvaged([*restore_point.segments, *end.after_gap], restore_point.base, skipped=[])
                for restore_point in end.restore_paths
            ]
        else:
            sources = [self._reader.read(restore_point) for restore_point in end.restore_paths]
        key_repair = BackupKeyRepair(self._reader, self._keyring)
        for pieces in sources[:-1]:
            with suppress(BackupUnreadable):
                await spool.receive(file, key_repair.repair(pieces))
                return
        await spool.receive(file, key_repair.repair(sources[-1]))


async def load_snapshot(file: BinaryIO, stack: ExitStack) -> TimelineSnapshot:
    """Load a backup, which stays open until `stack` closes. Raises: BackupUnreadable, LocalFile."""

    def load() -> TimelineSnapshot:
        snapshot = stack.enter_context(open_snapshot(TimelineSnapshot, file))
        if not snapshot.is_consistent():
            snapshot.adopt_orphans(ORPHAN_FOLDER)
        return snapshot

    return await run_in_thread(load)
