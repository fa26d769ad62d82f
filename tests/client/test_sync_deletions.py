"""Test that a sync only deletes what the user really removed from the source."""

from __future__ import annotations

import os
from contextlib import suppress
from typing import TYPE_CHECKING, Any

import grpc
import pytest

from cloudgrpc import Drive
from cloudgrpc.client.places import Places, WorkingFolder
from cloudgrpc.client.transfers.sync_drive import DriveSide
from cloudgrpc.client.transfers.sync_local import LocalSide
from cloudgrpc.errors import Exit, InvalidField, LocalFile, Missing, PreconditionFailed, UsageWrong, VersionMoved
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.local_folders import after_planning, read_files, write_files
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
    drive.write_bytes("/docs/other", b"other")
    with pytest.raises(InvalidField, match="is empty"):
        drive.upload_folder(docs / "inner", "/docs", delete=True, exclude=["plan"])


def test_sync_treats_source_with_only_empty_folders_as_empty(drive: Drive, docs: Path) -> None:
    (docs / "inner/plan").unlink()
    with pytest.raises(InvalidField, match="is empty"):
        drive.upload_folder(docs, "/docs", delete=True)
    assert "check that the disk is mounted" in drive.upload_folder(docs, "/docs").notes[0]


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
    assert "moved 1 file and 1 folder to the trash" in shell.run_in_process("sync", "--delete", "--yes", *sides)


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


@pytest.mark.parametrize("is_partly_moved", [False, True])
def test_sync_keeps_remote_folder_that_gained_a_file(drive: Drive, docs: Path, is_partly_moved: bool) -> None:
    drive.write_bytes("/docs/old/deep/a", b"old content")
    write_files(docs, {"renamed": "old content"} if is_partly_moved else {})
    colleague = after_planning(lambda: drive.write_bytes("/docs/old/deep/new", b"new"))
    with pytest.raises(PreconditionFailed, match="/docs/old changed during the sync"):
        drive.upload_folder(docs, "/docs", delete=True, progress=colleague)
    assert drive.read_bytes("/docs/old/deep/new") == b"new"


def test_sync_deletes_folder_after_moving_files_out_and_counts_the_rest(drive: Drive, docs: Path) -> None:
    for name in ("a", "b", "c"):
        drive.write_bytes(f"/docs/old/{name}", name.encode())
    write_files(docs, {"new/a": "a"})
    synced = drive.upload_folder(docs, "/docs", delete=True)
    assert (synced.transferred, synced.deleted, synced.deleted_files) == (0, 1, 2)
    assert [item.path for item in drive.trash()] == ["/docs/old"]


@pytest.mark.parametrize("moved", ["/docs/inner/gone", "/docs/inner", "/docs"])
@pytest.mark.parametrize("is_renamed_locally", [False, True])
def test_sync_leaves_remote_item_that_was_moved_away(
    drive: Drive, docs: Path, moved: str, is_renamed_locally: bool
) -> None:
    drive.write_bytes("/docs/inner/gone", b"archived")
    write_files(docs, {"renamed": "archived"} if is_renamed_locally else {})
    synced = drive.upload_folder(
        docs, "/docs", delete=True, progress=after_planning(lambda: drive.move(moved, "/archive"))
    )
    assert drive.read_bytes("/docs/inner/gone".replace(moved, "/archive")) == b"archived"
    assert synced.deleted == 0


def test_sync_deletes_in_subfolder_that_has_a_share_of_its_own(user: GrpcUser, drive: Drive, docs: Path) -> None:
    owner = user.cluster.enroll(f"owner.{user.email}")
    top = owner.mkdir("team")
    inner = owner.mkdir("inner", top)
    owner.upload("old", b"old", folder=inner)
    for folder in (top, inner):
        owner.share(folder, user.email, "write")
    assert drive.upload_folder(docs, f"shared:{owner.email}/team", delete=True).deleted_files == 1
    assert owner.names(inner) == ["plan"]


def test_gateway_checks_expected_path_and_folder_token(user: GrpcUser, drive: Drive) -> None:
    folder = user.resolve("/docs/inner").folder
    drive.write_bytes("/docs/inner/new", b"new")
    files = user.cluster.files
    item = {"session_token": user.token, "file_id": folder.folder_id}
    for method, request in (
        (files.DeleteFile, pb.DeleteFileRequest(**item, expected_stamp=folder.stamp)),
        (files.DeleteFile, pb.DeleteFileRequest(**item, expected_path="/inner")),
        (files.MoveFile, pb.MoveFileRequest(**item, expected_path="/inner")),
    ):
        with pytest.raises(grpc.RpcError, match="has changed"):
            method(request)
    assert drive.read_bytes("/docs/inner/new") == b"new"


def test_failed_upload_puts_back_remote_folder_that_was_in_the_way(drive: Drive, docs: Path) -> None:
    drive.write_bytes("/docs/notes/a", b"a")
    write_files(docs, {"notes": "now a file"})
    with pytest.raises(LocalFile):
        drive.upload_folder(docs, "/docs", delete=True, progress=after_planning((docs / "notes").unlink))
    assert drive.read_bytes("/docs/notes/a") == b"a"


