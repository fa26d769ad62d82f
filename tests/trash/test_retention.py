"""Test how a drive keeps trash and previous versions, and how they're deleted to make space for new data."""

from __future__ import annotations

from dataclasses import replace
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Any

import pytest
import requests

from cloudgrpc import Drive
from cloudgrpc.errors import Exit
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.cookie_client import CookieClient
from support.clients.dav_client import DavClient
from support.clients.direct_client import upload_with_checksum
from support.clients.file_transfers import (
    CHUNK,
    arrived,
    content,
    count_versions,
    data,
    digest,
    limit_quota,
    metadata,
    new_user,
    send,
)
from support.clients.grpc_user import CALL_S, rejected, small_file
from support.clients.shell_user import ShellUser
from uploads.test_http_uploads import TusClientUpload

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

    from support.clients.grpc_user import GrpcUser
    from support.clusters.cluster import LocalCluster

DAY_US = 86_400_000_000


@pytest.fixture
def ada(any_db_cluster: LocalCluster) -> GrpcUser:
    return new_user(any_db_cluster)


def call_history(user: GrpcUser, method: str, **fields: Any) -> Any:
    request = getattr(pb, f"{method}Request")(session_token=user.token, **fields)
    return getattr(user.cluster.history, method)(request, timeout=CALL_S)


def trash_paths(user: GrpcUser) -> list[str]:
    return [entry.path for entry in call_history(user, "ListTrash").entries]


def version_numbers(user: GrpcUser, file_id: str) -> list[int]:
    return [item.version for item in call_history(user, "ListVersions", file_id=file_id).versions]


def save(user: GrpcUser, name: str, *sizes: int, folder: str = "") -> str:
    """Upload one version for each size, and return the file ID."""
    return [user.upload(name, bytes([index]) * size, folder=folder) for index, size in enumerate(sizes)][-1].file_id


def backdate_one_day(user: GrpcUser, file_id: str) -> None:
    with user.cluster.transaction("rw") as cursor:
        cursor.execute(f"UPDATE version SET created_at = created_at - {DAY_US} WHERE entry_id = '{file_id}'")


def upload_and_trash(user: GrpcUser, name: str, size: int) -> None:
    user.delete(save(user, name, size))


def make_shell(user: GrpcUser, folder: Path) -> ShellUser:
    person = ShellUser(user.cluster, folder)
    person.use_session(user)
    return person


def open_library(user: GrpcUser) -> Drive:
    return Drive(user.cluster.address, key=user.add_key("library").key)


def test_burst_of_saves_keeps_yesterdays_version_without_using_quota(ada: GrpcUser) -> None:
    file_id = save(ada, "thesis", 1, 500)
    backdate_one_day(ada, file_id)
    save(ada, "thesis", *[10] * 12)
    listed = call_history(ada, "ListVersions", file_id=file_id).versions
    assert {item.version for item in listed if item.is_extra} >= {1, 2, 3}
    assert ada.storage().used_bytes == 100
    assert DavClient(ada).properties("/", "quota-used-bytes") == {"quota-used-bytes": "100"}
    call_history(ada, "RestoreVersion", file_id=file_id, version=2)
    assert ada.download(file_id) == b"\1" * 500
    call_history(ada, "DeleteVersion", file_id=file_id, version=2)
    assert ada.storage().used_bytes == 590


@pytest.mark.parametrize("in_folder", [False, True])
def test_deleting_file_with_extra_versions_frees_the_quota_it_used(ada: GrpcUser, in_folder: bool) -> None:
    folder = ada.mkdir("f")
    file_id = save(ada, "thesis", 500, folder=folder)
    backdate_one_day(ada, file_id)
    save(ada, "thesis", *[10] * 10, folder=folder)
    ada.delete(folder if in_folder else file_id)
    assert call_history(ada, "EmptyTrash").bytes == 100
    assert ada.storage().used_bytes == 0


