"""Test the server's answer to who can read a file, and the rules that depend on it."""

from __future__ import annotations

import pytest
import requests

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.dav_client import DavClient
from support.clients.file_transfers import new_user
from support.clients.grpc_user import rejected
from support.files.media_files import jpeg

PROMISE = "Other visitors won"


def add_member(owner, folder, name, permission="write"):
    member = new_user(owner.cluster)
    owner.cluster.auth.ChangeName(pb.ChangeNameRequest(session_token=member.token, full_name=name))
    owner.share(folder, member.email, permission)
    member.answer(owner.email)
    return member


def counts(audience):
    return audience.people, audience.public_links, audience.invitation_links


def sources(audience):
    return [(grant.kind, grant.filename) for grant in audience.grants]


def emails(audience):
    return {grant.email for grant in audience.grants}


def moved_out_lines(user):
    request = pb.ListNoticesRequest(session_token=user.token, language="en")
    return [notice.line for notice in user.cluster.history.ListNotices(request).notices if notice.kind == "moved_out"]


def move_between_drives(user, entry_id, folder=""):
    user.cluster.files.MoveFile(
        pb.MoveFileRequest(session_token=user.token, file_id=entry_id, target_folder_id=folder, between_drives=True)
    )


def test_audience_lists_every_way_in_with_its_folder(anna):
    school = anna.mkdir("School")
    maths = anna.mkdir("Maths", school)
    file_id = anna.upload("marks.txt", b"12", folder=maths).file_id
    assert counts(anna.audience(file_id).audience) == (0, 0, 0)

    ben = add_member(anna, school, "Ben Etoa")
    anna.share(file_id, ben.email)
    stranger = new_user(anna.cluster)
    anna.share(maths, stranger.email)
    anna.link(school, access="join_read")
    anna.link(maths)
    anna.link(maths, access="drop")
    anna.link_several(album_id=anna.album("Trip", maths).album_id)
    anna.album("Unshared", file_id)

    audience = anna.audience(file_id).audience
    assert counts(audience) == (2, 2, 1)
    assert sorted(sources(audience)) == [
        ("album_link", "Maths"),
        ("invitation_link", "School"),
        ("invited", "Maths"),
        ("member", "School"),
        ("member", "marks.txt"),
        ("public_link", "Maths"),
    ]
    names = {grant.email: grant.full_name for grant in audience.grants if grant.email}
    assert names == {ben.email: "Ben Etoa", stranger.email: ""}
    stranger.answer(anna.email, "block")
    anna.share(maths, stranger.email)
    assert anna.audience(file_id).audience == audience


def test_audience_of_folder_includes_what_is_shared_inside_but_not_beside_or_deleted(anna):
    top = anna.mkdir("Top")
    deep, deleted = anna.mkdir("Deep", anna.mkdir("Middle", top)), anna.mkdir("Deleted", top)
    add_member(anna, deep, "Ben")
    for folder in (deep, deleted, anna.mkdir("Beside")):
        anna.link(folder)
    anna.delete(deleted)
    anna.link_several(*(anna.upload(name, b"x", folder=deep).file_id for name in "ab"))
    report = anna.audience(top)
    assert counts(report.audience) == (0, 0, 0)
    assert sources(report.inside) == [("member", "Deep"), ("public_link", "Deep"), ("album_link", "Deep")]
    assert not report.has_file_request
    anna.link(deep, access="drop")
    assert anna.audience(top).has_file_request
    assert anna.audience(album_id=anna.album("All", top).album_id).has_file_request


def test_member_gets_counts_and_nothing_about_folders_above(anna):
    secret = anna.mkdir("Secret")
    team = anna.mkdir("Team", secret)
    ben, cleo = add_member(anna, team, "Ben"), add_member(anna, secret, "Cleo")
    anna.link(secret, label="For the bank")
    anna.link(team, access="drop")
    report = ben.audience(team)
    assert counts(report.audience) == (2, 1, 0)
    assert [(grant.kind, grant.email) for grant in report.audience.grants] == [("owner", anna.email)]
    assert not report.has_file_request
    told = str(report) + str(ben.preview_access("move", anna.mkdir("Plans", team)))
    assert not [word for word in ("Secret", secret, cleo.email, "Cleo", "bank") if word in told]
    with rejected("NOT_FOUND"):
        ben.audience(secret)
    with rejected("NOT_FOUND"):
        ben.audience(team, anna.mkdir("Beside", secret))

    request = pb.ResolvePathRequest(session_token=ben.token, folder_id=team, with_members=True)
    assert anna.cluster.files.ResolvePath(request).audience == pb.Audience(people=2, public_links=1)

    # Sharing with Cleo doesn't let Ben work out whether she's a member.
    own = ben.mkdir("Own")
    ben.share(own, cleo.email)
    change = ben.preview_access("move", own, to=team)
    assert (change.gained.people, change.lost.people) == (2, 1)


