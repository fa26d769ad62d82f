"""The gateway lists photos by date, recent files, and each user's favourites."""

from __future__ import annotations

import json
import re
from dataclasses import replace
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc import Drive
from cloudgrpc.errors import Exit
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.file_transfers import delete_on_one_day, new_user
from support.clients.grpc_user import rejected, small_file
from support.clients.shell_user import ShellUser

if TYPE_CHECKING:
    from pathlib import Path

    from support.clients.grpc_user import GrpcUser

pytestmark = pytest.mark.slow


def call(user: GrpcUser, method: str, **fields: Any) -> Any:
    request = getattr(pb, f"{method}Request")(session_token=user.token, **fields)
    return getattr(user.cluster.files, method)(request, timeout=30)


def list_paths(user: GrpcUser, method: str, **fields: Any) -> list[str]:
    """Return the paths from all pages of a list, fetching two entries per page."""
    results, token = [], ""
    while True:
        page = call(user, method, page_size=2, page_token=token, **fields)
        results += [item.path for item in page.found]
        if not (token := page.next_page_token):
            return results


def list_months(user: GrpcUser, **fields: Any) -> list[tuple[str, int]]:
    return [(item.month, item.count) for item in call(user, "ListPhotoMonths", **fields).months]


def add_file(
    user: GrpcUser, name: str, when: str = "2024-03-10", folder: str = "", mime_type: str = "image/jpeg"
) -> str:
    changed = pb.FileAttributes(modified_ns=int(datetime.fromisoformat(when).replace(tzinfo=UTC).timestamp()) * 10**9)
    file = small_file(name, name.encode(), folder=folder, mime_type=mime_type, attributes=changed)
    return user.upload_small(file)[0].file_id


def set_favourite(user: GrpcUser, entry_id: str, *, is_favourite: bool = True) -> None:
    call(user, "SetFavourite", file_id=entry_id, is_favourite=is_favourite)


def test_photos_from_all_folders_are_counted_by_month_and_listed_by_date(anna: GrpcUser) -> None:
    trip = anna.mkdir("trip")
    add_file(anna, "last.jpg", "2024-03-31T22:59", trip)
    add_file(anna, "first.jpg", "2024-02-29T23:00")  # UTC; the server's time zone is one hour ahead
    add_file(anna, "april.mp4", "2024-03-31T23:00", anna.mkdir("films", trip), "video/mp4")
    add_file(anna, "moon.jpg", "1969-06-30T20:17")
    add_file(anna, "older.jpg", "1950-01-01")
    add_file(anna, "scan.PNG", "1949-05-05", mime_type="application/octet-stream")
    add_file(anna, "notes.txt", mime_type="text/plain")
    add_file(anna, "logo.svg", mime_type="image/svg+xml")

    assert list_months(anna) == [("2024-04", 1), ("2024-03", 2), ("1969-06", 1), ("1950-01", 1), ("1949-05", 1)]
    march = ["/trip/last.jpg", "/first.jpg"]
    assert list_paths(anna, "ListPhotos") == ["/trip/films/april.mp4", *march, "/moon.jpg", "/older.jpg", "/scan.PNG"]
    assert list_paths(anna, "ListPhotos", since="2024-03-01T00:00:00Z", before="2024-04-01T00:00:00Z") == march
    assert list_months(anna, folder_id=trip) == [("2024-04", 1), ("2024-03", 1)]
    assert list_months(new_user(anna.cluster)) == []


def test_photos_with_same_timestamp_are_each_listed_once(anna: GrpcUser) -> None:
    names = [f"/{number}.jpg" for number in range(5)]
    for name in names:
        add_file(anna, name[1:])
    assert sorted(list_paths(anna, "ListPhotos")) == names


def test_lists_exclude_trash_and_files_outside_access_key_folder(anna: GrpcUser) -> None:
    gone, phone = anna.mkdir("gone"), anna.mkdir("phone")
    ids = [
        add_file(anna, "in.jpg", folder=phone),
        add_file(anna, "out.jpg", "2020-01-01"),
        add_file(anna, "deleted.jpg"),
    ]
    ids += [add_file(anna, f"{number}.jpg", folder=gone) for number in range(3)]
    for entry_id in ids:
        set_favourite(anna, entry_id)
    anna.delete(ids[2])
    anna.delete(gone)
    key_user = replace(anna, token=anna.add_key(folder="/phone").key)

    for method in ("ListPhotos", "ListRecentFiles", "ListFavourites"):
        assert sorted(list_paths(anna, method)) == ["/out.jpg", "/phone/in.jpg"], method
        assert list_paths(key_user, method) == ["/in.jpg"], method
    assert list_months(anna) == [("2024-03", 1), ("2020-01", 1)]
    assert list_months(key_user) == [("2024-03", 1)]


