"""Stop a drive that moves to another server or was replaced there, and let it go on."""

from __future__ import annotations

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.database.node_backups import next_generation
from cloudgrpc.errors import DriveReplaced, DriveRestored
from cloudgrpc.meta.db import is_postgres, locked, now
from cloudgrpc.meta.events import events
from cloudgrpc.meta.models import DATABASE, Cluster


def stop(operator: str) -> str:
    """Refuse changes from now on. Return the last backup's name, or "". Raises: DriveRestored, DriveReplaced."""
    if is_postgres():  # waits for every transaction that has passed `check_not_stopped`
        DATABASE.execute_sql("LOCK TABLE cluster IN ACCESS EXCLUSIVE MODE")
    row = Cluster.get()
    if row.restored_at is not None:
        raise DriveRestored
    if row.replaced_by:
        raise DriveReplaced
    if not row.is_stopped:
        Cluster.update(is_stopped=True).execute()
        events.record(kinds.ClusterStopped(), operator=operator)
    return str(row.last_backup)


def note_last_backup(name: str) -> None:
    Cluster.update(last_backup=name).where(Cluster.is_stopped).execute()


def resume(operator: str, *, force: bool) -> None:
    """Accept changes again. `force`: also after a replacement, which then stops. Raises: DriveReplaced."""
    row = locked(Cluster.select()).get()
    if row.replaced_by and not force:
        raise DriveReplaced
    generation = next_generation(row.replaced_by, now()) if row.replaced_by else row.generation
    Cluster.update(is_stopped=False, last_backup="", replaced_by=0, generation=generation).execute()
    events.record(kinds.ClusterResumed(), operator=operator)


def hear(generation: int) -> None:
    """Stop if this generation is a later one. A restored drive that is not open yet will follow it instead."""
    row = locked(Cluster.select()).get()
    if generation > row.generation and row.restored_at is not None:
        Cluster.update(generation=generation).execute()
    elif generation > max(row.generation, row.replaced_by):
        Cluster.update(is_stopped=True, replaced_by=generation).execute()
        events.record(kinds.ClusterReplaced())
