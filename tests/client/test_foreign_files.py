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
from support.clients.cookie_client import Browser
from support.clients.file_transfers import someone
from support.clients.shell_user import Person

if TYPE_CHECKING:
    from collections.abc import Iterator

    from support.clients.grpc_user import User
    from support.cluster import Cluster

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def _private(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    monkeypatch.chdir(tmp_path)
    before = os.umask(0o077)
    yield
    os.umask(before)


class Party:
    """A user with a shell."""

    def __init__(self, cluster: Cluster, folder: Path) -> None:
        folder.mkdir()
        self.user: User = someone(cluster)
        person = Person(cluster, folder)
        person.is_signed_in_as(self.user)
        self.run = person.here


@pytest.fixture
def alice(calm: Cluster, tmp_path: Path) -> Party:
    return Party(calm, tmp_path / "alice")


@pytest.fixture
def bob(calm: Cluster, tmp_path: Path) -> Party:
    return Party(calm, tmp_path / "bob")


@pytest.fixture
def shared(alice: Party, bob: Party) -> str:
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


def test_a_share_arrives_under_the_umask_and_without_its_stray_link(alice: Party, bob: Party, shared: str) -> None:
    assert "notes.txt is someone else's symlink and was skipped" in alice.run("download", "-r", shared, "got")
    assert (modes("got/gift"), links("got/gift")) == ({0o700}, {"a-chain", "good", "folder"})
    bob.run("download", "-r", "/gift", "own")
    assert (modes("own/gift"), links("own/gift")) == ({0o777}, {"notes.txt", "a-chain", "good", "folder"})


def test_a_copy_of_a_share_stays_foreign(alice: Party, shared: str) -> None:
    alice.run("cp", "-r", shared, "/first")
    alice.run("cp", "-r", "/first", "/second")
    alice.run("cp", f"{shared}/Été", "/second/alone")
    alice.run("download", "-r", "/second", "got")
    assert (modes("got/second"), links("got/second")) == ({0o700}, {"a-chain", "good", "folder"})


def test_what_a_guest_puts_into_my_drive_is_foreign(alice: Party, bob: Party, shared: str) -> None:
    Path("mine").mkdir()
    Path("mine/private").write_text("mine")
    alice.run("upload", "-r", "mine")
    alice.run("share", bob.user.email, "/mine", "--write")
    bob.run("upload", "-r", "gift", "--to", f"shared:{alice.user.email}/mine")
    private = alice.user.resolve("/mine/private").file.file_id
    opened = pb.SetAttributesRequest(session_token=bob.user.token, file_id=private, attributes={"mode": 0o777})
    bob.user.cluster.files.SetAttributes(opened)
    alice.run("download", "-r", "/mine", "got")
    assert (modes("got/mine"), links("got/mine/gift")) == ({0o700}, {"a-chain", "good", "folder"})


def test_a_link_alone_is_refused(alice: Party, shared: str) -> None:
    assert "is a symlink to .ssh/id_rsa" in alice.run("download", f"{shared}/notes.txt", exit_code=Exit.USAGE)
    assert not os.path.lexists("notes.txt")


def test_a_link_never_leads_to_what_was_here_before(alice: Party, shared: str) -> None:
    Path("desk/sub").mkdir(parents=True)
    Path("desk/sub/secret").write_text("secret")
    assert "desk/folder" in alice.run("sync", f"drive:{shared}", "desk", exit_code=LocalFile.exit_code)
    assert links("desk") == {"a-chain", "good"}

    Path("kept/gift/sub").mkdir(parents=True)
    Path("kept/gift/sub/tool").write_text("my own")
    alice.run("download", "-r", "--skip-existing", shared, "kept", exit_code=LocalFile.exit_code)
    assert links("kept/gift") == set()


def test_the_umask_is_no_change_for_a_sync_in_either_direction(alice: Party, bob: Party, shared: str) -> None:
    alice.run("sync", f"drive:{shared}", "desk")
    unchanged = alice.run("sync", "--dry-run", f"drive:{shared}", "desk")
    assert "tool" not in unchanged
    alice.run("sync", "desk", f"drive:{shared}")
    assert bob.user.resolve("/gift/sub/tool").file.attributes.mode == 0o777
    assert bob.user.resolve("/gift/sub").folder.attributes.mode == 0o777
    assert "tool" not in alice.run("sync", "--dry-run", "gift", f"drive:{shared}")


def test_an_archive_of_a_share_has_no_modes_and_no_links(alice: Party, bob: Party, shared: str) -> None:
    answer = Browser(alice.user).get("/zip", params={"id": bob.user.resolve("/gift").folder.folder_id})
    Path("gift.zip").write_bytes(answer.content)
    subprocess.run(["unzip", "-q", "gift.zip", "-d", "got"], check=True, env={**os.environ, "LC_ALL": "C.UTF-8"})
    assert (modes("got/gift"), links("got/gift")) == ({0o700, 0o600}, set())
    assert Path("got/gift/Été").read_bytes() == Path("gift/Été").read_bytes()
