"""Tests for nodes on home internet connections, simulated with network namespaces.

They cover NAT, low bandwidth, high latency, changing IP addresses and outages.
"""

from __future__ import annotations

import random
import threading
import time
from contextlib import closing, contextmanager, suppress
from typing import TYPE_CHECKING, Any, NamedTuple

import grpc
import pytest

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.acknowledged_files import Truth, damaged_copies, dice, wait_until_spread
from support.clients.admin_cli import admin_key
from support.clients.grpc_user import CALL_S
from support.faults.namespaces import Internet
from support.home_cluster import HomeCluster

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

pytestmark = pytest.mark.slow

NOTICE_S = 60.0  # time for a node to detect a dead connection or a new IP address, and reconnect
# Shorter than the defaults, but long enough for a saturated connection with a 300 ms round trip.
BRISK: dict[str, Any] = {
    "cluster_heartbeat_s": 1,
    "cluster_offline_after_s": 6,
    "cluster_node_timeout_s": 6,
    "upkeep_round_s": 1,
    "upkeep_inventory_s": 20,
    "upkeep_repair_delay_s": 5,
}


@contextmanager
def home_cluster(folder: Path, **settings: Any) -> Iterator[tuple[HomeCluster, Internet]]:
    with Internet() as internet, closing(HomeCluster(folder, internet, **settings)) as cluster:
        cluster.start()
        yield cluster, internet


def nodes(cluster: HomeCluster) -> dict[str, pb.NodeInfo]:
    listed = cluster.admin.ListAllNodes(pb.ListNodesRequest(admin_key=admin_key(cluster)), timeout=CALL_S)
    return {node.node_id: node for node in listed.nodes}


def wait_called(cluster: HomeCluster, node_id: str) -> None:
    """Wait until the gateway connects to the node directly.

    A node that responds too slowly during registration starts out using a tunnel.
    """
    cluster.wait(lambda: nodes(cluster)[node_id].way == "inbound", what=f"{node_id} being called")


class Verdict(NamedTuple):
    nodes_away: int
    are_copies_missing: bool


def reported(cluster: HomeCluster) -> Verdict:
    status = cluster.admin.GetSystemStatus(pb.SystemStatusRequest(admin_key=admin_key(cluster)), timeout=CALL_S)
    return Verdict(status.total_nodes - status.online_nodes, bool(status.chunks.missing or status.chunks.lost))


def checked(cluster: HomeCluster) -> Verdict:
    *_, last = cluster.admin.CheckCluster(pb.CheckClusterRequest(admin_key=admin_key(cluster)), timeout=2 * NOTICE_S)
    assert not last.summary.wrong
    return Verdict(last.summary.nodes_unreachable, bool(last.summary.missing or last.summary.lost))


def health_and_check_agree(cluster: HomeCluster, nodes_away: int) -> bool:
    """Return whether the reported health matches `admin check`, and `nodes_away` nodes are unreachable."""
    # The check is expensive, so poll less often.
    time.sleep(0.3)
    found = checked(cluster)
    return found == reported(cluster) and found.nodes_away == nodes_away


@contextmanager
def transferring(truth: Truth, rng: random.Random, sizes: list[int]) -> Iterator[None]:
    """Run uploads and downloads in background threads.

    A transfer may fail while a connection is down, but must never return the wrong data.
    """
    is_over, wrong = threading.Event(), []

    def upload(own: random.Random) -> None:
        truth.upload(f"{own.getrandbits(64):x}.bin", own.randbytes(own.choice(sizes)))

    def download(own: random.Random) -> None:
        truth.read(own.choice(sorted(truth.files)))

    def repeat(work: Callable[[random.Random], None], own: random.Random) -> None:
        while not is_over.wait(0.5):
            try:
                with suppress(grpc.RpcError):
                    work(own)
            except AssertionError as error:
                wrong.append(error)

    threads = [threading.Thread(target=repeat, args=(one, random.Random(rng.random()))) for one in (upload, download)]
    for thread in threads:
        thread.start()
    try:
        yield
    finally:
        is_over.set()
        for thread in threads:
            thread.join()
    assert not wrong, wrong


