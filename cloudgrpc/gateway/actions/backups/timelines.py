"""Compare the database with the change log on the nodes, so that an outdated database is never taken as current.

There are two levels of check. A probe asks each node for any segment or generation mark newer than the database's,
which costs one small request. It runs before the gateway serves its first user, and before each segment is shipped. A
full comparison reads the manifests. It runs when a probe finds something, when a node comes back online, and before
anything is deleted from the log. `meta.backups.rollback` decides how to handle any difference.
"""

from __future__ import annotations

import asyncio
import contextvars
import logging
import math
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from cloudgrpc.common.system import clock
from cloudgrpc.core.backups.node_backups import (
    SEGMENT_PREFIX,
    find_latest_generation,
    get_serial,
    make_next_name,
    retention_s,
)
from cloudgrpc.core.backups.timelines import LogPoint, TimelineDivergence, is_brief_failover, is_brief_loss
from cloudgrpc.core.clock import SECOND_US
from cloudgrpc.core.monitoring.admin_warnings import DatabaseBehind, TimelineAbandonedWarning, TimelineUnreadable
from cloudgrpc.errors import BackupUnreadable, CloudError
from cloudgrpc.gateway.actions.backups.backup_reader import DAMAGED_REASON, MISSING_KEY_REASON
from cloudgrpc.gateway.meta.backups import (
    abandoned_timelines,
    change_log,
    node_backups,
    restore_mode,
    rollback,
    server_move,
)
from cloudgrpc.gateway.meta.db import now

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from cloudgrpc.config import Upkeep
    from cloudgrpc.core.monitoring.admin_warnings import AdminWarning
    from cloudgrpc.gateway.actions.backups.backup_reader import BackupTimeline, RestorePointListing
    from cloudgrpc.gateway.actions.backups.backup_store import BackupStore
    from cloudgrpc.gateway.actions.backups.restore_mode import RestoreMode
    from cloudgrpc.gateway.actions.backups.sealed_files import Keys, SealedFile
    from cloudgrpc.gateway.actions.nodes.nodes import NodeRegistry
    from cloudgrpc.gateway.meta.backups.models import AbandonedTimeline, ChangeLog
    from cloudgrpc.gateway.meta.db import Database
    from cloudgrpc.gateway.meta.nodes.nodes import NodeState

log = logging.getLogger(__name__)

# The longest that requests wait after startup for a node that has the log. Remote nodes take a few seconds to
# reconnect.
STARTUP_TIMEOUT_S = 10.0
START_RETRY_S = 0.2

# How long a probe waits for the remaining nodes after the first response. Later responses count towards the next probe.
STRAGGLER_S = 0.5

# The page size for a probe. The page lists the segments after the database's last one, followed by the generation marks
# (see `server_move`). Each restore adds a mark.
PROBE_PAGE_SIZE = 100

# The delay before retrying a timeline that couldn't be read. It's also retried when a node comes back online.
RETRY_S = 600.0

# The placeholder writers for files whose manifest can't be read, and the reason that each stands for.
UNKNOWN_WRITER = "unknown"
DAMAGED_WRITER = "damaged"
UNREADABLE_REASONS = {UNKNOWN_WRITER: MISSING_KEY_REASON, DAMAGED_WRITER: DAMAGED_REASON}


@dataclass(frozen=True)
class TimelineProtection:
    """The names of the files that other timelines need, and of those that belong only to expired timelines."""

    kept: set[str]
    expired: set[str]


