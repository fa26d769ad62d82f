"""Test draining, removing, repairing and scrubbing nodes over gRPC.

The tests share one cluster, because starting a cluster takes longer than running a test. Each test uses whichever nodes
are left, and finishes with every chunk fully replicated. The last tests remove nodes.
"""

from __future__ import annotations

import random
import time
from typing import TYPE_CHECKING, Any

import grpc
import pytest

from cloudgrpc.common.network import rpc
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.every_rpc import admin_key
from support.clients.grpc_user import CALL_S

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from support.clients.grpc_user import GrpcUser
    from support.clusters.cluster import LocalCluster

# Keep the files small relative to the rebalancing threshold. Rebalancing never moves a chunk that would make the target
# fuller than average, so large chunks could stay unevenly distributed.
FILES = {f"file{number}": random.Random(number).randbytes(50_000 * (1 + number % 8) + 1) for number in range(16)}


CAPACITY_GB = 0.02
REBALANCE_PERCENT = 6  # rebalancing threshold, in percentage points
IDLE_S = 0.7  # the cluster is idle after this long without changes: several maintenance runs and two heartbeats
# A generous timeout: after each scan of all copies, the gateway pauses for twenty times as long as the scan took. On a
# busy machine, both the scan and the pause take longer.
REPAIR_S = 90.0


@pytest.fixture(scope="module")
def cluster(make_shared_cluster: Callable[..., LocalCluster]) -> LocalCluster:
    return make_shared_cluster(
        nodes=4,
        capacity_gb=CAPACITY_GB,
        node_disk_reserve_mb=0,
        drive_overcommit=1000,
        upkeep_round_s=0.1,
        upkeep_repair_delay_s=3600,
        upkeep_rebalance_percent=REBALANCE_PERCENT,
    )


@pytest.fixture(scope="module")
def alice(cluster: LocalCluster) -> GrpcUser:
    alice = cluster.enroll("alice@example.org")
    for name, content in FILES.items():
        alice.upload(name, content)
    return alice


def call_admin(cluster: LocalCluster, method: str, request: Any) -> Any:
    request.admin_key = admin_key(cluster)
    return getattr(cluster.admin, method)(request, timeout=CALL_S)


def get_error(cluster: LocalCluster, method: str, request: Any) -> tuple[str, str]:
    """Make a request that must fail, and return its error code and message."""
    with pytest.raises(grpc.RpcError) as failure:
        call_admin(cluster, method, request)
    error: Any = failure.value
    return dict(error.trailing_metadata())[rpc.ERROR_KEY], error.details()


def flip_bit(path: Path) -> None:
    """Corrupt a file by flipping one bit in its last byte."""
    path.write_bytes(path.read_bytes()[:-1] + bytes([path.read_bytes()[-1] ^ 1]))


def check_files(alice: GrpcUser) -> None:
    ids = {file.filename: file.file_id for file in alice.ls().files}
    for name, content in FILES.items():
        assert alice.download(ids[name]) == content


def event_messages(cluster: LocalCluster, kind: str) -> list[str]:
    return [str(message) for (message,) in cluster.rows(f"SELECT message FROM event WHERE kind = '{kind}'")]


def good_copies(cluster: LocalCluster) -> dict[str, set[str]]:
    """Map each chunk that belongs to a file to the nodes that have a good copy of it."""
    holders: dict[str, set[str]] = {chunk_id: set() for (chunk_id,) in cluster.rows("SELECT chunk_id FROM extent")}
    for chunk_id, node_id in cluster.rows("SELECT chunk_id, node_id FROM copy WHERE state = 'good'"):
        if chunk_id in holders:
            holders[chunk_id].add(node_id)
    return holders


def has_copies(cluster: LocalCluster, copies: int, among: set[str]) -> bool:
    return all(len(nodes) == copies and nodes <= among for nodes in good_copies(cluster).values())


