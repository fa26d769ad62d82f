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

from cloudgrpc.core.accounts.items import DELETED_CHUNKS
from cloudgrpc.core.encryption.sealing import TAG_BYTES
from cloudgrpc.core.replication.pool import unchecked_bytes, unused_limit_bytes
from cloudgrpc.core.transfers.chunking import CHUNK_BYTES
from cloudgrpc.pb import cloud_storage_pb2 as pb
from quota.test_item_limits import SERIES
from support.clients.admin_cli import admin
from support.clients.cookie_client import Browser
from support.clients.dav_client import Dav
from support.clients.direct_client import ask, call, connected, deliver, wait_for_direct_nodes
from support.clients.grpc_user import CALL_S, refused, small_file
from support.cluster import Cluster
from support.program import free_port
from support.settings import CALM
from uploads.test_http_uploads import Upload

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

    from support.clients.grpc_user import User

pytestmark = pytest.mark.slow

MIB = 1 << 20
FILM = os.urandom(3 * CHUNK_BYTES)
SEALED = bytes(CHUNK_BYTES + TAG_BYTES)
QUOTA = 13 * MIB
BOUND = QUOTA + unused_limit_bytes(QUOTA) + unchecked_bytes(QUOTA) + len(FILM)  # per node
ROUNDS = 9  # uploads of `FILM`, which add up to well over `BOUND`
# Maintenance is disabled, so only the uploads themselves can free space.
SETTINGS = {
    **CALM,
    "cluster_heartbeat_s": 0.5,
    "drive_silence_s": 3,
    "drive_new_account_mb": 13,
    "drive_overcommit": 99,
}


def started(folder: Path, nodes: int, capacity_mb: int, **changed: float) -> Iterator[Cluster]:
    cluster = Cluster(folder, nodes=nodes, capacity_gb=capacity_mb / 1024, web_port=free_port(), **SETTINGS | changed)
    try:
        yield cluster.start()
    finally:
        cluster.close()


