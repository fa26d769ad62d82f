"""Send each committed metadata change to the nodes within seconds (log shipping).

Triggers mark the changed rows, and each run writes them out as one segment. Requests don't wait for this unless they
call `flush`.
"""

from __future__ import annotations

import asyncio
import logging
from contextlib import asynccontextmanager, suppress
from typing import TYPE_CHECKING

from cloudgrpc import __version__
from cloudgrpc.core.backups.node_backups import BackupManifest
from cloudgrpc.core.clock import SECOND_US
from cloudgrpc.errors import CloudError
from cloudgrpc.gateway.actions.backups import spool
from cloudgrpc.gateway.meta.backups import change_log, change_marks, node_backups, restore_mode

if TYPE_CHECKING:
    from collections.abc import AsyncIterator

    from cloudgrpc.config import Upkeep
    from cloudgrpc.core.backups.timelines import LogPoint
    from cloudgrpc.gateway.actions.backups.backup_store import BackupStore
    from cloudgrpc.gateway.actions.backups.timelines import Timelines
    from cloudgrpc.gateway.actions.nodes.nodes import NodeRegistry
    from cloudgrpc.gateway.meta.backups.backup import BackupResult
    from cloudgrpc.gateway.meta.db import Database

log = logging.getLogger(__name__)

# How long `flush` waits for the nodes.
FLUSH_TIMEOUT_S = 3.0

# Triggers add a mark for each changed row, so a row can have several. Duplicates are removed once there are more than
# twice as many marks as the last deduplication left, plus this margin.
DEDUPLICATION_MARGIN = 1_000

# Above this many marked (changed) rows, a segment is sent even if no change is urgent. For example, users who only read
# files still cause events, which can add up to this many in a year.
MAX_NON_URGENT_MARKS = 20_000

# If more marked rows than this can't be sent, the log is dropped in favour of a full backup. That many marks take about
# 15 MB.
MAX_MARKS = 200_000


