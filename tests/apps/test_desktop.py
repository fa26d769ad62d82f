"""Test syncing folders with a drive, using the desktop app's real sync engine."""

from __future__ import annotations

import re
import shutil
from typing import TYPE_CHECKING

import pytest

from support.clients.app_client import App
from support.clients.file_transfers import MIB, content, limit_quota, someone, versions_of
from support.clients.sync_folder import SyncFolder

if TYPE_CHECKING:
    from pathlib import Path

    from support.clients.grpc_user import User
    from support.cluster import Cluster

pytestmark = pytest.mark.slow


@pytest.fixture
def here(user: User, tmp_path: Path) -> SyncFolder:
    return SyncFolder(user, tmp_path / "here")


@pytest.fixture
def there(user: User, tmp_path: Path) -> SyncFolder:
    return SyncFolder(user, tmp_path / "there")


def requests_of(folder: SyncFolder, verb: str) -> list[str]:
    """Return the paths that the last sync requested with `verb`, without /remote.php/dav and the account."""
    sent = re.findall(r'accessmanager \]:\s+(\d) "(\w*)" "[^"]*/remote\.php/dav/\w+/\w+/?([^"]*)"', folder.log)
    return [path for number, name, path in sent if (name or {"2": "GET", "3": "PUT", "5": "DELETE"}[number]) == verb]


@pytest.mark.sample
def test_edits_renames_and_deletions_travel_both_ways(calm_on_either: Cluster, tmp_path: Path) -> None:
    user = someone(calm_on_either)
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
    assert set(requests_of(here, "PROPFIND")) == {"", "a", "a/b", "a/b/c"}
    there.sync()

    (there.path / "a").rename(there.path / "other/renamed")
    (there.path / "other/x").rename(there.path / "y")
    (there.path / "gone").unlink()
    there.sync()
    here.sync()
    assert here.files() == there.files()
    assert sorted(user.names()) == ["empty", "y"]
    assert not requests_of(there, "PUT") + requests_of(here, "GET")


def test_edits_on_both_sides_leave_both_contents_everywhere(here: SyncFolder, there: SyncFolder) -> None:
    here.write("notes.txt", b"first")
    here.sync()
    there.sync()
    here.write("notes.txt", b"from here")
    there.write("notes.txt", b"from there")
    for folder in (here, there, there, here):
        folder.sync()
    assert here.files() == there.files()
    assert sorted(here.files().values()) == [b"from here", b"from there"]


def test_a_new_time_adds_no_version_and_equal_files_are_no_conflict(here: SyncFolder, there: SyncFolder) -> None:
    for _ in range(2):
        here.write("a", b"same")
        here.sync()
    assert versions_of(here.user, "a") == 1
    there.write("a", b"same")
    there.sync()
    assert (there.files(), requests_of(there, "GET")) == ({"a": b"same"}, [])


def test_a_large_file_travels_in_parts_and_only_once(here: SyncFolder, there: SyncFolder) -> None:
    here.write("film.bin", content(11 * MIB))
    here.sync()
    assert len(requests_of(here, "PUT")) > 1
    here.sync()
    assert not requests_of(here, "GET") + requests_of(here, "PUT")
    there.sync()
    assert there.files() == here.files()


def test_shares_arrive_keep_their_permissions_and_leave(here: SyncFolder) -> None:
    owner = someone(here.user.cluster)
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


def test_a_file_that_does_not_fit_waits_for_storage(here: SyncFolder) -> None:
    limit_quota(here.user, MIB)
    here.write("small", b"a")
    here.write("large", content(2 * MIB))
    assert not here.try_sync()
    assert here.user.names() == ["small"]
    limit_quota(here.user, 10 * MIB)
    here.sync()
    assert sorted(here.user.names()) == ["large", "small"]


def test_twins_with_accents_in_two_encodings_do_not_replace_each_other(here: SyncFolder) -> None:
    here.write("caf\u00e9", b"composed")
    here.write("\u00e9t\u00e9/a", b"in composed")
    here.sync()
    here.write("cafe\u0301", b"decomposed")
    here.write("e\u0301te\u0301/a", b"in decomposed")
    before = here.files()
    for _ in range(2):
        assert not here.try_sync()
    assert here.files() == before
    app = App(here.user)
    assert (app.read("/caf\u00e9"), app.read("/\u00e9t\u00e9/a")) == (b"composed", b"in composed")


def test_a_file_from_1970_arrives(here: SyncFolder) -> None:
    App(here.user)("PUT", "/old", 201, b"a", X_OC_Mtime="0")
    here.sync()
    assert here.files() == {"old": b"a"}
