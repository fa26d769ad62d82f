"""Test collaboration in a shared folder: authors, folder history, trash, address lists and invitation links."""

from __future__ import annotations

import json

import pytest
import requests

from cloudgrpc.core.accounts.mail_order import OLD
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin
from support.clients.app_client import App
from support.clients.dav_client import Dav
from support.clients.file_transfers import someone
from support.clients.grpc_user import CALL_S, refused

MANY = 100_000_000


@pytest.fixture
def folder(anna):
    return anna.mkdir("Class", anna.mkdir("Private"))


@pytest.fixture
def ben(anna, folder):
    member = someone(anna.cluster)
    anna.share(folder, member.email, "write")
    return member


def changes(user, folder):
    """Return a folder's history, oldest first."""
    return [(*filter(None, json.loads(one.details).values()), one.by_email) for one in reversed(user.history(folder))]


def trash(user, size=0):
    request, found = pb.ListTrashRequest(session_token=user.token, page_size=size), []
    while True:
        page = user.cluster.history.ListTrash(request)
        found += [one.path for one in page.entries]
        if not page.next_page_token:
            return found
        request.page_token = page.next_page_token


def restore(user, entry_id, **options):
    request = pb.RestoreFileRequest(session_token=user.token, file_id=entry_id, **options)
    return user.cluster.history.RestoreFile(request).path


def copy(user, **fields):
    return user.cluster.files.CopyFile(pb.CopyFileRequest(session_token=user.token, **fields))


def authors(user, file_id):
    found = user.cluster.history.ListVersions(pb.ListVersionsRequest(session_token=user.token, file_id=file_id))
    return [one.made_by_email for one in found.versions]


def test_every_member_sees_who_changed_what_in_the_folder_and_nothing_around_it(anna, ben, folder):
    reader = someone(anna.cluster)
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
    assert changes(reader, folder) == changes(anna, folder) == expected
    assert changes(reader, week)[0] == ("moved_in", "notes", ben.email)
    assert not [word for word in ("Private", "salaries", "evidence") if word in str(reader.history(folder))]
    with refused("NOT_FOUND"):
        someone(anna.cluster).history(folder)


def test_a_folder_that_is_moved_in_brings_no_history(anna, ben, folder):
    other = anna.mkdir("other")
    anna.delete(anna.upload("secret", b"1", folder=other).file_id)
    anna.move(anna.upload("dismiss ben", b"1", folder=other).file_id, other, "plan")
    anna.move(anna.upload("notes", b"1", folder=folder).file_id, other, "evidence")
    anna.delete(anna.resolve("/other/evidence").file.file_id)
    anna.move(other, folder)
    assert [one[:2] for one in changes(ben, folder)] == [
        ("added", "notes"),
        ("moved_out", "notes"),
        ("moved_in", "other"),
    ]
    ben.mkdir("week", other)
    assert changes(ben, other) == [("added", "plan", anna.email), ("added", "week", ben.email)]
    assert len(changes(anna, other)) == 7


def test_of_the_time_before_their_share_members_see_only_what_is_still_there(anna, folder):
    anna.move(anna.upload("dismiss ben", b"1", folder=folder).file_id, folder, "plan")
    anna.delete(anna.upload("salaries", b"1", folder=folder).file_id, permanent=True)
    late = someone(anna.cluster)
    anna.share(folder, late.email)
    assert changes(late, folder) == [("added", "plan", anna.email)]
    assert len(changes(anna, folder)) == 4


def test_the_pages_of_a_folders_history_miss_nothing(anna, ben, folder):
    for name in "abcde":
        anna.mkdir(name, folder)
        anna.mkdir(name)
    request, found = pb.ListHistoryRequest(session_token=ben.token, folder_id=folder, page_size=2), []
    for _ in range(3):
        page = anna.cluster.history.ListHistory(request)
        found += [json.loads(one.details)["path"] for one in page.entries]
        request.page_token = page.next_page_token
    assert (found, request.page_token) == (list("edcba"), "")


