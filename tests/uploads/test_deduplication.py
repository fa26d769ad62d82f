"""Tests that content an account already has is copied instead of uploaded, and for a phone's photo backup status."""

from __future__ import annotations

import os
from dataclasses import replace
from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc.errors import VersionMoved
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.cookie_client import Browser
from support.clients.direct_client import DATA, connected, upload_claiming
from support.clients.file_transfers import digest, someone
from support.clients.grpc_user import CALL_S, refused
from support.clients.shell_user import Person
from support.media_files import jpeg

if TYPE_CHECKING:
    from pathlib import Path

    from support.clients.grpc_user import User
    from support.cluster import Cluster

SIZE = 100_000
PHOTO, TWIN = (bytes([number]) * SIZE for number in (1, 2))


@pytest.fixture
def owner(calm_on_either: Cluster) -> User:
    return someone(calm_on_either)


def call(user: User, method: str, **fields: Any) -> Any:
    request = getattr(pb, f"{method}Request")(session_token=user.token, **fields)
    return getattr(user.cluster.uploads, method)(request, timeout=CALL_S)


def copy(user: User, name: str, data: bytes, folder: str = "", **more: Any) -> str:
    metadata = pb.FileMetadata(filename=name, file_size=len(data), parent_folder_id=folder, **more)
    return call(user, "CopyContent", metadata=metadata, checksum=digest(data)).file_id


def finds(user: User, data: bytes) -> list[bool]:
    """Return whether the server reports a match for `data` by size alone, and by size and checksum."""
    contents = [pb.LocalContent(size=len(data), checksum=checksum) for checksum in ("", digest(data))]
    return list(call(user, "FindContents", contents=contents).found)


def state(user: User, mark: str, data: bytes, *, is_hashed: bool = False) -> str:
    file = pb.DeviceFile(mark=mark, size=len(data), checksum=digest(data) if is_hashed else "")
    return call(user, "CheckBackup", files=[file]).states[0]


def back_up(user: User, mark: str, data: bytes, smaller: bytes = b"", folder: str = "") -> str:
    file_id = user.upload(f"{mark}.jpg", smaller or data, folder=folder).file_id
    file = pb.DeviceFile(mark=mark, size=len(data), checksum=digest(data) if smaller else "")
    call(user, "RecordBackup", files=[pb.BackedUpFile(file=file, file_id=file_id, version=1)])
    return file_id


def empty_trash(user: User) -> None:
    user.cluster.history.EmptyTrash(pb.EmptyTrashRequest(session_token=user.token), timeout=CALL_S)


