"""Tests for HTTP uploads: small files in one request and large files via tus, including disconnects and crashes."""

from __future__ import annotations

import base64
import email.utils
import time
from typing import TYPE_CHECKING, Any

import pytest
import requests

from cloudgrpc.gateway.api.http.tus import IDLE_TIMEOUT_S
from cloudgrpc.gateway.meta.transfers.upload_tails import MAX_TAILS
from support.clients.cookie_client import CookieClient
from support.clients.file_transfers import (
    CHUNK,
    MIB,
    arrived,
    assert_nothing_stored,
    content,
    count_versions,
    digest,
    limit_quota,
    new_user,
)
from support.clusters.settings import IDLE
from support.processes.program import free_port

if TYPE_CHECKING:
    import socket
    from collections.abc import Callable, Iterable

    from support.clients.grpc_user import GrpcUser
    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow

TUS_CONTENT_TYPE = "application/offset+octet-stream"


@pytest.fixture
def browser(user: GrpcUser) -> CookieClient:
    return CookieClient(user)


class TusClientUpload:
    """A tus upload."""

    def __init__(self, browser: CookieClient, data: bytes, name: str = "a.bin", **about: object) -> None:
        self.browser = browser
        self.cluster = browser.cluster
        self.data = data
        self.about = {"filename": name, "fingerprint": digest(data), **about}
        self.path = self.begin().headers["Location"]

    def begin(self, data: bytes | None = None) -> requests.Response:
        pairs = [f"{name} {base64.b64encode(str(value).encode()).decode()}" for name, value in self.about.items()]
        headers = {"Upload-Length": str(len(self.data)), "Upload-Metadata": ",".join(pairs)}
        if data is not None:
            headers["Content-Type"] = TUS_CONTENT_TYPE
        response = self.call("POST", "/uploads", data=data, **headers)
        response.raise_for_status()
        return response

    def offset(self) -> int:
        response = self.call("HEAD")
        assert (response.status_code, response.headers["Upload-Length"]) == (200, str(len(self.data)))
        return int(response.headers["Upload-Offset"])

    def send(self, offset: int, end: int | None = None, data: Iterable[bytes] | None = None) -> requests.Response:
        """Send part of the file. Pass `data` to send different bytes, in pieces of any size."""
        return self.call("PATCH", data=data or self.data[offset:end], **{"Upload-Offset": str(offset)})

    def finish(self) -> requests.Response:
        """Send whatever the gateway doesn't have yet, and check that the file arrived intact."""
        response = self.send(self.offset())
        assert (response.status_code, response.headers["Upload-Offset"]) == (204, str(len(self.data))), response.text
        assert response.headers["Cloudgrpc-Checksum"] == digest(self.data)
        assert self.browser.get(f"/files/{response.headers['Cloudgrpc-File-Id']}/x").content == self.data
        return response

    def call(self, verb: str, path: str = "", data: Any = None, **headers: str) -> requests.Response:
        headers = {
            "Tus-Resumable": "1.0.0",
            **({"Content-Type": TUS_CONTENT_TYPE} if verb == "PATCH" else {}),
            **headers,
        }
        response = self.browser.request(verb, path or self.path, data=data, headers=headers)
        assert response.headers["Tus-Resumable"] == "1.0.0"
        return response


# Single-request uploads


def test_put_stores_small_file_with_its_mime_type(user: GrpcUser, browser: CookieClient) -> None:
    folder = user.mkdir("folder")
    response = browser.put(
        "/files", params={"name": "é.png", "parent": folder}, data=b"1", headers={"Content-Type": "image/png"}
    ).json()
    assert response == {"fileId": response["fileId"], "version": 1, "checksum": digest(b"1")}
    assert [(file.filename, file.mime_type) for file in user.ls(folder).files] == [("é.png", "image/png")]


