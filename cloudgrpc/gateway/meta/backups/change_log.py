"""Track the change log's position, and start a new chain when the current one can't be continued.

A chain is an unbroken run of log segments that starts at a full backup. The position is stored in the same database as
the change marks, which identify the rows changed since the last segment, and both are updated in one transaction. This
keeps them consistent after a crash, and on a standby that is missing the latest commits. A gateway only advances the
position if it still matches the one in its snapshot (compare-and-swap), so any gateway can write a segment.
"""

from __future__ import annotations

import json
from dataclasses import dataclass
from typing import TYPE_CHECKING

from blake3 import blake3
from peewee import ModelSelect, fn

from cloudgrpc.core.backups.node_backups import make_next_name
from cloudgrpc.core.backups.timelines import ANY_WRITER, History, LogPoint, extend_history
from cloudgrpc.core.clock import SECOND_US
from cloudgrpc.gateway.meta import named_locks, prepared, schema
from cloudgrpc.gateway.meta.backups import change_marks, change_triggers
from cloudgrpc.gateway.meta.backups.models import ChangeLog, NodeBackup
from cloudgrpc.gateway.meta.db import disable_timeouts, now
from cloudgrpc.gateway.meta.models import DATABASE, new_id

if TYPE_CHECKING:
    from collections.abc import Collection

    from cloudgrpc.gateway.meta.backups.change_marks import WrittenSegment

WRITER_DIGITS = 8


@dataclass
class LogWriterIdentity:
    """A gateway process's writer ID, and the last backup or position name assigned to it.

    Both are initially empty. See `core.backups.timelines` for how they're used.
    """

    writer_id: str = ""
    last_name: str = ""


def get_state() -> ChangeLog:
    """Return the `ChangeLog` row, or an unsaved row with default values if there isn't one yet."""
    return _select_state() or ChangeLog(created_at=now(), behind_since_at=now())


def lock_state() -> ChangeLog:
    """Return the `ChangeLog` row, locking it and the backup series against changes by other gateways."""
    named_locks.lock("node backups")
    return _select_state() or ChangeLog.create(created_at=now(), behind_since_at=now())


@prepared.row(ChangeLog)
def _select_state() -> ModelSelect[ChangeLog]:
    return ChangeLog.select()


def set_change_tracking(*, is_on: bool) -> None:
    """Create or drop the triggers. If any were missing, changes may have been missed, so end the chain."""
    wanted = change_triggers.build_statements() if is_on else {}
    triggers_id = blake3(json.dumps([wanted, schema.list_applied_migrations()]).encode()).hexdigest() if is_on else ""

    def is_in_place(log: ChangeLog) -> bool:
        return log.triggers_id == triggers_id and schema.list_change_triggers().keys() == wanted.keys()

    # A normal startup writes nothing. Check again under the lock in case another gateway is starting concurrently.
    if is_in_place(get_state()) or is_in_place(lock_state()):
        return
    disable_timeouts()
    schema.drop_change_triggers()
    for statement in wanted.values():
        DATABASE.execute_sql(statement)
    ChangeLog.update(triggers_id=triggers_id).execute()
    end_chain()


def end_chain() -> None:
    """Stop writing segments until a full backup starts a new chain. That backup makes the marks redundant."""
    log = lock_state()
    ChangeLog.update(position="", chain_start="", takers="{}", behind_since_at=log.behind_since_at or now()).execute()
    change_marks.delete_all()
    # We can no longer tell whether the changes since the last segment include a deletion, so assume they do.
    _record_erasure()


def begin_after_restore() -> None:
    """End the chain, and treat everything on the nodes as older than this database's backup series."""
    end_chain()
    ChangeLog.update(created_at=now(), first_name="", failure="").execute()


def ensure_position_for_backup(name: str) -> str:
    """Return the position where the log continues from a new backup, or "" if changes aren't being tracked."""
    log = lock_state()
    if log.position or not log.triggers_id:
        return str(log.position)
    change_marks.delete_all()
    ChangeLog.update(position=name, chain_start=name, position_at=now()).execute()
    return name


