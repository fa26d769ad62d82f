"""Tests for resumable uploads of large files through a link, which follow the same rules as single-request uploads."""

from __future__ import annotations

import base64
from datetime import UTC, datetime, timedelta
from email.utils import parsedate_to_datetime
from urllib.parse import urljoin

import pytest
import requests

from cloudgrpc.core.transfers.chunking import CHUNK_BYTES
from support.clients.admin_cli import admin
from support.clients.file_transfers import content, new_user

FILM_BYTES = CHUNK_BYTES + 1000
FILM = content(FILM_BYTES)
TUS = {"Tus-Resumable": "1.0.0"}


@pytest.fixture
def owner(any_db_cluster):
    return new_user(any_db_cluster)


def start_upload(url, name="film", size_bytes=FILM_BYTES):
    metadata = f"filename {base64.b64encode(name.encode()).decode()},fingerprint YQ=="
    return requests.post(url, headers=TUS | {"Upload-Length": str(size_bytes), "Upload-Metadata": metadata})


def upload_url(response):
    assert response.status_code == 201, response.text
    return urljoin(response.url, response.headers["Location"])


def patch(address, start=0, end=None):
    headers = {"Upload-Offset": str(start), "Content-Type": "application/offset+octet-stream"}
    return requests.patch(address, FILM[start:end], headers=TUS | headers)


def test_interrupted_upload_resumes_without_overwriting(owner):
    folder = owner.mkdir("box")
    owner.mkdir("film", folder)
    url = owner.link(folder, access="drop").url
    assert patch(upload_url(start_upload(url)), 0, CHUNK_BYTES).ok
    again = start_upload(url)
    assert again.headers["Upload-Offset"] == str(CHUNK_BYTES)
    assert patch(upload_url(again), CHUNK_BYTES).ok
    assert {file.filename: owner.download(file.file_id) for file in owner.ls(folder).files} == {"film (2)": FILM}


def test_unfinished_upload_counts_against_limit_until_cancelled(owner):
    url = owner.link(owner.mkdir("box"), access="drop", max_upload_bytes=FILM_BYTES).url
    first = upload_url(start_upload(url))
    assert start_upload(url, "second").json()["error"] == "link_full"
    assert requests.delete(first, headers=TUS).ok
    assert requests.head(first, headers=TUS).status_code == 404
    assert start_upload(url, "second").ok


def test_upload_is_accessible_only_through_unlocked_link_that_started_it(owner):
    folder = owner.mkdir("box")
    link = owner.link(folder, access="drop")
    address = upload_url(start_upload(link.url))
    elsewhere = address.replace(link.url, owner.link(folder, access="drop").url)
    assert patch(elsewhere).status_code == 404
    assert requests.delete(elsewhere, headers=TUS).status_code == 404
    assert start_upload(owner.link(folder).url).status_code == 404
    owner.change_link(link.link_id, password="new")
    assert patch(address).status_code == 403
    assert not owner.ls(folder).files


@pytest.mark.parametrize("change", ["ended", "taken down", "read-only", "smaller limit"])
def test_last_piece_is_rejected_if_link_no_longer_accepts_file(owner, change):
    folder = owner.mkdir("box")
    link = owner.link(folder, access="drop")
    address = upload_url(start_upload(link.url))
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


def test_tiny_files_and_invalid_names_are_rejected(owner):
    url = owner.link(owner.mkdir("box"), access="drop").url
    assert start_upload(url, size_bytes=1).status_code == 400
    assert start_upload(url, "../out").status_code == 400


def test_piece_smaller_than_a_chunk_is_kept_without_extending_visitors_lease(owner):
    folder = owner.mkdir("box")
    url = owner.link(folder, access="drop").url
    assert patch(upload_url(start_upload(url, size_bytes=100_000)), 0, 1000).ok
    again = start_upload(url, size_bytes=100_000)
    assert again.headers["Upload-Offset"] == "1000"
    assert parsedate_to_datetime(again.headers["Upload-Expires"]) < datetime.now(UTC) + timedelta(hours=2)
    assert patch(upload_url(again), 1000, 100_000).ok
    assert [owner.download(file.file_id) for file in owner.ls(folder).files] == [FILM[:100_000]]


def test_resumable_upload_is_added_to_linked_album(owner):
    album_id = owner.album("Wedding", owner.mkdir("Church")).album_id
    url = owner.link_several(album_id=album_id, access="upload").url
    assert patch(upload_url(start_upload(url, "dance.bin"))).ok
    assert "dance" in requests.get(url).text
