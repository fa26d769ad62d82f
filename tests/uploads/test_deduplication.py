"""Tests that content an account already has is copied instead of uploaded, and for a phone's photo backup status."""

from __future__ import annotations

import os
from dataclasses import replace
from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc.errors import VersionMoved
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.cookie_client import CookieClient
from support.clients.direct_client import DATA, connect_client, upload_with_checksum
from support.clients.file_transfers import digest, new_user
from support.clients.grpc_user import CALL_S, rejected
from support.clients.shell_user import ShellUser
from support.files.media_files import jpeg

if TYPE_CHECKING:
    from pathlib import Path

    from support.clients.grpc_user import GrpcUser
    from support.clusters.cluster import LocalCluster

SIZE = 100_000
PHOTO, SAME_SIZE_PHOTO = (bytes([number]) * SIZE for number in (1, 2))


@pytest.fixture
def owner(any_db_cluster: LocalCluster) -> GrpcUser:
    return new_user(any_db_cluster)


def call(user: GrpcUser, method: str, **fields: Any) -> Any:
    request = getattr(pb, f"{method}Request")(session_token=user.token, **fields)
    return getattr(user.cluster.uploads, method)(request, timeout=CALL_S)


def copy_content(user: GrpcUser, name: str, data: bytes, folder: str = "", **more: Any) -> str:
    metadata = pb.FileMetadata(filename=name, file_size=len(data), parent_folder_id=folder, **more)
    return call(user, "CopyContent", metadata=metadata, checksum=digest(data)).file_id


def find_matches(user: GrpcUser, data: bytes) -> list[bool]:
    """Return whether the server reports a match for `data` by size alone, and by size and checksum."""
    contents = [pb.LocalContent(size=len(data), checksum=checksum) for checksum in ("", digest(data))]
    return list(call(user, "FindContents", contents=contents).found)


def backup_state(user: GrpcUser, mark: str, data: bytes, *, is_hashed: bool = False) -> str:
    file = pb.DeviceFile(mark=mark, size=len(data), checksum=digest(data) if is_hashed else "")
    return call(user, "CheckBackup", files=[file]).states[0]


def back_up(user: GrpcUser, mark: str, data: bytes, smaller: bytes = b"", folder: str = "") -> str:
    file_id = user.upload(f"{mark}.jpg", smaller or data, folder=folder).file_id
    file = pb.DeviceFile(mark=mark, size=len(data), checksum=digest(data) if smaller else "")
    call(user, "RecordBackup", files=[pb.BackedUpFile(file=file, file_id=file_id, version=1)])
    return file_id


def empty_trash(user: GrpcUser) -> None:
    user.cluster.history.EmptyTrash(pb.EmptyTrashRequest(session_token=user.token), timeout=CALL_S)


