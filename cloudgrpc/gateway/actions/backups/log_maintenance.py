"""Keep the backups and change log on the nodes complete, compact and replicated (anti-entropy and compaction).

A full backup may stay in use for months, while nodes fail, join and miss segments. So the nodes' listings are
periodically compared with the database. Every step is idempotent, and nothing is deleted until its replacement is
stored. Files from other timelines are only deleted once those timelines have expired.
"""

from __future__ import annotations

import asyncio
import logging
import math
import secrets
from itertools import pairwise
from typing import TYPE_CHECKING

import msgspec

from cloudgrpc.common.system import clock
from cloudgrpc.core.backups.change_log import find_paths, has_outgrown, replaces, select_for_merge
from cloudgrpc.core.backups.node_backups import get_serial
from cloudgrpc.core.clock import SECOND_US
from cloudgrpc.errors import CloudError
from cloudgrpc.gateway.actions.backups import spool
from cloudgrpc.gateway.meta.backups import abandoned_timelines, change_log, node_backups, restore_mode, rollback

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from cloudgrpc.config import Upkeep
    from cloudgrpc.gateway.actions.backups.backup_reader import RestorePointListing
    from cloudgrpc.gateway.actions.backups.backup_store import BackupStore
    from cloudgrpc.gateway.actions.backups.log_shipping import LogShipper
    from cloudgrpc.gateway.actions.backups.sealed_files import SealedFile, SealedFileListing
    from cloudgrpc.gateway.actions.backups.timelines import Timelines
    from cloudgrpc.gateway.actions.nodes.nodes import NodeRegistry
    from cloudgrpc.gateway.meta.backups.models import NodeBackup
    from cloudgrpc.gateway.meta.backups.node_backups import BackupPruningPlan, BackupSeries
    from cloudgrpc.gateway.meta.db import Database

log = logging.getLogger(__name__)

# The number of maintenance runs between comparisons with the nodes, while the log is growing or the last comparison
# didn't succeed.
BUSY_INTERVAL_RUNS = 6

# The comparison interval when nothing has changed. The comparison is skipped if all the nodes' disks are spun down.
IDLE_INTERVAL_S = 3600.0

# How long an unresponsive node has to come back (after a restart, for example) before other nodes take over its files.
RECONNECT_GRACE_S = 60.0