class Timelines:
    def __init__(
        self,
        database: Database,
        store: BackupStore,
        nodes: NodeRegistry,
        mode: RestoreMode,
        settings: Upkeep,
        *,
        keys: Keys,
        has_later_kit: Callable[[int], Awaitable[bool]] | None = None,
    ) -> None:
        self._has_later_kit = has_later_kit
        # Set when a timeline's files may be ready to copy.
        self.copy_requested = asyncio.Event()
        # Set when a timeline was found, so that `run_once` replays it immediately.
        self.replay_requested = asyncio.Event()
        # The nodes whose log has been compared with the database since startup.
        self.checked_ids: set[str] = set()
        self._db = database
        self._store = store
        self._nodes = nodes
        self._mode = mode
        self._keys = keys
        self._is_on = bool(settings.backup_s)
        self._settings = settings
        self._started_at = clock.wall_us()
        self._first_check: asyncio.Task[None] | None = None
        self._probes: dict[str, asyncio.Task[bool]] = {}
        # Unknown segments seen by probes. Each triggers only one comparison, so a fake segment can't trigger repeated
        # ones.
        self._unknown_ids: dict[str, set[str]] = {}
        # How many times a probe has found something, and how many of those findings a completed comparison has covered.
        self._finding_count = 0
        self._covered_count = 0
        self._replaying = asyncio.Lock()
        # Why a timeline couldn't be replayed, by its position.
        self._replay_failures: dict[str, BackupUnreadable] = {}
        # The nodes that responded to the last comparison in `run_once` and have stayed online since.
        self.compared_ids: set[str] = set()
        # The database's latest backup or log position name, as of the last call to `run_once`.
        self._last_name = ""
        self._replay_at_s = 0.0

    @property
    def _retention_us(self) -> int:
        return int(retention_s(self._settings.backup_s, self._settings.grace_s) * SECOND_US)

    @property
    def _grace_us(self) -> int:
        return int(self._settings.grace_s * SECOND_US)

    @property
    def _is_comparison_due(self) -> bool:
        return self._finding_count > self._covered_count

    async def wait_for_first_check(self) -> None:
        """Wait until the database has been checked against the nodes once, or the nodes have timed out.

        Reads wait too, because an older database may allow revoked access. Sync apps also wait for `ListingGuard`.
        """
        if self._is_on and not (check := self._start_first_check()).done():
            await asyncio.wait([check])

    async def may_be_outdated(self) -> bool:
        """Return whether the server is read-only or its first check hasn't finished. This doesn't wait for it."""
        is_checking = self._is_on and not self._start_first_check().done()
        return is_checking or await self._mode.is_paused()

    def _start_first_check(self) -> asyncio.Task[None]:
        if self._first_check is None:
            # The check must not inherit the account or the preconditions of the request that happens to come first.
            self._first_check = asyncio.create_task(self._check_at_start(), context=contextvars.Context())
        return self._first_check

    async def check(self) -> set[str]:
        """Probe the nodes, and run a full comparison if any is ahead. Return the IDs of those that responded."""
        view = await self._nodes.view()
        self._probes = {node_id: probe for node_id, probe in self._probes.items() if not probe.done()}
        to_probe = [node for node in view.values() if node.is_online and node.node_id not in self._probes]
        probes = {node.node_id: asyncio.create_task(self.probe(node)) for node in to_probe}
        self._probes |= probes

        waiting = set(probes.values() or self._probes.values())
        while waiting:
            done, waiting = await asyncio.wait(waiting, return_when=asyncio.FIRST_COMPLETED)
            if waiting and any(probe.result() for probe in done):
                await asyncio.wait(waiting, timeout=STRAGGLER_S)
                break
        if self._is_comparison_due:
            await self.compare()
        return {node_id for node_id, probe in probes.items() if probe.done() and probe.result()}

    async def run_once(self) -> None:
        """Compare and replay if a node has come back online, the database has rolled back, or work is pending."""
        if not self._is_on:
            return
        await self.wait_for_first_check()
        online = [node for node in (await self._nodes.view()).values() if node.is_online]
        self.compared_ids &= {node.node_id for node in online}
        responses = await asyncio.gather(
            *(self.probe(node) for node in online if node.node_id not in self.compared_ids)
        )
        last_name = (await self._db.read(change_log.get_state)).last_name
        has_changed = any(responses) or last_name < self._last_name or self._is_comparison_due
        if online and (has_changed or clock.monotonic() >= self._replay_at_s):
            listing = await self.compare()
            await self.replay(listing)
            self.compared_ids = set(listing.answered)
        self._last_name = last_name

    async def compare(self) -> RestorePointListing:
        """Search the nodes, record each timeline that this database doesn't follow, and return what was found."""
        finding_count = self._finding_count
        listing = await self._store.find(is_quick=True)
        await self.record(listing)
        self.checked_ids.update(listing.answered)
        self._covered_count = max(self._covered_count, finding_count)
        return listing

    async def record(self, listing: RestorePointListing) -> None:
        # Read the database after the nodes, so that its history includes every file its gateways have written.
        divergences = await self._db.read(_find_new_divergences, listing, self._started_at)
        # A file that can't be decrypted can't be proved genuine, so if there are several nodes, one node's word isn't
        # enough.
        if listing.unreadable and len(listing.answered) >= min(2, len(await self._nodes.view())):
            name = max(listing.unreadable)
            writer = DAMAGED_WRITER if listing.is_damaged(name) else UNKNOWN_WRITER
            divergences += await self._db.read(_describe_unreadable_file, name, writer)
        if any(divergence.is_brief for divergence in divergences) and await self._has_older_settings():
            divergences = [replace(divergence, is_brief=False) for divergence in divergences]
        for divergence in divergences:
            if await self._db.run(rollback.record, divergence, self._grace_us, self._retention_us):
                log.warning(
                    "the nodes have changes up to %s that are missing from this database", divergence.point.position
                )
            self._mode.invalidate()
            self._replay_at_s = 0.0
            self.replay_requested.set()
            self.copy_requested.set()

    async def forget_placeholders(self, listing: RestorePointListing) -> None:
        """Drop the rows that stood for unreadable files that can be read now. `record` has added their timelines."""
        readable_names = {file.name for file in (*listing.bases.files, *listing.segments.files)}
        for row in await self._db.read(abandoned_timelines.list_expiring):
            if row.position in readable_names and abandoned_timelines.decode_point(row).writer in UNREADABLE_REASONS:
                await self._db.run(abandoned_timelines.forget, row.position)

    async def _has_older_settings(self) -> bool:
        """Return whether the settings or keys were rolled back too, so that continuing would overwrite newer ones."""
        position_at = (await self._db.read(change_log.get_state)).position_at
        return self._has_later_kit is not None and await self._has_later_kit(position_at)

    async def replay(self, listing: RestorePointListing) -> dict[str, BackupUnreadable]:
        """Replay the payments and revocations from the recorded timelines. Return the failures by position."""
        async with self._replaying:
            # If this is interrupted, or another timeline is recorded in the meantime, the next replay is due
            # immediately.
            started_s = clock.monotonic()
            self._replay_at_s = started_s
            pending = await self._db.read(_list_unreplayed)
            failures = {}
            for timeline in listing.timelines:
                row = abandoned_timelines.find_containing(timeline.point, pending)
                try:
                    if row is not None:
                        await self._replay(timeline, row)
                except BackupUnreadable as error:
                    log.warning("couldn't replay the timeline up to %s: %s", timeline.point.position, error)
                    failures[timeline.point.position] = error
                    if row is not None:
                        await self._replay_first_readable(listing.list_earlier_parts(timeline), row)
            self._replay_failures = failures
            # A timeline whose nodes are offline isn't retried until they come back.
            if self._replay_at_s == started_s:
                self._replay_at_s = clock.monotonic() + RETRY_S if failures else math.inf
            return failures

    async def get_expiries(self, listing: RestorePointListing) -> dict[str, int | None]:
        """Return when each restore point on an abandoned timeline will be deleted, by name. None means it's kept."""
        return await self._db.read(_compute_expiries, listing)

    async def get_undecided(self, listing: RestorePointListing) -> set[str] | None:
        """Return the restore points that aren't in this database, or None if the admin has no choice to make."""
        return await self._db.read(_list_undecided_points, listing)

    async def get_protection(self, listing: RestorePointListing) -> TimelineProtection:
        return await self._db.read(_compute_protection, listing)

    async def get_warnings(self) -> list[AdminWarning]:
        reported = await self._db.read(_list_reported)
        if not reported:
            return []
        if undecided := [row for row in reported if row.expires_at is None]:
            return [DatabaseBehind(newer_at=max(row.made_at for row in undecided))]
        for row in reported:
            reason = UNREADABLE_REASONS.get(abandoned_timelines.decode_point(row).writer)
            if error := BackupUnreadable(reason=reason) if reason else self._replay_failures.get(row.position):
                return [TimelineUnreadable(made_at=row.made_at, error=str(error))]
        # A deadline is more urgent than files that are being kept.
        row = next((row for row in reported if not row.is_kept), reported[0])
        expires_at = None if row.is_kept else row.expires_at
        return [TimelineAbandonedWarning(made_at=row.made_at, expires_at=expires_at, name=row.restore_name)]

    async def close(self) -> None:
        tasks = [*self._probes.values(), *filter(None, [self._first_check])]
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)

    async def _check_at_start(self) -> None:
        deadline_s = clock.monotonic() + STARTUP_TIMEOUT_S
        # The database reports its own failures, and `run_once` compares as soon as it can.
        with suppress(CloudError):
            series = await self._db.read(node_backups.get_series)
            node_ids = set(await self._nodes.view())
            holder_ids = (series.node_ids & node_ids) or node_ids
            while holder_ids and not await self._db.read(restore_mode.is_restored):
                task = asyncio.create_task(self.check())
                try:
                    await asyncio.wait([task], timeout=max(0, deadline_s - clock.monotonic()))
                    # Once a node has shown that it's ahead, the comparison may take as long as it needs.
                    responded_ids = await task if task.done() or any(self._unknown_ids.values()) else set()
                finally:
                    task.cancel()
                if responded_ids & holder_ids or clock.monotonic() >= deadline_s:
                    break
                await asyncio.sleep(START_RETRY_S)
            if any(self._unknown_ids.values()):
                await self.replay(await self.compare())

    async def probe(self, node: NodeState) -> bool:
        """Check a node for a later generation or later segments. Return whether it responded."""
        try:
            own_serial = get_serial((await self._db.quick_read(change_log.get_state)).last_name)
            after = f"{SEGMENT_PREFIX}{own_serial or '0' * 8}".ljust(32, "f")
            chunk_ids = (await self._nodes.store(node).page(after, PROBE_PAGE_SIZE))[:PROBE_PAGE_SIZE]
            state = await self._db.quick_read(restore_mode.get_state)
            generation = find_latest_generation(chunk_ids, state.cluster_id, self._keys())
            if generation > state.generation and not state.is_replaced:
                await self._db.run(server_move.observe_generation, generation)
                self._mode.invalidate()
        except CloudError as error:
            log.debug("%s didn't respond to a change log probe: %s", node.node_id, error)
            return False
        unknown_ids = {chunk_id for chunk_id in chunk_ids if chunk_id.startswith(SEGMENT_PREFIX)}
        if not unknown_ids <= self._unknown_ids.get(node.node_id, set()):
            self._finding_count += 1
        self._unknown_ids[node.node_id] = unknown_ids
        return True

    async def _replay_first_readable(self, parts: list[BackupTimeline], row: AbandonedTimeline) -> None:
        for part in parts:
            with suppress(BackupUnreadable):
                await self._replay(part, row)
                return

    async def _replay(self, timeline: BackupTimeline, row: AbandonedTimeline) -> None:
        history = await self._db.read(change_log.get_history, await self._db.read(change_log.get_state))
        lost = timeline.files_outside(history)
        if not lost:
            return
        # A replay reads a full backup, which takes minutes on a large server. So if only segments were lost, first
        # check whether they contain payments or revocations. Few failovers lose any.
        is_needed = True
        if row.replayed_until_at and all(file.is_segment for file in lost):
            is_needed = (await self._store.read_records(lost)).has_payments_or_revocations
        if is_needed:
            records = await self._store.read_last_records(timeline)
            # A restored database may have replayed these revocations before, and its admin may have lifted them since.
            unseen_after_at = row.replayed_until_at if row.is_reported else 0
            await self._db.run(rollback.replay, records, unseen_after_at)

        # An offline node may have the rest of the timeline, so replay it again whenever a node comes back online.
        if timeline.point.position != row.position or not timeline.end or timeline.end.after_gap:
            await self._db.run(abandoned_timelines.mark_partly_replayed, row.position, timeline.made_at)
        else:
            await self._db.run(abandoned_timelines.mark_replayed, row.position, _restore_name(timeline, lost))


