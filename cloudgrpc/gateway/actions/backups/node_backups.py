"""Create the full backups that the change log builds on, run periodic test restores, and warn when the nodes lag."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

from cloudgrpc.common.system import clock
from cloudgrpc.core.backoff import Backoff
from cloudgrpc.core.backups import retention
from cloudgrpc.core.clock import MINUTE_US, SECOND_US
from cloudgrpc.core.monitoring.admin_warnings import (
    AdminWarning,
    BackupFailedWarning,
    BackupForged,
    BackupMissing,
    BackupOld,
    ChangesUnsaved,
)
from cloudgrpc.errors import BackupUnreadable, CloudError, DriveMoving, DriveRestored, NodesTooFew
from cloudgrpc.gateway.meta.backups import abandoned_timelines, change_log, node_backups, recent_backups, restore_mode

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable

    from cloudgrpc.config import Upkeep
    from cloudgrpc.gateway.actions.backups.backup_reader import RestorePointListing
    from cloudgrpc.gateway.actions.backups.backup_store import BackupStore
    from cloudgrpc.gateway.actions.backups.backups import Backups
    from cloudgrpc.gateway.actions.backups.key_repair import LiveKeyRepair
    from cloudgrpc.gateway.actions.backups.log_maintenance import LogMaintenance
    from cloudgrpc.gateway.actions.backups.log_shipping import LogShipper
    from cloudgrpc.gateway.actions.backups.timelines import Timelines
    from cloudgrpc.gateway.actions.nodes.nodes import NodeRegistry
    from cloudgrpc.gateway.meta.backups.models import NodeBackup
    from cloudgrpc.gateway.meta.backups.node_backups import BackupSeries
    from cloudgrpc.gateway.meta.db import Database

    # A test restore. It raises BackupUnreadable if the backup can't be restored, and returns a description of any
    # damaged keys.
    RestoreTest = Callable[[AsyncIterator[bytes]], Awaitable[str]]

# The delay after a failed backup.
RETRY_BACKOFF = Backoff(first_s=2.0, max_s=300.0)

# To limit the load on the nodes' connections, the delay after a failed backup is at least this multiple of its
# duration.
RETRY_DURATION_FACTOR = 5

# The delay between gateway startup and the first test restore, so that nodes can reconnect and users are served first.
FIRST_TEST_DELAY_S = 600.0

# How long after startup a backup waits for all the nodes, and for at least one.
ALL_NODES_TIMEOUT_S = 10.0
ANY_NODE_TIMEOUT_S = 60.0
NODES_RETRY_S = 0.5

# Every new full backup is tested. After that, it's retested after this many backup intervals (`backup_s`) if anything
# has changed, or after `retention.RETENTION_INTERVALS` if not.
RETEST_INTERVALS = 24

# Admins are warned when changes have failed to send for `FAILING_US`, or are still being sent after `SLOW_US`.
FAILING_US = MINUTE_US
SLOW_US = 15 * MINUTE_US

# The number of backup intervals (`backup_s`) after which admins are warned about an overdue full backup.
OVERDUE_INTERVALS = 6


class NodeBackups:
    """Creates and tests the full backups on the nodes. `trial` restores a backup to a separate location."""

    def __init__(
        self,
        database: Database,
        backups: Backups,
        store: BackupStore,
        nodes: NodeRegistry,
        settings: Upkeep,
        *,
        shipper: LogShipper,
        log_maintenance: LogMaintenance,
        key_repair: LiveKeyRepair,
        timelines: Timelines,
        trial: RestoreTest,
    ) -> None:
        self._timelines = timelines
        self._writer = change_log.LogWriterIdentity()
        self._key_repair = key_repair
        self._db = database
        self._backups = backups
        self._store = store
        self._nodes = nodes
        self._every_us = int(settings.backup_s * SECOND_US)
        self._shipper = shipper
        self._log_maintenance = log_maintenance
        self._trial = trial
        self._lock = asyncio.Lock()
        self._started_s = clock.monotonic()
        self._first_test_s = self._started_s + min(settings.backup_s, FIRST_TEST_DELAY_S)
        self._key_check_s = self._first_test_s
        self._rest_until_s = self._started_s
        self._failures = 0

    async def run_once(self) -> None:
        """Check account keys, and create a full backup or run a test restore, if any of these is due."""
        if not self._every_us or clock.monotonic() < self._rest_until_s or not await self._nodes.view():
            return
        if self._db.damage:
            return
        async with self._lock:
            # Check the account keys once per backup interval. Merging segments drops a row's earlier values, so a
            # damaged key must be found while its good copy is still on the nodes.
            if clock.monotonic() >= self._key_check_s:
                self._key_check_s = clock.monotonic() + self._every_us / SECOND_US
                await self._key_repair.run(with_files=False)
            else:
                online_ids = {node.node_id for node in (await self._nodes.view()).values() if node.is_online}
                await self._key_repair.retry_on_new_nodes(online_ids)
            series = await self._db.read(node_backups.get_series)
            if self._is_backup_due(series):
                await self._create_due_backup(series)
            elif series.base and await self._is_test_due(series, series.base) and await self._is_holder_online(series):
                await self._test_restore(series.base.name)

    async def create(self, *, is_stopped: bool = False, is_last: bool = False) -> str:
        """Create a full backup now and return its name. Test it if it's the first one or follows a failure.

        `is_stopped` allows the backup even though the server is stopped for a move. `is_last` marks it as the backup
        that the new server takes over from.

        Raises: DriveRestored, DriveMoving, NodesTooFew, PoolFull, LocalFile, BackupUnreadable.
        """
        async with self._lock:
            series = await self._db.read(node_backups.get_series)
            name = await self._make(is_stopped=is_stopped, is_last=is_last)
            if series.failure or series.log.tried_at is None:
                await self._test_restore(name)
            return name

    async def find(self) -> RestorePointListing:
        return await self._store.find()

    async def list_intact(self, listing: RestorePointListing) -> set[str]:
        """Return the names of the restore points that still have all their chunks."""
        series = await self._db.read(node_backups.get_series)
        if series.base or not listing.backups:
            names = {
                *await self._shipper.list_intact(),
                *await self._db.read(abandoned_timelines.list_restorable_names),
            }
            if series.is_logged and not series.log.failure:
                names.add(series.log.position)
        else:
            # The database is lost, but each manifest lists the restore points that were intact when it was written.
            newest = listing.backups[0]
            journals = await self._store.journals.find()
            manifests = [newest.manifest, *(file.manifest for file in journals.files)]
            latest = max(manifests, key=lambda manifest: manifest.made_at)
            names = {newest.name, *(latest.whole or ())}
        return {backup.name for backup in listing.backups if backup.name in names or backup.position in names}

    async def get_warnings(self) -> list[AdminWarning]:
        return [*await self._get_lag_warnings(), *(BackupForged(node_id=node_id) for node_id in self._store.suspects)]

    async def _get_lag_warnings(self) -> list[AdminWarning]:
        """Return a warning if the last backup failed or the nodes are lagging. Lag is capped at the gateway's
        uptime.
        """
        series = await self._db.read(node_backups.get_series)
        if series.failure:
            return [BackupFailedWarning(error=series.failure)]
        lag_us = min(series.lag_us, (clock.monotonic() - self._started_s) * SECOND_US)
        if not self._every_us or lag_us < FAILING_US or not await self._nodes.view():
            return []
        if await self._db.read(restore_mode.is_read_only):
            return []
        if series.log.failure:
            return [ChangesUnsaved(error=series.log.failure)]
        if lag_us > (SLOW_US if series.is_logged else OVERDUE_INTERVALS * self._every_us):
            return [BackupOld(made_at=series.made_at) if series.made_at else BackupMissing()]
        return []

    def _is_backup_due(self, series: BackupSeries) -> bool:
        base = series.base
        if not base or not series.is_logged or base.key_id != self._store.key_id:
            return True
        has_interval_passed = abs(series.read_at - base.began_at) >= self._every_us
        if series.failure:
            # After two failed test restores, wait a full interval between backups. Don't saturate the network over a
            # problem that a new backup didn't fix, such as a disk too small for test restores.
            return has_interval_passed or not series.has_failed_two_tests
        # The terms of service promise that deleted data is removed from backups, and the old full backup can only be
        # deleted once there's a new one.
        if base.erased_at and series.read_at - base.erased_at >= retention.INTERVALS_AFTER_ERASURE * self._every_us:
            return True
        return base.name == self._log_maintenance.outgrown_name and has_interval_passed

    async def _is_test_due(self, series: BackupSeries, base: NodeBackup) -> bool:
        if clock.monotonic() < self._first_test_s:
            return False
        tested_at = series.log.tried_at or 0
        if tested_at < base.began_at:
            return True
        untested_us = abs(series.read_at - tested_at)
        if untested_us < RETEST_INTERVALS * self._every_us:
            return False
        if series.log.position_at > tested_at or untested_us >= retention.RETENTION_INTERVALS * self._every_us:
            return True
        # The last test may have been interrupted.
        return not await self._db.read(node_backups.has_test_passed_since, base.began_at)

    async def _is_holder_online(self, series: BackupSeries) -> bool:
        view = await self._nodes.view()
        return any(view[node_id].is_online for node_id in series.node_ids & view.keys())

    async def _wait_for_starting_nodes(self) -> bool:
        """Wait for nodes that start with the gateway, and return whether to make the backup in this run.

        The database still lists them as online. Skipping a run for a dead disk would leave changes without a log.
        """
        while (uptime_s := clock.monotonic() - self._started_s) < ANY_NODE_TIMEOUT_S:
            nodes = (await self._nodes.view()).values()
            responses = await asyncio.gather(*(self._timelines.probe(node) for node in nodes if node.is_online))
            if all(responses) or not any(responses) or uptime_s >= ALL_NODES_TIMEOUT_S:
                return any(responses)
            await asyncio.sleep(NODES_RETRY_S)
        return True

    async def _create_due_backup(self, series: BackupSeries) -> None:
        """Create the backup that's due, as soon as a node accepts data. Back off after a failure."""
        if not await self._wait_for_starting_nodes():
            return
        try:
            await self._store.rank_nodes(series.node_ids)
        except NodesTooFew as error:
            if not series.is_logged:
                await self._shipper.record_failure(error)
            return
        started_s = clock.monotonic()
        try:
            name = await self._make()
            await self._db.run(node_backups.release_chunks, name)
            if series.base and series.base.failure:
                await self._test_restore(name)
        except DriveMoving, DriveRestored:
            # The server became read-only during this run, so the backup is no longer due.
            return
        except CloudError:
            self._failures += 1
            duration_s = clock.monotonic() - started_s
            delay_s = max(RETRY_BACKOFF.delay_s(self._failures), RETRY_DURATION_FACTOR * duration_s)
            self._rest_until_s = clock.monotonic() + delay_s
            raise
        self._failures = 0

    async def _make(self, *, is_stopped: bool = False, is_last: bool = False) -> str:
        # Creating the triggers at startup may have failed because the disk was full.
        await self._db.run(change_log.set_change_tracking, is_on=bool(self._every_us))
        await self._key_repair.run(with_files=True)
        # Changes so far belong in the previous backup's log, so that they're deleted from the nodes along with it.
        await self._shipper.run_once()
        last_name = await self._find_highest_name()
        attempt = await self._db.run(
            node_backups.begin, self._store.key_id, last_name, self._writer, is_stopped=is_stopped, is_last=is_last
        )
        try:
            await self._write(attempt, is_last=is_last)
        except CloudError as error:
            await self._db.run(node_backups.fail, attempt.name, str(error))
            await self._log_maintenance.prune_restore_points()
            raise
        await self._log_maintenance.prune_restore_points()
        return str(attempt.name)

    async def _find_highest_name(self) -> str:
        """Return the highest name on the nodes. It may come from an earlier server whose clock was ahead."""
        listing = await self._timelines.compare()
        return max((file.name for file in (*listing.bases.files, *listing.segments.files)), default="")

    async def _write(self, attempt: NodeBackup, *, is_last: bool) -> None:
        """Write a full backup to the nodes. This can take hours, so log shipping continues in the meantime."""
        series = await self._db.read(node_backups.get_series)
        history = await self._db.read(change_log.get_history, series.log)
        ranked = await self._store.rank_nodes(series.node_ids)
        async with self._backups.create_snapshot(with_keys=True, is_last=is_last) as (file, backup_info, hold_id):
            try:
                manifest = await self._shipper.build_manifest(backup_info)
                manifest.is_last = is_last
                manifest.writer = self._writer.writer_id
                manifest.history = history
                if attempt.log_start:
                    # The backup's `log_end` must come after its snapshot. A segment that was already in progress may
                    # predate the snapshot, so force a new one.
                    await self._shipper.force_segment()
                    manifest.log_start = attempt.log_start
                    manifest.log_end = await self._db.run(node_backups.record_log_end, attempt.name)
                holders = await self._store.write_copies(self._store.bases, attempt.name, manifest, file, ranked)
            except CloudError:
                await self._db.run(recent_backups.delete, hold_id)
                raise
        await self._db.run(
            node_backups.finish,
            attempt.name,
            hold_id,
            backup_info,
            [node.node_id for node in holders],
            is_elsewhere=not all(map(self._store.is_local, holders)),
            every_us=self._every_us,
        )

    async def _test_restore(self, base_name: str) -> None:
        """Run a test restore of this full backup and its entire log. If it fails, a new backup becomes due."""
        await self._db.run(node_backups.begin_restore_test)
        try:
            # Otherwise a merge could delete segments after we find them but before we read them.
            async with self._log_maintenance.merging:
                listing = await self.find()
                base = listing.get_backup(base_name).base
                newest = next(backup for backup in listing.backups if backup.base is base)
                key_damage = await self._trial(self._store.read(newest))
            if key_damage:
                await self._check_beyond_repair(key_damage)
        except CloudError as error:
            await self._db.run(node_backups.fail, base_name, str(error))
            raise
        await self._db.run(node_backups.record_test_passed)

    async def _check_beyond_repair(self, key_damage: str) -> None:
        """Fail the test, unless the database has damaged keys with no good copy in any backup.

        Those keys have their own warning. Neither creating a new backup nor keeping the old ones would recover them.

        Raises: BackupUnreadable.
        """
        repaired_count = await self._key_repair.run(with_files=True)
        series = await self._db.read(node_backups.get_series)
        view = await self._nodes.view()
        holders = [view.keys() & row.node_ids.split(",") for row in series.attempts]
        if repaired_count or not self._key_repair.has_unrecoverable_keys(holders):
            raise BackupUnreadable(reason=f"its test restore failed: {key_damage}")