def test_retried_put_is_stored_once(user: GrpcUser, browser: CookieClient) -> None:
    first = browser.upload("a.txt", b"1", request_id="one")
    assert browser.upload("a.txt", b"1", request_id="one") == first
    assert count_versions(user, "a.txt") == 1


def test_put_enforces_expected_version(browser: CookieClient) -> None:
    assert browser.upload("a.txt", b"1", expected_version=0)["version"] == 1
    response = browser.put("/files", params={"name": "a.txt", "expected_version": 0}, data=b"2")
    assert (response.status_code, response.json()["error"]) == (409, "version_moved")
    assert browser.upload("a.txt", b"2", expected_version=1)["version"] == 2


def test_invalid_put_is_rejected_and_stores_nothing(
    idle_cluster: LocalCluster, user: GrpcUser, browser: CookieClient
) -> None:
    def refusal(data: Any = b"1", by: CookieClient = browser, **parameters: str) -> tuple[int, str]:
        response = by.put("/files", params={"name": "a", **parameters}, data=data)
        return response.status_code, response.json()["error"]

    folder, reader = user.mkdir("folder"), new_user(idle_cluster)
    user.share(folder, reader.email)
    with assert_nothing_stored(user):
        assert refusal(iter([b"1"])) == (400, "invalid_field")  # no Content-Length
        assert refusal(bytes(8 * MIB + 1)) == (413, "body_too_large")
        assert refusal(name="a/b") == (400, "invalid_field")
        assert refusal(name="folder") == (409, "name_taken")
        assert refusal(parent="1") == (404, "not_found")
        assert refusal(by=CookieClient(reader), parent=folder) == (403, "read_only_share")
        browser.cookies.clear()
        assert refusal() == (401, "session_ended")


@pytest.mark.parametrize("sent", [0, 1, CHUNK, 2 * CHUNK - 1])
def test_interrupted_put_stores_nothing(user: GrpcUser, browser: CookieClient, sent: int) -> None:
    with assert_nothing_stored(user):
        connection = browser.connect(f"PUT /files?name=a HTTP/1.1\r\nContent-Length: {2 * CHUNK}")
        connection.sendall(bytes(sent))
        user.cluster.wait(lambda: user.cluster.used_bytes(user.email)[1], what="storage reserved")
        connection.close()
        user.cluster.wait(lambda: not user.cluster.used_bytes(user.email)[1], what="the upload abandoned")
    assert user.names() == []


# tus


def test_tus_accepts_large_file_in_parts_of_any_size(user: GrpcUser, browser: CookieClient) -> None:
    upload = TusClientUpload(browser, content(5 * CHUNK + 7), "é.bin", parent=user.mkdir("folder"), mime="video/mp4")
    response = upload.send(0, 2 * CHUNK + 99)
    assert (response.status_code, response.headers["Upload-Offset"]) == (204, str(2 * CHUNK + 99))
    expires_at = email.utils.parsedate_to_datetime(response.headers["Upload-Expires"])
    assert expires_at.timestamp() > time.time() + 86400
    response = upload.send(2 * CHUNK + 99, data=iter([upload.data[2 * CHUNK + 99 : 4 * CHUNK]]))
    assert response.headers["Upload-Offset"] == str(4 * CHUNK)
    response = upload.finish()
    assert response.headers["Cloudgrpc-Version"] == "1"
    (file,) = user.ls(user.resolve("/folder").folder.folder_id).files
    assert (file.filename, file.mime_type) == ("é.bin", "video/mp4")
    again = upload.call("HEAD")
    assert (again.headers["Upload-Offset"], again.headers["Cloudgrpc-File-Id"]) == (str(len(upload.data)), file.file_id)


def stored_tails(upload: TusClientUpload) -> list[tuple[Any, ...]]:
    upload_id = upload.path.rpartition("/")[2][:32]
    return upload.cluster.rows(f"SELECT content FROM upload_tail WHERE upload_id = '{upload_id}'")


