"""Tests for HTTP uploads: small files in one request and large files via tus, including disconnects and crashes."""

from __future__ import annotations

import base64
import email.utils
import time
from typing import TYPE_CHECKING, Any

import pytest
import requests

from cloudgrpc.api.http.tus import SILENCE_S
from cloudgrpc.meta.transfers.upload_tails import MAX_TAILS
from support.clients.cookie_client import Browser
from support.clients.file_transfers import (
    CHUNK,
    MIB,
    arrived,
    content,
    digest,
    limit_quota,
    nothing_kept,
    someone,
    versions_of,
)
from support.program import free_port
from support.settings import CALM

if TYPE_CHECKING:
    import socket
    from collections.abc import Callable, Iterable

    from support.clients.grpc_user import User
    from support.cluster import Cluster

pytestmark = pytest.mark.slow

CONTENT = "application/offset+octet-stream"


@pytest.fixture
def browser(user: User) -> Browser:
    return Browser(user)


class Upload:
    """A tus upload."""

    def __init__(self, browser: Browser, data: bytes, name: str = "a.bin", **about: object) -> None:
        self.browser = browser
        self.cluster = browser.cluster
        self.data = data
        self.about = {"filename": name, "fingerprint": digest(data), **about}
        self.path = self.begin().headers["Location"]

    def begin(self, data: bytes | None = None) -> requests.Response:
        words = [f"{name} {base64.b64encode(str(value).encode()).decode()}" for name, value in self.about.items()]
        headers = {"Upload-Length": str(len(self.data)), "Upload-Metadata": ",".join(words)}
        if data is not None:
            headers["Content-Type"] = CONTENT
        answer = self.call("POST", "/uploads", data=data, **headers)
        answer.raise_for_status()
        return answer

    def offset(self) -> int:
        answer = self.call("HEAD")
        assert (answer.status_code, answer.headers["Upload-Length"]) == (200, str(len(self.data)))
        return int(answer.headers["Upload-Offset"])

    def send(self, offset: int, end: int | None = None, data: Iterable[bytes] | None = None) -> requests.Response:
        """Send part of the file. Pass `data` to send different bytes, in pieces of any size."""
        return self.call("PATCH", data=data or self.data[offset:end], **{"Upload-Offset": str(offset)})

    def finish(self) -> requests.Response:
        """Send whatever the gateway doesn't have yet, and check that the file arrived intact."""
        answer = self.send(self.offset())
        assert (answer.status_code, answer.headers["Upload-Offset"]) == (204, str(len(self.data))), answer.text
        assert answer.headers["Cloudgrpc-Checksum"] == digest(self.data)
        assert self.browser.get(f"/files/{answer.headers['Cloudgrpc-File-Id']}/x").content == self.data
        return answer

    def call(self, verb: str, path: str = "", data: Any = None, **headers: str) -> requests.Response:
        headers = {"Tus-Resumable": "1.0.0", **({"Content-Type": CONTENT} if verb == "PATCH" else {}), **headers}
        answer = self.browser.request(verb, path or self.path, data=data, headers=headers)
        assert answer.headers["Tus-Resumable"] == "1.0.0"
        return answer


# Single-request uploads


def test_a_small_file_is_stored_with_its_kind(user: User, browser: Browser) -> None:
    folder = user.mkdir("folder")
    answer = browser.put(
        "/files", params={"name": "é.png", "parent": folder}, data=b"1", headers={"Content-Type": "image/png"}
    ).json()
    assert answer == {"fileId": answer["fileId"], "version": 1, "checksum": digest(b"1")}
    assert [(file.filename, file.mime_type) for file in user.ls(folder).files] == [("é.png", "image/png")]


def test_a_repeated_upload_is_stored_once(user: User, browser: Browser) -> None:
    first = browser.upload("a.txt", b"1", request_id="one")
    assert browser.upload("a.txt", b"1", request_id="one") == first
    assert versions_of(user, "a.txt") == 1


def test_an_upload_can_demand_a_version(browser: Browser) -> None:
    assert browser.upload("a.txt", b"1", expected_version=0)["version"] == 1
    refused = browser.put("/files", params={"name": "a.txt", "expected_version": 0}, data=b"2")
    assert (refused.status_code, refused.json()["error"]) == (409, "version_moved")
    assert browser.upload("a.txt", b"2", expected_version=1)["version"] == 2


