"""Measure transfers through the gateway with all three nodes on slow, high-latency connections. Requires root."""

from __future__ import annotations

import contextlib
import os
import sys
import time
from dataclasses import dataclass
from typing import TYPE_CHECKING

from environment import ROOT

sys.path.insert(0, str(ROOT / "tests"))

from support.clusters.home_cluster import HomeCluster
from support.faults.namespaces import Internet

if TYPE_CHECKING:
    from collections.abc import Sequence
    from pathlib import Path


@dataclass(frozen=True)
class SlowConnectionResult:
    """The result of one transfer. `ratio` is its speed relative to the bandwidth of a single node."""

    op: str
    mbit_s: float
    size_bytes: int
    seconds: float
    ratio: float

    def __str__(self) -> str:
        what = f"{self.op:<8} {self.size_bytes / 1e6:.1f} MB, nodes at {self.mbit_s:g} Mbit/s"
        return f"{what:<38} {self.seconds:5.1f} s, {self.ratio:.2f} of one node's bandwidth"


def measure(disk: Path, cases: Sequence[tuple[float, int]], round_trip_ms: int) -> list[SlowConnectionResult]:
    """Upload and download a file for each case, given as (Mbit/s per node, file size)."""
    figures = []
    with (
        Internet() as internet,
        contextlib.closing(HomeCluster(disk, internet, quick=False, as_deployed=True)) as cluster,
    ):
        cluster.start()
        hosts = [internet.host(round_trip_ms=round_trip_ms) for _ in range(3)]
        for number, host in enumerate(hosts, 1):
            cluster.add_node(f"node{number}", host)
        user = cluster.enroll("bench@example.org")
        for mbit_s, size in cases:
            for host in hosts:
                host.limit_bandwidth(mbit_s)
            content = os.urandom(size)
            began = time.monotonic()
            file_id = user.upload(f"{size}.bin", content).file_id
            stored = time.monotonic()
            if user.download(file_id) != content:
                raise AssertionError("the file came back changed")
            for op, seconds in (("upload", stored - began), ("download", time.monotonic() - stored)):
                figures.append(SlowConnectionResult(op, mbit_s, size, seconds, size * 8 / 1e6 / seconds / mbit_s))
    return figures