@pytest.mark.parametrize("has_length", [True, False])
def test_tus_acknowledges_every_byte_of_any_part(any_db_cluster: LocalCluster, has_length: bool) -> None:
    upload, offset = TusClientUpload(CookieClient(new_user(any_db_cluster)), content(4 * CHUNK + 700)), 0
    for end in (
        1,
        2,
        40_000,
        65_536,
        MIB + 1,
        CHUNK - 1,
        CHUNK,
        CHUNK + 5,
        3 * CHUNK + MIB,
        4 * CHUNK + 1,
        4 * CHUNK + 9,
    ):
        response = upload.send(offset, end, None if has_length else iter([upload.data[offset:end]]))
        assert (response.status_code, response.headers.get("Upload-Offset"), upload.offset()) == (204, str(end), end)
        offset = end
    assert len(stored_tails(upload)) == 1
    assert upload.send(offset - 1).status_code == 409
    upload.finish()
    assert stored_tails(upload) == []


@pytest.mark.parametrize("pieces", [[b"abcdef"], [b"abc", b"def"]])
def test_tus_rejects_oversized_part_without_length_instead_of_truncating(
    browser: CookieClient, pieces: list[bytes]
) -> None:
    upload = TusClientUpload(browser, b"xyz")
    assert upload.send(0, 3, iter(pieces)).status_code == 400
    assert upload.offset() == 0
    upload.finish()


def test_tus_partial_chunk_is_encrypted_in_database(browser: CookieClient) -> None:
    upload = TusClientUpload(browser, b"a secret " * 100)
    upload.send(0, 600)
    ((stored,),) = stored_tails(upload)
    assert b"secret" not in base64.b64decode(stored + "==")


def test_tus_limits_uploads_with_partial_chunk_per_account(browser: CookieClient) -> None:
    first, *others, last = (TusClientUpload(browser, b"abc", f"{number}") for number in range(MAX_TAILS + 1))
    assert all(upload.send(0, 1).ok for upload in (first, *others))
    assert (last.send(0, 1).status_code, last.offset()) == (429, 0)
    assert first.send(1, 2).ok
    first.finish()
    assert last.send(0, 1).ok


def test_tus_head_returns_metadata_as_sent(browser: CookieClient) -> None:
    upload = TusClientUpload(browser, b"a", "é.bin", of_the_app="x")
    assert upload.call("HEAD").headers["Upload-Metadata"] == upload.begin().request.headers["Upload-Metadata"]


def test_tus_creation_can_include_content(browser: CookieClient) -> None:
    upload = TusClientUpload(browser, content(CHUNK + 7))
    response = upload.begin(upload.data)
    assert (response.status_code, response.headers["Upload-Offset"]) == (201, str(len(upload.data)))
    assert browser.get(f"/files/{response.headers['Cloudgrpc-File-Id']}/x").content == upload.data


def test_tus_empty_file_finishes_immediately(user: GrpcUser, browser: CookieClient) -> None:
    TusClientUpload(browser, b"")
    assert user.names() == ["a.bin"]


def test_tus_creation_for_same_file_resumes_unfinished_upload(browser: CookieClient) -> None:
    upload = TusClientUpload(browser, content(3 * CHUNK))
    upload.send(0, CHUNK)
    again = upload.begin()
    assert (again.headers["Location"], again.headers["Upload-Offset"]) == (upload.path, str(CHUNK))
    assert TusClientUpload(browser, upload.data, "b.bin").path != upload.path
    assert TusClientUpload(browser, upload.data, fingerprint="").path != upload.path
    upload.finish()
    assert upload.begin().headers["Location"] != upload.path