def test_what_cannot_be_stored_is_refused(calm: Cluster, user: User, browser: Browser) -> None:
    def refusal(data: Any = b"1", by: Browser = browser, **parameters: str) -> tuple[int, str]:
        answer = by.put("/files", params={"name": "a", **parameters}, data=data)
        return answer.status_code, answer.json()["error"]

    folder, reader = user.mkdir("folder"), someone(calm)
    user.share(folder, reader.email)
    with nothing_kept(user):
        assert refusal(iter([b"1"])) == (400, "invalid_field")  # no Content-Length
        assert refusal(bytes(8 * MIB + 1)) == (413, "body_too_large")
        assert refusal(name="a/b") == (400, "invalid_field")
        assert refusal(name="folder") == (409, "name_taken")
        assert refusal(parent="1") == (404, "not_found")
        assert refusal(by=Browser(reader), parent=folder) == (403, "read_only_share")
        browser.cookies.clear()
        assert refusal() == (401, "session_ended")


@pytest.mark.parametrize("sent", [0, 1, CHUNK, 2 * CHUNK - 1])
def test_nothing_is_kept_of_a_small_file_that_breaks_off(user: User, browser: Browser, sent: int) -> None:
    with nothing_kept(user):
        line = browser.connect(f"PUT /files?name=a HTTP/1.1\r\nContent-Length: {2 * CHUNK}")
        line.sendall(bytes(sent))
        user.cluster.wait(lambda: user.cluster.used_bytes(user.email)[1], what="storage reserved")
        line.close()
        user.cluster.wait(lambda: not user.cluster.used_bytes(user.email)[1], what="the upload abandoned")
    assert user.names() == []


# tus


def test_a_large_file_arrives_in_parts_of_any_size(user: User, browser: Browser) -> None:
    upload = Upload(browser, content(5 * CHUNK + 7), "é.bin", parent=user.mkdir("folder"), mime="video/mp4")
    answer = upload.send(0, 2 * CHUNK + 99)
    assert (answer.status_code, answer.headers["Upload-Offset"]) == (204, str(2 * CHUNK + 99))
    until = email.utils.parsedate_to_datetime(answer.headers["Upload-Expires"])
    assert until.timestamp() > time.time() + 86400
    answer = upload.send(2 * CHUNK + 99, data=iter([upload.data[2 * CHUNK + 99 : 4 * CHUNK]]))
    assert answer.headers["Upload-Offset"] == str(4 * CHUNK)
    answer = upload.finish()
    assert answer.headers["Cloudgrpc-Version"] == "1"
    (file,) = user.ls(user.resolve("/folder").folder.folder_id).files
    assert (file.filename, file.mime_type) == ("é.bin", "video/mp4")
    again = upload.call("HEAD")
    assert (again.headers["Upload-Offset"], again.headers["Cloudgrpc-File-Id"]) == (str(len(upload.data)), file.file_id)


def tails(upload: Upload) -> list[tuple[Any, ...]]:
    upload_id = upload.path.rpartition("/")[2][:32]
    return upload.cluster.rows(f"SELECT content FROM upload_tail WHERE upload_id = '{upload_id}'")


@pytest.mark.parametrize("has_length", [True, False])
def test_every_byte_of_a_part_of_any_length_is_acknowledged(calm_on_either: Cluster, has_length: bool) -> None:
    upload, offset = Upload(Browser(someone(calm_on_either)), content(4 * CHUNK + 700)), 0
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
        answer = upload.send(offset, end, None if has_length else iter([upload.data[offset:end]]))
        assert (answer.status_code, answer.headers.get("Upload-Offset"), upload.offset()) == (204, str(end), end)
        offset = end
    assert len(tails(upload)) == 1
    assert upload.send(offset - 1).status_code == 409
    upload.finish()
    assert tails(upload) == []


@pytest.mark.parametrize("pieces", [[b"abcdef"], [b"abc", b"def"]])
def test_a_part_without_a_length_that_exceeds_the_file_is_not_cut_short(browser: Browser, pieces: list[bytes]) -> None:
    upload = Upload(browser, b"xyz")
    assert upload.send(0, 3, iter(pieces)).status_code == 400
    assert upload.offset() == 0
    upload.finish()


