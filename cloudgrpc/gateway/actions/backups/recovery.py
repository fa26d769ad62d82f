"""Restore a server, keeping any payments and revocations on the nodes that are newer than the restore point.

An admin who deliberately rolls back wants the earlier files, but mustn't lose a payment or bring back revoked access.
So payments and revocations are taken from the end of each timeline, and from journals left by earlier releases.
"""

from __future__ import annotations

import asyncio
import logging
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING

from cloudgrpc.common.system import clock
from cloudgrpc.core.backups.node_backups import make_next_name
from cloudgrpc.core.clock import SECOND_US
from cloudgrpc.errors import BackupUnreadable, DatabaseDamaged, MoveOutdated, NodesAwaited, NoNewerState
from cloudgrpc.gateway.actions.backups import spool
from cloudgrpc.gateway.actions.backups.key_repair import BackupKeyRepair
from cloudgrpc.gateway.actions.backups.name_repair import rename_duplicates
from cloudgrpc.gateway.meta.backups import abandoned_timelines, money_replay, restore_mode, revocation_replay
from cloudgrpc.gateway.meta.encryption import sealing, stored_keys

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Collection

    from cloudgrpc.core.accounts.admin_roles import AdminIdentity
    from cloudgrpc.core.backups.timelines import LogPoint
    from cloudgrpc.gateway.actions.backups.backup_reader import RestorePoint, RestorePointListing
    from cloudgrpc.gateway.actions.backups.backup_store import BackupStore
    from cloudgrpc.gateway.actions.backups.backups import Backups
    from cloudgrpc.gateway.actions.backups.other_timelines import OtherTimelines
    from cloudgrpc.gateway.actions.backups.sealed_files import SealedFile, SealedFileListing
    from cloudgrpc.gateway.actions.backups.timelines import Timelines
    from cloudgrpc.gateway.actions.nodes.nodes import NodeRegistry
    from cloudgrpc.gateway.meta.backups.journal import JournalRecords
    from cloudgrpc.gateway.meta.backups.restoring import BackupRestoreResult
    from cloudgrpc.gateway.meta.db import Database

log = logging.getLogger(__name__)


@dataclass(frozen=True)
class _Replay:
    """A completed replay: the restore it ran for, and the nodes that responded."""

    restored_at: int
    node_ids: set[str]


