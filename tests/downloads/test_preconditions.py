"""Tests that every route that serves content honours the preconditions in RFC 9110."""

from __future__ import annotations

import re
import time
from functools import partial
from typing import TYPE_CHECKING
from urllib.parse import urlsplit
from wsgiref.handlers import format_date_time as date

import pytest

from support.clients.cookie_client import Browser
from support.clients.dav_client import Dav
from support.clients.file_transfers import content, someone

if TYPE_CHECKING:
    from collections.abc import Callable

    import requests

    from support.cluster import Cluster

    Get = Callable[..., requests.Response]

pytestmark = pytest.mark.slow

THEN_S = 1_500_000_000
JPEG = b"\xff\xd8\xff" + bytes(range(100))
DATA = content(5000)
FILES = ("page", "link", "folder link", "webdav")
STORED = (*FILES, "thumbnail", "static", "manifest")
GENERATED = ("zip", "zip of a link", "export")


class Drive:
    """A drive containing the file /f/a.bin, and the routes that serve its content."""

    def __init__(self, cluster: Cluster) -> None:
        self.user = user = someone(cluster)
        self.browser, self.dav, self.folder = Browser(user), Dav(user), user.mkdir("f")
        file_id = user.upload("a.bin", DATA, folder=self.folder).file_id
        self.browser.put(f"/thumbnails/{file_id}", data=JPEG).raise_for_status()
        link, folder_link = (urlsplit(user.link(one).url).path for one in (file_id, self.folder))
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

    def save(self, data: bytes, modified_s: int = THEN_S, path: str = "/f/a.bin", status: int = 204) -> None:
        self.dav("PUT", path, status, data, X_OC_Mtime=str(modified_s))


@pytest.fixture(scope="module")
def unchanged(calm: Cluster) -> Drive:
    return Drive(calm)


@pytest.fixture
def drive(calm_on_either: Cluster) -> Drive:
    return Drive(calm_on_either)


@pytest.mark.parametrize("route", STORED)
def test_entity_tags_decide_on_every_route(unchanged: Drive, route: str) -> None:
    get = partial(unchanged.get, route)
    whole = get()
    tag = whole.headers["ETag"]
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
        answer = get(**headers)
        assert (answer.status_code, get("HEAD", **headers).status_code) == (status, status), headers
        assert status > 400 or answer.content == {200: whole.content, 206: whole.content[1:], 304: b""}[status]


@pytest.mark.parametrize("route", FILES)
def test_dates_decide_where_no_tag_does(unchanged: Drive, route: str) -> None:
    get = partial(unchanged.get, route)
    tag, own = (get("HEAD").headers[name] for name in ("ETag", "Last-Modified"))
    earlier, later = date(THEN_S), date(time.time() + 60)
    for headers, status in (
        ({"If_Modified_Since": own}, 304),
        ({"If_Modified_Since": later}, 304),
        ({"If_Modified_Since": earlier}, 200),
        ({"If_Modified_Since": "yesterday"}, 200),
        ({"If_Modified_Since": own, "If_None_Match": '"other"'}, 200),
        ({"If_Unmodified_Since": own}, 200),
        ({"If_Unmodified_Since": later}, 200),
        ({"If_Unmodified_Since": earlier}, 412),
        ({"If_Unmodified_Since": "yesterday"}, 200),
        ({"If_Unmodified_Since": earlier, "If_Match": tag}, 200),
        ({"Range": "bytes=1-", "If_Range": own}, 206),
        ({"Range": "bytes=1-", "If_Range": later}, 200),
        ({"Range": "bytes=1-", "If_Unmodified_Since": own}, 206),
    ):
        assert get(**headers).status_code == status, headers


@pytest.mark.parametrize("route", GENERATED)
def test_what_is_made_on_the_way_is_never_resumed(unchanged: Drive, route: str) -> None:
    get = partial(unchanged.get, route)
    assert get(Range="bytes=9-", If_Match='"a"').status_code == 412
    assert get(Range="bytes=9-", If_Range='"a"').status_code == get(If_Match="*").status_code == 200
    assert get(If_None_Match="*").status_code == 304


def test_a_compressed_file_of_the_page_has_a_tag_of_its_own(unchanged: Drive) -> None:
    tag = unchanged.get("static", Accept_Encoding="gzip").headers["ETag"]
    assert unchanged.get("static", Range="bytes=9-", If_Range=tag).status_code == 200


def test_a_resumed_download_never_joins_two_versions(drive: Drive) -> None:
    drive.save(b"first content")
    before = {route: drive.get(route, "HEAD").headers for route in FILES}
    drive.save(b"other content")  # same length and modification time, and usually within the same second
    for route, known in before.items():
        get = partial(drive.get, route, Range="bytes=6-")
        assert get(If_Match=known["ETag"]).status_code == 412  # the header that Android sends
        assert get(If_Unmodified_Since=known["Last-Modified"]).status_code == 412
        for validator in (known["ETag"], known["Last-Modified"]):
            assert get(If_Range=validator).content == b"other content"
        assert drive.get(route, If_Modified_Since=known["Last-Modified"]).content == b"other content"


def test_a_date_that_went_back_does_not_hide_a_change(drive: Drive) -> None:
    drive.save(b"newer", THEN_S + 9)
    drive.save(b"older")
    assert drive.get("webdav", If_Modified_Since=date(THEN_S + 9)).content == b"older"
    drive.dav("PUT", "/f/a.bin", 412, b"edit of the newer", If_Unmodified_Since=date(THEN_S + 9))
    assert drive.get("webdav", If_Modified_Since=date(THEN_S)).status_code == 304
    drive.dav("PUT", "/f/a.bin", 204, b"edit of the older", If_Unmodified_Since=date(THEN_S))


def test_an_older_file_that_takes_the_name_is_sent_again(drive: Drive) -> None:
    drive.save(b"older", path="/f/b.bin", status=201)
    known = drive.get("webdav").headers["Last-Modified"]
    drive.user.move(drive.user.resolve("/f/a.bin").file.file_id, drive.folder, "c.bin")
    drive.user.move(drive.user.resolve("/f/b.bin").file.file_id, drive.folder, "a.bin")
    assert drive.get("webdav", If_Modified_Since=known).content == b"older"
