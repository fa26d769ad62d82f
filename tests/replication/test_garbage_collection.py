"""Test when nodes delete unused chunks, and that a wrong or empty database never makes them delete anything."""

from __future__ import annotations

import os
import shutil
import sqlite3
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from typing import TYPE_CHECKING, Any

import grpc
import pytest

from cloudgrpc.common.chunks.base import compute_checksum
from cloudgrpc.common.network import rpc
from cloudgrpc.core.backups.node_backups import DISK_TEST_ID
from cloudgrpc.errors import Exit
from cloudgrpc.pb import cloud_storage_pb2 as pb
from cloudgrpc.pb import cloud_storage_pb2_grpc as stubs
from support.clients.grpc_user import rejected
from support.faults.backdating import YEAR_US, backdate_chunk, expire_grace_periods, wait_collected, wait_offline
from support.processes.program import HOST, ClusterProcess, free_port

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable
    from pathlib import Path

    from support.clients.grpc_user import GrpcUser
    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow

SMALL = 2_000
FILES = 130  # enough to keep one unknown file below 1% of a node's files, the level that stops garbage collection
GRACE_US = 3_600_000_000
ALMOST_GRACE_US = GRACE_US - 900_000_000
NODES = ("node1", "node2")
SECRET = "known to all processes of this cluster"
SETTINGS: dict[str, Any] = {
    "cluster_secret": SECRET,
    "upkeep_grace_s": GRACE_US / 1_000_000,
    "upkeep_inventory_s": 0.5,
    "upkeep_repair_delay_s": 600,
}


@pytest.fixture(scope="module")
def cluster(make_shared_cluster: Callable[..., LocalCluster]) -> LocalCluster:
    """Start two nodes, both of which store every chunk."""
    return make_shared_cluster(nodes=len(NODES), **SETTINGS)


@pytest.fixture(scope="module")
def alice(cluster: LocalCluster) -> GrpcUser:
    """Create a user with enough files that a single unknown file is less than 1% of a node's files."""
    alice = cluster.enroll("alice@example.com")
    with ThreadPoolExecutor(8) as threads:
        list(threads.map(lambda number: alice.upload(f"{number}.txt", os.urandom(SMALL)), range(FILES)))
    return alice


def test_deleted_file_chunks_are_removed_from_all_nodes_only_after_grace_period(
    cluster: LocalCluster, alice: GrpcUser
) -> None:
    file_id, chunk_id = upload_small_file(alice, "unwanted.txt")
    used, _ = cluster.used_bytes(alice.email)
    alice.delete(file_id, permanent=True)
    assert cluster.used_bytes(alice.email) == (used - SMALL, 0)
    backdate_chunk(cluster, chunk_id, ALMOST_GRACE_US)
    wait_for_gc_run(cluster, alice)
    assert cluster.holders(chunk_id) == list(NODES)
    backdate_chunk(cluster, chunk_id, GRACE_US - ALMOST_GRACE_US)
    cluster.wait(lambda: not cluster.holders(chunk_id), what="both copies deleted")


def test_unknown_file_is_deleted_one_grace_period_after_discovery_despite_mtime(
    cluster: LocalCluster, alice: GrpcUser
) -> None:
    since = last_event_id(cluster)
    (stray,) = plant_strays(cluster, "node1", 1)
    noticed = f"SELECT 1 FROM stray WHERE chunk_id = '{stray.name}' AND doomed_at IS NULL"
    cluster.wait(lambda: cluster.rows(noticed), what="the file being noticed")
    backdate_chunk(cluster, stray.name, ALMOST_GRACE_US)
    wait_for_gc_run(cluster, alice)
    assert stray.exists()
    backdate_chunk(cluster, stray.name, GRACE_US - ALMOST_GRACE_US)
    cluster.wait(lambda: not stray.exists(), what="the unknown file deleted")
    assert gc_events(cluster, since) == []