def test_a_programs_save_is_one_change_by_its_author(anna, ben, folder):
    notes, dav, top = anna.upload("notes.docx", b"1", folder=folder).file_id, Dav(ben), f"/shared/{anna.email}/Class"
    dav("PUT", f"{top}/~WRD0000.tmp", 201, b"2")
    dav("MOVE", f"{top}/notes.docx", 201, to=f"{top}/~WRL0001.tmp")
    dav("MOVE", f"{top}/~WRD0000.tmp", 201, to=f"{top}/notes.docx")
    dav("DELETE", f"{top}/~WRL0001.tmp", 204)
    assert changes(anna, folder)[1:] == [("changed", "notes.docx", ben.email)]
    assert authors(anna, notes) == [ben.email, anna.email]


def test_a_file_that_a_visitor_sends_is_not_the_owners_work(anna, ben, folder):
    url = anna.link(folder, access="drop").url
    requests.post(url, files={"files": ("bill", b"1")}, timeout=CALL_S).raise_for_status()
    assert changes(ben, folder) == [("added", "bill", "")]


def test_a_list_names_authors_and_a_removed_account_leaves_no_address(anna, ben, folder):
    anna.upload("notes", b"1", folder=folder)
    notes = ben.upload("notes", b"2", folder=folder).file_id
    request = pb.ListFilesRequest(session_token=anna.token, folder_id=folder, with_authors=True)
    assert [one.made_by_email for one in anna.cluster.files.ListFiles(request).files] == [ben.email]
    page = requests.get(anna.link(folder).url, timeout=CALL_S).text
    assert "notes" in page
    assert "@example.org" not in page
    admin(anna.cluster, "user", "remove", ben.email, "--yes")
    assert authors(anna, notes) == ["", anna.email]
    assert changes(anna, folder)[-1] == ("changed", "notes", "")


def test_members_restore_what_they_deleted_and_only_the_owner_deletes_it_permanently(anna, ben, folder):
    notes, plan = (anna.upload(name, b"1", folder=folder).file_id for name in ("notes", "plan"))
    ben.delete(ben.upload("own 1", b"1").file_id)
    ben.delete(notes)
    anna.delete(plan)
    ben.delete(ben.upload("own 2", b"1").file_id)
    seen = f"shared:{anna.email}/Class/notes"
    assert trash(ben) == trash(ben, 1) == ["/own 2", seen, "/own 1"]
    assert trash(anna) == ["/Private/Class/plan", "/Private/Class/notes"]
    with refused("NOT_FOUND", "not_in_trash"):
        restore(ben, plan)
    with refused("NOT_FOUND"):
        ben.delete(notes, permanent=True)
    with refused("PERMISSION_DENIED", "other_drive"):
        restore(ben, notes, target_folder_id="")
    anna.cluster.history.EmptyTrash(pb.EmptyTrashRequest(session_token=ben.token))
    assert restore(ben, notes) == seen
    anna.delete(notes)
    assert trash(ben) == []


def test_a_member_who_may_no_longer_write_restores_nothing(anna, ben, folder):
    ben.delete(ben.upload("own", b"1").file_id)
    ben.delete(notes := anna.upload("notes", b"1", folder=folder).file_id)
    anna.share(folder, ben.email, "read")
    assert trash(ben, 1) == ["/own"]
    with refused("NOT_FOUND", "not_in_trash"):
        restore(ben, notes, make_room=True)


def test_a_member_restores_a_file_and_the_folder_that_they_deleted_after_it(anna, ben, folder):
    week = anna.mkdir("week", folder)
    ben.delete(anna.upload("notes", b"1", folder=week).file_id)
    ben.delete(week)
    assert trash(ben) == [f"shared:{anna.email}/Class/week{rest}" for rest in ("", "/notes")]
    request = pb.RestoreSinceRequest(session_token=ben.token, since="2000-01-01T00:00:00Z")
    assert anna.cluster.history.RestoreSince(request).restored == 2
    assert anna.names(week) == ["notes"]


def test_a_full_quota_is_named_as_the_owners(anna, ben, folder):
    with refused("RESOURCE_EXHAUSTED", "quota_exceeded") as errors:
        ben.begin("film", anna.quota() + 1, folder)
    assert f"their owner's storage ({anna.email}), not yours" in str(errors[0])
    assert "owner" in errors[0].advice
    with refused("RESOURCE_EXHAUSTED", "quota_exceeded") as errors:
        anna.begin("film", anna.quota() + 1, folder)
    assert "owner" not in f"{errors[0]} {errors[0].advice}"


