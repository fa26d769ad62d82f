"""Find the restore points on the nodes, and read each as a regular backup (point-in-time recovery).

A restore point is a full backup plus the change log segments that lead from it to a given position. No database is
needed, so this also works on the disks of a server that is no longer running.
"""

from __future__ import annotations

import asyncio
from contextlib import closing, suppress
from dataclasses import dataclass, replace
from functools import partial
from itertools import islice
from typing import TYPE_CHECKING

from cloudgrpc.common.system.shielding import run_shielded
from cloudgrpc.core.backups import backup_format
from cloudgrpc.core.backups.change_log import find_paths
from cloudgrpc.core.backups.node_backups import BACKUP_PREFIX, JOURNAL_PREFIX, SEGMENT_PREFIX
from cloudgrpc.core.backups.timelines import find_heads
from cloudgrpc.core.units import format_rfc3339
from cloudgrpc.errors import BackupUnreadable, NoBackupFound
from cloudgrpc.gateway.actions.backups import spool
from cloudgrpc.gateway.actions.backups.sealed_files import SealedFiles
from cloudgrpc.gateway.meta.backups import journal, log_compaction
from cloudgrpc.gateway.meta.backups.restoring import read_parts

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Callable, Sequence
    from pathlib import Path

    from cloudgrpc.core.backups.node_backups import BackupManifest
    from cloudgrpc.core.backups.timelines import History, LogPoint
    from cloudgrpc.gateway.actions.backups.sealed_files import Keys, SealedFile, SealedFileListing, Stores


DAMAGED_REASON = "it's damaged on every disk that has it"
MISSING_KEY_REASON = "it was encrypted with a master key that this gateway doesn't have"


@dataclass(frozen=True)
class RestorePoint:
    """A restore point.

    `after_gap`: later segments that can't be reached from here because of a gap in the log. `fallback`: the same
    restore point, built from an earlier full backup and more of the log. `is_abandoned`: whether it's off the path to
    the end of the newest timeline.
    """

    name: str
    base: SealedFile
    segments: Sequence[SealedFile] = ()
    after_gap: Sequence[SealedFile] = ()
    fallback: RestorePoint | None = None
    is_abandoned: bool = False

    @property
    def files(self) -> list[SealedFile]:
        return [self.base, *self.segments]

    @property
    def restore_paths(self) -> list[RestorePoint]:
        """Return every way to read this restore point, starting with the newest full backup."""
        return [self, *(self.fallback.restore_paths if self.fallback else ())]

    @property
    def manifest(self) -> BackupManifest:
        return self.files[-1].manifest

    @property
    def point(self) -> LogPoint:
        return self.files[-1].point

    @property
    def moment(self) -> int:
        return self.manifest.made_at

    @property
    def position(self) -> str:
        """Return the name used to order restore points, regardless of their timestamps."""
        return self.segments[-1].end if self.segments else self.base.name

    @property
    def size_bytes(self) -> int:
        return sum(file.size_bytes for file in self.files)

    @property
    def node_ids(self) -> list[str]:
        return sorted({store.name for file in self.files for stores in file.pieces.values() for store in stores})

    @property
    def gap(self) -> str:
        """Return the period whose changes can't be applied, as an ISO 8601 interval, or "" if there's no gap."""
        if not self.after_gap:
            return ""
        return f"{format_rfc3339(self.moment)}/{format_rfc3339(self.after_gap[-1].manifest.made_at)}"


@dataclass(frozen=True)
class BackupTimeline:
    """The files, in order, that lead up to a point with no successor. See `core.backups.timelines`.

    `end` is its latest restore point, or None if it has no full backup.
    """

    point: LogPoint
    generation: int
    files: list[SealedFile]
    end: RestorePoint | None

    @property
    def made_at(self) -> int:
        return self.files[-1].made_at

    @property
    def has_gap(self) -> bool:
        return self.end is None or bool(self.end.after_gap)

    @property
    def name(self) -> str:
        """Return the name of the last restore point, or the last position if that can't be restored."""
        return self.end.name if self.end and not self.has_gap else self.point.position

    def list_missing_nodes(self, responded_ids: set[str]) -> list[str]:
        """Return the silent nodes that may have more of this timeline."""
        return sorted(set(self.files[-1].manifest.node_ids) - responded_ids)

    @property
    def replayable_files(self) -> list[SealedFile]:
        """Return the files with the timeline's latest payments and revocations. Gaps don't affect their replay."""
        return [*self.end.files, *self.end.after_gap] if self.end else self.files

    def files_outside(self, history: History) -> list[SealedFile]:
        return [file for file in self.files if not file.point.is_in(history)]


