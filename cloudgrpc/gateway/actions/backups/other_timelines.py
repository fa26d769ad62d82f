"""Compare a gateway's own database with the timelines it doesn't follow, and save it before it's replaced by one."""

from __future__ import annotations

import asyncio
from contextlib import ExitStack, asynccontextmanager
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from cloudgrpc import __version__
from cloudgrpc.core.backups.node_backups import BackupManifest
from cloudgrpc.errors import CloudError
from cloudgrpc.gateway.actions.backups import spool
from cloudgrpc.gateway.actions.backups.backups import PIECE_BYTES
from cloudgrpc.gateway.actions.backups.timeline_comparison import TimelineComparison, load_snapshot
from cloudgrpc.gateway.meta.backups import abandoned_timelines, backup, change_log
from cloudgrpc.gateway.meta.encryption import sealing

if TYPE_CHECKING:
    from collections.abc import AsyncIterator

    from cloudgrpc.gateway.actions.backups.backup_reader import BackupTimeline, RestorePointListing
    from cloudgrpc.gateway.actions.backups.backup_store import BackupStore
    from cloudgrpc.gateway.actions.backups.timeline_comparison import TimelineDifference
    from cloudgrpc.gateway.actions.backups.timelines import Timelines
    from cloudgrpc.gateway.meta.backups.journal import JournalRecords
    from cloudgrpc.gateway.meta.backups.models import AbandonedTimeline
    from cloudgrpc.gateway.meta.db import Database
    from cloudgrpc.gateway.meta.export.timeline_files import TimelineSnapshot

# A timeline's position, its expiry and whether it has been replayed. If any of them changes, it's read again.
ReviewKey = tuple[str, int | None, bool]


@dataclass(frozen=True)
class TimelineReport:
    position: str
    difference: TimelineDifference
    expires_at: int | None
    is_kept: bool
    copied_count: int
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
        # The timelines that were fully read since startup.
        self._read_keys: set[ReviewKey] = set()
        # The nodes that were online at the last attempt to read each timeline.
        self._asked_ids: dict[ReviewKey, set[str]] = {}

    async def review(self) -> None:
        """Update the warnings about timelines that haven't been read yet. Try again when another node responds."""
        node_ids = set(self._timelines.compared_ids)
        unread = [
            row
            for row in await self._db.read(abandoned_timelines.list_expiring)
            if _get_review_key(row) not in self._read_keys
        ]
        if all(node_ids <= self._asked_ids.get(_get_review_key(row), set()) for row in unread):
            return
        self._asked_ids = {_get_review_key(row): node_ids for row in unread}
        await self.report(await self._store.find())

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
        """Compare the database with each timeline that hasn't expired, and update its warning. Raises: LocalFile."""
        comparison = await self.begin_comparison(listing)
        if comparison.others:
            await self._timelines.record(listing)
        async with self._reporting:
            expiring = await self._db.read(abandoned_timelines.list_expiring)
            try:
                reports = await self._compare_all(comparison) if comparison.others else []
            except CloudError:
                await self._update_warnings(expiring, reports=[])
                raise
            await self._update_warnings(expiring, reports)
        return reports

    async def _update_warnings(self, expiring: list[AbandonedTimeline], reports: list[TimelineReport]) -> None:
        """Warn about each timeline, unless it has been read to its end and has no file that the database lacks."""
        fully_read = {report.position: report.difference for report in reports if not report.difference.is_partial}
        for row in expiring:
            difference = fully_read.get(row.position)
            if difference:
                self._read_keys.add(_get_review_key(row))
            elif row.has_no_files_left or _get_review_key(row) in self._read_keys:
                # Losing the disk that has a timeline doesn't undo the recovery of its files.
                continue
            may_have_files = difference is None or bool(difference.files_by_owner)
            # `row` is from before the comparison, so this doesn't undo a file recovery that has finished meanwhile.
            is_up_to_date = row.is_reported if may_have_files else row.has_no_files_left
            if not is_up_to_date:
                change = abandoned_timelines.raise_warning if may_have_files else abandoned_timelines.clear_warning
                await self._db.run(change, row.position)

    async def _compare_all(self, comparison: TimelineComparison) -> list[TimelineReport]:
        listing = comparison.listing
        recorded = await self._db.read(abandoned_timelines.list_newest_first)
        expired = await self._db.read(abandoned_timelines.list_expired_positions)
        alternative = await self._db.read(abandoned_timelines.find_alternative)
        reports = []
        async with self.open_database() as ours:
            for timeline in comparison.others:
                row = abandoned_timelines.find_containing(timeline.point, recorded)
                if row and row.position not in expired:
                    difference = await comparison.compare(ours, timeline)
                    is_alternative = alternative is not None and row.position == alternative.position
                    missing = timeline.list_missing_nodes(listing.answered)
                    if row.has_no_files_left and not difference.files_by_owner:
                        difference, missing = replace(difference, is_partial=False), []
                    end = listing.by_name.get(row.restore_name)
                    revokes_keys = end is not None and listing.may_lack_revocations(end)
                    reports.append(
                        TimelineReport(
                            position=timeline.point.position,
                            difference=difference,
                            expires_at=None if row.is_kept else row.expires_at,
                            is_kept=row.is_kept,
                            copied_count=row.copied_count,
                            is_alternative=is_alternative,
                            nodes_missing=missing,
                            revokes_keys=revokes_keys,
                        )
                    )
        return reports

    async def read_records(self, timeline: BackupTimeline) -> JournalRecords:
        return await self._store.read_last_records(timeline)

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


def _get_review_key(row: AbandonedTimeline) -> ReviewKey:
    return row.position, row.expires_at, row.is_replayed
