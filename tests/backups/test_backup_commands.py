"""Test the consistency check, backup, restore and reconciliation with real gateways and nodes."""

from __future__ import annotations

import shutil
import threading
from typing import TYPE_CHECKING, Any

import grpc
import pytest

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.every_rpc import (
    RPCS,
    RequiredCredentials,
    admin_key,
    call,
    create_person,
    methods_by_rule,
    methods_needing,
)
from support.clients.grpc_user import CALL_S, rejected
from support.clusters.cluster import LocalCluster
from support.clusters.settings import IDLE

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

    from support.clients.grpc_user import GrpcUser
    from support.servers.postgres import Database

pytestmark = pytest.mark.slow

MIB = 1 << 20
UNUSED_CHUNK_ID = "0" * 32


@pytest.fixture(scope="module")
def cluster(make_shared_cluster: Callable[..., LocalCluster]) -> LocalCluster:
    """Start a cluster that repairs nothing during the tests."""
    return make_shared_cluster(nodes=2, capacity_gb=20, web_public_url="http://drive.example.org", **IDLE)


@pytest.fixture(scope="module")
def alice(cluster: LocalCluster) -> GrpcUser:
    return cluster.enroll("alice@example.org")


def run_check(cluster: LocalCluster) -> tuple[list[pb.CheckClusterResponse], pb.CheckSummary]:
    """Run the consistency check, and return its findings and its summary."""
    responses = list(cluster.admin.CheckCluster(pb.CheckClusterRequest(admin_key=admin_key(cluster)), timeout=CALL_S))
    return [response for response in responses if response.level != "progress"], responses[-1].summary


def assert_check_is_clean(cluster: LocalCluster) -> pb.CheckSummary:
    findings, summary = run_check(cluster)
    assert findings == [], findings
    assert (summary.missing, summary.lost, summary.wrong, summary.unknown, summary.nodes_unreachable) == (0,) * 5
    return summary


def back_up(cluster: LocalCluster) -> bytes:
    pieces = cluster.admin.BackupMetadata(pb.BackupMetadataRequest(admin_key=admin_key(cluster)), timeout=CALL_S)
    blocks = [piece.data for piece in pieces]
    assert all(0 < len(data) <= MIB for data in blocks)
    return b"".join(blocks)


def restore(cluster: LocalCluster, data: bytes) -> pb.RestoreMetadataResponse:
    def messages() -> Iterator[pb.RestoreMetadataRequest]:
        yield pb.RestoreMetadataRequest(admin_key=admin_key(cluster))
        for start in range(0, len(data), 1000):
            yield pb.RestoreMetadataRequest(data=data[start : start + 1000])

    return cluster.admin.RestoreMetadata(messages(), timeout=CALL_S)


def reconcile(cluster: LocalCluster, **options: Any) -> pb.ReconcileClusterResponse:
    request = pb.ReconcileClusterRequest(admin_key=admin_key(cluster), **options)
    return cluster.admin.ReconcileCluster(request, timeout=CALL_S)


# Consistency check


def test_check_finds_no_problems_in_healthy_cluster(cluster: LocalCluster, alice: GrpcUser) -> None:
    before = assert_check_is_clean(cluster)
    alice.upload("big", b"x" * (9 * MIB))
    after = assert_check_is_clean(cluster)
    assert (after.files - before.files, after.chunks - before.chunks, after.copies - before.copies) == (1, 3, 6)
    assert after.nodes == 2


def test_check_finds_no_problems_during_concurrent_writes(cluster: LocalCluster, alice: GrpcUser) -> None:
    stop = threading.Event()

    def write() -> None:
        number = 0
        while not stop.is_set():
            alice.upload(f"busy {number % 5}", b"y" * 5000)
            number += 1

    writer = threading.Thread(target=write)
    writer.start()
    try:
        for _ in range(3):
            assert_check_is_clean(cluster)
    finally:
        stop.set()
        writer.join()