def _find_new_divergences(listing: RestorePointListing, running_since_at: int) -> list[TimelineDivergence]:
    """Describe the unrecorded timelines that have changes missing from this database."""
    if restore_mode.is_awaiting_backup():
        return []
    state = change_log.get_state()
    history = change_log.get_history(state)
    recorded = abandoned_timelines.list_newest_first()
    divergences = []
    for timeline in listing.timelines:
        lost = timeline.files_outside(history)
        if lost and not abandoned_timelines.find_containing(timeline.point, recorded):
            shared = [file for file in timeline.files if file.point.is_in(history)]
            divergences.append(_describe_divergence(timeline, lost, shared, state, running_since_at))
    return divergences


def _describe_unreadable_file(name: str, writer: str) -> list[TimelineDivergence]:
    """Describe an unreadable file that's newer than the database, as after rolling back past a key rotation."""
    state = change_log.get_state()
    point = LogPoint(name, writer, {writer: name})
    is_later = name > max(state.last_name, make_next_name("", state.created_at // SECOND_US, ""))
    restored = restore_mode.get_state()
    if writer == UNKNOWN_WRITER and restored.restored_at and restored.backup_made_at:
        # The database was restored with an outdated kit, so its own names are later than the changes that it lacks.
        is_later |= name > make_next_name("", restored.backup_made_at // SECOND_US, "")
    if (
        not is_later
        or restore_mode.is_awaiting_backup()
        or abandoned_timelines.find_containing(point, abandoned_timelines.list_newest_first())
    ):
        return []
    # A name starts with its creation time in seconds.
    made_at = min(int(get_serial(name), 16) * SECOND_US, now())
    return [TimelineDivergence(point, restored.generation, made_at, restore_name="", forked_at=0, is_brief=False)]


def _describe_divergence(
    timeline: BackupTimeline, lost: list[SealedFile], shared: list[SealedFile], state: ChangeLog, running_since_at: int
) -> TimelineDivergence:
    end = timeline.end
    generation = timeline.generation
    # Files without a writer have no generation either, but each restore began a new series of backups.
    if not timeline.point.writer and end and state.first_name and end.base.name >= state.first_name:
        generation = restore_mode.get_state().generation
    known_positions = {state.position, *(file.point.position for file in shared)}
    is_failover = is_brief_failover(lost[-1], change_log.get_history(state), state.position_at, running_since_at)
    return TimelineDivergence(
        point=timeline.point,
        generation=generation,
        made_at=timeline.made_at,
        restore_name=_restore_name(timeline, lost),
        forked_at=max((file.made_at for file in shared), default=0),
        is_brief=bool(shared) and (is_failover or is_brief_loss(lost, known_positions, running_since_at)),
        has_stranded_files=lost[-1].manifest.has_stranded_files,
    )


def _restore_name(timeline: BackupTimeline, lost: list[SealedFile]) -> str:
    end = timeline.end
    return end.name if end and end.files[-1] in lost else ""


def _compute_protection(listing: RestorePointListing) -> TimelineProtection:
    history = change_log.get_history(change_log.get_state())
    recorded = abandoned_timelines.list_newest_first()
    kept = set[str]()
    expired = set[str]()
    for timeline in listing.timelines:
        lost = timeline.files_outside(history)
        row = abandoned_timelines.find_containing(timeline.point, recorded)
        if row and abandoned_timelines.has_expired(row):
            expired.update(file.name for file in lost)
        elif lost:
            kept.update(file.name for file in (*lost, *timeline.replayable_files))
    # A timeline that can't be read isn't in the listing, and any earlier file may lead up to it.
    kept_until = max((row.position for row in recorded if row.is_kept), default="")
    for files in (listing.bases, listing.segments):
        names = [*files.unreadable, *(file.name for file in files.files)]
        kept.update(name for name in names if name <= kept_until and name not in expired)
    return TimelineProtection(kept, expired - kept)


def _compute_expiries(listing: RestorePointListing) -> dict[str, int | None]:
    history = change_log.get_history(change_log.get_state())
    recorded = abandoned_timelines.list_newest_first()
    expiries = {}
    for backup in listing.backups:
        row = abandoned_timelines.find_containing(backup.point, recorded)
        if row and row.expires_at and not backup.point.is_in(history):
            expiries[backup.name] = None if row.is_kept else row.expires_at
    return expiries


def _list_undecided_points(listing: RestorePointListing) -> set[str] | None:
    if abandoned_timelines.find_alternative() is None:
        return None
    history = change_log.get_history(change_log.get_state())
    return {backup.name for backup in listing.backups if not backup.point.is_in(history)}


def _list_unreplayed() -> list[AbandonedTimeline]:
    return [row for row in abandoned_timelines.list_newest_first() if not row.is_replayed]


def _list_reported() -> list[AbandonedTimeline]:
    return [
        row
        for row in abandoned_timelines.list_newest_first()
        if row.is_reported and not abandoned_timelines.has_expired(row)
    ]