class LogMaintenance:
    """Maintains the backups and change log on the nodes."""

    def __init__(
        self,
        database: Database,
        store: BackupStore,
        shipper: LogShipper,
        nodes: NodeRegistry,
        settings: Upkeep,
        *,
        timelines: Timelines,
    ) -> None:
        self._timelines = timelines
        self._db = database
        self._store = store
        self._shipper = shipper
        self._nodes = nodes
        self._every_us = int(settings.backup_s * SECOND_US)
        self._settings = settings
        # The name of the full backup whose log has grown larger than the backup itself.
        self.outgrown_name = ""
        # Hold this lock to prevent merged segments from being deleted.
        self.merging = asyncio.Lock()
        self._compared_facts: tuple[object, ...] = ()
        self._compared_position = ""
        self._compared_s = -math.inf
        self._rounds_since = 0
        self._silent_since_s: dict[str, float] = {}

    @property
    def _grace_us(self) -> int:
        return int(self._settings.grace_s * SECOND_US)

    async def run_once(self) -> None:
        if not self._every_us:
            return
        series, plan = await self._db.read(self._read_series_and_plan)
        if not series.log.position:
            return
        writable_ids = set(await self._store.find_writable_nodes())
        expired_positions = await self._db.read(abandoned_timelines.list_expired_positions)
        state = (writable_ids, series.base and series.base.name, plan.is_past_grace, expired_positions)
        is_any_spinning = bool(writable_ids - await self._nodes.find_spun_down())
        is_routine_due = is_any_spinning and clock.monotonic() - self._compared_s >= IDLE_INTERVAL_S
        should_compare = state != self._compared_facts or is_routine_due
        if should_compare or plan.names or plan.releasable_hold_ids:
            await self.prune_restore_points()

        self._rounds_since += 1
        is_unfinished = series.log.position != self._compared_position or series.has_abandoned_segment
        if not should_compare and not (is_unfinished and self._rounds_since >= BUSY_INTERVAL_RUNS):
            return
        self._compared_facts = state
        self._compared_position = ""
        self._compared_s = clock.monotonic()
        self._rounds_since = 0
        if writable_ids and await self._compare():
            self._compared_position = series.log.position

    def compare_soon(self) -> None:
        """Compare the nodes on the next run, because one of them has lost a piece."""
        self._compared_facts = ()

    async def prune_restore_points(self) -> None:
        """Drop the restore points that are no longer retained, and delete the files that only they needed."""
        listing = await self._timelines.compare()
        if await self._db.read(restore_mode.is_restored):
            return
        dropped = await self._db.run(node_backups.prune, self._every_us, self._grace_us)
        series, plan = await self._db.read(self._read_series_and_plan)
        if not series.attempts:
            return
        retained = {row.name for row in series.attempts}
        oldest_serial = min(get_serial(row.log_start or row.name) for row in series.attempts)

        def is_ours_to_delete(name: str) -> bool:
            return plan.is_past_grace or name >= series.log.first_name

        def is_needless_base(name: str) -> bool:
            return name in dropped or (is_ours_to_delete(name) and name not in retained and name < max(retained))

        def is_needless_segment(name: str) -> bool:
            return is_ours_to_delete(name) and get_serial(name) <= oldest_serial

        protection = await self._timelines.get_protection(listing)
        # An abandoned timeline may be the only good backup until the current timeline has one.
        expired = protection.expired if series.is_logged and not series.failure else set()

        def exclude_protected(is_needless: Callable[[str], bool]) -> Callable[[str, str], bool]:
            # A node that wasn't compared may have a timeline that we don't know about yet.
            return lambda name, node_id: (
                node_id in listing.answered and name not in protection.kept and (name in expired or is_needless(name))
            )

        await self._store.delete(self._store.bases, exclude_protected(is_needless_base))
        await self._store.delete(self._store.segments, exclude_protected(is_needless_segment))
        if await self._db.read(abandoned_timelines.list_expired_positions):
            await self._db.run(rollback.expire_timelines)
        if plan.is_past_grace:
            await self._store.delete(self._store.journals, lambda name, _: name <= series.log.last_name)

    def _read_series_and_plan(self) -> tuple[BackupSeries, BackupPruningPlan]:
        series = node_backups.get_series()
        return series, node_backups.plan_pruning(series, self._every_us, self._grace_us)

    async def _compare(self) -> bool:
        """Compare the nodes with the database and repair any differences. Return True if there's nothing left to do."""
        # Read the database first, so that everything it refers to is already on the nodes.
        series = await self._db.read(node_backups.get_series)
        listing = await self._timelines.compare()
        if await self._db.read(restore_mode.is_read_only):
            return False
        bases = listing.bases
        segments = listing.segments

        latest = max((file.end or file.name for file in (*bases.files, *segments.files)), default="")
        if _needs_new_end(await self._shipper.read_stable_series(), latest):
            await self._shipper.force_segment(after=latest)

        is_done = True
        if series.is_logged and series.base:
            is_done = await self._replicate(series, series.base, bases, segments)
        if chosen := select_for_merge(_find_mergeable_ranges(series, segments.files)):
            await self._merge(chosen, series, segments)
            listing = await self._timelines.compare()
            is_done = False
        await self._delete_merged(series, listing)
        return is_done

    async def _replicate(
        self, series: BackupSeries, row: NodeBackup, bases: SealedFileListing, segments: SealedFileListing
    ) -> bool:
        """Copy the newest full backup and its log to the target nodes. Return whether they all have a complete copy."""
        if await self._is_waiting_for_nodes(set(row.node_ids.split(",")), bases.answered & segments.answered):
            return False
        base = next((file for file in bases.files if file.name == row.name), None)
        during = find_paths(row.log_start, segments.files).get(row.log_end)
        later = find_paths(row.log_end, segments.files).get(series.log.position)
        if base is None or during is None or later is None:
            await self._db.run(_end_broken_chain, row.name)
            return False
        chain = [*during, *later]
        if has_outgrown(sum(segment.size_bytes for segment in later), base.size_bytes):
            self.outgrown_name = base.name

        ranked = await self._store.rank_nodes(series.node_ids or base.node_ids)
        targets = ranked[: await self._store.copy_count()]
        for node in targets:
            try:
                await self._store.complete(self._store.bases, base, node)
                for segment in chain:
                    await self._store.complete(self._store.segments, segment, node)
            except CloudError as error:
                log.warning("%s is missing part of the backup: %s", node.node_id, error)

        complete_ids = base.node_ids.intersection(*(segment.node_ids for segment in chain))
        view = await self._nodes.view()
        is_elsewhere = any(not self._store.is_local(view[node_id]) for node_id in complete_ids & view.keys())
        if (complete_ids, is_elsewhere) != (series.node_ids, series.is_elsewhere):
            await self._db.run(change_log.record_caught_up, complete_ids, row.log_start, series.log.position)
            await self._db.run(node_backups.record_nodes, row.name, complete_ids, is_elsewhere=is_elsewhere)
        return all(node.node_id in complete_ids for node in targets)

    async def _is_waiting_for_nodes(self, holder_ids: set[str], responded_ids: set[str]) -> bool:
        """Return whether no nodes respond, or one with the backup went silent so recently that it may be restarting."""
        now_s = clock.monotonic()
        silent_ids = (holder_ids & (await self._nodes.view()).keys()) - responded_ids
        self._silent_since_s = {node_id: self._silent_since_s.get(node_id, now_s) for node_id in silent_ids}
        return not responded_ids or any(
            now_s - since_s < RECONNECT_GRACE_S for since_s in self._silent_since_s.values()
        )

    async def _merge(self, chosen: Sequence[SealedFile], series: BackupSeries, segments: SealedFileListing) -> None:
        """Merge these consecutive segments and store the result, under a name that sorts next to the last one."""
        last = chosen[-1]
        taken_names = {last.end, *(file.name for file in segments.files)}
        name = last.end
        while name in taken_names:
            name = get_serial(last.end) + secrets.token_hex(2)
        with spool.open_spool(self._store.folder) as file:
            await spool.receive(file, self._store.read_merged(chosen))
            manifest = msgspec.structs.replace(last.manifest, log_start=chosen[0].start, size_bytes=file.tell())
            ranked = await self._store.rank_nodes(series.node_ids)
            await self._store.write_copies(self._store.segments, name, manifest, file, ranked)

    async def _delete_merged(self, series: BackupSeries, listing: RestorePointListing) -> None:
        """Delete the segments that a merged segment replaces.

        They're deleted from each node that has the merged segment, and from all nodes once it's fully replicated.
        """
        segments = listing.segments
        in_use = [segment for run in _find_mergeable_ranges(series, segments.files) for segment in run]
        replacements = {
            other.name: merged_file
            for merged_file in in_use
            for other in segments.files
            if replaces(merged_file, other)
        }
        if not replacements:
            return
        copies = await self._store.copy_count()
        # A segment from another timeline can fall within the same name range without being part of the merged segment.
        protection = await self._timelines.get_protection(listing)
        for name in protection.kept | protection.expired:
            replacements.pop(name, None)

        def is_replaced(name: str, node_id: str) -> bool:
            merged = replacements.get(name)
            return merged is not None and (node_id in merged.node_ids or len(merged.node_ids) >= copies)

        async with self.merging:
            await self._store.delete(self._store.segments, is_replaced)


