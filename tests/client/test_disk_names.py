"""Test that the file system decides which names a download can write. For example, an exFAT USB stick is
case-insensitive even on Linux.
"""

from __future__ import annotations

import os
import unicodedata
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.client.transfers.disk_names import find_windows_name_error, fold_name
from cloudgrpc.errors import Exit, NameUnfit
from cloudgrpc.library.filesystem import DriveFileSystem
from support.clients.file_transfers import new_user
from support.clients.local_folders import read_files, write_files
from support.clients.shell_user import ShellUser
from support.files.usb_drives import mounted_stick

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow

SUPPORTED = ["Docs/x", "Été.txt", "a"]
UNSUPPORTED = ["docs/x", "été.txt", "a.", "10:30.txt", "..\\x"]


@pytest.fixture
def stick(tmp_path: Path) -> Iterator[Path]:
    with mounted_stick(tmp_path / "stick", "exfat") as folder:
        yield folder


@pytest.fixture
def alice(idle_cluster: LocalCluster, tmp_path: Path) -> ShellUser:
    person = ShellUser(idle_cluster, tmp_path)
    person.environment["CLOUDGRPC_KEY"] = new_user(idle_cluster).add_key().key
    return person


@pytest.fixture
def fs(alice: ShellUser) -> Iterator[DriveFileSystem]:
    fs = DriveFileSystem(alice.cluster.address, key=alice.environment["CLOUDGRPC_KEY"], skip_instance_cache=True)
    with fs.drive:
        for name in SUPPORTED + UNSUPPORTED:
            fs.drive.write_bytes(f"/d/{name}", name.encode())
        yield fs


def verified_paths(folder: Path) -> set[str]:
    """Return the paths of all files, after checking that each contains its own path."""
    files = {str(path.relative_to(folder)): path.read_text("utf-8") for path in folder.rglob("*") if path.is_file()}
    assert list(files) == list(files.values())
    return set(files)


def test_disk_supporting_all_names_downloads_and_syncs_deletion_of_all(fs: DriveFileSystem, tmp_path: Path) -> None:
    drive = fs.drive
    assert drive.download_folder("/d", tmp_path / "d").skipped == ()
    assert verified_paths(tmp_path / "d") == {*SUPPORTED, *UNSUPPORTED}
    for name in UNSUPPORTED:
        (tmp_path / "d" / name).unlink()
    assert drive.upload_folder(tmp_path / "d", "/d", delete=True).deleted == len(UNSUPPORTED)


def test_downloads_to_exfat_never_overwrite_each_other(alice: ShellUser, fs: DriveFileSystem, stick: Path) -> None:
    output = alice.run_in_process("download", "-r", "/d", str(stick), exit_code=Exit.NOT_NOW)
    assert "/d/été.txt was skipped because this disk treats its name as identical to Été.txt." in output
    assert "/d/10:30.txt was skipped because names on this disk can't contain :" in output
    alice.run_in_process("download", "/d/été.txt", str(stick / "d"), exit_code=Exit.NOT_NOW)
    with pytest.raises(NameUnfit):
        fs.drive.download("/d/été.txt", stick / "d")
    with pytest.raises(OSError, match="was skipped"):
        fs.get("/d", str(stick / "fs"), recursive=True)
    assert verified_paths(stick / "d") == verified_paths(stick / "fs") == set(SUPPORTED)


def test_sync_from_exfat_keeps_remote_files_with_unsupported_names(fs: DriveFileSystem, stick: Path) -> None:
    (stick / "old").touch()
    with pytest.raises(NameUnfit) as failure:
        fs.drive.download_folder("/d", stick, delete=True)
    assert all(name in "".join([str(failure.value), *failure.value.__notes__]) for name in ("10:30.txt", "/d/a."))
    assert {path.lower() for path in read_files(stick)} == {path.lower() for path in SUPPORTED}
    (stick / "a").unlink()
    assert len(fs.drive.upload_folder(stick, "/d", delete=True).skipped) == len(UNSUPPORTED)
    assert [item.path for item in fs.drive.trash()] == ["/d/a"]


def test_download_to_exfat_merges_twin_folders_restores_newer_file_and_fails(
    fs: DriveFileSystem, stick: Path, tmp_path: Path
) -> None:
    twins = tmp_path / "twins"
    write_files(twins, {"Photos/a": "old", "Photos/b": "b", "photos/a": "new", "photos/c": "c", "X": "new", "x": "old"})
    for name in ("Photos/a", "x"):
        os.utime(twins / name, (1e9, 1e9))
    fs.drive.upload_folder(twins, "/t")
    write_files(stick, {"Photos/a": "old"})
    for _ in range(2):
        with pytest.raises(NameUnfit) as failure:
            fs.drive.download_folder("/t", stick, delete=True)
        assert "/t/photos was merged with /t/Photos" in "".join([str(failure.value), *failure.value.__notes__])
        assert read_files(stick) == {"Photos/a": "new", "Photos/b": "b", "Photos/c": "c", "X": "new"}


