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
from support.clients.cookie_client import Browser
from support.clients.dav_client import Dav
from support.clients.direct_client import upload_claiming
from support.clients.file_transfers import (
    CHUNK,
    arrived,
    content,
    data,
    digest,
    limit_quota,
    metadata,
    send,
    someone,
    versions_of,
)
from support.clients.grpc_user import CALL_S, refused, small_file
from support.clients.shell_user import Person
from uploads.test_http_uploads import Upload

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

    from support.clients.grpc_user import User
    from support.cluster import Cluster

DAY_US = 86_400_000_000


@pytest.fixture
def ada(calm_on_either: Cluster) -> User:
    return someone(calm_on_either)


def history(user: User, method: str, **fields: Any) -> Any:
    request = getattr(pb, f"{method}Request")(session_token=user.token, **fields)
    return getattr(user.cluster.history, method)(request, timeout=CALL_S)


def trash(user: User) -> list[str]:
    return [entry.path for entry in history(user, "ListTrash").entries]


def numbers(user: User, file_id: str) -> list[int]:
    return [one.version for one in history(user, "ListVersions", file_id=file_id).versions]


def save(user: User, name: str, *sizes: int, folder: str = "") -> str:
    """Upload one version for each size, and return the file ID."""
    return [user.upload(name, bytes([place]) * size, folder=folder) for place, size in enumerate(sizes)][-1].file_id


def a_day_passes(user: User, file_id: str) -> None:
    with user.cluster.transaction("rw") as cursor:
        cursor.execute(f"UPDATE version SET created_at = created_at - {DAY_US} WHERE entry_id = '{file_id}'")


def discard(user: User, name: str, size: int) -> None:
    user.delete(save(user, name, size))


def shell_of(user: User, folder: Path) -> Person:
    person = Person(user.cluster, folder)
    person.is_signed_in_as(user)
    return person


def library_of(user: User) -> Drive:
    return Drive(user.cluster.address, key=user.add_key("library").key)


def test_a_burst_of_saves_keeps_yesterday_and_takes_no_quota_for_it(ada: User) -> None:
    file_id = save(ada, "thesis", 1, 500)
    a_day_passes(ada, file_id)
    save(ada, "thesis", *[10] * 12)
    assert [one.version for one in history(ada, "ListVersions", file_id=file_id).versions if one.is_extra] == [2]
    assert ada.storage().used_bytes == 100
    assert Dav(ada).properties("/", "quota-used-bytes") == {"quota-used-bytes": "100"}
    history(ada, "RestoreVersion", file_id=file_id, version=2)
    assert ada.download(file_id) == b"\1" * 500
    history(ada, "DeleteVersion", file_id=file_id, version=2)
    assert ada.storage().used_bytes == 590


@pytest.mark.parametrize("in_folder", [False, True])
def test_deleting_a_file_with_extra_versions_frees_what_it_used(ada: User, in_folder: bool) -> None:
    folder = ada.mkdir("f")
    file_id = save(ada, "thesis", 500, folder=folder)
    a_day_passes(ada, file_id)
    save(ada, "thesis", *[10] * 10, folder=folder)
    ada.delete(folder if in_folder else file_id)
    assert history(ada, "EmptyTrash").bytes == 100
    assert ada.storage().used_bytes == 0


def test_the_oldest_extra_versions_yield_to_an_upload(make_cluster: Callable[..., Cluster]) -> None:
    cluster = make_cluster()
    ada = someone(cluster)
    limit_quota(ada, 1000)
    for _ in range(3):
        a_day_passes(ada, file_id := save(ada, "thesis", 300))
    save(ada, "thesis", *[10] * 10)
    assert numbers(ada, file_id)[10:] == [3, 2, 1]
    assert ada.storage().available_bytes == 900
    save(ada, "film", 600)
    cluster.wait(lambda: len(numbers(ada, file_id)) < 13)
    assert numbers(ada, file_id)[10:] == [3]
    assert ada.history()[0].message == "previous versions of /thesis were deleted because storage was full (1 in total)"
    assert ada.storage().used_bytes == 700


def test_one_call_deletes_the_older_versions_below_a_folder_or_of_all(ada: User) -> None:
    folder = ada.mkdir("f")
    inner, outer, trashed = (
        save(ada, "a", 1, 2, 4, folder=ada.mkdir("g", folder)),
        save(ada, "b", 8, 16),
        save(ada, "c", 32, 64),
    )
    ada.delete(trashed)
    guest = someone(ada.cluster)
    ada.share(folder, guest.email, "write")
    with refused("PERMISSION_DENIED", "owner_only"):
        history(guest, "DeleteOlderVersions", file_id=folder)
    deleted = history(replace(ada, token=ada.add_key(folder="/f").key), "DeleteOlderVersions")
    assert (deleted.versions, deleted.bytes, numbers(ada, inner), numbers(ada, outer)) == (2, 3, [3], [2, 1])
    with library_of(ada) as drive:
        assert drive.remove_older_versions() == 8
    assert (ada.download(outer), versions_of(ada, "c"), ada.storage().used_bytes) == (b"\1" * 16, 2, 116)