def test_invalid_tus_requests_change_nothing(idle_cluster: LocalCluster, browser: CookieClient) -> None:
    upload = TusClientUpload(browser, content(3 * CHUNK))

    def refusal(verb: str, path: str = "", data: bytes = b"", **headers: str) -> tuple[int, str]:
        response = upload.call(verb, path, data, **headers)
        return response.status_code, response.json()["error"] if response.text else ""

    at = {"Upload-Offset": "0"}
    assert refusal("PATCH", data=upload.data[CHUNK:], **{"Upload-Offset": str(CHUNK)}) == (409, "upload_moved")
    assert refusal("PATCH", data=upload.data + b"1", **at) == (400, "invalid_field")
    assert refusal("PATCH", data=upload.data) == (400, "invalid_field")
    assert refusal("PATCH", data=upload.data, **at, **{"Content-Type": "text/plain"}) == (415, "invalid_field")
    assert refusal("PATCH", data=upload.data, **at, **{"Tus-Resumable": "0.2.2"}) == (412, "invalid_field")
    assert refusal("PATCH", f"/uploads/{'0' * 32}", upload.data, **at) == (404, "upload_unknown")
    assert refusal("POST", "/uploads", **{"Upload-Metadata": "filename YQ=="}) == (400, "invalid_field")
    assert refusal("POST", "/uploads", **{"Upload-Length": "1", "Upload-Metadata": "filename ?"}) == (
        400,
        "invalid_field",
    )
    assert browser.put(upload.path).status_code == 405
    assert refusal("POST") == (405, "")
    upload.browser = CookieClient(new_user(idle_cluster))
    assert refusal("PATCH", data=upload.data, **at) == (404, "upload_unknown")
    upload.browser = browser
    upload.finish()


def test_tus_options_reports_version_and_extensions(browser: CookieClient) -> None:
    response = browser.options("/uploads")
    assert (response.status_code, response.headers["Tus-Version"], response.headers["Tus-Resumable"]) == (
        204,
        "1.0.0",
        "1.0.0",
    )
    assert set(response.headers["Tus-Extension"].split(",")) >= {"creation", "expiration", "termination"}


def test_cancelled_tus_upload_releases_its_storage(user: GrpcUser, browser: CookieClient) -> None:
    upload = TusClientUpload(browser, content(2 * CHUNK))
    upload.send(0, CHUNK + 5)
    assert stored_tails(upload)
    assert arrived(user)[0] == 2 * CHUNK
    assert upload.call("POST", **{"X-HTTP-Method-Override": "DELETE"}).status_code == 204
    assert arrived(user)[0] == 0
    assert [upload.call("HEAD").status_code, upload.send(CHUNK + 5).status_code] == [410, 410]
    assert stored_tails(upload) == []


def test_tus_reports_exceeded_quota_before_data_is_sent(user: GrpcUser, browser: CookieClient) -> None:
    limit_quota(user, 2 * CHUNK)
    with pytest.raises(requests.HTTPError) as failure:
        TusClientUpload(browser, content(2 * CHUNK + 1))
    assert failure.value.response.json()["error"] == "quota_exceeded"
    TusClientUpload(browser, content(2 * CHUNK)).finish()


def test_tus_upload_resumes_after_signing_in_again(user: GrpcUser, browser: CookieClient) -> None:
    upload = TusClientUpload(browser, content(3 * CHUNK))
    upload.send(0, CHUNK)
    browser.post("/api/AuthService/Logout", json={})
    browser.sign_in(user)  # reuses the signed-out session
    response = upload.send(CHUNK)
    assert (response.status_code, response.json()["error"]) == (401, "session_ended")
    browser.sign_in(user.cluster.login(user.email))
    assert upload.offset() == CHUNK
    upload.finish()


def test_tus_replaces_file_changed_during_upload_only_on_request(browser: CookieClient) -> None:
    upload = TusClientUpload(browser, content(2 * CHUNK), expected_version=0)
    browser.upload("a.bin", b"another")
    upload.send(0, CHUNK + 5)
    response = upload.send(CHUNK + 5)
    assert (response.status_code, response.json()["error"]) == (409, "version_moved")
    upload.about["expected_version"] = 1
    upload.path = upload.begin().headers["Location"]
    assert upload.offset() == CHUNK + 5
    assert upload.finish().headers["Cloudgrpc-Version"] == "2"