class LogShipper:
    """Ships the change log to the nodes.

    With `is_testing_upgrade`, runs don't send anything, because `upgrade` may still discard the database.
    """

    def __init__(
        self,
        database: Database,
        store: BackupStore,
        nodes: NodeRegistry,
        settings: Upkeep,
        *,
        timelines: Timelines,
        is_testing_upgrade: bool,
    ) -> None:
        self._timelines = timelines
        self._writer = change_log.LogWriterIdentity()
        self._is_testing_upgrade = is_testing_upgrade
        self._db = database
        self._store = store
        self._nodes = nodes
        self._every_us = int(settings.backup_s * SECOND_US)
        self._settings = settings
        self._lock = asyncio.Lock()
        self._flush_tasks: set[asyncio.Task[None]] = set()
        # The number of marks left after the last deduplication.
        self._distinct_marks = 0
        # Held from the start of the gateway's shutdown until it has sent its last segment.
        self._shutdown = asyncio.Lock()

    @property
    def _grace_us(self) -> int:
        return int(self._settings.grace_s * SECOND_US)

    async def run_once(self) -> None:
        """Write a segment if anything has changed. Failures are recorded, and retried on the next run."""
        if not self._every_us or self._is_testing_upgrade:
            return
        async with self._lock:
            is_open, has_urgent, mark_count = await self._db.read(_read_backlog)
            self._distinct_marks = min(self._distinct_marks, mark_count)
            if is_open and (has_urgent or self._distinct_marks > MAX_NON_URGENT_MARKS):
                try:
                    await self._ship()
                except CloudError as error:
                    await self.record_failure(error)
                else:
                    return
            if mark_count > 2 * self._distinct_marks + DEDUPLICATION_MARGIN:
                self._distinct_marks = await self._db.run(change_log.limit_marks, MAX_MARKS)

    async def flush(self, timeout_s: float = FLUSH_TIMEOUT_S) -> None:
        """Ship changes now, and wait briefly. Vouchers need this, because no other system has a record of them."""

        async def run_round() -> None:
            # Only the database can fail here, and it reports its own errors.
            with suppress(CloudError):
                await self.run_once()

        task = asyncio.create_task(run_round())
        self._flush_tasks.add(task)
        task.add_done_callback(self._flush_tasks.discard)
        await asyncio.wait([task], timeout=timeout_s)

    @asynccontextmanager
    async def delay_node_shutdown(self) -> AsyncIterator[None]:
        """Make stopping nodes wait until the end of the block, in which the gateway sends its last segment."""
        async with self._shutdown:
            yield

    async def flush_before_node_stops(self) -> None:
        """Ship changes while a stopping node can still store them. The node limits how long it waits."""
        await self.flush()
        async with self._shutdown:
            pass

    async def close(self) -> None:
        for task in self._flush_tasks:
            task.cancel()
        await asyncio.gather(*self._flush_tasks, return_exceptions=True)

    async def force_segment(self, after: str = "") -> None:
        """Write a segment positioned beyond `after`, even if nothing has changed. Raises as
        `BackupStore.write_copies`.
        """
        async with self._lock:
            await self._ship(after, is_forced=True)

    async def read_stable_series(self) -> node_backups.BackupSeries:
        """Return the state of the backup series, read while this gateway isn't writing a segment."""
        async with self._lock:
            return await self._db.read(node_backups.get_series)

    async def record_failure(self, error: CloudError) -> None:
        state = await self._db.read(change_log.get_state)
        if state.failure != str(error):
            log.warning("couldn't save the latest changes to the nodes: %s", error)
            await self._db.run(change_log.record_failure, str(error))

    async def list_intact(self) -> list[str]:
        """Return the restore points that still have all their chunks and will keep them for another interval."""
        return await self._db.read(
            node_backups.list_restorable_names, self._grace_us - min(self._every_us, self._grace_us // 2)
        )

    async def build_manifest(self, result: BackupResult) -> BackupManifest:
        generation = (await self._db.read(restore_mode.get_state)).generation
        node_ids = sorted(await self._nodes.view())
        return BackupManifest(
            result.made_at, result.size_bytes, node_ids, await self.list_intact(), generation=generation
        )

    async def _ship(self, after: str = "", *, is_forced: bool = False) -> None:
        await self._timelines.wait_for_first_check()
        await self._timelines.check()
        # If another gateway wins the race, write another segment so that our stray one isn't mistaken for the end of
        # the log.
        while not await self._try_segment(after, is_forced=is_forced):
            log.debug("another gateway has appended to the change log")

    async def _try_segment(self, after: str, *, is_forced: bool) -> bool:
        """Write the next segment, unless the chain has ended. Return False if another gateway got there first."""
        series = await self._db.read(node_backups.get_series)
        if not series.log.position or (not is_forced and await self._db.read(restore_mode.is_read_only)):
            return True
        ranked = await self._store.rank_nodes(series.node_ids)
        with spool.open_spool(self._store.folder) as file:
            written = await self._db.read(change_marks.write_segment, file, __version__)
            # Name the segment only after its snapshot was taken. A standby database that has replicated the name then
            # also has every change in the segment.
            begun = await self._db.run(_begin_segment, written.start, self._writer, self._every_us, after)
            if begun is None:
                return False
            point, kept_positions = begun
            position = point.position
            manifest = await self.build_manifest(written.made)
            manifest.log_start = written.start
            manifest.log_end = position
            manifest.kept_positions = kept_positions
            manifest.writer = point.writer
            manifest.history = point.history
            holders = await self._store.write_copies(self._store.segments, position, manifest, file, ranked)
        has_advanced = await self._db.run(change_log.advance, written, position, [node.node_id for node in holders])
        log.debug("saved segment %s (%d bytes) to the nodes: %s", position, manifest.size_bytes, written.made.rows)
        return has_advanced


def _read_backlog() -> tuple[bool, bool, int]:
    """Return whether the log can be appended to, whether any mark is urgent, and the number of marks."""
    is_open = bool(change_log.get_state().position) and not restore_mode.is_read_only()
    return is_open, change_marks.has_urgent(), change_marks.count()


def _begin_segment(
    start: str, writer: change_log.LogWriterIdentity, every_us: int, after: str
) -> tuple[LogPoint, list[str]] | None:
    """Return a new segment's end and the earlier positions that stay restorable, or None if the log has moved on."""
    if not start or change_log.lock_state().position != start:
        return None
    point = change_log.allocate_point(writer, after)
    change_log.mark_behind()
    node_backups.keep_position(every_us)
    return point, node_backups.get_series().kept_positions
