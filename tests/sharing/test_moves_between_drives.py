"""Test that a move to another drive is treated as a move, rather than as a copy and a deletion, in every protocol."""

from __future__ import annotations

import pytest

from cloudgrpc.core.accounts import notifications
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.app_client import SyncAppClient
from support.clients.dav_client import DavClient
from support.clients.file_transfers import new_user
from support.clients.grpc_user import CALL_S


@pytest.fixture
def shared(anna):
    return anna.mkdir("Class")


@pytest.fixture
def ben(anna, shared):
    member = new_user(anna.cluster)
    anna.share(shared, member.email, "write")
    member.answer(anna.email)
    return member


def star(user, *entry_ids):
    for entry_id in entry_ids:
        request = pb.SetFavouriteRequest(session_token=user.token, file_id=entry_id, is_favourite=True)
        user.cluster.files.SetFavourite(request, timeout=CALL_S)


def list_starred(user):
    found = user.cluster.files.ListFavourites(pb.ListFavouritesRequest(session_token=user.token), timeout=CALL_S).found
    return {one.file.file_id or one.folder.folder_id for one in found}


def find_file(user, folder, path):
    return user.resolve(path, folder).file.file_id


def report_changes(user):
    user.cluster.change("UPDATE job SET due_at = 0 WHERE kind = 'mass_change'")
    user.cluster.run_round("rewinds")
    (report,) = user.storage().mass_deletions
    return report


def restore(user, report):
    request = pb.RestoreSinceRequest(session_token=user.token, since=report.since, key_id=report.key_id)
    user.cluster.history.RestoreSince(request, timeout=CALL_S)


def read_alert(user):
    query = f"SELECT facts FROM listed_notice JOIN account USING (account_id) WHERE email = '{user.email}'"
    ((facts,),) = user.cluster.rows(f"{query} AND kind = 'mass_deletion'")
    return str(notifications.from_stored("mass_deletion", facts))


@pytest.mark.parametrize("protocol", ["gRPC", "WebDAV", "sync app"])
def test_favourites_follow_move_for_everyone_who_can_see_copy(anna, ben, shared, protocol):
    trip = ben.mkdir("Trip")
    photo, other = (ben.upload(name, b"x", folder=trip).file_id for name in ("a.jpg", "b.jpg"))
    outsider = new_user(anna.cluster)
    for reader in (anna, outsider):
        ben.share(trip, reader.email)
    star(ben, trip, photo)
    star(anna, other)
    star(outsider, photo)

    if protocol == "gRPC":
        request = pb.MoveFileRequest(
            session_token=ben.token, file_id=trip, target_folder_id=shared, between_drives=True
        )
        ben.cluster.files.MoveFile(request, timeout=CALL_S)
    else:
        client = DavClient(ben) if protocol == "WebDAV" else SyncAppClient(ben, for_device=True)
        client("MOVE", "/Trip", 201, to=f"/shared/{anna.email}/Class/Trip")

    assert list_starred(ben) == {anna.resolve("/Class/Trip").folder.folder_id, find_file(anna, shared, "/Trip/a.jpg")}
    assert list_starred(anna) == {find_file(anna, shared, "/Trip/b.jpg")}
    anna.share(shared, outsider.email)
    assert list_starred(outsider) == set()


def test_favourite_follows_move_over_existing_file_but_not_copy(anna, ben, shared):
    existing = anna.upload("a.txt", b"old", folder=shared).file_id
    star(ben, ben.upload("a.txt", b"new").file_id)
    dav = DavClient(ben)
    dav("COPY", "/a.txt", 201, to=f"/shared/{anna.email}/Class/copy.txt")
    dav("MOVE", "/a.txt", 204, to=f"/shared/{anna.email}/Class/a.txt")
    assert list_starred(ben) == {existing}


def test_mass_move_is_reported_as_move_and_restoring_makes_no_duplicates(anna, ben, shared):
    dav = DavClient(ben)
    for number in range(12):
        ben.upload(f"{number}.txt", b"x")
        dav("MOVE", f"/{number}.txt", 201, to=f"/shared/{anna.email}/Class/{number}.txt")
    report = report_changes(ben)
    assert (report.entries, report.moved_to, report.is_all_moved) == (12, ["Class"], True)
    assert read_alert(ben).endswith(f"(12 B), moved to a folder that {anna.email} shares with you")

    ben.upload("deleted.txt", b"x")
    dav("DELETE", "/deleted.txt", 204)
    report = report_changes(ben)
    assert (report.entries, report.moved_to, report.is_all_moved) == (13, ["Class"], False)
    restore(ben, report)
    assert ben.names() == ["deleted.txt"]

    # Without the share, the originals are all that Ben has.
    anna.unshare(file_id=shared, email=ben.email)
    report = report_changes(ben)
    assert (report.moved_to, report.is_all_moved) == ([], False)
    restore(ben, report)
    assert len(ben.names()) == 13


def test_mass_move_out_of_share_can_be_restored_by_its_owner(anna, ben, shared):
    marks = anna.mkdir("Marks", shared)
    for number in range(12):
        anna.upload(f"{number}.txt", b"x", folder=marks)
    DavClient(ben)("MOVE", f"/shared/{anna.email}/Class/Marks", 201, to="/Marks")
    report = report_changes(anna)
    assert (report.device, report.entries, report.moved_to) == (ben.email, 13, [])
    restore(anna, report)
    assert len(anna.names(marks)) == 12