# Not shared between tests: without maintenance, a gateway trusts its clock for only a minute, and then stops deleting
# expired data.
@pytest.fixture
def large(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    yield from started(tmp_path_factory.mktemp("large"), 3, 1024)


@pytest.fixture
def small(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    """Start two nodes that `FILM` nearly fills.

    The heartbeat interval is long because uploads wait only two heartbeats for space to be freed.
    """
    yield from started(tmp_path_factory.mktemp("small"), 2, 14, cluster_heartbeat_s=4, drive_silence_s=5)


def someone(cluster: Cluster) -> User:
    user = cluster.enroll(f"{uuid.uuid4().hex}@example.org")
    wait_for_direct_nodes(user)
    return user


def on_nodes(cluster: Cluster) -> int:
    """Return the total size of the chunks on the nodes, counting each chunk once."""
    files = {name: path for node_id in cluster.online() for name, path in cluster.chunk_files(node_id).items()}
    return sum(path.stat().st_size for path in files.values())


def cancel(user: User, upload_id: str) -> None:
    request = pb.CancelUploadRequest(session_token=user.token, upload_id=upload_id)
    user.cluster.uploads.CancelUpload(request, timeout=CALL_S)


def put(user: User, upload_id: str, data: bytes = FILM) -> None:
    header = pb.PutChunksHeader(session_token=user.token, upload_id=upload_id, first=0, count=3)
    pieces = [pb.PutChunksRequest(chunk_data=data[start : start + MIB]) for start in range(0, len(data), MIB)]
    user.cluster.uploads.PutChunks(iter([pb.PutChunksRequest(header=header), *pieces]), timeout=CALL_S)


def tickets(user: User, upload_id: str) -> list[pb.ChunkTickets]:
    return list(call(user, "GetUploadTickets", upload_id=upload_id, first=0, count=3).chunks)


def send_without_receipts(user: User) -> Iterator[None]:
    upload_id = user.begin("film", len(FILM))
    while True:
        for chunk in tickets(user, upload_id):
            for ticket in chunk.tickets:
                ask(ticket, chunk.chunk_id, SEALED)
        yield


def hide_a_copy(user: User) -> Iterator[None]:
    while True:
        upload_id = user.begin("film", len(FILM))
        for chunk in tickets(user, upload_id):
            for ticket in chunk.tickets:
                ask(ticket, chunk.chunk_id, SEALED)
            call(user, "RecordReceipts", upload_id=upload_id, chunks=[deliver(chunk, SEALED)])
        cancel(user, upload_id)
        yield


def send_again(user: User) -> Iterator[None]:
    upload_id = user.begin("film", len(FILM))
    while True:
        put(user, upload_id)
        yield


def send_too_little(user: User) -> Iterator[None]:
    while True:
        with suppress(grpc.RpcError):
            user.upload("film", FILM, size=len(FILM) + 1)
        yield


def upload_and_delete(user: User) -> Iterator[None]:
    while True:
        user.delete(user.upload("film", FILM).file_id, permanent=True)
        yield


def upload_batches_and_delete(user: User) -> Iterator[None]:
    while True:
        folder_id = user.mkdir("folder")
        for batch in range(6):
            files = [small_file(f"{batch}-{number}", FILM[: MIB // 4], folder=folder_id) for number in range(7)]
            assert all(outcome.file_id for outcome in user.upload_small(*files))
        user.delete(folder_id, permanent=True)
        yield


@pytest.mark.parametrize(
    "loop",
    [send_without_receipts, hide_a_copy, send_again, send_too_little, upload_and_delete, upload_batches_and_delete],
)
def test_no_loop_takes_more_than_the_limit_and_an_operator_can_free_it_all(
    large: Cluster, loop: Callable[[User], Iterator[None]]
) -> None:
    user = someone(large)
    admin(large, "reclaim", "--yes")
    before, rounds = on_nodes(large), loop(user)
    for _ in range(ROUNDS):
        next(rounds)
        assert on_nodes(large) - before <= BOUND
    for (upload_id,) in large.rows("SELECT upload_id FROM upload WHERE state = 'open' AND is_resumable"):
        cancel(user, upload_id)
    large.wait(lambda: large.used_bytes(user.email) == (0, 0))
    assert "Freed" in admin(large, "reclaim", "--yes")
    assert on_nodes(large) == before


def change_all(cluster: Cluster, statement: str) -> None:
    with cluster.transaction("rw") as cursor:
        cursor.execute(statement)


def unused_rows(user: User) -> int:
    return int(user.cluster.rows(f"SELECT COUNT(*) FROM chunk WHERE account_id = '{user.user_id}'")[0][0])


def test_chunks_that_were_announced_but_never_sent_leave_no_rows(large: Cluster) -> None:
    user = someone(large)
    strays = large.rows("SELECT COUNT(*) FROM stray")
    with pytest.raises(grpc.RpcError):
        user.upload("film", b"", size=len(FILM))
    upload_id = user.begin("film", len(FILM))
    for _ in range(2):
        with pytest.raises(grpc.RpcError):
            put(user, upload_id, b"")
    cancel(user, upload_id)
    assert (unused_rows(user), large.rows("SELECT COUNT(*) FROM stray")) == (0, strays)


def test_uploads_wait_while_an_account_has_too_many_rows_of_deleted_chunks(large: Cluster) -> None:
    user, limit = someone(large), DELETED_CHUNKS.of(QUOTA)
    change_all(
        large,
        "INSERT INTO chunk (chunk_id, length, checksum, created_at, unreferenced_at, account_id) "
        f"SELECT 'gone' || n, 1, '', 1, {time.time_ns() // 1000}, '{user.user_id}' FROM {SERIES.format(limit + 9)}",
    )
    user.upload("first", FILM[:CHUNK_BYTES])
    with refused("RESOURCE_EXHAUSTED", "too_much_deleted"):
        user.upload_small(small_file("second", b"x"))
    assert unused_rows(user) == limit + 9
    someone(large).upload("film", FILM)
    change_all(large, f"UPDATE node SET inventory_at = {time.time_ns() // 1000}")
    change_all(large, f"UPDATE chunk SET unreferenced_at = 1 WHERE account_id = '{user.user_id}'")
    assert user.upload_small(small_file("second", b"x"))[0].file_id
    assert unused_rows(user) <= limit


def test_an_upload_does_not_wait_for_the_removal_of_what_others_have_deleted(large: Cluster) -> None:
    user, other = someone(large), someone(large)
    other.delete(other.mkdir("folder"), permanent=True)
    user.upload("film", FILM)
    assert large.rows(f"SELECT 1 FROM entry WHERE account_id = '{other.user_id}' AND purged_at IS NOT NULL")


def test_a_ticket_does_not_bring_back_a_deleted_chunk(large: Cluster) -> None:
    user = someone(large)
    upload_id = user.begin("film", len(FILM))
    chunk = tickets(user, upload_id)[0]
    cancel(user, upload_id)
    admin(large, "reclaim", "--yes")
    assert {ask(ticket, chunk.chunk_id, SEALED)[0] for ticket in chunk.tickets} == {409}


def by_stream(user: User, _: Path) -> None:
    user.upload("film", FILM)


def by_library(user: User, folder: Path) -> None:
    (folder / "film").write_bytes(FILM)
    with connected(user) as (transfers, _):
        transfers.upload_file(folder / "film")


def by_tus(user: User, _: Path) -> None:
    Upload(Browser(user), FILM, "film").finish()


def by_webdav(user: User, _: Path) -> None:
    Dav(user)("PUT", "/film", 201, FILM)


@pytest.mark.parametrize("upload", [by_stream, by_library, by_tus, by_webdav])
def test_an_upload_waits_until_a_deleted_file_has_left_the_full_nodes(
    small: Cluster, upload: Callable[[User, Path], None], tmp_path: Path
) -> None:
    user = someone(small)
    admin(small, "reclaim", "--yes")
    user.delete(user.upload("earlier", FILM).file_id, permanent=True)
    upload(user, tmp_path)
    file_id = user.resolve("/film").file.file_id
    try:
        assert user.download(file_id) == FILM
    finally:
        user.delete(file_id, permanent=True)


def test_full_nodes_free_what_was_sent_without_receipts_for_somebody_else(small: Cluster) -> None:
    admin(small, "reclaim", "--yes")
    user, other = someone(small), someone(small)
    upload_id = user.begin("film", len(FILM))
    small.wait(lambda: tickets(user, upload_id), what="tickets")
    for chunk in tickets(user, upload_id):
        assert [ask(ticket, chunk.chunk_id, SEALED)[0] for ticket in chunk.tickets] == [200, 200]
    cancel(user, upload_id)
    folder_id = other.mkdir("folder")
    for batch in range(2):
        files = [small_file(f"{batch}-{number}", FILM[: MIB // 4], folder=folder_id) for number in range(7)]
        assert all(outcome.file_id for outcome in other.upload_small(*files))
    other.delete(folder_id, permanent=True)
