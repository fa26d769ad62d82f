"""Drain, add, wipe, lose and restore nodes while a user reads and writes files. No file may be lost.

After each test, `truth` compares every file with what was uploaded. Each test also checks that the fault it injects
really occurred.
"""

from __future__ import annotations

import json
import re
import shutil
import time
from contextlib import suppress
from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc.errors import Exit
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin, admin_json, admin_key
from support.clients.grpc_user import CALL_S, rejected
from support.clusters.acknowledged_files import (
    AcknowledgedFiles,
    BackgroundTraffic,
    CopyCountMonitor,
    check_integrity,
    nodes_by_chunk,
    read_good_copies,
    seeded_rng,
    wait_for_replication,
)
from support.faults.backdating import wait_collected, wait_offline
from support.faults.lying_nodes import discarding_chunks, distrusted_nodes

if TYPE_CHECKING:
    import random
    from collections.abc import Callable
    from pathlib import Path

    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow

MIB = 1 << 20
SMALL = 50_000
SOAK_ITERATIONS = 25
PROOF_SETTINGS: dict[str, Any] = {"cluster_proof_s": 0.01}  # run a storage proof in every maintenance run
SETTINGS: dict[str, Any] = {
    "upkeep_inventory_s": 0.5,
    "upkeep_rebalance_mib_s": 10_000,
    "upkeep_scrub_mib_s": 10_000,
    "upkeep_rebalance_percent": 5,
    "upkeep_repair_delay_s": 0.5,
}


@pytest.fixture(scope="module")
def cluster(make_shared_cluster: Callable[..., LocalCluster]) -> LocalCluster:
    """Start three 40 MB nodes, with two copies of each chunk.

    Each test leaves the cluster with three nodes and every chunk fully replicated.
    """
    return make_shared_cluster(nodes=3, capacity_gb=0.04, drive_overcommit=100, **SETTINGS)


@pytest.fixture(scope="module")
def truth(cluster: LocalCluster) -> AcknowledgedFiles:
    truth = AcknowledgedFiles(cluster.enroll("alice@example.org"))
    truth.fill(seeded_rng(), 60, 5 * SMALL)
    return truth


def test_rebalancing_fills_new_node_to_mean_without_reducing_copies(
    cluster: LocalCluster, truth: AcknowledgedFiles
) -> None:
    with CopyCountMonitor(cluster).monitoring(minimum=2), BackgroundTraffic(truth, seeded_rng()).running():
        cluster.start_node("node4")
        cluster.wait(
            lambda: bytes_per_node(cluster)["node4"] >= 0.8 * mean_bytes(cluster), what="node4 as full as the others"
        )
    assert bytes_per_node(cluster)["node4"] <= 1.3 * mean_bytes(cluster)
    check_integrity(cluster, truth)


def test_node_is_drained_under_load_and_removed_permanently(cluster: LocalCluster, truth: AcknowledgedFiles) -> None:
    held = set(cluster.chunk_files("node1"))
    assert len(held) > 20
    admin(cluster, "node", "remove", "node1", "--yes", exit_code=Exit.NOT_NOW)
    with CopyCountMonitor(cluster).monitoring(minimum=2), BackgroundTraffic(truth, seeded_rng()).running() as traffic:
        admin(cluster, "node", "drain", "node1", "--yes", "--wait")
        reads, writes = traffic.reads, traffic.writes
        cluster.wait(lambda: traffic.reads > reads + 10 and traffic.writes > writes + 5, what="traffic after it, too")
    assert count_copies(cluster, "node1") == 0
    assert not held & {chunk_id for chunk_id, (_, _, nodes) in read_good_copies(cluster).items() if "node1" in nodes}
    assert "Removed node1 " in admin(cluster, "node", "remove", "node1", "--yes")
    assert [node["node_id"] for node in list_nodes(cluster)] == ["node2", "node3", "node4"]
    assert cluster.node("node1").wait() == Exit.NOT_NOW
    check_integrity(cluster, truth)

    node = cluster.start_node("node1", ready=False)
    assert node.wait() == Exit.NOT_NOW, "a folder that was removed joins again"
    assert "removed" in node.err.read_text()


