"""Tests for `sync`, which must transfer only the differences and leave everything else unchanged."""

from __future__ import annotations

import json
import os
from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc.errors import Exit
from support.clients.shell_user import ShellUser
from support.clusters.settings import IDLE

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from support.clients.grpc_user import GrpcUser
    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow

Tree = dict[str, bytes | None]  # content by path relative to the synced folder; None for a folder

PHOTOS: Tree = {
    "a.jpg": b"a" * 2000,
    "b.jpg": b"b" * 3000,
    "empty": None,
    "inner": None,
    "inner/c.jpg": b"c" * 4000,
    "inner/deep": None,
    "inner/deep/é.txt": b"",
}


@pytest.fixture(scope="module")
def cluster(make_shared_cluster: Callable[..., LocalCluster]) -> LocalCluster:
    return make_shared_cluster(nodes=2, **IDLE)


@pytest.fixture(scope="module")
def user(cluster: LocalCluster) -> GrpcUser:
    return cluster.enroll("alice@example.org")


@pytest.fixture(scope="module")
def alice(cluster: LocalCluster, user: GrpcUser, tmp_path_factory: pytest.TempPathFactory) -> ShellUser:
    person = ShellUser(cluster, tmp_path_factory.mktemp("alice"))
    person.use_session(user)
    return person


@pytest.fixture
def remote_root(request: pytest.FixtureRequest) -> str:
    """A remote path that is unique to this test. The folder doesn't exist yet."""
    return f"/{request.node.name[:100]}"


@pytest.fixture
def photos(tmp_path: Path) -> Path:
    folder = tmp_path / "photos"
    write(folder, PHOTOS)
    return folder


def write(folder: Path, tree: Tree) -> None:
    folder.mkdir(exist_ok=True)
    for path, content in tree.items():
        if content is None:
            (folder / path).mkdir(exist_ok=True)
        else:
            (folder / path).write_bytes(content)


def read_local_tree(folder: Path) -> Tree:
    return {
        str(path.relative_to(folder)): None if path.is_dir() else path.read_bytes()
        for path in folder.rglob("*")
        if not path.is_symlink()
    }


def read_remote_tree(user: GrpcUser, top: str) -> Tree:
    tree: Tree = {}
    pending = [("", user.resolve(top).folder.folder_id)]
    while pending:
        path, folder_id = pending.pop()
        listing = user.ls(folder_id)
        tree |= {f"{path}{file.filename}": user.download(file.file_id) for file in listing.files}
        for folder in listing.folders:
            tree[f"{path}{folder.folder_name}"] = None
            pending.append((f"{path}{folder.folder_name}/", folder.folder_id))
    return tree


def plan_sync(alice: ShellUser, *words: str) -> list[tuple[str, str]]:
    """Return the steps that a sync would take, using a dry run."""
    document: dict[str, Any] = json.loads(alice.run_in_process("sync", "--dry-run", "--json", *words))
    assert document["done"] is None
    return [(step["action"], step["path"]) for step in document["steps"]]


def test_sync_uploads_only_changed_files(alice: ShellUser, user: GrpcUser, photos: Path, remote_root: str) -> None:
    output = alice.run_in_process("sync", str(photos), f"drive:{remote_root}")
    assert "Uploaded 4 files" in output
    assert read_remote_tree(user, remote_root) == PHOTOS
    assert "Uploaded 0 files" in alice.run_in_process("sync", str(photos), f"drive:{remote_root}")

    (photos / "a.jpg").write_bytes(b"A" * 2000)  # same size, different content
    (photos / "b.jpg").write_bytes(b"longer" * 1000)
    (photos / "inner" / "new.jpg").write_bytes(b"new")
    expected = [("upload", f"{remote_root}/{name}") for name in ("a.jpg", "b.jpg", "inner/new.jpg")]
    assert plan_sync(alice, str(photos), f"drive:{remote_root}") == expected
    output = alice.run_in_process("sync", str(photos), f"drive:{remote_root}")
    assert "Uploaded 3 files" in output
    assert "2 files unchanged" in output
    assert read_remote_tree(user, remote_root) == read_local_tree(photos)
    assert user.resolve(f"{remote_root}/inner/c.jpg").file.version == 1
    assert user.resolve(f"{remote_root}/a.jpg").file.version == 2, "what was there is not lost"