def test_move_preview_names_only_those_who_gain_or_lose_access(anna):
    office, family = anna.mkdir("Office"), anna.mkdir("Family")
    plans = anna.mkdir("Plans", office)
    ben, cleo, dan = (add_member(anna, office, name) for name in ("Ben", "Cleo", "Dan"))
    anna.share(family, ben.email)
    anna.share(plans, cleo.email)
    anna.link(family)

    change = anna.preview_access("move", plans, to=family)
    assert (counts(change.gained), emails(change.lost)) == ((0, 1, 0), {dan.email})
    assert not change.changes_owner
    change = anna.preview_access("copy", plans, to=family)
    assert (counts(change.gained), counts(change.lost)) == ((0, 1, 0), (0, 0, 0))
    change = anna.preview_access("move", plans, to=anna.mkdir("Archive", office))
    assert (counts(change.gained), counts(change.lost)) == ((0, 0, 0), (0, 0, 0))
    # One of the two is new to Ben, although he can already read the other.
    assert emails(anna.preview_access("move", plans, anna.mkdir("Diary"), to=family).gained) == {ben.email, ""}
    with rejected("INVALID_ARGUMENT"):
        anna.preview_access("rename", plans)


def test_move_preview_between_drives_includes_inner_shares_and_own_albums(anna):
    office = anna.mkdir("Office")
    plans = anna.mkdir("Plans", office)
    ben = add_member(anna, office, "Ben")
    add_member(anna, anna.mkdir("Inner", plans), "Cleo")
    anna.album("Private", plans)
    change = ben.preview_access("move", plans)
    assert (counts(change.gained), counts(change.lost)) == ((0, 0, 0), (2, 0, 0))
    assert (change.changes_owner, change.leaves_albums) == (True, False)

    trip = ben.mkdir("Trip")
    ben.share(trip, anna.email)
    change = ben.preview_access("move", trip, to=office)
    assert (emails(change.gained), change.lost.people, change.leaves_albums) == ({anna.email}, 0, False)
    ben.album("Kribi", ben.upload("a.jpg", b"x", folder=trip).file_id)
    assert ben.preview_access("move", trip, to=office).leaves_albums
    assert not ben.preview_access("move", trip, to=ben.mkdir("Old")).leaves_albums


def test_restore_preview_says_who_gets_access_again(anna):
    office, later = anna.mkdir("Office"), anna.mkdir("Later")
    ben = add_member(anna, office, "Ben")
    shared, displaced, linked = anna.mkdir("Shared", office), anna.mkdir("Displaced", later), anna.mkdir("Linked")
    anna.link(anna.mkdir("Inner", linked))
    for entry_id in (shared, displaced, linked):
        anna.delete(entry_id)
    anna.link(later, access="join_read")
    assert emails(anna.preview_access("restore", shared).gained) == {ben.email}
    assert counts(anna.preview_access("restore", displaced).gained) == (0, 0, 0)
    assert counts(anna.preview_access("restore", linked).gained) == (0, 1, 0)
    assert counts(anna.preview_access("restore").gained) == (1, 1, 0)
    assert counts(ben.preview_access("restore", linked).gained) == (0, 0, 0)


def test_upload_page_only_promises_privacy_while_no_one_else_can_read(anna):
    school = anna.mkdir("School")
    homework = anna.mkdir("Homework", school)
    anna.link(anna.mkdir("Examples", homework))
    url = anna.link(homework, access="drop").url
    assert PROMISE in requests.get(url).text
    anna.share(school, "pupil@example.org")
    assert PROMISE not in requests.get(url).text
    assert "other people can see the files you send" in requests.get(url).text

    album_id = anna.album("Wedding").album_id
    url = anna.link_several(album_id=album_id, access="drop").url
    assert PROMISE in requests.get(url).text
    anna.link_several(album_id=album_id)
    assert PROMISE not in requests.get(url).text


def test_album_with_upload_only_link_counts_as_file_request(anna):
    album_id = anna.album("Wedding").album_id
    assert not anna.audience(album_id=album_id).has_file_request
    anna.link_several(album_id=album_id, access="drop")
    assert anna.audience(album_id=album_id).has_file_request


