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
from support.clients.app_client import App
from support.clients.file_transfers import CHUNK, content, nothing_kept, someone, versions_of
from support.program import free_port
from support.settings import CALM

if TYPE_CHECKING:
    from collections.abc import Callable

    import requests

    from support.clients.grpc_user import User
    from support.cluster import Cluster

pytestmark = pytest.mark.slow

ANDROID_BYTES = 10_240_000


class Parts:
    """The WebDAV folder that collects the parts of one upload."""

    def __init__(self, app: App, name: str = "d41d8cd98f00b204e9800998ecf8427e") -> None:
        self.app = app
        self.path = f"/remote.php/dav/uploads/{app.user_id}/{name}"

    def begin(self, to: str = "", status: int = 201, **headers: str) -> Parts:
        self.app.send(
            "MKCOL", self.path, status, **({"Destination": self.app.address + quote(to)} if to else {}), **headers
        )
        return self

    def put(self, number: int, data: bytes, status: int = 201) -> None:
        self.app.send("PUT", f"{self.path}/{number:06}", status, data)

    def sizes(self) -> dict[str, int]:
        _, *parts = ElementTree.fromstring(self.app.send("PROPFIND", f"{self.path}/", 207, Depth="1").content)
        return {
            one.findtext("{DAV:}href", "")[-6:]: int(one.findtext(".//{DAV:}getcontentlength", "")) for one in parts
        }

    def finish(self, to: str, status: int = 201, **headers: str) -> requests.Response:
        return self.app.send("MOVE", f"{self.path}/.file", status, Destination=self.app.address + quote(to), **headers)


@pytest.fixture
def app(anna: User) -> App:
    return App(anna)


def used(user: User) -> tuple[int, int]:
    return user.cluster.used_bytes(user.email)


def limit(user: User, quota_bytes: int) -> None:
    user.cluster.change(f"UPDATE account SET quota_bytes = {quota_bytes} WHERE account_id = '{user.user_id}'")


def test_androids_parts_become_a_file_that_needs_no_node_to_finish(app: App) -> None:
    data, cluster = content(2 * ANDROID_BYTES + CHUNK), app.user.cluster
    parts = Parts(app).begin("/été.mp4")
    parts.put(1, data[:ANDROID_BYTES])
    assert parts.begin("/été.mp4").sizes() == {"000001": ANDROID_BYTES}
    assert used(app.user) == (0, ANDROID_BYTES)
    parts.put(2, data[ANDROID_BYTES : 2 * ANDROID_BYTES])
    parts.put(3, data[2 * ANDROID_BYTES :])
    cluster.pause("node1", "node2")
    try:
        sha1 = hashlib.sha1(data, usedforsecurity=False).hexdigest()
        reply = parts.finish("/été.mp4", X_OC_Mtime="1700000000.25", OC_Checksum=f"SHA1:{sha1}")
    finally:
        cluster.resume("node1", "node2")
    assert reply.headers["X-OC-MTime"] == "accepted"
    assert app.read("/été.mp4") == data
    assert app("GET", "/été.mp4", 206, Range=f"bytes={3 * CHUNK - 2}-{3 * CHUNK}").content == data[3 * CHUNK - 2 :][:3]
    found = app.properties("/été.mp4")
    assert (found["getetag"], found["getcontenttype"]) == (reply.headers["ETag"], "video/mp4")
    assert found["getlastmodified"] == "Tue, 14 Nov 2023 22:13:20 GMT"
    assert used(app.user) == (len(data), 0)
    unused = f"SELECT count(*) FROM chunk WHERE unreferenced_at IS NOT NULL AND account_id = '{app.user.user_id}'"
    assert cluster.rows(unused) == [(2,)], "the ends that the next parts took over are left to be deleted"
    assert parts.finish("/été.mp4", If_None_Match="*").headers["ETag"] == reply.headers["ETag"], "the reply was lost"
    parts.finish("/other.mp4", 404)
    app.send("PROPFIND", parts.path, 404)
    assert parts.begin("/other.mp4").sizes() == {}