def test_one_call_restores_all_that_was_deleted_since_a_moment(ada: User) -> None:
    discard(ada, "long ago", 1)
    ada.cluster.change(f"UPDATE entry SET trashed_at = 1 WHERE account_id = '{ada.user_id}' AND trashed_at > 0")
    folder = ada.mkdir("f")
    names = [f"{number:02}" for number in range(30)]  # more than one batch
    for name in names:
        ada.delete(save(ada, name, 1, folder=folder))
    ada.delete(folder)
    ada.delete(ada.mkdir("taken"))
    taken = save(ada, "taken", 2)
    done = history(ada, "RestoreSince", since="2020-01-01T00:00:00Z")
    assert (done.restored, done.displaced, done.failed) == (32, 1, 0)
    assert (ada.names(folder), trash(ada), ada.download(taken)) == (names, ["/long ago"], b"\0\0")
    assert [one.folder_name for one in ada.ls().folders] == ["f", "taken (2)"]
    with library_of(ada) as drive:
        assert drive.restore_since(datetime.fromtimestamp(0, UTC)) == 1
    with refused("INVALID_ARGUMENT"):
        history(ada, "RestoreSince")
    with refused("PERMISSION_DENIED"):
        history(replace(ada, token=ada.add_key(folder="/f").key), "RestoreSince", since="2020-01-01T00:00:00Z")


def test_an_item_that_no_longer_fits_its_place_does_not_stop_the_others(calm: Cluster) -> None:
    ada = someone(calm)
    discard(ada, "small", 1)
    folder, deep = ada.mkdir("f"), ""
    ada.delete(save(ada, "n" * 255, 1, folder=folder))
    for _ in range(15):
        deep = ada.mkdir("d" * 255, deep)
    ada.move(folder, deep)
    done = history(ada, "RestoreSince", since="2020-01-01T00:00:00Z")
    assert (done.restored, done.failed, ada.names()) == (1, 1, ["small"])


def test_the_shell_restores_since_a_moment_and_deletes_older_versions(calm: Cluster, tmp_path: Path) -> None:
    ada = someone(calm)
    shell = shell_of(ada, tmp_path)
    ada.delete(file_id := save(ada, "a", 5, 7))
    assert "Restored 1 file or folder deleted since" in shell.here("restore", "--since", "2h")
    assert "no items in the trash deleted since" in shell.here("restore", "--since", "yesterday")
    for wrong in (["restore"], ["restore", "a", "--since", "1h"], ["versions", "rm", "a"], ["restore", "--since", "x"]):
        shell.here(*wrong, exit_code=Exit.USAGE)
    assert "1 previous version in / and freed 5 B" in shell.here("versions", "rm", "/", "--older")
    assert numbers(ada, file_id) == [2]


def test_what_a_key_for_backups_deletes_is_gone_at_once(ada: User) -> None:
    dav = Dav(ada, folder="/backup", for_backups=True)
    dav("MKCOL", "/f", 201)
    for path in ("/a", "/f/b"):
        dav("PUT", path, 201, "data")
    dav("DELETE", "/a", 204)
    dav("DELETE", "/f", 204)
    assert (trash(ada), ada.storage().used_bytes) == ([], 0)
    with refused("INVALID_ARGUMENT"):
        ada.add_key(read_only=True, for_backups=True)


def test_the_shell_says_that_a_key_for_backups_deletes_permanently(calm: Cluster, tmp_path: Path) -> None:
    ada = someone(calm)
    shell = shell_of(ada, tmp_path)
    save(ada, "a", 1)
    save(ada, "b", 1)
    added = shell.here("keys", "add", "restic", "--for-backups")
    assert "removed immediately" in added
    shell.write("key", next(word for word in added.split() if word.startswith("cgk_")).encode())
    (tmp_path / "empty").mkdir()
    (tmp_path / "empty/c").write_text("c")
    assert "Permanently deleted /a." in shell.shell("--key-file", "key", "rm", "a")
    assert "permanently deleted 1" in shell.shell("--key-file", "key", "sync", "empty", "drive:/", "--delete")
    assert trash(ada) == []


