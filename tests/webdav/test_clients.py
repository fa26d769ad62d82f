"""Tests WebDAV with real clients, and with the request sequences that file managers send."""

from __future__ import annotations

import os
from typing import TYPE_CHECKING

import pytest
import requests

from support.clients.dav_client import TRICKY_NAMES, DavClient
from support.clients.file_transfers import CHUNK, content, count_versions, new_user
from support.clients.mounts import davfs2, run
from support.processes.program import HOST

if TYPE_CHECKING:
    from pathlib import Path

    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow

MTIME_S, MTIME_HTTP = 1_500_000_000, "Fri, 14 Jul 2017 02:40:00 GMT"


@pytest.fixture
def dav(idle_cluster: LocalCluster) -> DavClient:
    return DavClient(new_user(idle_cluster))


def files_in(folder: Path) -> dict[Path, tuple[bytes, int]]:
    paths = (path for path in folder.rglob("*") if path.is_file())
    return {path.relative_to(folder): (path.read_bytes(), int(path.stat().st_mtime)) for path in paths}


@pytest.mark.sample
def test_litmus_passes_without_a_warning(any_db_cluster: LocalCluster, tmp_path: Path) -> None:
    dav = DavClient(new_user(any_db_cluster))
    output = run(tmp_path, "litmus", "--keep-going", f"{dav.address}/", "ada", dav.key)
    assert [line for line in output.splitlines() if any(word in line for word in ("FAIL", "WARNING", "SKIP"))] == []
    assert output.count(" 0 failed. 100.0%") == 5


def test_rclone_syncs_both_ways_and_preserves_modification_times(dav: DavClient, tmp_path: Path) -> None:
    local, downloaded = tmp_path / "here", tmp_path / "back"
    (local / "é #%").mkdir(parents=True)
    for name, data in {
        **{name: name.encode() for name in TRICKY_NAMES},
        "é #%/big": content(CHUNK + 1),
        "empty": b"",
    }.items():
        (local / name).write_bytes(data)
        os.utime(local / name, (MTIME_S, MTIME_S))
    options = ("--webdav-url", dav.address, "--webdav-vendor=owncloud", "--webdav-bearer-token", dav.key, "--retries=1")
    run(tmp_path, "rclone", "sync", local, ":webdav:copy", *options)
    (local / "Case").write_bytes(b"CASE")  # only the modification time reveals the change
    (local / "#1?").unlink()
    run(tmp_path, "rclone", "sync", local, ":webdav:copy", *options)
    run(tmp_path, "rclone", "sync", ":webdav:copy", downloaded, *options)
    assert files_in(downloaded) == files_in(local)
    assert (count_versions(dav.user, "Case"), count_versions(dav.user, "case")) == (2, 1)


def test_rclone_compares_checksums_of_files_not_uploaded_via_webdav(dav: DavClient, tmp_path: Path) -> None:
    local, folder = tmp_path / "here", dav.user.mkdir("copy")
    local.mkdir()
    for name, data in {"small": b"drive", "large": content(CHUNK + 1)}.items():
        dav.user.upload(name, data, folder=folder)
        (local / name).write_bytes(data[::-1])
    options = ("--webdav-url", dav.address, "--webdav-vendor=owncloud", "--webdav-bearer-token", dav.key, "--retries=1")
    with pytest.raises(AssertionError, match="2 differences found"):
        run(tmp_path, "rclone", "check", local, ":webdav:copy", *options)
    run(tmp_path, "rclone", "sync", "--checksum", local, ":webdav:copy", *options)
    assert dav.read("/copy/small") == b"evird"
    assert "could not be checked" not in run(tmp_path, "rclone", "check", local, ":webdav:copy", *options)


@pytest.mark.parametrize(("vendor", "root"), [("owncloud", "/dav"), ("nextcloud", "/remote.php/dav/files/{}")])
def test_rclone_bisync_keeps_both_edits_of_equal_length(dav: DavClient, tmp_path: Path, vendor: str, root: str) -> None:
    local, text = tmp_path / "here", b"x" * 100_000
    local.mkdir()
    for name in ("notes", "other", "third"):
        (local / name).write_bytes(text + b"first")
        os.utime(local / name, (MTIME_S, MTIME_S))
    folder = dav.user.mkdir("copy")
    address = dav.origin + root.format(dav.user.user_id)
    remote = {"TYPE": "webdav", "URL": address, "VENDOR": vendor, "BEARER_TOKEN": dav.key}
    settings = {f"RCLONE_CONFIG_DRIVE_{name}": value for name, value in remote.items()}
    run(tmp_path, "rclone", "bisync", local, "drive:copy", "--resync", **settings)
    (local / "notes").write_bytes(text + b"local")
    os.utime(local / "notes", (MTIME_S + 9, MTIME_S + 9))
    dav.user.upload("notes", text + b"drive", folder=folder)
    run(tmp_path, "rclone", "bisync", local, "drive:copy", **settings)
    assert {path.read_bytes()[-5:] for path in local.glob("notes*")} == {b"local", b"drive"}


