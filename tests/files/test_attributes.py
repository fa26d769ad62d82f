"""The gateway stores modification times, modes and symbolic links, and the shell shows them."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.file_transfers import someone
from support.clients.grpc_user import refused, small_file
from support.clients.shell_user import Person

if TYPE_CHECKING:
    from pathlib import Path

    from support.clients.grpc_user import User
    from support.cluster import Cluster

pytestmark = pytest.mark.slow

OLD = pb.FileAttributes(modified_ns=-14_182_940_123_456_789, mode=0o700)  # in July 1969
ZERO = pb.FileAttributes(modified_ns=0, mode=0)
LINK = pb.FileAttributes(link_target="é")


@pytest.fixture
def user(calm_on_either: Cluster) -> User:
    return someone(calm_on_either)


def call(user: User, service: str, method: str, **fields: Any) -> Any:
    request = getattr(pb, f"{method}Request")(session_token=user.token, **fields)
    return getattr(getattr(user.cluster, service), method)(request, timeout=60)


def put(user: User, name: str, attributes: pb.FileAttributes | None, folder: str = "") -> str:
    (outcome,) = user.upload_small(small_file(name, "é".encode(), folder=folder, attributes=attributes))
    assert not outcome.error_code, outcome.message
    return outcome.file_id


def test_streams_and_sessions_bring_attributes(user: User) -> None:
    metadata = pb.FileMetadata(session_token=user.token, filename="a", attributes=OLD)
    file_id = user.cluster.files.UploadFile(iter([pb.UploadFileRequest(metadata=metadata)])).file_id
    assert next(user.pieces(file_id)).file_info.attributes == OLD
    upload = user.cluster.uploads.BeginUpload(pb.BeginUploadRequest(metadata=metadata)).upload
    call(user, "uploads", "FinishUpload", upload_id=upload.upload_id, attributes={"mode": 0})
    (file,) = user.ls().files
    assert file.attributes == pb.FileAttributes(modified_ns=OLD.modified_ns, mode=0)
    assert file.modified_at >= file.created_at  # released clients use it to detect changes


def test_copies_the_trash_and_the_export_keep_attributes(user: User) -> None:
    top = call(user, "files", "CreateFolder", folder_name="top", attributes=OLD).folder_id
    call(user, "files", "CreateFolder", folder_name="inner", parent_folder_id=top, attributes=ZERO)
    put(user, "a", OLD, top)
    call(user, "files", "CopyFile", file_id=put(user, "b", LINK, top), target_folder_id=top, new_name="c")
    copy = call(user, "files", "CopyFile", file_id=top, new_name="copy").file_id
    user.delete(copy)
    call(user, "history", "RestoreFile", file_id=copy)
    assert [file.attributes for file in user.ls(copy).files] == [OLD, LINK, LINK]
    assert [user.resolve(path).folder.attributes for path in ("/copy", "/copy/inner")] == [OLD, ZERO]
    exported = b"".join(piece.SerializeToString() for piece in call(user, "auth", "ExportAccount"))
    assert exported.count(str(OLD.modified_ns).encode()) == 4


def test_each_version_has_its_attributes_and_a_private_file_stays_private(user: User) -> None:
    for attributes in (OLD, None, LINK):
        file_id = put(user, "a", attributes)
    call(user, "history", "RestoreVersion", file_id=file_id, version=1)
    versions = call(user, "history", "ListVersions", file_id=file_id).versions
    assert [version.attributes for version in versions] == [OLD, LINK, pb.FileAttributes(mode=OLD.mode), OLD]


def test_attributes_change_without_a_new_version(user: User) -> None:
    file_id, folder_id = put(user, "a", None), user.mkdir("folder")
    assert user.search(newer_than="2000-01-01T00:00:00Z") == ["/a", "/folder"]
    stamp = call(user, "files", "ListFiles", with_stamp=True).stamp
    for entry_id in (file_id, folder_id):
        call(user, "files", "SetAttributes", file_id=entry_id, attributes={"mode": OLD.mode})
        call(user, "files", "SetAttributes", file_id=entry_id, attributes={"modified_ns": OLD.modified_ns})
    with refused("ABORTED", "version_moved"):
        call(user, "files", "SetAttributes", file_id=file_id, attributes=ZERO, expected_version=2)
    for wrong in (LINK, {"mode": 0o4755}):
        with refused("INVALID_ARGUMENT"):
            call(user, "files", "SetAttributes", file_id=file_id, attributes=wrong)
    listed = call(user, "files", "ListFiles", with_stamp=True)
    assert (listed.files[0].version, listed.files[0].attributes, listed.folders[0].attributes) == (1, OLD, OLD)
    assert listed.stamp != stamp
    assert user.search(newer_than="2000-01-01T00:00:00Z") == []
    assert user.search(newer_than="1969-01-01T00:00:00Z") == ["/a", "/folder"]


def test_the_shell_shows_time_mode_and_link(calm: Cluster, tmp_path: Path) -> None:
    user, person = someone(calm), Person(calm, tmp_path)
    person.is_signed_in_as(user)
    put(user, "a", OLD)
    put(user, "b", LINK)
    assert all(words in person.here("ls") for words in ("1969-07-2", "b -> é"))
    assert all(words in person.here("stat", "a") for words in ("1969-07-2", "-rwx------", "Uploaded"))
    file, link = json.loads(person.here("ls", "--json"))
    assert (file["modified_ns"], file["mode"], link["link_target"]) == (OLD.modified_ns, "0700", "é")