@pytest.mark.parametrize(
    ("settings", "cuts", "sizes"),
    [
        pytest.param(BRISK, 1, [1000, 30_000], id="short", marks=pytest.mark.timeout(400)),
        pytest.param(
            {"quick": False, "upkeep_repair_delay_s": 20, "node_disk_reserve_mb": 1},
            9,
            [1000, 30_000, 30_000, 300_000, 300_000, 300_000, 4_500_000],
            id="long, with the default intervals",
            marks=[pytest.mark.soak, pytest.mark.timeout(3600)],
        ),
    ],
)
@pytest.mark.release
def test_every_acknowledged_file_comes_back_and_the_health_is_true(
    tmp_path: Path, settings: dict[str, Any], cuts: int, sizes: list[int]
) -> None:
    rng = dice()
    with home_cluster(tmp_path, **settings) as (cluster, internet):
        lines = {
            "natted": internet.host(nat=True),
            "slow": internet.host(mbit_s=2, round_trip_ms=300),
            "moving": internet.host(),
        }
        for node_id, host in lines.items():
            cluster.add_node(node_id, host, ready=False)
        for node_id in lines:
            cluster.wait_joined(node_id)
        wait_called(cluster, "moving")
        assert nodes(cluster)["natted"].way == "tunnel"
        truth = Truth(cluster.enroll("anna@example.org"))
        while not all(map(cluster.chunk_files, lines)):
            truth.upload(f"first{len(truth.files)}.bin", rng.randbytes(20_000))
        at_first = len(truth.files)

        with transferring(truth, rng, sizes):
            for _ in range(cuts):
                node_id = rng.choice(sorted(lines))
                print(f"{time.strftime('%X')} cutting {node_id}")
                lines[node_id].cut()
                cluster.wait(
                    lambda: health_and_check_agree(cluster, nodes_away=1), NOTICE_S, f"{node_id} counting as away"
                )
                for renumbered in ("moving", "natted"):
                    lines[renumbered].change_address()
                lines[node_id].mend()
                cluster.wait(
                    lambda: (
                        health_and_check_agree(cluster, nodes_away=0)
                        and nodes(cluster)["moving"].host == lines["moving"].address
                    ),
                    NOTICE_S,
                    "all nodes being back",
                )

        assert len(truth.files) > at_first
        wait_until_spread(cluster, seconds=NOTICE_S * cuts)
        for path in truth.files:
            truth.read(path)
        assert not damaged_copies(cluster)
        cluster.wait(lambda: reported(cluster) == checked(cluster) == (0, False), NOTICE_S, "a healthy cluster")


def test_a_forwarded_port_is_used_and_nodes_that_cannot_call_each_other_are_repaired(tmp_path: Path) -> None:
    with home_cluster(tmp_path, **BRISK) as (cluster, internet):
        cluster.add_node("local", cluster.hosts["gateway"], more_words=["--host", "127.0.0.1"])
        truth = Truth(cluster.enroll("anna@example.org"))
        truth.fill(dice(), 3, 20_000)
        router = internet.host(nat=True)
        cluster.add_node("forwarded", router, ready=False, node_address=f"{router.address}:9001")
        router.forward_port(9001, cluster.node_port("forwarded"))
        cluster.wait_joined("forwarded")
        cluster.wait(lambda: {node.way for node in nodes(cluster).values()} == {"inbound"}, what="both being called")
        wait_until_spread(cluster)
        cluster.kill("local")
        truth.check()


def test_a_node_that_starts_before_its_line_is_up_announces_its_address(tmp_path: Path) -> None:
    with home_cluster(tmp_path, **BRISK) as (cluster, internet):
        host = internet.host()
        cluster.add_node("early", host).stop()
        host.inside.sh("ip route del default")
        node = cluster.start_node("early", ready=False)
        cluster.wait(lambda: "waiting for the gateway" in node.err.read_text(), what="the node waiting")
        host.change_address()
        cluster.wait_joined("early")
        assert nodes(cluster)["early"].host == host.address
        wait_called(cluster, "early")