def test_the_database_holds_a_short_part_encrypted(browser: Browser) -> None:
    upload = Upload(browser, b"a secret " * 100)
    upload.send(0, 600)
    ((stored,),) = tails(upload)
    assert b"secret" not in base64.urlsafe_b64decode(stored + "==")


def test_only_so_many_uploads_of_a_drive_end_within_a_chunk(browser: Browser) -> None:
    first, *others, last = (Upload(browser, b"abc", f"{number}") for number in range(MAX_TAILS + 1))
    assert all(upload.send(0, 1).ok for upload in (first, *others))
    assert (last.send(0, 1).status_code, last.offset()) == (429, 0)
    assert first.send(1, 2).ok
    first.finish()
    assert last.send(0, 1).ok


def test_head_returns_the_metadata_as_it_was_sent(browser: Browser) -> None:
    upload = Upload(browser, b"a", "é.bin", of_the_app="x")
    assert upload.call("HEAD").headers["Upload-Metadata"] == upload.begin().request.headers["Upload-Metadata"]


def test_an_upload_can_begin_with_its_content(browser: Browser) -> None:
    upload = Upload(browser, content(CHUNK + 7))
    answer = upload.begin(upload.data)
    assert (answer.status_code, answer.headers["Upload-Offset"]) == (201, str(len(upload.data)))
    assert browser.get(f"/files/{answer.headers['Cloudgrpc-File-Id']}/x").content == upload.data


def test_an_empty_file_is_finished_at_once(user: User, browser: Browser) -> None:
    Upload(browser, b"")
    assert user.names() == ["a.bin"]


def test_the_same_file_continues_an_unfinished_upload(browser: Browser) -> None:
    upload = Upload(browser, content(3 * CHUNK))
    upload.send(0, CHUNK)
    again = upload.begin()
    assert (again.headers["Location"], again.headers["Upload-Offset"]) == (upload.path, str(CHUNK))
    assert Upload(browser, upload.data, "b.bin").path != upload.path
    assert Upload(browser, upload.data, fingerprint="").path != upload.path
    upload.finish()
    assert upload.begin().headers["Location"] != upload.path


def test_wrong_requests_change_nothing(calm: Cluster, browser: Browser) -> None:
    upload = Upload(browser, content(3 * CHUNK))

    def refusal(verb: str, path: str = "", data: bytes = b"", **headers: str) -> tuple[int, str]:
        answer = upload.call(verb, path, data, **headers)
        return answer.status_code, answer.json()["error"] if answer.text else ""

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
    upload.browser = Browser(someone(calm))
    assert refusal("PATCH", data=upload.data, **at) == (404, "upload_unknown")
    upload.browser = browser
    upload.finish()


def test_options_tell_the_protocol(browser: Browser) -> None:
    answer = browser.options("/uploads")
    assert (answer.status_code, answer.headers["Tus-Version"], answer.headers["Tus-Resumable"]) == (
        204,
        "1.0.0",
        "1.0.0",
    )
    assert set(answer.headers["Tus-Extension"].split(",")) >= {"creation", "expiration", "termination"}


def test_a_cancelled_upload_gives_its_storage_back(user: User, browser: Browser) -> None:
    upload = Upload(browser, content(2 * CHUNK))
    upload.send(0, CHUNK + 5)
    assert tails(upload)
    assert arrived(user)[0] == 2 * CHUNK
    assert upload.call("POST", **{"X-HTTP-Method-Override": "DELETE"}).status_code == 204
    assert arrived(user)[0] == 0
    assert [upload.call("HEAD").status_code, upload.send(CHUNK + 5).status_code] == [410, 410]
    assert tails(upload) == []


def test_a_full_quota_is_told_before_anything_is_sent(user: User, browser: Browser) -> None:
    limit_quota(user, 2 * CHUNK)
    with pytest.raises(requests.HTTPError) as failure:
        Upload(browser, content(2 * CHUNK + 1))
    assert failure.value.response.json()["error"] == "quota_exceeded"
    Upload(browser, content(2 * CHUNK)).finish()


