"""Test that the gateway makes the private choice when a request doesn't say otherwise."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin
from support.clients.app_client import SyncAppClient
from support.clients.file_transfers import new_user
from support.clients.grpc_user import rejected

if TYPE_CHECKING:
    from support.clients.grpc_user import GrpcUser


def restore(user: GrpcUser, entry_id: str, **options: object) -> str:
    request = pb.RestoreFileRequest(session_token=user.token, file_id=entry_id, **options)
    return user.cluster.history.RestoreFile(request).path


def assert_barred(user: GrpcUser, url: str) -> None:
    with rejected("NOT_FOUND", "removed_from_folder"):
        user.join(url)


def test_link_hides_locations_unless_request_says_otherwise(anna: GrpcUser) -> None:
    folder = anna.mkdir("Trip")

    def create(**options: object) -> pb.LinkInfo:
        request = pb.CreateLinkRequest(session_token=anna.token, file_id=folder, options=pb.LinkOptions(**options))
        return anna.cluster.sharing.CreateLink(request).link

    assert create().hide_position
    assert create(access="upload").hide_position
    assert not create(access="join_read").hide_position
    assert anna.change_link(create(access="drop").link_id, access="read").hide_position
    assert not anna.change_link(create(hide_position=False).link_id, access="upload", label="a").hide_position


def test_removed_member_is_barred_from_later_links_until_added_by_address(anna: GrpcUser) -> None:
    ben, folder = new_user(anna.cluster), anna.mkdir("Class")
    link = anna.link(folder, access="join_write").url
    ben.join(link)
    anna.unshare(file_id=folder, email=ben.email)
    for url in (link, *(anna.link(each, access="join_read").url for each in (folder, anna.mkdir("Inside", folder)))):
        assert_barred(ben, url)
    ben.join(anna.link(anna.mkdir("Other"), access="join_read").url)

    for permission in ("read", "write"):
        ben.unshare(anna.share(folder, ben.email, permission))
        ben.join(link)
        assert [share.permission for share in anna.shares() if share.file_id == folder] == [permission]


def test_removed_member_stays_barred_from_linked_subfolder_that_is_moved_out(anna: GrpcUser) -> None:
    ben, folder = new_user(anna.cluster), anna.mkdir("Class")
    inside = anna.mkdir("Homework", folder)
    link = anna.link(inside, access="join_read").url
    anna.unshare(anna.share(folder, ben.email))
    anna.move(inside, anna.mkdir("Archive"))
    assert_barred(ben, link)


@pytest.mark.parametrize("ending", ["expires", "leaves early"])
def test_member_with_expiry_cannot_rejoin_without_one(anna: GrpcUser, ending: str) -> None:
    ben, folder = new_user(anna.cluster), anna.mkdir("Class")
    link = anna.link(folder, access="join_read").url
    token = anna.share(folder, ben.email, until="2099-01-01T00:00:00Z")
    if ending == "expires":
        anna.cluster.change(f"UPDATE share SET until_at = 1 WHERE share_id = '{token}'")
    else:
        ben.unshare(token)
    assert_barred(ben, link)


def test_unshare_removes_shares_inside_the_folder(anna: GrpcUser) -> None:
    ben, folder = new_user(anna.cluster), anna.mkdir("Clients")
    token = anna.share(folder, ben.email)
    anna.share(anna.mkdir("Mbarga", folder), ben.email)
    anna.unshare(token)
    assert not anna.shares()


def test_version_that_visitors_never_saw_is_only_restored_if_confirmed(anna: GrpcUser) -> None:
    anna.upload("offer", b"draft")
    file_id = anna.upload("offer", b"final").file_id
    anna.link(file_id)
    request = pb.RestoreVersionRequest(session_token=anna.token, file_id=file_id, version=1)
    with rejected("FAILED_PRECONDITION", "would_reveal"):
        anna.cluster.history.RestoreVersion(request)
    request.reveal = True
    assert anna.cluster.history.RestoreVersion(request).version == 3


def test_restore_to_a_chosen_public_folder_needs_confirmation(anna: GrpcUser) -> None:
    public, file_id = anna.mkdir("Public"), anna.upload("salaries", b"1").file_id
    anna.link(public)
    anna.delete(file_id)
    with rejected("FAILED_PRECONDITION", "would_reveal"):
        restore(anna, file_id, target_folder_id=public)
    assert restore(anna, file_id, target_folder_id=public, reveal=True) == "/Public/salaries"


def test_editor_restore_for_new_visitors_needs_confirmation(anna: GrpcUser) -> None:
    ben, folder = new_user(anna.cluster), anna.mkdir("Office")
    anna.share(folder, ben.email, "write")
    file_id = anna.upload("salaries", b"1", folder=folder).file_id
    ben.delete(file_id)
    anna.link(folder)
    with rejected("FAILED_PRECONDITION", "would_reveal"):
        restore(ben, file_id, make_room=True)
    request = pb.RestoreSinceRequest(session_token=ben.token, since="2020-01-01T00:00:00Z")
    result = anna.cluster.history.RestoreSince(request)
    assert (result.restored, result.failed, result.withheld) == (0, 1, 1)
    request.reveal = True
    assert anna.cluster.history.RestoreSince(request).restored == 1


@pytest.mark.parametrize("way", ["owner", "admin", "app"])
def test_revoking_a_key_suspends_its_links_until_the_owner_resumes_them(anna: GrpcUser, way: str) -> None:
    own = anna.link(anna.mkdir("papers"))
    app = SyncAppClient(anna, for_device=True)
    app.ocs("POST", "/apps/files_sharing/api/v1/shares", path="/papers", shareType=3)
    if way == "owner":
        anna.revoke_key(app.key_name)
    elif way == "admin":
        admin(anna.cluster, "access-key", "end", anna.email, app.key_name, "--yes")
    else:
        app.ocs("DELETE", "/core/apppassword")
    link, other = anna.links()
    assert (link.state, other.link_id, other.state) == ("suspended", own.link_id, "active")
    notices = anna.cluster.history.ListNotices(pb.ListNoticesRequest(session_token=anna.token)).notices
    assert "key_links_suspended" in [notice.kind for notice in notices]
    assert anna.change_link(link.link_id).state == "active"
