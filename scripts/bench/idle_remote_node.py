"""Measure the network traffic of an idle remote node with the production defaults. Requires root.

One node is behind NAT and serves through tunnels, and the other has an open port. Their routers count every IP packet
in both directions, as an internet provider would. No files are uploaded or read during the measurement.
"""

from __future__ import annotations

import contextlib
import os
import sys
import time
from dataclasses import dataclass
from typing import TYPE_CHECKING

from environment import ROOT

sys.path.insert(0, str(ROOT / "tests"))

from cloudgrpc.config import Cluster as ClusterSettings
from cloudgrpc.core.replication.scrub import PROOFS_FOR_FULL_SHARE
from cloudgrpc.core.transfers.chunking import CHUNK_BYTES
from support.clusters.home_cluster import HomeCluster
from support.faults.namespaces import Internet

if TYPE_CHECKING:
    from pathlib import Path

    from support.faults.namespaces import NetworkHost

ROUND_TRIP_MS = 40
DAY_S = 86_400
MONTH_DAYS = 30
PROOF_S = ClusterSettings().proof_s

# The size of the IPv4 and TCP headers, with TCP timestamps. The rest of each packet is TLS.
HEADER_BYTES = 52


@dataclass(frozen=True)
class IdleNodeTraffic:
    """One remote node's total traffic in both directions."""

    way: str
    tls_bytes_a_day: int
    line_bytes_a_day: int
    line_bytes_a_proof: int

    @property
    def line_bytes_a_month(self) -> float:
        """The monthly traffic of an idle remote node, if every proof (a spot check) reads a full chunk."""
        proofs_per_day = DAY_S / PROOF_S
        return MONTH_DAYS * (self.line_bytes_a_day + proofs_per_day * self.line_bytes_a_proof)

    def __str__(self) -> str:
        return (
            f"{self.way:<8} {self.tls_bytes_a_day / 1e6:.1f} MB a day with TLS,"
            f" {self.line_bytes_a_day / 1e6:.1f} MB with TCP and IP;"
            f" {self.line_bytes_a_month / 1e9:.1f} GB a month with proofs"
        )


def measure(disk: Path, seconds: int) -> list[IdleNodeTraffic]:
    """Count traffic for `seconds`.

    Connections are renewed every 300 s, so the result is only accurate for multiples of that.
    """
    with (
        Internet() as internet,
        contextlib.closing(HomeCluster(disk, internet, quick=False, cluster_proof_s=PROOF_S)) as cluster,
    ):
        cluster.start()
        hosts = {
            "tunnel": internet.host(nat=True, round_trip_ms=ROUND_TRIP_MS),
            "inbound": internet.host(round_trip_ms=ROUND_TRIP_MS),
        }
        for mode, host in hosts.items():
            cluster.add_node(mode, host)
        _prepare_nodes(cluster)
        proof_bytes = {mode: _measure_proof(cluster, mode, host) for mode, host in hosts.items()}

        before = {mode: host.traffic() for mode, host in hosts.items()}
        time.sleep(seconds)
        figures = []
        for mode, host in hosts.items():
            after = host.traffic()
            line_bytes = after.size_bytes - before[mode].size_bytes
            tls_bytes = line_bytes - HEADER_BYTES * (after.packets - before[mode].packets)
            figures.append(
                IdleNodeTraffic(mode, tls_bytes * DAY_S // seconds, line_bytes * DAY_S // seconds, proof_bytes[mode])
            )
    return figures


def _prepare_nodes(cluster: HomeCluster) -> None:
    """Give each node one full chunk and a backup, so that the next backup isn't due for an hour."""
    cluster.enroll("bench@example.org").upload("chunk.bin", os.urandom(CHUNK_BYTES))
    result = cluster.run("admin", "--gateway", cluster.address, "--data-dir", str(cluster.data), "backups", "--now")
    if result.returncode:
        raise AssertionError(f"no backup was made: {result.stderr}")
    cluster.wait(lambda: not cluster.rows("SELECT 1 FROM node WHERE inventory_at IS NULL"), what="first inventories")


def _measure_proof(cluster: HomeCluster, node_id: str, host: NetworkHost) -> int:
    """Trigger one proof, in which the gateway reads a random chunk back, and return its traffic in bytes.

    It's the last of a new node's initial proofs, so the next is not due for an hour.
    """
    condition = f"node_id = '{node_id}'"
    before = host.traffic()
    due_at = int((time.time() - PROOF_S) * 1_000_000)
    cluster.change(f"UPDATE node SET proofs = {PROOFS_FOR_FULL_SHARE}, proved_at = {due_at} WHERE {condition}")  # noqa: S608 - our own names
    proof_query = f"SELECT 1 FROM node WHERE proved_at > {due_at} AND {condition}"  # noqa: S608 - our own names
    cluster.wait(lambda: cluster.rows(proof_query), what=f"a proof of {node_id}")
    return host.traffic().size_bytes - before.size_bytes
