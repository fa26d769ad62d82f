"""Replay the requests that the sync apps send to upload large files in parts."""

from __future__ import annotations

import hashlib
import zlib
from contextlib import ExitStack
from typing import TYPE_CHECKING
from urllib.parse import quote
from xml.etree import ElementTree

import pytest

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.app_client import SyncAppClient
from support.clients.file_transfers import CHUNK, assert_nothing_stored, content, count_versions, new_user
from support.clusters.settings import IDLE
from support.processes.program import free_port

if TYPE_CHECKING:
    from collections.abc import Callable

    import requests

    from support.clients.grpc_user import GrpcUser
    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow

ANDROID_PART_BYTES = 10_240_000


class ChunkedUploadFolder:
    """The WebDAV folder that collects the parts of one upload."""

    def __init__(self, app: SyncAppClient, name: str = "d41d8cd98f00b204e9800998ecf8427e") -> None:
        self.app = app
        self.path = f"/remote.php/dav/uploads/{app.user_id}/{name}"

    def begin(self, to: str = "", status: int = 201, **headers: str) -> ChunkedUploadFolder:
        self.app.send(
            "MKCOL", self.path, status, **({"Destination": self.app.address + quote(to)} if to else {}), **headers
        )
        return self

    def put(self, number: int, data: bytes, status: int = 201) -> None:
        self.app.send("PUT", f"{self.path}/{number:06}", status, data)

    def sizes(self) -> dict[str, int]:
        _, *parts = ElementTree.fromstring(self.app.send("PROPFIND", f"{self.path}/", 207, Depth="1").content)
        return {
            part.findtext("{DAV:}href", "")[-6:]: int(part.findtext(".//{DAV:}getcontentlength", "")) for part in parts
        }

    def finish(self, to: str, status: int = 201, **headers: str) -> requests.Response:
        return self.app.send("MOVE", f"{self.path}/.file", status, Destination=self.app.address + quote(to), **headers)


@pytest.fixture
def app(anna: GrpcUser) -> SyncAppClient:
    return SyncAppClient(anna)


def usage(user: GrpcUser) -> tuple[int, int]:
    return user.cluster.used_bytes(user.email)


def set_quota(user: GrpcUser, quota_bytes: int) -> None:
    user.cluster.change(f"UPDATE account SET quota_bytes = {quota_bytes} WHERE account_id = '{user.user_id}'")


def test_android_chunked_upload_finishes_without_contacting_nodes(app: SyncAppClient) -> None:
    data, cluster = content(2 * ANDROID_PART_BYTES + CHUNK), app.user.cluster
    parts = ChunkedUploadFolder(app).begin("/été.mp4")
    parts.put(1, data[:ANDROID_PART_BYTES])
    assert parts.begin("/été.mp4").sizes() == {"000001": ANDROID_PART_BYTES}
    assert usage(app.user) == (0, ANDROID_PART_BYTES)
    parts.put(2, data[ANDROID_PART_BYTES : 2 * ANDROID_PART_BYTES])
    parts.put(3, data[2 * ANDROID_PART_BYTES :])
    cluster.pause("node1", "node2")
    try:
        sha1 = hashlib.sha1(data, usedforsecurity=False).hexdigest()
        reply = parts.finish("/été.mp4", X_OC_Mtime="1700000000.25", OC_Checksum=f"SHA1:{sha1}")
    finally:
        cluster.resume("node1", "node2")
    assert reply.headers["X-OC-MTime"] == "accepted"
    assert app.read("/été.mp4") == data
    assert app("GET", "/été.mp4", 206, Range=f"bytes={3 * CHUNK - 2}-{3 * CHUNK}").content == data[3 * CHUNK - 2 :][:3]
    properties = app.properties("/été.mp4")
    assert (properties["getetag"], properties["getcontenttype"]) == (reply.headers["ETag"], "video/mp4")
    assert properties["getlastmodified"] == "Tue, 14 Nov 2023 22:13:20 GMT"
    assert usage(app.user) == (len(data), 0)
    unused = f"SELECT count(*) FROM chunk WHERE unreferenced_at IS NOT NULL AND account_id = '{app.user.user_id}'"
    assert cluster.rows(unused) == [(2,)], "the ends that the next parts took over are left to be deleted"
    assert parts.finish("/été.mp4", If_None_Match="*").headers["ETag"] == reply.headers["ETag"], "the reply was lost"
    parts.finish("/other.mp4", 404)
    app.send("PROPFIND", parts.path, 404)
    assert parts.begin("/other.mp4").sizes() == {}