def wait_until_idle(cluster: LocalCluster) -> None:
    """Wait until all nodes are online, each chunk has two copies, and no copy has moved for `IDLE_S`."""
    seen: list[tuple[str, float]] = []

    def rests() -> bool:
        copies = str(cluster.rows("SELECT chunk_id, node_id, state FROM copy ORDER BY chunk_id, node_id"))
        going = "SELECT 1 FROM copy JOIN extent ON extent.chunk_id = copy.chunk_id WHERE state <> 'good'"
        is_busy = cluster.rows(f"SELECT 1 FROM node WHERE NOT is_online UNION {going}")
        if is_busy or not has_copies(cluster, 2, set(cluster.online())):
            seen.clear()
            return False
        if not seen or seen[-1][0] != copies:
            seen.append((copies, time.monotonic()))
        return time.monotonic() - seen[-1][1] > IDLE_S

    cluster.wait(rests, REPAIR_S, "nothing left to do")


def test_drained_node_is_emptied_and_exits_after_removal(cluster: LocalCluster, alice: GrpcUser) -> None:
    wait_until_idle(cluster)  # deleting a chunk mid-move would leave a chunk file with no database row
    gone = alice.upload("gone", b"x" * 100_000).file_id
    (unneeded,) = cluster.chunks_of(gone)
    alice.delete(gone, permanent=True)  # the chunk is kept for the grace period, but mustn't block the drain
    is_unneeded = f"SELECT 1 FROM chunk WHERE chunk_id = '{unneeded}' AND unreferenced_at IS NOT NULL"
    cluster.wait(lambda: cluster.rows(is_unneeded), what="the sweep")
    wait_until_idle(cluster)
    leaving = max(cluster.holders(unneeded), key=lambda node_id: len(cluster.chunk_files(node_id)))
    copy_filter = f"chunk_id = '{unneeded}' AND node_id = '{leaving}'"
    # An unreadable copy of an unused chunk mustn't block the drain either.
    cluster.change(f"UPDATE copy SET state = 'bad' WHERE {copy_filter}")
    remaining = set(cluster.online()) - {leaving}
    assert cluster.chunk_files(leaving)
    reply = call_admin(cluster, "DrainNode", pb.DrainNodeRequest(node_id=leaving))
    assert (reply.node.node_id, bool(reply.node.draining_since)) == (leaving, True)
    assert (reply.copies_wanted, reply.copies_before) == (2, 2)
    check_files(alice)
    cluster.wait(lambda: event_messages(cluster, "node.drained"), REPAIR_S, "the drain's end")
    assert not cluster.chunk_files_and_pieces(leaving)
    cluster.wait(lambda: has_copies(cluster, 2, remaining), REPAIR_S, "two copies of each on the others")
    check_files(alice)

    dry_run = call_admin(cluster, "RemoveNode", pb.RemoveNodeRequest(node_id=leaving, dry_run=True))
    assert (dry_run.copies, dry_run.chunks_lost) == (0, 0)
    assert leaving in cluster.online()
    call_admin(cluster, "RemoveNode", pb.RemoveNodeRequest(node_id=leaving))
    assert get_error(cluster, "RemoveNode", pb.RemoveNodeRequest(node_id=leaving))[0] == "node_unknown"
    cluster.wait(lambda: not cluster.node(leaving).is_running, what="the removed node to end")
    assert set(cluster.online()) == remaining
    assert len(event_messages(cluster, "node.drained")) == len(event_messages(cluster, "node.removed")) == 1


