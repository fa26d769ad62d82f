"""Set the clock of a running cluster. On SQLite its gateway must have been started with LAUNCHER."""

from __future__ import annotations

from datetime import timedelta
from pathlib import Path
from typing import TYPE_CHECKING

from support.faults.backdating import execute, postgres_clock

if TYPE_CHECKING:
    from support.cluster import Cluster

LAUNCHER = Path(__file__).with_name("clock_launcher.py")
AHEAD = timedelta(days=35)


def set_clock(cluster: Cluster, ahead: timedelta) -> None:
    (cluster.logs / "next").write_text(str(int(ahead.total_seconds())))
    (cluster.logs / "next").replace(cluster.logs / "ahead")
    if cluster.database:  # only the database's clock is wrong
        path = f"ALTER DATABASE {cluster.database.name} SET search_path = public, pg_catalog"
        execute(cluster, path, postgres_clock(ahead.total_seconds()))


def wait_rounds(cluster: Cluster, count: int) -> None:
    seen: set[tuple[int]] = set()
    lease = "SELECT until_at FROM lease WHERE name = 'upkeep'"
    cluster.wait(lambda: seen.update(cluster.rows(lease)) or len(seen) > count, what="rounds of maintenance")
