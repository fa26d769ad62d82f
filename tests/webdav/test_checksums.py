"""Tests for the checksums that WebDAV reports, and for checksums supplied by clients."""

from __future__ import annotations

import base64
import hashlib
import re
import zlib
from typing import TYPE_CHECKING
from urllib.parse import urlsplit

import pytest
import requests

from support.clients.app_client import SyncAppClient
from support.clients.cookie_client import CookieClient
from support.clients.dav_client import RCLONE_PROPFIND, DavClient
from support.clients.direct_client import DATA, upload_with_checksum
from support.clients.file_transfers import CHUNK, PartialUpload, assert_nothing_stored, content, digest, new_user
from support.clusters.settings import IDLE, UNHURRIED
from support.processes.program import PATIENCE_S, free_port

if TYPE_CHECKING:
    from collections.abc import Callable

    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow

MEDIUM = content(100_000)


@pytest.fixture
def dav(any_db_cluster: LocalCluster) -> DavClient:
    return DavClient(new_user(any_db_cluster))


def expected_checksums(data: bytes) -> str:
    return " ".join(f"{name}:{hashlib.new(name.lower(), data).hexdigest()}" for name in ("SHA1", "MD5"))


def content_md5(data: bytes) -> str:
    return base64.b64encode(hashlib.md5(data, usedforsecurity=False).digest()).decode()


def stored_checksums(dav: DavClient, name: str) -> str:
    file_id = dav.user.resolve(f"/{name}").file.file_id
    ((text,),) = dav.user.cluster.rows(f"SELECT checksums FROM version WHERE entry_id = '{file_id}'")
    return str(text)


@pytest.mark.sample
def test_checksums_are_reported_for_every_upload_method(dav: DavClient) -> None:
    user = dav.user
    user.upload("empty", b"")
    user.upload("small", b"small")
    user.upload("stream", MEDIUM)
    dav("PUT", "/rclone", 201, DATA, X_OC_Mtime="5")
    dav("PUT", "/unknown length", 201, iter([MEDIUM]))
    dav("COPY", "/stream", 201, to="/copy")
    upload_with_checksum(user, "direct", DATA, digest(DATA))
    resumed = PartialUpload(user, "resumed", content(CHUNK + 1))
    resumed.put(1, 1)
    resumed.put_missing()
    resumed.finish()
    user.mkdir("folder")
    expected = {"empty": b"", "small": b"small", "rclone": DATA, "direct": DATA, "resumed": resumed.data}
    expected |= dict.fromkeys(("stream", "unknown length", "copy"), MEDIUM)
    assert {name for name in expected if stored_checksums(dav, name)} == {"empty", "small", "rclone"}, (
        "hashed on their way"
    )
    assert dav.checksums("/stream", "0") == {"stream": expected_checksums(MEDIUM)}
    assert dav.checksums("/") == {name: expected_checksums(data) for name, data in expected.items()}
    assert all(re.fullmatch(r"sealed:[\w+/=]+", stored_checksums(dav, name)) for name in expected)


@pytest.mark.sample
@pytest.mark.parametrize("is_chunked", [False, True])
def test_md5_of_app_upload_is_deferred_until_rclone_asks(idle_cluster: LocalCluster, is_chunked: bool) -> None:
    app = SyncAppClient(new_user(idle_cluster))
    data = content(CHUNK + 1)
    sha1, md5 = expected_checksums(data).split()

    def upload(name: str, checksum: str, status: int = 201) -> None:
        if not is_chunked:
            app("PUT", f"/{name}", status, data, OC_Checksum=checksum)
            return
        parts = f"/remote.php/dav/uploads/{app.user_id}/{name}"
        app.send("MKCOL", parts, 201)
        app.send("PUT", f"{parts}/1", 201, data)
        app.send("MOVE", f"{parts}/.file", status, Destination=f"{app.address}/{name}", OC_Checksum=checksum)

    for number, wrong in enumerate(expected_checksums(b"other").split()):
        upload(f"wrong{number}", wrong, 400)
    upload("a", sha1)
    upload("b", sha1)
    upload("declared", md5)
    rclone = DavClient(app.user, app.root)
    app.agent = rclone.agent
    upload("rclone", sha1)
    app.agent = SyncAppClient.agent
    both = expected_checksums(data)
    assert app.checksums("/") == {"a": sha1, "b": sha1, "declared": both, "rclone": both}
    assert rclone.checksums("/a", "0") == {"a": both}
    assert set(rclone.checksums("/").values()) == {both}


def test_checksums_follow_content_and_cannot_be_set_by_client(dav: DavClient) -> None:
    dav("PUT", "/a", 201, b"first")
    dav("PUT", "/b", 201, MEDIUM)
    assert dav.checksums("/a") == {"a": expected_checksums(b"first")}
    dav("MOVE", "/b", 204, to="/a")
    as_rclone_sets_a_time = (
        '<lastmodified xmlns="DAV:">5</lastmodified><oc:checksums xmlns:oc="http://owncloud.org/ns">'
        f"<oc:checksum>{expected_checksums(b'first')}</oc:checksum></oc:checksums>"
    )
    assert dav.patch("/a", as_rclone_sets_a_time) == [200]
    assert dav.checksums("/") == {"a": expected_checksums(MEDIUM)}
    assert not [name for name in dav.properties("/a") if "checksums" in name]