def test_cadaver_edits_a_locked_file(dav: DavClient, tmp_path: Path) -> None:
    for name in TRICKY_NAMES:
        dav.user.upload(name, b"")
    (tmp_path / ".netrc").write_text(f"machine {HOST} login ada password {dav.key}\n")
    (tmp_path / "a").write_text("text")
    name = '"f/é 100% &"'
    steps = ["ls", "mkcol f", f"put a {name}", f"lock {name}", f"put a {name}", f"propset {name} colour blue"]
    steps += [f"unlock {name}", "copy f g", f"move {name} b", "get b b", "rmcol f"]
    output = run(tmp_path, "cadaver", dav.address, typed="\n".join([*steps, "propget b colour", "quit\n"]))
    assert output.count("succeeded") == len(steps), output
    assert all(text in output for text in (*TRICKY_NAMES, "is: blue")), output
    assert (tmp_path / "b").read_bytes() == dav.read("/g/é 100% &") == b"text"


def test_davfs2_mounts_the_drive(dav: DavClient, tmp_path: Path) -> None:
    for name in TRICKY_NAMES:
        dav.user.upload(name, name.encode())
    with davfs2(tmp_path, dav.address, dav.key) as mounted:
        assert {path.name for path in mounted.iterdir()} == {*TRICKY_NAMES, "lost+found"}
        (mounted / "new").mkdir()
        for name in TRICKY_NAMES:
            (mounted / "new" / name).write_bytes((mounted / name).read_bytes() * 2)
            (mounted / name).unlink()
        dav.user.cluster.wait(lambda: all(dav.read(f"/new/{name}") == name.encode() * 2 for name in TRICKY_NAMES))
        (mounted / "new").rename(mounted / "newer")
    assert set(dav.find("/")) == {"/", "/newer/"}


def test_finder_creates_an_empty_file_and_fills_it_without_a_length(dav: DavClient) -> None:
    """Based on the logs in github.com/pydio/pydio-core/issues/581 and github.com/owncloud/core/issues/24753."""
    assert "2" in dav("OPTIONS", "/", 200).headers["DAV"]
    for name in TRICKY_NAMES:
        path, data = f"/{name}", name.encode()
        dav("PROPFIND", path, 404, Depth="0")
        dav("PUT", path, 201)
        dav("PROPFIND", f"/._{name}", 404, Depth="0")
        token = dav.lock(path, Depth="0", Timeout="Second-600")
        dav("PUT", path, 204, iter([data]), If=f"({token})", X_Expected_Entity_Length=str(len(data)))
        dav("UNLOCK", path, 204, Lock_Token=token)
        assert dav.read(path) == data
    assert sorted(dav.user.names()) == sorted(TRICKY_NAMES)
    assert dav.read("/caf\u00e9") == dav.read("/cafe\u0301")


def test_explorer_sets_modification_time_of_copied_file(dav: DavClient) -> None:
    """Based on the logs in github.com/mar10/wsgidav/issues/112 and github.com/nextcloud/server/pull/2986."""
    assert requests.options(dav.origin, timeout=60).headers["MS-Author-Via"] == "DAV"
    values = {
        "CreationTime": MTIME_HTTP,
        "LastAccessTime": MTIME_HTTP,
        "LastModifiedTime": MTIME_HTTP,
        "FileAttributes": "00000020",
    }
    xml = "".join(f'<Win32{n} xmlns="urn:schemas-microsoft-com:">{value}</Win32{n}>' for n, value in values.items())
    for path in (f"/{name}" for name in TRICKY_NAMES[:7]):  # Windows doesn't allow most of the other names
        dav("PROPFIND", path, 404, Depth="0")
        dav("PUT", path, 201)
        token = dav.lock(path, Timeout="Second-3600")
        assert dav.patch(path, xml, If=f"({token})") == [200]
        dav("HEAD", path, 200)
        dav("PUT", path, 204, b"text", If=f"({token})", Translate="f")
        assert dav.patch(path, xml, If=f"({token})") == [200]
        dav("UNLOCK", path, 204, Lock_Token=token)
        listed = dav.find("")[path]
        assert listed["getlastmodified"] == MTIME_HTTP
        assert listed["{urn:schemas-microsoft-com:}Win32FileAttributes"] == "00000020"


def test_gnome_files_finds_the_root_without_a_slash_and_stops_above_it(dav: DavClient) -> None:
    """Based on github.com/felixrupp/user_cas/issues/94 and github.com/cryptomator/webdav-nio-adapter/issues/11."""
    assert requests.options(dav.address, timeout=60).headers["WWW-Authenticate"].startswith("Basic ")
    dav("OPTIONS", "", 200)
    assert "<d:collection/>" in dav("PROPFIND", "", 207, Depth="0").text
    assert requests.request("PROPFIND", dav.origin, timeout=60).status_code == 403
    for name in TRICKY_NAMES:
        dav("MKCOL", "/Untitled Folder", 201)
        dav("MOVE", "/Untitled Folder/", 201, to=f"/{name}/", Overwrite="F")
    listed = dav.find("", wanted="displayname resourcetype getetag")
    assert {path: props["displayname"] for path, props in listed.items()} == {
        "/": "",
        **{f"/{n}/": n for n in TRICKY_NAMES},
    }
