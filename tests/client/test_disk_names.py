"""Test that the file system decides which names a download can write. For example, an exFAT USB stick is
case-insensitive even on Linux.
"""

from __future__ import annotations

import unicodedata
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.client.transfers.disk_names import folded, windows_fault
from cloudgrpc.errors import Exit, NameUnfit
from cloudgrpc.library.filesystem import DriveFileSystem
from support.clients.file_transfers import someone
from support.clients.shell_user import Person
from support.sticks import mounted_stick

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from support.cluster import Cluster

pytestmark = pytest.mark.slow

FIT = ["Docs/x", "Été.txt", "a"]
UNFIT = ["docs/x", "été.txt", "a.", "10:30.txt", "..\\x"]


@pytest.fixture
def stick(tmp_path: Path) -> Iterator[Path]:
    with mounted_stick(tmp_path / "stick", "exfat") as folder:
        yield folder


@pytest.fixture
def alice(calm: Cluster, tmp_path: Path) -> Person:
    person = Person(calm, tmp_path)
    person.environment["CLOUDGRPC_KEY"] = someone(calm).add_key().key
    return person


@pytest.fixture
def fs(alice: Person) -> Iterator[DriveFileSystem]:
    fs = DriveFileSystem(alice.cluster.address, key=alice.environment["CLOUDGRPC_KEY"], skip_instance_cache=True)
    with fs.drive:
        for name in FIT + UNFIT:
            fs.drive.write_bytes(f"/d/{name}", name.encode())
        yield fs


def names_in(folder: Path) -> set[str]:
    """Return the paths of all files, after checking that each contains its own path."""
    files = {str(path.relative_to(folder)): path.read_text("utf-8") for path in folder.rglob("*") if path.is_file()}
    assert list(files) == list(files.values())
    return set(files)


def test_a_disk_that_holds_every_name_gets_all_and_may_delete_all(fs: DriveFileSystem, tmp_path: Path) -> None:
    drive = fs.drive
    assert drive.download_folder("/d", tmp_path / "d").skipped == ()
    assert names_in(tmp_path / "d") == {*FIT, *UNFIT}
    for name in UNFIT:
        (tmp_path / "d" / name).unlink()
    assert drive.upload_folder(tmp_path / "d", "/d", delete=True).deleted == len(UNFIT)


def test_no_download_to_a_stick_replaces_another(alice: Person, fs: DriveFileSystem, stick: Path) -> None:
    told = alice.here("download", "-r", "/d", str(stick), exit_code=Exit.NOT_NOW)
    assert "/d/été.txt was skipped because this disk treats its name as identical to Été.txt." in told
    assert "/d/10:30.txt was skipped because names on this disk can't contain :" in told
    alice.here("download", "/d/été.txt", str(stick / "d"), exit_code=Exit.NOT_NOW)
    with pytest.raises(NameUnfit):
        fs.drive.download("/d/été.txt", stick / "d")
    with pytest.raises(OSError, match="was skipped"):
        fs.get("/d", str(stick / "fs"), recursive=True)
    assert names_in(stick / "d") == names_in(stick / "fs") == set(FIT)


def test_a_sync_from_a_stick_keeps_what_the_stick_could_not_hold(fs: DriveFileSystem, stick: Path) -> None:
    assert len(fs.drive.download_folder("/d", stick, delete=True).skipped) == len(UNFIT)
    assert names_in(stick) == set(FIT)
    (stick / "a").unlink()
    assert len(fs.drive.upload_folder(stick, "/d", delete=True).skipped) == len(UNFIT)
    assert [item.path for item in fs.drive.trash()] == ["/d/a"]


def test_the_name_that_is_on_the_stick_already_wins(fs: DriveFileSystem, stick: Path) -> None:
    fs.drive.download("/d/été.txt", stick)
    fs.drive.download_folder("/d", stick, delete=True)
    assert names_in(stick) == {"Docs/x", "été.txt", "a"}


def test_a_name_that_gave_way_to_a_local_one_is_not_taken_for_deleted(fs: DriveFileSystem, stick: Path) -> None:
    theirs = {"/t/Report": b"a report", "/t/Photos/a": b"a photo"}
    fs.pipe(theirs)
    (stick / "photos").mkdir()
    for name in ("report", "photos/b"):
        (stick / name).write_text(name)
    assert len(fs.drive.download_folder("/t", stick).skipped) == len(theirs)
    kept = fs.drive.upload_folder(stick, "/t", delete=True).skipped
    assert "/t/Report was kept because this disk treats its name as identical to report" in kept
    assert fs.cat("/t", recursive=True, on_error="omit") == theirs | {
        "/t/report": b"report",
        "/t/photos/b": b"photos/b",
    }


def test_a_change_of_case_on_the_stick_renames_in_the_drive(fs: DriveFileSystem, stick: Path) -> None:
    fs.pipe({"/t/Report": b"a report", "/t/Photos/a": b"a photo", "/t/Photos/empty": b""})
    fs.drive.download_folder("/t", stick)
    for name in ("Report", "Photos"):
        (stick / name).rename(stick / "aside").rename(stick / name.lower())
    assert fs.drive.upload_folder(stick, "/t", delete=True).skipped == ()
    assert fs.find("/t") == ["/t/photos/a", "/t/photos/empty", "/t/report"]


def test_a_letter_without_a_capital_hides_no_twin(fs: DriveFileSystem, stick: Path) -> None:
    fs.pipe("/straße", b"theirs")
    (stick / "Straße").write_bytes(b"my own")
    with pytest.raises(NameUnfit):
        fs.drive.download("/straße", stick)
    assert (stick / "Straße").read_bytes() == b"my own"


def test_names_that_a_mac_takes_for_equal_have_one_form() -> None:
    assert len({folded(name) for name in ("Été", "éTÉ", unicodedata.normalize("NFD", "ÉTÉ"), "é\u200dté")}) == 1
    assert folded("été") != folded("ete")


@pytest.mark.parametrize("name", ["console.txt", "COM10", ".con", "a.nul", " a", ".a", "50% & more; #1 (2)"])
def test_windows_holds_names_that_only_resemble_forbidden_ones(name: str) -> None:
    assert not windows_fault(name)