def test_oldest_extra_versions_are_deleted_to_fit_upload(make_cluster: Callable[..., LocalCluster]) -> None:
    cluster = make_cluster()
    ada = new_user(cluster)
    limit_quota(ada, 1000)
    for _ in range(3):
        backdate_one_day(ada, file_id := save(ada, "thesis", 300))
    save(ada, "thesis", *[10] * 10)
    assert version_numbers(ada, file_id)[10:] == [3, 2, 1]
    assert ada.storage().available_bytes == 900
    save(ada, "film", 600)
    cluster.wait(lambda: len(version_numbers(ada, file_id)) < 13)
    assert version_numbers(ada, file_id)[10:] == [3]
    assert ada.history()[0].message == "previous versions of /thesis were deleted because storage was full (1 in total)"
    assert ada.storage().used_bytes == 700


def test_delete_previous_versions_applies_to_folder_or_whole_drive(ada: GrpcUser) -> None:
    folder = ada.mkdir("f")
    inner, outer, trashed = (
        save(ada, "a", 1, 2, 4, folder=ada.mkdir("g", folder)),
        save(ada, "b", 8, 16),
        save(ada, "c", 32, 64),
    )
    ada.delete(trashed)
    guest = new_user(ada.cluster)
    ada.share(folder, guest.email, "write")
    with rejected("PERMISSION_DENIED", "owner_only"):
        call_history(guest, "DeleteOlderVersions", file_id=folder)
    deleted = call_history(replace(ada, token=ada.add_key(folder="/f").key), "DeleteOlderVersions")
    assert (deleted.versions, deleted.bytes, version_numbers(ada, inner), version_numbers(ada, outer)) == (
        2,
        3,
        [3],
        [2, 1],
    )
    with open_library(ada) as drive:
        assert drive.remove_older_versions() == 8
    assert (ada.download(outer), count_versions(ada, "c"), ada.storage().used_bytes) == (b"\1" * 16, 2, 116)


def test_restore_since_restores_everything_deleted_after_timestamp(ada: GrpcUser) -> None:
    upload_and_trash(ada, "long ago", 1)
    ada.cluster.change(f"UPDATE entry SET trashed_at = 1 WHERE account_id = '{ada.user_id}' AND trashed_at > 0")
    folder = ada.mkdir("f")
    names = [f"{number:02}" for number in range(30)]  # more than one batch
    for name in names:
        ada.delete(save(ada, name, 1, folder=folder))
    ada.delete(folder)
    ada.delete(ada.mkdir("taken"))
    taken = save(ada, "taken", 2)
    result = call_history(ada, "RestoreSince", since="2020-01-01T00:00:00Z")
    assert (result.restored, result.displaced, result.failed) == (32, 1, 0)
    assert (ada.names(folder), trash_paths(ada), ada.download(taken)) == (names, ["/long ago"], b"\0\0")
    assert [item.folder_name for item in ada.ls().folders] == ["f", "taken (2)"]
    with open_library(ada) as drive:
        assert drive.restore_since(datetime.fromtimestamp(0, UTC)) == 1
    with rejected("INVALID_ARGUMENT"):
        call_history(ada, "RestoreSince")
    with rejected("PERMISSION_DENIED"):
        call_history(replace(ada, token=ada.add_key(folder="/f").key), "RestoreSince", since="2020-01-01T00:00:00Z")


def test_restore_since_continues_past_item_whose_path_is_too_long(idle_cluster: LocalCluster) -> None:
    ada = new_user(idle_cluster)
    upload_and_trash(ada, "small", 1)
    folder, deep = ada.mkdir("f"), ""
    ada.delete(save(ada, "n" * 255, 1, folder=folder))
    for _ in range(15):
        deep = ada.mkdir("d" * 255, deep)
    ada.move(folder, deep)
    result = call_history(ada, "RestoreSince", since="2020-01-01T00:00:00Z")
    assert (result.restored, result.failed, ada.names()) == (1, 1, ["small"])


def test_shell_restores_since_timestamp_and_deletes_previous_versions(
    idle_cluster: LocalCluster, tmp_path: Path
) -> None:
    ada = new_user(idle_cluster)
    shell = make_shell(ada, tmp_path)
    ada.delete(file_id := save(ada, "a", 5, 7))
    assert "Restored 1 file or folder deleted since" in shell.run_in_process("restore", "--since", "2h")
    assert "no items in the trash deleted since" in shell.run_in_process("restore", "--since", "yesterday")
    for wrong in (["restore"], ["restore", "a", "--since", "1h"], ["versions", "rm", "a"], ["restore", "--since", "x"]):
        shell.run_in_process(*wrong, exit_code=Exit.USAGE)
    assert "1 previous version in / and freed 5 B" in shell.run_in_process("versions", "rm", "/", "--older", "--yes")
    assert version_numbers(ada, file_id) == [2]


