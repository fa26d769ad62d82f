"""Test moving, copying, deleting, the trash and file versions over gRPC."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc.gateway.actions.page_tokens import write_token
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import confirm_lower_settings
from support.clients.file_transfers import digest
from support.clients.grpc_user import CALL_S, GrpcUser, rejected
from support.clusters.settings import IDLE

if TYPE_CHECKING:
    from collections.abc import Callable

    from support.clusters.cluster import LocalCluster

INVALID_PAGE_TOKENS = [
    "nonsense",
    "e30=",
    "W10=",
    "WyIxIl0=",
    "Wy0xXQ==",
    "W3RydWVd",
    "WzFlMzBd",
    "WyJcdTAwMDAiXQ==",
    "[" * 10_000,
]


def call(user: GrpcUser, request: Any) -> Any:
    """Call the RPC that matches the request's type, as this user."""
    request.session_token = user.token
    name = type(request).__name__.removesuffix("Request")
    stub = user.cluster.files if hasattr(user.cluster.files, name) else user.cluster.history
    return getattr(stub, name)(request, timeout=CALL_S)


def list_trash(user: GrpcUser) -> list[pb.TrashEntry]:
    return list(call(user, pb.ListTrashRequest()).entries)


def list_versions(user: GrpcUser, file_id: str) -> list[pb.VersionEntry]:
    return list(call(user, pb.ListVersionsRequest(file_id=file_id)).versions)


def test_sequence_of_moves_copies_and_restores_keeps_content_and_quota_correct(anna: GrpcUser) -> None:
    photos = anna.mkdir("photos")
    file_id = anna.upload("a.jpg", b"first", folder=photos).file_id
    anna.upload("a.jpg", b"second", folder=photos)
    assert call(anna, pb.MoveFileRequest(file_id=file_id, new_name="b.jpg")).message == "Moved to /b.jpg."
    assert call(anna, pb.RenameFileRequest(file_id=file_id, new_name="c.jpg")).message == "Renamed to /c.jpg."
    copied = call(anna, pb.CopyFileRequest(file_id=file_id, target_folder_id=photos))
    assert (copied.files, copied.folders, copied.bytes) == (1, 0, 6)
    assert anna.download(copied.file_id) == b"second"
    folder_copy = call(anna, pb.CopyFileRequest(file_id=photos, new_name="again"))
    assert (folder_copy.files, folder_copy.folders, folder_copy.bytes) == (1, 1, 6)
    assert call(anna, pb.RestoreVersionRequest(file_id=file_id, version=1, expected_version=2)).version == 3
    assert anna.download(file_id) == b"first"
    assert anna.storage().used_bytes == 5 + 6 + 6 + 6 + 5
    call(anna, pb.DeleteVersionRequest(file_id=file_id, version=2))
    assert [(item.version, item.is_newest, item.checksum) for item in list_versions(anna, file_id)] == [
        (3, True, digest(b"first")),
        (1, False, digest(b"first")),
    ]
    call(anna, pb.DeleteFileRequest(file_id=file_id, expected_version=3))
    call(anna, pb.DeleteFolderRequest(folder_id=photos, recursive=True))
    assert [(item.name, item.is_folder, item.path, item.file_size) for item in list_trash(anna)] == [
        ("photos", True, "/photos", 0),
        ("c.jpg", False, "/c.jpg", 5),
    ]
    assert call(anna, pb.RestoreFileRequest(file_id=file_id)).path == "/c.jpg"
    emptied = call(anna, pb.EmptyTrashRequest())
    assert (emptied.entries, emptied.bytes) == (1, 6)
    assert list_trash(anna) == []
    assert anna.storage().used_bytes == 5 + 5 + 6
    assert anna.download(file_id) == b"first"
    (inner,) = anna.ls(folder_copy.file_id).files
    assert anna.download(inner.file_id) == b"second", "the copy outlives what was copied"


def test_omitted_expected_version_matches_any_and_zero_means_no_file(user: GrpcUser) -> None:
    folder = user.mkdir("folder")
    file_id = user.upload("file", b"1").file_id
    other = user.upload("other", b"2").file_id
    for request in (
        pb.MoveFileRequest(file_id=file_id, target_folder_id=folder, expected_version=0),
        pb.RenameFileRequest(file_id=file_id, new_name="new", expected_version=2),
        pb.CopyFileRequest(file_id=file_id, new_name="other", replace=True, expected_version=0),
        pb.DeleteFileRequest(file_id=file_id, expected_version=0),
        pb.DeleteFileRequest(file_id=file_id, expected_version=2, permanent=True),
        pb.RestoreVersionRequest(file_id=file_id, version=1, expected_version=0),
    ):
        with rejected("ABORTED", "version_moved"):
            call(user, request)
    call(user, pb.CopyFileRequest(file_id=file_id, new_name="fresh", expected_version=0))
    call(user, pb.CopyFileRequest(file_id=file_id, new_name="other", replace=True, expected_version=1))
    assert user.download(other) == b"1"
    call(user, pb.MoveFileRequest(file_id=file_id, target_folder_id=folder))
    assert user.names() == ["fresh", "other"]


