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
from support.clients.file_transfers import delete_on_one_day, someone
from support.clients.grpc_user import refused, small_file
from support.clients.shell_user import Person

if TYPE_CHECKING:
    from pathlib import Path

    from support.clients.grpc_user import User

pytestmark = pytest.mark.slow


def call(user: User, method: str, **fields: Any) -> Any:
    request = getattr(pb, f"{method}Request")(session_token=user.token, **fields)
    return getattr(user.cluster.files, method)(request, timeout=30)


def paths(user: User, method: str, **fields: Any) -> list[str]:
    """Return the paths from all pages of a list, fetching two entries per page."""
    found, token = [], ""
    while True:
        page = call(user, method, page_size=2, page_token=token, **fields)
        found += [one.path for one in page.found]
        if not (token := page.next_page_token):
            return found


def months(user: User, **fields: Any) -> list[tuple[str, int]]:
    return [(one.month, one.count) for one in call(user, "ListPhotoMonths", **fields).months]


def add(user: User, name: str, when: str = "2024-03-10", folder: str = "", mime_type: str = "image/jpeg") -> str:
    changed = pb.FileAttributes(modified_ns=int(datetime.fromisoformat(when).replace(tzinfo=UTC).timestamp()) * 10**9)
    file = small_file(name, name.encode(), folder=folder, mime_type=mime_type, attributes=changed)
    return user.upload_small(file)[0].file_id


def mark(user: User, entry_id: str, *, is_favourite: bool = True) -> None:
    call(user, "SetFavourite", file_id=entry_id, is_favourite=is_favourite)


def test_photos_of_all_folders_are_counted_by_month_and_listed_by_date(anna: User) -> None:
    trip = anna.mkdir("trip")
    add(anna, "last.jpg", "2024-03-31T22:59", trip)
    add(anna, "first.jpg", "2024-02-29T23:00")  # UTC; the server's time zone is one hour ahead
    add(anna, "april.mp4", "2024-03-31T23:00", anna.mkdir("films", trip), "video/mp4")
    add(anna, "moon.jpg", "1969-06-30T20:17")
    add(anna, "older.jpg", "1950-01-01")
    add(anna, "scan.PNG", "1949-05-05", mime_type="application/octet-stream")
    add(anna, "notes.txt", mime_type="text/plain")
    add(anna, "logo.svg", mime_type="image/svg+xml")

    assert months(anna) == [("2024-04", 1), ("2024-03", 2), ("1969-06", 1), ("1950-01", 1), ("1949-05", 1)]
    march = ["/trip/last.jpg", "/first.jpg"]
    assert paths(anna, "ListPhotos") == ["/trip/films/april.mp4", *march, "/moon.jpg", "/older.jpg", "/scan.PNG"]
    assert paths(anna, "ListPhotos", since="2024-03-01T00:00:00Z", before="2024-04-01T00:00:00Z") == march
    assert months(anna, folder_id=trip) == [("2024-04", 1), ("2024-03", 1)]
    assert months(someone(anna.cluster)) == []


def test_photos_of_the_same_moment_are_each_listed_once(anna: User) -> None:
    names = [f"/{number}.jpg" for number in range(5)]
    for name in names:
        add(anna, name[1:])
    assert sorted(paths(anna, "ListPhotos")) == names


def test_the_lists_leave_out_the_trash_and_what_lies_outside_the_folder_of_a_key(anna: User) -> None:
    gone, phone = anna.mkdir("gone"), anna.mkdir("phone")
    ids = [add(anna, "in.jpg", folder=phone), add(anna, "out.jpg", "2020-01-01"), add(anna, "deleted.jpg")]
    ids += [add(anna, f"{number}.jpg", folder=gone) for number in range(3)]
    for entry_id in ids:
        mark(anna, entry_id)
    anna.delete(ids[2])
    anna.delete(gone)
    program = replace(anna, token=anna.add_key(folder="/phone").key)

    for method in ("ListPhotos", "ListRecentFiles", "ListFavourites"):
        assert sorted(paths(anna, method)) == ["/out.jpg", "/phone/in.jpg"], method
        assert paths(program, method) == ["/in.jpg"], method
    assert months(anna) == [("2024-03", 1), ("2020-01", 1)]
    assert months(program) == [("2024-03", 1)]


def test_recent_files_begin_with_the_last_one_stored(anna: User) -> None:
    folder = anna.mkdir("work")
    for name, place in (("a", ""), ("b", folder), ("c", "")):
        anna.upload(name, b"first", folder=place)
    anna.upload("a", b"second")
    assert paths(anna, "ListRecentFiles") == ["/a", "/c", "/work/b"]