def test_backup_key_bypasses_the_trash(ada: GrpcUser) -> None:
    dav = DavClient(ada, folder="/backup", for_backups=True)
    dav("MKCOL", "/f", 201)
    for path in ("/a", "/f/b"):
        dav("PUT", path, 201, "data")
    dav("DELETE", "/a", 204)
    dav("DELETE", "/f", 204)
    assert (trash_paths(ada), ada.storage().used_bytes) == ([], 0)
    with rejected("INVALID_ARGUMENT"):
        ada.add_key(read_only=True, for_backups=True)


def test_shell_warns_that_backup_key_deletes_permanently(idle_cluster: LocalCluster, tmp_path: Path) -> None:
    ada = new_user(idle_cluster)
    shell = make_shell(ada, tmp_path)
    save(ada, "a", 1)
    save(ada, "b", 1)
    added = shell.run_in_process("keys", "add", "restic", "--for-backups")
    assert "skips the trash" in added
    shell.write("key", next(word for word in added.split() if word.startswith("cgk_")).encode())
    (tmp_path / "empty").mkdir()
    (tmp_path / "empty/c").write_text("c")
    assert "kept for up to 7 days" in shell.shell("--key-file", "key", "whoami")
    assert "Permanently deleted /a." in shell.shell("--key-file", "key", "rm", "a")
    assert "permanently deleted 1" in shell.shell("--key-file", "key", "sync", "empty", "drive:/", "--delete")
    assert trash_paths(ada) == []


def test_backup_key_overwrite_keeps_no_previous_version_and_needs_no_extra_quota(ada: GrpcUser) -> None:
    limit_quota(ada, 1000)
    dav = DavClient(ada, for_backups=True)
    dav("PUT", "/a", 201, "a" * 900)
    dav("PUT", "/a", 204, "b" * 900)
    dav("PUT", "/a", 204, iter([b"c" * 900]))
    dav("PUT", "/b", 201, "d" * 100)
    dav("COPY", "/b", 204, to="/a")
    dav("MOVE", "/b", 204, to="/a")
    assert (count_versions(ada, "a"), trash_paths(ada), ada.storage().used_bytes) == (1, [], 100)


def test_backup_key_deletes_nothing_permanently_in_another_users_drive(ada: GrpcUser) -> None:
    guest, folder = new_user(ada.cluster), ada.mkdir("f")
    file_id = save(ada, "a", 1, folder=folder)
    ada.share(folder, guest.email, "write")
    program = replace(guest, token=guest.add_key(for_backups=True).key)
    save(program, "a", 2, folder=folder)
    assert version_numbers(ada, file_id) == [2, 1]
    program.delete(file_id)
    assert trash_paths(ada) == ["/f/a"]


@pytest.fixture
def full_user(ada: GrpcUser) -> GrpcUser:
    """Fill the user's drive.

    Three 100-byte items can be freed. From oldest to newest, they are t1, version 1 of v, and t2.
    """
    upload_and_trash(ada, "t1", 100)
    save(ada, "v", 100, 200)
    upload_and_trash(ada, "t2", 100)
    limit_quota(ada, 500)
    return ada


def set_auto_free(user: GrpcUser, *, enabled: bool = True) -> None:
    user.cluster.storage.SetAutoFree(pb.SetAutoFreeRequest(session_token=user.token, enabled=enabled), timeout=CALL_S)


def freeable_items(user: GrpcUser) -> tuple[list[str], int]:
    return trash_paths(user), count_versions(user, "v") - 1


ALL_FREEABLE_ITEMS = (["/t2", "/t1"], 1)
USAGE_HINT = "The trash is using 200 B and previous versions are using 100 B."