def test_scrub_finds_corrupt_missing_and_unreadable_copies(cluster: LocalCluster, alice: GrpcUser) -> None:
    wait_until_idle(cluster)
    first, second, *_ = cluster.online()
    in_use = set(good_copies(cluster))
    flipped = min(in_use & cluster.chunk_files(first).keys())
    gone = min((in_use & cluster.chunk_files(second).keys()) - {flipped})
    flip_bit(cluster.chunk_files(first)[flipped])
    cluster.chunk_files(second)[gone].unlink()
    reply = call_admin(cluster, "StartScrub", pb.StartScrubRequest())
    assert sorted(reply.node_ids) == cluster.online()
    cluster.wait(lambda: len(event_messages(cluster, "scrub.done")) == len(cluster.online()), what="the scrub's end")
    assert len(event_messages(cluster, "copy.bad")) == 2
    wait_until_idle(cluster)  # the repairs may trigger rebalancing, which could move the next chunk we corrupt
    unreadable = min(chunk_id for chunk_id, nodes in good_copies(cluster).items() if first in nodes)
    # Replace the file with a directory, so that reading it fails with a disk error, as a bad sector would.
    path = cluster.chunk_files(first)[unreadable]
    path.unlink()
    path.mkdir()
    call_admin(cluster, "StartScrub", pb.StartScrubRequest(node_id=first))
    cluster.wait(lambda: len(event_messages(cluster, "copy.bad")) == 3, what="the unreadable one found")
    path.rmdir()
    cluster.wait(lambda: has_copies(cluster, 2, set(cluster.online())), REPAIR_S, "repair")
    assert list((cluster.node_folder(first) / "quarantine").iterdir())
    check_files(alice)


@pytest.mark.release
def test_repair_now_does_not_wait_for_offline_node(cluster: LocalCluster, alice: GrpcUser) -> None:
    wait_until_idle(cluster)
    *stay, away = cluster.online()
    here = set(stay)
    cluster.take_offline(away)
    affected = [chunk_id for chunk_id, nodes in good_copies(cluster).items() if away in nodes]
    assert affected
    waiting = call_admin(cluster, "StartRepair", pb.StartRepairRequest())
    assert waiting.chunks_missing == len(affected)
    assert sum(len(nodes & here) < 2 for nodes in good_copies(cluster).values()) == len(affected)
    call_admin(cluster, "StartRepair", pb.StartRepairRequest(now=True))
    cluster.wait(lambda: all(len(nodes & here) == 2 for nodes in good_copies(cluster).values()), REPAIR_S, "repair")
    # The copies being kept must be verified before surplus copies are deleted. Corrupt some of them to check this.
    bad_before, held = len(event_messages(cluster, "copy.bad")), good_copies(cluster)
    for number, chunk_id in enumerate(affected):
        flip_bit(cluster.chunk_files(sorted(held[chunk_id] & here)[number % 2])[chunk_id])
    cluster.start_node(away)
    cluster.wait(lambda: has_copies(cluster, 2, {*here, away}), REPAIR_S, "the third copies given up")
    assert len(event_messages(cluster, "copy.bad")) > bad_before
    wait_until_idle(cluster)
    held = good_copies(cluster)
    files = {node_id: cluster.chunk_files(node_id) for node_id in cluster.online()}
    assert all(held.keys() & files[node_id] == {chunk for chunk in held if node_id in held[chunk]} for node_id in files)
    assert all(len({files[node_id][chunk].read_bytes() for node_id in held[chunk]}) == 1 for chunk in held)
    check_files(alice)


@pytest.mark.release
def test_rebalancing_fills_new_node_and_then_stops(cluster: LocalCluster, alice: GrpcUser) -> None:
    wait_until_idle(cluster)
    cluster.start_node("node5")
    fewest = []

    def is_even() -> bool:
        held = good_copies(cluster)
        fewest.append(min(map(len, held.values())))
        lengths = dict(cluster.rows("SELECT chunk_id, length FROM chunk"))
        used = [sum(lengths[chunk_id] for chunk_id in held if node in held[chunk_id]) for node in cluster.online()]
        return max(used) - min(used) < REBALANCE_PERCENT / 100 * CAPACITY_GB * (1 << 30)

    cluster.wait(is_even, REPAIR_S, "an even fill")
    assert min(fewest) == 2
    wait_until_idle(cluster)
    assert is_even()
    assert cluster.chunk_files("node5")
    check_files(alice)