def test_wiped_node_gets_copies_again(cluster: LocalCluster, truth: AcknowledgedFiles) -> None:
    before = set(cluster.chunk_files("node2"))
    cluster.kill("node2")
    wait_offline(cluster, "node2")
    shutil.rmtree(cluster.node_folder("node2"))
    cluster.start_node("node2")
    assert before
    truth.check()
    check_integrity(cluster, truth)
    assert cluster.rows("SELECT count(*) FROM event WHERE kind = 'node.replaced' AND node_id = 'node2'") == [(1,)]


def test_returning_node_catches_up_on_missed_deletions(cluster: LocalCluster, truth: AcknowledgedFiles) -> None:
    unwanted = truth.fill(seeded_rng(), 20, SMALL, "unwanted")
    chunks = [chunk for path in unwanted for chunk in cluster.chunks_of(truth.files[path][0])]
    cluster.kill("node3")
    missing = {chunk for chunk, nodes in nodes_by_chunk(cluster, chunks).items() if "node3" in nodes}
    assert missing
    for path in unwanted:
        truth.delete(path)

    def are_left() -> dict[str, set[str]]:
        return {chunk: nodes for chunk, nodes in nodes_by_chunk(cluster, chunks).items() if nodes}

    wait_collected(cluster, lambda: not set().union(*are_left().values()) - {"node3"}, "the others deleting")
    assert set(are_left()) == missing
    cluster.start_node("node3")
    wait_collected(cluster, lambda: not are_left(), "node3 deleting, too")
    check_integrity(cluster, truth)


def test_scrub_finds_flipped_bit_and_copy_is_repaired(cluster: LocalCluster, truth: AcknowledgedFiles) -> None:
    rng = seeded_rng()
    for _ in range(3):
        wait_for_replication(cluster)
        needed = sorted(chunk for chunk, (_, _, nodes) in read_good_copies(cluster).items() if "node4" in nodes)
        # Pick a chunk that's in use, because any other chunk could be deleted at any time.
        victim = cluster.chunk_files("node4")[rng.choice(needed)]
        flipped = flip_bit(victim, rng.randrange(64, victim.stat().st_size))
        output = admin(cluster, "scrub", "node4", "--wait", "--yes")
        # If the scrub found nothing, rebalancing was moving this copy and detected the corruption first. Try again.
        if "1 on node4" in output:
            break
    assert "1 on node4" in output
    assert ("node4", victim.name) in bad_copies(cluster)
    quarantined = [path.read_bytes() for path in (cluster.node_folder("node4") / "quarantine").iterdir()]
    assert flipped in quarantined
    check_integrity(cluster, truth)


def test_surplus_copies_are_deleted_only_after_others_are_verified(
    cluster: LocalCluster, truth: AcknowledgedFiles
) -> None:
    cluster.kill("node2")
    held = {chunk for chunk, (_, _, nodes) in read_good_copies(cluster).items() if "node2" in nodes}
    assert held
    wait_offline(cluster, "node2")
    wait_for_replication(cluster, lost=["node2"])
    where = nodes_by_chunk(cluster, held)
    assert {len(nodes) for nodes in where.values()} == {3}
    # Corrupt two of the three copies of some chunks. For some of them, the only good copy is the one that would be
    # deleted as surplus.
    damaged = seeded_rng().sample(sorted(held), 10)
    for number, chunk in enumerate(damaged):
        for node in ("node2", ("node3", "node4")[number % 2]):
            flip_bit(cluster.chunk_files(node)[chunk], -1)
    cluster.start_node("node2")
    wait_for_replication(cluster)
    admin(cluster, "scrub", "--wait", "--yes")
    check_integrity(cluster, truth)
    wait_collected(
        cluster,
        lambda: {len(nodes) for nodes in nodes_by_chunk(cluster, held).values()} == {2},
        "the third copies deleted",
    )
    assert {chunk for _, chunk in bad_copies(cluster)} & set(damaged), "the damage was not met"