def test_quota_error_mentions_trash_and_versions_only_to_owner(full_user: GrpcUser) -> None:
    folder, guest = full_user.mkdir("f"), new_user(full_user.cluster)
    full_user.share(folder, guest.email, "write")
    for attempt in (
        lambda: save(full_user, "a", 1),
        lambda: full_user.begin("a", 1),
    ):
        with rejected("RESOURCE_EXHAUSTED", "quota_exceeded") as errors:
            attempt()
        assert USAGE_HINT in str(errors[0])
    assert USAGE_HINT in str(full_user.upload_small(small_file("a", b"a")))
    assert USAGE_HINT in DavClient(full_user)("COPY", "/v", 507, to="/w").text
    for body in ("a", iter([b"a"])):
        assert USAGE_HINT in DavClient(full_user, folder="/f")("PUT", "/a", 507, body).text
    for body in ("a", iter([b"a"])):
        assert "trash is using" not in DavClient(guest)("PUT", f"/shared/{full_user.email}/f/a", 507, body).text
    assert freeable_items(full_user) == ALL_FREEABLE_ITEMS


def test_auto_free_deletes_oldest_first_and_no_more_than_needed(full_user: GrpcUser) -> None:
    set_auto_free(full_user)
    save(full_user, "a", 1)
    assert freeable_items(full_user) == (["/t2"], 1)
    assert "for /a (items in the trash: 1, previous versions: 0)" in full_user.history()[0].message
    save(full_user, "b", 100)
    assert freeable_items(full_user) == (["/t2"], 0)
    set_auto_free(full_user, enabled=False)
    with rejected("RESOURCE_EXHAUSTED"):
        save(full_user, "c", 100)
    assert (freeable_items(full_user), full_user.storage().used_bytes) == ((["/t2"], 0), 401)


@pytest.mark.parametrize("way", ["batch", "PUT", "PUT without a length", "COPY"])
def test_auto_free_applies_to_batch_put_and_copy(full_user: GrpcUser, way: str) -> None:
    set_auto_free(full_user)
    dav = DavClient(full_user)
    assert dav.properties("/", "quota-available-bytes quota-used-bytes") == {
        "quota-available-bytes": "300",
        "quota-used-bytes": "200",
    }
    if way == "batch":
        outcomes = full_user.upload_small(
            *(small_file(name, b"x" * size) for name, size in (("a", 100), ("b", 201), ("c", 100)))
        )
        assert ["quota_exceeded" in str(item) for item in outcomes] == [False, True, False]
    elif way == "COPY":
        dav("COPY", "/v", 201, to="/a")
    else:
        dav("PUT", "/a", 201, bytes(200) if way == "PUT" else iter([bytes(200)]))
    assert (freeable_items(full_user), full_user.storage().used_bytes) == ((["/t2"], 0), 500)


@pytest.mark.parametrize("way", ["tus", "direct"])
def test_auto_free_applies_to_multi_step_uploads(idle_cluster: LocalCluster, way: str) -> None:
    ada, body = new_user(idle_cluster), content(2 * CHUNK + 1)
    upload_and_trash(ada, "old", len(body))
    upload_and_trash(ada, "recent", 1)
    limit_quota(ada, len(body) + 1)
    set_auto_free(ada)
    if way == "tus":
        upload = TusClientUpload(CookieClient(ada), body)
        upload.begin()
        upload.send(0, CHUNK)
        assert trash_paths(ada) == ["/recent", "/old"]
        upload.send(CHUNK)
    else:
        upload_with_checksum(ada, "a.bin", body, digest(body))
    assert ada.download(ada.resolve("/a.bin").file.file_id) == body
    assert (trash_paths(ada), idle_cluster.used_bytes(ada.email)) == (["/recent"], (len(body) + 1, 0))


def test_auto_free_can_delete_original_version_to_fit_its_restored_copy(ada: GrpcUser) -> None:
    file_id = save(ada, "v", 100, 200)
    limit_quota(ada, 300)
    set_auto_free(ada)
    call_history(ada, "RestoreVersion", file_id=file_id, version=1)
    assert (ada.download(file_id), version_numbers(ada, file_id)) == (bytes(100), [3, 2])