def test_sync_downloads_only_changed_files(
    alice: ShellUser, user: GrpcUser, photos: Path, remote_root: str, tmp_path: Path
) -> None:
    alice.run_in_process("sync", str(photos), f"drive:{remote_root}")
    copy = tmp_path / "copy"
    assert "Downloaded 4 files" in alice.run_in_process("sync", f"drive:{remote_root}", str(copy))
    assert read_local_tree(copy) == PHOTOS
    assert plan_sync(alice, f"drive:{remote_root}", str(copy)) == []
    user.upload("a.jpg", b"A" * 2000, folder=user.resolve(remote_root).folder.folder_id)
    (copy / "inner" / "c.jpg").write_bytes(b"x" * 4000)
    assert plan_sync(alice, f"drive:{remote_root}", str(copy)) == [
        ("download", str(copy / "a.jpg")),
        ("download", str(copy / "inner" / "c.jpg")),
    ]
    alice.run_in_process("sync", f"drive:{remote_root}", str(copy))
    assert read_local_tree(copy) == {**PHOTOS, "a.jpg": b"A" * 2000}


def test_sync_detects_change_with_same_size_and_mtime(
    alice: ShellUser, photos: Path, remote_root: str, tmp_path: Path
) -> None:
    alice.run_in_process("sync", str(photos), f"drive:{remote_root}")
    copy = tmp_path / "copy"
    alice.run_in_process("sync", f"drive:{remote_root}", str(copy))
    state = (copy / "a.jpg").stat()
    (copy / "a.jpg").write_bytes(b"?" * 2000)
    os.utime(copy / "a.jpg", ns=(state.st_atime_ns, state.st_mtime_ns))
    assert plan_sync(alice, f"drive:{remote_root}", str(copy)) == [("download", str(copy / "a.jpg"))]
    assert plan_sync(alice, "--checksum", f"drive:{remote_root}", str(copy)) == [("download", str(copy / "a.jpg"))]


def test_sync_removes_extra_target_files_only_with_delete(
    alice: ShellUser, user: GrpcUser, photos: Path, remote_root: str, tmp_path: Path
) -> None:
    alice.run_in_process("sync", str(photos), f"drive:{remote_root}")
    copy = tmp_path / "copy"
    alice.run_in_process("sync", f"drive:{remote_root}", str(copy))
    for path in ("inner/deep/é.txt", "b.jpg"):
        (photos / path).unlink()
    (photos / "inner" / "deep").rmdir()
    assert "2 files only in the target" in alice.run_in_process("sync", str(photos), f"drive:{remote_root}")
    assert read_remote_tree(user, remote_root) == PHOTOS
    expected = [("delete", f"{remote_root}/inner/deep"), ("delete", f"{remote_root}/b.jpg")]
    assert sorted(plan_sync(alice, "--delete", str(photos), f"drive:{remote_root}")) == sorted(expected)
    assert "moved 2 files and 1 folder to the trash" in alice.run_in_process(
        "sync", "--delete", str(photos), f"drive:{remote_root}"
    )
    assert read_remote_tree(user, remote_root) == read_local_tree(photos)
    assert "b.jpg" in alice.run_in_process("trash")

    assert read_local_tree(copy) == PHOTOS
    assert "deleted 2 files and 1 folder" in alice.run_in_process("sync", "--delete", f"drive:{remote_root}", str(copy))
    assert read_local_tree(copy) == read_local_tree(photos)


def test_sync_dry_run_changes_nothing(alice: ShellUser, user: GrpcUser, photos: Path, remote_root: str) -> None:
    output = alice.run_in_process("sync", "--dry-run", str(photos), f"drive:{remote_root}")
    assert f"create    {remote_root}/inner/deep/\n" in output
    assert f"upload    {remote_root}/b.jpg (2.9 KB)\n" in output
    assert "Would upload 4 files (8.8 KB), create 4 folders; 0 files unchanged" in output
    alice.run_in_process("ls", remote_root, exit_code=Exit.NOT_FOUND)