@dataclass(frozen=True)
class RestorePointListing:
    """The result of searching the nodes for restore points.

    `backups` lists the retained restore points: those on the newest timeline, newest first, followed by the abandoned
    ones. `by_name` also includes the positions in between. `timelines` is sorted newest first.

    `missing`: nodes listed in the newest restore point that didn't respond. `unreadable`: later files encrypted with a
    different key. `suspects`: nodes with pieces that the gateway didn't write.
    """

    backups: list[RestorePoint]
    by_name: dict[str, RestorePoint]
    missing: list[str]
    unreadable: list[str]
    suspects: list[str]
    answered: set[str]
    timelines: list[BackupTimeline]
    bases: SealedFileListing
    segments: SealedFileListing

    def may_lack_revocations(self, backup: RestorePoint) -> bool:
        """Return whether later changes can't be read or applied, so that a restore mustn't keep access keys."""
        return bool(self.unreadable or backup.gap)

    def get_timeline(self, name: str) -> BackupTimeline:
        """Return the timeline with this name, or the part of one up to this restore point. Raises as `get_backup`."""
        for timeline in self.timelines:
            if timeline.name == name:
                return timeline
        end = replace(self.get_backup(name), after_gap=())
        return BackupTimeline(end.point, end.manifest.generation, end.files, end)

    def list_earlier_parts(self, timeline: BackupTimeline) -> list[BackupTimeline]:
        """Return the parts of a timeline that end just before each of its full backups, newest first.

        They're all that can be read if a backup that no log leads to is unreadable, such as the last one of a move.
        """
        points = [backup for backup in self.by_name.values() if timeline.point.includes(backup.point)]
        parts = []
        end = timeline.end
        while end and (points := [point for point in points if point.position < min(end.base.name, end.position)]):
            end = max(points, key=lambda point: point.position)
            parts.append(self.get_timeline(end.name))
        return parts

    def get_backup(self, name: str) -> RestorePoint:
        """Return the restore point with this name. Raises: NoBackupFound, BackupUnreadable."""
        if name in self.by_name:
            return self.by_name[name]
        if self.backups or not self.unreadable:
            raise NoBackupFound
        raise BackupUnreadable(reason=DAMAGED_REASON if self.is_damaged(max(self.unreadable)) else MISSING_KEY_REASON)

    def is_damaged(self, name: str) -> bool:
        """Return whether an unreadable file is damaged, as opposed to encrypted with another key."""
        return name in self.bases.damaged or name in self.segments.damaged


