"""Test that owners can see and cancel uploads that reserve their quota, and that a guest's uploads and locks are
removed when the guest loses write access.
"""

from __future__ import annotations

import json
from dataclasses import replace
from typing import TYPE_CHECKING
from urllib.parse import urlsplit

import pytest

from cloudgrpc.pb import cloud_storage_pb2 as pb
from links.test_links import connect
from support.clients.dav_client import DavClient
from support.clients.file_transfers import new_user
from support.clients.grpc_user import CALL_S, rejected
from support.clients.shell_user import ShellUser

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from support.clients.grpc_user import GrpcUser
    from support.clusters.cluster import LocalCluster

SIZE = 10 << 20


@pytest.fixture
def owner(any_db_cluster: LocalCluster) -> GrpcUser:
    return new_user(any_db_cluster)


@pytest.fixture
def guest(owner: GrpcUser) -> GrpcUser:
    return new_user(owner.cluster)


@pytest.fixture
def folder(owner: GrpcUser, guest: GrpcUser) -> str:
    folder_id = owner.mkdir("common")
    owner.share(folder_id, guest.email, "write")
    return folder_id


def reserved_bytes(user: GrpcUser) -> int:
    return user.cluster.used_bytes(user.email)[1]


def list_uploads(user: GrpcUser, *, whole_drive: bool = True) -> dict[str, pb.UploadStatus]:
    """Return the uploads by name, fetching one per page."""
    request = pb.ListUploadsRequest(session_token=user.token, page_size=1, whole_drive=whole_drive)
    uploads = {}
    while True:
        page = user.cluster.uploads.ListUploads(request, timeout=CALL_S)
        uploads |= {upload.filename: upload for upload in page.uploads}
        if not page.next_page_token:
            return uploads
        request.page_token = page.next_page_token


def cancel_upload(user: GrpcUser, upload_id: str) -> None:
    request = pb.CancelUploadRequest(session_token=user.token, upload_id=upload_id)
    user.cluster.uploads.CancelUpload(request, timeout=CALL_S)


@pytest.mark.parametrize(
    "end",
    [
        lambda owner, folder, email: owner.unshare(file_id=folder, email=email),
        lambda owner, folder, email: owner.share(folder, email, "read"),
    ],
    ids=["ended", "read-only"],
)
def test_losing_write_access_clears_guest_upload_and_lock_in_that_share_only(
    owner: GrpcUser, guest: GrpcUser, folder: str, end: Callable[[GrpcUser, str, str], object]
) -> None:
    other = owner.mkdir("common2")
    owner.share(other, guest.email, "write")
    guest.begin("film", SIZE, folder)
    guest.begin("kept", 1, other)
    owner.begin("own", 2, folder)
    theirs, own = DavClient(guest), DavClient(owner)
    for name in ("common", "common2"):
        theirs.lock(f"/shared/{owner.email}/{name}/notes", 201)
    own("PUT", "/common/notes", 423, "mine")
    end(owner, folder, guest.email)
    assert reserved_bytes(owner) == 3
    own("PUT", "/common/notes", 204, "mine")
    own("PUT", "/common2/notes", 423, "mine")


def test_revoking_access_key_aborts_its_uploads(owner: GrpcUser) -> None:
    for name in ("ended", "kept"):
        replace(owner, token=owner.add_key(name).key).begin(name, SIZE)
    owner.revoke_key("ended")
    assert (list(list_uploads(owner)), reserved_bytes(owner)) == (["kept"], SIZE)


def test_owner_sees_visitor_upload_and_disabling_link_aborts_it(owner: GrpcUser, folder: str) -> None:
    link = owner.link(folder, access="drop")
    with connect(link.url) as conn:
        conn.request("PUT", f"{urlsplit(link.url).path}?name=film", b"a", {"Content-Length": str(SIZE)})
        owner.cluster.wait(lambda: reserved_bytes(owner) == SIZE)
        upload = list_uploads(owner)["film"]
        assert (upload.is_through_link, upload.is_single_stream, upload.sender_email) == (True, True, "")
        owner.end_link(link.link_id)
        assert reserved_bytes(owner) == 0


def test_only_owner_can_list_and_cancel_uploads_by_others(owner: GrpcUser, guest: GrpcUser, folder: str) -> None:
    theirs, own = guest.begin("film", SIZE, folder), owner.begin("own", 1, folder)
    program = replace(owner, token=owner.add_key().key)
    senders = {name: (item.sender_email, item.is_in_other_drive) for name, item in list_uploads(owner).items()}
    assert senders == {"film": (guest.email, False), "own": ("", False)}
    assert {name: item.is_in_other_drive for name, item in list_uploads(guest).items()} == {"film": True}
    assert (list(list_uploads(owner, whole_drive=False)), list_uploads(program)) == (["own"], {})
    for user, upload_id in ((program, theirs), (guest, own)):
        with rejected("NOT_FOUND", "upload_unknown"):
            cancel_upload(user, upload_id)
    cancel_upload(owner, theirs)
    assert (reserved_bytes(owner), list_uploads(guest)) == (1, {})


def test_uploads_command_shows_sender_and_drops_upload(idle_cluster: LocalCluster, tmp_path: Path) -> None:
    owner, guest = new_user(idle_cluster), new_user(idle_cluster)
    folder = owner.mkdir("common")
    owner.share(folder, guest.email, "write")
    upload_id = guest.begin("film", SIZE, folder)
    person = ShellUser(idle_cluster, tmp_path)
    person.use_session(owner)
    assert f"{guest.email}  /common/film" in person.run_in_process("uploads")
    assert [item["sender"] for item in json.loads(person.run_in_process("uploads", "--json"))] == [guest.email]
    owner.begin("own", 1)
    assert "from other people: 1." in person.run_in_process("uploads", "drop", "--all")
    assert reserved_bytes(owner) == SIZE
    person.run_in_process("uploads", "drop", upload_id)
    assert reserved_bytes(owner) == 0


def test_maintenance_frees_quota_reserved_by_guest_who_left(make_cluster: Callable[..., LocalCluster]) -> None:
    cluster = make_cluster(nodes=1)
    owner, guest = cluster.enroll("owner@example.org"), cluster.enroll("guest@example.org")
    folder_id = owner.mkdir("common")
    share_id = owner.share(folder_id, guest.email, "write")
    guest.begin("film", SIZE, folder_id)
    guest.unshare(share_id)
    cluster.wait(lambda: cluster.used_bytes(owner.email) == (0, 0), what="the upload ending")


def test_quota_error_shows_unfinished_upload_size_only_to_owner(owner: GrpcUser, guest: GrpcUser, folder: str) -> None:
    guest.begin("film", SIZE, folder)
    for user, sees_details in ((owner, True), (guest, False)):
        with rejected("RESOURCE_EXHAUSTED", "quota_exceeded") as errors:
            user.begin("large", owner.quota() + 1, folder)
        assert ("Unfinished uploads are using 10.0 MB." in str(errors[0])) == sees_details
