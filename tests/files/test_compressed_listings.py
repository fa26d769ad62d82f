"""Listings are compressed, unless their length could reveal a secret."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from support.clients.cookie_client import CookieClient
from support.clients.dav_client import DavClient
from support.clients.file_transfers import new_user

if TYPE_CHECKING:
    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow


def test_webdav_listing_shrinks_tenfold_when_client_accepts_gzip(idle_cluster: LocalCluster) -> None:
    dav = DavClient(new_user(idle_cluster))
    for number in range(120):
        dav.user.mkdir(f"folder {number}")
    plain = dav("PROPFIND", "/", 207, Depth="1", Accept_Encoding="identity")
    compressed = dav("PROPFIND", "/", 207, Depth="1", Accept_Encoding="gzip")
    assert (plain.headers.get("Content-Encoding"), compressed.headers.get("Content-Encoding")) == (None, "gzip")
    assert compressed.content == plain.content
    with (
        dav.connect("PROPFIND /dav/ HTTP/1.0\r\nDepth: 1\r\nAccept-Encoding: gzip") as connection,
        connection.makefile("rb") as stream,
    ):
        assert len(stream.read()) < len(plain.content) / 10


def test_json_listing_is_compressed_unless_it_contains_links(idle_cluster: LocalCluster) -> None:
    user = new_user(idle_cluster)
    for number in range(20):
        user.link(user.mkdir(f"folder {number}"))
    files, links = (
        CookieClient(user).post(f"/api/{method}", json={})
        for method in ("FileService/ListFiles", "SharingService/ListLinks")
    )
    assert (len(files.json()["folders"]), files.headers.get("Content-Encoding")) == (20, "gzip")
    assert (len(links.json()["links"]), links.headers.get("Content-Encoding")) == (20, None)