def test_duplicate_content_is_not_uploaded_and_outlives_its_source(
    owner: GrpcUser, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("CLOUDGRPC_DIRECT", "0")
    source = owner.upload("first", DATA).file_id
    for name, data in {"film.mp4": DATA, "other.mp4": DATA[::-1]}.items():
        (tmp_path / name).write_bytes(data)
        os.utime(tmp_path / name, ns=(1, 10**18))
    with connect_client(owner) as (transfers, proxy):
        copied = transfers.upload_file(tmp_path / "film.mp4")
        assert proxy.up.count < 10_000
        with pytest.raises(VersionMoved):
            transfers.upload_file(tmp_path / "film.mp4", expected_version=0)
        sent = transfers.upload_file(tmp_path / "other.mp4")
    assert (copied.kept_bytes, sent.kept_bytes) == (len(DATA), 0)
    assert owner.storage().used_bytes == 3 * len(DATA)
    owner.delete(source, permanent=True)
    assert (owner.download(copied.file_id), owner.download(sent.file_id)) == (DATA, DATA[::-1])
    stored = owner.metadata(copied.file_id).file
    assert (stored.mime_type, stored.attributes.modified_ns, stored.checksum) == ("video/mp4", 10**18, digest(DATA))


def test_batch_uploads_only_new_content(owner: GrpcUser, tmp_path: Path) -> None:
    owner.upload("first", PHOTO)
    files = {"known": PHOTO, "twin": SAME_SIZE_PHOTO, "tiny": b"tiny"}
    for name, data in files.items():
        (tmp_path / name).write_bytes(data)
    with connect_client(owner) as (transfers, proxy):
        transfers.upload_together([(tmp_path / name, "") for name in files])
        assert SIZE < proxy.up.count < 1.2 * SIZE
    assert {name: owner.download(owner.resolve(f"/{name}").file.file_id) for name in files} == files


def test_shell_reports_deduplicated_upload_unless_disabled(user: GrpcUser, tmp_path: Path) -> None:
    user.upload("first", PHOTO)
    person = ShellUser(user.cluster, tmp_path)
    person.use_session(user)
    assert "all of which was already there" in person.shell("upload", str(person.write("second", PHOTO)))
    person.environment["CLOUDGRPC_DEDUPLICATE"] = "0"
    assert "already" not in person.shell("upload", str(person.write("third", PHOTO)))


def test_photo_is_deduplicated_even_if_its_preview_is_lost(owner: GrpcUser) -> None:
    photo, cluster = jpeg(), owner.cluster
    source = owner.upload("first.jpg", photo).file_id
    thumbnail = CookieClient(owner).get(f"/thumbnails/{source}").content
    preview_id, _, content_id = cluster.chunks_of(source)
    for (node_id,) in cluster.rows(f"SELECT node_id FROM copy WHERE chunk_id = '{preview_id}'"):
        cluster.change(f"UPDATE copy SET state = 'bad' WHERE chunk_id = '{preview_id}' AND node_id = '{node_id}'")
    assert backup_state(owner, "camera", photo, is_hashed=True) == "safe"
    second = copy_content(owner, "second.jpg", photo)
    assert (owner.download(second), cluster.chunks_of(second)[-1]) == (photo, content_id)
    assert [CookieClient(owner).get(f"/thumbnails/{file_id}").content for file_id in (source, second)] == [
        thumbnail
    ] * 2
    assert CookieClient(owner).get(f"/previews/{source}").ok


def test_retried_copy_adds_no_version(owner: GrpcUser) -> None:
    owner.upload("first", PHOTO)
    (file_id,) = {copy_content(owner, "second", PHOTO, request_id="once") for _ in range(2)}
    assert copy_content(owner, "second", PHOTO, only_if_changed=True) == file_id
    assert (owner.metadata(file_id).file.version, owner.storage().used_bytes) == (1, 2 * SIZE)


def test_deduplication_never_crosses_accounts(owner: GrpcUser) -> None:
    guest, folder = new_user(owner.cluster), owner.mkdir("shared")
    owner.share(folder, guest.email, "write")
    file_id = owner.upload("photo", PHOTO, folder=folder).file_id
    assert (find_matches(guest, PHOTO), copy_content(guest, "mine", PHOTO)) == ([False, False], "")
    call(guest, "RecordBackup", files=[{"file": {"mark": "a", "size": SIZE}, "file_id": file_id, "version": 1}])
    assert backup_state(guest, "a", PHOTO) == "absent"
    guest.upload("own", SAME_SIZE_PHOTO)
    assert (copy_content(guest, "theirs", SAME_SIZE_PHOTO, folder), copy_content(guest, "theirs", PHOTO, folder)) == (
        "",
        "",
    )


def test_folder_scoped_key_cannot_detect_content_outside_its_folder(owner: GrpcUser) -> None:
    folder = owner.mkdir("app")
    program = replace(owner, token=owner.add_key(folder="/app").key)
    outside = owner.upload("private", PHOTO).file_id
    owner.delete(owner.upload("deleted", SAME_SIZE_PHOTO, folder=folder).file_id)
    assert find_matches(owner, PHOTO) == find_matches(owner, SAME_SIZE_PHOTO) == [True, True]
    assert find_matches(program, PHOTO) == find_matches(program, SAME_SIZE_PHOTO) == [False, False]
    assert copy_content(program, "guess", PHOTO) == copy_content(program, "guess", SAME_SIZE_PHOTO) == ""
    owner.move(outside, folder)
    assert program.download(copy_content(program, "copy", PHOTO)) == PHOTO


def test_deduplication_ignores_digest_claimed_by_another_user(owner: GrpcUser) -> None:
    guest, folder = new_user(owner.cluster), owner.mkdir("shared")
    owner.share(folder, guest.email, "write")
    upload_with_checksum(guest, "film", DATA[::-1], digest(DATA), folder)
    assert (copy_content(owner, "mine", DATA), backup_state(owner, "a", DATA, is_hashed=True)) == ("", "absent")


def test_lost_content_must_be_uploaded_again(owner: GrpcUser) -> None:
    file_id = back_up(owner, "a", PHOTO)
    chunks = f"SELECT chunk_id FROM extent JOIN version USING (version_id) WHERE entry_id = '{file_id}'"
    with owner.cluster.transaction("rw") as cursor:
        cursor.execute(f"UPDATE copy SET state = 'bad' WHERE chunk_id IN ({chunks})")
    assert (copy_content(owner, "again", PHOTO), backup_state(owner, "a", PHOTO)) == ("", "absent")


def test_backup_state_tracks_photo_through_move_and_delete(owner: GrpcUser) -> None:
    assert backup_state(owner, "a", PHOTO) == "absent"
    folder = owner.mkdir("trip")
    file_id = back_up(owner, "a", PHOTO)
    owner.move(file_id, folder, "beach.jpg")
    assert backup_state(owner, "a", PHOTO) == "safe"
    owner.delete(folder)
    assert backup_state(owner, "a", PHOTO) == "deleted"
    empty_trash(owner)
    assert backup_state(owner, "a", PHOTO) == "deleted"
    assert (backup_state(owner, "new phone", PHOTO), backup_state(owner, "new phone", PHOTO, is_hashed=True)) == (
        "unsure",
        "deleted",
    )
    assert find_matches(owner, PHOTO) == [False, False]
    owner.upload("returned", PHOTO)
    assert backup_state(owner, "a", PHOTO) == "safe"


def test_backup_check_needs_digest_once_when_size_matches(owner: GrpcUser) -> None:
    owner.upload("from the laptop", PHOTO)
    assert [backup_state(owner, "a", PHOTO), backup_state(owner, "b", SAME_SIZE_PHOTO)] == ["unsure", "unsure"]
    assert [
        backup_state(owner, "a", PHOTO, is_hashed=True),
        backup_state(owner, "b", SAME_SIZE_PHOTO, is_hashed=True),
    ] == ["safe", "absent"]
    assert [backup_state(owner, "a", PHOTO), backup_state(owner, "b", SAME_SIZE_PHOTO)] == ["safe", "unsure"]
    stored = str(owner.cluster.rows("SELECT mark, digest FROM original"))
    assert digest(PHOTO)[-16:] not in stored


def test_smaller_copy_counts_as_backup_until_it_is_replaced(owner: GrpcUser) -> None:
    back_up(owner, "a", PHOTO, smaller=b"small")
    assert [backup_state(owner, "a", PHOTO), backup_state(owner, "renamed", PHOTO, is_hashed=True)] == [
        "smaller",
        "smaller",
    ]
    owner.upload("a.jpg", b"edited")
    assert backup_state(owner, "a", PHOTO) == "deleted"


@pytest.mark.parametrize(
    ("method", "fields"),
    [
        ("FindContents", {"contents": [{"size": -1}]}),
        ("FindContents", {"contents": [{"size": 1}] * 501}),
        ("CopyContent", {"metadata": {"filename": "a", "file_size": SIZE}}),
        ("CheckBackup", {"files": [{"mark": "a\0", "size": 1}]}),
        ("RecordBackup", {"files": [{"file": {"mark": "a", "checksum": "md5:0"}}]}),
    ],
)
def test_invalid_deduplication_requests_are_rejected(user: GrpcUser, method: str, fields: dict[str, Any]) -> None:
    with rejected("INVALID_ARGUMENT", "invalid_field"):
        call(user, method, **fields)