def _needs_new_end(series: BackupSeries, latest: str) -> bool:
    """Return whether a segment must be written even if there are no changes to ship.

    Recovery takes `latest`, the highest position on the nodes, as the end of the log. That's wrong after a failover, or
    if a gateway wrote a segment, lost the race to append it to the log, and then died. A new segment beyond `latest`
    makes the real end the highest position again.
    """
    if latest > series.log.last_name or series.has_abandoned_segment:
        return True
    return latest > series.log.position and not series.has_unsent_changes


def _find_mergeable_ranges(series: BackupSeries, segments: Sequence[SealedFile]) -> list[list[SealedFile]]:
    """Return the segments between each pair of adjacent positions that must stay restorable."""
    pinned = {series.log.position, *(position for row in series.moments for position in (row.log_start, row.log_end))}
    return [find_paths(start, segments).get(end, []) for start, end in pairwise(sorted(pinned - {""}))]


def _end_broken_chain(base_name: str) -> None:
    """End a log chain that's partly missing from the nodes, unless a newer full backup has made that part obsolete."""
    change_log.lock_state()
    series = node_backups.get_series()
    if series.is_logged and series.base and series.base.name == base_name:
        log.warning("part of backup %s or its change log is missing from the nodes; creating a new backup", base_name)
        change_log.end_chain()
