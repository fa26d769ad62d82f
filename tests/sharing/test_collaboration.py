"""Test collaboration in a shared folder: authors, folder history, trash, address lists and invitation links."""

from __future__ import annotations

import json

import pytest
import requests

from cloudgrpc.core.accounts.email_priority import OLD
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin
from support.clients.app_client import SyncAppClient
from support.clients.dav_client import DavClient
from support.clients.file_transfers import new_user
from support.clients.grpc_user import CALL_S, rejected

MANY = 100_000_000


@pytest.fixture
def folder(anna):
    return anna.mkdir("Class", anna.mkdir("Private"))


@pytest.fixture
def ben(anna, folder):
    member = new_user(anna.cluster)
    anna.share(folder, member.email, "write")
    return member


def folder_history(user, folder):
    """Return a folder's history, oldest first."""
    return [
        (*filter(None, json.loads(item.details).values()), item.by_email) for item in reversed(user.history(folder))
    ]


def list_trash(user, size=0):
    request, paths = pb.ListTrashRequest(session_token=user.token, page_size=size), []
    while True:
        page = user.cluster.history.ListTrash(request)
        paths += [item.path for item in page.entries]
        if not page.next_page_token:
            return paths
        request.page_token = page.next_page_token


def restore(user, entry_id, **options):
    request = pb.RestoreFileRequest(session_token=user.token, file_id=entry_id, **options)
    return user.cluster.history.RestoreFile(request).path


def copy(user, **fields):
    return user.cluster.files.CopyFile(pb.CopyFileRequest(session_token=user.token, **fields))


def version_authors(user, file_id):
    response = user.cluster.history.ListVersions(pb.ListVersionsRequest(session_token=user.token, file_id=file_id))
    return [item.made_by_email for item in response.versions]


def test_folder_history_shows_members_all_changes_inside_and_none_outside(anna, ben, folder):
    reader = new_user(anna.cluster)
    anna.share(folder, reader.email)
    outside = anna.upload("salaries", b"1").file_id
    notes = ben.upload("notes", b"1", folder=folder).file_id
    anna.upload("notes", b"2", folder=folder)
    week = ben.mkdir("week", folder)
    ben.move(notes, week)
    ben.move(notes, week, "minutes")
    ben.delete(notes)
    restore(ben, notes)
    anna.move(outside, folder, "plan")
    anna.move(notes, "", "evidence")
    anna.upload("evidence", b"3")
    anna.move(folder, "", "Class 2")
    expected = [
        ("added", "notes", ben.email),
        ("changed", "notes", anna.email),
        ("added", "week", ben.email),
        ("moved", "week/notes", "notes", ben.email),
        ("renamed", "week/minutes", "week/notes", ben.email),
        ("deleted", "week/minutes", ben.email),
        ("restored", "week/minutes", ben.email),
        ("moved_in", "plan", anna.email),
        ("moved_out", "week/minutes", anna.email),
    ]
    assert folder_history(reader, folder) == folder_history(anna, folder) == expected
    assert folder_history(reader, week)[0] == ("moved_in", "notes", ben.email)
    assert not [word for word in ("Private", "salaries", "evidence") if word in str(reader.history(folder))]
    with rejected("NOT_FOUND"):
        new_user(anna.cluster).history(folder)


def test_folder_moved_into_share_does_not_reveal_its_history(anna, ben, folder):
    other = anna.mkdir("other")
    anna.delete(anna.upload("secret", b"1", folder=other).file_id)
    anna.move(anna.upload("dismiss ben", b"1", folder=other).file_id, other, "plan")
    anna.move(anna.upload("notes", b"1", folder=folder).file_id, other, "evidence")
    anna.delete(anna.resolve("/other/evidence").file.file_id)
    anna.move(other, folder)
    assert [item[:2] for item in folder_history(ben, folder)] == [
        ("added", "notes"),
        ("moved_out", "notes"),
        ("moved_in", "other"),
    ]
    ben.mkdir("week", other)
    assert folder_history(ben, other) == [("added", "plan", anna.email), ("added", "week", ben.email)]
    assert len(folder_history(anna, other)) == 7


