"""Tests WebDAV with real clients, and with the request sequences that file managers send."""

from __future__ import annotations

import os
from typing import TYPE_CHECKING

import pytest
import requests

from support.clients.dav_client import NAMES, Dav
from support.clients.file_transfers import CHUNK, content, someone, versions_of
from support.clients.mounts import davfs2, run
from support.program import HOST

if TYPE_CHECKING:
    from pathlib import Path

    from support.cluster import Cluster

pytestmark = pytest.mark.slow

THEN_S, THEN = 1_500_000_000, "Fri, 14 Jul 2017 02:40:00 GMT"


@pytest.fixture
def dav(calm: Cluster) -> Dav:
    return Dav(someone(calm))


def files_in(folder: Path) -> dict[Path, tuple[bytes, int]]:
    found = (one for one in folder.rglob("*") if one.is_file())
    return {one.relative_to(folder): (one.read_bytes(), int(one.stat().st_mtime)) for one in found}


def test_litmus_passes_without_a_warning(calm_on_either: Cluster, tmp_path: Path) -> None:
    dav = Dav(someone(calm_on_either))
    output = run(tmp_path, "litmus", "--keep-going", f"{dav.address}/", "ada", dav.key)
    assert [line for line in output.splitlines() if any(word in line for word in ("FAIL", "WARNING", "SKIP"))] == []
    assert output.count(" 0 failed. 100.0%") == 5


def test_rclone_syncs_both_ways_with_times(dav: Dav, tmp_path: Path) -> None:
    here, back = tmp_path / "here", tmp_path / "back"
    (here / "é #%").mkdir(parents=True)
    for name, data in {**{name: name.encode() for name in NAMES}, "é #%/big": content(CHUNK + 1), "empty": b""}.items():
        (here / name).write_bytes(data)
        os.utime(here / name, (THEN_S, THEN_S))
    options = ("--webdav-url", dav.address, "--webdav-vendor=owncloud", "--webdav-bearer-token", dav.key, "--retries=1")
    run(tmp_path, "rclone", "sync", here, ":webdav:copy", *options)
    (here / "Case").write_bytes(b"CASE")  # only the modification time reveals the change
    (here / "#1?").unlink()
    run(tmp_path, "rclone", "sync", here, ":webdav:copy", *options)
    run(tmp_path, "rclone", "sync", ":webdav:copy", back, *options)
    assert files_in(back) == files_in(here)
    assert (versions_of(dav.user, "Case"), versions_of(dav.user, "case")) == (2, 1)


def test_rclone_compares_by_checksums_whichever_way_a_file_came(dav: Dav, tmp_path: Path) -> None:
    here, folder = tmp_path / "here", dav.user.mkdir("copy")
    here.mkdir()
    for name, data in {"small": b"drive", "large": content(CHUNK + 1)}.items():
        dav.user.upload(name, data, folder=folder)
        (here / name).write_bytes(data[::-1])
    options = ("--webdav-url", dav.address, "--webdav-vendor=owncloud", "--webdav-bearer-token", dav.key, "--retries=1")
    with pytest.raises(AssertionError, match="2 differences found"):
        run(tmp_path, "rclone", "check", here, ":webdav:copy", *options)
    run(tmp_path, "rclone", "sync", "--checksum", here, ":webdav:copy", *options)
    assert dav.read("/copy/small") == b"evird"
    assert "could not be checked" not in run(tmp_path, "rclone", "check", here, ":webdav:copy", *options)


@pytest.mark.parametrize(("vendor", "root"), [("owncloud", "/dav"), ("nextcloud", "/remote.php/dav/files/{}")])
def test_rclone_bisync_keeps_both_edits_of_equal_length(dav: Dav, tmp_path: Path, vendor: str, root: str) -> None:
    here, text = tmp_path / "here", b"x" * 100_000
    here.mkdir()
    for name in ("notes", "other", "third"):
        (here / name).write_bytes(text + b"first")
        os.utime(here / name, (THEN_S, THEN_S))
    folder = dav.user.mkdir("copy")
    address = dav.origin + root.format(dav.user.user_id)
    remote = {"TYPE": "webdav", "URL": address, "VENDOR": vendor, "BEARER_TOKEN": dav.key}
    settings = {f"RCLONE_CONFIG_DRIVE_{name}": value for name, value in remote.items()}
    run(tmp_path, "rclone", "bisync", here, "drive:copy", "--resync", **settings)
    (here / "notes").write_bytes(text + b"local")
    os.utime(here / "notes", (THEN_S + 9, THEN_S + 9))
    dav.user.upload("notes", text + b"drive", folder=folder)
    run(tmp_path, "rclone", "bisync", here, "drive:copy", **settings)
    assert {one.read_bytes()[-5:] for one in here.glob("notes*")} == {b"local", b"drive"}


