"""Serialise transactions across all gateways for work that has no row of its own to lock.

Each lock is a table row, which the database unlocks when the transaction ends. Unlike PostgreSQL's advisory locks, this
works on both engines.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.models import NamedLock

if TYPE_CHECKING:
    from peewee import ModelInsert


@prepared.change
def lock(name: str) -> ModelInsert:
    """Acquire the named lock, waiting if necessary, and hold it until the transaction ends.

    The first call creates the row, and later calls lock it with a no-op update. Rows are never deleted, so the name
    must be a constant that doesn't contain an ID or address.
    """
    return NamedLock.insert(name=name).on_conflict(
        conflict_target=[NamedLock.name], update={NamedLock.name: NamedLock.name}
    )
