"""Check in a single query whether there has been any activity on the server, and which kinds of job are due."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from peewee import Select, fn

from cloudgrpc.core.jobs import KINDS
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.backups.models import ChangeLog
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.events.models import Event
from cloudgrpc.gateway.meta.jobs.models import Job
from cloudgrpc.gateway.meta.models import DATABASE
from cloudgrpc.gateway.meta.nodes.models import Node
from cloudgrpc.gateway.meta.replication.models import AuditNote


@dataclass(frozen=True)
class ActivitySample:
    # Changes with every event, change log segment or damaged copy, and whenever a node gains or loses a chunk.
    fingerprint: tuple[object, ...] = ()
    due_kinds: frozenset[str] = frozenset()
    read_at: int = 0


def take_sample() -> ActivitySample:
    now_us = now()
    (row,) = _select_activity()
    due_kinds = [kind for kind, due_at in zip(KINDS, row, strict=False) if due_at is not None and due_at <= now_us]
    return ActivitySample(tuple(row[len(KINDS) :]), frozenset(due_kinds), now_us)


@prepared.rows(tuple[Any, *tuple[Any, ...]])
def _select_activity() -> Select:
    first_due_times = [Job.select(fn.MIN(Job.due_at)).where(Job.kind == kind) for kind in KINDS]
    fingerprint = [
        Event.select(fn.MAX(Event.event_id)),
        ChangeLog.select(fn.MAX(ChangeLog.last_name)),
        AuditNote.select(fn.MIN(AuditNote.chunk_id)),
        Node.select(fn.SUM(Node.used_bytes)),
    ]
    return Select(columns=[*first_due_times, *fingerprint]).bind(DATABASE)
