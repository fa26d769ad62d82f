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

from support.clients.cookie_client import Browser
from support.clients.file_transfers import CHUNK, MIB, content, someone
from support.program import free_port
from support.unzippers import lengths_by_all

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from support.clients.grpc_user import User
    from support.cluster import Cluster

pytestmark = pytest.mark.slow

LONG = 32 * MIB  # more than fits in all the buffers between the gateway and a stalled reader


@pytest.fixture
def browser(user: User) -> Browser:
    return Browser(user)


def opened(answer: requests.Response) -> zipfile.ZipFile:
    assert answer.status_code == 200, answer.text
    archive = zipfile.ZipFile(io.BytesIO(answer.content))
    assert archive.testzip() is None
    return archive


def contents(archive: zipfile.ZipFile) -> dict[str, bytes]:
    return {name: archive.read(name) for name in archive.namelist()}


def test_a_folder_arrives_with_all_that_is_in_it(user: User, browser: Browser, tmp_path: Path) -> None:
    top = user.mkdir("Été 2026")
    inner = user.mkdir("inner", top)
    user.mkdir("empty", inner)
    long = content(CHUNK + 5)
    browser.upload("日本.bin", long, parent=inner)
    began = time.time()
    for number in range(300):  # more than one page of the folder listing
        browser.upload(f"{number}.txt", str(number).encode(), parent=top)
    answer = browser.get("/zip", params={"id": top})
    wanted = {f"Été 2026/{number}.txt": str(number).encode() for number in range(300)}
    wanted |= {"Été 2026/": b"", "Été 2026/inner/": b"", "Été 2026/inner/empty/": b""}
    assert contents(opened(answer)) == {**wanted, "Été 2026/inner/日本.bin": long}
    assert answer.headers["Content-Disposition"].endswith("%C3%89t%C3%A9%202026.zip")

    (tmp_path / "a.zip").write_bytes(answer.content)
    subprocess.run(
        ["unzip", "-q", "a.zip"], cwd=tmp_path, check=True, env={"LC_ALL": "C.UTF-8", "PATH": "/usr/bin:/bin"}
    )
    assert (tmp_path / "Été 2026" / "inner" / "日本.bin").read_bytes() == long
    assert abs((tmp_path / "Été 2026" / "0.txt").stat().st_mtime - began) < 60


def test_the_own_drive_arrives_without_a_folder_around_it(browser: Browser) -> None:
    browser.upload("a.txt", b"1")
    answer = browser.get("/zip?id=")
    assert contents(opened(answer)) == {"a.txt": b"1"}
    assert 'filename="files.zip"' in answer.headers["Content-Disposition"]


def test_android_and_other_programs_read_a_whole_drive(user: User, browser: Browser, tmp_path: Path) -> None:
    folder, sizes = user.mkdir("Été"), {"empty": 0, "long": CHUNK + 5, "reçu": 9}
    for name, size in sizes.items():
        user.upload(name, content(size), folder=folder)
    (tmp_path / "a.zip").write_bytes(browser.get("/zip?id=").content)
    assert lengths_by_all(tmp_path / "a.zip") == {"Été/": 0, **{f"Été/{name}": size for name, size in sizes.items()}}


def test_windows_gets_the_time_of_the_last_change_in_cameroon(browser: Browser) -> None:
    (info,) = opened(browser.get("/zip", params={"id": browser.upload("a.txt", b"1")["fileId"]})).infolist()
    changed_at = datetime.datetime(*info.date_time, tzinfo=datetime.timezone(datetime.timedelta(hours=1))).timestamp()
    assert abs(changed_at - time.time()) < 60


def test_equal_names_of_a_selection_are_numbered(user: User, browser: Browser) -> None:
    folders = [user.mkdir(name) for name in ("one", "two")]
    files = [browser.upload("a.txt", name.encode(), parent=name)["fileId"] for name in folders]
    ids = [*files, files[0], browser.upload("A.txt", b"3")["fileId"]]
    answer = browser.post("/zip", data={"id": ids, "name": "Photos: all"})
    wanted = {"a.txt": folders[0].encode(), "a (2).txt": folders[1].encode(), "A (3).txt": b"3"}
    assert contents(opened(answer)) == wanted
    assert answer.headers["Content-Disposition"].endswith("Photos%3A%20all.zip")


@pytest.mark.parametrize("name", ["..\\x", "C:", "\\\\server\\x", "..."])
def test_no_name_leaves_the_target_folder(user: User, browser: Browser, name: str) -> None:
    folder = user.mkdir(name)
    browser.upload(name, b"1", parent=folder)
    for found in opened(browser.get("/zip", params={"id": folder})).namelist():
        assert not {"..", ""} & set(found.removesuffix("/").split("/"))
        assert not {"\\", ":"} & set(found)


def test_errors_come_before_the_archive(calm: Cluster, browser: Browser) -> None:
    file = browser.upload("a.txt", b"1")["fileId"]
    assert browser.get("/zip").json()["error"] == "invalid_field"
    assert browser.get("/zip?id=1").json()["error"] == "not_found"
    assert Browser(someone(calm)).get("/zip", params={"id": file}).status_code == 404
    assert browser.get("/zip", params={"id": file, "name": "a/b"}).json()["facts"]["field"] == "name"
    browser.cookies.clear()
    assert browser.get("/zip", params={"id": file}).status_code == 401


def begun(browser: Browser, folder: str) -> Any:
    """Start downloading a folder whose first file is large, and stop reading partway through that file."""
    answer = browser.get("/zip", params={"id": folder}, stream=True)
    assert len(answer.raw.read(1000)) == 1000
    return answer.raw


def folder_with_long_file(user: User) -> tuple[str, str]:
    """Create a folder with a large file, and return the IDs of the folder and its last file."""
    folder = user.mkdir("folder")
    user.upload("a.bin", [content(MIB)] * (LONG // MIB), size=LONG, folder=folder)
    return folder, user.upload("z.txt", b"last", folder=folder).file_id


def test_a_file_that_is_deleted_meanwhile_is_left_out(user: User, browser: Browser) -> None:
    folder, last = folder_with_long_file(user)
    download = begun(browser, folder)
    user.delete(last)
    with zipfile.ZipFile(io.BytesIO(bytes(1000) + download.read())) as archive:
        assert archive.namelist() == ["folder/", "folder/a.bin"]


def test_an_archive_breaks_off_when_access_ends(calm: Cluster, user: User) -> None:
    friend = someone(calm)
    folder, _ = folder_with_long_file(user)
    user.share(folder, friend.email)
    download = begun(Browser(friend), folder)
    user.unshare(file_id=folder, email=friend.email)
    with pytest.raises(requests.packages.urllib3.exceptions.ProtocolError):  # type: ignore[attr-defined]
        download.read()


def test_an_archive_with_a_lost_file_breaks_off(make_cluster: Callable[..., Cluster]) -> None:
    cluster = make_cluster(nodes=1, web_port=free_port(), cluster_write_quorum=1, upkeep_round_s=3600)
    user = someone(cluster)
    browser = Browser(user)
    browser.upload("a.txt", b"1")
    lost = browser.upload("b.txt", b"2")["fileId"]
    cluster.chunk_files("node1")[cluster.chunks_of(lost)[0]].unlink()
    with pytest.raises(requests.exceptions.ChunkedEncodingError):
        browser.get("/zip?id=")
    assert "Traceback" not in cluster.gateway.err.read_text()


def test_an_archive_has_times_modes_and_only_links_that_stay_inside(
    user: User, browser: Browser, tmp_path: Path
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
