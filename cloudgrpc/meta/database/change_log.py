"""Record how far the change log has come, and begin a new chain when the old one cannot go on.

The position lies in the same database as the marks, and both change in one transaction. So they still agree after a
crash, and on a standby that lacks the last commits. A gateway advances the position only from the one that its snapshot
saw (compare and swap), so any gateway may write a segment.
"""

from __future__ import annotations

import json
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from blake3 import blake3
from peewee import fn

from cloudgrpc.core.clock import SECOND_US
from cloudgrpc.core.database.node_backups import next_name
from cloudgrpc.core.database.timelines import ANY_WRITER, History, LogPoint, extended
from cloudgrpc.meta import named_locks, prepared, schema
from cloudgrpc.meta.database import change_marks, change_triggers
from cloudgrpc.meta.database.models import ChangeLog, NodeBackup
from cloudgrpc.meta.db import lift_timeouts, now
from cloudgrpc.meta.models import DATABASE, new_id

if TYPE_CHECKING:
    from collections.abc import Collection

    from cloudgrpc.meta.database.change_marks import Written

WRITER_DIGITS = 8


@dataclass
class Writer:
    """A process's identity in the history of the log, and the last name that it was given. Both start empty."""

    writer_id: str = ""
    last_name: str = ""


def state() -> ChangeLog:
    """Return the log's row, or an unsaved one with the defaults in a database that has none yet."""
    return _state() or ChangeLog(created_at=now(), behind_since_at=now())


def locked_state() -> ChangeLog:
    """Return the log's row, and keep other gateways from changing it or the series of backups."""
    named_locks.lock("node backups")
    return _state() or ChangeLog.create(created_at=now(), behind_since_at=now())


@prepared.row(ChangeLog)
def _state() -> Any:
    return ChangeLog.select()


def set_marking(*, is_on: bool) -> None:
    """Create or drop the triggers. If they were not all in place, changes may be unmarked, and so the chain ends."""
    wanted = change_triggers.statements() if is_on else {}
    triggers_id = blake3(json.dumps([wanted, schema.steps()]).encode()).hexdigest() if is_on else ""

    def is_in_place(log: ChangeLog) -> bool:
        return log.triggers_id == triggers_id and schema.marking_triggers().keys() == wanted.keys()

    # The usual start writes nothing. The second look is for a gateway that has started at the same time.
    if is_in_place(state()) or is_in_place(locked_state()):
        return
    lift_timeouts()
    schema.drop_marking_triggers()
    for statement in wanted.values():
        DATABASE.execute_sql(statement)
    ChangeLog.update(triggers_id=triggers_id).execute()
    end_chain()


def end_chain() -> None:
    """Write no further segment until a whole backup begins a new chain. That backup makes the marks needless."""
    log = locked_state()
    ChangeLog.update(position="", chain_start="", takers="{}", behind_since_at=log.behind_since_at or now()).execute()
    change_marks.forget_all()
    # Nobody knows any more whether the changes since the last segment include a deletion.
    _note_erasure()


def begin_after_restore() -> None:
    """End the chain, and count all that the nodes hold as older than this database's series."""
    end_chain()
    ChangeLog.update(created_at=now(), first_name="", failure="").execute()


def position_for_backup(name: str) -> str:
    """Return the position from which the log follows this new backup, or "" if changes are not marked."""
    log = locked_state()
    if log.position or not log.triggers_id:
        return str(log.position)
    change_marks.forget_all()
    ChangeLog.update(position=name, chain_start=name, position_at=now()).execute()
    return name


def history_of(log: ChangeLog) -> History:
    if log.history:
        history: History = json.loads(log.history)
        return history
    # Earlier releases kept no history, and those before 0.6.0 recorded names only with their backups.
    last_name = max(log.last_name, NodeBackup.select(fn.MAX(NodeBackup.name)).scalar() or "")
    # Without any name, the database is new, or was restored by one of them. All that is older leads up to it.
    return {ANY_WRITER: last_name or next_name("", log.created_at // SECOND_US, "")}


def adopt_history(point: LogPoint | None, made_at: int) -> None:
    """Continue the history of a restored point. A backup file has none, so everything older than it counts."""
    history = point.history if point else {ANY_WRITER: next_name("", min(made_at, now()) // SECOND_US, "")}
    ChangeLog.update(history=json.dumps(history)).execute()


def new_point(writer: Writer | None = None, after: str = "") -> LogPoint:
    """Give a writer a name for a backup or a position that is greater than all earlier ones, and than `after`."""
    log = locked_state()
    writer = writer or Writer()
    history = history_of(log)
    # A database that lacks the writer's last name has gone back. The same ID would hide the names that it has lost.
    if not writer.writer_id or history.get(writer.writer_id, "") < writer.last_name:
        writer.writer_id = new_id()[:WRITER_DIGITS]
    name = next_name(max(log.last_name, after, *history.values()), now() // SECOND_US, new_id())
    writer.last_name = name
    history = extended(history, writer.writer_id, name)
    ChangeLog.update(last_name=name, first_name=log.first_name or name, history=json.dumps(history)).execute()
    return LogPoint(name, writer.writer_id, history)


def note_behind() -> None:
    ChangeLog.update(behind_since_at=now()).where(ChangeLog.behind_since_at.is_null()).execute()


def note_failure(reason: str) -> None:
    locked_state()
    note_behind()
    ChangeLog.update(failure=reason).execute()


def advance(written: Written, position: str, node_ids: Collection[str]) -> bool:
    """Record that these nodes have a segment. Return False if the log has gone on without it meanwhile."""
    log = locked_state()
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
    change_marks.forget(written)
    if written.erases:
        _note_erasure()
    return True


def takers_since(log: ChangeLog, position: str) -> set[str]:
    """Return the nodes that have every segment from this position on."""
    return {node_id for node_id, since in json.loads(log.takers).items() if since <= position}


def note_caught_up(node_ids: Collection[str], start: str, end: str) -> None:
    """Record that these nodes have the log between two positions. That counts if they lack no later segment."""
    log = locked_state()
    complete = set(node_ids) if log.position == end else takers_since(log, end) & set(node_ids)
    takers = json.loads(log.takers) | dict.fromkeys(complete, start)
    ChangeLog.update(takers=json.dumps(takers)).execute()


def bound_marks(max_marks: int) -> int:
    """Drop repeated marks, and return how many are left. With too many, end the chain: a backup then costs no more."""
    if not locked_state().position:
        change_marks.forget_all()
    change_marks.deduplicate()
    if change_marks.count() > max_marks:
        end_chain()
    return change_marks.count()


def _note_erasure() -> None:
    NodeBackup.update(erased_at=now()).where(NodeBackup.erased_at.is_null()).execute()