def test_folder_history_before_share_only_shows_existing_entries(anna, folder):
    anna.move(anna.upload("dismiss ben", b"1", folder=folder).file_id, folder, "plan")
    anna.delete(anna.upload("salaries", b"1", folder=folder).file_id, permanent=True)
    late = new_user(anna.cluster)
    anna.share(folder, late.email)
    assert folder_history(late, folder) == [("added", "plan", anna.email)]
    assert len(folder_history(anna, folder)) == 4


def test_folder_history_pagination_returns_every_event(anna, ben, folder):
    for name in "abcde":
        anna.mkdir(name, folder)
        anna.mkdir(name)
    request, paths = pb.ListHistoryRequest(session_token=ben.token, folder_id=folder, page_size=2), []
    for _ in range(3):
        page = anna.cluster.history.ListHistory(request)
        paths += [json.loads(item.details)["path"] for item in page.entries]
        request.page_token = page.next_page_token
    assert (paths, request.page_token) == (list("edcba"), "")


def test_save_via_temporary_file_is_one_change_by_its_author(anna, ben, folder):
    notes, dav, top = (
        anna.upload("notes.docx", b"1", folder=folder).file_id,
        DavClient(ben),
        f"/shared/{anna.email}/Class",
    )
    dav("PUT", f"{top}/~WRD0000.tmp", 201, b"2")
    dav("MOVE", f"{top}/notes.docx", 201, to=f"{top}/~WRL0001.tmp")
    dav("MOVE", f"{top}/~WRD0000.tmp", 201, to=f"{top}/notes.docx")
    dav("DELETE", f"{top}/~WRL0001.tmp", 204)
    assert folder_history(anna, folder)[1:] == [("changed", "notes.docx", ben.email)]
    assert version_authors(anna, notes) == [ben.email, anna.email]


def test_visitor_upload_is_not_attributed_to_owner(anna, ben, folder):
    url = anna.link(folder, access="drop").url
    requests.post(url, files={"files": ("bill", b"1")}, timeout=CALL_S).raise_for_status()
    assert folder_history(ben, folder) == [("added", "bill", "")]


def test_listing_shows_authors_and_omits_email_of_removed_account(anna, ben, folder):
    anna.upload("notes", b"1", folder=folder)
    notes = ben.upload("notes", b"2", folder=folder).file_id
    request = pb.ListFilesRequest(session_token=anna.token, folder_id=folder, with_authors=True)
    assert [item.made_by_email for item in anna.cluster.files.ListFiles(request).files] == [ben.email]
    page = requests.get(anna.link(folder).url, timeout=CALL_S).text
    assert "notes" in page
    assert "@example.org" not in page
    admin(anna.cluster, "user", "remove", ben.email, "--permanent", "--yes")
    assert version_authors(anna, notes) == ["", anna.email]
    assert folder_history(anna, folder)[-1] == ("changed", "notes", "")


def test_members_can_restore_own_deletions_but_not_delete_permanently(anna, ben, folder):
    notes, plan = (anna.upload(name, b"1", folder=folder).file_id for name in ("notes", "plan"))
    ben.delete(ben.upload("own 1", b"1").file_id)
    ben.delete(notes)
    anna.delete(plan)
    ben.delete(ben.upload("own 2", b"1").file_id)
    shared_path = f"shared:{anna.email}/Class/notes"
    assert list_trash(ben) == list_trash(ben, 1) == ["/own 2", shared_path, "/own 1"]
    assert list_trash(anna) == ["/Private/Class/plan", "/Private/Class/notes"]
    with rejected("NOT_FOUND", "not_in_trash"):
        restore(ben, plan)
    with rejected("NOT_FOUND"):
        ben.delete(notes, permanent=True)
    with rejected("PERMISSION_DENIED", "other_drive"):
        restore(ben, notes, target_folder_id="")
    anna.cluster.history.EmptyTrash(pb.EmptyTrashRequest(session_token=ben.token))
    assert restore(ben, notes) == shared_path
    anna.delete(notes)
    assert list_trash(ben) == []


def test_member_without_write_permission_cannot_restore(anna, ben, folder):
    ben.delete(ben.upload("own", b"1").file_id)
    ben.delete(notes := anna.upload("notes", b"1", folder=folder).file_id)
    anna.share(folder, ben.email, "read")
    assert list_trash(ben, 1) == ["/own"]
    with rejected("NOT_FOUND", "not_in_trash"):
        restore(ben, notes, make_room=True)


