"""Track the series of restore points on the nodes, which consists of full backups and change log positions."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.backups import retention
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.backups import change_log, change_marks, recent_backups, restore_mode
from cloudgrpc.gateway.meta.backups.models import Backup, ChangeLog, NodeBackup
from cloudgrpc.gateway.meta.clock.confirmed_time import confirmed_now
from cloudgrpc.gateway.meta.db import now, rows
from cloudgrpc.gateway.meta.events import events
from cloudgrpc.gateway.meta.models import new_id

if TYPE_CHECKING:
    from collections.abc import Collection

    from peewee import ModelSelect

    from cloudgrpc.gateway.meta.backups.backup import BackupResult


@dataclass(frozen=True)
class BackupSeries:
    """The state of the backup series and its log. `moments` is newest first and includes unfinished attempts."""

    read_at: int
    log: ChangeLog
    moments: list[NodeBackup]
    has_unsent_changes: bool

    @property
    def attempts(self) -> list[NodeBackup]:
        return [row for row in self.moments if row.is_base]

    @property
    def base(self) -> NodeBackup | None:
        """Return the newest completed full backup."""
        return next((row for row in self.attempts if row.number is not None), None)

    @property
    def is_logged(self) -> bool:
        """Return whether an unbroken log leads from the newest full backup to the current position."""
        return bool(self.base and self.log.position and self.base.log_start >= self.log.chain_start)

    @property
    def made_at(self) -> int:
        """Return the time up to which the nodes have every change, or 0 if they have no backup."""
        if not self.is_logged:
            return self.base.began_at if self.base else 0
        return self.log.position_at if self.has_unsent_changes else self.read_at

    @property
    def lag_us(self) -> int:
        """Return how long a change has been waiting to become restorable from the nodes."""
        since_at = self.log.behind_since_at
        if since_at is None and not self.is_logged and self.attempts:
            since_at = self.attempts[0].began_at
        return max(0, self.read_at - (since_at or self.read_at))

    @property
    def has_abandoned_segment(self) -> bool:
        """Return whether a gateway started a segment that won't be retried because no changes are waiting."""
        return self.log.behind_since_at is not None and not self.has_unsent_changes

    @property
    def node_ids(self) -> set[str]:
        """Return the nodes that each have everything needed to restore the state as of `made_at`."""
        if not self.base:
            return set()
        holders = set(self.base.node_ids.split(","))
        return (
            holders & change_log.find_nodes_complete_since(self.log, self.base.log_start) if self.is_logged else holders
        )

    @property
    def is_elsewhere(self) -> bool:
        return bool(self.base and self.base.is_elsewhere)

    @property
    def failure(self) -> str:
        """Return the failure reason from the most recent full backup attempt that has ended."""
        return next((row.failure for row in self.attempts if row.failure or row.number is not None), "")

    @property
    def has_failed_two_tests(self) -> bool:
        """Return whether the last two full backups were stored but couldn't be restored."""
        return sum(row.number is not None and bool(row.failure) for row in self.attempts[:2]) == 2

    @property
    def kept_positions(self) -> list[str]:
        return [row.name for row in self.moments if not row.is_base]

    @property
    def last_numbered(self) -> NodeBackup | None:
        finished = [row for row in self.moments if row.number is not None]
        return max(finished, key=lambda row: row.number or 0, default=None)

    def count_intervals_until(self, moment: int, every_us: int) -> int:
        """Count the intervals that ended between the latest restore point and the given time."""
        last = self.last_numbered
        if not last or not every_us:
            return 0
        origin = self.log.created_at
        return max(0, (moment - origin) // every_us - (last.began_at - origin) // every_us)


@dataclass(frozen=True)
class BackupPruningPlan:
    """The parts of the backup series that are no longer needed.

    `releasable_hold_ids`: the `Backup` rows whose chunks may now be deleted by full nodes.

    `is_past_grace`: whether the series is older than the grace period, so that an admin can no longer go back to what
    the nodes have from before a restore.
    """

    names: set[str]
    releasable_hold_ids: list[str]
    is_past_grace: bool


def get_series() -> BackupSeries:
    return BackupSeries(now(), change_log.get_state(), _list_newest_first(), change_marks.has_urgent())


@prepared.rows(NodeBackup)
def _list_newest_first() -> ModelSelect[NodeBackup]:
    return NodeBackup.select().order_by(NodeBackup.name.desc())


def list_restorable_names(age_us: int) -> list[str]:
    """Return the names of the restore points newer than `age_us` that still have all their chunks."""
    query = NodeBackup.select(NodeBackup.name).join(Backup, on=Backup.backup_id == NodeBackup.hold_id)
    return [name for (name,) in rows(query.where(~Backup.is_broken, Backup.made_at > now() - age_us))]


def begin(
    key_id: str = "",
    after: str = "",
    writer: change_log.LogWriterIdentity | None = None,
    *,
    is_stopped: bool = False,
    is_last: bool = False,
) -> NodeBackup:
    """Record a full backup attempt, with a name that sorts after `after`.

    `is_last` marks the final backup of a move to another server. No change log follows that backup.

    This transaction fails on a read-only server, because its backup would become the newest one on the nodes. That
    would supersede the final backup of a move, or hide a lost cluster's backup behind an empty one. The move itself
    skips this check by passing `is_stopped`.

    Raises: DriveMoving, DriveRestored.
    """
    if not is_stopped:
        restore_mode.check_writable()
    change_log.lock_state()
    name = change_log.allocate_point(writer, max([after, *(row.name for row in _list_newest_first())])).position
    if is_last:
        change_log.end_chain()
    log_start = "" if is_last else change_log.ensure_position_for_backup(name)
    return NodeBackup.create(name=name, began_at=now(), key_id=key_id, log_start=log_start)


def record_log_end(name: str) -> str:
    """Save the log's current position as this backup's `log_end`, and return it.

    The position is after the backup's snapshot. Saving it protects it from being lost when segments are merged.
    """
    position = str(change_log.lock_state().position)
    NodeBackup.update(log_end=position).where(NodeBackup.name == name).execute()
    return position


def finish(
    name: str, hold_id: str, result: BackupResult, node_ids: Collection[str], *, is_elsewhere: bool, every_us: int = 0
) -> None:
    """Record that a full backup is stored on the given nodes.

    `hold_id` is the ID of the `Backup` row that protects its chunks.
    """
    change_log.lock_state()
    number = _allocate_number(get_series(), every_us)
    NodeBackup.update(number=number, hold_id=hold_id).where(NodeBackup.name == name).execute()
    record_nodes(name, node_ids, is_elsewhere=is_elsewhere)
    events.record(kinds.BackupStored(node_ids=sorted(node_ids), made_at=result.made_at, bytes=result.size_bytes))


def record_nodes(name: str, node_ids: Collection[str], *, is_elsewhere: bool) -> None:
    """Record which nodes store a full backup.

    `is_elsewhere` means that at least one of them is on a different machine from the gateway.
    """
    change = NodeBackup.update(node_ids=",".join(sorted(node_ids)), is_elsewhere=is_elsewhere)
    change.where(NodeBackup.name == name).execute()


def keep_position(every_us: int) -> None:
    """Save the log's position as a restore point if an interval ended while the log was at that position.

    Call this before the log advances.
    """
    change_log.lock_state()
    current = get_series()
    log = current.log
    if (
        not current.is_logged
        or log.position in current.kept_positions
        or not current.count_intervals_until(now(), every_us)
    ):
        return
    # This state lasted from the position's snapshot until the next change.
    hold = Backup.create(backup_id=new_id(), began_at=log.position_at, made_at=log.behind_since_at or now())
    number = _allocate_number(current, every_us)
    NodeBackup.create(
        name=log.position, is_base=False, log_end=log.position, began_at=now(), number=number, hold_id=hold.backup_id
    )


def _allocate_number(current: BackupSeries, every_us: int) -> int:
    """Return the number for a new restore point, and release the chunks of the earlier ones.

    Without this, full nodes could never free any space.
    """
    recent_backups.release_chunks([row.hold_id for row in current.moments])
    last = current.last_numbered
    if not last:
        return 0
    return (last.number or 0) + max(1, current.count_intervals_until(confirmed_now(), every_us))


def release_chunks(name: str) -> None:
    """Let full nodes delete the chunks of a backup that no one requested.

    Such a backup only serves as a base for the log, which has since moved on.
    """
    recent_backups.release_chunks([row.hold_id for row in _list_newest_first() if row.name == name])


def fail(name: str, reason: str) -> None:
    NodeBackup.update(failure=reason).where(NodeBackup.name == name).execute()
    events.record(kinds.BackupFailed(reason=reason))


def begin_restore_test() -> None:
    """Record a restore test before it runs, so a test that crashes the machine isn't retried immediately."""
    ChangeLog.update(tried_at=now()).execute()


def record_test_passed() -> None:
    ChangeLog.update(passed_at=now()).execute()
    events.record(kinds.BackupTested())


def has_test_passed_since(moment: int) -> bool:
    """Return whether a restore test has passed since the given time."""
    return ChangeLog.select().where(ChangeLog.passed_at >= moment).exists()


def _find_last_tested_name(current: BackupSeries) -> str:
    """Return the newest full backup that has passed a restore test, or the oldest if none has.

    The backup may have failed a later test. Tests always use the newest backup, so a test's time identifies its backup.
    """
    finished = [row for row in current.attempts if row.number is not None]
    for row in finished[:-1]:
        if has_test_passed_since(row.began_at):
            return str(row.name)
    return finished[-1].name if finished else ""


def plan_pruning(current: BackupSeries, every_us: int, grace_us: int) -> BackupPruningPlan:
    now_us = confirmed_now()
    # Pause the rotation while the nodes don't have the current state, because the existing restore points are the only
    # safe copies.
    is_current = current.is_logged and not current.log.failure
    intervals = current.count_intervals_until(now_us, every_us) if is_current else 0
    erased_before = now_us - retention.RETENTION_INTERVALS * every_us if every_us else 0
    points = [
        retention.RestorePointRecord(
            name=row.name,
            position=row.log_end or row.name,
            number=row.number,
            is_base=row.is_base,
            has_failed=bool(row.failure),
            is_expired=row.erased_at is not None and row.erased_at < erased_before,
        )
        for row in current.moments
    ]
    has_good_base = bool(current.base and not current.base.failure)
    names = retention.find_obsolete(points, intervals)
    if any(row.name in names for row in current.attempts):
        # Keep a backup until a newer one has passed its restore test. The log that follows it still leads to the
        # current state.
        names.discard(_find_last_tested_name(current))
    return BackupPruningPlan(
        names=names,
        releasable_hold_ids=_list_unreleased_hold_ids() if intervals else [],
        is_past_grace=has_good_base and current.log.created_at < now_us - grace_us,
    )


def prune(every_us: int, grace_us: int) -> set[str]:
    """Delete the restore points that are no longer needed, and return their names."""
    change_log.lock_state()
    current = get_series()
    plan = plan_pruning(current, every_us, grace_us)
    recent_backups.release_chunks(plan.releasable_hold_ids)
    NodeBackup.delete().where(NodeBackup.name.in_(list(plan.names))).execute()
    hold_ids = [row.hold_id for row in current.moments if row.name in plan.names]
    Backup.delete().where(Backup.backup_id.in_(hold_ids)).execute()
    return plan.names


@prepared.rows(str)
def _list_unreleased_hold_ids() -> ModelSelect[Backup]:
    holds = Backup.select(Backup.backup_id).join(NodeBackup, on=Backup.backup_id == NodeBackup.hold_id)
    return holds.where(~Backup.is_yielding)
