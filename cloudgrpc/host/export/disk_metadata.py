"""Load the most complete metadata available from a set of disks, and record what may be missing.

Unlike a restore, an export can use a state that never actually existed. It therefore continues past damaged parts of
the change log, and uses the log alone if there's no full backup left.
"""

from __future__ import annotations

from contextlib import ExitStack
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from cloudgrpc.common.language import tr
from cloudgrpc.core.backups.timelines import ANY_WRITER
from cloudgrpc.errors import BackupUnreadable, ExportFailed
from cloudgrpc.gateway.actions.backups import spool
from cloudgrpc.gateway.actions.backups.key_repair import BackupKeyRepair
from cloudgrpc.gateway.actions.backups.name_repair import rename_duplicates
from cloudgrpc.gateway.actions.backups.timeline_comparison import TimelineComparison, load_snapshot
from cloudgrpc.gateway.meta.export.snapshot import open_backup
from cloudgrpc.host.export.source import ChangeLogGap

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Iterator
    from typing import BinaryIO

    from cloudgrpc.core.encryption.sealing import Keyring
    from cloudgrpc.gateway.actions.backups.backup_reader import BackupReader, RestorePoint, RestorePointListing
    from cloudgrpc.gateway.actions.backups.sealed_files import SealedFile
    from cloudgrpc.gateway.actions.backups.timeline_comparison import TimelineDifference
    from cloudgrpc.gateway.meta.export.snapshot import ExportSnapshot


@dataclass
class DiskMetadata:
    """Metadata loaded from the disks. `position` and `node_ids` come from the last file applied."""

    snapshot: ExportSnapshot
    position: str
    node_ids: list[str]
    gaps: list[ChangeLogGap] = field(default_factory=list)
    # True if a disk has backup pieces that are damaged or can't be decrypted with any key.
    has_suspects: bool = False
    repaired_keys: int = 0
    other_timelines: list[TimelineDifference] = field(default_factory=list)


