"""Test that compression saves disk space on the nodes and is otherwise transparent."""

from __future__ import annotations

import hashlib
import io
import zipfile
from contextlib import suppress
from typing import TYPE_CHECKING

import pytest

from apps.test_chunking import ChunkedUploadFolder
from backups.test_lost_gateway import lose_gateway
from cloudgrpc.core.encryption.sealing import TAG_BYTES
from cloudgrpc.core.units import format_size
from cloudgrpc.node.stores.disk import HEADER
from cloudgrpc.pb import cloud_storage_pb2 as pb
from encryption.test_encryption_at_rest import restart_gateway
from support.clients.admin_cli import admin, admin_json
from support.clients.app_client import SyncAppClient
from support.clients.cookie_client import CookieClient
from support.clients.dav_client import DavClient
from support.clients.file_transfers import CHUNK, MIB, PartialUpload, compressible_content, content, digest, new_user
from support.clients.grpc_user import CALL_S, small_file
from support.clusters.settings import IDLE
from uploads.test_http_uploads import TusClientUpload

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from support.clients.grpc_user import GrpcUser
    from support.clusters.cluster import LocalCluster

NOTE, BOOK = compressible_content(20_000), compressible_content(CHUNK + 100_000)


def stored_size(user: GrpcUser, name: str) -> int:
    """Return the stored size of one copy of a file, after checking it against the database."""
    cluster, total = user.cluster, 0
    for chunk_id in cluster.chunks_of(user.resolve(f"/{name}").file.file_id):
        length = (cluster.node_folder(cluster.holders(chunk_id)[0]) / chunk_id[:2] / chunk_id).stat().st_size
        assert cluster.rows(f"SELECT length FROM chunk WHERE chunk_id = '{chunk_id}'") == [(length - HEADER.size,)]
        total += length - HEADER.size - TAG_BYTES
    return total


def send_in_parts(app: SyncAppClient, name: str, data: bytes, cut: int, announced: int | None) -> None:
    parts = ChunkedUploadFolder(app, name).begin(
        f"/{name}", **({"OC_Total_Length": str(announced)} if announced else {})
    )
    parts.put(1, data[:cut])
    parts.put(2, data[cut:])
    parts.finish(f"/{name}", OC_Total_Length=str(len(data)))


def test_every_upload_method_compresses_text_and_quota_counts_original_size(anna: GrpcUser) -> None:
    app = SyncAppClient(anna)
    anna.upload("stream", BOOK)
    anna.upload_small(small_file("batch", NOTE))
    resumed = PartialUpload(anna, "resumed", BOOK)
    resumed.put(1, 1)
    assert resumed.status().stored_bytes == len(BOOK) - CHUNK
    resumed.put(0, 1)
    resumed.finish()
    tus = TusClientUpload(CookieClient(anna), BOOK, "tus")
    tus.send(0, MIB)
    tus.send(MIB)
    app("PUT", "/webdav", 201, BOOK)
    send_in_parts(app, "parts", BOOK, 3 * MIB, len(BOOK))
    files = {**dict.fromkeys(["stream", "resumed", "tus", "webdav", "parts"], BOOK), "batch": NOTE}
    for name, data in files.items():
        assert stored_size(anna, name) < len(data) * 0.6, name
        assert anna.download(anna.resolve(f"/{name}").file.file_id) == data
    assert anna.storage().used_bytes == sum(map(len, files.values()))


def test_compressed_file_downloads_by_every_method_and_in_ranges(anna: GrpcUser) -> None:
    folder, dav = anna.mkdir("f"), DavClient(anna)
    book = anna.upload("book", BOOK, folder=folder).file_id
    notes = [file.file_id for file in anna.upload_small(*(small_file(f"n{n}", NOTE, folder=folder) for n in range(8)))]
    request = pb.DownloadFilesRequest(session_token=anna.token, file_ids=notes)
    assert [file.content for file in anna.cluster.files.DownloadFiles(request, timeout=CALL_S).files] == [NOTE] * 8
    assert [dav.read(f"/f/n{number}") for number in range(8)] == [NOTE] * 8
    for start, stop in ((0, 1), (MIB - 1, MIB + 1), (CHUNK - 3, CHUNK + 3), (len(BOOK) - 9, len(BOOK))):
        assert dav("GET", "/f/book", 206, Range=f"bytes={start}-{stop - 1}").content == BOOK[start:stop]
    assert CookieClient(anna).get(f"/files/{book}/book").content == BOOK
    with zipfile.ZipFile(io.BytesIO(CookieClient(anna).get("/zip", params={"id": folder}).content)) as archive:
        assert (archive.read("f/book"), archive.read("f/n7")) == (BOOK, NOTE)
    assert hashlib.sha1(BOOK, usedforsecurity=False).hexdigest() in dav.checksums("/f")["book"]


