"""Test the limits on node space that doesn't count towards any quota.

That space is used by unacknowledged direct uploads, resent chunks, and aborted or deleted uploads.
"""

from __future__ import annotations

import os
import time
import uuid
from contextlib import suppress
from typing import TYPE_CHECKING

import grpc
import pytest

from cloudgrpc.core.accounts.item_limits import DELETED_CHUNKS
from cloudgrpc.core.encryption.sealing import TAG_BYTES
from cloudgrpc.core.replication.pool import check_interval_bytes, compute_unused_limit_bytes
from cloudgrpc.core.transfers.chunking import CHUNK_BYTES
from cloudgrpc.pb import cloud_storage_pb2 as pb
from quota.test_item_limits import SERIES
from support.clients.admin_cli import admin
from support.clients.cookie_client import CookieClient
from support.clients.dav_client import DavClient
from support.clients.direct_client import call, connect_client, request_chunk, send_to_one_node, wait_for_direct_nodes
from support.clients.grpc_user import CALL_S, rejected, small_file
from support.clusters.cluster import LocalCluster
from support.clusters.settings import IDLE
from support.processes.program import free_port
from uploads.test_http_uploads import TusClientUpload

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

    from support.clients.grpc_user import GrpcUser

pytestmark = pytest.mark.slow

MIB = 1 << 20
FILM = os.urandom(3 * CHUNK_BYTES)
ENCRYPTED_CHUNK = bytes(CHUNK_BYTES + TAG_BYTES)
QUOTA = 13 * MIB
MAX_STORED_BYTES = QUOTA + compute_unused_limit_bytes(QUOTA) + check_interval_bytes(QUOTA) + len(FILM)  # per node
ROUNDS = 9  # uploads of `FILM`, which add up to well over `MAX_STORED_BYTES`
# Maintenance is disabled, so only the uploads themselves can free space.
SETTINGS = {
    **IDLE,
    "cluster_heartbeat_s": 0.5,
    "drive_silence_s": 3,
    "drive_new_account_mb": 13,
    "drive_overcommit": 99,
}


def run_cluster(folder: Path, nodes: int, capacity_mb: int, **overrides: float) -> Iterator[LocalCluster]:
    cluster = LocalCluster(
        folder, nodes=nodes, capacity_gb=capacity_mb / 1024, web_port=free_port(), **SETTINGS | overrides
    )
    try:
        yield cluster.start()
    finally:
        cluster.close()


# Not shared between tests: without maintenance, a gateway trusts its clock for only a minute, and then stops deleting
# expired data.
@pytest.fixture
def large_cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[LocalCluster]:
    yield from run_cluster(tmp_path_factory.mktemp("large"), 3, 1024)


@pytest.fixture
def small_cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[LocalCluster]:
    """Start two nodes that `FILM` nearly fills.

    The heartbeat interval is long because uploads wait only two heartbeats for space to be freed.
    """
    yield from run_cluster(tmp_path_factory.mktemp("small"), 2, 14, cluster_heartbeat_s=4, drive_silence_s=5)


def enroll_user(cluster: LocalCluster) -> GrpcUser:
    user = cluster.enroll(f"{uuid.uuid4().hex}@example.org")
    wait_for_direct_nodes(user)
    return user


def total_chunk_bytes(cluster: LocalCluster) -> int:
    """Return the total size of the chunks on the nodes, counting each chunk once."""
    files = {name: path for node_id in cluster.online() for name, path in cluster.chunk_files(node_id).items()}
    return sum(path.stat().st_size for path in files.values())


def cancel(user: GrpcUser, upload_id: str) -> None:
    request = pb.CancelUploadRequest(session_token=user.token, upload_id=upload_id)
    user.cluster.uploads.CancelUpload(request, timeout=CALL_S)


def put(user: GrpcUser, upload_id: str, data: bytes = FILM) -> None:
    header = pb.PutChunksHeader(session_token=user.token, upload_id=upload_id, first=0, count=3)
    pieces = [pb.PutChunksRequest(chunk_data=data[start : start + MIB]) for start in range(0, len(data), MIB)]
    user.cluster.uploads.PutChunks(iter([pb.PutChunksRequest(header=header), *pieces]), timeout=CALL_S)