def test_parts_can_have_any_size_and_order_and_be_resent(app: SyncAppClient) -> None:
    data = content(2 * CHUNK + 70)
    pieces = [data[:5], data[5 : CHUNK + 9], b"", data[CHUNK + 9 : -1], data[-1:]]
    parts = ChunkedUploadFolder(app).begin()
    parts.put(1, b"wrong")
    for number in (3, 0, 4, 2, 1):
        parts.put(number, pieces[number])
    assert usage(app.user) == (0, len(data))
    parts.finish("/a", OC_Checksum=f"ADLER32:{zlib.adler32(data):x}")
    assert app.read("/a") == data
    assert usage(app.user) == (len(data), 0)


def test_interrupted_part_is_not_listed_and_keeps_earlier_part(app: SyncAppClient) -> None:
    parts = ChunkedUploadFolder(app).begin("/a")
    parts.put(1, b"first")
    for number in (1, 2):
        with app.connect(f"PUT {parts.path}/00000{number} HTTP/1.1\r\nContent-Length: {CHUNK + 9}") as sock:
            sock.sendall(content(CHUNK + 1))
            app.user.cluster.wait(lambda: usage(app.user)[1] > CHUNK)
            assert parts.sizes() == {"000001": 5}
        app.user.cluster.wait(lambda: usage(app.user) == (0, 5))
    parts.finish("/a")
    assert app.read("/a") == b"first"


def test_part_sent_concurrently_is_stored_once(app: SyncAppClient) -> None:
    parts, cluster = ChunkedUploadFolder(app).begin("/a"), app.user.cluster
    head = f"PUT {parts.path}/000001 HTTP/1.1\r\nContent-Length: 5"
    with ExitStack() as stack:
        cluster.pause("gateway")  # so that all attempts start before any of them stores data
        try:
            sockets = [stack.enter_context(app.connect(head)) for _ in range(12)]
            for sock in sockets:
                sock.sendall(b"first")
        finally:
            cluster.resume("gateway")
        assert b"HTTP/1.1 201" in [sock.recv(12) for sock in sockets]
    upload_ids_sql = f"SELECT upload_id FROM upload WHERE account_id = '{app.user.user_id}'"
    assert cluster.rows(f"SELECT count(*) FROM upload_chunk WHERE upload_id IN ({upload_ids_sql})") == [(1,)]
    assert usage(app.user) == (0, 5)
    parts.finish("/a")
    assert app.read("/a") == b"first"


def test_quota_is_checked_before_body_with_or_without_total_length(app: SyncAppClient) -> None:
    set_quota(app.user, 100)
    with assert_nothing_stored(app.user):
        ChunkedUploadFolder(app).begin("/a", 507, OC_Total_Length="101")
    parts = ChunkedUploadFolder(app).begin("/a")
    parts.put(1, b"x" * 60)
    with app.connect(f"PUT {parts.path}/000002 HTTP/1.1\r\nContent-Length: 41") as sock:
        assert sock.recv(100).startswith(b"HTTP/1.1 507")
    parts.put(1, b"y" * 60)
    parts.put(2, b"y" * 40)
    app("PUT", "/b", 507, b"x")
    parts.finish("/a")
    assert usage(app.user) == (100, 0)


def test_finish_honours_preconditions_and_adds_no_version_for_same_content(app: SyncAppClient) -> None:
    etag = app("PUT", "/a b", 201, b"old").headers["ETag"]
    parts = ChunkedUploadFolder(app).begin("/a b", OC_Total_Length="3")
    parts.put(1, b"new")
    parts.finish("/a b", 412, If=f'<{app.root}/a%20b> (["other"])')
    parts.finish("/a b", 412, If_Match='"other"')
    parts.finish("/a b", 412, Overwrite="F")
    token = app.lock("/a b")
    parts.finish("/a b", 423)
    app("UNLOCK", "/a b", 204, Lock_Token=token)
    parts.finish("/a b", 204, If=f"<{app.root}/a%20b> ([{etag}])")
    parts.begin("/a b").put(1, b"new")
    parts.finish("/a b", 204, X_OC_Mtime="5")
    assert (app.read("/a b"), count_versions(app.user, "a b"), usage(app.user)) == (b"new", 2, (6, 0))


def test_missing_or_corrupt_parts_create_no_file(app: SyncAppClient) -> None:
    with assert_nothing_stored(app.user):
        parts = ChunkedUploadFolder(app).begin("/a")
        parts.finish("/a", 400)
        parts.put(1, b"a")
        parts.put(3, b"c")
        parts.finish("/a", 400)
        parts.finish("/a", 400, OC_Total_Length="3")
        app.send("PUT", f"{parts.path}/two", 400, b"b")
        app.send("PUT", f"{parts.path}/2", 411, iter([b"b"]))
        parts.put(2, b"b")
        assert "checksum_wrong" in parts.finish("/a", 400, OC_Checksum="SHA1:" + "0" * 40).text
        parts.put(2, b"b", 404)