class BackupReader:
    """Finds and reads the backups on the nodes.

    `stores` returns the nodes to query, and `keys` returns every key that a file may be encrypted with. `folder` is for
    temporary files, which need about as much space as the database. It defaults to the system's temporary folder.
    """

    def __init__(self, stores: Stores, keys: Keys, folder: Path | None = None) -> None:
        self.bases = SealedFiles(stores, keys, BACKUP_PREFIX)
        self.segments = SealedFiles(stores, keys, SEGMENT_PREFIX)
        self.journals = SealedFiles(stores, keys, JOURNAL_PREFIX)
        self.folder = folder
        # The suspect nodes from the last search.
        self.suspects: list[str] = []

    async def find(self, *, is_quick: bool = False) -> RestorePointListing:
        """Search the nodes. See `SealedFiles.find` for `is_quick`."""
        # A backup is written after the segments it needs, so list the backups first.
        bases = await self.bases.find(is_quick=is_quick)
        segments = await self.segments.find(is_quick=is_quick)
        self.suspects = sorted(bases.suspects | segments.suspects)
        responded = bases.answered & segments.answered
        unreadable = [*bases.unreadable, *segments.unreadable]

        # If several backups lead to the same position, the older ones are fallbacks for the newest.
        by_position = dict[str, RestorePoint]()
        kept_positions = set[str]()
        for base in reversed(bases.files):
            restore_points = _find_restore_points(base, segments.files)
            last = restore_points[max(restore_points)]
            for position, backup_point in restore_points.items():
                by_position[position] = replace(backup_point, fallback=by_position.get(position))
            kept_positions |= {min(restore_points), last.position, *last.manifest.kept_positions}

        timelines = _group_timelines(bases.files, segments.files, by_position)
        ends = [timeline.end for timeline in timelines if timeline.end]
        if not ends:
            return RestorePointListing([], {}, [], unreadable, self.suspects, responded, timelines, bases, segments)

        for end in reversed(ends):
            by_position[end.position] = end
            kept_positions |= {end.position, *end.manifest.kept_positions}
        newest = ends[0]
        if timelines[0].end is None:
            by_position[newest.position] = replace(newest, after_gap=[*newest.after_gap, *timelines[0].files])
        for position, backup_point in by_position.items():
            if not newest.point.includes(backup_point.point):
                by_position[position] = replace(backup_point, is_abandoned=True)
        kept = [by_position[position] for position in sorted(kept_positions & by_position.keys(), reverse=True)]
        return RestorePointListing(
            backups=sorted(kept, key=lambda backup: backup.is_abandoned),
            by_name={backup.name: backup for backup in by_position.values()},
            missing=sorted({*newest.manifest.node_ids} - responded),
            unreadable=[name for name in unreadable if name > newest.position],
            suspects=self.suspects,
            answered=responded,
            timelines=timelines,
            bases=bases,
            segments=segments,
        )

    async def read_last_records(self, timeline: BackupTimeline) -> journal.JournalRecords:
        """Call `read_records` for the end of a timeline, falling back to an earlier full backup if necessary."""
        after_gap = timeline.end.after_gap if timeline.end else ()
        *others, last = (
            [[*restore_point.files, *after_gap] for restore_point in timeline.end.restore_paths]
            if timeline.end
            else [timeline.files]
        )
        for files in others:
            with suppress(BackupUnreadable):
                return await self.read_records(files)
        return await self.read_records(last)

    async def read_records(self, files: Sequence[SealedFile]) -> journal.JournalRecords:
        """Return the payments and revocations from applying these files in order.

        Raises: BackupUnreadable, LocalFile.
        """
        kinds = {file_set.prefix: file_set for file_set in (self.bases, self.segments, self.journals)}
        with spool.open_spool(self.folder) as file, closing(journal.JournalReader()) as reader:
            for stored in files:
                await spool.receive(file, kinds[stored.prefix].read(stored))
                await run_in_thread(partial(reader.add, file, is_journal=stored.prefix == JOURNAL_PREFIX))
            return await run_in_thread(reader.finish)

    def read(self, backup: RestorePoint) -> AsyncIterator[bytes]:
        """Yield a backup file with the state at this restore point. Raises: BackupUnreadable, LocalFile."""
        if not backup.segments:
            return self.bases.read(backup.base)
        return self.read_merged(backup.segments, backup.base)

    async def read_merged(self, segments: Sequence[SealedFile], base: SealedFile | None = None) -> AsyncIterator[bytes]:
        """Merge consecutive segments into one, or apply them to `base`, and yield the result.

        Raises: BackupUnreadable, LocalFile.
        """
        with spool.open_spool(self.folder) as file, log_compaction.open_changes(self.folder) as changes:
            for segment in segments:
                await spool.receive(file, self.segments.read(segment))
                await run_in_thread(lambda: changes.add(read_parts(file, with_empty=True)))
            if base:
                await spool.receive(file, self.bases.read(base))
                parts = changes.apply_to(read_parts(file, with_empty=True))
            else:
                parts = changes.as_segment()
            pieces = backup_format.write(parts)
            while (piece := await run_in_thread(lambda: next(pieces, None))) is not None:
                yield piece

    async def read_salvaged(
        self, segments: Sequence[SealedFile], base: SealedFile | None, skipped: list[SealedFile]
    ) -> AsyncIterator[bytes]:
        """Merge segments like `read_merged`, but allow gaps. Segments that can't be applied are added to `skipped`.

        The result may contain rows whose related rows are missing, so it's only suitable for an export.

        Raises: BackupUnreadable if `base` is unreadable, LocalFile.
        """
        with (
            spool.open_spool(self.folder) as base_file,
            spool.open_spool(self.folder) as file,
            log_compaction.open_changes(self.folder) as changes,
        ):
            if base:
                await spool.receive(base_file, self.bases.read(base))
                # Add the backup's header first, so that segments with a different schema are rejected.
                changes.add(islice(read_parts(base_file), 1))
            for segment in segments:
                try:
                    await spool.receive(file, self.segments.read(segment))
                    await run_in_thread(lambda: changes.add(read_parts(file, with_empty=True)))
                except BackupUnreadable:
                    skipped.append(segment)
            if base:
                parts = changes.apply_to(read_parts(base_file, with_empty=True), is_ordered=False)
            else:
                parts = changes.as_segment()
            pieces = backup_format.write(parts)
            while (piece := await run_in_thread(lambda: next(pieces, None))) is not None:
                yield piece