def test_what_a_key_for_backups_replaces_is_gone_at_once_and_needs_no_storage(ada: User) -> None:
    limit_quota(ada, 1000)
    dav = Dav(ada, for_backups=True)
    dav("PUT", "/a", 201, "a" * 900)
    dav("PUT", "/a", 204, "b" * 900)
    dav("PUT", "/a", 204, iter([b"c" * 900]))
    dav("PUT", "/b", 201, "d" * 100)
    dav("COPY", "/b", 204, to="/a")
    dav("MOVE", "/b", 204, to="/a")
    assert (versions_of(ada, "a"), trash(ada), ada.storage().used_bytes) == (1, [], 100)


def test_a_key_for_backups_destroys_nothing_in_the_drive_of_another(ada: User) -> None:
    guest, folder = someone(ada.cluster), ada.mkdir("f")
    file_id = save(ada, "a", 1, folder=folder)
    ada.share(folder, guest.email, "write")
    program = replace(guest, token=guest.add_key(for_backups=True).key)
    save(program, "a", 2, folder=folder)
    assert numbers(ada, file_id) == [2, 1]
    program.delete(file_id)
    assert trash(ada) == ["/f/a"]


@pytest.fixture
def full(ada: User) -> User:
    """Fill the user's drive.

    Three 100-byte items can be freed. From oldest to newest, they are t1, version 1 of v, and t2.
    """
    discard(ada, "t1", 100)
    save(ada, "v", 100, 200)
    discard(ada, "t2", 100)
    limit_quota(ada, 500)
    return ada


def auto_free(user: User, *, enabled: bool = True) -> None:
    user.cluster.storage.SetAutoFree(pb.SetAutoFreeRequest(session_token=user.token, enabled=enabled), timeout=CALL_S)


def past(user: User) -> tuple[list[str], int]:
    return trash(user), versions_of(user, "v") - 1


WHOLE_PAST = (["/t2", "/t1"], 1)
HELD = "The trash is using 200 B and previous versions are using 100 B."


def test_a_refusal_names_trash_and_versions_to_the_owner_alone(full: User) -> None:
    folder, guest = full.mkdir("f"), someone(full.cluster)
    full.share(folder, guest.email, "write")
    for attempt in (
        lambda: save(full, "a", 1),
        lambda: full.begin("a", 1),
    ):
        with refused("RESOURCE_EXHAUSTED", "quota_exceeded") as errors:
            attempt()
        assert HELD in str(errors[0])
    assert HELD in str(full.upload_small(small_file("a", b"a")))
    assert HELD in Dav(full)("COPY", "/v", 507, to="/w").text
    for body in ("a", iter([b"a"])):
        assert HELD in Dav(full, folder="/f")("PUT", "/a", 507, body).text
    for body in ("a", iter([b"a"])):
        assert "trash is using" not in Dav(guest)("PUT", f"/shared/{full.email}/f/a", 507, body).text
    assert past(full) == WHOLE_PAST


def test_auto_free_deletes_the_oldest_and_no_more_than_needed(full: User) -> None:
    auto_free(full)
    save(full, "a", 1)
    assert past(full) == (["/t2"], 1)
    assert "for /a (items in the trash: 1, previous versions: 0)" in full.history()[0].message
    save(full, "b", 100)
    assert past(full) == (["/t2"], 0)
    auto_free(full, enabled=False)
    with refused("RESOURCE_EXHAUSTED"):
        save(full, "c", 100)
    assert (past(full), full.storage().used_bytes) == ((["/t2"], 0), 401)


@pytest.mark.parametrize("way", ["batch", "PUT", "PUT without a length", "COPY"])
def test_auto_free_serves_every_way_of_adding_data(full: User, way: str) -> None:
    auto_free(full)
    dav = Dav(full)
    assert dav.properties("/", "quota-available-bytes quota-used-bytes") == {
        "quota-available-bytes": "300",
        "quota-used-bytes": "200",
    }
    if way == "batch":
        outcomes = full.upload_small(
            *(small_file(name, b"x" * size) for name, size in (("a", 100), ("b", 201), ("c", 100)))
        )
        assert ["quota_exceeded" in str(one) for one in outcomes] == [False, True, False]
    elif way == "COPY":
        dav("COPY", "/v", 201, to="/a")
    else:
        dav("PUT", "/a", 201, bytes(200) if way == "PUT" else iter([bytes(200)]))
    assert (past(full), full.storage().used_bytes) == ((["/t2"], 0), 500)


@pytest.mark.parametrize("way", ["tus", "direct"])
def test_auto_free_serves_uploads_in_several_steps(calm: Cluster, way: str) -> None:
    ada, body = someone(calm), content(2 * CHUNK + 1)
    discard(ada, "old", len(body))
    discard(ada, "recent", 1)
    limit_quota(ada, len(body) + 1)
    auto_free(ada)
    if way == "tus":
        upload = Upload(Browser(ada), body)
        upload.begin()
        upload.send(0, CHUNK)
        assert trash(ada) == ["/recent", "/old"]
        upload.send(CHUNK)
    else:
        upload_claiming(ada, "a.bin", body, digest(body))
    assert ada.download(ada.resolve("/a.bin").file.file_id) == body
    assert (trash(ada), calm.used_bytes(ada.email)) == (["/recent"], (len(body) + 1, 0))


