"""Create the full backups that the change log builds on, run periodic test restores, and warn when the nodes lag."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

from cloudgrpc.core.clock import MINUTE_US, SECOND_US
from cloudgrpc.core.database import retention
from cloudgrpc.core.monitoring.concerns import (
    BackupFailed,
    BackupForged,
    BackupMissing,
    BackupOld,
    ChangesUnsaved,
    Concern,
)
from cloudgrpc.errors import BackupUnreadable, CloudError, DriveMoving, DriveRestored, NodesTooFew
from cloudgrpc.meta.database import abandoned_timelines, change_log, node_backups, recent_backups, restore_mode
from cloudgrpc.system import clock

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable

    from cloudgrpc.actions.database.backup_reader import Found
    from cloudgrpc.actions.database.backup_store import BackupStore
    from cloudgrpc.actions.database.backups import Backups
    from cloudgrpc.actions.database.key_repair import LiveKeyRepair
    from cloudgrpc.actions.database.log_keeping import LogKeeper
    from cloudgrpc.actions.database.log_shipping import LogShipper
    from cloudgrpc.actions.database.timelines import Timelines
    from cloudgrpc.actions.nodes.nodes import Nodes
    from cloudgrpc.config import Upkeep
    from cloudgrpc.meta.database.models import NodeBackup
    from cloudgrpc.meta.database.node_backups import Series
    from cloudgrpc.meta.db import Database

    # A test restore. It raises BackupUnreadable if the backup can't be restored, and returns a description of any
    # damaged keys.
    Trial = Callable[[AsyncIterator[bytes]], Awaitable[str]]

# The initial and maximum delay for exponential backoff after a failed backup. The delay doubles each time.
FIRST_RETRY_S = 2.0
LAST_RETRY_S = 300.0

# To limit the load on the nodes' connections, the delay after a failed backup is at least this multiple of its
# duration.
REST_FACTOR = 5

# The delay between gateway startup and the first test restore, so that nodes can reconnect and users are served first.
FIRST_TRIAL_S = 600.0

# Every new full backup is tested. After that, it's retested after this many intervals if anything has changed, or after
# `retention.INTERVALS` if not.
TRIED_EVERY = 24

# Admins are warned when changes have failed to send for `FAILING_US`, or are still being sent after `SLOW_US`.
FAILING_US = MINUTE_US
SLOW_US = 15 * MINUTE_US

# The number of intervals after which an overdue full backup counts as missing.
OLD_AFTER = 6


class NodeBackups:
    """Creates and tests the full backups on the nodes. `trial` restores a backup to a separate location."""

    def __init__(
        self,
        database: Database,
        backups: Backups,
        store: BackupStore,
        nodes: Nodes,
        settings: Upkeep,
        *,
        shipper: LogShipper,
        keeper: LogKeeper,
        key_repair: LiveKeyRepair,
        timelines: Timelines,
        trial: Trial,
    ) -> None:
        self._timelines = timelines
        self._writer = change_log.Writer()
        self._key_repair = key_repair
        self._db = database
        self._backups = backups
        self._store = store
        self._nodes = nodes
        self._every_us = int(settings.backup_s * SECOND_US)
        self._shipper = shipper
        self._keeper = keeper
        self._trial = trial
        self._lock = asyncio.Lock()
        self._started_s = clock.monotonic()
        self._first_trial_s = self._started_s + min(settings.backup_s, FIRST_TRIAL_S)
        self._key_check_s = self._first_trial_s
        self._rest_until_s = self._started_s
        self._retry_s = FIRST_RETRY_S

    async def round(self) -> None:
        """Check account keys, and create a full backup or run a test restore, if any of these is due."""
        if not self._every_us or clock.monotonic() < self._rest_until_s or not await self._nodes.view():
            return
        if self._db.damage:
            return
        async with self._lock:
            # Merging drops a row's earlier values, so the good copy of a key doesn't stay on the nodes for long.
            if clock.monotonic() >= self._key_check_s:
                self._key_check_s = clock.monotonic() + self._every_us / SECOND_US
                await self._key_repair.run(with_files=False)
            series = await self._db.read(node_backups.series)
            if self._is_backup_due(series):
                await self._make_due(series)
            elif series.base and await self._is_trial_due(series, series.base) and await self._is_holder_online(series):
                await self._try(series.base.name)

    async def make(self, *, is_stopped: bool = False, is_last: bool = False) -> str:
        """Create a full backup now and return its name. Test it if it's the first one or follows a failure.

        `is_stopped` allows the backup even though the server is stopped for a move. `is_last` marks it as the backup
        that the new server takes over from.

        Raises: DriveRestored, DriveMoving, NodesTooFew, PoolFull, LocalFile, BackupUnreadable.
        """
        async with self._lock:
            series = await self._db.read(node_backups.series)
            name = await self._make(is_stopped=is_stopped, is_last=is_last)
            if series.failure or series.log.tried_at is None:
                await self._try(name)
            return name

    async def find(self) -> Found:
        return await self._store.find()

    async def intact(self, found: Found) -> set[str]:
        """Return the names of the restore points that still have all their chunks."""
        series = await self._db.read(node_backups.series)
        if series.base or not found.backups:
            held = {*await self._shipper.held(), *await self._db.read(abandoned_timelines.intact_names)}
            if series.is_logged and not series.log.failure:
                held.add(series.log.position)
        else:
            # The database is lost, but each manifest lists the restore points that were intact when it was written.
            newest = found.backups[0]
            journals = await self._store.journals.find()
            manifests = [newest.manifest, *(file.manifest for file in journals.files)]
            latest = max(manifests, key=lambda manifest: manifest.made_at)
            held = {newest.name, *(latest.whole or ())}
        return {one.name for one in found.backups if one.name in held or one.position in held}

    async def concerns(self) -> list[Concern]:
        return [*await self._delays(), *(BackupForged(node_id=node_id) for node_id in self._store.suspects)]

    async def _delays(self) -> list[Concern]:
        """Return a warning if the last backup failed or the nodes are lagging. Lag is capped at the gateway's
        uptime.
        """
        series = await self._db.read(node_backups.series)
        if series.failure:
            return [BackupFailed(error=series.failure)]
        lag_us = min(series.lag_us, (clock.monotonic() - self._started_s) * SECOND_US)
        if not self._every_us or lag_us < FAILING_US or not await self._nodes.view():
            return []
        if await self._db.read(restore_mode.is_read_only):
            return []
        if series.log.failure:
            return [ChangesUnsaved(error=series.log.failure)]
        if lag_us > (SLOW_US if series.is_logged else OLD_AFTER * self._every_us):
            return [BackupOld(made_at=series.made_at) if series.made_at else BackupMissing()]
        return []

    def _is_backup_due(self, series: Series) -> bool:
        base = series.base
        if not base or not series.is_logged or base.key_id != self._store.key_id:
            return True
        has_interval_passed = abs(series.read_at - base.began_at) >= self._every_us
        if series.failure:
            # Don't saturate the network over a problem that a new backup didn't fix, such as a disk too small for test
            # restores.
            return has_interval_passed or not series.has_failed_two_trials
        # The terms of service promise that deleted data is removed from backups, and the old full backup can only be
        # deleted once there's a new one.
        if base.erased_at and series.read_at - base.erased_at >= retention.INTERVALS_AFTER_ERASURE * self._every_us:
            return True
        return base.name == self._keeper.outgrown_name and has_interval_passed

    async def _is_trial_due(self, series: Series, base: NodeBackup) -> bool:
        if clock.monotonic() < self._first_trial_s:
            return False
        tried_at = series.log.tried_at or 0
        if tried_at < base.began_at:
            return True
        untried_us = abs(series.read_at - tried_at)
        if untried_us < TRIED_EVERY * self._every_us:
            return False
        if series.log.position_at > tried_at or untried_us >= retention.INTERVALS * self._every_us:
            return True
        # The last test may have been interrupted.
        return not await self._db.read(node_backups.has_passed_since, base.began_at)

    async def _is_holder_online(self, series: Series) -> bool:
        view = await self._nodes.view()
        return any(view[node_id].is_online for node_id in series.node_ids & view.keys())

    async def _make_due(self, series: Series) -> None:
        """Create the backup that's due, as soon as a node accepts data. Back off after a failure."""
        try:
            await self._store.ranked(series.node_ids)
        except NodesTooFew as error:
            if not series.is_logged:
                await self._shipper.note_failure(error)
            return
        began_s = clock.monotonic()
        try:
            name = await self._make()
            await self._db.run(node_backups.let_yield, name)
            if series.base and series.base.failure:
                await self._try(name)
        except (DriveMoving, DriveRestored):
            # The server became read-only during this run, so the backup is no longer due.
            return
        except CloudError:
            self._rest_until_s = clock.monotonic() + max(self._retry_s, REST_FACTOR * (clock.monotonic() - began_s))
            self._retry_s = min(2 * self._retry_s, LAST_RETRY_S)
            raise
        self._retry_s = FIRST_RETRY_S

    async def _make(self, *, is_stopped: bool = False, is_last: bool = False) -> str:
        # Creating the triggers at startup may have failed because the disk was full.
        await self._db.run(change_log.set_marking, is_on=bool(self._every_us))
        await self._key_repair.run(with_files=True)
        # Changes so far belong in the previous backup's log, so that they're deleted from the nodes along with it.
        await self._shipper.round()
        last_name = await self._last_name()
        attempt = await self._db.run(
            node_backups.begin, self._store.key_id, last_name, self._writer, is_stopped=is_stopped, is_last=is_last
        )
        try:
            await self._write(attempt, is_last=is_last)
        except CloudError as error:
            await self._db.run(node_backups.fail, attempt.name, str(error))
            await self._keeper.thin()
            raise
        await self._keeper.thin()
        return str(attempt.name)

    async def _last_name(self) -> str:
        """Return the highest name on the nodes. It may come from an earlier server whose clock was ahead."""
        found = await self._timelines.compare()
        return max((file.name for file in (*found.bases.files, *found.segments.files)), default="")

    async def _write(self, attempt: NodeBackup, *, is_last: bool) -> None:
        """Write a full backup to the nodes. This can take hours, so log shipping continues in the meantime."""
        series = await self._db.read(node_backups.series)
        history = await self._db.read(change_log.history_of, series.log)
        ranked = await self._store.ranked(series.node_ids)
        async with self._backups.snapshot(with_keys=True, is_last=is_last) as (file, made, hold_id):
            try:
                manifest = await self._shipper.manifest_of(made)
                manifest.is_last = is_last
                manifest.writer = self._writer.writer_id
                manifest.history = history
                if attempt.log_start:
                    # A segment that was already in progress may predate the snapshot. This one is guaranteed to be
                    # later.
                    await self._shipper.force()
                    manifest.log_start = attempt.log_start
                    manifest.log_end = await self._db.run(node_backups.note_log_end, attempt.name)
                holders = await self._store.spread(self._store.bases, attempt.name, manifest, file, ranked)
            except CloudError:
                await self._db.run(recent_backups.forget, hold_id)
                raise
        await self._db.run(
            node_backups.finish,
            attempt.name,
            hold_id,
            made,
            [node.node_id for node in holders],
            is_elsewhere=not all(map(self._store.is_here, holders)),
            every_us=self._every_us,
        )

    async def _try(self, base_name: str) -> None:
        """Run a test restore of this full backup and its entire log. If it fails, a new backup becomes due."""
        await self._db.run(node_backups.begin_trial)
        try:
            # Otherwise a merge could delete segments after we find them but before we read them.
            async with self._keeper.merging:
                found = await self.find()
                base = found.named(base_name).base
                newest = next(one for one in found.backups if one.base is base)
                key_damage = await self._trial(self._store.read(newest))
            if key_damage:
                await self._check_beyond_repair(key_damage)
        except CloudError as error:
            await self._db.run(node_backups.fail, base_name, str(error))
            raise
        await self._db.run(node_backups.note_tried)

    async def _check_beyond_repair(self, key_damage: str) -> None:
        """Fail the test, unless the database has damaged keys with no good copy in any backup.

        Those keys have their own warning. Neither creating a new backup nor keeping the old ones would recover them.

        Raises: BackupUnreadable.
        """
        repaired_count = await self._key_repair.run(with_files=True)
        series = await self._db.read(node_backups.series)
        view = await self._nodes.view()
        holders = [view.keys() & row.node_ids.split(",") for row in series.attempts]
        if repaired_count or not self._key_repair.has_searched_in_vain(holders):
            raise BackupUnreadable(reason=f"its test restore failed: {key_damage}")
