"""Stop and resume writes on a cluster that is moving to another server.

Two servers that both accept writes would diverge (split brain). To prevent this, each cluster has a generation that
acts as a fencing token. It increases when a restored server starts accepting writes, and a server stops when it sees a
generation higher than its own.
"""

from __future__ import annotations

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.backups.node_backups import compute_next_generation
from cloudgrpc.errors import DriveReplaced, DriveRestored
from cloudgrpc.gateway.meta.db import is_postgres, locked, now
from cloudgrpc.gateway.meta.events import events
from cloudgrpc.gateway.meta.models import DATABASE, Cluster


def stop(operator: str) -> str:
    """Reject all writes from now on. Raises: DriveRestored, DriveReplaced.

    Return the name of the final backup if the server was already stopped and has made that backup, or "" otherwise.
    """
    if is_postgres():
        # Every write transaction starts by reading this table in `check_not_stopped`, so the lock waits for all of
        # them.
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


def record_last_backup(name: str) -> None:
    """Record the backup that another server can take over from, unless this server has since resumed."""
    Cluster.update(last_backup=name).where(Cluster.is_stopped).execute()


def resume(operator: str, *, force: bool) -> None:
    """Accept writes again. Raises: DriveReplaced if another server has taken over, unless `force` is set."""
    cluster = locked(Cluster.select()).get()
    generation = cluster.generation
    if cluster.replaced_by:
        if not force:
            raise DriveReplaced
        # Using a higher generation than the other server makes that server stop instead.
        generation = compute_next_generation(cluster.replaced_by, now())
    Cluster.update(is_stopped=False, last_backup="", replaced_by=0, generation=generation).execute()
    events.record(kinds.ClusterResumed(), operator=operator)


def observe_generation(generation: int) -> None:
    """Handle a generation found on the nodes. If it's higher than ours, stop and mark this server as replaced."""
    cluster = locked(Cluster.select()).get()
    if generation <= cluster.generation:
        return
    if cluster.restored_at is not None:
        # This server was restored and is about to take over. It moves past this generation when it starts accepting
        # writes.
        Cluster.update(generation=generation).execute()
    elif generation > cluster.replaced_by:
        Cluster.update(is_stopped=True, replaced_by=generation).execute()
        events.record(kinds.ClusterReplaced())