def test_many_unknown_files_stop_garbage_collection_on_node_until_removed(
    cluster: LocalCluster, alice: GrpcUser
) -> None:
    since, strays = last_event_id(cluster), plant_strays(cluster, "node1", 3)
    stopped = [("collecting.stopped", "node1")]
    cluster.wait(lambda: gc_events(cluster, since) == stopped, what="collecting to stop")
    file_id, chunk_id = upload_small_file(alice, "orphan.txt")
    alice.delete(file_id, permanent=True)
    wait_collected(
        cluster, lambda: cluster.holders(chunk_id) == ["node1"], "the orphan deleted where collecting goes on"
    )
    wait_for_inventories(cluster)
    assert cluster.holders(chunk_id) == ["node1"]
    assert all(stray.exists() for stray in strays)

    for stray in strays:
        stray.unlink()
    cluster.wait(lambda: not cluster.holders(chunk_id), what="the orphan deleted here, too")
    assert gc_events(cluster, since) == [*stopped, ("collecting.resumed", "node1")]


def test_older_database_does_not_delete_files_unknown_to_it(cluster: LocalCluster, alice: GrpcUser) -> None:
    older, newer = cluster.folder / "older.sqlite3", cluster.folder / "newer.sqlite3"
    since = last_event_id(cluster)  # read this first: the older database will reuse the IDs of later events
    back_up(cluster, older)
    newest = {name: upload_small_file(alice, name)[1] for name in ("new1.txt", "new2.txt", "new3.txt")}
    cluster.stop_gateway()
    back_up(cluster, newer)
    replace_database(cluster, older)
    cluster.start_gateway()
    stopped = {("collecting.stopped", node) for node in NODES}
    cluster.wait(lambda: set(gc_events(cluster, since)) == stopped, what="collecting to stop")
    expire_grace_periods(cluster)
    for _ in range(2):  # garbage collection runs several times in between
        wait_for_inventories(cluster)
    assert [cluster.holders(chunk_id) for chunk_id in newest.values()] == [list(NODES)] * 3

    cluster.stop_gateway()
    replace_database(cluster, newer)
    cluster.start_gateway()
    cluster.wait(lambda: try_call(lambda: len(read_all(alice, newest))) == 3, what="the new files being readable")


def test_empty_or_foreign_database_causes_no_deletions_on_nodes(cluster: LocalCluster, alice: GrpcUser) -> None:
    """A node belongs to the first cluster it joined. An empty database waits for that cluster's backup."""
    right = cluster.folder / "right.sqlite3"
    cluster.stop_gateway()
    back_up(cluster, right)
    before = {node: read_folder(cluster.node_folder(node)) for node in NODES}
    for path in cluster.data.glob("metadata.sqlite3*"):
        path.unlink()
    cluster.start_gateway()
    cluster.wait(lambda: cluster.online() == list(NODES), what="the nodes at the empty gateway")
    assert cluster.rows("SELECT count(*) FROM cluster WHERE restored_at IS NOT NULL") == [(1,)]

    cluster.kill("gateway", "node1")
    # A new database that is still waiting for a backup may take on the node's cluster ID. Make this one belong to a
    # different, running cluster instead.
    cluster.change(f"UPDATE cluster SET cluster_id = '{'f' * 32}', restored_at = NULL")
    cluster.start_gateway()
    assert cluster.start_node("node1", ready=False).wait() == Exit.NOT_NOW
    assert "belongs to cluster" in read_stderr(cluster.node("node1"))
    assert {node: read_folder(cluster.node_folder(node)) for node in NODES} == before

    cluster.stop_gateway()
    replace_database(cluster, right)
    cluster.start_gateway()
    cluster.start_node("node1")
    cluster.wait(lambda: try_call(lambda: read_all(alice, alice.names())), what="every file being readable")


