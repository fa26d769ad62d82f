"""Find the moments that the nodes can restore, and read each as an ordinary backup (point-in-time recovery).

A moment is a whole backup with the segments of the change log that lead from it to one position. This needs no
database, so it also works on the disks of a drive that no longer runs.
"""

from __future__ import annotations

import asyncio
from dataclasses import dataclass, replace
from itertools import islice
from typing import TYPE_CHECKING, TypeVar

from cloudgrpc.actions.database import spool
from cloudgrpc.actions.database.sealed_files import SealedFiles
from cloudgrpc.core.database import backup_format
from cloudgrpc.core.database.change_log import paths_from
from cloudgrpc.core.database.node_backups import BACKUPS, JOURNALS, SEGMENTS
from cloudgrpc.core.units import rfc3339
from cloudgrpc.errors import BackupUnreadable, NoBackupFound
from cloudgrpc.meta.database import folding
from cloudgrpc.meta.database.restoring import parts_of
from cloudgrpc.system.shielding import shielded

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Callable, Sequence
    from pathlib import Path

    from cloudgrpc.actions.database.sealed_files import Keys, SealedFile, Stores
    from cloudgrpc.core.database.node_backups import Manifest

T = TypeVar("T")


@dataclass(frozen=True)
class StoredBackup:
    """A moment that can be restored. `after_gap`: later segments, to which no chain leads from here.

    `fallback`: the same moment from an earlier whole backup, with more of the log.
    """

    name: str
    base: SealedFile
    segments: Sequence[SealedFile] = ()
    after_gap: Sequence[SealedFile] = ()
    fallback: StoredBackup | None = None

    @property
    def files(self) -> list[SealedFile]:
        return [self.base, *self.segments]

    @property
    def ways(self) -> list[StoredBackup]:
        """Return every way to read this restore point, starting with the newest full backup."""
        return [self, *(self.fallback.ways if self.fallback else ())]

    @property
    def manifest(self) -> Manifest:
        return self.files[-1].manifest

    @property
    def moment(self) -> int:
        return self.manifest.made_at

    @property
    def position(self) -> str:
        """Return the name by which moments are ordered, whatever their clocks said."""
        return self.segments[-1].end if self.segments else self.base.name

    @property
    def size_bytes(self) -> int:
        return sum(file.size_bytes for file in self.files)

    @property
    def node_ids(self) -> list[str]:
        return sorted({store.name for file in self.files for stores in file.pieces.values() for store in stores})

    @property
    def gap(self) -> str:
        """Return the time whose changes cannot be applied, as an interval of ISO 8601, or "" if there is none."""
        if not self.after_gap:
            return ""
        return f"{rfc3339(self.moment)}/{rfc3339(self.after_gap[-1].manifest.made_at)}"


@dataclass(frozen=True)
class Found:
    """The moments that the series keeps, the newest first. `by_name` also has the positions between them.

    `missing`: the nodes of the newest one that did not answer. `unreadable`: the later files that have another key.
    `suspects`: the nodes that have pieces which the gateway did not write.
    """

    backups: list[StoredBackup]
    by_name: dict[str, StoredBackup]
    missing: list[str]
    unreadable: list[str]
    suspects: list[str]
    answered: set[str]

    def named(self, name: str) -> StoredBackup:
        """Raises: NoBackupFound, BackupUnreadable."""
        if name in self.by_name:
            return self.by_name[name]
        if self.backups or not self.unreadable:
            raise NoBackupFound
        raise BackupUnreadable(reason="it was sealed with a master key that this gateway lacks")