def get_tickets(user: GrpcUser, upload_id: str) -> list[pb.ChunkTickets]:
    return list(call(user, "GetUploadTickets", upload_id=upload_id, first=0, count=3).chunks)


def send_without_receipts(user: GrpcUser) -> Iterator[None]:
    upload_id = user.begin("film", len(FILM))
    while True:
        for chunk in get_tickets(user, upload_id):
            for ticket in chunk.tickets:
                request_chunk(ticket, chunk.chunk_id, ENCRYPTED_CHUNK)
        yield


def send_unreported_copy(user: GrpcUser) -> Iterator[None]:
    while True:
        upload_id = user.begin("film", len(FILM))
        for chunk in get_tickets(user, upload_id):
            for ticket in chunk.tickets:
                request_chunk(ticket, chunk.chunk_id, ENCRYPTED_CHUNK)
            call(user, "RecordReceipts", upload_id=upload_id, chunks=[send_to_one_node(chunk, ENCRYPTED_CHUNK)])
        cancel(user, upload_id)
        yield


def send_again(user: GrpcUser) -> Iterator[None]:
    upload_id = user.begin("film", len(FILM))
    while True:
        put(user, upload_id)
        yield


def send_too_little(user: GrpcUser) -> Iterator[None]:
    while True:
        with suppress(grpc.RpcError):
            user.upload("film", FILM, size=len(FILM) + 1)
        yield


def upload_and_delete(user: GrpcUser) -> Iterator[None]:
    while True:
        user.delete(user.upload("film", FILM).file_id, permanent=True)
        yield