def test_node_with_wrong_secret_is_rejected_with_clear_error(cluster: LocalCluster, alice: GrpcUser) -> None:
    outsider = cluster.start_node(
        "stranger", ready=False, data=cluster.folder / "stranger", cluster_secret="not the secret of this cluster"
    )
    assert outsider.wait() == Exit.NOT_SIGNED_IN
    assert "doesn't have this cluster's secret" in read_stderr(outsider)
    assert cluster.rows("SELECT 1 FROM node WHERE node_id = 'stranger'") == []


@pytest.mark.parametrize("chunk_id", ["../../precious", "..", "", "a/../../../precious", "A" * 32, "a" * 31, "a" * 33])
def test_invalid_chunk_id_is_rejected_before_reaching_filesystem(
    cluster: LocalCluster, alice: GrpcUser, chunk_id: str
) -> None:
    precious = cluster.data / "precious"
    precious.write_text("kept")
    before = set(list_paths(cluster.data))
    calls = {
        "StoreChunk": pb.StoreChunkRequest(chunk_id=chunk_id, chunk_data=b"x", checksum=compute_checksum(b"x")),
        "RetrieveChunk": pb.RetrieveChunkRequest(chunk_id=chunk_id),
        "DeleteChunk": pb.DeleteChunkRequest(chunk_id=chunk_id),
        "DeleteChunks": pb.DeleteChunksRequest(chunk_ids=[chunk_id]),
    }
    with closing(grpc.insecure_channel(f"{HOST}:{cluster.node_port('node1')}")) as channel:
        for method, request in calls.items():
            with rejected("INVALID_ARGUMENT", "invalid_field"):
                getattr(stubs.NodeServiceStub(channel), method)(
                    request, timeout=10, metadata=((rpc.SECRET_KEY, SECRET),)
                )
    assert precious.read_text() == "kept"
    assert set(list_paths(cluster.data)) == before


@pytest.mark.release
def test_node_id_takeover_waits_until_old_node_is_offline_then_repairs_chunks(
    make_cluster: Callable[..., LocalCluster],
) -> None:
    cluster = make_cluster(nodes=2, cluster_secret=SECRET)
    alice, data = cluster.enroll("alice@example.com"), os.urandom(SMALL)
    file_id = alice.upload("file.txt", data).file_id
    (chunk_id,) = cluster.chunks_of(file_id)
    first = get_instance_id(cluster, "node1")
    newcomer = start_duplicate_node(cluster, "node1")
    cluster.wait(
        lambda: "online node with a different data folder" in newcomer.err.read_text(),
        what="the newcomer being refused",
    )
    assert newcomer.is_running
    assert (get_instance_id(cluster, "node1"), cluster.holders(chunk_id)) == (first, list(NODES))

    cluster.kill("node1")
    wait_offline(cluster, "node1")
    chunk_file = cluster.folder / "beside" / "node_storage_node1" / chunk_id[:2] / chunk_id
    cluster.wait(chunk_file.exists, what="the copy made again on the newcomer")
    assert get_instance_id(cluster, "node1") != first
    assert cluster.rows("SELECT count(*) FROM event WHERE kind = 'node.replaced'") == [(1,)]
    cluster.kill("node2")
    cluster.wait(lambda: try_call(lambda: alice.download(file_id)) == data, what="the file from the newcomer")


@pytest.mark.release
def test_setup_disk_test_does_not_pause_cleanup_on_empty_node(make_cluster) -> None:
    cluster = make_cluster(nodes=1, **SETTINGS)
    (cluster.node_folder("node1") / DISK_TEST_ID[:2] / DISK_TEST_ID).write_bytes(b"disk test")
    wait_for_inventories(cluster)
    assert gc_events(cluster, since=0) == []


def upload_small_file(user: GrpcUser, name: str) -> tuple[str, str]:
    """Upload a single-chunk file and return its file ID and chunk ID."""
    file_id = user.upload(name, os.urandom(SMALL)).file_id
    (chunk_id,) = user.cluster.chunks_of(file_id)
    return file_id, chunk_id


