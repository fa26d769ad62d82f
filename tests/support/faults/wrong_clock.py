"""Watch a cluster whose clock is wrong."""

from __future__ import annotations

from datetime import timedelta
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from support.clusters.cluster import LocalCluster

AHEAD = timedelta(days=35)


def wait_for_clock_checks(cluster: LocalCluster, count: int) -> None:
    seen: set[tuple[int]] = set()

    def count_clock_checks() -> int:
        cluster.run_round("liveness")
        seen.update(cluster.rows("SELECT seen_at FROM clock"))
        return len(seen)

    cluster.wait(lambda: count_clock_checks() > count, what="rounds of maintenance")