def get_history(log: ChangeLog) -> History:
    if log.history:
        history: History = json.loads(log.history)
        return history
    # Without a history, the last name may only be recorded with its backup.
    last_name = max(log.last_name, NodeBackup.select(fn.MAX(NodeBackup.name)).scalar() or "")
    # If no backup or position has been named yet, treat every file on the nodes from before `created_at` as part of the
    # history.
    return {ANY_WRITER: last_name or make_next_name("", log.created_at // SECOND_US, "")}


def adopt_history(point: LogPoint | None, made_at: int) -> None:
    """Make the restored point's history (see `core.backups.timelines`) this database's history.

    A backup file has no history, so `point` is None. Everything on the nodes from before `made_at` then counts as
    leading up to this database.
    """
    history = point.history if point else {ANY_WRITER: make_next_name("", min(made_at, now()) // SECOND_US, "")}
    ChangeLog.update(history=json.dumps(history)).execute()


def allocate_point(writer: LogWriterIdentity | None = None, after: str = "") -> LogPoint:
    """Assign a writer a new backup or position name that sorts after `after` and all earlier names."""
    log = lock_state()
    writer = writer or LogWriterIdentity()
    history = get_history(log)
    # If the history doesn't include the last name assigned to this writer, the database was rolled back. Take a new
    # writer ID, because reusing the old one would make the lost backups and positions look like part of the history.
    if not writer.writer_id or history.get(writer.writer_id, "") < writer.last_name:
        writer.writer_id = new_id()[:WRITER_DIGITS]
    name = make_next_name(max(log.last_name, after, *history.values()), now() // SECOND_US, new_id())
    writer.last_name = name
    history = extend_history(history, writer.writer_id, name)
    ChangeLog.update(last_name=name, first_name=log.first_name or name, history=json.dumps(history)).execute()
    return LogPoint(name, writer.writer_id, history)


def mark_behind() -> None:
    ChangeLog.update(behind_since_at=now()).where(ChangeLog.behind_since_at.is_null()).execute()


def record_failure(reason: str) -> None:
    lock_state()
    mark_behind()
    ChangeLog.update(failure=reason).execute()


def advance(written: WrittenSegment, position: str, node_ids: Collection[str]) -> bool:
    """Record that the given nodes have stored a segment. Return False if the log has moved on without it."""
    log = lock_state()
    if log.position != written.start:
        return False
    earlier = json.loads(log.takers)
    takers = {node_id: earlier.get(node_id, written.start) for node_id in node_ids}
    ChangeLog.update(
        position=position,
        position_at=written.made.made_at,
        takers=json.dumps(takers),
        behind_since_at=None,
        failure="",
    ).execute()
    change_marks.delete_written(written)
    if written.has_erasures:
        _record_erasure()
    return True


def find_nodes_complete_since(log: ChangeLog, position: str) -> set[str]:
    """Return the nodes that have every segment from `position` onwards."""
    return {node_id for node_id, since in json.loads(log.takers).items() if since <= position}


def record_caught_up(node_ids: Collection[str], start: str, end: str) -> None:
    """Record that the given nodes have the log from `start` to `end`, unless they're missing a later segment."""
    log = lock_state()
    complete = set(node_ids) if log.position == end else find_nodes_complete_since(log, end) & set(node_ids)
    takers = json.loads(log.takers) | dict.fromkeys(complete, start)
    ChangeLog.update(takers=json.dumps(takers)).execute()


def limit_marks(max_marks: int) -> int:
    """Delete duplicate marks and return how many marks remain.

    If there are more than `max_marks`, end the chain, because a full backup is then no more expensive than a segment.
    """
    if not lock_state().position:
        change_marks.delete_all()
    change_marks.deduplicate()
    if change_marks.count() > max_marks:
        end_chain()
    return change_marks.count()


def _record_erasure() -> None:
    NodeBackup.update(erased_at=now()).where(NodeBackup.erased_at.is_null()).execute()