def test_a_favourite_stays_through_versions_moves_and_the_trash(anna: User) -> None:
    folder, photo = anna.mkdir("best"), add(anna, "a.jpg")
    add(anna, "b.jpg")
    for entry_id in (folder, photo, photo):
        mark(anna, entry_id)
    assert [(one.filename, one.is_favourite) for one in anna.ls().files] == [("a.jpg", True), ("b.jpg", False)]
    assert anna.ls().folders[0].is_favourite
    assert paths(anna, "ListPhotos", only_favourites=True) == ["/a.jpg"]

    anna.upload("a.jpg", b"retouched")
    anna.move(photo, folder, "c.jpg")
    anna.delete(photo)
    anna.cluster.history.RestoreFile(pb.RestoreFileRequest(session_token=anna.token, file_id=photo), timeout=30)
    assert anna.metadata(photo).file.is_favourite
    assert anna.resolve("/best/c.jpg").file.is_favourite

    mark(anna, folder, is_favourite=False)
    assert paths(anna, "ListFavourites") == ["/best/c.jpg"]


def test_a_favourite_in_a_share_is_the_readers_own_and_ends_with_the_share(anna: User) -> None:
    ben, folder = someone(anna.cluster), anna.mkdir("family")
    photo = add(anna, "a.jpg", folder=folder)
    with refused("NOT_FOUND"):
        mark(ben, photo)
    share = anna.share(folder, ben.email, "read")
    mark(ben, photo)

    (found,) = call(ben, "ListFavourites").found
    assert (found.path, found.permission) == (f"shared:{anna.email}/family/a.jpg", "read")
    assert not anna.metadata(photo).file.is_favourite
    assert paths(anna, "ListFavourites") == []
    anna.unshare(share)
    assert paths(ben, "ListFavourites") == []


def test_shell_and_library_find_without_accents_and_list_in_natural_order(user: User, tmp_path: Path) -> None:
    names = ["reçu 2", "Reçu 10", "RECU 100"]
    folder = user.mkdir("f")
    ids = [add(user, name, folder=folder) for name in reversed(names)]
    for entry_id in reversed(ids):
        mark(user, entry_id)
        user.share(entry_id, "somebody@example.org")
        user.link(entry_id)
    person = Person(user.cluster, tmp_path)
    person.is_signed_in_as(user)

    def shown(*words: str) -> list[str]:
        return re.findall("|".join(names), person.here(*words))

    for line in ("ls /f", "ls -l /f", "ls /f/*", "tree /", "find recu", "favourites", "shares", "links"):
        assert shown(*line.split()) == names, line
    with Drive(user.cluster.address, key=user.add_key().key) as drive:
        assert [entry.name for entry in drive.ls("/f")] == names
        assert {entry.name for entry in drive.find(name="REÇU")} == set(names)
    assert user.names(folder) == sorted(names), "the order that programs rely on"
    with refused("INVALID_ARGUMENT"):
        call(user, "ListFiles", natural_order=True, name_prefix="r")
    delete_on_one_day(user, ids[::-1])
    assert shown("trash") == names


def test_shell_and_library_change_and_list_the_same_favourites(user: User, tmp_path: Path) -> None:
    person = Person(user.cluster, tmp_path)
    person.is_signed_in_as(user)
    add(user, "a.jpg", folder=user.mkdir("best"))
    assert "/best/a.jpg is in your favourites." in person.here("favourites", "best", "best/*.jpg")
    with Drive(user.cluster.address, key=user.add_key().key) as drive:
        assert [one.path for one in drive.favourites()] == ["/best", "/best/a.jpg"]
        drive.set_favourite("/best", enabled=False)
    assert [one["path"] for one in json.loads(person.here("favourites", "--json"))] == ["/best/a.jpg"]
    assert "can't be added to favourites" in person.here("favourites", "/", exit_code=Exit.USAGE)
    person.here("favourites", "--remove", "best/a.jpg")
    assert person.here("favourites") == ""


@pytest.mark.parametrize("fields", [{"since": "March"}, {"before": "2024"}, {"page_token": "x"}, {"page_size": 1001}])
def test_a_wrong_request_for_photos_is_refused(user: User, fields: dict[str, Any]) -> None:
    with refused("INVALID_ARGUMENT"):
        call(user, "ListPhotos", **fields)
