"""Tests that every route that serves content honours the preconditions in RFC 9110."""

from __future__ import annotations

import re
import time
from functools import partial
from typing import TYPE_CHECKING
from urllib.parse import urlsplit
from wsgiref.handlers import format_date_time as date

import pytest

from support.clients.cookie_client import CookieClient
from support.clients.dav_client import DavClient
from support.clients.file_transfers import content, new_user

if TYPE_CHECKING:
    from collections.abc import Callable

    import requests

    from support.clusters.cluster import LocalCluster

    Get = Callable[..., requests.Response]

pytestmark = pytest.mark.slow

OLD_MTIME_S = 1_500_000_000
JPEG = b"\xff\xd8\xff" + bytes(range(100))
DATA = content(5000)
FILE_ROUTES = ("page", "link", "folder link", "webdav")
STORED_ROUTES = (*FILE_ROUTES, "thumbnail", "static", "manifest")
GENERATED_ROUTES = ("zip", "zip of a link", "export")


class Drive:
    """A drive containing the file /f/a.bin, and the routes that serve its content."""

    def __init__(self, cluster: LocalCluster) -> None:
        self.user = user = new_user(cluster)
        self.browser, self.dav, self.folder = CookieClient(user), DavClient(user), user.mkdir("f")
        file_id = user.upload("a.bin", DATA, folder=self.folder).file_id
        self.browser.put(f"/thumbnails/{file_id}", data=JPEG).raise_for_status()
        link, folder_link = (urlsplit(user.link(entry_id).url).path for entry_id in (file_id, self.folder))
        self.paths = {
            "page": f"/files/{file_id}/a.bin",
            "link": f"{link}?download=1",
            "folder link": f"{folder_link}/a.bin?download=1",
            "webdav": "/dav/f/a.bin",
            "thumbnail": f"/thumbnails/{file_id}",
            "static": re.findall(r'"(/static/[^"]+\.js[^"]*)"', self.browser.get("/").text)[0],
            "manifest": "/manifest.webmanifest",
            "zip": f"/zip?id={self.folder}",
            "zip of a link": f"{folder_link}?download=1",
            "export": "/account.json",
        }

    def get(self, route: str, verb: str = "GET", **headers: str) -> requests.Response:
        sent = {"Accept-Encoding": "identity"} | {name.replace("_", "-"): value for name, value in headers.items()}
        if route == "webdav":
            sent["Authorization"] = f"Bearer {self.dav.key}"
        return self.browser.request(verb, self.paths[route], headers=sent)

    def save(self, data: bytes, modified_s: int = OLD_MTIME_S, path: str = "/f/a.bin", status: int = 204) -> None:
        self.dav("PUT", path, status, data, X_OC_Mtime=str(modified_s))


@pytest.fixture(scope="module")
def shared_drive(idle_cluster: LocalCluster) -> Drive:
    return Drive(idle_cluster)


@pytest.fixture
def drive(any_db_cluster: LocalCluster) -> Drive:
    return Drive(any_db_cluster)


@pytest.mark.parametrize("route", STORED_ROUTES)
def test_etag_preconditions_apply_on_every_stored_route(shared_drive: Drive, route: str) -> None:
    get = partial(shared_drive.get, route)
    full_response = get()
    tag = full_response.headers["ETag"]
    for headers, status in (
        ({"If_Match": f'"other", {tag}'}, 200),
        ({"If_Match": "*"}, 200),
        ({"If_Match": '"other"'}, 412),
        ({"If_Match": f"W/{tag}"}, 412),
        ({"If_Match": '"other"', "If_None_Match": tag}, 412),
        ({"If_None_Match": f'"other", W/{tag}'}, 304),
        ({"If_None_Match": "*", "Range": "bytes=1-"}, 304),
        ({"If_None_Match": f'"x{tag[1:]}'}, 200),
        ({"Range": "bytes=1-", "If_Match": tag}, 206),
        ({"Range": "bytes=1-", "If_Range": tag}, 206),
        ({"Range": "bytes=1-", "If_Range": f"W/{tag}"}, 200),
        ({"Range": "bytes=1-", "If_Range": "*"}, 200),
        ({"Range": "bytes=99999999-", "If_Range": '"other"'}, 200),
        ({"Range": "bytes=99999999-"}, 416),
    ):
        response = get(**headers)
        assert (response.status_code, get("HEAD", **headers).status_code) == (status, status), headers
        assert (
            status > 400
            or response.content == {200: full_response.content, 206: full_response.content[1:], 304: b""}[status]
        )


