"""Tests for resumable uploads of large files through a link, which follow the same rules as single-request uploads."""

from __future__ import annotations

import base64
from urllib.parse import urljoin

import pytest
import requests

from cloudgrpc.core.transfers.chunking import CHUNK_BYTES
from support.clients.admin_cli import admin
from support.clients.file_transfers import content, someone

FILM_BYTES = CHUNK_BYTES + 1000
FILM = content(FILM_BYTES)
TUS = {"Tus-Resumable": "1.0.0"}


@pytest.fixture
def owner(calm_on_either):
    return someone(calm_on_either)


def begin(url, name="film", size_bytes=FILM_BYTES):
    metadata = f"filename {base64.b64encode(name.encode()).decode()},fingerprint YQ=="
    return requests.post(url, headers=TUS | {"Upload-Length": str(size_bytes), "Upload-Metadata": metadata})


def address_of(begun):
    assert begun.status_code == 201, begun.text
    return urljoin(begun.url, begun.headers["Location"])


def patch(address, start=0, end=None):
    headers = {"Upload-Offset": str(start), "Content-Type": "application/offset+octet-stream"}
    return requests.patch(address, FILM[start:end], headers=TUS | headers)


def test_an_interrupted_file_continues_and_replaces_nothing(owner):
    folder = owner.mkdir("box")
    owner.mkdir("film", folder)
    url = owner.link(folder, access="drop").url
    assert patch(address_of(begin(url)), 0, CHUNK_BYTES).ok
    again = begin(url)
    assert again.headers["Upload-Offset"] == str(CHUNK_BYTES)
    assert patch(address_of(again), CHUNK_BYTES).ok
    assert {one.filename: owner.download(one.file_id) for one in owner.ls(folder).files} == {"film (2)": FILM}


def test_an_unfinished_file_counts_against_the_limit_until_it_is_cancelled(owner):
    url = owner.link(owner.mkdir("box"), access="drop", max_upload_bytes=FILM_BYTES).url
    first = address_of(begin(url))
    assert begin(url, "second").json()["error"] == "link_full"
    assert requests.delete(first, headers=TUS).ok
    assert requests.head(first, headers=TUS).status_code == 404
    assert begin(url, "second").ok


def test_only_the_open_link_that_began_an_upload_reaches_it(owner):
    folder = owner.mkdir("box")
    link = owner.link(folder, access="drop")
    address = address_of(begin(link.url))
    elsewhere = address.replace(link.url, owner.link(folder, access="drop").url)
    assert patch(elsewhere).status_code == 404
    assert requests.delete(elsewhere, headers=TUS).status_code == 404
    assert begin(owner.link(folder).url).status_code == 404
    owner.change_link(link.link_id, password="new")
    assert patch(address).status_code == 403
    assert not owner.ls(folder).files


@pytest.mark.parametrize("change", ["ended", "taken down", "read-only", "smaller limit"])
def test_the_last_piece_is_refused_if_the_link_no_longer_takes_the_file(owner, change):
    folder = owner.mkdir("box")
    link = owner.link(folder, access="drop")
    address = address_of(begin(link.url))
    assert patch(address, 0, CHUNK_BYTES).ok
    changes = {
        "ended": lambda: owner.end_link(link.link_id),
        "taken down": lambda: admin(owner.cluster, "reports", "take-down", link.link_id, "--reason", "Fraud"),
        "read-only": lambda: owner.change_link(link.link_id, access="read"),
        "smaller limit": lambda: owner.change_link(link.link_id, max_upload_bytes=CHUNK_BYTES),
    }
    changes[change]()
    assert 400 <= patch(address, CHUNK_BYTES).status_code < 500
    assert not owner.ls(folder).files


def test_small_files_odd_pieces_and_bad_names_are_refused(owner):
    url = owner.link(owner.mkdir("box"), access="drop").url
    assert begin(url, size_bytes=1).status_code == 400
    assert begin(url, "../out").status_code == 400
    assert patch(address_of(begin(url)), 0, 1000).status_code == 400


def test_a_file_in_pieces_joins_the_album_of_its_link(owner):
    album_id = owner.album("Wedding", owner.mkdir("Church")).album_id
    url = owner.link_several(album_id=album_id, access="upload").url
    assert patch(address_of(begin(url, "dance.bin"))).ok
    assert "dance" in requests.get(url).text
