"""Test that a sync only deletes what the user really removed from the source."""

from __future__ import annotations

import os
from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc import Drive
from cloudgrpc.client.places import Places, WorkingFolder
from cloudgrpc.client.transfers.sync_sides import DriveSide, LocalSide
from cloudgrpc.errors import Exit, InvalidField, LocalFile, VersionMoved
from support.clients.shell_user import ShellUser

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from support.clients.grpc_user import GrpcUser


@pytest.fixture
def drive(user: GrpcUser) -> Iterator[Drive]:
    with Drive(user.cluster.address, key=user.add_key().key) as drive:
        drive.write_bytes("/docs/inner/plan", b"plan")
        yield drive


@pytest.fixture
def docs(tmp_path: Path) -> Path:
    """Create a local folder with the same contents as /docs."""
    (tmp_path / "docs/inner").mkdir(parents=True)
    (tmp_path / "docs/inner/plan").write_bytes(b"plan")
    return tmp_path / "docs"


def test_sync_neither_deletes_nor_moves_files_in_unreadable_folder(
    drive: Drive, docs: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (docs / "looks renamed").write_bytes(b"plan")
    scan = os.scandir

    # Changing the folder's mode wouldn't stop root from reading it.
    def failing_scandir(path: Path) -> Any:
        if path == docs / "inner":
            raise PermissionError(13, "Permission denied")
        return scan(path)

    monkeypatch.setattr(os, "scandir", failing_scandir)
    with pytest.raises(LocalFile, match="Permission denied"):
        drive.upload_folder(docs, "/docs", delete=True)
    assert drive.read_bytes("/docs/inner/plan") == b"plan"


def test_sync_keeps_excluded_files_and_their_folders_on_both_sides(drive: Drive, docs: Path) -> None:
    drive.write_bytes("/docs/remote/kept.log", b"remote")
    drive.upload_folder(docs, "/docs", delete=True, exclude=["*.log"])
    assert drive.read_bytes("/docs/remote/kept.log") == b"remote"

    (docs / "local").mkdir()
    (docs / "local/kept.log").touch()
    (docs / "local/deleted").touch()
    drive.download_folder("/docs", docs, delete=True, exclude=["*.log"])
    assert [path.name for path in (docs / "local").iterdir()] == ["kept.log"]


def test_sync_keeps_local_symlink_that_was_never_uploaded(drive: Drive, docs: Path) -> None:
    (docs / "inner/link").symlink_to("plan")
    drive.download_folder("/docs", docs, delete=True)
    assert (docs / "inner/link").is_symlink()


def test_sync_treats_source_with_only_excluded_files_as_empty(drive: Drive, docs: Path) -> None:
    with pytest.raises(InvalidField, match="is empty"):
        drive.upload_folder(docs / "inner", "/docs", delete=True, exclude=["plan"])


def test_sync_transfers_edit_that_keeps_size_and_time(drive: Drive, docs: Path) -> None:
    drive.upload_folder(docs, "/docs")
    before = (docs / "inner/plan").stat()
    (docs / "inner/plan").write_bytes(b"edit")
    os.utime(docs / "inner/plan", ns=(before.st_atime_ns, before.st_mtime_ns))
    drive.upload_folder(docs, "/docs")
    assert drive.read_bytes("/docs/inner/plan") == b"edit"


def test_sync_command_empties_target_only_when_confirmed(user: GrpcUser, drive: Drive, tmp_path: Path) -> None:
    shell = ShellUser(user.cluster, tmp_path)
    shell.use_session(user)
    (tmp_path / "unmounted").mkdir()
    sides = str(tmp_path / "unmounted"), "drive:/docs"
    shell.run_in_process("sync", *sides)
    shell.run_in_process("sync", "--delete", *sides, exit_code=Exit.USAGE)
    shell.run_in_process("sync", "--delete", "--yes", "--dry-run", *sides)
    shell.run_in_process("sync", "--delete", "--yes", str(tmp_path / "gone"), "drive:/docs", exit_code=Exit.NOT_NOW)
    assert drive.read_bytes("/docs/inner/plan") == b"plan"
    assert "moved to the trash: 1" in shell.run_in_process("sync", "--delete", "--yes", *sides)


def test_sync_keeps_remote_file_saved_after_listing(drive: Drive) -> None:
    side = DriveSide(Places(drive._session, WorkingFolder()), "/docs/inner", is_target=True)
    _, file = side.items
    drive.write_bytes("/docs/inner/plan", b"edit")
    with pytest.raises(VersionMoved):
        side.delete(file)


@pytest.mark.parametrize(
    ("name", "content", "time_s"), [("plan", b"edit", 20), ("plan", b"longer", 10), ("new", b"", 10)]
)
def test_sync_keeps_local_file_saved_after_listing(docs: Path, name: str, content: bytes, time_s: int) -> None:
    os.utime(docs / "inner/plan", (10, 10))
    side = LocalSide(docs)
    _, folder, _ = side.items
    saved = docs / "inner" / name
    saved.write_bytes(content)
    os.utime(saved, (time_s, time_s))
    with pytest.raises(LocalFile):
        side.delete(folder)
    assert saved.read_bytes() == content
