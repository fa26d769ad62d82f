"""Count what a lower retention setting would delete."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from peewee import SQL, Select, fn

from cloudgrpc.core import retention
from cloudgrpc.core.accounts.eviction import get_kept_age_us
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.events.models import Event
from cloudgrpc.gateway.meta.files.models import Entry, Version
from cloudgrpc.gateway.meta.models import DATABASE
from cloudgrpc.gateway.meta.replication.models import Chunk, Copy

if TYPE_CHECKING:
    from cloudgrpc.core.retention import RetentionSetting


def count(setting: RetentionSetting, value: int) -> int:
    """Return at most how many versions, trashed items, events, unused chunks or copies `value` would delete now."""
    cutoff_at = now() - value
    match setting:
        case retention.KEEP_VERSIONS:
            return _count_excess(Version.select().join(Entry).where(Entry.purged_at.is_null()), Version.entry, value)
        case retention.TRASH_DAYS:
            is_kept_too_long = Entry.kept_bytes.is_null(False) & (Entry.kept_at < now() - get_kept_age_us(value))
            return int(Entry.select().where((Entry.trashed_at < cutoff_at) | is_kept_too_long).count())
        case retention.EVENT_DAYS:
            return int(Event.select().where(Event.at < cutoff_at).count())
        case retention.GRACE_S:
            has_copy = fn.EXISTS(Copy.select().where(Copy.chunk == Chunk.chunk_id, Copy.state != "doomed"))
            return int(Chunk.select().where(Chunk.unreferenced_at < cutoff_at, has_copy).count())
        case retention.REPLICATION_FACTOR:
            return _count_excess(Copy.select().where(Copy.state == "good"), Copy.chunk, value)
        case _:
            # An account that's already closed keeps the deletion date that its owner was given.
            return 0


def _count_excess(query: Any, group: Any, limit: int) -> int:
    """Return how many of the query's rows are beyond the first `limit` in each group."""
    size = fn.COUNT(SQL("*"))
    groups = query.select((size - limit).alias("excess")).group_by(group).having(size > limit)
    return int(Select([groups], [fn.SUM(groups.c.excess)]).bind(DATABASE).scalar() or 0)