def test_a_known_content_is_not_sent_and_outlives_its_source(
    owner: User, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("CLOUDGRPC_DIRECT", "0")
    source = owner.upload("first", DATA).file_id
    for name, data in {"film.mp4": DATA, "other.mp4": DATA[::-1]}.items():
        (tmp_path / name).write_bytes(data)
        os.utime(tmp_path / name, ns=(1, 10**18))
    with connected(owner) as (transfers, line):
        copied = transfers.upload_file(tmp_path / "film.mp4")
        assert line.up.count < 10_000
        with pytest.raises(VersionMoved):
            transfers.upload_file(tmp_path / "film.mp4", expected_version=0)
        sent = transfers.upload_file(tmp_path / "other.mp4")
    assert (copied.kept_bytes, sent.kept_bytes) == (len(DATA), 0)
    assert owner.storage().used_bytes == 3 * len(DATA)
    owner.delete(source, permanent=True)
    assert (owner.download(copied.file_id), owner.download(sent.file_id)) == (DATA, DATA[::-1])
    stored = owner.metadata(copied.file_id).file
    assert (stored.mime_type, stored.attributes.modified_ns, stored.checksum) == ("video/mp4", 10**18, digest(DATA))


def test_a_batch_sends_only_its_unknown_files(owner: User, tmp_path: Path) -> None:
    owner.upload("first", PHOTO)
    files = {"known": PHOTO, "twin": TWIN, "tiny": b"tiny"}
    for name, data in files.items():
        (tmp_path / name).write_bytes(data)
    with connected(owner) as (transfers, line):
        transfers.upload_together([(tmp_path / name, "") for name in files])
        assert SIZE < line.up.count < 1.2 * SIZE
    assert {name: owner.download(owner.resolve(f"/{name}").file.file_id) for name in files} == files


def test_the_shell_says_that_nothing_was_sent_unless_told_to_send(user: User, tmp_path: Path) -> None:
    user.upload("first", PHOTO)
    person = Person(user.cluster, tmp_path)
    person.is_signed_in_as(user)
    assert "all of which was already there" in person.shell("upload", str(person.write("second", PHOTO)))
    person.environment["CLOUDGRPC_DEDUPLICATE"] = "0"
    assert "already" not in person.shell("upload", str(person.write("third", PHOTO)))


def test_a_photo_is_copied_whether_its_previews_are_made_or_lost(owner: User) -> None:
    photo, cluster = jpeg(), owner.cluster
    source = owner.upload("first.jpg", photo).file_id
    thumbnail = Browser(owner).get(f"/thumbnails/{source}").content
    preview_id, _, content_id = cluster.chunks_of(source)
    for (node_id,) in cluster.rows(f"SELECT node_id FROM copy WHERE chunk_id = '{preview_id}'"):
        cluster.change(f"UPDATE copy SET state = 'bad' WHERE chunk_id = '{preview_id}' AND node_id = '{node_id}'")
    assert state(owner, "camera", photo, is_hashed=True) == "safe"
    second = copy(owner, "second.jpg", photo)
    assert (owner.download(second), cluster.chunks_of(second)[-1]) == (photo, content_id)
    assert [Browser(owner).get(f"/thumbnails/{one}").content for one in (source, second)] == [thumbnail] * 2
    assert Browser(owner).get(f"/previews/{source}").ok


def test_a_repeated_copy_adds_no_version(owner: User) -> None:
    owner.upload("first", PHOTO)
    (file_id,) = {copy(owner, "second", PHOTO, request_id="once") for _ in range(2)}
    assert copy(owner, "second", PHOTO, only_if_changed=True) == file_id
    assert (owner.metadata(file_id).file.version, owner.storage().used_bytes) == (1, 2 * SIZE)


def test_nothing_is_found_or_copied_across_accounts(owner: User) -> None:
    guest, folder = someone(owner.cluster), owner.mkdir("shared")
    owner.share(folder, guest.email, "write")
    file_id = owner.upload("photo", PHOTO, folder=folder).file_id
    assert (finds(guest, PHOTO), copy(guest, "mine", PHOTO)) == ([False, False], "")
    call(guest, "RecordBackup", files=[{"file": {"mark": "a", "size": SIZE}, "file_id": file_id, "version": 1}])
    assert state(guest, "a", PHOTO) == "absent"
    guest.upload("own", TWIN)
    assert (copy(guest, "theirs", TWIN, folder), copy(guest, "theirs", PHOTO, folder)) == ("", "")


def test_a_key_for_a_folder_learns_nothing_of_the_rest(owner: User) -> None:
    folder = owner.mkdir("app")
    program = replace(owner, token=owner.add_key(folder="/app").key)
    outside = owner.upload("private", PHOTO).file_id
    owner.delete(owner.upload("deleted", TWIN, folder=folder).file_id)
    assert finds(owner, PHOTO) == finds(owner, TWIN) == [True, True]
    assert finds(program, PHOTO) == finds(program, TWIN) == [False, False]
    assert copy(program, "guess", PHOTO) == copy(program, "guess", TWIN) == ""
    owner.move(outside, folder)
    assert program.download(copy(program, "copy", PHOTO)) == PHOTO


def test_a_digest_that_somebody_else_claims_stands_for_nothing(owner: User) -> None:
    guest, folder = someone(owner.cluster), owner.mkdir("shared")
    owner.share(folder, guest.email, "write")
    upload_claiming(guest, "film", DATA[::-1], digest(DATA), folder)
    assert (copy(owner, "mine", DATA), state(owner, "a", DATA, is_hashed=True)) == ("", "absent")


def test_a_lost_content_is_sent_again(owner: User) -> None:
    file_id = back_up(owner, "a", PHOTO)
    chunks = f"SELECT chunk_id FROM extent JOIN version USING (version_id) WHERE entry_id = '{file_id}'"
    with owner.cluster.transaction("rw") as cursor:
        cursor.execute(f"UPDATE copy SET state = 'bad' WHERE chunk_id IN ({chunks})")
    assert (copy(owner, "again", PHOTO), state(owner, "a", PHOTO)) == ("", "absent")


def test_a_photo_stays_known_when_it_is_moved_and_when_it_is_deleted(owner: User) -> None:
    assert state(owner, "a", PHOTO) == "absent"
    folder = owner.mkdir("trip")
    file_id = back_up(owner, "a", PHOTO)
    owner.move(file_id, folder, "beach.jpg")
    assert state(owner, "a", PHOTO) == "safe"
    owner.delete(folder)
    assert state(owner, "a", PHOTO) == "deleted"
    empty_trash(owner)
    assert state(owner, "a", PHOTO) == "deleted"
    assert (state(owner, "new phone", PHOTO), state(owner, "new phone", PHOTO, is_hashed=True)) == ("unsure", "deleted")
    assert finds(owner, PHOTO) == [False, False]
    owner.upload("returned", PHOTO)
    assert state(owner, "a", PHOTO) == "safe"


def test_an_equal_size_is_no_proof_and_a_digest_is_needed_only_once(owner: User) -> None:
    owner.upload("from the laptop", PHOTO)
    assert [state(owner, "a", PHOTO), state(owner, "b", TWIN)] == ["unsure", "unsure"]
    assert [state(owner, "a", PHOTO, is_hashed=True), state(owner, "b", TWIN, is_hashed=True)] == ["safe", "absent"]
    assert [state(owner, "a", PHOTO), state(owner, "b", TWIN)] == ["safe", "unsure"]
    stored = str(owner.cluster.rows("SELECT mark, digest FROM original"))
    assert digest(PHOTO)[-16:] not in stored


def test_a_smaller_copy_stands_for_its_original_until_it_is_replaced(owner: User) -> None:
    back_up(owner, "a", PHOTO, smaller=b"small")
    assert [state(owner, "a", PHOTO), state(owner, "renamed", PHOTO, is_hashed=True)] == ["smaller", "smaller"]
    owner.upload("a.jpg", b"edited")
    assert state(owner, "a", PHOTO) == "deleted"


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
def test_bad_input_is_refused(user: User, method: str, fields: dict[str, Any]) -> None:
    with refused("INVALID_ARGUMENT", "invalid_field"):
        call(user, method, **fields)
