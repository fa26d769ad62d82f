"""Test syncing folders with a drive, using the desktop app's real sync engine."""

from __future__ import annotations

import re
import shutil
from typing import TYPE_CHECKING

import pytest

from support.clients.app_client import SyncAppClient
from support.clients.file_transfers import MIB, content, count_versions, limit_quota, new_user
from support.clients.sync_folder import SyncFolder

if TYPE_CHECKING:
    from pathlib import Path

    from support.clients.grpc_user import GrpcUser
    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow


@pytest.fixture
def here(user: GrpcUser, tmp_path: Path) -> SyncFolder:
    return SyncFolder(user, tmp_path / "here")


@pytest.fixture
def there(user: GrpcUser, tmp_path: Path) -> SyncFolder:
    return SyncFolder(user, tmp_path / "there")


def requested_paths(folder: SyncFolder, verb: str) -> list[str]:
    """Return the paths that the last sync requested with `verb`, without /remote.php/dav and the account."""
    sent = re.findall(r'accessmanager \]:\s+(\d) "(\w*)" "[^"]*/remote\.php/dav/\w+/\w+/?([^"]*)"', folder.log)
    return [path for number, name, path in sent if (name or {"2": "GET", "3": "PUT", "5": "DELETE"}[number]) == verb]


@pytest.mark.sample
def test_edits_renames_and_deletions_sync_both_ways(any_db_cluster: LocalCluster, tmp_path: Path) -> None:
    user = new_user(any_db_cluster)
    here, there = SyncFolder(user, tmp_path / "here"), SyncFolder(user, tmp_path / "there")
    files = {"a/b/c/deep.txt": b"1", "a/Élève 100% #1.pdf": b"2", "other/x": b"3", "empty": b"", "gone": b"4"}
    for name, data in files.items():
        here.write(name, data)
    here.sync()
    there.sync()
    assert there.files() == files
    assert (there.path / "other/x").stat().st_mtime == (here.path / "other/x").stat().st_mtime

    here.sync()  # fetches the ETags of the folders it has just uploaded
    user.upload("deep.txt", b"by the library", folder=user.resolve("/a/b/c").folder.folder_id)
    here.sync()
    assert here.files()["a/b/c/deep.txt"] == b"by the library"
    assert set(requested_paths(here, "PROPFIND")) == {"", "a", "a/b", "a/b/c"}
    there.sync()

    (there.path / "a").rename(there.path / "other/renamed")
    (there.path / "other/x").rename(there.path / "y")
    (there.path / "gone").unlink()
    there.sync()
    here.sync()
    assert here.files() == there.files()
    assert sorted(user.names()) == ["empty", "y"]
    assert not requested_paths(there, "PUT") + requested_paths(here, "GET")


def test_conflicting_edits_keep_both_versions_on_both_sides(here: SyncFolder, there: SyncFolder) -> None:
    here.write("notes.txt", b"first")
    here.sync()
    there.sync()
    here.write("notes.txt", b"from here")
    there.write("notes.txt", b"from there")
    for folder in (here, there, there, here):
        folder.sync()
    assert here.files() == there.files()
    assert sorted(here.files().values()) == [b"from here", b"from there"]


def test_new_mtime_adds_no_version_and_identical_files_do_not_conflict(here: SyncFolder, there: SyncFolder) -> None:
    for _ in range(2):
        here.write("a", b"same")
        here.sync()
    assert count_versions(here.user, "a") == 1
    there.write("a", b"same")
    there.sync()
    assert (there.files(), requested_paths(there, "GET")) == ({"a": b"same"}, [])


def test_large_file_is_uploaded_in_parts_and_only_once(here: SyncFolder, there: SyncFolder) -> None:
    here.write("film.bin", content(11 * MIB))
    here.sync()
    assert len(requested_paths(here, "PUT")) > 1
    here.sync()
    assert not requested_paths(here, "GET") + requested_paths(here, "PUT")
    there.sync()
    assert there.files() == here.files()


def test_shares_sync_respect_permissions_and_disappear_when_unshared(here: SyncFolder) -> None:
    owner = new_user(here.user.cluster)
    readable, writable = owner.mkdir("read"), owner.mkdir("write")
    inner = owner.mkdir("inner", readable)
    owner.upload("a", b"a", folder=inner)
    here.write("own", b"own")
    here.sync()
    token = owner.share(readable, here.user.email)
    owner.share(writable, here.user.email, "write")
    owner.share(owner.upload("alone", b"1").file_id, here.user.email, "write")
    here.sync()
    assert here.files() == {"own": b"own"}
    here.user.answer(owner.email)
    here.sync()
    top = f"shared/{owner.email}"
    assert here.files() == {"own": b"own", f"{top}/read/inner/a": b"a", f"{top}/alone": b"1"}

    here.write(f"{top}/write/b", b"b")
    here.write(f"{top}/alone", b"2")
    (here.path / "own").rename(here.path / top / "write/given")
    (here.path / top / "read/inner/a").unlink()
    owner.upload("c", b"c", folder=inner)
    here.try_sync()  # the app reports that it restored the deleted file
    here.sync()
    assert (sorted(owner.names(writable)), sorted(owner.names(inner))) == (["b", "given"], ["a", "c"])
    assert owner.download(owner.resolve("/alone").file.file_id) == b"2"
    assert [here.files()[f"{top}/read/inner/{name}"] for name in "ac"] == [b"a", b"c"]

    here.user.unshare(token)
    here.sync()
    assert sorted(here.files()) == [f"{top}/alone", f"{top}/write/b", f"{top}/write/given"]

    here.write("own", b"own")
    shutil.rmtree(here.path / "shared")
    here.try_sync()
    here.sync()
    assert owner.resolve("/alone").file.file_id
    assert f"{top}/alone" in here.files()


def test_over_quota_file_syncs_after_quota_is_raised(here: SyncFolder) -> None:
    limit_quota(here.user, MIB)
    here.write("small", b"a")
    here.write("large", content(2 * MIB))
    assert not here.try_sync()
    assert here.user.names() == ["small"]
    limit_quota(here.user, 10 * MIB)
    here.sync()
    assert sorted(here.user.names()) == ["large", "small"]


def test_nfc_and_nfd_file_names_do_not_overwrite_each_other(here: SyncFolder) -> None:
    here.write("caf\u00e9", b"composed")
    here.write("\u00e9t\u00e9/a", b"in composed")
    here.sync()
    here.write("cafe\u0301", b"decomposed")
    here.write("e\u0301te\u0301/a", b"in decomposed")
    before = here.files()
    for _ in range(2):
        assert not here.try_sync()
    assert here.files() == before
    app = SyncAppClient(here.user)
    assert (app.read("/caf\u00e9"), app.read("/\u00e9t\u00e9/a")) == (b"composed", b"in composed")


def test_file_with_zero_mtime_syncs(here: SyncFolder) -> None:
    SyncAppClient(here.user)("PUT", "/old", 201, b"a", X_OC_Mtime="0")
    here.sync()
    assert here.files() == {"old": b"a"}