def test_parts_of_any_size_may_come_in_any_order_and_again(app: App) -> None:
    data = content(2 * CHUNK + 70)
    cuts = [data[:5], data[5 : CHUNK + 9], b"", data[CHUNK + 9 : -1], data[-1:]]
    parts = Parts(app).begin()
    parts.put(1, b"wrong")
    for number in (3, 0, 4, 2, 1):
        parts.put(number, cuts[number])
    assert used(app.user) == (0, len(data))
    parts.finish("/a", OC_Checksum=f"ADLER32:{zlib.adler32(data):x}")
    assert app.read("/a") == data
    assert used(app.user) == (len(data), 0)


def test_a_broken_part_is_not_listed_and_leaves_the_earlier_one(app: App) -> None:
    parts = Parts(app).begin("/a")
    parts.put(1, b"first")
    for number in (1, 2):
        with app.connect(f"PUT {parts.path}/00000{number} HTTP/1.1\r\nContent-Length: {CHUNK + 9}") as line:
            line.sendall(content(CHUNK + 1))
            app.user.cluster.wait(lambda: used(app.user)[1] > CHUNK)
            assert parts.sizes() == {"000001": 5}
        app.user.cluster.wait(lambda: used(app.user) == (0, 5))
    parts.finish("/a")
    assert app.read("/a") == b"first"


def test_a_part_sent_many_times_at_once_is_stored_once(app: App) -> None:
    parts, cluster = Parts(app).begin("/a"), app.user.cluster
    head = f"PUT {parts.path}/000001 HTTP/1.1\r\nContent-Length: 5"
    with ExitStack() as stack:
        cluster.pause("gateway")  # so that all attempts start before any of them stores data
        try:
            lines = [stack.enter_context(app.connect(head)) for _ in range(12)]
            for line in lines:
                line.sendall(b"first")
        finally:
            cluster.resume("gateway")
        assert b"HTTP/1.1 201" in [line.recv(12) for line in lines]
    own = f"SELECT upload_id FROM upload WHERE account_id = '{app.user.user_id}'"
    assert cluster.rows(f"SELECT count(*) FROM upload_chunk WHERE upload_id IN ({own})") == [(1,)]
    assert used(app.user) == (0, 5)
    parts.finish("/a")
    assert app.read("/a") == b"first"


def test_the_quota_refuses_before_the_body_with_and_without_a_total(app: App) -> None:
    limit(app.user, 100)
    with nothing_kept(app.user):
        Parts(app).begin("/a", 507, OC_Total_Length="101")
    parts = Parts(app).begin("/a")
    parts.put(1, b"x" * 60)
    with app.connect(f"PUT {parts.path}/000002 HTTP/1.1\r\nContent-Length: 41") as line:
        assert line.recv(100).startswith(b"HTTP/1.1 507")
    parts.put(1, b"y" * 60)
    parts.put(2, b"y" * 40)
    app("PUT", "/b", 507, b"x")
    parts.finish("/a")
    assert used(app.user) == (100, 0)


def test_finishing_keeps_conditions_and_makes_no_version_of_equal_content(app: App) -> None:
    etag = app("PUT", "/a b", 201, b"old").headers["ETag"]
    parts = Parts(app).begin("/a b", OC_Total_Length="3")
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
    assert (app.read("/a b"), versions_of(app.user, "a b"), used(app.user)) == (b"new", 2, (6, 0))


def test_missing_or_damaged_parts_make_no_file(app: App) -> None:
    with nothing_kept(app.user):
        parts = Parts(app).begin("/a")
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


def test_an_upload_without_a_destination_can_end_in_another_drive(app: App) -> None:
    owner = someone(app.user.cluster)
    owner.share(owner.mkdir("team"), app.user.email, "write")
    parts, path = Parts(app).begin(), f"/shared/{owner.email}/team/a"
    parts.put(0, b"for the team")
    limit(owner, 5)
    parts.finish(path, 507)
    assert (used(app.user), used(owner)) == ((0, 12), (0, 0))
    limit(owner, 12)
    parts.finish(path)
    assert owner.download(owner.resolve("/team/a").file.file_id) == b"for the team"
    assert (used(app.user), used(owner)) == ((0, 0), (12, 0))


