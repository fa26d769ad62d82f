"""The gateway stores modification times, modes and symbolic links, and the shell shows them."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.file_transfers import new_user
from support.clients.grpc_user import rejected, small_file
from support.clients.shell_user import ShellUser

if TYPE_CHECKING:
    from pathlib import Path

    from support.clients.grpc_user import GrpcUser
    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow

OLD = pb.FileAttributes(modified_ns=-14_182_940_123_456_789, mode=0o700)  # in July 1969
ZERO = pb.FileAttributes(modified_ns=0, mode=0)
LINK = pb.FileAttributes(link_target="é")


@pytest.fixture
def user(any_db_cluster: LocalCluster) -> GrpcUser:
    return new_user(any_db_cluster)


def call(user: GrpcUser, service: str, method: str, **fields: Any) -> Any:
    request = getattr(pb, f"{method}Request")(session_token=user.token, **fields)
    return getattr(getattr(user.cluster, service), method)(request, timeout=60)


def put(user: GrpcUser, name: str, attributes: pb.FileAttributes | None, folder: str = "") -> str:
    (outcome,) = user.upload_small(small_file(name, "é".encode(), folder=folder, attributes=attributes))
    assert not outcome.error_code, outcome.message
    return outcome.file_id


def test_streamed_and_resumable_uploads_store_attributes(user: GrpcUser) -> None:
    metadata = pb.FileMetadata(session_token=user.token, filename="a", attributes=OLD)
    file_id = user.cluster.files.UploadFile(iter([pb.UploadFileRequest(metadata=metadata)])).file_id
    assert next(user.pieces(file_id)).file_info.attributes == OLD
    upload = user.cluster.uploads.BeginUpload(pb.BeginUploadRequest(metadata=metadata)).upload
    call(user, "uploads", "FinishUpload", upload_id=upload.upload_id, attributes={"mode": 0})
    (file,) = user.ls().files
    assert file.attributes == pb.FileAttributes(modified_ns=OLD.modified_ns, mode=0)
    assert file.modified_at >= file.created_at  # clients use it to detect changes


def test_copy_trash_and_export_preserve_attributes(user: GrpcUser) -> None:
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


def test_attributes_are_stored_per_version_and_private_mode_is_inherited(user: GrpcUser) -> None:
    for attributes in (OLD, None, LINK):
        file_id = put(user, "a", attributes)
    call(user, "history", "RestoreVersion", file_id=file_id, version=1)
    versions = call(user, "history", "ListVersions", file_id=file_id).versions
    assert [version.attributes for version in versions] == [OLD, LINK, pb.FileAttributes(mode=OLD.mode), OLD]


def test_setting_attributes_does_not_create_new_version(user: GrpcUser) -> None:
    file_id, folder_id = put(user, "a", None), user.mkdir("folder")
    assert user.search(newer_than="2000-01-01T00:00:00Z") == ["/a", "/folder"]
    change_token = call(user, "files", "ListFiles", with_stamp=True).stamp
    for entry_id in (file_id, folder_id):
        call(user, "files", "SetAttributes", file_id=entry_id, attributes={"mode": OLD.mode})
        call(user, "files", "SetAttributes", file_id=entry_id, attributes={"modified_ns": OLD.modified_ns})
    with rejected("ABORTED", "version_moved"):
        call(user, "files", "SetAttributes", file_id=file_id, attributes=ZERO, expected_version=2)
    for invalid in (LINK, {"mode": 0o4755}):
        with rejected("INVALID_ARGUMENT"):
            call(user, "files", "SetAttributes", file_id=file_id, attributes=invalid)
    listed = call(user, "files", "ListFiles", with_stamp=True)
    assert (listed.files[0].version, listed.files[0].attributes, listed.folders[0].attributes) == (1, OLD, OLD)
    assert listed.stamp != change_token
    assert user.search(newer_than="2000-01-01T00:00:00Z") == []
    assert user.search(newer_than="1969-01-01T00:00:00Z") == ["/a", "/folder"]


def test_shell_shows_modification_time_mode_and_symlink_target(idle_cluster: LocalCluster, tmp_path: Path) -> None:
    user, person = new_user(idle_cluster), ShellUser(idle_cluster, tmp_path)
    person.use_session(user)
    put(user, "a", OLD)
    put(user, "b", LINK)
    assert all(text in person.run_in_process("ls") for text in ("1969-07-2", "b -> é"))
    assert all(text in person.run_in_process("stat", "a") for text in ("1969-07-2", "-rwx------", "Uploaded"))
    file, link = json.loads(person.run_in_process("ls", "--json"))
    assert (file["modified_ns"], file["mode"], link["link_target"]) == (OLD.modified_ns, "0700", "é")
