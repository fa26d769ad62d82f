"""Back up the metadata while the gateway is running, and restore a backup into an empty gateway."""

from __future__ import annotations

import asyncio
import logging
from contextlib import asynccontextmanager
from typing import TYPE_CHECKING

from cloudgrpc import __version__
from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.errors import DatabaseDamaged, NotRestored
from cloudgrpc.gateway.actions.backups import spool
from cloudgrpc.gateway.actions.backups.restored_access import RestoredAccessReview, review
from cloudgrpc.gateway.meta.backups import (
    backup,
    change_log,
    integrity,
    money_replay,
    recent_backups,
    restored_access,
    restoring,
    revocation_replay,
    rollback,
)
from cloudgrpc.gateway.meta.events import events

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Sequence
    from pathlib import Path
    from typing import BinaryIO

    from cloudgrpc.core.accounts.admin_roles import AdminIdentity
    from cloudgrpc.core.backups.backup_format import BackupHeader
    from cloudgrpc.core.backups.timelines import LogPoint
    from cloudgrpc.gateway.actions.backups.restore_mode import RestoreMode
    from cloudgrpc.gateway.actions.nodes.nodes import NodeRegistry
    from cloudgrpc.gateway.meta.backups.backup import BackupResult
    from cloudgrpc.gateway.meta.backups.journal import JournalRecords
    from cloudgrpc.gateway.meta.backups.restored_access import AccessCounts, AccessSelection
    from cloudgrpc.gateway.meta.backups.restoring import BackupRestoreResult
    from cloudgrpc.gateway.meta.db import Database

log = logging.getLogger(__name__)

PIECE_BYTES = 1 << 20


class Backups:
    """Creates and restores backups. `folder` is a local folder with enough free space for a backup."""

    def __init__(self, database: Database, folder: Path, nodes: NodeRegistry, restore_mode: RestoreMode) -> None:
        self._db = database
        self._folder = folder
        self._nodes = nodes
        self._restore_mode = restore_mode
        # Only one backup runs at a time.
        self._lock = asyncio.Lock()

    async def create(self, admin: AdminIdentity, *, is_temporary: bool = False) -> AsyncIterator[bytes]:
        """Yield a backup of the current metadata in pieces, and record an event once the last piece is consumed.

        `is_temporary` lets full nodes delete chunks that only this backup refers to.

        Raises: LocalFile.
        """
        async with self.create_snapshot() as (file, backup_info, backup_id):
            if is_temporary:
                await self._db.run(recent_backups.release_chunks, [backup_id])
            while piece := await asyncio.to_thread(file.read, PIECE_BYTES):
                yield piece
        await self._db.run(_record_backup_event, backup_info, admin.name)
        log.info("created a backup (%d bytes) for %s", backup_info.size_bytes, admin.name)

    @asynccontextmanager
    async def create_snapshot(
        self, *, with_keys: bool = False, is_last: bool = False
    ) -> AsyncIterator[tuple[BinaryIO, BackupResult, str]]:
        """Yield a temporary file containing a new backup, the backup's details, and its ID in `recent_backups`.

        `with_keys` includes users' access keys. `is_last` marks the final backup before a move to another server, which
        includes extra tables.

        Raises: LocalFile, DatabaseDamaged.
        """
        with spool.open_spool(self._folder) as file:
            async with self._lock:
                backup_id = await self._db.run(recent_backups.begin)
                try:
                    backup_info = await self._db.read(_check_and_write, file, with_keys=with_keys, is_last=is_last)
                except OSError, DatabaseDamaged:
                    await self._db.run(recent_backups.delete, backup_id)
                    raise
                await self._db.run(recent_backups.finish, backup_id, backup_info.made_at)
            file.seek(0)
            yield file, backup_info, backup_id

    async def restore(
        self,
        admin: AdminIdentity,
        pieces: AsyncIterator[bytes],
        later: Sequence[JournalRecords],
        *,
        with_keys: bool = False,
        is_move: bool = False,
        point: LogPoint | None = None,
        replaces_database: bool = False,
    ) -> BackupRestoreResult:
        """Restore a backup into this empty gateway, apply the revocations in `later`, and leave it read-only.

        `with_keys` also restores users' access keys. `is_move` means that nothing has changed since the backup, because
        the old server was stopped for a move. `point` is the backup's position in the change log, if it came from the
        nodes. `replaces_database` means that the gateway isn't empty but is behind the nodes, in which case only its
        payments and revocations are kept.

        Raises: GatewayNotEmpty, BackupUnreadable, LocalFile.
        """

        def restore_and_revoke(file: BinaryIO) -> BackupRestoreResult:
            replaced = rollback.clear_for_restore() if replaces_database else None
            restored = restoring.restore(file, admin.name, with_keys=with_keys, is_move=is_move)
            change_log.adopt_history(point, restored.made_at)
            revocation_replay.replay_within_restore(later)
            if replaced:
                revocation_replay.replay(replaced)
                money_replay.replay(replaced)
            return restored

        # Check this first, so that the client doesn't upload gigabytes for nothing.
        if not replaces_database:
            await self._db.read(restoring.check_empty)
        with spool.open_spool(self._folder) as file:
            await spool.receive(file, pieces)
            restored = await self._db.run(restore_and_revoke, file)
        self._restore_mode.invalidate()
        await self._nodes.reload_cluster_id()
        log.warning(
            "restored cluster %s from a backup; it will be read-only until it's reconciled", restored.cluster_id
        )
        return restored

    async def apply_later(
        self, admin: AdminIdentity, pieces: AsyncIterator[bytes]
    ) -> tuple[BackupHeader, AccessCounts]:
        """Revoke the access that was revoked in a backup newer than the restored one.

        Return that backup's header and the counts of what was revoked.

        Raises: NotRestored, BackupUnreadable, LocalFile.
        """
        if not await self._restore_mode.is_paused():
            raise NotRestored.with_message(restored_access.TOO_LATE_MESSAGE)
        with spool.open_spool(self._folder) as file:
            await spool.receive(file, pieces)
            later = await asyncio.to_thread(restored_access.read_later_backup, file)
        return later.header, await self._db.run(restored_access.apply_later_backup, later, admin.name)

    async def review(
        self, admin: AdminIdentity, selection: AccessSelection, action: str, size: int, token: str
    ) -> RestoredAccessReview:
        """Delegate to `restored_access.review`."""
        return await review(self._db, admin, selection, action, size=size, token=token)


def _check_and_write(file: BinaryIO, *, with_keys: bool, is_last: bool) -> BackupResult:
    """Check the snapshot, then back it up. A damaged database could produce a backup that silently omits rows."""
    integrity.check()
    return backup.write(file, __version__, with_keys=with_keys, is_last=is_last)


def _record_backup_event(backup_info: BackupResult, operator: str) -> None:
    events.record(
        kinds.BackupCreated(made_at=backup_info.made_at, bytes=backup_info.size_bytes, rows=backup_info.rows),
        operator=operator,
    )
