"""Stop and resume all changes of a drive that moves to another server.

Two servers that both accept changes would diverge (split brain). So a drive has a generation, which works as a fencing
token: it rises when a restored drive opens, and a server that learns of a higher generation than its own stops.
"""

from __future__ import annotations

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.database.node_backups import next_generation
from cloudgrpc.errors import DriveReplaced, DriveRestored
from cloudgrpc.meta.db import is_postgres, locked, now
from cloudgrpc.meta.events import events
from cloudgrpc.meta.models import DATABASE, Cluster


def stop(operator: str) -> str:
    """Refuse all changes from now on. Raises: DriveRestored, DriveReplaced.

    Return the name of the last backup if the drive was stopped before and has made that backup, and otherwise "".
    """
    if is_postgres():
        # Every changing transaction first reads this table, in `check_not_stopped`. So the lock waits for all of them.
        DATABASE.execute_sql("LOCK TABLE cluster IN ACCESS EXCLUSIVE MODE")
    cluster = Cluster.get()
    if cluster.restored_at is not None:
        raise DriveRestored
    if cluster.replaced_by:
        raise DriveReplaced
    if not cluster.is_stopped:
        Cluster.update(is_stopped=True).execute()
        events.record(kinds.ClusterStopped(), operator=operator)
    return str(cluster.last_backup)


def note_last_backup(name: str) -> None:
    """Record the backup from which another server may take over. Do nothing if the drive has resumed meanwhile."""
    Cluster.update(last_backup=name).where(Cluster.is_stopped).execute()


def resume(operator: str, *, force: bool) -> None:
    """Accept changes again. Raises: DriveReplaced if another server has taken over, unless `force` is set."""
    cluster = locked(Cluster.select()).get()
    generation = cluster.generation
    if cluster.replaced_by:
        if not force:
            raise DriveReplaced
        # A generation above the other server's makes that server stop in its turn.
        generation = next_generation(cluster.replaced_by, now())
    Cluster.update(is_stopped=False, last_backup="", replaced_by=0, generation=generation).execute()
    events.record(kinds.ClusterResumed(), operator=operator)


def hear(generation: int) -> None:
    """React to a generation that was found on the nodes. If it is later than this drive's own, stop as replaced."""
    cluster = locked(Cluster.select()).get()
    if generation <= cluster.generation:
        return
    if cluster.restored_at is not None:
        # This drive was restored, and is about to take over itself. When it opens, it rises above this generation.
        Cluster.update(generation=generation).execute()
    elif generation > cluster.replaced_by:
        Cluster.update(is_stopped=True, replaced_by=generation).execute()
        events.record(kinds.ClusterReplaced())