def start_sending(upload: TusClientUpload, count: int) -> socket.socket:
    """Declare the full file size, send only the first `count` bytes, and return the open connection."""
    connection = upload.browser.connect(
        f"PATCH {upload.path} HTTP/1.1\r\nTus-Resumable: 1.0.0\r\nContent-Type: {TUS_CONTENT_TYPE}\r\n"
        f"Upload-Offset: 0\r\nContent-Length: {len(upload.data)}"
    )
    connection.sendall(upload.data[:count])
    return connection


@pytest.mark.parametrize("cut", [0, 1, CHUNK - 1, CHUNK, 2 * CHUNK + 12345, 3 * CHUNK - 1])
def test_tus_keeps_complete_chunks_after_disconnect(
    idle_cluster: LocalCluster, browser: CookieClient, cut: int
) -> None:
    upload, kept = TusClientUpload(browser, content(3 * CHUNK)), cut // CHUNK * CHUNK
    with start_sending(upload, cut):
        idle_cluster.wait(lambda: upload.offset() == kept)
    idle_cluster.wait(lambda: upload.send(kept).ok)  # rejected until the gateway notices the disconnect
    upload.finish()


def test_tus_rejects_second_sender_until_first_goes_idle(movable_cluster: LocalCluster) -> None:
    upload = TusClientUpload(CookieClient(new_user(movable_cluster)), content(3 * CHUNK))
    started_at = time.monotonic()
    with start_sending(upload, CHUNK + 1):
        movable_cluster.wait(lambda: upload.offset() == CHUNK)

        response = upload.send(CHUNK, 2 * CHUNK)
        # On a busy machine, the idle timeout may have passed already.
        if time.monotonic() - started_at < IDLE_TIMEOUT_S:
            assert (response.status_code, response.json()["error"]) == (409, "upload_in_use")
        movable_cluster.wait(
            lambda: response.ok or movable_cluster.advance(IDLE_TIMEOUT_S) or upload.send(CHUNK, 2 * CHUNK).ok
        )
        upload.finish()


def test_tus_upload_survives_killed_gateway(make_cluster: Callable[..., LocalCluster]) -> None:
    cluster = make_cluster(nodes=2, web_port=free_port(), **IDLE)
    upload = TusClientUpload(CookieClient(new_user(cluster)), content(3 * CHUNK))
    with start_sending(upload, 2 * CHUNK + 1):
        cluster.wait(lambda: upload.offset() == 2 * CHUNK)
        cluster.kill_gateway()
    cluster.start_gateway()
    assert upload.offset() == 2 * CHUNK
    assert upload.send(2 * CHUNK, 2 * CHUNK + 1000).ok
    cluster.kill_gateway()
    cluster.start_gateway()
    assert upload.offset() == 2 * CHUNK + 1000
    upload.finish()


def test_tus_keeps_latest_value_of_each_attribute(user: GrpcUser, browser: CookieClient) -> None:
    first = TusClientUpload(browser, b"a", modified_ns=-5, mode="644")
    assert TusClientUpload(browser, b"a", mode="600").path == first.path
    first.finish()
    attributes = user.ls().files[0].attributes
    assert (attributes.modified_ns, attributes.mode) == (-5, 0o600)


@pytest.mark.parametrize("query", ["mode=9", "mode=4755", "modified_ns=1.5", f"modified_ns={1 << 63}", "link_target=b"])
def test_put_with_invalid_attributes_stores_nothing(user: GrpcUser, browser: CookieClient, query: str) -> None:
    assert browser.put(f"/files?name=a&{query}", data=b"a").status_code == 400
    assert (user.names(), user.storage().used_bytes) == ([], 0)