@pytest.mark.parametrize("route", FILE_ROUTES)
def test_date_preconditions_apply_only_without_etag_conditions(shared_drive: Drive, route: str) -> None:
    get = partial(shared_drive.get, route)
    tag, last_modified = (get("HEAD").headers[name] for name in ("ETag", "Last-Modified"))
    earlier, later = date(OLD_MTIME_S), date(time.time() + 60)
    for headers, status in (
        ({"If_Modified_Since": last_modified}, 304),
        ({"If_Modified_Since": later}, 304),
        ({"If_Modified_Since": earlier}, 200),
        ({"If_Modified_Since": "yesterday"}, 200),
        ({"If_Modified_Since": last_modified, "If_None_Match": '"other"'}, 200),
        ({"If_Unmodified_Since": last_modified}, 200),
        ({"If_Unmodified_Since": later}, 200),
        ({"If_Unmodified_Since": earlier}, 412),
        ({"If_Unmodified_Since": "yesterday"}, 200),
        ({"If_Unmodified_Since": earlier, "If_Match": tag}, 200),
        ({"Range": "bytes=1-", "If_Range": last_modified}, 206),
        ({"Range": "bytes=1-", "If_Range": later}, 200),
        ({"Range": "bytes=1-", "If_Unmodified_Since": last_modified}, 206),
    ):
        assert get(**headers).status_code == status, headers


@pytest.mark.parametrize("route", GENERATED_ROUTES)
def test_generated_downloads_cannot_be_resumed(shared_drive: Drive, route: str) -> None:
    get = partial(shared_drive.get, route)
    assert get(Range="bytes=9-", If_Match='"a"').status_code == 412
    assert get(Range="bytes=9-", If_Range='"a"').status_code == get(If_Match="*").status_code == 200
    assert get(If_None_Match="*").status_code == 304


def test_compressed_static_file_has_its_own_etag(shared_drive: Drive) -> None:
    tag = shared_drive.get("static", Accept_Encoding="gzip").headers["ETag"]
    assert shared_drive.get("static", Range="bytes=9-", If_Range=tag).status_code == 200


def test_resumed_download_never_mixes_two_versions(drive: Drive) -> None:
    drive.save(b"first content")
    before = {route: drive.get(route, "HEAD").headers for route in FILE_ROUTES}
    drive.save(b"other content")  # same length and modification time, and usually within the same second
    for route, known in before.items():
        get = partial(drive.get, route, Range="bytes=6-")
        assert get(If_Match=known["ETag"]).status_code == 412  # the header that Android sends
        assert get(If_Unmodified_Since=known["Last-Modified"]).status_code == 412
        for validator in (known["ETag"], known["Last-Modified"]):
            assert get(If_Range=validator).content == b"other content"
        assert drive.get(route, If_Modified_Since=known["Last-Modified"]).content == b"other content"


def test_change_is_detected_when_mtime_goes_backwards(drive: Drive) -> None:
    drive.save(b"newer", OLD_MTIME_S + 9)
    drive.save(b"older")
    assert drive.get("webdav", If_Modified_Since=date(OLD_MTIME_S + 9)).content == b"older"
    drive.dav("PUT", "/f/a.bin", 412, b"edit of the newer", If_Unmodified_Since=date(OLD_MTIME_S + 9))
    assert drive.get("webdav", If_Modified_Since=date(OLD_MTIME_S)).status_code == 304
    drive.dav("PUT", "/f/a.bin", 204, b"edit of the older", If_Unmodified_Since=date(OLD_MTIME_S))


def test_if_modified_since_detects_replacement_by_renamed_older_file(drive: Drive) -> None:
    drive.save(b"older", path="/f/b.bin", status=201)
    known = drive.get("webdav").headers["Last-Modified"]
    drive.user.move(drive.user.resolve("/f/a.bin").file.file_id, drive.folder, "c.bin")
    drive.user.move(drive.user.resolve("/f/b.bin").file.file_id, drive.folder, "a.bin")
    assert drive.get("webdav", If_Modified_Since=known).content == b"older"
