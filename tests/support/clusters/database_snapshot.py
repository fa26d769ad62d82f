"""Copy a cluster's database and restore it later, to simulate a host snapshot, `pg_dump` or lagging standby."""

from __future__ import annotations

import sqlite3
from contextlib import closing
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from support.clusters.cluster import LocalCluster
    from support.servers.postgres import Postgres


class DatabaseSnapshot:
    """A snapshot of the cluster's database. On PostgreSQL, the gateway must be stopped while it's taken."""

    def __init__(self, cluster: LocalCluster, postgres: Postgres | None = None) -> None:
        self._cluster = cluster
        self._postgres = postgres
        if postgres:
            self._copy = postgres.fresh_database(cluster.database)
            return
        self._memory = sqlite3.connect(":memory:")
        with closing(sqlite3.connect(cluster.data / "metadata.sqlite3")) as live:
            live.backup(self._memory)

    def restore(self) -> None:
        """Replace the database with the snapshot. To a running gateway, this looks like a failover."""
        if self._postgres:
            self._postgres.replace(self._cluster.database, self._copy)
            return
        with closing(sqlite3.connect(self._cluster.data / "metadata.sqlite3")) as live:
            self._memory.backup(live)

    def close(self) -> None:
        if self._postgres:
            self._postgres.drop(self._copy)
        else:
            self._memory.close()
