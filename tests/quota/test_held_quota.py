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
from links.test_links import connection
from support.clients.dav_client import Dav
from support.clients.file_transfers import someone
from support.clients.grpc_user import CALL_S, refused
from support.clients.shell_user import Person

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from support.clients.grpc_user import User
    from support.cluster import Cluster

SIZE = 10 << 20


@pytest.fixture
def owner(calm_on_either: Cluster) -> User:
    return someone(calm_on_either)


@pytest.fixture
def guest(owner: User) -> User:
    return someone(owner.cluster)


@pytest.fixture
def folder(owner: User, guest: User) -> str:
    folder_id = owner.mkdir("common")
    owner.share(folder_id, guest.email, "write")
    return folder_id


def reserved(user: User) -> int:
    return user.cluster.used_bytes(user.email)[1]


def listed(user: User, *, whole_drive: bool = True) -> dict[str, pb.UploadStatus]:
    """Return the uploads by name, fetching one per page."""
    request = pb.ListUploadsRequest(session_token=user.token, page_size=1, whole_drive=whole_drive)
    found = {}
    while True:
        page = user.cluster.uploads.ListUploads(request, timeout=CALL_S)
        found |= {upload.filename: upload for upload in page.uploads}
        if not page.next_page_token:
            return found
        request.page_token = page.next_page_token


def cancel(user: User, upload_id: str) -> None:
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
def test_a_guests_upload_and_lock_end_with_the_share_and_those_in_another_share_stay(
    owner: User, guest: User, folder: str, end: Callable[[User, str, str], object]
) -> None:
    other = owner.mkdir("common2")
    owner.share(other, guest.email, "write")
    guest.begin("film", SIZE, folder)
    guest.begin("kept", 1, other)
    owner.begin("own", 2, folder)
    theirs, own = Dav(guest), Dav(owner)
    for name in ("common", "common2"):
        theirs.lock(f"/shared/{owner.email}/{name}/notes", 201)
    own("PUT", "/common/notes", 423, "mine")
    end(owner, folder, guest.email)
    assert reserved(owner) == 3
    own("PUT", "/common/notes", 204, "mine")
    own("PUT", "/common2/notes", 423, "mine")


def test_an_upload_ends_with_its_access_key(owner: User) -> None:
    for name in ("ended", "kept"):
        replace(owner, token=owner.add_key(name).key).begin(name, SIZE)
    owner.end_key("ended")
    assert (list(listed(owner)), reserved(owner)) == (["kept"], SIZE)


def test_an_owner_sees_a_visitors_running_upload_and_it_ends_with_the_link(owner: User, folder: str) -> None:
    link = owner.link(folder, access="drop")
    with connection(link.url) as line:
        line.request("PUT", f"{urlsplit(link.url).path}?name=film", b"a", {"Content-Length": str(SIZE)})
        owner.cluster.wait(lambda: reserved(owner) == SIZE)
        upload = listed(owner)["film"]
        assert (upload.is_through_link, upload.is_single_stream, upload.sender_email) == (True, True, "")
        owner.end_link(link.link_id)
        assert reserved(owner) == 0


def test_only_the_owner_sees_and_drops_the_uploads_of_others(owner: User, guest: User, folder: str) -> None:
    theirs, own = guest.begin("film", SIZE, folder), owner.begin("own", 1, folder)
    program = replace(owner, token=owner.add_key().key)
    senders = {name: (one.sender_email, one.is_in_other_drive) for name, one in listed(owner).items()}
    assert senders == {"film": (guest.email, False), "own": ("", False)}
    assert {name: one.is_in_other_drive for name, one in listed(guest).items()} == {"film": True}
    assert (list(listed(owner, whole_drive=False)), listed(program)) == (["own"], {})
    for user, upload_id in ((program, theirs), (guest, own)):
        with refused("NOT_FOUND", "upload_unknown"):
            cancel(user, upload_id)
    cancel(owner, theirs)
    assert (reserved(owner), listed(guest)) == (1, {})


def test_the_shell_names_the_sender_and_drops_the_upload(calm: Cluster, tmp_path: Path) -> None:
    owner, guest = someone(calm), someone(calm)
    folder = owner.mkdir("common")
    owner.share(folder, guest.email, "write")
    upload_id = guest.begin("film", SIZE, folder)
    person = Person(calm, tmp_path)
    person.is_signed_in_as(owner)
    assert f"{guest.email}  /common/film" in person.here("uploads")
    assert [one["sender"] for one in json.loads(person.here("uploads", "--json"))] == [guest.email]
    owner.begin("own", 1)
    assert "from other people: 1." in person.here("uploads", "drop", "--all")
    assert reserved(owner) == SIZE
    person.here("uploads", "drop", upload_id)
    assert reserved(owner) == 0


def test_upkeep_frees_the_quota_that_a_guest_held_before_leaving(make_cluster: Callable[..., Cluster]) -> None:
    cluster = make_cluster(nodes=1)
    owner, guest = cluster.enroll("owner@example.org"), cluster.enroll("guest@example.org")
    folder_id = owner.mkdir("common")
    share_id = owner.share(folder_id, guest.email, "write")
    guest.begin("film", SIZE, folder_id)
    guest.unshare(share_id)
    cluster.wait(lambda: cluster.used_bytes(owner.email) == (0, 0), what="the upload ending")


def test_a_refusal_tells_only_the_owner_what_unfinished_uploads_hold(owner: User, guest: User, folder: str) -> None:
    guest.begin("film", SIZE, folder)
    for user, is_told in ((owner, True), (guest, False)):
        with refused("RESOURCE_EXHAUSTED", "quota_exceeded") as errors:
            user.begin("large", owner.quota() + 1, folder)
        assert ("Unfinished uploads are using 10.0 MB." in str(errors[0])) == is_told