class BackupReader:
    """`stores` returns the nodes to ask, and `keys` all keys that may have sealed a file.

    `folder` takes the temporary files, which need about the size of the database. The default is the system's.
    """

    def __init__(self, stores: Stores, keys: Keys, folder: Path | None = None) -> None:
        self.bases = SealedFiles(stores, keys, BACKUPS)
        self.segments = SealedFiles(stores, keys, SEGMENTS)
        self.journals = SealedFiles(stores, keys, JOURNALS)
        self.folder = folder
        # These are the suspects of the last search.
        self.suspects: list[str] = []

    async def find(self) -> Found:
        # A backup is written after the segments that it needs, so it is listed before them.
        bases = await self.bases.find()
        segments = await self.segments.find()
        self.suspects = sorted(bases.suspects | segments.suspects)
        answered = bases.answered & segments.answered
        unreadable = [*bases.unreadable, *segments.unreadable]

        # Where several backups lead to one position, the others are the newest one's fallback.
        by_position = dict[str, StoredBackup]()
        kept_positions = set[str]()
        for base in reversed(bases.files):
            moments = _moments_from(base, segments.files)
            last = moments[max(moments)]
            for position, moment in moments.items():
                by_position[position] = replace(moment, fallback=by_position.get(position))
            kept_positions |= {min(moments), last.position, *last.manifest.kept_positions}
        if not by_position:
            return Found([], {}, [], unreadable, self.suspects, answered)

        end = max(by_position)
        after_gap = sorted((one for one in segments.files if one.end > end), key=lambda one: one.end)
        by_position[end] = replace(by_position[end], after_gap=after_gap)
        return Found(
            backups=[by_position[position] for position in sorted(kept_positions & by_position.keys(), reverse=True)],
            by_name={one.name: one for one in by_position.values()},
            missing=sorted({*by_position[end].manifest.node_ids} - answered),
            unreadable=[name for name in unreadable if name > end],
            suspects=self.suspects,
            answered=answered,
        )

    def read(self, backup: StoredBackup) -> AsyncIterator[bytes]:
        """Yield a backup's file with the state of that moment. Raises: BackupUnreadable, LocalFile."""
        if not backup.segments:
            return self.bases.read(backup.base)
        return self.folded(backup.segments, backup.base)

    async def folded(self, segments: Sequence[SealedFile], base: SealedFile | None = None) -> AsyncIterator[bytes]:
        """Yield consecutive segments as one, or `base` with them applied. Raises: BackupUnreadable, LocalFile."""
        with spool.opened(self.folder) as file, folding.opened(self.folder) as changes:
            for segment in segments:
                await spool.receive(file, self.segments.read(segment))
                await in_thread(lambda: changes.add(parts_of(file, with_empty=True)))
            if base:
                await spool.receive(file, self.bases.read(base))
                parts = changes.applied_to(parts_of(file, with_empty=True))
            else:
                parts = changes.as_segment()
            pieces = backup_format.write(parts)
            while (piece := await in_thread(lambda: next(pieces, None))) is not None:
                yield piece

    async def salvaged(
        self, segments: Sequence[SealedFile], base: SealedFile | None, skipped: list[SealedFile]
    ) -> AsyncIterator[bytes]:
        """Do as `folded` for segments that needn't connect. Those that can't be applied are added to `skipped`.

        The result may have rows without their counterparts, so only an export can use it.
        Raises: BackupUnreadable if `base` is unreadable, LocalFile.
        """
        with (
            spool.opened(self.folder) as base_file,
            spool.opened(self.folder) as file,
            folding.opened(self.folder) as changes,
        ):
            if base:
                await spool.receive(base_file, self.bases.read(base))
                # With the backup's header in place, the segments of another schema are rejected.
                changes.add(islice(parts_of(base_file), 1))
            for segment in segments:
                try:
                    await spool.receive(file, self.segments.read(segment))
                    await in_thread(lambda: changes.add(parts_of(file, with_empty=True)))
                except BackupUnreadable:
                    skipped.append(segment)
            if base:
                parts = changes.applied_to(parts_of(base_file, with_empty=True), is_ordered=False)
            else:
                parts = changes.as_segment()
            pieces = backup_format.write(parts)
            while (piece := await in_thread(lambda: next(pieces, None))) is not None:
                yield piece


def _moments_from(base: SealedFile, segments: Sequence[SealedFile]) -> dict[str, StoredBackup]:
    """Return, by position, all that can be restored from one whole backup. The first has the backup's own name.

    The backup's snapshot was taken somewhere between its two positions. So the log is applied from the first, and gives
    a true state only once it has passed the second.
    """
    during = paths_from(base.start, segments).get(base.end)
    if not during:
        return {base.name: StoredBackup(base.name, base)}
    return {
        position: StoredBackup(position if later else base.name, base, [*during, *later])
        for position, later in paths_from(base.end, segments).items()
    }


async def in_thread(step: Callable[[], T]) -> T:
    """Run a step in a thread. A cancelled caller still waits for it, because it then closes the step's files."""
    running = asyncio.ensure_future(asyncio.to_thread(step))
    try:
        return await shielded(running)
    except asyncio.CancelledError:
        await asyncio.wait([running])
        raise