def test_removing_lost_node_reports_lost_files(cluster: LocalCluster, alice: GrpcUser) -> None:
    alone = cluster.chunks_of(alice.upload("alone", b"only here").file_id)[0]
    wait_until_idle(cluster)
    keeper = min(good_copies(cluster)[alone])
    cluster.take_offline(keeper)

    def is_only_there() -> bool:
        """Delete the other copies, and return False while any remain: a copy may be moving between nodes."""
        for node_id in good_copies(cluster)[alone] - {keeper}:
            cluster.chunk_files(node_id)[alone].unlink(missing_ok=True)
            cluster.change(f"DELETE FROM copy WHERE chunk_id = '{alone}' AND node_id = '{node_id}'")
        return not any(alone in cluster.chunk_files(node_id) for node_id in cluster.online())

    cluster.wait(is_only_there, what="no other copy")
    stay = set(cluster.online())
    dry_run = call_admin(cluster, "RemoveNode", pb.RemoveNodeRequest(node_id=keeper, lost=True, dry_run=True))
    assert (dry_run.chunks_lost, dry_run.files_lost, list(dry_run.files)) == (1, 1, ["alice@example.org: /alone"])
    assert len(cluster.rows("SELECT node_id FROM node")) == len(stay) + 1
    done = call_admin(cluster, "RemoveNode", pb.RemoveNodeRequest(node_id=keeper, lost=True))
    assert (done.copies, done.chunks_lost, list(done.files)) == (dry_run.copies, 1, list(dry_run.files))
    cluster.wait(
        lambda: sum(len(nodes & stay) == 2 for nodes in good_copies(cluster).values()) >= len(FILES), REPAIR_S, "repair"
    )
    check_files(alice)
    repair = call_admin(cluster, "StartRepair", pb.StartRepairRequest())
    assert (repair.chunks_missing, repair.chunks_lost) == (0, 1)
    alice.delete(next(file.file_id for file in alice.ls().files if file.filename == "alone"), permanent=True)


def test_invalid_node_operations_are_rejected_with_reason(cluster: LocalCluster, alice: GrpcUser) -> None:
    wait_until_idle(cluster)
    first, second, *others = cluster.online()
    with pytest.raises(grpc.RpcError) as failure:
        cluster.admin.DrainNode(pb.DrainNodeRequest(admin_key="wrong", node_id=first), timeout=CALL_S)
    assert "UNAUTHENTICATED" in str(failure.value)
    copies = cluster.rows(f"SELECT count(*) FROM copy WHERE node_id = '{first}'")[0][0]
    code, message = get_error(cluster, "RemoveNode", pb.RemoveNodeRequest(node_id=first))
    assert (code, str(copies) in message) == ("node_not_empty", True)
    for is_dry in (False, True):
        request = pb.RemoveNodeRequest(node_id=first, lost=True, dry_run=is_dry)
        assert get_error(cluster, "RemoveNode", request)[0] == "node_not_offline"
    unknown: list[tuple[str, Any]] = [
        ("DrainNode", pb.DrainNodeRequest(node_id="node9")),
        ("DrainNode", pb.DrainNodeRequest(node_id="node9", undrain=True)),
        ("RemoveNode", pb.RemoveNodeRequest(node_id="node9", dry_run=True)),
        ("StartScrub", pb.StartScrubRequest(node_id="node9")),
    ]
    for method, bad_request in unknown:
        assert get_error(cluster, method, bad_request)[0] == "node_unknown"

    for node_id in others:
        call_admin(cluster, "DrainNode", pb.DrainNodeRequest(node_id=node_id))
    reply = call_admin(cluster, "DrainNode", pb.DrainNodeRequest(node_id=first))
    assert (reply.copies_wanted, reply.copies_before) == (1, 2)
    assert "1 instead of 2" in reply.message
    assert get_error(cluster, "DrainNode", pb.DrainNodeRequest(node_id=second))[0] == "last_node"
    cluster.wait(lambda: has_copies(cluster, 1, {second}), REPAIR_S, "one copy of each, on the node that stays")
    call_admin(cluster, "DrainNode", pb.DrainNodeRequest(node_id=first, undrain=True))
    cluster.wait(lambda: has_copies(cluster, 2, {first, second}), REPAIR_S, "two copies again")
    check_files(alice)
