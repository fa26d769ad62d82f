"""Track when backups were made, so that full nodes keep the chunks that recent backups reference."""

from __future__ import annotations

from peewee import Case, Expression, ModelDelete, fn

from cloudgrpc.core.clock import MINUTE_US
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.backups.models import AbandonedTimeline, Backup
from cloudgrpc.gateway.meta.clock.confirmed_time import confirmed_now, earliest_now
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.models import new_id
from cloudgrpc.gateway.meta.replication.models import Chunk

# The maximum time between the start of a backup and its snapshot.
MAX_SNAPSHOT_DELAY_US = 10 * MINUTE_US

_MADE_AT = fn.COALESCE(Backup.made_at, Backup.began_at + MAX_SNAPSHOT_DELAY_US)


def begin() -> str:
    """Record a backup before its snapshot is taken, and return its ID."""
    return str(Backup.create(backup_id=new_id(), began_at=now()).backup_id)


def finish(backup_id: str, made_at: int) -> None:
    Backup.update(made_at=made_at).where(Backup.backup_id == backup_id).execute()


def delete(backup_id: str) -> None:
    Backup.delete().where(Backup.backup_id == backup_id).execute()


def release_chunks(backup_ids: list[str]) -> None:
    Backup.update(is_yielding=True).where(Backup.backup_id.in_(backup_ids)).execute()


def delete_expired(grace_us: int) -> None:
    _delete_before(confirmed_now() - grace_us)


def refers_to_chunk(grace_us: int) -> Expression:
    """Return the condition for a backup that is within the grace period and was made while a chunk was in use."""
    return ((earliest_now() - grace_us <= _MADE_AT) | holds_kept_timeline()) & was_used_in_backup()


def holds_kept_timeline() -> Expression:
    """Return the condition for a row that protects files that are waiting to be copied. It has no time limit."""
    return Backup.backup_id.in_(AbandonedTimeline.select(AbandonedTimeline.hold_id).where(AbandonedTimeline.is_kept))


def was_used_in_backup() -> Expression:
    # If a chunk appears to have been created after its last use, the clock was ahead when it was created.
    existed = (Chunk.created_at <= _MADE_AT) | (Chunk.created_at > Chunk.unreferenced_at)
    # Allow an extra minute for unencrypted chunks. Encrypting a live file replaces its chunks, and the snapshot may
    # have missed a replacement that started just before it.
    was_used = Chunk.unreferenced_at + Case(None, [(Chunk.is_sealed, 0)], MINUTE_US) >= Backup.began_at
    return existed & was_used


@prepared.change
def _delete_before(before: int) -> ModelDelete:
    return Backup.delete().where(before > _MADE_AT, ~holds_kept_timeline())