def test_check_reports_missing_copies_and_lost_files(cluster: LocalCluster, alice: GrpcUser) -> None:
    file_id = alice.upload("lonely", b"z" * 100, folder=alice.mkdir("a folder")).file_id
    (chunk_id,) = cluster.chunks_of(file_id)
    paths = [cluster.chunk_files(node)[chunk_id] for node in ("node1", "node2")]
    paths[0].rename(paths[0].with_suffix(".away"))
    findings, summary = run_check(cluster)
    assert [(finding.level, finding.subject) for finding in findings] == [("missing", f"chunk {chunk_id}")]
    assert "missing from node1" in findings[0].message
    assert (summary.missing, summary.lost) == (1, 0)
    states = f"SELECT state FROM copy WHERE chunk_id = '{chunk_id}'"
    cluster.wait(lambda: cluster.rows(states) == [("good",)] * 2, what="the repair")
    for path in paths:
        path.replace(path.with_suffix(".away"))
    findings, summary = run_check(cluster)
    assert [(finding.level, finding.subject) for finding in findings] == [
        ("lost", "alice@example.org: /a folder/lonely")
    ]
    assert (summary.missing, summary.lost) == (0, 1)
    for path in paths:
        path.with_suffix(".away").rename(path)
    assert_check_is_clean(cluster)


def test_check_reports_chunk_files_missing_from_metadata(cluster: LocalCluster, alice: GrpcUser) -> None:
    alice.upload("small", b"s")
    chunk_path = next(iter(cluster.chunk_files("node2").values()))
    stray = chunk_path.parent.parent / UNUSED_CHUNK_ID[:2] / UNUSED_CHUNK_ID
    shutil.copy(chunk_path, stray)
    findings, summary = run_check(cluster)
    stray.unlink()
    assert [(finding.level, finding.subject) for finding in findings] == [("note", f"chunk {UNUSED_CHUNK_ID}")]
    assert "node2" in findings[0].message
    assert summary.unknown == 1


def test_check_reports_inconsistent_metadata(cluster: LocalCluster, alice: GrpcUser) -> None:
    where_alice = f"WHERE account_id = '{alice.user_id}'"
    cluster.change(f"UPDATE account SET used_bytes = used_bytes + 1 {where_alice}")
    findings, summary = run_check(cluster)
    cluster.change(f"UPDATE account SET used_bytes = used_bytes - 1 {where_alice}")
    assert [(finding.level, finding.subject) for finding in findings] == [("wrong", "alice@example.org")]
    assert summary.wrong == 1


def test_check_continues_when_node_is_unreachable(cluster: LocalCluster, alice: GrpcUser) -> None:
    alice.upload("small", b"s")
    cluster.pause("node1")
    try:
        findings, summary = run_check(cluster)
    finally:
        cluster.resume("node1")
    assert (summary.nodes, summary.nodes_unreachable, summary.lost) == (2, 1, 0)
    assert summary.missing == summary.chunks > 0
    assert [finding.level for finding in findings if finding.subject == "node1"] == ["note"]
    assert all("node1 is unreachable" in finding.message for finding in findings if finding.level == "missing")
    cluster.wait(lambda: run_check(cluster)[1].nodes_unreachable == 0, what="node1 in reach")


# Backup


def test_cancelled_backup_leaves_no_files_behind(cluster: LocalCluster, alice: GrpcUser) -> None:
    before = sorted(path.name for path in cluster.data.iterdir())
    pieces = cluster.admin.BackupMetadata(pb.BackupMetadataRequest(admin_key=admin_key(cluster)), timeout=CALL_S)
    next(pieces)
    pieces.cancel()
    assert back_up(cluster)
    assert sorted(path.name for path in cluster.data.iterdir()) == before


def test_restore_and_reconcile_are_rejected_on_gateway_in_use(cluster: LocalCluster, alice: GrpcUser) -> None:
    with rejected("FAILED_PRECONDITION", "gateway_not_empty"):
        restore(cluster, back_up(cluster))
    with rejected("FAILED_PRECONDITION", "not_restored"):
        reconcile(cluster)
    assert_check_is_clean(cluster)


# Rejecting changes after a restore