def test_copies_versions_and_duplicates_share_compressed_chunks(anna: GrpcUser) -> None:
    cluster, friend = anna.cluster, new_user(anna.cluster)
    book = anna.upload("book", BOOK).file_id
    chunks = cluster.chunks_of(book)
    anna.upload("book", b"shorter")
    request = pb.RestoreVersionRequest(session_token=anna.token, file_id=book, version=1)
    cluster.history.RestoreVersion(request, timeout=CALL_S)
    anna.share(book, friend.email)
    copy = pb.CopyFileRequest(session_token=friend.token, file_id=book, new_name="book")
    cluster.files.CopyFile(copy, timeout=CALL_S)
    metadata = pb.FileMetadata(filename="twin", file_size=len(BOOK))
    twin = pb.CopyContentRequest(session_token=anna.token, metadata=metadata, checksum=digest(BOOK))
    cluster.uploads.CopyContent(twin, timeout=CALL_S)
    for user, path in ((anna, "/book"), (anna, "/twin"), (friend, "/book")):
        file_id = user.resolve(path).file.file_id
        assert (cluster.chunks_of(file_id), user.download(file_id)) == (chunks, BOOK)


def test_file_fetched_with_tickets_is_not_compressed_even_if_announced_as_small(anna: GrpcUser) -> None:
    long = compressible_content(2 * CHUNK + 5000)
    anna.upload("long", long)
    send_in_parts(SyncAppClient(anna), "grown", long, CHUNK, CHUNK)
    assert stored_size(anna, "long") == stored_size(anna, "grown") == len(long)
    assert anna.download(anna.resolve("/grown").file.file_id) == long


def test_aborted_upload_records_compressed_chunk_length(anna: GrpcUser) -> None:
    upload = PartialUpload(anna, "book", BOOK)
    upload.put(0, 1)
    upload.cancel()
    ((chunk_id, length),) = anna.cluster.rows(f"SELECT chunk_id, length FROM chunk WHERE account_id = '{anna.user_id}'")
    assert anna.cluster.chunk_files("node1")[chunk_id].stat().st_size == HEADER.size + length < CHUNK


@pytest.mark.slow
def test_compressed_chunks_are_scrubbed_repaired_checked_and_restored(
    make_cluster: Callable[..., LocalCluster],
) -> None:
    cluster = make_cluster(nodes=2, cluster_secret="known to all processes of this cluster")
    anna = cluster.enroll("ada@example.org")
    book = anna.upload("book", BOOK).file_id
    anna.upload("photo", content(MIB))
    path = cluster.chunk_files("node1")[cluster.chunks_of(book)[0]]
    whole = path.read_bytes()
    path.write_bytes(whole[:-1] + bytes([whole[-1] ^ 1]))
    admin(cluster, "scrub", "--yes")
    cluster.wait(lambda: read_bytes_or_empty(path) == whole, what="the repair")
    cluster.wait(lambda: not cluster.rows("SELECT 1 FROM copy WHERE state <> 'good'"), what="its record")
    admin(cluster, "check")
    admin(cluster, "backup", cluster.folder / "drive.backup")
    lose_gateway(cluster, None)
    admin(cluster, "restore", cluster.folder / "drive.backup", "--yes")
    cluster.start_nodes("node1", "node2")
    cluster.wait(lambda: not admin_json(cluster, "reconcile")["nodes_waiting"], what="every node looked at")
    admin(cluster, "check")
    assert cluster.login(anna.email).download(book) == BOOK


def read_bytes_or_empty(path: Path) -> bytes:
    with suppress(FileNotFoundError):
        return path.read_bytes()
    return b""


@pytest.mark.slow
def test_disabling_compression_keeps_old_files_readable_and_reports_savings(
    make_cluster: Callable[..., LocalCluster],
) -> None:
    cluster = make_cluster(nodes=2, **IDLE)
    anna = cluster.enroll("ada@example.org")
    before = anna.upload("before", NOTE).file_id
    restart_gateway(cluster, encryption_compress=False)
    anna.upload("stream", NOTE)
    anna.upload_small(small_file("batch", NOTE))
    assert stored_size(anna, "before") < stored_size(anna, "stream") == stored_size(anna, "batch") == len(NOTE)
    assert anna.download(before) == NOTE
    saved = 2 * (len(NOTE) - stored_size(anna, "before"))
    cluster.wait(lambda: admin_json(cluster, "--status")["disk"]["saved_bytes"] == saved, what="the saving")
    assert f"{format_size(saved)} saved" in admin(cluster, "--status")
