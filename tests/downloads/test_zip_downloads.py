"""Tests for downloading folders and selections as zip archives."""

from __future__ import annotations

import datetime
import io
import subprocess
import time
import zipfile
from typing import TYPE_CHECKING, Any

import pytest
import requests

from support.clients.cookie_client import CookieClient
from support.clients.file_transfers import CHUNK, MIB, content, new_user
from support.files.unzippers import verify_with_all_unzippers
from support.processes.program import free_port

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from support.clients.grpc_user import GrpcUser
    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow

LARGE_FILE_BYTES = 32 * MIB  # more than fits in all the buffers between the gateway and a stalled reader


@pytest.fixture
def browser(user: GrpcUser) -> CookieClient:
    return CookieClient(user)


def opened(answer: requests.Response) -> zipfile.ZipFile:
    assert answer.status_code == 200, answer.text
    archive = zipfile.ZipFile(io.BytesIO(answer.content))
    assert archive.testzip() is None
    return archive


def read_contents(archive: zipfile.ZipFile) -> dict[str, bytes]:
    return {name: archive.read(name) for name in archive.namelist()}


def test_folder_zip_contains_all_files_and_subfolders(user: GrpcUser, browser: CookieClient, tmp_path: Path) -> None:
    top = user.mkdir("Été 2026")
    inner = user.mkdir("inner", top)
    user.mkdir("empty", inner)
    large = content(CHUNK + 5)
    browser.upload("日本.bin", large, parent=inner)
    started_at = time.time()
    for number in range(300):  # more than one page of the folder listing
        browser.upload(f"{number}.txt", str(number).encode(), parent=top)
    response = browser.get("/zip", params={"id": top})
    expected = {f"Été 2026/{number}.txt": str(number).encode() for number in range(300)}
    expected |= {"Été 2026/": b"", "Été 2026/inner/": b"", "Été 2026/inner/empty/": b""}
    assert read_contents(opened(response)) == {**expected, "Été 2026/inner/日本.bin": large}
    assert response.headers["Content-Disposition"].endswith("%C3%89t%C3%A9%202026.zip")

    (tmp_path / "a.zip").write_bytes(response.content)
    subprocess.run(
        ["unzip", "-q", "a.zip"], cwd=tmp_path, check=True, env={"LC_ALL": "C.UTF-8", "PATH": "/usr/bin:/bin"}
    )
    assert (tmp_path / "Été 2026" / "inner" / "日本.bin").read_bytes() == large
    assert abs((tmp_path / "Été 2026" / "0.txt").stat().st_mtime - started_at) < 60


def test_zip_of_whole_drive_has_no_enclosing_folder(browser: CookieClient) -> None:
    browser.upload("a.txt", b"1")
    response = browser.get("/zip?id=")
    assert read_contents(opened(response)) == {"a.txt": b"1"}
    assert 'filename="files.zip"' in response.headers["Content-Disposition"]


def test_zip_of_whole_drive_is_readable_by_android_and_other_tools(
    user: GrpcUser, browser: CookieClient, tmp_path: Path
) -> None:
    folder, sizes = user.mkdir("Été"), {"empty": 0, "long": CHUNK + 5, "reçu": 9}
    for name, size in sizes.items():
        user.upload(name, content(size), folder=folder)
    (tmp_path / "a.zip").write_bytes(browser.get("/zip?id=").content)
    assert verify_with_all_unzippers(tmp_path / "a.zip") == {
        "Été/": 0,
        **{f"Été/{name}": size for name, size in sizes.items()},
    }


def test_zip_dos_timestamps_use_cameroon_time(browser: CookieClient) -> None:
    (info,) = opened(browser.get("/zip", params={"id": browser.upload("a.txt", b"1")["fileId"]})).infolist()
    changed_at = datetime.datetime(*info.date_time, tzinfo=datetime.timezone(datetime.timedelta(hours=1))).timestamp()
    assert abs(changed_at - time.time()) < 60


def test_duplicate_names_in_selection_are_numbered(user: GrpcUser, browser: CookieClient) -> None:
    folders = [user.mkdir(name) for name in ("one", "two")]
    files = [browser.upload("a.txt", name.encode(), parent=name)["fileId"] for name in folders]
    ids = [*files, files[0], browser.upload("A.txt", b"3")["fileId"]]
    response = browser.post("/zip", data={"id": ids, "name": "Photos: all"})
    expected = {"a.txt": folders[0].encode(), "a (2).txt": folders[1].encode(), "A (3).txt": b"3"}
    assert read_contents(opened(response)) == expected
    assert response.headers["Content-Disposition"].endswith("Photos%3A%20all.zip")


