"""Make a real gateway's maintenance tasks fail, with a trigger in its SQLite database."""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from support.clusters.cluster import LocalCluster

# Text in the database's error message, which must only appear in the log.
PRIVATE_DETAIL = "password-hunter2"


def reject_updates(cluster: LocalCluster, table: str, column: str) -> None:
    with cluster.transaction("rw") as cursor:
        cursor.execute(
            f"CREATE TRIGGER broken_{table} BEFORE UPDATE OF {column} ON {table} "
            f"BEGIN SELECT RAISE(ABORT, '{PRIVATE_DETAIL}'); END"
        )


def allow_updates(cluster: LocalCluster, table: str) -> None:
    with cluster.transaction("rw") as cursor:
        cursor.execute(f"DROP TRIGGER broken_{table}")


def fail_for_minutes(cluster: LocalCluster, *names: str) -> None:
    """Run these tasks once a minute for three minutes, ignoring their failures."""
    for _ in range(4):
        cluster.advance(60)
        for name in names:
            with suppress(AssertionError):
                cluster.run_round(name)