@pytest.mark.parametrize("data", [b"", b"small", content(CHUNK + 1)], ids=len)
def test_put_with_mismatched_checksum_is_rejected(idle_cluster: LocalCluster, data: bytes) -> None:
    dav = DavClient(new_user(idle_cluster))

    def headers_of(data: bytes) -> list[dict[str, str]]:
        names = {"SHA1": "sha1", "md5": "md5", "SHA256": "sha256", "SHA3-256": "sha3_256"}
        stated = [f"{name}:{hashlib.new(kind, data).hexdigest().upper()}" for name, kind in names.items()]
        stated.append(f"Adler32:{zlib.adler32(data):x}")
        return [*({"OC_Checksum": one} for one in stated), {"Content_MD5": content_md5(data)}]

    dav("PUT", "/a", 201, b"before")
    with assert_nothing_stored(dav.user):
        for headers in headers_of(b"other"):
            assert "checksum_wrong" in dav("PUT", "/a", 400, data, **headers).text
        dav("PUT", "/a", 400, iter([data, b"x"]), Content_MD5=content_md5(data))
    assert dav.read("/a") == b"before"
    for headers in (*headers_of(data), {"OC_Checksum": "UNKNOWN:1"}):
        dav("PUT", "/a", 204, data, **headers)
    assert dav.checksums("/a") == {"a": expected_checksums(data)}


def test_web_app_and_link_uploads_also_verify_client_checksum(idle_cluster: LocalCluster) -> None:
    user = new_user(idle_cluster)
    browser, link = CookieClient(user), user.link(user.mkdir("inbox"), access="upload")
    for path in ("/files", urlsplit(link.url).path):
        for headers, status in (
            ({"Content-MD5": content_md5(b"other")}, 400),
            ({"Content-MD5": "short"}, 400),
            ({"OC-Checksum": "SHA1:xyz"}, 400),
            ({"OC-Checksum": "nothing"}, 400),
        ):
            with assert_nothing_stored(user):
                assert browser.put(f"{path}?name=a", data=b"text", headers=headers).status_code == status
        assert browser.put(f"{path}?name=a", data=b"text", headers={"Content-MD5": content_md5(b"text")}).ok


def test_unreadable_file_reports_unique_checksum_until_it_is_readable(
    make_cluster: Callable[..., LocalCluster],
) -> None:
    cluster = make_cluster(nodes=1, web_port=free_port(), encryption_at_rest=False, **IDLE)
    dav = DavClient(new_user(cluster))
    for name in "ab":
        dav.user.upload(name, MEDIUM)
    dav.user.upload("small", b"small")
    app = SyncAppClient(dav.user)
    app("PUT", "/deferred", 201, MEDIUM, X_OC_Mtime="5")
    cluster.stop("node1")
    assert "MD5:" in DavClient(dav.user, app.root).checksums("/")["deferred"]
    reported = dav.checksums("/")
    assert reported["small"] == expected_checksums(b"small")
    assert len({reported["a"], reported["b"], expected_checksums(MEDIUM)}) == 3
    cluster.start_node("node1")
    cluster.wait(lambda: dav.checksums("/a") == {"a": expected_checksums(MEDIUM)})


def test_plaintext_checksums_are_cleared_when_encryption_is_enabled(make_cluster: Callable[..., LocalCluster]) -> None:
    cluster = make_cluster(nodes=1, web_port=free_port(), encryption_at_rest=False, **UNHURRIED)
    dav = DavClient(new_user(cluster))
    dav("PUT", "/a", 201, b"small")
    assert stored_checksums(dav, "a") == expected_checksums(b"small")
    cluster.stop_gateway()
    cluster.start_gateway(encryption_at_rest=True)
    cluster.wait(lambda: cluster.rows("SELECT 1 FROM version WHERE wrapped_key <> '' AND checksums = ''"))
    cluster.wait(lambda: dav.checksums("/a") == {"a": expected_checksums(b"small")})


def test_listing_keeps_connection_alive_while_waiting_for_slow_node(make_cluster: Callable[..., LocalCluster]) -> None:
    cluster = make_cluster(nodes=1, web_port=free_port(), **IDLE)
    dav = DavClient(new_user(cluster))
    dav.user.upload("a", MEDIUM)
    cluster.pause("node1")
    options = {"data": RCLONE_PROPFIND, "headers": {"Depth": "1"}, "auth": ("", dav.key), "timeout": PATIENCE_S}
    with requests.request("PROPFIND", dav.address, stream=True, **options) as reply:  # type: ignore[arg-type]
        pieces = reply.iter_content(None)
        assert b"\n" in pieces
        cluster.resume("node1")
        assert expected_checksums(MEDIUM).encode() in b"".join(pieces)
