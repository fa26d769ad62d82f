"""Handle nodes having changes that this database lacks, such as after a host snapshot rollback or a failover.

    the timeline on the nodes is                   this server
    of a higher generation                         stops, because another server has taken over
    of this generation, and well ahead             becomes read-only, as after a restore, until an admin decides
    of this generation, and a few seconds ahead    continues
    of a lower generation                          continues, because an admin has already chosen this database

In every case the timeline is recorded, so that it's kept and its payments and revocations are replayed.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.backups.timelines import FAILOVER_US, LogPoint, compute_expiry
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.errors import NoNewerState
from cloudgrpc.gateway.meta.accounts.models import (
    AdminKey,
    ConsoleSignOut,
    MailedCode,
    OperatorLink,
    OtpChallenge,
    Proof,
    Session,
)
from cloudgrpc.gateway.meta.backups import (
    abandoned_timelines,
    change_log,
    journal,
    money_replay,
    restore_mode,
    restoring,
    revocation_replay,
    server_move,
)
from cloudgrpc.gateway.meta.backups.backup import get_table_name
from cloudgrpc.gateway.meta.backups.models import Backup, ChangeLog
from cloudgrpc.gateway.meta.clock.models import Clock
from cloudgrpc.gateway.meta.db import disable_timeouts, is_postgres, locked, now, require_temp_files
from cloudgrpc.gateway.meta.events import events
from cloudgrpc.gateway.meta.models import DATABASE, Cluster, Lease, NamedLock, new_id
from cloudgrpc.gateway.meta.monitoring.models import AlertLog, TaskErrorLog
from cloudgrpc.gateway.meta.nodes.models import Invite, Node
from cloudgrpc.gateway.meta.payments.models import Countdown
from cloudgrpc.gateway.meta.tables import TABLES

if TYPE_CHECKING:
    from cloudgrpc.core.backups.timelines import TimelineDivergence
    from cloudgrpc.gateway.meta.backups.journal import JournalRecords

# The change log doesn't cover these credentials, so we can't tell which have since been used or revoked. A restore
# drops them too.
UNLOGGED_CREDENTIALS = (Session, OtpChallenge, Proof, MailedCode, OperatorLink, Invite)

# Tables that describe the running gateways and their admins, and so survive when the data is replaced.
KEPT_ON_REPLACEMENT = frozenset(
    {Cluster, ChangeLog, Clock, Lease, NamedLock, AlertLog, TaskErrorLog, AdminKey, ConsoleSignOut}
)


def record(divergence: TimelineDivergence, grace_us: int, retention_us: int) -> bool:
    """Record a timeline and protect the server against the missing changes. Return False if already known."""
    cluster = locked(Cluster.select()).get()
    log = change_log.lock_state()
    point = divergence.point
    is_known = abandoned_timelines.find_containing(point, abandoned_timelines.list_newest_first()) is not None
    if is_known or point.is_in(change_log.get_history(log)):
        return False

    server_move.observe_generation(divergence.generation)
    is_same_generation = divergence.generation == cluster.generation
    if restore_mode.is_read_only():
        # An admin who restores an earlier point knows what they leave behind, but not if the log has two branches of
        # the same generation and the recovery picked one.
        own_ends = [LogPoint(name, writer, {}) for writer, name in change_log.get_history(log).items() if writer]
        is_continuation = all(map(point.includes, own_ends))
        needs_report = (is_same_generation and not is_continuation) or divergence.has_stranded_files
        abandoned_timelines.add(
            divergence,
            is_reported=False,
            is_reported_on_opening=needs_report,
            is_kept=needs_report or not is_continuation,
        )
    elif is_same_generation and not divergence.is_brief:
        _wait_for_admin(divergence, log.position_at or cluster.created_at)
    else:
        if is_same_generation:
            restoring.skip_lost_changes(FAILOVER_US)
            # This database's next segment must sort after the lost ones.
            change_log.allocate_point(after=point.position)
        _abandon(divergence, max(divergence.made_at, log.created_at), grace_us, retention_us)
    return True


def resume(operator: str, grace_us: int, *, force: bool) -> None:
    """Call `server_move.resume`, and abandon any changes that another server made in the meantime."""
    cluster = locked(Cluster.select()).get()
    server_move.resume(operator, force=force)
    undecided = abandoned_timelines.list_undecided()
    # Only a recorded timeline explains the unknown files, and keeps them until they've been copied.
    if undecided:
        restore_mode.accept_unknown_files()
    if cluster.replaced_by or undecided:
        restoring.skip_lost_changes(DAY_US)
        hold = Backup.create(backup_id=new_id(), began_at=change_log.get_state().position_at, made_at=now())
        abandoned_timelines.report_undecided()
        abandoned_timelines.start_expiry(grace_us, hold.backup_id)


def mark_reverted() -> None:
    """Protect a database that the admin has reverted, without waiting for a node to show what it lacks."""
    disable_timeouts()
    locked(Cluster.select()).get()
    restoring.skip_lost_changes(DAY_US)
    for table in (*UNLOGGED_CREDENTIALS, Countdown):
        table.delete().execute()
    events.record(kinds.DatabaseMarkedReverted())


def replay(records: JournalRecords, unseen_after_at: int) -> None:
    """Apply a recorded timeline's revocations and payments. See `revocation_replay`.

    Raises: BackupUnreadable.
    """
    # Replay revocations first, because customers are looked up by email address, which a revocation may change.
    revocation_replay.replay(records, unseen_after_at=unseen_after_at)
    money_replay.replay(records)


def expire_timelines() -> None:
    """Clear warnings about expired timelines, and let garbage collection delete chunks that only they used."""
    if abandoned_timelines.release_expired():
        restore_mode.adopt_unknown_files()


def give_up(point: LogPoint | None, operator: str) -> None:
    """Call `abandoned_timelines.give_up`, and release what the timelines held. Raises: DriveMoving, DriveRestored."""
    restore_mode.check_writable()
    abandoned_timelines.give_up(point, operator)
    expire_timelines()


def clear_for_restore() -> JournalRecords:
    """Delete a read-only server's data, inside the transaction that restores a newer state.

    Return its payments and revocations, some of which may be even newer than that state.

    Raises: NoNewerState.
    """
    # The restore needs temporary files, and requesting them reruns the transaction. Request them now, so that the
    # deletion doesn't run twice.
    require_temp_files()
    disable_timeouts()
    locked(Cluster.select()).get()
    if not restore_mode.is_read_only() or abandoned_timelines.find_alternative() is None:
        raise NoNewerState
    records = journal.read_database()
    names = [get_table_name(table) for table in reversed(TABLES) if table not in KEPT_ON_REPLACEMENT]
    if is_postgres():
        DATABASE.execute_sql(f"TRUNCATE {', '.join(names)}")
    else:
        _empty_sqlite_tables(names)
    Cluster.update(restored_at=now(), backup_made_at=None).execute()
    return records


def _empty_sqlite_tables(names: list[str]) -> None:
    """Delete all rows without firing triggers, like PostgreSQL's TRUNCATE."""
    triggers = DATABASE.execute_sql(
        "SELECT name, sql FROM sqlite_master WHERE type = 'trigger' ORDER BY rowid"
    ).fetchall()
    for name, _ in triggers:
        DATABASE.execute_sql(f"DROP TRIGGER {name}")
    # Otherwise a folder couldn't be deleted before its contents.
    DATABASE.execute_sql("PRAGMA defer_foreign_keys = ON")
    try:
        for name in names:
            DATABASE.execute_sql(f"DELETE FROM {name}")  # noqa: S608 - our own tables
    finally:
        DATABASE.execute_sql("PRAGMA defer_foreign_keys = OFF")
    for _, statement in triggers:
        DATABASE.execute_sql(statement)