def test_upload_without_destination_can_finish_in_shared_folder(app: SyncAppClient) -> None:
    owner = new_user(app.user.cluster)
    owner.share(owner.mkdir("team"), app.user.email, "write")
    parts, path = ChunkedUploadFolder(app).begin(), f"/shared/{owner.email}/team/a"
    parts.put(0, b"for the team")
    set_quota(owner, 5)
    parts.finish(path, 507)
    assert (usage(app.user), usage(owner)) == ((0, 12), (0, 0))
    set_quota(owner, 12)
    parts.finish(path)
    assert owner.download(owner.resolve("/team/a").file.file_id) == b"for the team"
    assert (usage(app.user), usage(owner)) == ((0, 0), (12, 0))


def test_owner_can_list_and_cancel_upload_but_other_keys_cannot_access_it(app: SyncAppClient) -> None:
    user, parts = app.user, ChunkedUploadFolder(app).begin("/film", OC_Total_Length="9")
    parts.put(1, b"abc")
    (listed,) = user.cluster.uploads.ListUploads(
        pb.ListUploadsRequest(session_token=user.token, whole_drive=True)
    ).uploads
    assert (listed.filename, listed.file_size, listed.stored_bytes) == ("film", 9, 3)
    ChunkedUploadFolder(SyncAppClient(user)).put(2, b"x", 404)
    other_user_parts = ChunkedUploadFolder(SyncAppClient(new_user(user.cluster)))
    other_user_parts.path = parts.path
    other_user_parts.put(2, b"x", 404)
    other_user_parts.finish("/film", 404)
    ChunkedUploadFolder(SyncAppClient(user, read_only=True)).begin("/film", 403)
    user.cluster.uploads.CancelUpload(pb.CancelUploadRequest(session_token=user.token, upload_id=listed.upload_id))
    parts.put(2, b"x", 404)
    parts.begin("/film").put(1, b"abc")
    app.send("DELETE", parts.path, 204)
    assert usage(user) == (0, 0)


def test_an_upload_to_a_deleted_folder_does_not_block_its_name(app: SyncAppClient) -> None:
    app("MKCOL", "/old", 201)
    parts = ChunkedUploadFolder(app).begin("/old/a")
    app("DELETE", "/old", 204)
    parts.begin("/a").put(1, b"a")
    parts.finish("/a")


def test_parts_survive_gateway_crash_and_expire_when_left_unfinished(make_cluster: Callable[..., LocalCluster]) -> None:
    cluster = make_cluster(nodes=2, web_port=free_port(), **{**IDLE, "upkeep_round_s": 0.3})
    app, data = SyncAppClient(new_user(cluster)), content(3 * CHUNK)
    parts, forgotten = ChunkedUploadFolder(app).begin("/a"), ChunkedUploadFolder(app, "forgotten").begin("/b")
    forgotten.put(1, b"b")
    parts.put(1, data[: CHUNK + 7])
    cluster.kill_gateway()
    cluster.change("UPDATE upload SET lease_until_at = 1 WHERE name = 'b'")
    cluster.start_gateway()
    parts.put(2, data[CHUNK + 7 :])
    parts.finish("/a")
    assert app.read("/a") == data
    cluster.wait(lambda: usage(app.user) == (len(data), 0))
    assert cluster.rows("SELECT count(*) FROM upload_part UNION SELECT count(*) FROM upload_chunk") == [(0,)]


def test_legacy_chunking_creates_file_only_if_all_parts_arrive(app: SyncAppClient) -> None:
    for name, index, status in (("a", 0, 201), ("b", 1, 201), ("a", 1, 201), ("a", 2, 201), ("b", 2, 400)):
        app("PUT", f"/{name}-chunking-1700000000-3-{index}", status, f"{name}{index}", OC_Chunked="1", X_OC_Mtime="5")
    for path in ("/c", "/c-chunking-1-3-3", "/..-chunking-1-1-0"):
        app("PUT", path, 400, b"c", OC_Chunked="1")
    assert (app.user.names(), app.read("/a")) == (["a"], b"a0a1a2")
    assert app.details("/a")["d:getlastmodified"] == "Thu, 01 Jan 1970 00:00:05 GMT"


def test_upload_without_destination_is_staged_in_share_if_own_quota_is_full(app: SyncAppClient) -> None:
    owner = new_user(app.user.cluster)
    team = owner.mkdir("team")
    set_quota(app.user, 5)
    owner.share(team, app.user.email)
    app.user.answer(owner.email)
    ChunkedUploadFolder(app).begin(status=507, OC_Total_Length="12")
    owner.share(team, app.user.email, "write")
    ChunkedUploadFolder(app).begin("/mine", 507, OC_Total_Length="12")
    parts = ChunkedUploadFolder(app).begin(OC_Total_Length="12")
    parts.put(0, b"for the team")
    parts.finish("/mine", 507)
    parts.finish(f"/shared/{owner.email}/team/a")
    assert (usage(app.user), usage(owner)) == ((0, 0), (12, 0))