def test_member_can_restore_file_and_parent_folder_deleted_after_it(anna, ben, folder):
    week = anna.mkdir("week", folder)
    ben.delete(anna.upload("notes", b"1", folder=week).file_id)
    ben.delete(week)
    assert list_trash(ben) == [f"shared:{anna.email}/Class/week{rest}" for rest in ("", "/notes")]
    request = pb.RestoreSinceRequest(session_token=ben.token, since="2000-01-01T00:00:00Z")
    assert anna.cluster.history.RestoreSince(request).restored == 2
    assert anna.names(week) == ["notes"]


def test_quota_error_tells_member_it_is_the_owners_quota(anna, ben, folder):
    with rejected("RESOURCE_EXHAUSTED", "quota_exceeded") as errors:
        ben.begin("film", anna.quota() + 1, folder)
    assert f"their owner's storage ({anna.email}), not yours" in str(errors[0])
    assert "owner" in errors[0].advice
    with rejected("RESOURCE_EXHAUSTED", "quota_exceeded") as errors:
        anna.begin("film", anna.quota() + 1, folder)
    assert "owner" not in f"{errors[0]} {errors[0].advice}"


def test_entry_and_version_limit_errors_tell_member_the_limit_is_the_owners(anna, ben, folder):
    notes = anna.upload("notes", b"1", folder=folder).file_id
    counters = f"UPDATE account SET {{}} WHERE account_id = '{anna.user_id}'"
    anna.cluster.change(
        counters.format(f"entry_count = entry_count + {MANY}, version_count = version_count + {2 * MANY}")
    )
    for code, attempt in [
        ("too_many_entries", lambda user: user.mkdir("week", folder)),
        ("too_many_entries", lambda user: user.upload("plan", b"1", folder=folder)),
        ("too_many_entries", lambda user: copy(user, file_id=notes, target_folder_id=folder, new_name="plan")),
        ("too_many_versions", lambda user: user.upload("notes", b"2", folder=folder)),
    ]:
        for user in (ben, anna):
            with rejected("RESOURCE_EXHAUSTED", code) as errors:
                attempt(user)
            assert (
                (f"owner's storage ({anna.email})" in str(errors[0])) == ("owner" in errors[0].advice) == (user is ben)
            )
    response = requests.post(anna.link(folder, access="drop").url, files={"files": ("bill", b"1")}, timeout=CALL_S)
    assert (response.ok, anna.email in response.text) == (False, False)
    anna.cluster.change(
        counters.format(f"entry_count = entry_count - {MANY}, version_count = version_count - {2 * MANY}")
    )


def test_root_change_token_tracks_received_shares_but_not_their_contents(anna, folder):
    ben = new_user(anna.cluster)

    def front_page():
        request = pb.ListFilesRequest(session_token=ben.token, with_stamp=True, with_shares=True)
        page = anna.cluster.files.ListFiles(request)
        return page.stamp, [item.filename for item in page.newest_shares]

    before = front_page()
    token = anna.share(folder, ben.email)
    ben.answer(anna.email)
    shared = front_page()
    assert (shared[0] != before[0], shared[1]) == (True, ["Class"])
    anna.upload("notes", b"1", folder=folder)
    assert front_page() == shared
    anna.unshare(token)
    assert front_page() == before


def test_share_with_list_reports_recipients_who_were_not_emailed(anna, folder):
    pupils = [f"pupil{n}.{anna.user_id}@example.org" for n in range(OLD.share_mails + 2)]
    anna.cluster.change(f"UPDATE account SET created_at = 1 WHERE account_id = '{anna.user_id}'")
    report = anna.share_with_list(folder, "\n".join([*pupils[:15], anna.email, "carl@gmail"]), notify=True)
    assert (report.shared_with, report.not_understood, report.not_mailed) == (pupils[:15], ["carl@gmail"], [])
    report = anna.share_with_list(folder, ";".join(pupils), notify=True, permission="write")
    assert report.not_mailed == pupils[-2:]
    assert (report.already_members, report.shared_with) == (pupils[:15], pupils[15:])
    assert {item.shared_with_email for item in anna.shares() if item.permission == "write"} == set(pupils[15:])
    mailed = anna.cluster.rows(f"SELECT email FROM notice WHERE line = '{anna.email}: Class'")
    assert sorted(email for (email,) in mailed) == sorted(pupils[:-2])


