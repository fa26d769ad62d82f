"""Test that the umask applies to other users' files, and that their symlinks can only point within the download."""

from __future__ import annotations

import os
import stat
import subprocess
from pathlib import Path
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.errors import Exit, LocalFile
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.cookie_client import CookieClient
from support.clients.file_transfers import new_user
from support.clients.shell_user import ShellUser

if TYPE_CHECKING:
    from collections.abc import Iterator

    from support.clients.grpc_user import GrpcUser
    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def _private_umask(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    monkeypatch.chdir(tmp_path)
    before = os.umask(0o077)
    yield
    os.umask(before)


class UserWithShell:
    """A user with a shell."""

    def __init__(self, cluster: LocalCluster, folder: Path) -> None:
        folder.mkdir()
        self.user: GrpcUser = new_user(cluster)
        person = ShellUser(cluster, folder)
        person.use_session(self.user)
        self.run = person.run_in_process


@pytest.fixture
def alice(idle_cluster: LocalCluster, tmp_path: Path) -> UserWithShell:
    return UserWithShell(idle_cluster, tmp_path / "alice")


@pytest.fixture
def bob(idle_cluster: LocalCluster, tmp_path: Path) -> UserWithShell:
    return UserWithShell(idle_cluster, tmp_path / "bob")


@pytest.fixture
def shared(alice: UserWithShell, bob: UserWithShell) -> str:
    """Have Bob share a folder with world-writable files and symlinks, and return its path as Alice sees it."""
    Path("gift/sub").mkdir(parents=True)
    Path("gift/sub/tool").write_text("tool")
    Path("gift/Été").write_bytes(os.urandom(300_000))
    for path in ("gift", "gift/sub", "gift/sub/tool", "gift/Été"):
        Path(path).chmod(0o777)
    links = {"notes.txt": ".ssh/id_rsa", "a-chain": "good", "good": "sub/tool", "folder": "sub"}
    for name, target in links.items():
        Path("gift", name).symlink_to(target)
    bob.run("upload", "-r", "gift")
    bob.run("share", alice.user.email, "/gift", "--write")
    return f"shared:{bob.user.email}/gift"


def modes(folder: str) -> set[int]:
    paths = [Path(folder), *Path(folder).rglob("*")]
    return {stat.S_IMODE(path.stat().st_mode) for path in paths if not path.is_symlink()}


def links(folder: str) -> set[str]:
    return {path.name for path in Path(folder).iterdir() if path.is_symlink()}


def test_share_download_applies_umask_and_skips_symlink_to_outside_file(
    alice: UserWithShell, bob: UserWithShell, shared: str
) -> None:
    assert "notes.txt is someone else's symlink and was skipped" in alice.run("download", "-r", shared, "got")
    assert (modes("got/gift"), links("got/gift")) == ({0o700}, {"a-chain", "good", "folder"})
    bob.run("download", "-r", "/gift", "own")
    assert (modes("own/gift"), links("own/gift")) == ({0o777}, {"notes.txt", "a-chain", "good", "folder"})


def test_copy_of_share_is_still_treated_as_foreign(alice: UserWithShell, shared: str) -> None:
    alice.run("cp", "-r", shared, "/first")
    alice.run("cp", "-r", "/first", "/second")
    alice.run("cp", f"{shared}/Été", "/second/alone")
    alice.run("download", "-r", "/second", "got")
    assert (modes("got/second"), links("got/second")) == ({0o700}, {"a-chain", "good", "folder"})


def test_files_that_guest_adds_or_changes_are_treated_as_foreign(
    alice: UserWithShell, bob: UserWithShell, shared: str
) -> None:
    Path("mine").mkdir()
    Path("mine/private").write_text("mine")
    alice.run("upload", "-r", "mine")
    alice.run("share", bob.user.email, "/mine", "--write")
    bob.run("upload", "-r", "gift", "--to", f"shared:{alice.user.email}/mine")
    private = alice.user.resolve("/mine/private").file.file_id
    request = pb.SetAttributesRequest(session_token=bob.user.token, file_id=private, attributes={"mode": 0o777})
    bob.user.cluster.files.SetAttributes(request)
    alice.run("download", "-r", "/mine", "got")
    assert (modes("got/mine"), links("got/mine/gift")) == ({0o700}, {"a-chain", "good", "folder"})


def test_download_of_single_foreign_symlink_is_rejected(alice: UserWithShell, shared: str) -> None:
    assert "is a symlink to .ssh/id_rsa" in alice.run("download", f"{shared}/notes.txt", exit_code=Exit.USAGE)
    assert not os.path.lexists("notes.txt")


def test_foreign_symlink_never_points_to_existing_local_files(alice: UserWithShell, shared: str) -> None:
    Path("desk/sub").mkdir(parents=True)
    Path("desk/sub/secret").write_text("secret")
    assert "desk/folder" in alice.run("sync", f"drive:{shared}", "desk", exit_code=LocalFile.exit_code)
    assert links("desk") == {"a-chain", "good"}

    Path("kept/gift/sub").mkdir(parents=True)
    Path("kept/gift/sub/tool").write_text("my own")
    alice.run("download", "-r", "--skip-existing", shared, "kept", exit_code=LocalFile.exit_code)
    assert links("kept/gift") == set()


def test_sync_does_not_treat_umask_as_change_in_either_direction(
    alice: UserWithShell, bob: UserWithShell, shared: str
) -> None:
    alice.run("sync", f"drive:{shared}", "desk")
    unchanged = alice.run("sync", "--dry-run", f"drive:{shared}", "desk")
    assert "tool" not in unchanged
    alice.run("sync", "desk", f"drive:{shared}")
    assert bob.user.resolve("/gift/sub/tool").file.attributes.mode == 0o777
    assert bob.user.resolve("/gift/sub").folder.attributes.mode == 0o777
    assert "tool" not in alice.run("sync", "--dry-run", "gift", f"drive:{shared}")


def test_zip_of_share_has_no_modes_or_symlinks(alice: UserWithShell, bob: UserWithShell, shared: str) -> None:
    response = CookieClient(alice.user).get("/zip", params={"id": bob.user.resolve("/gift").folder.folder_id})
    Path("gift.zip").write_bytes(response.content)
    subprocess.run(["unzip", "-q", "gift.zip", "-d", "got"], check=True, env={**os.environ, "LC_ALL": "C.UTF-8"})
    assert (modes("got/gift"), links("got/gift")) == ({0o700, 0o600}, set())
    assert Path("got/gift/Été").read_bytes() == Path("gift/Été").read_bytes()