@pytest.mark.parametrize("options", [[], ["--yes"]])
def test_sync_delete_from_empty_source_requires_confirmation(
    alice: ShellUser, user: GrpcUser, photos: Path, remote_root: str, tmp_path: Path, options: list[str]
) -> None:
    remote_root = remote_root.translate({ord("["): "-", ord("]"): "-"})
    alice.run_in_process("sync", str(photos), f"drive:{remote_root}")
    empty = tmp_path / "mount"
    empty.mkdir()
    code = Exit.OK if options else Exit.USAGE
    output = alice.run_in_process("sync", "--delete", *options, str(empty), f"drive:{remote_root}", exit_code=code)
    assert read_remote_tree(user, remote_root) == ({} if options else PHOTOS)
    assert options or "--yes" in output


def test_sync_from_missing_source_deletes_nothing(
    alice: ShellUser, user: GrpcUser, photos: Path, remote_root: str
) -> None:
    alice.run_in_process("sync", str(photos), f"drive:{remote_root}")
    alice.run_in_process(
        "sync", "--delete", "--yes", str(photos / "gone"), f"drive:{remote_root}", exit_code=Exit.NOT_NOW
    )
    alice.run_in_process(
        "sync", "--delete", "--yes", f"drive:{remote_root}/gone", str(photos), exit_code=Exit.NOT_FOUND
    )
    assert read_remote_tree(user, remote_root) == read_local_tree(photos) == PHOTOS