def test_auto_free_can_give_a_restored_version_the_storage_of_its_original(ada: User) -> None:
    file_id = save(ada, "v", 100, 200)
    limit_quota(ada, 300)
    auto_free(ada)
    history(ada, "RestoreVersion", file_id=file_id, version=1)
    assert (ada.download(file_id), numbers(ada, file_id)) == (bytes(100), [3, 2])


def test_auto_free_gathers_many_small_items_but_not_the_versions_in_a_deleted_folder(ada: User) -> None:
    folder = ada.mkdir("f")
    save(ada, "gone", 50, 50, folder=folder)
    ada.delete(folder, permanent=True)
    for body in (b"a", b"b"):
        ada.upload_small(*(small_file(str(number), body) for number in range(40)))
        ada.upload_small(*(small_file(str(number), body) for number in range(40, 80)))
    for number in range(7):
        discard(ada, f"t{number}", 1)
    ada.delete(save(ada, "newest", 2, 3))
    limit_quota(ada, 172)
    auto_free(ada)
    assert ada.storage().freeable_bytes == 92
    with refused("RESOURCE_EXHAUSTED"):
        save(ada, "a", 93)
    save(ada, "a", 86)
    assert (trash(ada), ada.storage().used_bytes, ada.storage().freeable_bytes) == (["/newest", "/t6"], 172, 6)


def test_an_upload_that_is_refused_or_not_finished_frees_nothing(full: User) -> None:
    auto_free(full)
    with refused("RESOURCE_EXHAUSTED"):
        save(full, "a", 301)
    with refused("INVALID_ARGUMENT"):
        send(full, [metadata(full, "a", 300), data(b"too few")])
    full.begin("unfinished", 200)
    assert past(full) == WHOLE_PAST
    with refused("RESOURCE_EXHAUSTED"):
        save(full, "a", 101)
    save(full, "a", 100)
    assert past(full) == (["/t2"], 1)


def test_an_upload_is_refused_if_the_trash_that_it_counted_on_was_restored(full: User) -> None:
    auto_free(full)

    def messages() -> Iterator[pb.UploadFileRequest]:
        yield metadata(full, "a", 200)
        full.cluster.wait(lambda: arrived(full)[0])
        history(full, "RestoreSince", since="2020-01-01T00:00:00Z")
        yield data(bytes(200))

    with refused("RESOURCE_EXHAUSTED"):
        send(full, messages())
    assert (full.names(), past(full), full.storage().used_bytes) == (["t1", "t2", "v"], ([], 1), 500)


def test_guests_and_visitors_free_nothing_and_a_key_cannot_choose_it(full: User) -> None:
    with refused("PERMISSION_DENIED"):
        auto_free(replace(full, token=full.add_key().key))
    auto_free(full)
    folder, guest = full.mkdir("f"), someone(full.cluster)
    full.share(folder, guest.email, "write")
    save(guest, "own", 1)
    with refused("RESOURCE_EXHAUSTED"):
        save(guest, "a", 1, folder=folder)
    Dav(guest)("COPY", "/own", 507, to=f"/shared/{full.email}/f/a")
    assert (
        requests.put(full.link(folder, access="upload").url, b"a", params={"name": "a"}, timeout=CALL_S).status_code
        == 413
    )
    assert past(full) == WHOLE_PAST


def test_a_change_that_needs_no_storage_frees_nothing_under_a_lowered_quota(full: User) -> None:
    auto_free(full)
    limit_quota(full, 100)
    dav = Dav(full)
    dav("MKCOL", "/f", 201)
    dav("COPY", "/f", 201, to="/g")
    assert past(full) == WHOLE_PAST


def test_shell_and_library_choose_auto_free(calm: Cluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    ada = someone(calm)
    discard(ada, "t", 100)
    limit_quota(ada, 100)
    shell = shell_of(ada, tmp_path)
    assert "freed automatically" not in shell.here("storage")
    assert "freed automatically" in shell.here("storage", "--auto-free", "on")
    monkeypatch.setenv("XDG_CONFIG_HOME", shell.environment["XDG_CONFIG_HOME"])
    with Drive(calm.address) as drive:
        assert (drive.storage().auto_free, drive.storage().free_bytes) == (True, 100)
        drive.set_auto_free(enabled=False)
        assert (drive.storage().auto_free, drive.storage().free_bytes) == (False, 0)