def test_files_with_three_copies_survive_loss_of_two_of_five_nodes(
    make_cluster: Callable[..., LocalCluster],
) -> None:
    settings = {**SETTINGS, "cluster_replication_factor": 3, "cluster_write_quorum": 2}
    cluster, rng = make_cluster(nodes=5, **settings), seeded_rng()
    truth = AcknowledgedFiles(cluster.enroll("alice@example.org"))
    truth.fill(rng, 25, SMALL)
    wait_for_replication(cluster)
    # Pick two nodes that store the same chunk, so that only its third copy survives.
    lost = rng.sample(rng.choice([nodes for _, _, nodes in read_good_copies(cluster).values()]), 2)
    cluster.kill(*lost)
    truth.check()
    wait_offline(cluster, *lost)
    wait_for_replication(cluster, lost=lost)
    for node in lost:
        admin(cluster, "node", "remove", node, "--lost", "--yes")
    truth.upload("afterwards.bin", rng.randbytes(SMALL))
    check_integrity(cluster, truth)


@pytest.mark.soak  # in short runs, test_zones.py covers zones
def test_chunks_are_stored_in_both_zones_and_survive_zone_loss(make_cluster: Callable[..., LocalCluster]) -> None:
    cluster, rng = make_cluster(nodes=0, **SETTINGS), seeded_rng()
    zones = {"node1": "east", "node2": "east", "node3": "west", "node4": "west"}
    for node, zone in zones.items():
        cluster.start_node(node, node_zone=zone)
    truth = AcknowledgedFiles(cluster.enroll("alice@example.org"))
    truth.fill(rng, 25, SMALL)
    placed = {
        chunk: sorted(zones[node] for node in nodes) for chunk, (_, _, nodes) in read_good_copies(cluster).items()
    }
    assert set(map(tuple, placed.values())) == {("east", "west")}
    dead = rng.choice(["east", "west"])
    lost = [node for node, zone in zones.items() if zone == dead]
    cluster.kill(*lost)
    truth.check()
    wait_offline(cluster, *lost)
    wait_for_replication(cluster, lost=lost)
    truth.upload("meanwhile.bin", rng.randbytes(SMALL))
    for node in lost:
        cluster.start_node(node, node_zone=dead)
    check_integrity(cluster, truth)
    cluster.wait(
        lambda: all(
            {zones[node] for node in nodes} == {"east", "west"} for _, _, nodes in read_good_copies(cluster).values()
        ),
        what="every chunk in both zones again",
    )


@pytest.mark.soak  # in short runs, test_nodes_full.py covers full disks
def test_full_disk_rejects_uploads_with_reason_until_space_is_freed(
    make_cluster: Callable[..., LocalCluster],
) -> None:
    cluster, rng = make_cluster(nodes=2, capacity_gb=0.01, drive_overcommit=1000, **SETTINGS), seeded_rng()
    truth = AcknowledgedFiles(cluster.enroll("alice@example.org"))

    def is_full() -> bool:
        truth.try_upload(f"{len(truth.files):03}.bin", rng.randbytes(MIB))
        return all(re.search("full|not enough space", reason) for reason in read_only_reasons(cluster))

    cluster.wait(is_full, what="both nodes saying that they are full")
    with rejected("RESOURCE_EXHAUSTED", "pool_full"):
        truth.upload("too-much.bin", rng.randbytes(MIB))
    truth.check()
    for path in sorted(truth.files)[:4]:
        truth.delete(path)
    wait_collected(cluster, lambda: truth.try_upload("fits.bin", rng.randbytes(MIB)), "the gateway knowing it")
    assert read_only_reasons(cluster) == ["", ""]
    check_integrity(cluster, truth)

    restart_nodes(cluster, node_disk_reserve_mb=1_000_000_000)
    cluster.wait(
        lambda: all(re.search("free", reason) for reason in read_only_reasons(cluster)),
        what="both out of their reserve",
    )
    with rejected("RESOURCE_EXHAUSTED", "pool_full"):
        truth.upload("too-much.bin", rng.randbytes(SMALL))
    (chunk,) = cluster.chunks_of(truth.files["fits.bin"][0])
    truth.delete("fits.bin")
    wait_collected(cluster, lambda: not cluster.holders(chunk), "the chunk deleted from disks that take nothing more")
    truth.check()
    restart_nodes(cluster)
    cluster.wait(lambda: truth.try_upload("fits again.bin", rng.randbytes(SMALL)), what="the gateway knowing it")
    check_integrity(cluster, truth)