def test_kept_duplicate_does_not_join_album_that_has_link(anna):
    deleted_id, kept_id = (anna.upload(name, b"same").file_id for name in ("Poster.jpg", "Before I resign.jpg"))
    url = anna.link_several(album_id=anna.album("Public", deleted_id).album_id).url
    request = pb.TrashDuplicateRequest(session_token=anna.token, file_id=deleted_id, kept_file_id=kept_id)
    response = anna.cluster.storage.TrashDuplicate(request)
    assert counts(anna.audience(kept_id).audience) == (0, 0, 0)
    assert "resign" not in requests.get(url).text
    assert response.leaves_linked_album
    anna.cluster.history.RestoreFile(pb.RestoreFileRequest(session_token=anna.token, file_id=deleted_id))
    assert counts(anna.audience(deleted_id).audience) == (0, 1, 0)


def test_imported_caption_is_withheld_from_copy_that_more_people_can_open(anna):
    photos, office, public = (anna.mkdir(name) for name in ("Photos", "Office", "Public"))
    partner = add_member(anna, photos, "Ben")
    anna.share(public, partner.email)
    anna.link(public)
    add_member(anna, office, "Cleo")
    file_ids = [anna.upload("a.jpg", jpeg(), folder=folder).file_id for folder in (photos, public, office)]
    captions = [pb.PhotoCaption(file_id=file_id, people=["Ada"]) for file_id in file_ids]
    request = pb.SetCaptionsRequest(session_token=anna.token, captions=captions, import_folder="Photos")
    assert anna.cluster.files.SetCaptions(request).withheld_ids == file_ids[2:]
    lookups = [pb.GetPhotoDetailsRequest(session_token=anna.token, file_id=file_id) for file_id in file_ids]
    assert [list(anna.cluster.files.GetPhotoDetails(one).caption.people) for one in lookups] == [["Ada"], ["Ada"], []]


def test_folder_key_learns_no_names_and_nothing_outside_its_folder(anna):
    secret = anna.mkdir("Secret")
    team = anna.mkdir("Team", secret)
    add_member(anna, secret, "Cleo")
    key = anna.add_key(folder="/Secret/Team").key
    with rejected("PERMISSION_DENIED"):
        anna.cluster.sharing.GetAudience(pb.GetAudienceRequest(session_token=key, file_ids=[team]))
    with rejected("PERMISSION_DENIED"):
        anna.cluster.sharing.PreviewAccessChange(pb.PreviewAccessChangeRequest(session_token=key, action="restore"))
    resolve = anna.cluster.files.ResolvePath
    assert resolve(pb.ResolvePathRequest(session_token=key, with_members=True)).audience == pb.Audience(people=1)
    with rejected("NOT_FOUND"):
        resolve(pb.ResolvePathRequest(session_token=key, folder_id=secret, with_members=True))


@pytest.mark.parametrize("protocol", ["grpc", "webdav"])
def test_owner_is_notified_when_member_moves_items_to_own_drive(anna, protocol):
    office = anna.mkdir("Office")
    ben = add_member(anna, office, "Ben")
    ben.upload("b", b"older")
    dav = DavClient(ben)
    expected = [f"{ben.email}: /Office/a", f"{ben.email}: 2 items from /Office"]
    for name, line in zip("ab", expected, strict=True):
        file_id = anna.upload(name, b"x", folder=office).file_id
        if protocol == "grpc":
            move_between_drives(ben, file_id, ben.mkdir(f"Kept {name}"))
        else:
            dav("MOVE", f"/shared/{anna.email}/Office/{name}", 204 if name == "b" else 201, to=f"/{name}")
        assert anna.names(office) == []
        assert moved_out_lines(anna) == [line]


def test_owner_is_only_notified_of_members_moves_that_take_access_away(anna):
    office, private = anna.mkdir("Office"), anna.mkdir("Two of us")
    ben = add_member(anna, office, "Ben")
    add_member(anna, office, "Cleo")
    anna.share(private, ben.email, "write")
    plans = anna.mkdir("Plans", office)
    ben.move(plans, anna.mkdir("Archive", office))
    anna.move(plans, private)
    ben.move(plans, office)
    assert moved_out_lines(anna) == []
    ben.move(plans, private)
    assert moved_out_lines(anna) == [f"{ben.email}: /Office/Plans"]
