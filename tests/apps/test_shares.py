"""Test that a sync app loses no work when sharing stops, and that a guest's moves never remove the owner's files."""

from __future__ import annotations

import shutil
from typing import TYPE_CHECKING

import pytest

from support.clients.admin_cli import admin
from support.clients.file_transfers import limit_quota, new_user
from support.clients.sync_folder import SyncFolder, each_app

if TYPE_CHECKING:
    from pathlib import Path

    from support.clients.grpc_user import GrpcUser

pytestmark = pytest.mark.slow

FILES = {"a": b"a", "b": b"b", "c": b"c", "inner/d": b"d", "inner/e": b"e", "other/f": b"f"}


class SyncedShareScenario:
    """A folder and a single file that an owner has shared, synced to a guest's computer."""

    def __init__(self, guest: GrpcUser, home: Path, app: str) -> None:
        self.owner, self.here = new_user(guest.cluster), SyncFolder(guest, home, app)
        self.top, self.folders = f"shared/{self.owner.email}", {"": self.owner.mkdir("team")}
        self.folders |= {name: self.owner.mkdir(name, self.folders[""]) for name in ("inner", "other")}
        for path, content in FILES.items():
            self.put(path, content)
        self.ids = [self.folders[""], self.owner.upload("alone", b"alone").file_id]
        self.share()
        guest.answer(self.owner.email)
        self.here.write("own", b"own")
        self.here.sync()

    def put(self, path: str, content: bytes) -> None:
        folder, _, name = path.rpartition("/")
        self.owner.upload(name, content, folder=self.folders[folder])

    def share(self) -> None:
        for entry_id in self.ids:
            self.owner.share(entry_id, self.here.user.email, "write")

    def read_owner_files(self) -> dict[str, bytes]:
        file_ids = {path: self.owner.resolve(path).file.file_id for path in self.owner.search(self.folders[""])}
        return {
            path.removeprefix("/team/"): self.owner.download(file_id) for path, file_id in file_ids.items() if file_id
        }

    def make_unsynced_changes(self) -> dict[str, bytes]:
        """Make unsynced changes on the guest's computer, and return all its files."""
        for path in ("team/a", "team/inner/new", "team/fresh/new", "alone"):
            self.here.write(f"{self.top}/{path}", f"unsent {path}".encode())
        return self.here.files()


@each_app
@pytest.mark.parametrize("end", ["unshared", "purged", "disabled"])
def test_unsynced_work_survives_stopped_share_until_guest_removes_it(
    user: GrpcUser, tmp_path: Path, app: str, end: str
) -> None:
    team = SyncedShareScenario(user, tmp_path, app)
    kept = team.make_unsynced_changes()
    for entry_id in team.ids:
        if end == "unshared":
            team.owner.unshare(file_id=entry_id, email=user.email)
        elif end == "purged":
            team.owner.delete(entry_id, permanent=True)
    if end == "disabled":
        admin(user.cluster, "user", "disable", team.owner.email, "--reason", "unpaid", "--yes")
    team.here.write("own", b"newer")
    for _ in range(2):
        team.here.try_sync()
        assert team.here.files() == kept | {"own": b"newer"}
    (team.here.path / team.top / "team/a").rename(team.here.path / "rescued")
    for name in ("team", "alone"):
        user.remove_ended_share(team.owner.email, name)
    team.here.try_sync()
    team.here.sync()
    assert user.download(user.resolve("/rescued").file.file_id) == b"unsent team/a"
    assert f"{team.top}/team/b" not in team.here.files()


@pytest.mark.sample
@each_app
def test_unsynced_work_reaches_owner_when_share_resumes(user: GrpcUser, tmp_path: Path, app: str) -> None:
    team = SyncedShareScenario(user, tmp_path, app)
    kept = team.make_unsynced_changes()
    for entry_id in team.ids:
        team.owner.unshare(file_id=entry_id, email=user.email)
    team.here.try_sync()
    team.share()
    team.here.sync()
    assert team.here.files() == kept
    assert team.read_owner_files() == FILES | {
        path: f"unsent team/{path}".encode() for path in ("a", "inner/new", "fresh/new")
    }
    assert team.owner.download(team.ids[1]) == b"unsent alone"


@each_app
@pytest.mark.parametrize("change", ["", "by the owner", "by both"])
def test_moving_share_into_own_folder_leaves_owners_files_intact(
    user: GrpcUser, tmp_path: Path, app: str, change: str
) -> None:
    team, expected = SyncedShareScenario(user, tmp_path, app), dict(FILES)
    for path in ("a", "inner/d") if change else ():
        expected[path] += b" changed"
        team.put(path, expected[path])
    (team.here.path / team.top).chmod(0o755)
    shutil.move(team.here.path / team.top / "team", team.here.path / "mine")
    if change == "by both":
        team.here.write("mine/b", b"the guest's")
        team.here.write("mine/inner/e", b"the guest's")
        team.here.write("mine/other/f", b"the guest's")
    for _ in range(2):
        team.here.try_sync()
    team.here.sync()
    assert team.read_owner_files() == expected
    assert {
        f"{team.top}/team/{path}": content for path, content in expected.items()
    }.items() <= team.here.files().items()
    assert user.download(user.resolve("/mine/b").file.file_id) == (b"the guest's" if change == "by both" else b"b")


@each_app
def test_moving_share_into_full_drive_leaves_owners_files_intact(user: GrpcUser, tmp_path: Path, app: str) -> None:
    team = SyncedShareScenario(user, tmp_path, app)
    team.put("a", b"changed")
    limit_quota(user, len(b"own"))
    (team.here.path / team.top).chmod(0o755)
    shutil.move(team.here.path / team.top / "team", team.here.path / "mine")
    for _ in range(3):
        team.here.try_sync()
    assert team.read_owner_files() == FILES | {"a": b"changed"}
