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

from support.clients.cookie_client import Browser
from support.clients.dav_client import RCLONE_PROPFIND, Dav
from support.clients.direct_client import DATA, upload_claiming
from support.clients.file_transfers import CHUNK, Unfinished, content, digest, nothing_kept, someone
from support.program import PATIENCE_S, free_port
from support.settings import CALM, UNHURRIED

if TYPE_CHECKING:
    from collections.abc import Callable

    from support.cluster import Cluster

pytestmark = pytest.mark.slow

MEDIUM = content(100_000)


@pytest.fixture
def dav(calm_on_either: Cluster) -> Dav:
    return Dav(someone(calm_on_either))


def checksums(data: bytes) -> str:
    return " ".join(f"{name}:{hashlib.new(name.lower(), data).hexdigest()}" for name in ("SHA1", "MD5"))


def content_md5(data: bytes) -> str:
    return base64.b64encode(hashlib.md5(data, usedforsecurity=False).digest()).decode()


def stored(dav: Dav, name: str) -> str:
    file_id = dav.user.resolve(f"/{name}").file.file_id
    ((text,),) = dav.user.cluster.rows(f"SELECT checksums FROM version WHERE entry_id = '{file_id}'")
    return str(text)


def test_every_file_has_checksums_whichever_way_it_came(dav: Dav) -> None:
    user = dav.user
    user.upload("empty", b"")
    user.upload("small", b"small")
    user.upload("stream", MEDIUM)
    dav("PUT", "/rclone", 201, DATA, X_OC_Mtime="5")
    dav("PUT", "/unknown length", 201, iter([MEDIUM]))
    dav("COPY", "/stream", 201, to="/copy")
    upload_claiming(user, "direct", DATA, digest(DATA))
    resumed = Unfinished(user, "resumed", content(CHUNK + 1))
    resumed.put(1, 1)
    resumed.put_missing()
    resumed.finish()
    user.mkdir("folder")
    expected = {"empty": b"", "small": b"small", "rclone": DATA, "direct": DATA, "resumed": resumed.data}
    expected |= dict.fromkeys(("stream", "unknown length", "copy"), MEDIUM)
    assert {name for name in expected if stored(dav, name)} == {"empty", "small", "rclone"}, "hashed on their way"
    assert dav.checksums("/stream", "0") == {"stream": checksums(MEDIUM)}
    assert dav.checksums("/") == {name: checksums(data) for name, data in expected.items()}
    assert all(re.fullmatch(r"sealed:[\w+/=]+", stored(dav, name)) for name in expected)


def test_checksums_follow_the_content_and_no_client_can_set_them(dav: Dav) -> None:
    dav("PUT", "/a", 201, b"first")
    dav("PUT", "/b", 201, MEDIUM)
    assert dav.checksums("/a") == {"a": checksums(b"first")}
    dav("MOVE", "/b", 204, to="/a")
    as_rclone_sets_a_time = (
        '<lastmodified xmlns="DAV:">5</lastmodified><oc:checksums xmlns:oc="http://owncloud.org/ns">'
        f"<oc:checksum>{checksums(b'first')}</oc:checksum></oc:checksums>"
    )
    assert dav.patch("/a", as_rclone_sets_a_time) == [200]
    assert dav.checksums("/") == {"a": checksums(MEDIUM)}
    assert not [name for name in dav.properties("/a") if "checksums" in name]


@pytest.mark.parametrize("data", [b"", b"small", content(CHUNK + 1)], ids=len)
def test_a_body_that_contradicts_its_checksum_is_refused(calm: Cluster, data: bytes) -> None:
    dav = Dav(someone(calm))

    def headers_of(data: bytes) -> list[dict[str, str]]:
        names = {"SHA1": "sha1", "md5": "md5", "SHA256": "sha256", "SHA3-256": "sha3_256"}
        stated = [f"{name}:{hashlib.new(kind, data).hexdigest().upper()}" for name, kind in names.items()]
        stated.append(f"Adler32:{zlib.adler32(data):x}")
        return [*({"OC_Checksum": one} for one in stated), {"Content_MD5": content_md5(data)}]

    dav("PUT", "/a", 201, b"before")
    with nothing_kept(dav.user):
        for headers in headers_of(b"other"):
            assert "checksum_wrong" in dav("PUT", "/a", 400, data, **headers).text
        dav("PUT", "/a", 400, iter([data, b"x"]), Content_MD5=content_md5(data))
    assert dav.read("/a") == b"before"
    for headers in (*headers_of(data), {"OC_Checksum": "UNKNOWN:1"}):
        dav("PUT", "/a", 204, data, **headers)
    assert dav.checksums("/a") == {"a": checksums(data)}


def test_page_and_links_check_a_stated_checksum_too(calm: Cluster) -> None:
    user = someone(calm)
    browser, link = Browser(user), user.link(user.mkdir("inbox"), access="upload")
    for path in ("/files", urlsplit(link.url).path):
        for headers, status in (
            ({"Content-MD5": content_md5(b"other")}, 400),
            ({"Content-MD5": "short"}, 400),
            ({"OC-Checksum": "SHA1:xyz"}, 400),
            ({"OC-Checksum": "nothing"}, 400),
        ):
            with nothing_kept(user):
                assert browser.put(f"{path}?name=a", data=b"text", headers=headers).status_code == status
        assert browser.put(f"{path}?name=a", data=b"text", headers={"Content-MD5": content_md5(b"text")}).ok


def test_an_unreadable_file_equals_no_other_until_it_can_be_read(make_cluster: Callable[..., Cluster]) -> None:
    cluster = make_cluster(nodes=1, web_port=free_port(), encryption_at_rest=False, **CALM)
    dav = Dav(someone(cluster))
    for name in "ab":
        dav.user.upload(name, MEDIUM)
    dav.user.upload("small", b"small")
    cluster.stop("node1")
    found = dav.checksums("/")
    assert found["small"] == checksums(b"small")
    assert len({found["a"], found["b"], checksums(MEDIUM)}) == 3
    cluster.start_node("node1")
    cluster.wait(lambda: dav.checksums("/a") == {"a": checksums(MEDIUM)})


def test_checksums_do_not_stay_readable_when_encryption_is_turned_on(make_cluster: Callable[..., Cluster]) -> None:
    cluster = make_cluster(nodes=1, web_port=free_port(), encryption_at_rest=False, **UNHURRIED)
    dav = Dav(someone(cluster))
    dav("PUT", "/a", 201, b"small")
    assert stored(dav, "a") == checksums(b"small")
    cluster.stop_gateway()
    cluster.start_gateway(encryption_at_rest=True)
    cluster.wait(lambda: cluster.rows("SELECT 1 FROM version WHERE wrapped_key <> '' AND checksums = ''"))
    cluster.wait(lambda: dav.checksums("/a") == {"a": checksums(b"small")})


def test_a_list_keeps_its_client_waiting_for_a_slow_node(make_cluster: Callable[..., Cluster]) -> None:
    cluster = make_cluster(nodes=1, web_port=free_port(), **CALM)
    dav = Dav(someone(cluster))
    dav.user.upload("a", MEDIUM)
    cluster.pause("node1")
    options = {"data": RCLONE_PROPFIND, "headers": {"Depth": "1"}, "auth": ("", dav.key), "timeout": PATIENCE_S}
    with requests.request("PROPFIND", dav.address, stream=True, **options) as reply:  # type: ignore[arg-type]
        pieces = reply.iter_content(None)
        assert b"\n" in pieces
        cluster.resume("node1")
        assert checksums(MEDIUM).encode() in b"".join(pieces)