def test_recent_files_lists_latest_upload_first(anna: GrpcUser) -> None:
    folder = anna.mkdir("work")
    for name, folder_id in (("a", ""), ("b", folder), ("c", "")):
        anna.upload(name, b"first", folder=folder_id)
    anna.upload("a", b"second")
    assert list_paths(anna, "ListRecentFiles") == ["/a", "/c", "/work/b"]


def test_favourite_survives_new_version_move_and_trash(anna: GrpcUser) -> None:
    folder, photo = anna.mkdir("best"), add_file(anna, "a.jpg")
    add_file(anna, "b.jpg")
    for entry_id in (folder, photo, photo):
        set_favourite(anna, entry_id)
    assert [(item.filename, item.is_favourite) for item in anna.ls().files] == [("a.jpg", True), ("b.jpg", False)]
    assert anna.ls().folders[0].is_favourite
    assert list_paths(anna, "ListPhotos", only_favourites=True) == ["/a.jpg"]

    anna.upload("a.jpg", b"retouched")
    anna.move(photo, folder, "c.jpg")
    anna.delete(photo)
    anna.cluster.history.RestoreFile(pb.RestoreFileRequest(session_token=anna.token, file_id=photo), timeout=30)
    assert anna.metadata(photo).file.is_favourite
    assert anna.resolve("/best/c.jpg").file.is_favourite

    set_favourite(anna, folder, is_favourite=False)
    assert list_paths(anna, "ListFavourites") == ["/best/c.jpg"]


def test_favourite_in_share_is_per_user_and_disappears_when_unshared(anna: GrpcUser) -> None:
    ben, folder = new_user(anna.cluster), anna.mkdir("family")
    photo = add_file(anna, "a.jpg", folder=folder)
    with rejected("NOT_FOUND"):
        set_favourite(ben, photo)
    share = anna.share(folder, ben.email, "read")
    set_favourite(ben, photo)

    (found,) = call(ben, "ListFavourites").found
    assert (found.path, found.permission) == (f"shared:{anna.email}/family/a.jpg", "read")
    assert not anna.metadata(photo).file.is_favourite
    assert list_paths(anna, "ListFavourites") == []
    anna.unshare(share)
    assert list_paths(ben, "ListFavourites") == []


def test_shell_and_library_search_ignoring_accents_and_list_in_natural_order(user: GrpcUser, tmp_path: Path) -> None:
    names = ["reçu 2", "Reçu 10", "RECU 100"]
    folder = user.mkdir("f")
    ids = [add_file(user, name, folder=folder) for name in reversed(names)]
    for entry_id in reversed(ids):
        set_favourite(user, entry_id)
        user.share(entry_id, "somebody@example.org")
        user.link(entry_id)
    person = ShellUser(user.cluster, tmp_path)
    person.use_session(user)

    def shown(*words: str) -> list[str]:
        return re.findall("|".join(names), person.run_in_process(*words))

    for line in ("ls /f", "ls -l /f", "ls /f/*", "tree /", "find recu", "favourites", "shares", "links"):
        assert shown(*line.split()) == names, line
    with Drive(user.cluster.address, key=user.add_key().key) as drive:
        assert [entry.name for entry in drive.ls("/f")] == names
        assert {entry.name for entry in drive.find(name="REÇU")} == set(names)
    assert user.names(folder) == sorted(names), "the order that programs rely on"
    with rejected("INVALID_ARGUMENT"):
        call(user, "ListFiles", natural_order=True, name_prefix="r")
    delete_on_one_day(user, ids[::-1])
    assert shown("trash") == names


def test_shell_and_library_share_the_same_favourites(user: GrpcUser, tmp_path: Path) -> None:
    person = ShellUser(user.cluster, tmp_path)
    person.use_session(user)
    add_file(user, "a.jpg", folder=user.mkdir("best"))
    assert "/best/a.jpg is in your favourites." in person.run_in_process("favourites", "best", "best/*.jpg")
    with Drive(user.cluster.address, key=user.add_key().key) as drive:
        assert [item.path for item in drive.favourites()] == ["/best", "/best/a.jpg"]
        drive.set_favourite("/best", enabled=False)
    assert [item["path"] for item in json.loads(person.run_in_process("favourites", "--json"))] == ["/best/a.jpg"]
    assert "can't be added to favourites" in person.run_in_process("favourites", "/", exit_code=Exit.USAGE)
    person.run_in_process("favourites", "--remove", "best/a.jpg")
    assert person.run_in_process("favourites") == ""


@pytest.mark.parametrize("fields", [{"since": "March"}, {"before": "2024"}, {"page_token": "x"}, {"page_size": 1001}])
def test_list_photos_rejects_invalid_request(user: GrpcUser, fields: dict[str, Any]) -> None:
    with rejected("INVALID_ARGUMENT"):
        call(user, "ListPhotos", **fields)
