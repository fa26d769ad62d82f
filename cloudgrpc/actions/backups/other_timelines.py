"""Compare a gateway's own database with the timelines it doesn't follow, and save it before it's replaced by one."""

from __future__ import annotations

import asyncio
from contextlib import ExitStack, asynccontextmanager
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc import __version__
from cloudgrpc.actions.backups import spool
from cloudgrpc.actions.backups.backups import PIECE_BYTES
from cloudgrpc.actions.backups.timeline_comparison import TimelineComparison, load_snapshot
from cloudgrpc.core.backups.node_backups import BackupManifest
from cloudgrpc.meta.backups import abandoned_timelines, backup, change_log
from cloudgrpc.meta.encryption import sealing

if TYPE_CHECKING:
    from collections.abc import AsyncIterator

    from cloudgrpc.actions.backups.backup_reader import BackupTimeline, RestorePointListing
    from cloudgrpc.actions.backups.backup_store import BackupStore
    from cloudgrpc.actions.backups.timeline_comparison import TimelineDifference
    from cloudgrpc.actions.backups.timelines import Timelines
    from cloudgrpc.meta.db import Database
    from cloudgrpc.meta.export.timeline_files import TimelineSnapshot


@dataclass(frozen=True)
class TimelineReport:
    difference: TimelineDifference
    expires_at: int | None
    # Whether `--use-nodes` would restore this timeline.
    is_alternative: bool
    nodes_missing: list[str]
    revokes_keys: bool


class OtherTimelines:
    def __init__(self, database: Database, store: BackupStore, timelines: Timelines) -> None:
        self._db = database
        self._store = store
        self._timelines = timelines
        # A comparison needs temporary space for three databases, so only one report is made at a time.
        self._reporting = asyncio.Lock()

    async def begin_comparison(self, listing: RestorePointListing) -> TimelineComparison:
        history = await self._db.read(lambda: change_log.get_history(change_log.get_state()))
        return TimelineComparison(self._store, sealing.keyring(), listing, history)

    @asynccontextmanager
    async def open_database(self) -> AsyncIterator[TimelineSnapshot]:
        with ExitStack() as stack:
            with spool.open_spool(self._store.folder) as file:
                await self._db.read(backup.write, file, __version__)
                snapshot = await load_snapshot(file, stack)
            yield snapshot

    async def report(self, listing: RestorePointListing) -> list[TimelineReport]:
        """Compare the database with each timeline that hasn't expired. Raises: LocalFile."""
        comparison = await self.begin_comparison(listing)
        if not comparison.others:
            return []
        await self._timelines.record(listing)
        recorded = await self._db.read(abandoned_timelines.list_newest_first)
        expired = await self._db.read(abandoned_timelines.list_expired_positions)
        alternative = await self._db.read(abandoned_timelines.find_alternative)
        reports = []
        async with self._reporting, self.open_database() as ours:
            for timeline in comparison.others:
                row = abandoned_timelines.find_containing(timeline.point, recorded)
                if row and row.position not in expired:
                    difference = await comparison.compare(ours, timeline)
                    is_alternative = alternative is not None and row.position == alternative.position
                    missing = timeline.list_missing_nodes(listing.answered)
                    end = listing.by_name.get(row.restore_name)
                    revokes_keys = end is not None and listing.may_lack_revocations(end)
                    reports.append(TimelineReport(difference, row.expires_at, is_alternative, missing, revokes_keys))
        return reports

    async def read(self, name: str) -> AsyncIterator[bytes]:
        """Yield a restore point as a backup, for an export. Raises: NoBackupFound, BackupUnreadable, LocalFile."""
        listing = await self._store.find()
        comparison = await self.begin_comparison(listing)
        with spool.open_spool(self._store.folder) as file:
            await comparison.download(listing.get_timeline(name), file)
            file.seek(0)
            while piece := await asyncio.to_thread(file.read, PIECE_BYTES):
                yield piece

    async def set_database_aside(self, listing: RestorePointListing, chosen: BackupTimeline) -> None:
        """Save the read-only database to the nodes if it has anything that the chosen timeline lacks.

        This takes a full backup, because the change log's chain ends when a rollback is detected.

        Raises: NodesTooFew, PoolFull, LocalFile, DatabaseDamaged.
        """
        comparison = await self.begin_comparison(listing)
        async with self.open_database() as ours:
            difference = await comparison.compare(ours, chosen)
        may_have_files = bool(difference.files_only_here) or difference.is_partial
        points = [file.point for file in (*listing.bases.files, *listing.segments.files)]
        has_branch = any(point.is_in(comparison.history) and not chosen.point.includes(point) for point in points)
        if not (may_have_files or has_branch):
            return
        ranked = await self._store.rank_nodes(holder_ids=())
        end = await self._db.run(change_log.allocate_point, after=max(point.position for point in points))
        with spool.open_spool(self._store.folder) as file:
            written = await self._db.read(backup.write, file, __version__, with_keys=True)
            manifest = BackupManifest(
                written.made_at,
                written.size_bytes,
                sorted(listing.answered),
                # This backup has the latest name, so only a lower generation keeps a recovery from preferring it.
                generation=chosen.generation - 1,
                writer=end.writer,
                history=end.history,
                has_stranded_files=may_have_files,
            )
            await self._store.write_copies(self._store.bases, end.position, manifest, file, ranked)
