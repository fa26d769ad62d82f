"""What a drive keeps of its past, and how that yields to new data."""

from __future__ import annotations

from dataclasses import replace
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc import Drive
from cloudgrpc.errors import Exit
from cloudgrpc.pb import cloud_storage_pb2 as pb
from dav_client import Dav
from person import Person
from service.files_fixture import limit_quota, someone, versions_of
from user import CALL_S, refused

if TYPE_CHECKING:
    from pathlib import Path

    from cluster_harness import Cluster
    from user import User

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
    """Add a version of each size, and return the file's ID."""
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
    return Drive(f"127.0.0.1:{user.cluster.port}", key=user.add_key("library").key)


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


def test_the_oldest_extra_versions_yield_to_an_upload(cluster: Cluster) -> None:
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
    assert ada.history()[0].message == "older versions of /thesis were deleted because the storage is full: 1"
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
    assert "Restored 1 file or folder, deleted since" in shell.here("restore", "--since", "2h")
    assert "nothing that was deleted since" in shell.here("restore", "--since", "yesterday")
    for wrong in (["restore"], ["restore", "a", "--since", "1h"], ["versions", "rm", "a"], ["restore", "--since", "x"]):
        shell.here(*wrong, exit_code=Exit.USAGE)
    assert "1 older version in / and freed 5 B" in shell.here("versions", "rm", "/", "--older")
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
    assert "gone at once" in added
    shell.write("key", next(word for word in added.split() if word.startswith("cgk_")).encode())
    (tmp_path / "empty").mkdir()
    (tmp_path / "empty/c").write_text("c")
    assert "Permanently deleted /a." in shell.shell("--key-file", "key", "rm", "a")
    assert "permanently deleted 1" in shell.shell("--key-file", "key", "sync", "empty", "drive:/", "--delete")
    assert trash(ada) == []