class ClusterRecovery:
    def __init__(
        self,
        database: Database,
        backups: Backups,
        store: BackupStore,
        nodes: NodeRegistry,
        timelines: Timelines,
        *,
        others: OtherTimelines,
    ) -> None:
        self._others = others
        self._timelines = timelines
        self._db = database
        self._backups = backups
        self._store = store
        self._nodes = nodes
        self._lock = asyncio.Lock()
        self._last_replay: _Replay | None = None
        # The restore points that an admin has tried to restore, and that couldn't be read.
        self._unreadable_names: set[str] = set()

        # When the gateway stops waiting for more nodes, keyed by restore time.
        self._deadlines_s: dict[int, float] = {}

    async def restore_file(self, admin: AdminIdentity, pieces: AsyncIterator[bytes]) -> BackupRestoreResult:
        """Restore a backup file supplied by an admin into this empty gateway. Raises as `Backups.restore`."""
        later = []
        if await self._db.read(restore_mode.is_awaiting_backup):
            later = await self._read_before_restore(await self._store.find(), restored=None)
        return await self._restore_with_good_keys(admin, pieces, later)

    async def restore(
        self, admin: AdminIdentity, name: str, *, is_move: bool = False, lost_ids: Collection[str] = ()
    ) -> BackupRestoreResult:
        """Restore this empty gateway from a restore point on the nodes.

        Access keys are only restored if the restore point is definitely the latest, since an earlier one may contain
        revoked keys. `is_move` means that the admin has named the final backup of a move, so unresponsive nodes can't
        have a later one. `lost_ids` lists the nodes that the admin has declared lost, so nothing later can come from
        them.

        Raises: NoBackupFound, MoveOutdated, GatewayNotEmpty, BackupUnreadable, LocalFile.
        """
        listing = await self._store.find()
        backup = listing.get_backup(name)
        awaited_ids = set(listing.missing) - set(lost_ids)
        may_have_later = listing.may_lack_revocations(backup) or bool(awaited_ids and not is_move)
        is_newest = backup is listing.backups[0] and not may_have_later
        if is_move and not (is_newest and backup.manifest.is_last):
            raise MoveOutdated(name=name)
        later = []
        if not is_move and await self._db.read(restore_mode.is_awaiting_backup):
            later = await self._read_before_restore(listing, backup)
        try:
            restored = await self._restore_with_fallbacks(admin, backup, later, with_keys=is_newest, is_move=is_move)
        except BackupUnreadable:
            self._unreadable_names.add(backup.name)
            raise
        best = next((point for point in listing.backups if point.name not in self._unreadable_names), backup)
        if backup.position < best.position:
            await self._db.run(restore_mode.mark_earlier_point)
        return restored

    async def restore_newer_state(self, admin: AdminIdentity, lost_ids: Collection[str] = ()) -> BackupRestoreResult:
        """Atomically replace a read-only server's database with the newer state on the nodes.

        The database becomes an abandoned timeline. See `restore` for `lost_ids`.

        Raises: NoNewerState, NodesAwaited, NodesTooFew, PoolFull, BackupUnreadable, LocalFile.
        """
        listing = await self._store.find()
        await self._timelines.record(listing)
        # This ensures that access keys revoked on any timeline are also revoked in the restored state.
        await self._timelines.replay(listing)
        row = await self._db.read(abandoned_timelines.find_alternative)
        if row is None or row.restore_name not in listing.by_name:
            raise NoNewerState
        backup = listing.get_backup(row.restore_name)
        chosen = listing.get_timeline(row.restore_name)
        if awaited_ids := chosen.list_missing_nodes({*listing.answered, *lost_ids}):
            raise NodesAwaited(nodes=", ".join(awaited_ids))
        try:
            await self._others.set_database_aside(listing, chosen)
        except DatabaseDamaged as error:
            log.warning("couldn't save the database before replacing it: %s", error)
        with_keys = not listing.may_lack_revocations(backup)
        return await self._restore_with_fallbacks(admin, backup, [], with_keys=with_keys, replaces_database=True)

    async def _restore_with_fallbacks(
        self, admin: AdminIdentity, backup: RestorePoint, later: list[JournalRecords], **options: bool
    ) -> BackupRestoreResult:
        """Try each full backup that leads to this restore point, first unchanged, then with duplicate names fixed."""
        errors = []
        for read in (self._store.read, self._read_with_unique_names):
            for restore_point in backup.restore_paths:
                try:
                    return await self._restore_with_good_keys(
                        admin, read(restore_point), later, restore_point.point, **options
                    )
                except BackupUnreadable as error:
                    # The full backup may be damaged on the nodes, or have been made from a damaged database.
                    log.warning("couldn't restore backup %s with its change log: %s", restore_point.base.name, error)
                    errors.append(error)
        raise errors[0]

    async def _read_with_unique_names(self, backup: RestorePoint) -> AsyncIterator[bytes]:
        with spool.open_spool(self._store.folder) as file:
            await spool.receive(file, self._store.read(backup))
            async for piece in rename_duplicates(file):
                yield piece

    async def _restore_with_good_keys(
        self,
        admin: AdminIdentity,
        pieces: AsyncIterator[bytes],
        later: list[JournalRecords],
        point: LogPoint | None = None,
        **options: bool,
    ) -> BackupRestoreResult:
        """Call `Backups.restore`, replacing any damaged encryption keys with copies from earlier restore points."""
        key_repair = BackupKeyRepair(self._store, sealing.keyring())
        restored = await self._backups.restore(admin, key_repair.repair(pieces), later, point=point, **options)
        await self._db.run(stored_keys.record_repair, key_repair.repaired_count)
        return restored

    async def replay(self) -> bool:
        """Replay payments and revocations from the online nodes after a restore.

        Return False while it's still worth waiting for more nodes. The replay runs again whenever the set of online
        nodes changes, because any node may have a later end of the log.

        Raises: BackupUnreadable.
        """
        if not await self._db.read(restore_mode.is_restored):
            return True
        async with self._lock:
            state = await self._db.read(restore_mode.get_state)
            if state.restored_at is None or state.backup_made_at is None:
                return True
            self._nodes.invalidate_view()
            nodes = await self._nodes.view()
            online_ids = {node_id for node_id, node in nodes.items() if node.is_online}
            if self._last_replay != _Replay(state.restored_at, online_ids):
                responded_ids = await self._replay(state.backup_made_at)
                self._last_replay = _Replay(state.restored_at, responded_ids)

            timeout_s = 2 * self._nodes.settings.offline_after_s
            deadline_s = self._deadlines_s.setdefault(state.restored_at, clock.monotonic() + timeout_s)
            return online_ids == set(nodes) or clock.monotonic() >= deadline_s

    async def is_checking(self, progress: restore_mode.Reconciliation) -> bool:
        """Return whether the checks after a restore are unfinished, and can still finish without the admin's help."""
        if not progress.describe_pending() or not (progress.is_compared or progress.sells):
            return False
        try:
            may_reconnect = not await self.replay()
        except BackupUnreadable:
            return False
        online_ids = {node_id for node_id, node in (await self._nodes.view()).items() if node.is_online}
        return may_reconnect or online_ids.issuperset(progress.nodes_waiting)

    async def _read_before_restore(
        self, listing: RestorePointListing, restored: RestorePoint | None
    ) -> list[JournalRecords]:
        """Read the records on the nodes, so that the revocations can be applied inside the restore transaction.

        A restore marks all nodes as offline, so `replay` can't reach them until a few seconds later. Anything that
        can't be read now is left for `replay` to report.
        """
        journals = _find_other_journals(await self._store.journals.find(), restored.moment if restored else None)
        timelines = [
            timeline for timeline in listing.timelines if not (restored and restored.point.includes(timeline.point))
        ]
        sources = [(file.made_at, partial(self._store.read_records, [file])) for file in journals]
        sources += [(timeline.made_at, partial(self._store.read_last_records, timeline)) for timeline in timelines]
        records = []
        # Newest first, since the newest source may have removed a customer.
        for _, read in sorted(sources, key=lambda source: source[0], reverse=True):
            with suppress(BackupUnreadable):
                records.append(await read())
        return records

    async def _replay(self, backup_made_at: int) -> set[str]:
        """Replay payments and revocations from all sources, and return the nodes that responded.

        An unreadable source is only an error if no later source has the same records.

        Raises: BackupUnreadable.
        """
        listing = await self._store.find()
        journals = await self._store.journals.find()
        await self._timelines.record(listing)
        failures = await self._timelines.replay(listing)
        for file in _find_other_journals(journals, backup_made_at):
            try:
                records = await self._store.read_records([file])
                # Replay revocations first, because customers are looked up by email address, which a revocation may
                # change.
                await self._db.run(revocation_replay.replay, records)
                await self._db.run(money_replay.replay, records)
            except BackupUnreadable:
                if file is journals.files[0]:
                    raise

        # This sorts before the name of any file created in or after that second.
        restored_name = make_next_name("", backup_made_at // SECOND_US, "")
        newest_known = max([restored_name, *(file.name for file in journals.files)])
        unreadable = [name for name in (*listing.unreadable, *journals.unreadable) if name > newest_known]
        if any(not (listing.is_damaged(name) or name in journals.damaged) for name in unreadable):
            reason = (
                "a newer recovery kit is needed to read later payments and revocations; use --force to continue "
                "without them"
            )
            raise BackupUnreadable(reason=reason)
        if failures or unreadable:
            reason = "some later payments and revocations can't be read; use --force to continue without them"
            raise BackupUnreadable(reason=reason) from next(iter(failures.values()), None)
        return listing.answered & journals.answered


def _find_other_journals(journals: SealedFileListing, backup_made_at: int | None) -> list[SealedFile]:
    """Return all journals except the one made at the restore point, newest first."""
    others = [file for file in journals.files if file.made_at != backup_made_at]
    return sorted(others, key=lambda file: file.made_at, reverse=True)
