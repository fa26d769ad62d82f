"""Tests for HTTP downloads: whole files, ranges, conditional requests, clients that stall or disconnect, and
lost data.
"""

from __future__ import annotations

import asyncio
import email.utils
import io
import time
import zipfile
from pathlib import Path
from typing import TYPE_CHECKING, Any
from urllib.parse import quote, unquote

import pytest
import requests

from cloudgrpc import config
from cloudgrpc.common.servers.http_listener import HttpListener
from support.clients.cookie_client import CookieClient
from support.clients.file_transfers import CHUNK, MIB, content, digest, new_user
from support.clusters.settings import IDLE
from support.processes.program import HOST, PATIENCE_S, free_port

if TYPE_CHECKING:
    import socket
    from collections.abc import Callable

    from starlette.types import Receive, Scope, Send

    from support.clusters.cluster import LocalCluster

STALLED_READERS = 12  # more readers than the number of chunks that fit in the gateway's memory budget
BUSY: dict[str, Any] = {"cluster_node_timeout_s": 20}


@pytest.fixture
def browser(idle_cluster: LocalCluster) -> CookieClient:
    return CookieClient(new_user(idle_cluster))


def path(file: Any, name: str = "x") -> str:
    return f"/files/{file['fileId']}/{name}"


def test_download_returns_content_and_metadata_headers(browser: CookieClient) -> None:
    data = content(CHUNK + 5)
    file = browser.upload("a.bin", data)
    response = browser.get(path(file))
    assert response.content == data
    assert response.headers["Content-Length"] == str(len(data))
    assert response.headers["ETag"] == f'"{digest(data).removeprefix("blake3:")}"'
    changed_at = email.utils.parsedate_to_datetime(response.headers["Last-Modified"]).timestamp()
    assert abs(changed_at - time.time()) < 60
    head = browser.head(path(file))
    assert (head.status_code, head.content) == (200, b"")
    for name in ("Content-Length", "ETag", "Last-Modified", "Content-Disposition", "Accept-Ranges"):
        assert head.headers[name] == response.headers[name]


def test_empty_file_download_ignores_range(browser: CookieClient) -> None:
    response = browser.get(path(browser.upload("empty", b"")), headers={"Range": "bytes=0-"})
    assert (response.status_code, response.content, response.headers["Content-Length"]) == (200, b"", "0")


@pytest.mark.parametrize(
    ("wanted", "part"),
    [("0-0", slice(1)), (f"{CHUNK - 3}-{CHUNK + 2}", slice(CHUNK - 3, CHUNK + 3)), ("-7", slice(-7, None))],
)
def test_range_request_returns_only_requested_bytes(browser: CookieClient, wanted: str, part: slice) -> None:
    data = content(CHUNK + 9)
    file = browser.upload("a.bin", data)
    response = browser.get(path(file), headers={"Range": f"bytes={wanted}"})
    assert (response.status_code, response.content) == (206, data[part])
    start, stop, _ = part.indices(len(data))
    assert response.headers["Content-Range"] == f"bytes {start}-{stop - 1}/{len(data)}"
    assert response.headers["Content-Length"] == str(stop - start)


def test_multiple_ranges_return_whole_file_and_unsatisfiable_range_returns_416(browser: CookieClient) -> None:
    file = browser.upload("a.txt", b"0123456789")
    several = browser.get(path(file), headers={"Range": "bytes=0-1,4-5"})
    assert (several.status_code, several.content) == (200, b"0123456789")
    outside = browser.get(path(file), headers={"Range": "bytes=10-"})
    assert (outside.status_code, outside.headers["Content-Range"]) == (416, "bytes */10")
    assert outside.json()["error"] == "invalid_field"


def test_download_resumes_only_if_file_is_unchanged(browser: CookieClient) -> None:
    file = browser.upload("a.txt", b"first content")
    tag = browser.head(path(file)).headers["ETag"]
    resumed = {"Range": "bytes=6-", "If-Range": tag}
    assert browser.get(path(file), headers=resumed).content == b"content"
    browser.upload("a.txt", b"another content")
    response = browser.get(path(file), headers=resumed)
    assert (response.status_code, response.content) == (200, b"another content")


def test_matching_etag_returns_not_modified(browser: CookieClient) -> None:
    file = browser.upload("a.txt", b"content")
    tag = browser.head(path(file)).headers["ETag"]
    for known in (tag, f'"other", W/{tag}', "*"):
        response = browser.get(path(file), headers={"If-None-Match": known})
        assert (response.status_code, response.content, response.headers["ETag"]) == (304, b"", tag)
    assert browser.get(path(file), headers={"If-None-Match": '"other"'}).content == b"content"


def test_previous_versions_can_be_downloaded(browser: CookieClient) -> None:
    file = browser.upload("a.txt", b"old")
    browser.upload("a.txt", b"new")
    assert browser.get(path(file), params={"version": 1}).content == b"old"
    assert browser.get(path(file)).content == b"new"
    missing = browser.get(path(file), params={"version": 3})
    assert (missing.status_code, missing.json()["error"]) == (404, "version_unknown")
    assert browser.get(path(file), params={"version": "-1"}).status_code == 400


@pytest.mark.parametrize(
    "name",
    [
        "Été à Douala.txt",
        'a"b;c\\d%.txt',
        "..\\x",
        "日本.txt",
        "javascript:alert(1)",
        "<b>.html",
        "a\u00a0b",
        "x" * 255,
    ],
)
def test_content_disposition_preserves_any_filename(browser: CookieClient, name: str) -> None:
    file = browser.upload(name, b"1")
    disposition = browser.get(path(file, quote(name, safe=""))).headers["Content-Disposition"]
    assert disposition.isascii()
    assert unquote(disposition.partition("filename*=UTF-8''")[2]) == name