@pytest.mark.soak
@pytest.mark.timeout(1800)
@pytest.mark.parametrize("engine", ["sqlite", "postgres"])
def test_random_node_faults_in_sequence_lose_no_data(
    engine: str, make_cluster: Callable[..., LocalCluster], request: pytest.FixtureRequest
) -> None:
    database = request.getfixturevalue("postgres_database") if engine == "postgres" else None
    # An upload waits for a hung node, so the upload's lease must outlast that wait.
    settings = {**SETTINGS, "drive_upload_lease_s": 8, "upkeep_grace_s": 9, "drive_overcommit": 100, **PROOF_SETTINGS}
    cluster, rng = make_cluster(nodes=5, capacity_gb=0.2, database=database, **settings), seeded_rng()
    truth = AcknowledgedFiles(cluster.enroll("alice@example.org"))
    truth.fill(rng, 100, SMALL)
    for turn in range(SOAK_ITERATIONS):
        faults = [
            kill_and_restart,
            pause_and_resume,
            wipe,
            drain_and_undrain,
            drain_and_replace,
            corrupt_chunks,
            make_dishonest,
        ]
        fault = rng.choice(faults) if turn else make_dishonest
        node = f"node{rng.randint(1, 5)}"
        print(f"{turn}: {node} {fault.__name__}")
        with BackgroundTraffic(truth, rng).running():
            fault(cluster, node, rng)
        for path in rng.sample(sorted(truth.files), 5):
            truth.delete(path)
        check_integrity(cluster, truth, seconds=120)


def test_dishonest_node_is_distrusted_under_load_without_data_loss(
    make_cluster: Callable[..., LocalCluster],
) -> None:
    cluster, rng = (
        make_cluster(nodes=3, capacity_gb=0.2, drive_overcommit=100, **SETTINGS, **PROOF_SETTINGS),
        seeded_rng(),
    )
    truth = AcknowledgedFiles(cluster.enroll("alice@example.org"))
    truth.fill(rng, 30, SMALL)
    with BackgroundTraffic(truth, rng).running():
        make_dishonest(cluster, "node1", rng)
    check_integrity(cluster, truth)


def make_dishonest(cluster: LocalCluster, node: str, _rng: random.Random) -> None:
    """Make the node dishonest until its chunks have been replicated elsewhere, then restore it.

    While dishonest, the node claims a huge capacity, discards its data and plants files.
    """
    honest = set(cluster.online()) - {node}
    cluster.stop(node)
    cluster.start_node(node, capacity_gb=1_000_000)

    def is_repaired() -> bool:
        is_caught, chunks = distrusted_nodes(cluster) == [node], read_good_copies(cluster)
        status = cluster.admin.GetSystemStatus(pb.SystemStatusRequest(admin_key=admin_key(cluster)), timeout=CALL_S)
        assert not status.chunks.lost
        if not is_caught:
            return False
        # Only check the capacity once the node is distrusted. Until then, the cluster believes the capacity that its
        # first node reports, because that may be the cluster's only node.
        assert status.promisable_bytes <= len(honest) * cluster.capacity_gb * 1024 * MIB * 100
        if status.chunks.missing:
            return False
        assert ("distrusted", node) in [(warning.kind, warning.node_id) for warning in status.concerns]
        assert status.system_health < 1
        assert all(len(nodes & honest) >= 2 for nodes in nodes_by_chunk(cluster, chunks).values())
        return True

    with discarding_chunks(cluster, node):
        cluster.wait(is_repaired, 120, f"{node} distrusted, and its copies made again")
    cluster.stop(node)
    cluster.start_node(node)
    admin(cluster, "scrub", node, "--yes", "--wait")
    admin(cluster, "node", "trust", node, "--yes")


def kill_and_restart(cluster: LocalCluster, node: str, rng: random.Random) -> None:
    cluster.kill(node)
    if rng.random() < 0.5:
        wait_offline(cluster, node)
    cluster.start_node(node)


def pause_and_resume(cluster: LocalCluster, node: str, rng: random.Random) -> None:
    """Pause the node, sometimes for long enough that it's marked offline."""
    cluster.pause(node)
    time.sleep(rng.uniform(0.1, 8))
    cluster.resume(node)
    cluster.wait(lambda: node in cluster.online(), what=f"{node} back")