def test_cadaver_edits_a_locked_file(dav: Dav, tmp_path: Path) -> None:
    for name in NAMES:
        dav.user.upload(name, b"")
    (tmp_path / ".netrc").write_text(f"machine {HOST} login ada password {dav.key}\n")
    (tmp_path / "a").write_text("text")
    name = '"f/é 100% &"'
    steps = ["ls", "mkcol f", f"put a {name}", f"lock {name}", f"put a {name}", f"propset {name} colour blue"]
    steps += [f"unlock {name}", "copy f g", f"move {name} b", "get b b", "rmcol f"]
    output = run(tmp_path, "cadaver", dav.address, typed="\n".join([*steps, "propget b colour", "quit\n"]))
    assert output.count("succeeded") == len(steps), output
    assert all(text in output for text in (*NAMES, "is: blue")), output
    assert (tmp_path / "b").read_bytes() == dav.read("/g/é 100% &") == b"text"


def test_davfs2_mounts_the_drive(dav: Dav, tmp_path: Path) -> None:
    for name in NAMES:
        dav.user.upload(name, name.encode())
    with davfs2(tmp_path, dav.address, dav.key) as mounted:
        assert {one.name for one in mounted.iterdir()} == {*NAMES, "lost+found"}
        (mounted / "new").mkdir()
        for name in NAMES:
            (mounted / "new" / name).write_bytes((mounted / name).read_bytes() * 2)
            (mounted / name).unlink()
        dav.user.cluster.wait(lambda: all(dav.read(f"/new/{name}") == name.encode() * 2 for name in NAMES))
        (mounted / "new").rename(mounted / "newer")
    assert set(dav.find("/")) == {"/", "/newer/"}


def test_finder_creates_an_empty_file_and_fills_it_without_a_length(dav: Dav) -> None:
    """Based on the logs in github.com/pydio/pydio-core/issues/581 and github.com/owncloud/core/issues/24753."""
    assert "2" in dav("OPTIONS", "/", 200).headers["DAV"]
    for name in NAMES:
        path, data = f"/{name}", name.encode()
        dav("PROPFIND", path, 404, Depth="0")
        dav("PUT", path, 201)
        dav("PROPFIND", f"/._{name}", 404, Depth="0")
        token = dav.lock(path, Depth="0", Timeout="Second-600")
        dav("PUT", path, 204, iter([data]), If=f"({token})", X_Expected_Entity_Length=str(len(data)))
        dav("UNLOCK", path, 204, Lock_Token=token)
        assert dav.read(path) == data
    assert sorted(dav.user.names()) == sorted(NAMES)
    assert dav.read("/caf\u00e9") == dav.read("/cafe\u0301")


def test_explorer_sets_the_time_of_a_copied_file(dav: Dav) -> None:
    """Based on the logs in github.com/mar10/wsgidav/issues/112 and github.com/nextcloud/server/pull/2986."""
    assert requests.options(dav.origin, timeout=60).headers["MS-Author-Via"] == "DAV"
    values = {"CreationTime": THEN, "LastAccessTime": THEN, "LastModifiedTime": THEN, "FileAttributes": "00000020"}
    xml = "".join(f'<Win32{n} xmlns="urn:schemas-microsoft-com:">{value}</Win32{n}>' for n, value in values.items())
    for path in (f"/{name}" for name in NAMES[:7]):  # Windows doesn't allow most of the other names
        dav("PROPFIND", path, 404, Depth="0")
        dav("PUT", path, 201)
        token = dav.lock(path, Timeout="Second-3600")
        assert dav.patch(path, xml, If=f"({token})") == [200]
        dav("HEAD", path, 200)
        dav("PUT", path, 204, b"text", If=f"({token})", Translate="f")
        assert dav.patch(path, xml, If=f"({token})") == [200]
        dav("UNLOCK", path, 204, Lock_Token=token)
        listed = dav.find("")[path]
        assert listed["getlastmodified"] == THEN
        assert listed["{urn:schemas-microsoft-com:}Win32FileAttributes"] == "00000020"


def test_gnome_files_finds_the_root_without_a_slash_and_stops_above_it(dav: Dav) -> None:
    """Based on github.com/felixrupp/user_cas/issues/94 and github.com/cryptomator/webdav-nio-adapter/issues/11."""
    assert requests.options(dav.address, timeout=60).headers["WWW-Authenticate"].startswith("Basic ")
    dav("OPTIONS", "", 200)
    assert "<d:collection/>" in dav("PROPFIND", "", 207, Depth="0").text
    assert requests.request("PROPFIND", dav.origin, timeout=60).status_code == 403
    for name in NAMES:
        dav("MKCOL", "/Untitled Folder", 201)
        dav("MOVE", "/Untitled Folder/", 201, to=f"/{name}/", Overwrite="F")
    listed = dav.find("", wanted="displayname resourcetype getetag")
    assert {path: one["displayname"] for path, one in listed.items()} == {"/": "", **{f"/{n}/": n for n in NAMES}}