def test_the_owner_sees_and_drops_parts_but_other_keys_do_not(app: App) -> None:
    user, parts = app.user, Parts(app).begin("/film", OC_Total_Length="9")
    parts.put(1, b"abc")
    (listed,) = user.cluster.uploads.ListUploads(
        pb.ListUploadsRequest(session_token=user.token, whole_drive=True)
    ).uploads
    assert (listed.filename, listed.file_size, listed.stored_bytes) == ("film", 9, 3)
    Parts(App(user)).put(2, b"x", 404)
    stranger = Parts(App(someone(user.cluster)))
    stranger.path = parts.path
    stranger.put(2, b"x", 404)
    stranger.finish("/film", 404)
    Parts(App(user, read_only=True)).begin("/film", 403)
    user.cluster.uploads.CancelUpload(pb.CancelUploadRequest(session_token=user.token, upload_id=listed.upload_id))
    parts.put(2, b"x", 404)
    parts.begin("/film").put(1, b"abc")
    app.send("DELETE", parts.path, 204)
    assert used(user) == (0, 0)


def test_an_upload_to_a_deleted_folder_does_not_block_its_name(app: App) -> None:
    app("MKCOL", "/old", 201)
    parts = Parts(app).begin("/old/a")
    app("DELETE", "/old", 204)
    parts.begin("/a").put(1, b"a")
    parts.finish("/a")


def test_parts_outlast_a_killed_gateway_and_lapse_when_abandoned(make_cluster: Callable[..., Cluster]) -> None:
    cluster = make_cluster(nodes=2, web_port=free_port(), **{**CALM, "upkeep_round_s": 0.3})
    app, data = App(someone(cluster)), content(3 * CHUNK)
    parts, forgotten = Parts(app).begin("/a"), Parts(app, "forgotten").begin("/b")
    forgotten.put(1, b"b")
    parts.put(1, data[: CHUNK + 7])
    cluster.kill_gateway()
    cluster.change("UPDATE upload SET lease_until_at = 1 WHERE name = 'b'")
    cluster.start_gateway()
    parts.put(2, data[CHUNK + 7 :])
    parts.finish("/a")
    assert app.read("/a") == data
    cluster.wait(lambda: used(app.user) == (len(data), 0))
    assert cluster.rows("SELECT count(*) FROM upload_part UNION SELECT count(*) FROM upload_chunk") == [(0,)]


def test_parts_in_the_older_protocol_become_one_file_only_if_all_came(app: App) -> None:
    for name, index, status in (("a", 0, 201), ("b", 1, 201), ("a", 1, 201), ("a", 2, 201), ("b", 2, 400)):
        app("PUT", f"/{name}-chunking-1700000000-3-{index}", status, f"{name}{index}", OC_Chunked="1", X_OC_Mtime="5")
    for path in ("/c", "/c-chunking-1-3-3", "/..-chunking-1-1-0"):
        app("PUT", path, 400, b"c", OC_Chunked="1")
    assert (app.user.names(), app.read("/a")) == (["a"], b"a0a1a2")
    assert app.details("/a")["d:getlastmodified"] == "Thu, 01 Jan 1970 00:00:05 GMT"


def test_an_upload_without_a_destination_waits_in_a_share_if_the_own_quota_is_full(app: App) -> None:
    owner = someone(app.user.cluster)
    team = owner.mkdir("team")
    limit(app.user, 5)
    owner.share(team, app.user.email)
    app.user.answer(owner.email)
    Parts(app).begin(status=507, OC_Total_Length="12")
    owner.share(team, app.user.email, "write")
    Parts(app).begin("/mine", 507, OC_Total_Length="12")
    parts = Parts(app).begin(OC_Total_Length="12")
    parts.put(0, b"for the team")
    parts.finish("/mine", 507)
    parts.finish(f"/shared/{owner.email}/team/a")
    assert (used(app.user), used(owner)) == ((0, 0), (12, 0))
