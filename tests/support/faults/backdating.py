"""Make leases, grace periods and heartbeats seem old by changing their times in the database, so that no test waits.

Short timeouts would fail on a busy machine, which may pause a process for seconds. So tests use long timeouts, and
change the stored times.
"""

from __future__ import annotations

import time
from contextlib import suppress
from typing import TYPE_CHECKING

import psycopg2.errors

if TYPE_CHECKING:
    from collections.abc import Callable

    from support.cluster import Cluster

YEAR_US = 365 * 86_400 * 1_000_000
# Tables and columns with the start of the grace period.
AGING = [("chunk", "unreferenced_at"), ("stray", "first_seen_at")]


def execute(cluster: Cluster, *statements: str) -> None:
    """Change the metadata directly in the database, without the gateway. Each statement is a separate transaction."""
    for statement in statements:
        with cluster.transaction("rw") as cursor:
            cursor.execute(statement)


def end_leases(cluster: Cluster) -> None:
    """Delete the leases of a killed gateway. Otherwise the next gateway would wait until they expire."""
    execute(cluster, "DELETE FROM lease")


def wait_offline(cluster: Cluster, *nodes: str) -> None:
    """Wait until the gateway counts these nodes as offline. They must be stopped already.

    Their last heartbeats are changed to be old, so this is quick.
    """

    def are_offline() -> bool:
        if not (left := set(nodes) & set(cluster.online())):
            return True
        # Repeat this, because a last heartbeat may still arrive.
        execute(cluster, *(f"UPDATE node SET last_heartbeat_at = 1 WHERE node_id = '{node}'" for node in left))
        return False

    cluster.wait(are_offline, what=f"{', '.join(nodes)} going offline")


def wait_collected(cluster: Cluster, predicate: Callable[[], object], what: str) -> None:
    """Wait until `predicate` returns true. Until then, garbage collection deletes files without a grace period."""

    def collected() -> object:
        # A deadlock with the garbage collection, which then tries again.
        with suppress(psycopg2.errors.DeadlockDetected):
            end_graces(cluster)
        return predicate()

    cluster.wait(collected, what=what)


def end_graces(cluster: Cluster) -> None:
    """End the grace periods of unused chunks and unknown files.

    Skip a chunk until every online node was inventoried after its last use: its row must outlive its files. Skip chunks
    that were only planned.
    """
    lately = time.time_ns() // 1000 - YEAR_US // 2  # times before this were already changed
    looked_at = "(SELECT min(coalesce(inventory_at, 0)) FROM node WHERE is_online)"
    execute(
        cluster,
        f"""UPDATE chunk SET unreferenced_at = unreferenced_at - {YEAR_US}
            WHERE unreferenced_at > {lately} AND unreferenced_at < {looked_at} AND checksum <> ''""",
        f"UPDATE stray SET first_seen_at = first_seen_at - {YEAR_US} WHERE first_seen_at > {lately}",
    )


def turn(cluster: Cluster, chunk_id: str, by_us: int) -> None:
    """Make an unused chunk or an unknown file seem older by `by_us` microseconds.

    Wait first until the gateway has recorded that the chunk is unused or the file unknown.
    """
    which = f"WHERE chunk_id = '{chunk_id}'"

    def is_known() -> bool:
        return any(cluster.rows(f"SELECT 1 FROM {table} {which} AND {at} IS NOT NULL") for table, at in AGING)

    cluster.wait(is_known, what=f"{chunk_id} being known as needless")
    execute(cluster, *(f"UPDATE {table} SET {at} = {at} - {by_us} {which}" for table, at in AGING))


def move_postgres_clock(cluster: Cluster, ahead_s: float) -> None:
    """Set the clock of the cluster's database. The first call must precede the gateway's start."""
    path = "SET search_path = public, pg_catalog"
    # ALTER DATABASE affects only later sessions, but a pooler lends this one to the gateway, too.
    execute(cluster, path, f"ALTER DATABASE {cluster.database.name} {path}", postgres_clock(ahead_s))


def postgres_clock(ahead_s: float) -> str:
    """Return the statement that sets the clock of a database whose search path is `public, pg_catalog`."""
    return f"""CREATE OR REPLACE FUNCTION public.clock_timestamp() RETURNS timestamptz LANGUAGE sql
        AS $$ SELECT pg_catalog.clock_timestamp() + interval '{ahead_s} seconds' $$"""