def test_an_upload_continues_after_signing_in_again(user: User, browser: Browser) -> None:
    upload = Upload(browser, content(3 * CHUNK))
    upload.send(0, CHUNK)
    browser.post("/api/AuthService/Logout", json={})
    browser.sign_in(user)  # reuses the signed-out session
    answer = upload.send(CHUNK)
    assert (answer.status_code, answer.json()["error"]) == (401, "session_ended")
    browser.sign_in(user.cluster.login(user.email))
    assert upload.offset() == CHUNK
    upload.finish()


def test_a_file_that_changed_meanwhile_is_replaced_only_on_demand(browser: Browser) -> None:
    upload = Upload(browser, content(2 * CHUNK), expected_version=0)
    browser.upload("a.bin", b"another")
    upload.send(0, CHUNK + 5)
    answer = upload.send(CHUNK + 5)
    assert (answer.status_code, answer.json()["error"]) == (409, "version_moved")
    upload.about["expected_version"] = 1
    upload.path = upload.begin().headers["Location"]
    assert upload.offset() == CHUNK + 5
    assert upload.finish().headers["Cloudgrpc-Version"] == "2"


def sending(upload: Upload, count: int) -> socket.socket:
    """Declare the full file size, send only the first `count` bytes, and return the open connection."""
    line = upload.browser.connect(
        f"PATCH {upload.path} HTTP/1.1\r\nTus-Resumable: 1.0.0\r\nContent-Type: {CONTENT}\r\n"
        f"Upload-Offset: 0\r\nContent-Length: {len(upload.data)}"
    )
    line.sendall(upload.data[:count])
    return line


@pytest.mark.parametrize("cut", [0, 1, CHUNK - 1, CHUNK, 2 * CHUNK + 12345, 3 * CHUNK - 1])
def test_whole_chunks_survive_a_cut_connection(calm: Cluster, browser: Browser, cut: int) -> None:
    upload, kept = Upload(browser, content(3 * CHUNK)), cut // CHUNK * CHUNK
    with sending(upload, cut):
        calm.wait(lambda: upload.offset() == kept)
    calm.wait(lambda: upload.send(kept).ok)  # rejected until the gateway notices the disconnect
    upload.finish()


def test_a_second_sender_is_refused_until_the_first_one_is_silent(movable: Cluster) -> None:
    upload = Upload(Browser(someone(movable)), content(3 * CHUNK))
    began = time.monotonic()
    with sending(upload, CHUNK + 1):
        movable.wait(lambda: upload.offset() == CHUNK)

        answer = upload.send(CHUNK, 2 * CHUNK)
        # On a busy machine, the idle timeout may have passed already.
        if time.monotonic() - began < SILENCE_S:
            assert (answer.status_code, answer.json()["error"]) == (409, "upload_in_use")
        movable.wait(lambda: answer.ok or movable.advance(SILENCE_S) or upload.send(CHUNK, 2 * CHUNK).ok)
        upload.finish()


def test_an_upload_survives_a_killed_gateway(make_cluster: Callable[..., Cluster]) -> None:
    cluster = make_cluster(nodes=2, web_port=free_port(), **CALM)
    upload = Upload(Browser(someone(cluster)), content(3 * CHUNK))
    with sending(upload, 2 * CHUNK + 1):
        cluster.wait(lambda: upload.offset() == 2 * CHUNK)
        cluster.kill_gateway()
    cluster.start_gateway()
    assert upload.offset() == 2 * CHUNK
    assert upload.send(2 * CHUNK, 2 * CHUNK + 1000).ok
    cluster.kill_gateway()
    cluster.start_gateway()
    assert upload.offset() == 2 * CHUNK + 1000
    upload.finish()


def test_tus_keeps_the_attributes_of_the_last_beginning(user: User, browser: Browser) -> None:
    first = Upload(browser, b"a", modified_ns=-5, mode="644")
    assert Upload(browser, b"a", mode="600").path == first.path
    first.finish()
    kept = user.ls().files[0].attributes
    assert (kept.modified_ns, kept.mode) == (-5, 0o600)


@pytest.mark.parametrize("query", ["mode=9", "mode=4755", "modified_ns=1.5", f"modified_ns={1 << 63}", "link_target=b"])
def test_wrong_attributes_store_nothing(user: User, browser: Browser, query: str) -> None:
    assert browser.put(f"/files?name=a&{query}", data=b"a").status_code == 400
    assert (user.names(), user.storage().used_bytes) == ([], 0)
