"""Make the whole backups that the change log follows, try a restore now and then, and warn when the nodes lag."""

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

    # A trial raises BackupUnreadable if the backup cannot be restored. It returns a description of any damaged keys.
    Trial = Callable[[AsyncIterator[bytes]], Awaitable[str]]

# Exponential backoff: the pause after a failed backup doubles from the first of these to the second.
FIRST_RETRY_S = 2.0
LAST_RETRY_S = 300.0

# To spare the nodes' lines, a failed backup is also followed by a pause of this many times its duration.
REST_FACTOR = 5

# No trial runs for this long after the gateway's start, so that the nodes are back and people are served first.
FIRST_TRIAL_S = 600.0

# Each new full backup is tested. After that, a drive that has changed is tested after this many intervals, and an
# unchanged one after `retention.INTERVALS`.
TRIED_EVERY = 24

# Operators are warned when changes could not be sent for the first time, or are still on their way after the second.
FAILING_US = MINUTE_US
SLOW_US = 15 * MINUTE_US

# A whole backup that is due counts as missing after this many intervals.
OLD_AFTER = 6


class NodeBackups:
    """`trial` restores a backup somewhere else."""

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
        """Check the accounts' keys, and make a full backup or test a restore, if these are due."""
        if not self._every_us or clock.monotonic() < self._rest_until_s or not await self._nodes.view():
            return
        if self._db.damage:
            return
        async with self._lock:
            # Merges drop the earlier values of a row, so a good key doesn't stay on the nodes for long.
            if clock.monotonic() >= self._key_check_s:
                self._key_check_s = clock.monotonic() + self._every_us / SECOND_US
                await self._key_repair.run(with_files=False)
            series = await self._db.read(node_backups.series)
            if self._is_backup_due(series):
                await self._make_due(series)
            elif series.base and await self._is_trial_due(series, series.base) and await self._is_holder_online(series):
                await self._try(series.base.name)

    async def make(self, *, is_stopped: bool = False, is_last: bool = False) -> str:
        """Make a whole backup now, and return its name. It is tried if it is the first, or follows a failure.

        `is_stopped` allows the backup although the drive is stopped for a move. `is_last` marks it as the one from
        which the new server takes over.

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
        """Return the names of the moments that still have all their chunks."""
        series = await self._db.read(node_backups.series)
        if series.base or not found.backups:
            held = {*await self._shipper.held(), *await self._db.read(abandoned_timelines.intact_names)}
            if series.is_logged and not series.log.failure:
                held.add(series.log.position)
        else:
            # The database is lost, but each manifest lists the moments that were whole at its time.
            newest = found.backups[0]
            journals = await self._store.journals.find()
            manifests = [newest.manifest, *(file.manifest for file in journals.files)]
            latest = max(manifests, key=lambda manifest: manifest.made_at)
            held = {newest.name, *(latest.whole or ())}
        return {one.name for one in found.backups if one.name in held or one.position in held}

    async def concerns(self) -> list[Concern]:
        return [*await self._delays(), *(BackupForged(node_id=node_id) for node_id in self._store.suspects)]

    async def _delays(self) -> list[Concern]:
        """Return a warning if the last backup failed, or if the nodes lag. Only this gateway's running time counts."""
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
            # A fault that a new backup has not mended, such as a disk too small for trials, must not fill the lines.
            return has_interval_passed or not series.has_failed_two_trials
        # The terms promise that deleted data leaves the backups, and only a new whole one lets the old one go.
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
        """Make the backup that is due, once a node takes data, and pause after a failure."""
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
            # The drive has become read-only since this round began, so no backup is due any more.
            return
        except CloudError:
            self._rest_until_s = clock.monotonic() + max(self._retry_s, REST_FACTOR * (clock.monotonic() - began_s))
            self._retry_s = min(2 * self._retry_s, LAST_RETRY_S)
            raise
        self._retry_s = FIRST_RETRY_S

    async def _make(self, *, is_stopped: bool = False, is_last: bool = False) -> str:
        # The start could not create the triggers if the disk was full.
        await self._db.run(change_log.set_marking, is_on=bool(self._every_us))
        await self._key_repair.run(with_files=True)
        # What has changed so far belongs to the log of the earlier backup, and leaves the nodes with that.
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
        """Return the greatest name on the nodes. An earlier server may have given it by a clock that was ahead."""
        found = await self._timelines.compare()
        return max((file.name for file in (*found.bases.files, *found.segments.files)), default="")

    async def _write(self, attempt: NodeBackup, *, is_last: bool) -> None:
        """Write a whole backup onto the nodes. The log goes on meanwhile, because this may take hours."""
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
                    # A segment that was under way may be older than the snapshot. This one is certainly later.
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
        """Restore this whole backup with all its log, as a trial. A failure makes a new backup due."""
        await self._db.run(node_backups.begin_trial)
        try:
            # A merge would delete segments between the search and their reading.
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
        """Fail the test, unless the database has damaged keys of which no backup has a good copy.

        Such keys have their own warning. Neither a new backup nor keeping the old ones would bring them back.
        Raises: BackupUnreadable.
        """
        repaired_count = await self._key_repair.run(with_files=True)
        series = await self._db.read(node_backups.series)
        view = await self._nodes.view()
        holders = [view.keys() & row.node_ids.split(",") for row in series.attempts]
        if repaired_count or not self._key_repair.has_searched_in_vain(holders):
            raise BackupUnreadable(reason=f"its test restore failed: {key_damage}")