def test_auto_free_purges_many_small_items_but_ignores_versions_in_purged_folder(ada: GrpcUser) -> None:
    folder = ada.mkdir("f")
    save(ada, "gone", 50, 50, folder=folder)
    ada.delete(folder, permanent=True)
    for body in (b"a", b"b"):
        ada.upload_small(*(small_file(str(number), body) for number in range(40)))
        ada.upload_small(*(small_file(str(number), body) for number in range(40, 80)))
    for number in range(7):
        upload_and_trash(ada, f"t{number}", 1)
    ada.delete(save(ada, "newest", 2, 3))
    limit_quota(ada, 172)
    set_auto_free(ada)
    assert ada.storage().freeable_bytes == 92
    with rejected("RESOURCE_EXHAUSTED"):
        save(ada, "a", 93)
    save(ada, "a", 86)
    assert (trash_paths(ada), ada.storage().used_bytes, ada.storage().freeable_bytes) == (["/newest", "/t6"], 172, 6)


def test_auto_free_deletes_nothing_for_rejected_or_unfinished_upload(full_user: GrpcUser) -> None:
    set_auto_free(full_user)
    with rejected("RESOURCE_EXHAUSTED"):
        save(full_user, "a", 301)
    with rejected("INVALID_ARGUMENT"):
        send(full_user, [metadata(full_user, "a", 300), data(b"too few")])
    full_user.begin("unfinished", 200)
    assert freeable_items(full_user) == ALL_FREEABLE_ITEMS
    with rejected("RESOURCE_EXHAUSTED"):
        save(full_user, "a", 101)
    save(full_user, "a", 100)
    assert freeable_items(full_user) == (["/t2"], 1)


def test_upload_is_rejected_if_trash_it_relied_on_was_restored(full_user: GrpcUser) -> None:
    set_auto_free(full_user)

    def messages() -> Iterator[pb.UploadFileRequest]:
        yield metadata(full_user, "a", 200)
        full_user.cluster.wait(lambda: arrived(full_user)[0])
        call_history(full_user, "RestoreSince", since="2020-01-01T00:00:00Z")
        yield data(bytes(200))

    with rejected("RESOURCE_EXHAUSTED"):
        send(full_user, messages())
    assert (full_user.names(), freeable_items(full_user), full_user.storage().used_bytes) == (
        ["t1", "t2", "v"],
        ([], 1),
        500,
    )


def test_auto_free_ignores_guests_and_visitors_and_cannot_be_enabled_by_key(full_user: GrpcUser) -> None:
    with rejected("PERMISSION_DENIED"):
        set_auto_free(replace(full_user, token=full_user.add_key().key))
    set_auto_free(full_user)
    folder, guest = full_user.mkdir("f"), new_user(full_user.cluster)
    full_user.share(folder, guest.email, "write")
    save(guest, "own", 1)
    with rejected("RESOURCE_EXHAUSTED"):
        save(guest, "a", 1, folder=folder)
    DavClient(guest)("COPY", "/own", 507, to=f"/shared/{full_user.email}/f/a")
    assert (
        requests.put(
            full_user.link(folder, access="upload").url, b"a", params={"name": "a"}, timeout=CALL_S
        ).status_code
        == 413
    )
    assert freeable_items(full_user) == ALL_FREEABLE_ITEMS


def test_auto_free_deletes_nothing_for_zero_size_change_when_over_quota(full_user: GrpcUser) -> None:
    set_auto_free(full_user)
    limit_quota(full_user, 100)
    dav = DavClient(full_user)
    dav("MKCOL", "/f", 201)
    dav("COPY", "/f", 201, to="/g")
    assert freeable_items(full_user) == ALL_FREEABLE_ITEMS


def test_auto_free_can_be_set_from_shell_and_library(
    idle_cluster: LocalCluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    ada = new_user(idle_cluster)
    upload_and_trash(ada, "t", 100)
    limit_quota(ada, 100)
    shell = make_shell(ada, tmp_path)
    assert "freed automatically" not in shell.run_in_process("storage")
    assert "freed automatically" in shell.run_in_process("storage", "--auto-free", "on")
    monkeypatch.setenv("XDG_CONFIG_HOME", shell.environment["XDG_CONFIG_HOME"])
    with Drive(idle_cluster.address) as drive:
        assert (drive.storage().auto_free, drive.storage().free_bytes) == (True, 100)
        drive.set_auto_free(enabled=False)
        assert (drive.storage().auto_free, drive.storage().free_bytes) == (False, 0)