def _group_timelines(
    bases: Sequence[SealedFile], segments: Sequence[SealedFile], restore_points: dict[str, RestorePoint]
) -> list[BackupTimeline]:
    """Group the files into timelines, newest first. `restore_points` has every restore point, by position."""
    files = sorted([*bases, *segments], key=lambda file: file.point.position)
    timelines = []
    for head in find_heads(file.point for file in files):
        own_files = [file for file in files if head.includes(file.point)]
        own_points = [backup for backup in restore_points.values() if head.includes(backup.point)]
        generation = own_files[-1].manifest.generation
        if not head.writer:
            # Files without a `writer` don't record their timeline. Each restore started a new chain of log segments, so
            # keep only the restore points from the latest chain. Anything that continues an earlier chain was written
            # by a server that has been replaced.
            chain_start = max(
                (file.name for file in own_files if not file.is_segment and file.start == file.name), default=""
            )
            own_points = [backup for backup in own_points if backup.base.name >= chain_start]
        end = max(own_points, key=lambda restore_point: restore_point.position, default=None)
        if end:
            unreachable = [file for file in own_files if file.is_segment and file.end not in restore_points]
            end = replace(end, after_gap=[file for file in unreachable if file.end > end.position])
        if end and not head.writer:
            # After `upgrade --back`, the earlier release has taken over from the files that precede its backup.
            generation = max(file.manifest.generation for file in files if file.point.position <= end.base.name)
        timelines.append(BackupTimeline(head, generation, own_files, end))
    return sorted(timelines, key=lambda timeline: (timeline.generation, timeline.point.position), reverse=True)


def _find_restore_points(base: SealedFile, segments: Sequence[SealedFile]) -> dict[str, RestorePoint]:
    """Return every restore point based on one full backup, by position. The first is named after the backup.

    The backup's snapshot was taken somewhere between its start and end positions. The log is therefore applied from the
    start position, and the state is only consistent once it has passed the end position.
    """
    during = find_paths(base.start, segments).get(base.end)
    if not during:
        return {base.name: RestorePoint(base.name, base)}
    return {
        position: RestorePoint(position if later else base.name, base, [*during, *later])
        for position, later in find_paths(base.end, segments).items()
    }


async def run_in_thread[T](step: Callable[[], T]) -> T:
    """Run `step` in a thread. If cancelled, wait for it to finish, since the caller then closes its files."""
    task = asyncio.ensure_future(asyncio.to_thread(step))
    try:
        return await run_shielded(task)
    except asyncio.CancelledError:
        await asyncio.wait([task])
        raise