def test_failed_download_puts_back_local_folder_that_was_in_the_way(drive: Drive, docs: Path) -> None:
    drive.write_bytes("/docs/notes", b"now a file")
    write_files(docs, {"notes/a": "a"})
    with pytest.raises(Missing):
        drive.download_folder("/docs", docs, delete=True, progress=after_planning(lambda: drive.remove("/docs/notes")))
    assert read_files(docs) == {"inner/plan": "plan", "notes/a": "a"}


def test_download_moves_files_of_renamed_folder(drive: Drive, docs: Path) -> None:
    inode = (docs / "inner/plan").stat().st_ino
    drive.move("/docs/inner", "/docs/renamed")
    synced = drive.download_folder("/docs", docs, delete=True)
    assert (synced.transferred, synced.reused, synced.kept) == (0, 1, 0)
    assert (docs / "renamed/plan").stat().st_ino == inode
    assert [path.name for path in docs.iterdir()] == ["renamed"]


def test_download_does_not_move_file_that_changed_after_listing(drive: Drive, docs: Path) -> None:
    drive.move("/docs/inner/plan", "/docs/renamed")
    with suppress(LocalFile):
        drive.download_folder(
            "/docs", docs, delete=True, progress=after_planning(lambda: write_files(docs, {"inner/plan": "edited"}))
        )
    assert read_files(docs) == {"inner/plan": "edited", "renamed": "plan"}


def test_download_never_replaces_or_deletes_local_ignore_file(drive: Drive, docs: Path) -> None:
    mine = {".cloudgrpcignore": "salaries", "salaries": "secret", "sub/.cloudgrpcignore": "x", "inner/plan": "plan"}
    write_files(docs, mine)
    drive.download_folder("/docs", docs, delete=True)
    drive.write_bytes("/docs/.cloudgrpcignore", b"*.tmp")
    assert "your local ignore file" in drive.download_folder("/docs", docs, delete=True).skipped[0]
    assert read_files(docs) == mine
    drive.upload_folder(docs, "/docs")
    assert drive.read_bytes("/docs/.cloudgrpcignore") == b"salaries"


def test_drive_ignore_file_protects_local_files_if_there_is_no_local_one(drive: Drive, docs: Path) -> None:
    write_files(docs, {"private/a": "a", "old/b.log": "b", "old/c": "c"})
    drive.write_bytes("/docs/.cloudgrpcignore", b"\xff\xfe\xfd")
    with pytest.raises(UsageWrong, match="Couldn't read"):
        drive.download_folder("/docs", docs, delete=True, exclude=[".*"])
    drive.write_bytes("/docs/.cloudgrpcignore", b"private/\n*.log")
    assert drive.download_folder("/docs", docs, delete=True).deleted_files == 1
    assert set(read_files(docs)) == {".cloudgrpcignore", "inner/plan", "private/a", "old/b.log"}


def test_download_spares_file_that_local_ignore_file_links_to(drive: Drive, docs: Path) -> None:
    write_files(docs, {".gitignore": "salaries"})
    (docs / ".cloudgrpcignore").symlink_to(".gitignore")
    drive.download_folder("/docs", docs, delete=True)
    assert (docs / ".gitignore").exists()
    drive.write_bytes("/docs/.gitignore", b"*.tmp")
    assert "your local ignore file" in drive.download_folder("/docs", docs, delete=True).skipped[0]
    assert (docs / ".cloudgrpcignore").read_text() == "salaries"


def test_folder_with_only_an_ignore_file_counts_as_empty(drive: Drive, tmp_path: Path) -> None:
    write_files(tmp_path / "bare", {".cloudgrpcignore": "*.tmp"})
    with pytest.raises(InvalidField, match="is empty"):
        drive.upload_folder(tmp_path / "bare", "/docs", delete=True)
    drive.mkdir("/empty")
    assert drive.download_folder("/empty", tmp_path / "bare", delete=True).deleted == 0


def test_invalid_pattern_in_downloaded_ignore_file_names_the_file(drive: Drive, docs: Path) -> None:
    drive.write_bytes("/docs/.cloudgrpcignore", b"[z-a]")
    drive.download_folder("/docs", docs)
    with pytest.raises(UsageWrong, match="backwards") as raised:
        drive.download_folder("/docs", docs)
    assert str(docs / ".cloudgrpcignore") in str(raised.value)


def test_download_does_not_delete_through_folder_that_became_a_symlink(drive: Drive, docs: Path) -> None:
    write_files(docs, {"old/a": "a"})
    archive = docs.with_name("archive")

    def move_and_link() -> None:
        (docs / "old").rename(archive)
        (docs / "old").symlink_to(archive)

    with pytest.raises(LocalFile, match="symlink in its path"):
        drive.download_folder("/docs", docs, delete=True, progress=after_planning(move_and_link))
    assert read_files(archive) == {"a": "a"}