class MetadataLoader:
    """Loads metadata from backups, using the temporary `file`. The snapshot stays open until `stack` closes."""

    def __init__(
        self, reader: BackupReader, keyring: Keyring, file: BinaryIO, stack: ExitStack, restore_point: str = ""
    ) -> None:
        self._restore_point = restore_point
        self._keyring = keyring
        self._reader = reader
        self._key_repair = BackupKeyRepair(reader, keyring)
        self._file = file
        self._open_snapshot = stack.enter_context(ExitStack())
        # The newest backup that is readable but has missing rows.
        self._inconsistent: RestorePoint | None = None

    async def load(self) -> DiskMetadata:
        """Load the most complete metadata available. Raises: ExportFailed, LocalFile, OSError."""
        first_listing = await self._find()
        # If a gateway merges change log segments during the search, the log appears to have a gap, so search again.
        listing = await self._find() if any(point.gap for point in first_listing.backups) else first_listing
        listing, backup, snapshot = await self._load_newest_intact(listing)

        start = backup or self._inconsistent
        later = [segment for segment in await self._list_log(listing) if not start or segment.end > start.position]
        if backup and snapshot and not later:
            snapshot.made_at = backup.moment
            metadata = DiskMetadata(snapshot, backup.position, backup.manifest.node_ids)
        elif salvaged := await self._salvage(start, later):
            metadata = salvaged
        else:
            has_unreadable = bool(first_listing.backups or first_listing.unreadable or first_listing.suspects)
            raise ExportFailed(reason=describe_missing_backup(has_unreadable=has_unreadable))

        known_ends = [*first_listing.unreadable]
        for newest in first_listing.backups[:1]:
            known_ends += [newest.position, *(segment.end for segment in newest.after_gap)]
        if max(known_ends, default="") > metadata.position:
            metadata.gaps.append(ChangeLogGap(since_at=metadata.snapshot.made_at, until_at=None))
        metadata.has_suspects = bool(first_listing.suspects)
        metadata.repaired_keys = self._key_repair.repaired_count
        metadata.other_timelines = await self._compare_timelines(listing)
        return metadata

    async def _find(self) -> RestorePointListing:
        """Search the disks. If a restore point was chosen, only list what leads up to it. Raises: NoBackupFound."""
        listing = await self._reader.find()
        if not self._restore_point:
            return listing
        timeline = listing.get_timeline(self._restore_point)
        earlier = [backup for backup in listing.backups if timeline.point.includes(backup.point)]
        earlier.sort(key=lambda backup: backup.position, reverse=True)
        backups = [replace(backup, is_abandoned=False) for backup in (timeline.end, *earlier) if backup]
        return replace(listing, backups=backups, timelines=[timeline], unreadable=[])

    async def _compare_timelines(self, listing: RestorePointListing) -> list[TimelineDifference]:
        """Compare the loaded backup with the timelines that it doesn't include."""
        own = next((timeline for timeline in listing.timelines if timeline.end), None)
        others = [timeline for timeline in listing.timelines[1:] if timeline is not own]
        if not (own and others):
            return []
        history = own.point.history or {ANY_WRITER: own.point.position}
        comparison = TimelineComparison(self._reader, self._keyring, listing, history)
        with ExitStack() as stack:
            ours = await load_snapshot(self._file, stack)
            return [await comparison.compare(ours, timeline) for timeline in others]

    async def _load_newest_intact(
        self, listing: RestorePointListing
    ) -> tuple[RestorePointListing, RestorePoint | None, ExportSnapshot | None]:
        """Return the last search result, the newest readable and consistent restore point, and its snapshot.

        The search is repeated after each failed read. This finds a way around a damaged piece, and also finds the new
        segment if a running gateway has just merged the ones that disappeared.
        """
        failed: list[list[str]] = []
        while backup := next(
            (candidate for candidate in _iter_candidates(listing) if _file_names(candidate) not in failed), None
        ):
            failed.append(_file_names(backup))
            try:
                snapshot = await self._load(self._reader.read(backup))
            except BackupUnreadable:
                listing = await self._find()
                continue
            if snapshot.is_consistent():
                return listing, backup, snapshot
            self._inconsistent = self._inconsistent or backup
        return listing, None, None

    async def _list_log(self, listing: RestorePointListing) -> list[SealedFile]:
        """Return the segments up to the end of the log, oldest first, even if there are gaps between them."""
        if listing.backups:
            return [*listing.backups[0].segments, *listing.backups[0].after_gap]
        if self._restore_point:
            return listing.timelines[0].files
        return sorted((await self._reader.segments.find()).files, key=lambda segment: segment.end)

    async def _salvage(self, start: RestorePoint | None, later: list[SealedFile]) -> DiskMetadata | None:
        """Apply every readable segment in `later` to the restore point, or to an empty state if there is none.

        Return None if nothing can be salvaged.
        """
        if not (start or later):
            return None
        skipped: list[SealedFile] = []
        segments = [*start.segments, *later] if start else later
        try:
            snapshot = await self._load(self._reader.read_salvaged(segments, start.base if start else None, skipped))
        except BackupUnreadable:
            # Unless every segment was skipped, report the error. The backup may have been written by a newer release,
            # and the admin needs to know that.
            if len(skipped) < len(segments):
                raise
            return None
        snapshot.adopt_orphans(tr("Recovered files"))

        gaps = []
        last = start.files[-1] if start else None
        position = start.position if start else ""
        if start and start is self._inconsistent:
            gaps.append(ChangeLogGap(since_at=None, until_at=start.moment))
        for segment in later:
            if segment in skipped:
                continue
            if segment.start > position:
                gaps.append(ChangeLogGap(last.manifest.made_at if last else None, segment.manifest.made_at))
            last = segment
            position = segment.end
        if last is None:
            return None
        snapshot.made_at = last.manifest.made_at
        return DiskMetadata(snapshot, position, last.manifest.node_ids, gaps)

    async def _load(self, pieces: AsyncIterator[bytes]) -> ExportSnapshot:
        """Load a backup, replacing the previously loaded one. Raises: BackupUnreadable."""
        self._open_snapshot.close()
        await spool.receive(self._file, self._key_repair.repair(pieces))
        snapshot = self._open_snapshot.enter_context(open_backup(self._file))
        if not snapshot.has_duplicate_names():
            return snapshot
        # Rename files that have the same name, or one would overwrite the other.
        self._open_snapshot.close()
        with spool.open_spool(self._reader.folder) as renamed:
            await spool.receive(renamed, rename_duplicates(self._file))
            return self._open_snapshot.enter_context(open_backup(renamed))


def describe_missing_backup(*, has_unreadable: bool) -> str:
    if has_unreadable:
        return tr(
            "none of the backups on these disks can be opened with these keys; use this server's latest recovery code "
            "or recovery kit, or add another disk"
        )
    return tr("there's no metadata backup on these disks; add the server's other disks with --from")


def _iter_candidates(listing: RestorePointListing) -> Iterator[RestorePoint]:
    return (candidate for point in listing.backups if not point.is_abandoned for candidate in point.restore_paths)


def _file_names(backup: RestorePoint) -> list[str]:
    return [file.name for file in backup.files]