def _wait_for_admin(divergence: TimelineDivergence, state_at: int) -> None:
    """Treat the database as if it had just been restored from a backup made at `state_at`."""
    disable_timeouts()
    restore_mode.begin(state_at)
    Node.update(inventory_at=None).execute()
    change_log.begin_after_restore()
    # Skip the entry and receipt numbers that the lost changes may have used. A day's worth is plenty, and the replay of
    # payments moves receipt numbers past the last one issued.
    restoring.skip_lost_changes(min(now() - state_at, DAY_US))
    restoring.reset_unfinished_work(state_at)
    # Deletion countdowns are cleared too, because the lost changes may include a payment that cancelled one.
    for table in (*UNLOGGED_CREDENTIALS, Countdown):
        table.delete().execute()
    abandoned_timelines.add(divergence, is_reported=True)
    events.record(kinds.DatabaseRolledBack(state_at=state_at, newer_at=divergence.made_at))


def _abandon(divergence: TimelineDivergence, abandoned_at: int, grace_us: int, retention_us: int) -> None:
    moment = now()
    hold = Backup.create(
        backup_id=new_id(),
        began_at=divergence.made_at,
        made_at=moment,
        # Garbage collection may already have deleted chunks that only this timeline uses.
        is_broken=moment - abandoned_at > grace_us,
    )
    expires_at = compute_expiry(abandoned_at, moment, grace_us, retention_us)
    abandoned_timelines.add(divergence, is_reported=True, expires_at=expires_at, hold_id=hold.backup_id)