def test_download_requires_access_to_file(idle_cluster: LocalCluster) -> None:
    owner, other = new_user(idle_cluster), new_user(idle_cluster)
    browser = CookieClient(owner)
    file = browser.upload("a.txt", b"content")
    response = CookieClient(other).get(path(file))
    assert (response.status_code, response.json()["error"]) == (404, "not_found")
    owner.share(file["fileId"], other.email)
    assert CookieClient(other).get(path(file)).content == b"content"
    browser.cookies.clear()
    response = browser.get(path(file))
    assert (response.status_code, response.json()["error"]) == (401, "session_ended")


def test_folder_urls_under_files_serve_web_app(browser: CookieClient) -> None:
    response = browser.get("/files/Photos/2026", headers={"Accept": "text/html"})
    assert (response.status_code, response.headers["Content-Type"]) == (200, "text/html; charset=utf-8")


def test_download_aborts_on_missing_chunk(make_cluster: Callable[..., LocalCluster]) -> None:
    cluster = make_cluster(nodes=1, web_port=free_port(), cluster_write_quorum=1, **IDLE)
    browser = CookieClient(new_user(cluster))
    data = content(2 * CHUNK)
    file = browser.upload("a.bin", data)
    cluster.chunk_files("node1")[cluster.chunks_of(file["fileId"])[1]].unlink()
    with pytest.raises(requests.exceptions.ChunkedEncodingError):
        browser.get(path(file))
    assert "Traceback" not in cluster.gateway.err.read_text()
    assert browser.get(path(file), headers={"Range": f"bytes=0-{CHUNK - 1}"}).content == data[:CHUNK]


@pytest.mark.release
@pytest.mark.linux
def test_stalled_readers_block_no_other_download_use_little_memory_and_time_out(
    make_cluster: Callable[..., LocalCluster],
) -> None:
    cluster = make_cluster(nodes=2, web_port=free_port(), movable=True, as_deployed=True, **IDLE)
    user = new_user(cluster)
    browser, size = CookieClient(user), 64 * MIB
    piece = content(MIB)
    file = {"fileId": user.upload("long.bin", [piece] * 64, size=size).file_id}
    before = read_peak_mib(cluster)
    sockets = [browser.connect(f"GET {path(file)} HTTP/1.1", receive_buffer=4096) for _ in range(STALLED_READERS)]
    assert all(sock.recv(100).startswith(b"HTTP/1.1 200") for sock in sockets)
    assert browser.get(path(file)).content == piece * 64
    cluster.wait(
        lambda: cluster.advance(2) or cluster.gateway.err.read_text().count("peer_silent") == STALLED_READERS,
        what="the stalled readers dropped",
    )
    assert read_peak_mib(cluster) - before < 100
    assert all(len(rest(sock)) < size for sock in sockets)


@pytest.mark.linux
def test_slow_reader_is_not_dropped_when_one_piece_exceeds_inactivity_timeout(movable_cluster: LocalCluster) -> None:
    user, data = new_user(movable_cluster), content(3 * CHUNK)
    browser, file = CookieClient(user), {"fileId": user.upload("film.mp4", data).file_id}
    request_lines = (f"GET {target} HTTP/1.0" for target in (path(file), f"/zip?id={file['fileId']}"))
    received = {browser.connect(head, receive_buffer=4096): b"" for head in request_lines}
    for _ in range(150):  # three times the inactivity timeout in total
        movable_cluster.advance(config.Drive().silence_s / 50)
        user.quota()  # a round trip, so the gateway has had a chance to run
        for sock in received:
            received[sock] += sock.recv(2000)
    plain, archive = ((start + rest(sock)).partition(b"\r\n\r\n")[2] for sock, start in received.items())
    assert plain == zipfile.ZipFile(io.BytesIO(archive)).read("film.mp4") == data


def test_response_stops_when_client_disconnects() -> None:
    async def check() -> None:
        stopped = asyncio.Event()

        async def endless(_scope: Scope, _receive: Receive, send: Send) -> None:
            try:
                await send({"type": "http.response.start", "status": 200, "headers": []})
                while True:
                    await send({"type": "http.response.body", "body": bytes(MIB), "more_body": True})
            finally:
                stopped.set()

        listener = HttpListener(endless, HOST, 0, "--port")
        reader, writer = await asyncio.open_connection(HOST, await listener.start())
        writer.write(b"GET / HTTP/1.1\r\nHost: a\r\n\r\n")
        await reader.readuntil(b"200")
        assert not stopped.is_set()
        writer.close()
        async with asyncio.timeout(PATIENCE_S):
            await stopped.wait()
        await listener.stop()

    asyncio.run(check())


def read_peak_mib(cluster: LocalCluster) -> float:
    lines = Path(f"/proc/{cluster.gateway.pid}/status").read_text(encoding="ascii").splitlines()
    return next(int(line.split()[1]) for line in lines if line.startswith("VmHWM:")) / 1024


def rest(sock: socket.socket) -> bytes:
    """Read from a connection until it ends, then close it and return the data."""
    data = bytearray()
    with sock:
        try:
            while piece := sock.recv(MIB):
                data += piece
        except ConnectionResetError:
            pass
    return bytes(data)