def test_restored_server_rejects_writes_and_allows_other_requests(cluster: LocalCluster, alice: GrpcUser) -> None:
    bob = create_person(cluster, "bob", alice)
    cluster.change("UPDATE cluster SET restored_at = 1, backup_made_at = 1")
    try:
        cluster.wait(lambda: is_rejected(lambda: alice.mkdir("now")), what="the gate")
        for name in sorted(methods_by_rule(effect="WRITES")):
            assert call(cluster.channel, name, RPCS[name].ask(bob)).code == "drive_restored", name
        assert call(cluster.channel, "SharingService/EndLink", RPCS["SharingService/EndLink"].ask(bob)).status == "OK"
        offered = set(
            methods_needing(RequiredCredentials.NOTHING, RequiredCredentials.PROOF, RequiredCredentials.SESSION)
        ) - methods_by_rule(effect="WRITES")
        for name in sorted(offered - {"AuthService/Logout", "AuthService/EndSession"}):
            assert call(cluster.channel, name, RPCS[name].ask(bob)).code != "drive_restored", name
    finally:
        cluster.change("UPDATE cluster SET restored_at = NULL")
    cluster.wait(lambda: not is_rejected(lambda: alice.mkdir("then")), what="the gate open")


def is_rejected(action: Callable[[], object]) -> bool:
    try:
        action()
    except grpc.RpcError as error:
        return error.code() == grpc.StatusCode.UNAVAILABLE
    return False


# Restore


@pytest.mark.release
def test_sqlite_backup_can_be_restored_to_postgres(tmp_path: Path, postgres_database: Database) -> None:
    cluster = LocalCluster(tmp_path, nodes=2, capacity_gb=20)
    try:
        cluster.start()
        alice = cluster.enroll("alice@example.org")
        folder = alice.mkdir("folder")
        kept = alice.upload("kept", b"k" * (5 * MIB), folder=folder).file_id
        lost = alice.upload("lost", b"l" * 100, folder=folder).file_id
        alice.begin("half", 1000)
        data = back_up(cluster)
        late = cluster.chunks_of(alice.upload("late", b"after the backup").file_id)
        for path in [cluster.chunk_files(node)[cluster.chunks_of(lost)[0]] for node in ("node1", "node2")]:
            path.unlink()
        short = cluster.chunks_of(kept)[0]
        cluster.chunk_files("node1")[short].unlink()
        for name in ("node1", "node2", "gateway"):
            cluster.stop(name)
        for path in cluster.data.glob("metadata.sqlite3*"):
            path.unlink()
        cluster.database = postgres_database
        cluster.start_gateway()
        restore_to_empty_gateway(cluster, data)
        cluster.start_node("node1")
        cluster.start_node("node2")
        reconcile_and_reopen(cluster, alice, kept)
        cluster.wait(lambda: len(cluster.holders(short)) == 2, what="the missing copy made again")
        assert [cluster.holders(chunk_id) for chunk_id in late] == [["node1", "node2"]]
    finally:
        cluster.close()


def restore_to_empty_gateway(cluster: LocalCluster, data: bytes) -> None:
    with rejected("FAILED_PRECONDITION", "backup_unreadable"):
        restore(cluster, data[:-1])
    response = restore(cluster, data)
    assert "don't include secrets" in response.message
    assert response.rows["account"] == 1
    with rejected("FAILED_PRECONDITION", "gateway_not_empty"):
        restore(cluster, data)
    assert list(reconcile(cluster).nodes_waiting) == ["node1", "node2"]
    with rejected("FAILED_PRECONDITION", "not_reconciled"):
        reconcile(cluster, open=True)


def reconcile_and_reopen(cluster: LocalCluster, before: GrpcUser, kept: str) -> None:
    cluster.wait(lambda: not reconcile(cluster).nodes_waiting, what="inventories")
    with rejected("UNAUTHENTICATED", "session_ended"):
        before.download(kept)
    alice = cluster.login(before.email)
    assert alice.download(kept) == b"k" * (5 * MIB)
    with rejected("UNAVAILABLE", "drive_restored"):
        alice.upload("new", b"n")
    findings, summary = run_check(cluster)
    assert {finding.subject for finding in findings if finding.level == "lost"} == {"alice@example.org: /folder/lost"}
    assert (summary.wrong, summary.lost, summary.unknown) == (0, 1, 2)
    assert summary.missing == 1, "it was repaired before it was reconciled"
    response = reconcile(cluster, open=True)
    assert (response.is_open, response.chunks_lost, response.files_lost) == (True, 1, 1)
    assert list(response.files) == ["alice@example.org: /folder/lost"]
    alice.upload("new", b"n")
    kinds = {kind for (kind,) in cluster.rows("SELECT kind FROM event")}
    # A backup doesn't contain the event that records its own creation.
    assert {"backup.made", "cluster.restored", "cluster.reconciled"} - kinds == {"backup.made"}
