"""List all tables in dependency order, so that each comes after the tables its foreign keys refer to."""

from __future__ import annotations

from importlib import import_module

from cloudgrpc.meta.models import Cluster, Lease, NamedLock, Table

TOPICS = (
    "clock database monitoring accounts nodes replication files sharing jobs photos links webdav "
    "transfers payments events"
)


def _tables_of(topic: str) -> list[type[Table]]:
    """Return the tables in a topic's `models` module, excluding base classes that only provide columns."""
    module = import_module(f"cloudgrpc.meta.{topic}.models")
    own = [one for one in vars(module).values() if isinstance(one, type) and one.__module__ == module.__name__]
    return [one for one in own if issubclass(one, Table) and not one.__subclasses__()]


TABLES: list[type[Table]] = [
    Cluster,
    Lease,
    NamedLock,
    *(table for topic in TOPICS.split() for table in _tables_of(topic)),
]
