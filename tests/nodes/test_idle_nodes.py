"""Test that the gateway sends few requests to an idle node, using the production defaults."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.errors import NodeUnavailable
from cloudgrpc.gateway.actions.nodes.node_stats import NodeStats

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from support.clusters.cluster import LocalCluster

# A launcher script that makes the node print the name of each request it gets from the gateway.
LOGGING_NODE = """
import runpy
from cloudgrpc.node.service import NodeDiskService

def telling(name, method):
    async def call(self, request, context):
        print("asked:", name, flush=True)
        return await method(self, request, context)
    return call

for name in ("ListChunks", "GetUpkeepLimits"):
    setattr(NodeDiskService, name, telling(name, getattr(NodeDiskService, name)))
runpy.run_module("cloudgrpc", run_name="__main__")
"""


@pytest.mark.slow
def test_idle_node_is_not_polled_on_every_run(make_cluster: Callable[..., LocalCluster], tmp_path: Path) -> None:
    launcher = tmp_path / "launcher.py"
    launcher.write_text(LOGGING_NODE)
    cluster = make_cluster(nodes=0, quick=False, movable=True, cluster_proof_s=3600, cluster_offline_after_s=3600)
    node = cluster.start_node("box", launcher=launcher)

    def live(rounds: int) -> None:
        for _ in range(rounds):
            before = cluster.heartbeats()
            cluster.advance(5)
            cluster.wait(lambda before=before: cluster.heartbeats() != before)
            cluster.run_round("replication", "proofs")

    # The cluster isn't idle until the first backup has been stored and compared.
    cluster.run_round("backups", "change log", "backup copies")
    live(10)
    calls_before = node.output.count("asked:")
    assert calls_before
    live(12)
    assert node.output.count("asked:") - calls_before <= 4  # polling on every run would make 30 requests


@pytest.mark.quick
def test_node_is_probed_on_every_run_while_in_use_or_failing() -> None:
    class Answering:
        async def page(self, _after: str, _limit: int) -> list[str]:
            return []

    now = [0.0]
    watch = NodeStats(lambda: now[0])
    assert watch.is_probe_due("box", 120)
    asyncio.run(watch.probe("box", Answering()))
    assert not watch.is_probe_due("box", 120)
    now[0] = 120
    assert watch.is_probe_due("box", 120)

    asyncio.run(watch.probe("box", Answering()))
    watch.record_request("box", None)
    assert watch.is_probe_due("box", 120)
    watch.record_request("box", NodeUnavailable(node_id="box", reason="no answer"))
    asyncio.run(watch.probe("box", Answering()))
    assert watch.is_probe_due("box", 120)
