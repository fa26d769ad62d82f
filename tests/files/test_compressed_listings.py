"""Listings are compressed, unless their length could reveal a secret."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from support.clients.cookie_client import Browser
from support.clients.dav_client import Dav
from support.clients.file_transfers import someone

if TYPE_CHECKING:
    from support.cluster import Cluster

pytestmark = pytest.mark.slow


def test_a_webdav_listing_shrinks_to_a_tenth_for_clients_that_accept_gzip(calm: Cluster) -> None:
    dav = Dav(someone(calm))
    for number in range(120):
        dav.user.mkdir(f"folder {number}")
    plain = dav("PROPFIND", "/", 207, Depth="1", Accept_Encoding="identity")
    packed = dav("PROPFIND", "/", 207, Depth="1", Accept_Encoding="gzip")
    assert (plain.headers.get("Content-Encoding"), packed.headers.get("Content-Encoding")) == (None, "gzip")
    assert packed.content == plain.content
    with (
        dav.connect("PROPFIND /dav/ HTTP/1.0\r\nDepth: 1\r\nAccept-Encoding: gzip") as line,
        line.makefile("rb") as sent,
    ):
        assert len(sent.read()) < len(plain.content) / 10


def test_a_json_listing_is_compressed_unless_it_holds_links(calm: Cluster) -> None:
    user = someone(calm)
    for number in range(20):
        user.link(user.mkdir(f"folder {number}"))
    files, links = (
        Browser(user).post(f"/api/{method}", json={})
        for method in ("FileService/ListFiles", "SharingService/ListLinks")
    )
    assert (len(files.json()["folders"]), files.headers.get("Content-Encoding")) == (20, "gzip")
    assert (len(links.json()["links"]), links.headers.get("Content-Encoding")) == (20, None)