def wipe(cluster: LocalCluster, node: str, rng: random.Random) -> None:
    cluster.kill(node)
    wait_offline(cluster, node)
    shutil.rmtree(cluster.node_folder(node))
    cluster.start_node(node)


def drain_and_undrain(cluster: LocalCluster, node: str, rng: random.Random) -> None:
    admin(cluster, "node", "drain", node, "--yes")
    time.sleep(rng.uniform(0, 1))
    admin(cluster, "node", "undrain", node, "--yes")


def drain_and_replace(cluster: LocalCluster, node: str, rng: random.Random) -> None:
    admin(cluster, "node", "drain", node, "--yes", "--wait")
    admin(cluster, "node", "remove", node, "--yes")
    cluster.node(node).wait()
    shutil.rmtree(cluster.node_folder(node))
    cluster.start_node(node)


def corrupt_chunks(cluster: LocalCluster, node: str, rng: random.Random) -> None:
    """Corrupt five chunks on the node's disk, waiting if a newly joined node doesn't have that many yet."""

    def enough_good_files() -> list[Path]:
        # A node that was dishonest keeps its emptied files until garbage collection, and they have no bytes to corrupt.
        good = {chunk_id for chunk_id, (_, _, nodes) in read_good_copies(cluster).items() if node in nodes}
        paths = sorted(path for chunk_id, path in cluster.chunk_files(node).items() if chunk_id in good)
        return paths if len(paths) >= 5 else []

    for path in rng.sample(cluster.wait(enough_good_files, what=f"chunks on {node}"), 5):
        with suppress(FileNotFoundError):  # the chunk has since moved to another node
            flip_bit(path, rng.randrange(64, path.stat().st_size))
    admin(cluster, "scrub", node, "--yes", "--wait")
    admin(cluster, "node", "trust", node, "--yes")  # proofs may have hit two of the corrupt chunks


def restart_nodes(cluster: LocalCluster, **settings: Any) -> None:
    """Restart both nodes with the given settings."""
    for node in ("node1", "node2"):
        cluster.stop(node)
        cluster.start_node(node, **settings)


def read_only_reasons(cluster: LocalCluster) -> list[str]:
    """Return each node's reason for rejecting new chunks, or "" if it accepts them."""
    return [node["reason"] or "" for node in list_nodes(cluster)]


def list_nodes(cluster: LocalCluster) -> list[dict[str, Any]]:
    """Return the nodes listed by `cloudgrpc admin --nodes`."""
    nodes: list[dict[str, Any]] = admin_json(cluster, "--nodes")
    return nodes


def count_copies(cluster: LocalCluster, node: str) -> int:
    """Return the number of copies on the node, according to the database."""
    return int(cluster.rows(f"SELECT count(*) FROM copy WHERE node_id = '{node}' AND state <> 'doomed'")[0][0])


def bad_copies(cluster: LocalCluster) -> list[tuple[str, str]]:
    """Return the node ID and chunk ID of every corrupt or missing copy detected so far."""
    rows = cluster.rows("SELECT node_id, details FROM event WHERE kind = 'copy.bad'")
    return [(node, json.loads(details)["chunk_id"]) for node, details in rows]


def bytes_per_node(cluster: LocalCluster) -> dict[str, int]:
    """Return the total size of the good copies on each node, in bytes."""
    query = "SELECT node_id, SUM(length) FROM copy JOIN chunk ON chunk.chunk_id = copy.chunk_id WHERE state = 'good'"
    return {"node4": 0, **{node: int(size) for node, size in cluster.rows(f"{query} GROUP BY node_id")}}


def mean_bytes(cluster: LocalCluster) -> float:
    sizes = bytes_per_node(cluster)
    return sum(sizes.values()) / len(sizes)


def flip_bit(path: Path, position: int) -> bytes:
    """Flip one bit in the file and return its new contents."""
    # Open the file only once, so that we can't recreate a chunk that the node deletes in the meantime.
    with path.open("r+b") as file:
        data = bytearray(file.read())
        data[position] ^= 1
        file.seek(0)
        file.write(data)
    return bytes(data)
