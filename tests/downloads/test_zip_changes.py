"""Tests that a zip has each readable file exactly once, whatever happens to the drive while it downloads."""

from __future__ import annotations

import io
import zipfile
from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING

import pytest
import requests
from urllib3.exceptions import ProtocolError

from support.clients.cookie_client import CookieClient
from support.clients.dav_client import DavClient
from support.clients.file_transfers import MIB, content, new_user
from support.metadata import large_folder

if TYPE_CHECKING:
    from support.clients.grpc_user import GrpcUser
    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow

# More than fits in all the buffers between the gateway and a stalled reader.
LARGE_FILE_MIB = 32
NAMES = ["stays", "renamed", "moved-back", "moved-on", "moved-out", "deleted"]


def add_large_file(user: GrpcUser, folder: str) -> str:
    return user.upload("a.bin", [content(MIB)] * LARGE_FILE_MIB, size=LARGE_FILE_MIB * MIB, folder=folder).file_id


def request_zip(kind: str, user: GrpcUser, top: str, children: list[str]) -> requests.Response:
    if kind == "link":
        return requests.get(f"{user.link(top).url}?download=1", stream=True)
    if kind == "album":
        return requests.get(f"{user.link_several(*children).url}?download=1", stream=True)
    browser = CookieClient(user)
    if kind == "webdav":
        dav = DavClient(user)
        return requests.get(f"{dav.address}/top?accept=zip", auth=(user.email, dav.key), stream=True)
    if kind == "share":
        friend = new_user(user.cluster)
        user.share(top, friend.email)
        browser = CookieClient(friend)
    return browser.get("/zip", params={"id": {"drive": "", "selection": children}.get(kind, top)}, stream=True)


@pytest.mark.parametrize("kind", ["drive", "folder", "selection", "share", "link", "album", "webdav"])
def test_zip_has_each_readable_file_once_after_changes(anna: GrpcUser, kind: str) -> None:
    top = anna.mkdir("top")
    outside = anna.mkdir("outside")
    first, middle, last, doomed = folders = [anna.mkdir(name, top) for name in ("a", "m", "y", "z")]
    # The download stalls at this file, before it reaches the subfolders.
    children = [add_large_file(anna, top), *folders]
    ids = {name: anna.upload(name, name.encode(), folder=middle).file_id for name in NAMES}
    nested = anna.mkdir("nested", last)
    anna.upload("in-moved-folder", b"in-moved-folder", folder=nested)
    anna.upload("in-deleted-folder", b"in-deleted-folder", folder=doomed)

    with request_zip(kind, anna, top, children) as response:
        assert response.status_code == 200
        start = response.raw.read(1000)
        anna.move(ids["renamed"], middle, "0")
        anna.move(ids["moved-back"], first)
        anna.move(ids["moved-on"], last)
        anna.move(ids["moved-out"], outside)
        anna.move(nested, first)
        anna.delete(ids["deleted"])
        anna.delete(doomed)
        archive = zipfile.ZipFile(io.BytesIO(start + response.raw.read()))

    prefix = "" if kind in {"selection", "album"} else "top/"
    expected = ["m/stays", "m/renamed", "m/moved-back", "m/moved-on", "y/nested/in-moved-folder"]
    if kind not in {"share", "link", "album"}:
        expected.append("m/moved-out")
    paths = [path for path in archive.namelist() if not path.endswith(("/", ".bin"))]
    assert sorted(paths) == sorted(prefix + path for path in expected)
    assert all(archive.read(path).decode() == path.rpartition("/")[2] for path in paths)


def test_zip_fails_if_its_whole_folder_is_deleted(user: GrpcUser) -> None:
    top = user.mkdir("top")
    add_large_file(user, top)
    user.upload("z", b"z", folder=top)
    with CookieClient(user).get("/zip", params={"id": top}, stream=True) as response:
        response.raw.read(1000)
        user.delete(top)
        with pytest.raises(ProtocolError):
            response.raw.read()


def test_zip_of_100000_files_lets_others_work(idle_cluster: LocalCluster, user: GrpcUser) -> None:
    top = user.mkdir("top")
    original = user.upload("original", b"").file_id
    large_folder.execute(idle_cluster, large_folder.clone_statements(original, [top], 99_999))
    other = new_user(idle_cluster)
    with ThreadPoolExecutor(1) as pool:
        download = pool.submit(CookieClient(user).get, "/zip", params={"id": top})
        rounds = 0
        while not download.done():
            rounds += 1
            folder = other.mkdir(str(rounds))
            assert other.names(folder) == []
    assert len(set(zipfile.ZipFile(io.BytesIO(download.result().content)).namelist())) == 100_000
    assert rounds > 20