def upload_batches_and_delete(user: GrpcUser) -> Iterator[None]:
    while True:
        folder_id = user.mkdir("folder")
        for batch in range(6):
            files = [small_file(f"{batch}-{number}", FILM[: MIB // 4], folder=folder_id) for number in range(7)]
            assert all(outcome.file_id for outcome in user.upload_small(*files))
        user.delete(folder_id, permanent=True)
        yield


@pytest.mark.parametrize(
    "loop",
    [
        send_without_receipts,
        send_unreported_copy,
        send_again,
        send_too_little,
        upload_and_delete,
        upload_batches_and_delete,
    ],
)
def test_unused_chunks_stay_within_limit_and_admin_can_reclaim_them(
    large_cluster: LocalCluster, loop: Callable[[GrpcUser], Iterator[None]]
) -> None:
    user = enroll_user(large_cluster)
    admin(large_cluster, "reclaim", "--yes")
    before, rounds = total_chunk_bytes(large_cluster), loop(user)
    for _ in range(ROUNDS):
        next(rounds)
        assert total_chunk_bytes(large_cluster) - before <= MAX_STORED_BYTES
    for (upload_id,) in large_cluster.rows("SELECT upload_id FROM upload WHERE state = 'open' AND is_resumable"):
        cancel(user, upload_id)
    large_cluster.wait(lambda: large_cluster.used_bytes(user.email) == (0, 0))
    assert "Freed" in admin(large_cluster, "reclaim", "--yes")
    assert total_chunk_bytes(large_cluster) == before


def execute_sql(cluster: LocalCluster, statement: str) -> None:
    with cluster.transaction("rw") as cursor:
        cursor.execute(statement)


def count_chunk_rows(user: GrpcUser) -> int:
    return int(user.cluster.rows(f"SELECT COUNT(*) FROM chunk WHERE account_id = '{user.user_id}'")[0][0])


def test_announced_but_unsent_chunks_leave_no_rows(large_cluster: LocalCluster) -> None:
    user = enroll_user(large_cluster)
    strays = large_cluster.rows("SELECT COUNT(*) FROM stray")
    with pytest.raises(grpc.RpcError):
        user.upload("film", b"", size=len(FILM))
    upload_id = user.begin("film", len(FILM))
    for _ in range(2):
        with pytest.raises(grpc.RpcError):
            put(user, upload_id, b"")
    cancel(user, upload_id)
    assert (count_chunk_rows(user), large_cluster.rows("SELECT COUNT(*) FROM stray")) == (0, strays)


def test_uploads_are_rejected_while_account_has_too_many_deleted_chunk_rows(large_cluster: LocalCluster) -> None:
    user, limit = enroll_user(large_cluster), DELETED_CHUNKS.for_quota(QUOTA)
    execute_sql(
        large_cluster,
        "INSERT INTO chunk (chunk_id, length, checksum, created_at, unreferenced_at, account_id) "
        f"SELECT 'gone' || n, 1, '', 1, {time.time_ns() // 1000}, '{user.user_id}' FROM {SERIES.format(limit + 9)}",
    )
    user.upload("first", FILM[:CHUNK_BYTES])
    with rejected("RESOURCE_EXHAUSTED", "too_much_deleted"):
        user.upload_small(small_file("second", b"x"))
    assert count_chunk_rows(user) == limit + 9
    enroll_user(large_cluster).upload("film", FILM)
    execute_sql(large_cluster, f"UPDATE node SET inventory_at = {time.time_ns() // 1000}")
    execute_sql(large_cluster, f"UPDATE chunk SET unreferenced_at = 1 WHERE account_id = '{user.user_id}'")
    assert user.upload_small(small_file("second", b"x"))[0].file_id
    assert count_chunk_rows(user) <= limit


def test_upload_does_not_wait_for_cleanup_of_other_accounts(large_cluster: LocalCluster) -> None:
    user, other = enroll_user(large_cluster), enroll_user(large_cluster)
    other.delete(other.mkdir("folder"), permanent=True)
    user.upload("film", FILM)
    assert large_cluster.rows(f"SELECT 1 FROM entry WHERE account_id = '{other.user_id}' AND purged_at IS NOT NULL")


def test_upload_ticket_cannot_recreate_deleted_chunk(large_cluster: LocalCluster) -> None:
    user = enroll_user(large_cluster)
    upload_id = user.begin("film", len(FILM))
    chunk = get_tickets(user, upload_id)[0]
    cancel(user, upload_id)
    admin(large_cluster, "reclaim", "--yes")
    assert {request_chunk(ticket, chunk.chunk_id, ENCRYPTED_CHUNK)[0] for ticket in chunk.tickets} == {409}


def upload_by_stream(user: GrpcUser, _: Path) -> None:
    user.upload("film", FILM)


def upload_by_library(user: GrpcUser, folder: Path) -> None:
    (folder / "film").write_bytes(FILM)
    with connect_client(user) as (transfers, _):
        transfers.upload_file(folder / "film")


def upload_by_tus(user: GrpcUser, _: Path) -> None:
    TusClientUpload(CookieClient(user), FILM, "film").finish()


def upload_by_webdav(user: GrpcUser, _: Path) -> None:
    DavClient(user)("PUT", "/film", 201, FILM)


@pytest.mark.parametrize("upload", [upload_by_stream, upload_by_library, upload_by_tus, upload_by_webdav])
def test_upload_to_full_nodes_waits_for_deleted_file_to_be_freed(
    small_cluster: LocalCluster, upload: Callable[[GrpcUser, Path], None], tmp_path: Path
) -> None:
    user = enroll_user(small_cluster)
    admin(small_cluster, "reclaim", "--yes")
    user.delete(user.upload("earlier", FILM).file_id, permanent=True)
    upload(user, tmp_path)
    file_id = user.resolve("/film").file.file_id
    try:
        assert user.download(file_id) == FILM
    finally:
        user.delete(file_id, permanent=True)


def test_full_nodes_free_unacknowledged_chunks_for_another_user(small_cluster: LocalCluster) -> None:
    admin(small_cluster, "reclaim", "--yes")
    user, other = enroll_user(small_cluster), enroll_user(small_cluster)
    upload_id = user.begin("film", len(FILM))
    small_cluster.wait(lambda: get_tickets(user, upload_id), what="tickets")
    for chunk in get_tickets(user, upload_id):
        assert [request_chunk(ticket, chunk.chunk_id, ENCRYPTED_CHUNK)[0] for ticket in chunk.tickets] == [200, 200]
    cancel(user, upload_id)
    folder_id = other.mkdir("folder")
    for batch in range(2):
        files = [small_file(f"{batch}-{number}", FILM[: MIB // 4], folder=folder_id) for number in range(7)]
        assert all(outcome.file_id for outcome in other.upload_small(*files))
    other.delete(folder_id, permanent=True)