def plant_strays(cluster: LocalCluster, node: str, count: int) -> list[Path]:
    """Create backdated chunk files that aren't in the database."""
    template = next(iter(cluster.chunk_files(node).values()))
    planted = []
    for _ in range(count):
        chunk_id = os.urandom(16).hex()
        path = cluster.node_folder(node) / chunk_id[:2] / chunk_id
        shutil.copy(template, path)
        os.utime(path, (1_000_000_000, 1_000_000_000))
        planted.append(path)
    return planted


def wait_for_inventories(cluster: LocalCluster) -> None:
    after = time.time_ns() // 1000

    def taken() -> bool:
        return all(at and at > after for (at,) in cluster.rows("SELECT inventory_at FROM node"))

    cluster.wait(taken, what="an inventory of every node")


def wait_for_gc_run(cluster: LocalCluster, user: GrpcUser) -> None:
    """Wait for a garbage collection run.

    To detect one, delete a file, expire its grace period and wait until its chunk is gone.
    """
    file_id, chunk_id = upload_small_file(user, "another.txt")
    user.delete(file_id, permanent=True)
    backdate_chunk(cluster, chunk_id, YEAR_US)
    cluster.wait(lambda: not cluster.holders(chunk_id), what="another file's chunk deleted")


def last_event_id(cluster: LocalCluster) -> int:
    ((last,),) = cluster.rows("SELECT max(event_id) FROM event")
    return int(last)


def gc_events(cluster: LocalCluster, since: int) -> list[tuple[str, str]]:
    query = f"SELECT kind, node_id FROM event WHERE kind LIKE 'collecting.%' AND event_id > {since} ORDER BY event_id"
    return [(kind, node) for kind, node in cluster.rows(query)]


def back_up(cluster: LocalCluster, target: Path) -> None:
    with (
        closing(sqlite3.connect(cluster.data / "metadata.sqlite3")) as source,
        closing(sqlite3.connect(target)) as copy,
    ):
        source.backup(copy)


def replace_database(cluster: LocalCluster, source: Path) -> None:
    for path in cluster.data.glob("metadata.sqlite3*"):
        path.unlink()
    shutil.copy(source, cluster.data / "metadata.sqlite3")
    with closing(sqlite3.connect(cluster.data / "metadata.sqlite3")) as database, database:
        # otherwise the gateway would wait for the previous gateway's lease to expire
        database.execute("DELETE FROM lease")


def read_all(user: GrpcUser, names: Iterable[str]) -> list[bytes]:
    wanted = set(names)
    return [user.download(entry.file_id) for entry in user.ls().files if entry.filename in wanted]


def try_call(call: Callable[[], object]) -> object:
    """Return the result of a call, or "" if it fails."""
    try:
        return call()
    except grpc.RpcError:
        return ""


def read_folder(folder: Path) -> dict[str, bytes]:
    return {str(path.relative_to(folder)): path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def list_paths(folder: Path) -> list[str]:
    """Return all paths except temporary files and the database."""
    return [str(path) for path in folder.rglob("*") if path.parent.name != "tmp" and "metadata" not in path.name]


def read_stderr(program: ClusterProcess) -> str:
    return program.err.read_text()


def get_instance_id(cluster: LocalCluster, node: str) -> str:
    return str(cluster.rows(f"SELECT instance_id FROM node WHERE node_id = '{node}'")[0][0])


def start_duplicate_node(cluster: LocalCluster, node: str) -> ClusterProcess:
    """Start a second process with this node's ID and a separate data folder."""
    args = ["node", node, str(free_port()), "2", "--host", HOST, "--gateway", cluster.address]
    args += ["--data-dir", str(cluster.folder / "beside")]
    program = cluster.programs["beside"] = ClusterProcess("beside", args, cluster.environment(), cluster.logs)
    program.start()
    return program