def test_restore_defaults_to_original_folder_and_empty_target_means_root(user: GrpcUser) -> None:
    folder = user.mkdir("folder")
    ids = [user.upload(name, b"1", folder=folder).file_id for name in ("a", "b", "c", "d")]
    for file_id in ids:
        user.delete(file_id)
    restores: list[dict[str, Any]] = [{}, {"target_folder_id": ""}, {"target_folder_id": "", "new_name": "named"}]
    assert [
        call(user, pb.RestoreFileRequest(file_id=item, **options)).path
        for item, options in zip(ids, restores, strict=False)
    ] == [
        "/folder/a",
        "/b",
        "/named",
    ]
    user.delete(folder)
    with rejected("FAILED_PRECONDITION", "place_gone"):
        call(user, pb.RestoreFileRequest(file_id=ids[3]))
    assert call(user, pb.RestoreFileRequest(file_id=ids[3], make_room=True)).path == "/d"


def test_deleting_non_empty_folder_requires_recursive(user: GrpcUser) -> None:
    folder = user.mkdir("folder")
    file_id = user.upload("file", b"1", folder=folder).file_id
    for permanent in (False, True):
        with rejected("FAILED_PRECONDITION", "folder_not_empty"):
            call(user, pb.DeleteFolderRequest(folder_id=folder, permanent=permanent))
        with rejected("NOT_FOUND", "not_found"):
            call(user, pb.DeleteFolderRequest(folder_id=file_id, permanent=permanent, recursive=True))
    call(user, pb.DeleteFolderRequest(folder_id=folder, permanent=True, recursive=True))
    assert user.storage().used_bytes == 0
    call(user, pb.DeleteFolderRequest(folder_id=user.mkdir("empty")))
    assert [item.name for item in list_trash(user)] == ["empty"]


@pytest.mark.parametrize("name", ["", ".", "a/b", "a\0b", "x" * 256, "\u202eexe"])
def test_invalid_new_name_is_rejected_before_any_change(user: GrpcUser, name: str) -> None:
    file_id = user.upload("file", b"1").file_id
    requests: list[Any] = [pb.RenameFileRequest(file_id=file_id, new_name=name)]
    if name:  # the other RPCs treat an empty name as "keep the name"
        requests += [
            pb.MoveFileRequest(file_id=file_id, new_name=name),
            pb.CopyFileRequest(file_id=file_id, new_name=name),
            pb.RestoreFileRequest(file_id=file_id, new_name=name),
        ]
    for request in requests:
        with rejected("INVALID_ARGUMENT", "invalid_field") as errors:
            call(user, request)
        assert str(errors[0]).startswith("new_name: ")
    assert user.names() == ["file"]


def test_list_pagination_follows_page_token_and_rejects_invalid_tokens(user: GrpcUser) -> None:
    file_id = ""
    for number in range(3):
        file_id = user.upload("file", bytes(number)).file_id
        user.delete(user.upload(f"gone{number}", b"1").file_id)
    names: list[str] = []
    numbers: list[int] = []
    token = ""
    for _ in range(2):
        page = call(user, pb.ListTrashRequest(page_size=2, page_token=token))
        names, token = [*names, *(item.name for item in page.entries)], page.next_page_token
    assert (names, token) == (["gone2", "gone1", "gone0"], "")
    for _ in range(2):
        response = call(user, pb.ListVersionsRequest(file_id=file_id, page_size=2, page_token=token))
        numbers, token = [*numbers, *(item.version for item in response.versions)], response.next_page_token
    assert (numbers, token) == ([3, 2, 1], "")
    for wrong in INVALID_PAGE_TOKENS:
        for request in (
            pb.ListTrashRequest(page_token=wrong),
            pb.ListVersionsRequest(file_id=file_id, page_token=wrong),
            pb.ListFilesRequest(page_token=wrong),
        ):
            with rejected("INVALID_ARGUMENT", "invalid_field"):
                call(user, request)
    with rejected("INVALID_ARGUMENT", "invalid_field"):  # a page token from a different list
        call(user, pb.ListFilesRequest(page_token=write_token("share", "a", file_id)))
    for size in (-1, 1001):
        with rejected("INVALID_ARGUMENT", "invalid_field"):
            call(user, pb.ListTrashRequest(page_size=size))
        with rejected("INVALID_ARGUMENT", "invalid_field"):
            call(user, pb.ListVersionsRequest(file_id=file_id, page_size=size))


def test_maintenance_deletes_expired_trash_and_surplus_versions_and_frees_chunks(
    make_cluster: Callable[..., LocalCluster],
) -> None:
    cluster = make_cluster(nodes=1, movable=True, upkeep_grace_s=700, **IDLE | {"upkeep_round_s": 1})
    user = cluster.enroll("alice@example.org")
    kept = user.upload("kept", b"1").file_id
    for number in range(4):
        user.upload("kept", bytes(number))
    folder = user.mkdir("folder")
    user.upload("file", b"12345", folder=folder)
    user.delete(folder)
    (trashed,) = list_trash(user)
    assert trashed.deleted_at < trashed.ends_at
    cluster.stop_gateway()
    cluster.start_gateway(drive_keep_versions=2, drive_trash_days=1 / 1440)
    confirm_lower_settings(cluster)
    cluster.pass_time(61)
    cluster.run_round("old trash", "extra versions", "purged trash")
    assert user.storage().used_bytes == 2 + 3
    assert [item.version for item in list_versions(user, kept)] == [5, 4, 1]
    assert list_trash(user) == []
    assert cluster.rows("SELECT count(*) FROM version") == [(3,)]
    referenced = cluster.rows("SELECT count(*) FROM chunk WHERE unreferenced_at IS NULL")
    assert referenced == cluster.rows("SELECT count(DISTINCT chunk_id) FROM extent")
    assert {"trash.ended", "versions.ended"} <= {item.event_type for item in user.history()}