def test_so_is_a_limit_on_the_number_of_things(anna, ben, folder):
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
            with refused("RESOURCE_EXHAUSTED", code) as errors:
                attempt(user)
            assert (
                (f"owner's storage ({anna.email})" in str(errors[0])) == ("owner" in errors[0].advice) == (user is ben)
            )
    answer = requests.post(anna.link(folder, access="drop").url, files={"files": ("bill", b"1")}, timeout=CALL_S)
    assert (answer.ok, anna.email in answer.text) == (False, False)
    anna.cluster.change(
        counters.format(f"entry_count = entry_count - {MANY}, version_count = version_count - {2 * MANY}")
    )


def test_the_stamp_of_the_root_folder_follows_received_shares_but_not_their_contents(anna, folder):
    ben = someone(anna.cluster)

    def front_page():
        request = pb.ListFilesRequest(session_token=ben.token, with_stamp=True, with_shares=True)
        page = anna.cluster.files.ListFiles(request)
        return page.stamp, [one.filename for one in page.newest_shares]

    before = front_page()
    token = anna.share(folder, ben.email)
    ben.answer(anna.email)
    shared = front_page()
    assert (shared[0] != before[0], shared[1]) == (True, ["Class"])
    anna.upload("notes", b"1", folder=folder)
    assert front_page() == shared
    anna.unshare(token)
    assert front_page() == before


def test_a_class_is_invited_at_once_and_the_report_names_who_got_no_mail(anna, folder):
    pupils = [f"pupil{n}.{anna.user_id}@example.org" for n in range(OLD.share_mails + 2)]
    anna.cluster.change(f"UPDATE account SET created_at = 1 WHERE account_id = '{anna.user_id}'")
    report = anna.share_with_list(folder, "\n".join([*pupils[:15], anna.email, "carl@gmail"]), notify=True)
    assert (report.shared_with, report.not_understood, report.not_mailed) == (pupils[:15], ["carl@gmail"], [])
    report = anna.share_with_list(folder, ";".join(pupils), notify=True, permission="write")
    assert report.not_mailed == pupils[-2:]
    assert {(one.shared_with_email, one.permission) for one in anna.shares()} == {(one, "write") for one in pupils}
    mailed = anna.cluster.rows(f"SELECT email FROM notice WHERE line = '{anna.email}: Class'")
    assert sorted(email for (email,) in mailed) == sorted(pupils[:-2])


def test_an_invitation_link_gives_shares_until_it_ends_and_they_stay(anna, folder):
    link, ben, late = anna.link(folder, access="join_write"), someone(anna.cluster), someone(anna.cluster)
    assert ben.join(link.url) == ben.join(link.url) == anna.join(link.url) == folder
    assert ben.join(anna.link(folder, access="join_read").url) == folder
    assert [(one.shared_with_email, one.permission) for one in anna.shares()] == [(ben.email, "write")]
    assert [one.visits for one in anna.links()] == [0, 1]
    anna.end_link(link.link_id)
    with refused("NOT_FOUND", "link_ended"):
        late.join(link.url)
    ben.upload("notes", b"1", folder=folder)


@pytest.mark.parametrize("change", ["until_at = 1", "is_suspended = TRUE"])
def test_an_expired_or_suspended_invitation_admits_nobody(anna, folder, change):
    link = anna.link(folder, access="join_read")
    anna.cluster.change(f"UPDATE link SET {change} WHERE link_id = '{link.link_id}'")
    with refused("NOT_FOUND", "link_ended"):
        someone(anna.cluster).join(link.url)


def test_invitations_and_public_links_never_act_as_each_other(anna, folder):
    invitation, public = anna.link(folder, access="join_write"), anna.link(folder)
    assert requests.get(invitation.url.replace("/join#", "/s/"), timeout=CALL_S).status_code == 404
    assert [one["url"] for one in App(anna, for_device=True).ocs("GET", "/apps/files_sharing/api/v1/shares")] == [
        public.url
    ]
    with refused("NOT_FOUND", "link_ended"):
        someone(anna.cluster).join(public.url)
    for link, change in [(public, {"access": "join_read"}), (invitation, {"access": "read"})]:
        with refused("INVALID_ARGUMENT"):
            anna.change_link(link.link_id, **change)
    with refused("INVALID_ARGUMENT"):
        anna.change_link(invitation.link_id, password="would protect nothing")
    token = invitation.url.partition("#")[2]
    assert token not in str([anna.history(), anna.cluster.rows("SELECT * FROM link")])
