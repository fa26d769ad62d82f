"""Test what members of a shared folder can do from their own drive, and how owners see file request uploads."""

from __future__ import annotations

import pytest
import requests

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.file_transfers import new_user
from support.clients.grpc_user import rejected
from support.files.media_files import jpeg


@pytest.fixture
def ben(anna):
    ben = new_user(anna.cluster)
    anna.cluster.auth.ChangeName(pb.ChangeNameRequest(session_token=ben.token, full_name="Ben Etoa"))
    return ben


@pytest.fixture
def team(anna, ben):
    """Anna's folder /Secret/Team, which Ben can edit."""
    folder = anna.mkdir("Team", anna.mkdir("Secret"))
    anna.share(folder, ben.email, "write")
    ben.answer(anna.email)
    return folder


def list_recent(user, page_size=100, *, with_shares=True):
    request = pb.ListRecentFilesRequest(session_token=user.token, page_size=page_size, with_shares=with_shares)
    found = []
    while True:
        page = user.cluster.files.ListRecentFiles(request)
        found += page.found
        request.page_token = page.next_page_token
        if not page.next_page_token:
            return found


def recent_names(user, *args, **options):
    return [one.file.filename for one in list_recent(user, *args, **options)]


def set_hidden(user, entry_id, *, is_hidden):
    user.cluster.files.SetHidden(
        pb.SetHiddenRequest(session_token=user.token, file_ids=[entry_id], is_hidden=is_hidden)
    )


def test_recent_merges_own_files_with_accepted_shares_only(anna, ben, team):
    inner = anna.mkdir("Inner", team)
    anna.share(inner, ben.email)
    ben.upload("1", b"own")
    ben.upload("2", b"x", folder=team)
    anna.upload("private", b"x")
    anna.upload("3", b"x", folder=inner)
    set_hidden(anna, anna.upload("hidden.jpg", jpeg(), folder=team).file_id, is_hidden=True)
    anna.delete(anna.upload("deleted", b"x", folder=team).file_id)
    ben.upload("4", b"own")
    single = anna.share(anna.upload("5", b"x", folder=anna.resolve("/Secret").folder.folder_id).file_id, ben.email)
    stranger = new_user(anna.cluster)
    stranger.share(stranger.upload("spam", b"x").file_id, ben.email)

    for page_size in (1, 2, 100):
        assert recent_names(ben, page_size) == ["5", "4", "3", "2", "1"]
    assert recent_names(ben, with_shares=False) == ["4", "1"]
    found = list_recent(ben)
    assert "Secret" not in str(found)
    assert (found[0].file.parent_folder_id, found[0].permission) == ("", "read")
    assert found[3].path == f"shared:{anna.email}/Team/2"
    assert (found[3].share_entry_id, found[3].share_entry_name) == (team, "Team")
    anna.unshare(single)
    anna.delete(team)
    assert recent_names(ben) == ["4", "1"]


def test_authors_are_named_to_colleagues_but_not_to_visitors(anna, ben, team):
    file_id = ben.upload("quote.txt", b"x", folder=team).file_id
    listed = anna.cluster.files.ListFiles(
        pb.ListFilesRequest(session_token=anna.token, folder_id=team, with_authors=True)
    )
    versions = anna.cluster.history.ListVersions(pb.ListVersionsRequest(session_token=anna.token, file_id=file_id))
    names = [
        *(file.made_by_name for file in (listed.files[0], list_recent(anna)[0].file, versions.versions[0])),
        *(history[0].by_name for history in (anna.history(team), anna.history())),
    ]
    assert names == ["Ben Etoa"] * 5
    url = anna.link(team).url
    for page in (requests.get(url).text, requests.get(f"{url}/quote.txt").text):
        assert ("quote" in page, "Etoa" in page, ben.email in page) == (True, False, False)


def move(user, entry_id, folder_id):
    request = pb.MoveFileRequest(
        session_token=user.token, file_id=entry_id, target_folder_id=folder_id, between_drives=True
    )
    return user.cluster.files.MoveFile(request)


