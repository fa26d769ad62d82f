"""Backdate leases, grace periods and heartbeats in the database, so that tests don't have to wait for them.

Short timeouts would be flaky on a busy machine, which may pause a process for several seconds. Instead, tests use long
timeouts and change the stored timestamps.
"""

from __future__ import annotations

import time
from contextlib import suppress
from typing import TYPE_CHECKING

import psycopg2.errors

if TYPE_CHECKING:
    from collections.abc import Callable

    from support.clusters.cluster import LocalCluster

YEAR_US = 365 * 86_400 * 1_000_000
# The (table, column) pairs that record when a grace period started.
GRACE_START_COLUMNS = [("chunk", "unreferenced_at"), ("stray", "first_seen_at")]


def execute(cluster: LocalCluster, *statements: str) -> None:
    """Run statements directly on the metadata database, each in its own transaction."""
    for statement in statements:
        with cluster.transaction("rw") as cursor:
            cursor.execute(statement)


def delete_leases(cluster: LocalCluster) -> None:
    """Delete a killed gateway's leases, so that the next gateway doesn't have to wait for them to expire."""
    execute(cluster, "DELETE FROM lease")


def wait_offline(cluster: LocalCluster, *nodes: str) -> None:
    """Wait until the gateway marks these nodes offline. They must already be stopped.

    This is fast because it backdates their last heartbeats.
    """

    def are_offline() -> bool:
        if not (still_online := set(nodes) & set(cluster.online())):
            return True
        # Backdate on every poll, because a final heartbeat may still arrive.
        execute(cluster, *(f"UPDATE node SET last_heartbeat_at = 1 WHERE node_id = '{node}'" for node in still_online))
        return False

    cluster.wait(are_offline, what=f"{', '.join(nodes)} going offline")


def wait_collected(cluster: LocalCluster, predicate: Callable[[], object], what: str) -> None:
    """Wait until `predicate` returns true, letting garbage collection skip grace periods in the meantime."""

    def collected() -> object:
        # This can deadlock with garbage collection, in which case it's retried.
        with suppress(psycopg2.errors.DeadlockDetected):
            expire_grace_periods(cluster)
        return predicate()

    cluster.wait(collected, what=what)


def expire_grace_periods(cluster: LocalCluster) -> None:
    """Expire the grace periods of unused chunks and unknown files.

    A chunk is skipped until every online node has been inventoried since its last use, because its row must outlive its
    files. Chunks that were only planned are also skipped.
    """
    cutoff = time.time_ns() // 1000 - YEAR_US // 2  # anything earlier has already been backdated
    oldest_inventory = "(SELECT min(coalesce(inventory_at, 0)) FROM node WHERE is_online)"
    execute(
        cluster,
        f"""UPDATE chunk SET unreferenced_at = unreferenced_at - {YEAR_US}
            WHERE unreferenced_at > {cutoff} AND unreferenced_at < {oldest_inventory} AND checksum <> ''""",
        f"UPDATE stray SET first_seen_at = first_seen_at - {YEAR_US} WHERE first_seen_at > {cutoff}",
    )


def backdate_chunk(cluster: LocalCluster, chunk_id: str, by_us: int) -> None:
    """Backdate an unused chunk or an unknown file by `by_us` microseconds.

    This first waits for the gateway to record that the chunk is unused or that the file is unknown.
    """
    where = f"WHERE chunk_id = '{chunk_id}'"

    def is_known() -> bool:
        return any(
            cluster.rows(f"SELECT 1 FROM {table} {where} AND {at} IS NOT NULL") for table, at in GRACE_START_COLUMNS
        )

    cluster.wait(is_known, what=f"{chunk_id} being known as needless")
    execute(cluster, *(f"UPDATE {table} SET {at} = {at} - {by_us} {where}" for table, at in GRACE_START_COLUMNS))


def move_postgres_clock(cluster: LocalCluster, ahead_s: float) -> None:
    """Set the clock of the cluster's database. The first call must be made before the gateway starts."""
    path = "SET search_path = public, pg_catalog"
    # ALTER DATABASE only affects later sessions, but a connection pooler may hand this session to the gateway too.
    execute(cluster, path, f"ALTER DATABASE {cluster.database.name} {path}", postgres_clock_sql(ahead_s))


def postgres_clock_sql(ahead_s: float) -> str:
    """Return the statement that sets the clock of a database whose search path is `public, pg_catalog`."""
    return "; ".join(
        f"""CREATE OR REPLACE FUNCTION public.{name}() RETURNS timestamptz LANGUAGE sql
        AS $$ SELECT pg_catalog.{name}() + interval '{ahead_s} seconds' $$"""
        for name in ("clock_timestamp", "transaction_timestamp")
    )
