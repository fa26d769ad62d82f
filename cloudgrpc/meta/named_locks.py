"""Let only one transaction at a time, of all gateways, do a job that has no row of its own to lock.

Each lock is a row of a table, which the database unlocks when the transaction ends. This works on both engines, unlike
PostgreSQL's advisory locks.
"""

from __future__ import annotations

from typing import Any

from cloudgrpc.meta import prepared
from cloudgrpc.meta.models import NamedLock


@prepared.change
def lock(name: str) -> Any:
    """Wait for the lock of this name, and hold it until the transaction ends.

    The first call creates the row. Later calls update it with its own value, which locks it. No row is ever deleted,
    so the name must be a constant, without any ID or address in it.
    """
    return NamedLock.insert(name=name).on_conflict(
        conflict_target=[NamedLock.name], update={NamedLock.name: NamedLock.name}
    )