def test_sync_from_partly_unreadable_source_deletes_nothing(
    alice: ShellUser, user: GrpcUser, photos: Path, remote_root: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    alice.run_in_process("sync", str(photos), f"drive:{remote_root}")
    (photos / "b.jpg").unlink()
    scan = os.scandir

    def failing_scandir(path: Path) -> Any:
        if str(path).endswith("deep"):
            raise PermissionError(13, "Permission denied")
        return scan(path)

    monkeypatch.setattr(os, "scandir", failing_scandir)  # simulates a permission error, since root can read everything
    output = alice.run_in_process("sync", "--delete", str(photos), f"drive:{remote_root}", exit_code=Exit.NOT_NOW)
    assert "deep: Permission denied" in output
    assert "The sync is incomplete, and nothing was deleted." in output
    output = alice.run_in_process(
        "sync", "--delete", "--dry-run", str(photos), f"drive:{remote_root}", exit_code=Exit.NOT_NOW
    )
    assert "deep: Permission denied" in output
    assert "delete " not in output
    assert read_remote_tree(user, remote_root) == PHOTOS


def test_sync_reports_and_skips_file_folder_conflict_unless_deleting(
    alice: ShellUser, user: GrpcUser, photos: Path, remote_root: str
) -> None:
    alice.run_in_process("sync", str(photos), f"drive:{remote_root}")
    (photos / "inner" / "deep" / "é.txt").unlink()
    (photos / "inner" / "deep").rmdir()
    (photos / "inner" / "deep").write_bytes(b"a file now")
    (photos / "a.jpg").unlink()
    (photos / "a.jpg").mkdir()
    (photos / "a.jpg" / "in.txt").write_bytes(b"in a folder now")
    (photos / "b.jpg").write_bytes(b"changed")
    output = alice.run_in_process("sync", str(photos), f"drive:{remote_root}", exit_code=Exit.NOT_NOW)
    assert f"conflict  {remote_root}/a.jpg is a file in the target but not in the source" in output
    assert f"conflict  {remote_root}/inner/deep/ is a folder in the target but not in the source" in output
    assert "1 file unchanged, 2 skipped due to conflicts\n" in output
    assert read_remote_tree(user, remote_root) == {**PHOTOS, "b.jpg": b"changed"}
    alice.run_in_process("sync", "--delete", str(photos), f"drive:{remote_root}")
    assert read_remote_tree(user, remote_root) == read_local_tree(photos)


def test_sync_neither_uploads_nor_replaces_symlinks_to_outside_paths(
    alice: ShellUser, user: GrpcUser, photos: Path, remote_root: str, tmp_path: Path
) -> None:
    alice.run_in_process("sync", str(photos), f"drive:{remote_root}")
    elsewhere = tmp_path / "elsewhere"
    write(elsewhere, {"precious": b"precious"})
    (photos / "b.jpg").unlink()
    (photos / "b.jpg").symlink_to(elsewhere / "precious")
    (photos / "inner" / "deep" / "é.txt").unlink()
    (photos / "inner" / "deep").rmdir()
    (photos / "inner" / "deep").symlink_to(elsewhere)
    output = alice.run_in_process("sync", "--delete", str(photos), f"drive:{remote_root}")
    assert "b.jpg is a symlink and was skipped" in output
    assert read_remote_tree(user, remote_root) == PHOTOS
    output = alice.run_in_process("sync", "--delete", f"drive:{remote_root}", str(photos), exit_code=Exit.NOT_NOW)
    assert f"conflict  {photos}/b.jpg is a symlink or special file in the target but not in the source" in output
    assert "2 files unchanged, 2 skipped due to conflicts\n" in output
    assert "2 skipped due to conflicts\n" in alice.run_in_process(
        "sync", "--dry-run", f"drive:{remote_root}", str(photos), exit_code=Exit.NOT_NOW
    )
    assert read_local_tree(elsewhere) == {"precious": b"precious"}
    assert (photos / "b.jpg").is_symlink()
    assert (photos / "inner" / "deep").is_symlink()


def test_sync_neither_uploads_nor_deletes_partial_downloads(
    alice: ShellUser, user: GrpcUser, photos: Path, remote_root: str
) -> None:
    part = photos / ".film.mkv.0123abcdv1.part"
    part.write_bytes(b"some of it")
    alice.run_in_process("sync", str(photos), f"drive:{remote_root}")
    assert read_remote_tree(user, remote_root) == PHOTOS
    alice.run_in_process("sync", "--delete", f"drive:{remote_root}", str(photos))
    assert part.exists()


def test_sync_works_with_root_folder_and_shared_folders(
    alice: ShellUser, cluster: LocalCluster, photos: Path, remote_root: str, tmp_path: Path
) -> None:
    bob = cluster.enroll("bob@example.org")
    person = ShellUser(cluster, tmp_path)
    person.use_session(bob)
    person.run_in_process("sync", str(photos), "drive:/")
    assert read_remote_tree(bob, "/") == PHOTOS
    bob.share(bob.resolve("/inner").folder.folder_id, "alice@example.org", "write")
    copy = tmp_path / "trip"
    alice.run_in_process("sync", "shared:bob@example.org/inner", str(copy))
    assert read_local_tree(copy) == {"c.jpg": b"c" * 4000, "deep": None, "deep/é.txt": b""}
    (copy / "more.jpg").write_bytes(b"more")
    alice.run_in_process("sync", str(copy), "shared:bob@example.org/inner")
    assert read_remote_tree(bob, "/inner") == read_local_tree(copy)


def test_sync_to_unshared_folder_does_not_touch_share_with_same_name(
    alice: ShellUser, cluster: LocalCluster, photos: Path
) -> None:
    carol = cluster.enroll("carol.reports@example.org")
    first, second = carol.mkdir("Reports"), carol.mkdir("Reports", carol.mkdir("old"))
    token = carol.share(first, "alice@example.org", "write")
    carol.share(second, "alice@example.org", "write")
    carol.upload("kept", b"kept", folder=second)
    carol.unshare(token)
    path = f"shared:{carol.email}/Reports"
    assert path in alice.run_in_process("sync", "--delete", "--yes", str(photos), path, exit_code=Exit.NOT_FOUND)
    assert carol.names(second) == ["kept"]
    assert "kept" in alice.run_in_process("ls", f"{path} (2)")


@pytest.mark.parametrize("words", [["a", "b"], ["drive:/a", "drive:/b"], ["drive:/a", "shared:x@y.org/b"]])
def test_sync_requires_exactly_one_remote_path(alice: ShellUser, words: list[str]) -> None:
    assert "must be in your drive and start with drive:" in alice.run_in_process("sync", *words, exit_code=Exit.USAGE)
