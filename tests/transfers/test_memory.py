"""Test that the gateway and nodes use little memory during large transfers, even if clients stop reading."""

from __future__ import annotations

import os
import re
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import TYPE_CHECKING

import grpc
import pytest

from cloudgrpc.common.network import rpc

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from support.clients.grpc_user import GrpcUser
    from support.clusters.cluster import LocalCluster

MIB = 1 << 20
MAX_GROWTH_MIB = 200.0
CONCURRENCY = 8
PIECE = os.urandom(MIB)

pytestmark = [
    pytest.mark.slow,
    pytest.mark.linux,
]


@pytest.fixture
def cluster(make_cluster: Callable[..., LocalCluster]) -> LocalCluster:
    settings = {"drive_new_account_mb": 4096, "upkeep_inventory_s": 600, "cluster_node_timeout_s": 30}
    return make_cluster(capacity_gb=16, as_deployed=True, cluster_offline_after_s=30, **settings)


def test_concurrent_uploads_use_little_memory(cluster: LocalCluster) -> None:
    alice = cluster.enroll("alice@example.com")
    idle = resident_mib(cluster)
    upload_concurrently(alice, 256)
    check_growth(cluster, idle)


@pytest.mark.soak
def test_uploading_and_downloading_one_gib_uses_little_memory(cluster: LocalCluster) -> None:
    alice = cluster.enroll("alice@example.com")
    idle = resident_mib(cluster)
    files = upload_concurrently(alice, 1024)
    check_growth(cluster, idle)
    with ThreadPoolExecutor(CONCURRENCY) as threads:
        assert sum(threads.map(lambda file_id: count_bytes(alice, file_id), files)) == 1024 * MIB
    check_growth(cluster, idle)


@pytest.mark.soak
def test_stalled_downloads_use_little_memory_and_are_dropped(make_cluster: Callable[..., LocalCluster]) -> None:
    cluster = make_cluster(capacity_gb=16, as_deployed=True, drive_new_account_mb=4096, drive_silence_s=3)
    alice = cluster.enroll("alice@example.com")
    # Measure before the upload, because the readers may reuse memory that the upload allocated.
    idle = resident_mib(cluster)
    file_id = alice.upload("long.bin", pieces(128), size=128 * MIB).file_id
    stalled = [alice.pieces(file_id) for _ in range(CONCURRENCY)]
    for reader in stalled[:2]:  # stalled downloads hold read-ahead chunks, so the others get no data yet
        next(reader)
    cluster.wait(
        lambda: cluster.gateway.err.read_text().count("peer_silent") >= CONCURRENCY, 60, "readers being dropped"
    )
    check_growth(cluster, idle)
    for reader in stalled:
        with pytest.raises(grpc.RpcError) as failure:
            sum(len(piece.chunk_data) for piece in reader)
        assert rpc.error_of(failure.value, "the gateway").code == "peer_silent"  # type: ignore[arg-type]
    assert count_bytes(alice, file_id) == 128 * MIB


def upload_concurrently(user: GrpcUser, mib: int) -> list[str]:
    """Upload eight files totalling `mib` MiB concurrently, and return their IDs."""
    file_mib = mib // CONCURRENCY
    with ThreadPoolExecutor(CONCURRENCY) as threads:
        results = threads.map(
            lambda n: user.upload(f"{n}.bin", pieces(file_mib), size=file_mib * MIB), range(CONCURRENCY)
        )
        return [result.file_id for result in results]


def pieces(count: int) -> Iterator[bytes]:
    return (PIECE for _ in range(count))


def count_bytes(user: GrpcUser, file_id: str) -> int:
    return sum(len(piece.chunk_data) for piece in user.pieces(file_id))


def check_growth(cluster: LocalCluster, idle: dict[str, float]) -> None:
    growth = {name: peak_mib - idle[name] for name, peak_mib in resident_mib(cluster, "VmHWM").items()}
    assert max(growth.values()) > 1, "nothing passed"
    assert max(growth.values()) < MAX_GROWTH_MIB, growth


def resident_mib(cluster: LocalCluster, which: str = "VmRSS") -> dict[str, float]:
    """Return each process's resident memory in MiB.

    `which` is "VmRSS" for the current value or "VmHWM" for the peak.
    """
    statuses = {name: Path(f"/proc/{program.pid}/status").read_text() for name, program in cluster.programs.items()}
    return {
        name: int(re.findall(rf"^{which}:\s+(\d+) kB$", text, re.MULTILINE)[0]) / 1024
        for name, text in statuses.items()
    }