@pytest.mark.parametrize("name", ["..\\x", "C:", "\\\\server\\x", "..."])
def test_zip_entry_names_cannot_escape_target_folder(user: GrpcUser, browser: CookieClient, name: str) -> None:
    folder = user.mkdir(name)
    browser.upload(name, b"1", parent=folder)
    for member in opened(browser.get("/zip", params={"id": folder})).namelist():
        assert not {"..", ""} & set(member.removesuffix("/").split("/"))
        assert not {"\\", ":"} & set(member)


def test_errors_are_returned_before_archive_starts(idle_cluster: LocalCluster, browser: CookieClient) -> None:
    file = browser.upload("a.txt", b"1")["fileId"]
    assert browser.get("/zip").json()["error"] == "invalid_field"
    assert browser.get("/zip?id=1").json()["error"] == "not_found"
    assert CookieClient(new_user(idle_cluster)).get("/zip", params={"id": file}).status_code == 404
    assert browser.get("/zip", params={"id": file, "name": "a/b"}).json()["facts"]["field"] == "name"
    browser.cookies.clear()
    assert browser.get("/zip", params={"id": file}).status_code == 401


def start_download(browser: CookieClient, folder: str) -> Any:
    """Start downloading a folder whose first file is large, and stop reading partway through that file."""
    response = browser.get("/zip", params={"id": folder}, stream=True)
    assert len(response.raw.read(1000)) == 1000
    return response.raw


def make_folder_with_large_file(user: GrpcUser) -> tuple[str, str]:
    """Create a folder with a large file, and return the IDs of the folder and its last file."""
    folder = user.mkdir("folder")
    user.upload("a.bin", [content(MIB)] * (LARGE_FILE_BYTES // MIB), size=LARGE_FILE_BYTES, folder=folder)
    return folder, user.upload("z.txt", b"last", folder=folder).file_id


def test_file_deleted_during_zip_download_is_omitted(user: GrpcUser, browser: CookieClient) -> None:
    folder, last = make_folder_with_large_file(user)
    download = start_download(browser, folder)
    user.delete(last)
    with zipfile.ZipFile(io.BytesIO(bytes(1000) + download.read())) as archive:
        assert archive.namelist() == ["folder/", "folder/a.bin"]


def test_zip_download_aborts_when_access_is_revoked(idle_cluster: LocalCluster, user: GrpcUser) -> None:
    friend = new_user(idle_cluster)
    folder, _ = make_folder_with_large_file(user)
    user.share(folder, friend.email)
    download = start_download(CookieClient(friend), folder)
    user.unshare(file_id=folder, email=friend.email)
    with pytest.raises(requests.packages.urllib3.exceptions.ProtocolError):  # type: ignore[attr-defined]
        download.read()


def test_zip_download_aborts_on_missing_chunk(make_cluster: Callable[..., LocalCluster]) -> None:
    cluster = make_cluster(nodes=1, web_port=free_port(), cluster_write_quorum=1, upkeep_round_s=3600)
    user = new_user(cluster)
    browser = CookieClient(user)
    browser.upload("a.txt", b"1")
    lost = browser.upload("b.txt", b"2")["fileId"]
    cluster.chunk_files("node1")[cluster.chunks_of(lost)[0]].unlink()
    with pytest.raises(requests.exceptions.ChunkedEncodingError):
        browser.get("/zip?id=")
    assert "Traceback" not in cluster.gateway.err.read_text()


def test_zip_preserves_times_modes_and_only_internal_symlinks(
    user: GrpcUser, browser: CookieClient, tmp_path: Path
) -> None:
    top = user.mkdir("top")
    browser.upload("key", b"k", top, mode="600", modified_ns=10**18)
    browser.upload("old", b"o", top, modified_ns=-(10**18))
    browser.upload("late", b"l", top, modified_ns=9 * 10**18)
    links = {"near": "key", "here": ".", "up": "../x", "around": "here/..", "far": str(tmp_path)}
    for name, target in links.items():
        browser.upload(name, target.encode(), top, link_target=target)
    (tmp_path / "a.zip").write_bytes(browser.get("/zip", params={"id": top}).content)
    subprocess.run(["unzip", "-q", "a.zip"], cwd=tmp_path, check=True)
    key = (tmp_path / "top" / "near").stat()
    assert (key.st_mode, key.st_mtime) == (0o100600, 10**9)
    assert {path.name for path in (tmp_path / "top").iterdir() if path.is_symlink()} == {"near", "here"}
    assert (tmp_path / "top" / "old").stat().st_mtime < 10**9 < (tmp_path / "top" / "late").stat().st_mtime
