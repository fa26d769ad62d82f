"""Test a real node's maintenance hours, which limit when repair and scrubbing run."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING

import pytest

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow

# A gateway normally waits only a second for a new node's limits, then continues without them. A busy machine may need
# longer.
WAITING_GATEWAY = """
import runpy
from cloudgrpc.gateway.actions.replication import repair_throttle

repair_throttle.PATIENCE_S = 20
runpy.run_module("cloudgrpc", run_name="__main__")
"""


def test_node_is_not_repaired_or_scrubbed_outside_maintenance_hours(
    make_cluster: Callable[..., LocalCluster], tmp_path: Path
) -> None:
    hour = time.localtime().tm_hour
    (launcher := tmp_path / "launcher.py").write_text(WAITING_GATEWAY)
    cluster = make_cluster(start=False, upkeep_scrub_days=1e-5)
    cluster.start_gateway(launcher)
    cluster.start_node("node1")
    (chunk_id,) = cluster.chunks_of(cluster.enroll("anna@example.org").upload("note", b"text").file_id)
    cluster.start_node("node2", node_upkeep_hours=f"{(hour + 2) % 24}-{(hour + 3) % 24}")
    scrubbed = "SELECT coalesce(scrubbed_at, 0) FROM node ORDER BY node_id"
    for _ in range(3):
        before = cluster.rows(scrubbed)[0]
        cluster.wait(lambda before=before: cluster.rows(scrubbed)[0] != before, what="a scrub of node1")
    assert (cluster.rows(scrubbed)[1], cluster.holders(chunk_id)) == ((0,), ["node1"])
    cluster.stop("node2")
    cluster.start_node("node2", node_upkeep_hours=f"{hour}-{(hour + 2) % 24}")
    cluster.wait(lambda: len(cluster.holders(chunk_id)) == 2, what="the second copy")