@pytest.mark.parametrize("delete", [False, True])
def test_names_that_differ_in_case_are_one_item_on_exfat(fs: DriveFileSystem, stick: Path, delete: bool) -> None:
    fs.pipe({"/t/Report": b"old", "/t/Photos/A": b"a photo"})
    folder_id = fs.drive.stat("/t/Photos").id
    write_files(stick, {"report": "edited", "photos/a": "a photo"})
    assert fs.drive.upload_folder(stick, "/t", delete=delete).transferred == 1
    assert fs.cat("/t", recursive=True, on_error="omit") == {"/t/report": b"edited", "/t/photos/a": b"a photo"}
    assert fs.drive.stat("/t/photos").id == folder_id

    fs.drive.move("/t/photos", "/t/PHOTOS")
    fs.drive.move("/t/report", "/t/REPORT")
    fs.pipe({"/t/REPORT": b"edited again", "/t/PHOTOS/b": b"b"})
    synced = fs.drive.download_folder("/t", stick, delete=delete)
    assert read_files(stick) == {"REPORT": "edited again", "PHOTOS/a": "a photo", "PHOTOS/b": "b"}
    assert read_files(synced.backup_dir) == {"REPORT": "edited"}


def test_round_trip_through_exfat_keeps_modes_times_and_symlinks(
    fs: DriveFileSystem, stick: Path, tmp_path: Path
) -> None:
    write_files(tmp_path / "keys", {"inner/key": "secret", "edited": "before"})
    (tmp_path / "keys/link").symlink_to("edited")
    for name in ("inner/key", "edited"):
        (tmp_path / "keys" / name).chmod(0o600)
        os.utime(tmp_path / "keys" / name, ns=(0, 1_700_000_001_123_456_789))
    fs.drive.upload_folder(tmp_path / "keys", "/keys")
    assert "can't store symlinks" in fs.drive.download_folder("/keys", stick).skipped[0]
    assert fs.drive.download_folder("/keys", stick).reused == 0
    write_files(stick, {"edited": "after"})
    synced = fs.drive.upload_folder(stick, "/keys", delete=True)
    assert (synced.transferred, synced.reused, synced.deleted) == (1, 0, 0)
    fs.drive.download_folder("/keys", tmp_path / "back")
    for name in ("inner", "inner/key", "edited", "link"):
        assert (tmp_path / "back" / name).lstat().st_mode == (tmp_path / "keys" / name).lstat().st_mode
    assert (tmp_path / "back/inner/key").stat().st_mtime_ns == 1_700_000_001_123_456_789


def test_case_change_on_exfat_renames_remote_entry(fs: DriveFileSystem, stick: Path) -> None:
    fs.pipe({"/t/Report": b"a report", "/t/Photos/a": b"a photo", "/t/Photos/empty": b""})
    fs.drive.download_folder("/t", stick)
    for name in ("Report", "Photos"):
        (stick / name).rename(stick / "aside").rename(stick / name.lower())
    assert fs.drive.upload_folder(stick, "/t", delete=True).skipped == ()
    assert fs.find("/t") == ["/t/photos/a", "/t/photos/empty", "/t/report"]


def test_case_change_in_drive_does_not_end_local_exclusion(fs: DriveFileSystem, stick: Path) -> None:
    write_files(stick, {".cloudgrpcignore": "/Work/salaries\n*.tmp", "Work/salaries": "secret", "Notes/a.tmp": "a"})
    fs.pipe({"/t/work/new/plan": b"plan", "/t/notes/b": b"b"})
    for _ in range(2):
        fs.drive.download_folder("/t", stick, delete=True)
    assert set(read_files(stick)) == {".cloudgrpcignore", "work/salaries", "work/new/plan", "notes/a.tmp", "notes/b"}
    fs.drive.upload_folder(stick, "/t")
    assert not fs.glob("/t/*/salaries")


def test_case_collision_is_detected_in_name_with_sharp_s(fs: DriveFileSystem, stick: Path) -> None:
    fs.pipe("/straße", b"theirs")
    (stick / "Straße").write_bytes(b"my own")
    with pytest.raises(NameUnfit):
        fs.drive.download("/straße", stick)
    assert (stick / "Straße").read_bytes() == b"my own"


def test_names_equal_on_macos_fold_to_same_form() -> None:
    assert len({fold_name(name) for name in ("Été", "éTÉ", unicodedata.normalize("NFD", "ÉTÉ"), "é\u200dté")}) == 1
    assert fold_name("été") != fold_name("ete")


@pytest.mark.parametrize("name", ["console.txt", "COM10", ".con", "a.nul", " a", ".a", "50% & more; #1 (2)"])
def test_windows_allows_names_that_only_resemble_forbidden_ones(name: str) -> None:
    assert not find_windows_name_error(name)