def test_invitation_link_creates_shares_that_remain_after_it_is_disabled(anna, folder):
    link, ben, late = anna.link(folder, access="join_write"), new_user(anna.cluster), new_user(anna.cluster)
    assert ben.join(link.url) == ben.join(link.url) == anna.join(link.url) == folder
    assert ben.join(anna.link(folder, access="join_read").url) == folder
    assert [(item.shared_with_email, item.permission) for item in anna.shares()] == [(ben.email, "write")]
    assert [item.visits for item in anna.links()] == [0, 1]
    anna.end_link(link.link_id)
    with rejected("NOT_FOUND", "link_ended"):
        late.join(link.url)
    ben.upload("notes", b"1", folder=folder)


def test_invitation_link_never_undoes_reduced_permission(anna, folder):
    ben, link = new_user(anna.cluster), anna.link(folder, access="join_write")
    ben.join(anna.link(folder, access="join_read").url)
    ben.join(link.url)
    assert [item.permission for item in anna.shares()] == ["write"]
    token = anna.share(folder, ben.email, "read")
    ben.join(link.url)
    ben.join(anna.link(folder, access="join_write").url)
    assert [item.permission for item in anna.shares()] == ["read"]
    ben.unshare(token)
    ben.join(link.url)
    ben.join(link.url)
    assert [item.permission for item in anna.shares()] == ["read"]


def test_invitation_links_reject_only_removed_members(anna, folder):
    ben, newcomer = new_user(anna.cluster), f"new.{anna.email}"
    inner = anna.mkdir("Inside", folder)
    link, inside, other = (anna.link(each, access="join_write").url for each in (folder, inner, anna.mkdir("Other")))
    ben.join(link)
    anna.unshare(file_id=folder, email=ben.email, preview=True)
    ben.unshare(anna.shares()[0].share_token)
    ben.join(link)
    anna.share(folder, newcomer)
    for email in (ben.email, newcomer):
        anna.unshare(file_id=folder, email=email)
    anna.move(inner, "")
    for user, url in [(ben, link), (ben, inside), (anna.cluster.enroll(newcomer), link)]:
        with rejected("NOT_FOUND", "removed_from_folder"):
            user.join(url)
    assert not anna.shares()
    assert new_user(anna.cluster).join(link) == folder
    ben.join(other)
    anna.unshare(email=ben.email, scope="everything")
    for url in (other, anna.link(anna.mkdir("Later"), access="join_read").url):
        with rejected("NOT_FOUND", "removed_from_folder"):
            ben.join(url)


@pytest.mark.parametrize("change", ["until_at = 1", "is_suspended = TRUE"])
def test_expired_or_suspended_invitation_is_rejected(anna, folder, change):
    link = anna.link(folder, access="join_read")
    anna.cluster.change(f"UPDATE link SET {change} WHERE link_id = '{link.link_id}'")
    with rejected("NOT_FOUND", "link_ended"):
        new_user(anna.cluster).join(link.url)


def test_invitations_and_public_links_are_not_interchangeable(anna, folder):
    invitation, public = anna.link(folder, access="join_write"), anna.link(folder)
    assert requests.get(invitation.url.replace("/join#", "/s/"), timeout=CALL_S).status_code == 404
    assert [
        item["url"] for item in SyncAppClient(anna, for_device=True).ocs("GET", "/apps/files_sharing/api/v1/shares")
    ] == [public.url]
    with rejected("NOT_FOUND", "link_ended"):
        new_user(anna.cluster).join(public.url)
    for link, change in [(public, {"access": "join_read"}), (invitation, {"access": "read"})]:
        with rejected("INVALID_ARGUMENT"):
            anna.change_link(link.link_id, **change)
    with rejected("INVALID_ARGUMENT"):
        anna.change_link(invitation.link_id, password="would protect nothing")
    token = invitation.url.partition("#")[2]
    assert token not in str([anna.history(), anna.cluster.rows("SELECT * FROM link")])