def test_move_between_drives_copies_and_trashes_together(anna, ben, team):
    drafts = ben.mkdir("Drafts")
    file_id = ben.upload("quote.txt", b"1 500").file_id
    assert move(ben, file_id, drafts).copy_id == ""
    taken = anna.mkdir("Drafts", team)
    with rejected("ALREADY_EXISTS", "name_taken"):
        move(ben, drafts, team)
    assert ben.names(drafts) == ["quote.txt"]

    anna.delete(taken)
    moved = move(ben, drafts, team)
    assert "Secret" not in moved.message
    assert anna.download(anna.resolve("/quote.txt", moved.copy_id).file.file_id) == b"1 500"
    assert [folder.is_deleted for folder in ben.ls(include_deleted=True).folders] == [True]

    anna.share(team, ben.email, "read")
    for entry_id, folder_id in ((moved.copy_id, ""), (ben.upload("other", b"x").file_id, team)):
        with rejected("PERMISSION_DENIED"):
            move(ben, entry_id, folder_id)
    assert (ben.names(), len(ben.ls().folders)) == (["other"], 0)


def send(link, name, data=b"homework"):
    requests.put(link.url, params={"name": name}, data=data).raise_for_status()


def test_photos_sent_to_file_request_stay_out_of_timeline_but_can_be_found(anna):
    def timeline():
        return [
            one.file.filename
            for one in anna.cluster.files.ListPhotos(pb.ListPhotosRequest(session_token=anna.token)).found
        ]

    folder = anna.mkdir("Homework")
    request = anna.link(folder, access="drop")
    anna.upload("board.jpg", jpeg(), folder=folder)
    send(request, "page.jpg", jpeg(seed=1))
    anna.end_link(request.link_id)
    assert timeline() == ["board.jpg"]
    assert recent_names(anna) == ["page.jpg", "board.jpg"]
    assert anna.search(name="page", without_hidden_photos=True) == ["/Homework/page.jpg"]
    set_hidden(anna, anna.resolve("/Homework/page.jpg").file.file_id, is_hidden=False)
    assert sorted(timeline()) == ["board.jpg", "page.jpg"]
    set_hidden(anna, folder, is_hidden=True)
    assert recent_names(anna) == []


def test_received_photo_leaves_recent_and_search_once_owner_hides_it(anna):
    folder = anna.mkdir("Homework")
    request = anna.link(folder, access="drop")
    for seed, name in enumerate(("kept.jpg", "rude.jpg")):
        send(request, name, jpeg(seed=seed))
    set_hidden(anna, anna.resolve("/Homework/rude.jpg").file.file_id, is_hidden=True)
    assert recent_names(anna) == ["kept.jpg"]
    move(anna, anna.resolve("/Homework/kept.jpg").file.file_id, anna.mkdir("Marked"))
    assert anna.search(words="jpg", without_hidden_photos=True) == ["/Marked/kept.jpg"]


def test_burst_of_uploads_is_one_notification_per_folder_until_read(anna):
    def received():
        notices = anna.cluster.history.ListNotices(
            pb.ListNoticesRequest(session_token=anna.token, language="en")
        ).notices
        return {notice.line.partition(" (")[0]: notice.number for notice in notices if notice.kind == "received"}

    maths, french = (anna.link(anna.mkdir(name), access="drop", notify=True) for name in ("Maths", "French"))
    send(maths, "a")
    number = received()["/Maths/a"]
    send(french, "b")
    send(maths, "c")
    send(maths, "d")
    assert list(received()) == ["3 files in /Maths", "/French/b"]
    assert received()["3 files in /Maths"] == number
    anna.cluster.history.ReadNotices(pb.ReadNoticesRequest(session_token=anna.token, numbers=[number]))
    send(maths, "e")
    assert list(received()) == ["/Maths/e", "3 files in /Maths", "/French/b"]


def test_sharing_preview_reports_file_requests_and_indirect_access_to_owner_only(anna, ben, team):
    inner = anna.mkdir("Inner", team)
    secret = anna.resolve("/Secret").folder.folder_id
    assert [anna.preview_sharing(one).is_shared_indirectly for one in (secret, team, inner)] == [False, False, True]
    anna.link(team, access="drop")
    assert [anna.preview_sharing(one).has_file_request for one in (secret, team, inner)] == [True, True, False]
    assert not anna.preview_sharing(secret).has_photos
    with rejected("PERMISSION_DENIED"):
        ben.preview_sharing(team)
    with rejected("NOT_FOUND"):
        ben.preview_sharing(ben.mkdir("Own"), secret)
