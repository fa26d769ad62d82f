"""Test that a sync app loses no unsynced work when a shared folder gets a new owner."""

from __future__ import annotations

import shutil
from typing import TYPE_CHECKING

import pytest

from support.clients.file_transfers import new_user
from support.clients.sync_folder import SyncFolder, each_app

if TYPE_CHECKING:
    from pathlib import Path

    from support.clients.grpc_user import GrpcUser

pytestmark = pytest.mark.release

FILES = {"a": b"a", "b": b"b", "inner/c": b"c", "inner/d": b"d"}
UNSYNCED = {path: f"unsynced {path}".encode() for path in ("a", "inner/c", "new", "inner/new", "fresh/new")}


class Office:
    """The owner's folder `Work/Clients`, and the editor it will be transferred to."""

    def __init__(self, owner: GrpcUser) -> None:
        self.owner = owner
        self.recipient = new_user(owner.cluster)
        self.parent_id = owner.mkdir("Work")
        self.folder_id = owner.mkdir("Clients", self.parent_id)
        folder_ids = {"": self.folder_id, "inner": owner.mkdir("inner", self.folder_id)}
        for path, content in FILES.items():
            folder, _, name = path.rpartition("/")
            owner.upload(name, content, folder=folder_ids[folder])
        self.share(self.folder_id, self.recipient)

    def share(self, folder_id: str, member: GrpcUser) -> None:
        self.owner.share(folder_id, member.email, "write")
        member.answer(self.owner.email)

    def transfer(self) -> None:
        offer = self.owner.offer_folder(self.folder_id, self.recipient.email)
        self.recipient.answer_offer(offer.offer_id)


def edit_without_syncing(user: GrpcUser, home: Path, app: str, folder: str) -> SyncFolder:
    computer = SyncFolder(user, home, app)
    computer.write("own", b"own")
    computer.sync()
    assert read_local(computer, folder) == FILES
    for path, content in UNSYNCED.items():
        computer.write(f"{folder}/{path}", content)
    return computer


def read_local(computer: SyncFolder, folder: str) -> dict[str, bytes]:
    files = computer.files().items()
    return {path.removeprefix(f"{folder}/"): content for path, content in files if path.startswith(f"{folder}/")}


def read_remote(user: GrpcUser, folder: str) -> dict[str, bytes]:
    paths = user.search(user.resolve(folder).folder.folder_id)
    file_ids = {path.removeprefix(f"{folder}/"): user.resolve(path).file.file_id for path in paths}
    return {path: user.download(file_id) for path, file_id in file_ids.items() if file_id}


@each_app
@pytest.mark.parametrize("role", ["member", "recipient"])
def test_transfer_keeps_unsynced_work_at_old_share_path(user: GrpcUser, tmp_path: Path, app: str, role: str) -> None:
    office = Office(user)
    if role == "member":
        person = new_user(user.cluster)
        office.share(office.folder_id, person)
        new_path = f"shared/{office.recipient.email}/Clients"
    else:
        person = office.recipient
        new_path = "Clients"
    old_path = f"shared/{user.email}/Clients"
    computer = edit_without_syncing(person, tmp_path, app, old_path)

    office.transfer()
    for _ in range(2):
        computer.try_sync()
        assert read_local(computer, old_path) == FILES | UNSYNCED
    assert read_local(computer, new_path) == FILES

    # The person moves their work to the folder's new place, and then removes the old one.
    (computer.path / new_path / "fresh").mkdir()
    for path in UNSYNCED:
        (computer.path / old_path / path).replace(computer.path / new_path / path)
    (computer.path / old_path / "fresh").rmdir()
    if role == "member":
        shutil.rmtree(computer.path / old_path)
    else:
        person.remove_ended_share(user.email, "Clients")
    computer.try_sync()
    computer.sync()
    assert not read_local(computer, old_path)
    assert read_remote(office.recipient, "/Clients") == FILES | UNSYNCED


@each_app
@pytest.mark.parametrize("role", ["parent_member", "former_owner"])
def test_transfer_keeps_unsynced_work_in_parent_folder(user: GrpcUser, tmp_path: Path, app: str, role: str) -> None:
    """The folder has left its parent, so the app creates it again there with only the unsynced files."""
    office = Office(user)
    if role == "parent_member":
        person = new_user(user.cluster)
        office.share(office.parent_id, person)
        old_path = f"shared/{user.email}/Work/Clients"
    else:
        person = user
        old_path = "Work/Clients"
    computer = edit_without_syncing(person, tmp_path, app, old_path)

    office.transfer()
    computer.try_sync()
    computer.sync()
    assert read_local(computer, old_path) == UNSYNCED
    assert read_remote(user, "/Work/Clients") == UNSYNCED
    assert read_remote(office.recipient, "/Clients") == FILES
    assert [(item.kind, item.path) for item in user.folder_offers().dependent_items] == [("unsynced", "/Work/Clients")]
    expected = FILES if role == "former_owner" else {}
    assert read_local(computer, f"shared/{office.recipient.email}/Clients") == expected
