"""Store each maintenance task's errors, so that every gateway can report them, even after a restart.

The records aren't backed up, so a failing task causes no traffic to the nodes.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import msgspec
from msgspec.structs import replace

from cloudgrpc.core.monitoring.task_errors import TaskError, TaskErrors
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.monitoring.models import TaskErrorLog

if TYPE_CHECKING:
    from peewee import ModelSelect

# Built at import time, because msgspec can crash if two threads make the first use of a type concurrently.
_DECODER = msgspec.json.Decoder(TaskErrors)


def list_current() -> list[TaskErrors]:
    """Return the recent records of all gateways, sorted by task."""
    moment = now()
    records = _read_all().values()
    current = [record for record in records if not (record.is_outdated(moment) or record.is_abandoned(moment))]
    return sorted(current, key=lambda record: (record.task, record.gateway))


def is_failing(key: str) -> bool:
    record = _read_all().get(key)
    return record is not None and record.consecutive_errors > 0


def add_failures(key: str, task: str, gateway: str, error: TaskError, count: int) -> None:
    """Count `count` more failures, the last of which was `error`. Also delete any outdated records."""
    moment = now()
    records = _read_all()
    for outdated_key in [other for other, record in records.items() if record.is_outdated(moment) and other != key]:
        TaskErrorLog.delete().where(TaskErrorLog.name == outdated_key).execute()
    previous = records.get(key)
    if previous is None or (previous.is_outdated(moment) and not previous.consecutive_errors):
        previous = TaskErrors(task, gateway, error, 0, 0, moment, moment, moment)
    record = replace(
        previous,
        gateway=gateway,
        last_error=error,
        error_count=previous.error_count + count,
        consecutive_errors=previous.consecutive_errors + count,
        failing_since=min(previous.failing_since, moment) if previous.consecutive_errors else moment,
        last_error_at=moment,
        confirmed_at=moment,
    )
    _write(key, record)


def confirm(key: str) -> None:
    """Record that a task still hasn't recovered, although it hasn't failed again."""
    if record := _read_all().get(key):
        _write(key, replace(record, confirmed_at=now()))


def record_recovery(key: str) -> None:
    if record := _read_all().get(key):
        _write(key, replace(record, consecutive_errors=0, confirmed_at=now()))


def _read_all() -> dict[str, TaskErrors]:
    return {name: _DECODER.decode(text) for name, text in _select_records()}


def _write(key: str, record: TaskErrors) -> None:
    text = msgspec.json.encode(record).decode()
    insertion = TaskErrorLog.insert(name=key, errors=text)
    insertion.on_conflict(conflict_target=[TaskErrorLog.name], update={TaskErrorLog.errors: text}).execute()


@prepared.rows(tuple[str, str])
def _select_records() -> ModelSelect[TaskErrorLog]:
    return TaskErrorLog.select(TaskErrorLog.name, TaskErrorLog.errors)
