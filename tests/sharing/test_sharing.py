"""Test sharing between users against a real gateway."""

from __future__ import annotations

import itertools
import json
import sqlite3
from contextlib import closing
from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.grpc_user import CALL_S, GrpcUser, rejected, upload_messages
from support.clusters.settings import IDLE

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from support.clusters.cluster import LocalCluster

_numbers = itertools.count(1)


@pytest.fixture(scope="module")
def cluster(make_shared_cluster: Callable[..., LocalCluster]) -> LocalCluster:
    settings = {**IDLE, "upkeep_round_s": 0.3}  # so that shares expire during the test
    return make_shared_cluster(nodes=1, capacity_gb=2000, **settings)


@pytest.fixture
def alice(cluster: LocalCluster) -> GrpcUser:
    return cluster.enroll(f"alice{next(_numbers)}@example.org")


@pytest.fixture
def bob(cluster: LocalCluster) -> GrpcUser:
    return cluster.enroll(f"bob{next(_numbers)}@example.org")


@pytest.fixture
def letters(alice: GrpcUser) -> str:
    """Create the folder /private/letters with the files a.txt and more/b.txt, and return its ID."""
    folder = alice.mkdir("letters", alice.mkdir("private"))
    alice.upload("a.txt", b"dear", folder=folder)
    alice.upload("b.txt", b"yours", folder=alice.mkdir("more", folder))
    return folder


def resolve_id(user: GrpcUser, path: str, folder: str = "") -> str:
    resolved = user.resolve(path, folder)
    return resolved.file.file_id or resolved.folder.folder_id


def test_read_only_folder_share_allows_reading_everything_but_no_changes(
    alice: GrpcUser, bob: GrpcUser, letters: str
) -> None:
    token = alice.share(letters, bob.email.upper())
    (entry,) = bob.shared_with_me()
    assert (entry.file_id, entry.filename, entry.is_folder) == (letters, "letters", True)
    assert (entry.shared_by_email, entry.permission, entry.until, entry.share_token) == (alice.email, "read", "", token)
    resolved = bob.resolve("/more/b.txt", letters)
    assert (resolved.path, resolved.owner_email, resolved.permission) == ("/letters/more/b.txt", alice.email, "read")
    assert resolved.share_token == token
    assert bob.download(resolved.file.file_id) == b"yours"
    assert bob.names(letters) == ["a.txt"]
    assert bob.search(letters) == ["/letters/a.txt", "/letters/more", "/letters/more/b.txt"]
    assert bob.search() == []
    with rejected("PERMISSION_DENIED", "read_only_share"):
        bob.upload("a.txt", b"mine", folder=letters)
    with rejected("PERMISSION_DENIED", "read_only_share"):
        bob.mkdir("new", letters)
    with rejected("PERMISSION_DENIED", "read_only_share"):
        bob.delete(resolved.file.file_id)


def test_writer_can_add_files_and_folders_using_owner_quota(alice: GrpcUser, bob: GrpcUser, letters: str) -> None:
    alice.share(letters, bob.email, "write")
    before = alice.storage().used_bytes
    new = bob.upload("c.txt", b"12345", folder=bob.mkdir("bobs", letters))
    again = bob.upload("a.txt", b"1234567", folder=letters)
    assert again.version == 2
    assert (alice.storage().used_bytes, bob.storage().used_bytes) == (before + 12, 0)
    assert alice.download(new.file_id) == b"12345"
    assert alice.download(again.file_id) == b"1234567"
    request = pb.ListVersionsRequest(session_token=alice.token, file_id=again.file_id)
    versions = alice.cluster.history.ListVersions(request, timeout=CALL_S).versions
    assert [item.made_by_email for item in versions] == [bob.email, alice.email]
    events = [(item.event_type, item.by_email) for item in alice.history()[:3]]
    assert events == [("file.uploaded", bob.email), ("file.uploaded", bob.email), ("folder.made", bob.email)]


def test_member_upload_over_owner_quota_is_rejected(alice: GrpcUser, bob: GrpcUser, letters: str) -> None:
    alice.share(letters, bob.email, "write")
    with rejected("RESOURCE_EXHAUSTED", "quota_exceeded"):
        bob.upload("large", [], size=2 << 30, folder=letters)
    assert bob.upload("small", b"x", folder=letters).version == 1


def test_writer_can_move_rename_and_delete_inside_shared_folder(alice: GrpcUser, bob: GrpcUser, letters: str) -> None:
    alice.share(letters, bob.email, "write")
    first, more = resolve_id(bob, "/a.txt", letters), resolve_id(bob, "/more", letters)
    bob.move(first, more, "moved.txt")
    assert alice.resolve("/private/letters/more/moved.txt").file.file_id == first
    bob.delete(first)
    assert alice.names(more) == ["b.txt"]
    assert [item.filename for item in alice.ls(more, include_deleted=True).files if item.is_deleted] == ["moved.txt"]
    assert [item.filename for item in bob.ls(more, include_deleted=True).files] == ["b.txt"]
    with rejected("NOT_FOUND"):
        bob.metadata(first)


def test_owner_only_actions_are_rejected_for_writer(alice: GrpcUser, bob: GrpcUser, letters: str) -> None:
    alice.share(letters, bob.email, "write")
    inner = resolve_id(bob, "/a.txt", letters)
    with rejected("PERMISSION_DENIED", "owner_only"):
        bob.delete(inner, permanent=True)
    with rejected("PERMISSION_DENIED", "owner_only"):
        bob.share(inner, "carol@example.org")
    with rejected("PERMISSION_DENIED", "owner_only"):
        bob.shares(inner)
    for shared_itself in (letters,):
        with rejected("PERMISSION_DENIED", "owner_only"):
            bob.delete(shared_itself)
        with rejected("PERMISSION_DENIED", "owner_only"):
            bob.move(shared_itself, shared_itself, "other")
    with rejected("PERMISSION_DENIED", "other_drive"):
        bob.move(inner, "")
    assert alice.download(inner) == b"dear"


def test_parents_of_shared_folder_are_inaccessible_and_hidden(alice: GrpcUser, bob: GrpcUser, letters: str) -> None:
    alice.share(letters, bob.email, "write")
    above, inner = resolve_id(alice, "/private"), resolve_id(bob, "/a.txt", letters)
    for call in (
        lambda: bob.ls(above),
        lambda: bob.search(above),
        lambda: bob.resolve("/", above),
        lambda: bob.move(inner, above),
        lambda: bob.mkdir("new", above),
        lambda: bob.upload("new", b"", folder=above),
    ):
        with rejected("NOT_FOUND", "not_found"):
            call()
    assert bob.resolve("", letters).folder.parent_folder_id == ""
    bob.move(inner, letters, "renamed.txt")
    bob.delete(inner)
    assert "private" not in f"{bob.history()}{bob.shared_with_me()}{bob.ls(letters)}{bob.search(letters)}"
    messages = [item.message for item in bob.history()[:2]]
    share_path = f"shared:{alice.email}/letters"
    assert messages == [
        f"{share_path}/renamed.txt was moved to the trash",
        f"{share_path}/a.txt was moved to {share_path}/renamed.txt",
    ]
    assert alice.history()[0].message == "/private/letters/renamed.txt was moved to the trash"


def test_writable_file_share_only_allows_new_content(alice: GrpcUser, bob: GrpcUser, letters: str) -> None:
    file_id = resolve_id(alice, "/private/letters/a.txt")
    token = alice.share(file_id, bob.email, "write")
    assert (bob.resolve("", file_id).path, bob.resolve("/", file_id).file.filename) == ("/a.txt", "a.txt")
    assert bob.shared_with_me()[0].file_size == len(b"dear")
    response = bob.upload("whatever", b"dearest", folder=file_id)
    assert (response.file_id, response.version) == (file_id, 2)
    assert alice.metadata(file_id).file.filename == "a.txt"
    for call in (
        lambda: bob.resolve("/a.txt", file_id),
        lambda: bob.ls(file_id),
        lambda: bob.ls(letters),
        lambda: bob.search(file_id),
    ):
        with rejected("NOT_FOUND", "not_found"):
            call()
    opened = pb.OpenShareRequest(session_token=bob.token, share_token=token)
    assert bob.cluster.sharing.OpenShare(opened, timeout=CALL_S).shared_file.file_id == file_id


def test_share_token_only_works_for_its_grantee(
    cluster: LocalCluster, alice: GrpcUser, bob: GrpcUser, letters: str
) -> None:
    token = alice.share(letters, bob.email)
    for other in (alice, cluster.enroll(f"carol{next(_numbers)}@example.org")):
        with rejected("NOT_FOUND", "share_unknown"):
            cluster.sharing.OpenShare(pb.OpenShareRequest(session_token=other.token, share_token=token), timeout=CALL_S)


def test_share_with_unregistered_email_appears_after_sign_up(
    cluster: LocalCluster, alice: GrpcUser, bob: GrpcUser
) -> None:
    file_id = alice.upload("a", b"waits").file_id
    late = f"late{next(_numbers)}@example.org"
    known, unknown = (
        cluster.files.ShareFile(
            pb.ShareFileRequest(session_token=alice.token, file_id=file_id, share_with_email=email), timeout=CALL_S
        )
        for email in (bob.email, late)
    )
    known.share_token = unknown.share_token = ""
    known.message = known.message.replace(bob.email, late)
    assert known == unknown
    user = cluster.enroll(late)
    assert user.download(user.shared_with_me()[0].file_id) == b"waits"


def test_share_expires_at_given_time(cluster: LocalCluster, alice: GrpcUser, bob: GrpcUser, letters: str) -> None:
    until = datetime.now(UTC) + timedelta(hours=1)
    token = alice.share(letters, bob.email, "read", until.isoformat())
    (entry,) = bob.shared_with_me()
    assert datetime.fromisoformat(entry.until) == until.replace(microsecond=until.microsecond // 1000 * 1000)
    assert bob.names(letters) == ["a.txt"]
    with closing(sqlite3.connect(cluster.data / "metadata.sqlite3", timeout=10)) as connection, connection:
        connection.execute(f"UPDATE share SET until_at = until_at - {3600 * 1_000_000} WHERE share_id = '{token}'")
    assert bob.shared_with_me() == []
    with rejected("NOT_FOUND"):
        bob.ls(letters)
    with rejected("NOT_FOUND"):
        cluster.sharing.OpenShare(pb.OpenShareRequest(session_token=bob.token, share_token=token), timeout=CALL_S)
    cluster.wait(lambda: alice.history()[0].event_type == "share.ended", what="the record of its end")
    assert alice.history()[0].by_email == ""


def test_unsharing_takes_effect_immediately(alice: GrpcUser, bob: GrpcUser, letters: str) -> None:
    alice.share(letters, bob.email, "write")
    file_id = resolve_id(bob, "/a.txt", letters)
    alice.unshare(file_id=letters, email=f" {bob.email.upper()} ")
    assert (bob.shared_with_me(), alice.shares()) == ([], [])
    with rejected("NOT_FOUND"):
        bob.download(file_id)
    with rejected("NOT_FOUND"):
        bob.upload("new", b"", folder=letters)


def test_recipient_can_leave_share(alice: GrpcUser, bob: GrpcUser, letters: str) -> None:
    token = alice.share(letters, bob.email)
    bob.unshare(token)
    assert (bob.shared_with_me(), alice.shares()) == ([], [])
    (left,) = [item for item in alice.history() if item.event_type == "share.ended"]
    assert left.by_email == bob.email
    assert bob.history()[0].event_type == "share.ended"


def test_unsharing_discards_upload_in_progress(
    cluster: LocalCluster, alice: GrpcUser, bob: GrpcUser, letters: str
) -> None:
    token = alice.share(letters, bob.email, "write")
    before = cluster.used_bytes(alice.email)

    def messages() -> Iterator[pb.UploadFileRequest]:
        yield from upload_messages(bob.token, "late.bin", b"x", size=2, folder=letters)
        cluster.wait(lambda: cluster.used_bytes(alice.email)[1] == 2, what="the upload under way")
        alice.unshare(token)
        yield pb.UploadFileRequest(chunk_data=b"y")

    with rejected("ABORTED", "upload_ended"):
        cluster.files.UploadFile(messages(), timeout=CALL_S)
    cluster.wait(lambda: cluster.used_bytes(alice.email) == before, what="the reservation given back")
    assert alice.names(letters) == ["a.txt"]


def test_owner_shares_are_listed_with_path(alice: GrpcUser, bob: GrpcUser, letters: str) -> None:
    token = alice.share(letters, bob.email, "write")
    (share,) = alice.shares()
    assert (share.share_token, share.file_id, share.path) == (token, letters, "/private/letters")
    assert (share.is_folder, share.shared_with_email, share.permission) == (True, bob.email, "write")
    alice.delete(letters)
    assert [item.path for item in alice.shares(letters)] == [""]
    assert bob.shared_with_me() == []


@pytest.mark.parametrize(
    ("field", "value"),
    [
        ("share_with_email", "nobody"),
        ("share_with_email", ""),
        ("permission", "own"),
        ("permission", "WRITE"),
        ("until", "tomorrow"),
        ("until", "2026-12-31"),
        ("until", "2026-12-31T18:00:00"),
        ("until", "2020-01-01T00:00:00Z"),
        ("until", "9999-12-31T23:59:59-23:59"),
    ],
)
def test_invalid_share_request_error_names_the_field(
    cluster: LocalCluster, alice: GrpcUser, letters: str, field: str, value: str
) -> None:
    request = pb.ShareFileRequest(session_token=alice.token, file_id=letters, share_with_email="x@example.org")
    setattr(request, field, value)
    with rejected("INVALID_ARGUMENT", "invalid_field") as errors:
        cluster.files.ShareFile(request, timeout=CALL_S)
    assert str(errors[0]).startswith(f"{field}: ")
    assert alice.shares() == []


def test_sharing_with_self_or_sharing_root_is_rejected(alice: GrpcUser, letters: str) -> None:
    with rejected("INVALID_ARGUMENT", "invalid_field"):
        alice.share(letters, alice.email.upper())
    with rejected("INVALID_ARGUMENT", "invalid_field"):
        alice.share(resolve_id(alice, "/"), "x@example.org")


def test_share_lists_are_paginated(cluster: LocalCluster, alice: GrpcUser, bob: GrpcUser) -> None:
    tokens = [alice.share(alice.mkdir(f"folder{n}"), bob.email) for n in range(5)]
    with_me = pb.GetSharedFilesRequest(session_token=bob.token, page_size=2)
    mine = pb.ListSharesRequest(session_token=alice.token, page_size=2)
    seen: tuple[list[str], list[str]] = [], []
    for _ in range(3):
        theirs = cluster.files.GetSharedFiles(with_me, timeout=CALL_S)
        own = cluster.sharing.ListShares(mine, timeout=CALL_S)
        seen[0].extend(item.share_token for item in theirs.shared_files)
        seen[1].extend(item.share_token for item in own.shares)
        with_me.page_token, mine.page_token = theirs.next_page_token, own.next_page_token
    assert seen == (tokens[::-1], tokens[::-1])
    assert (with_me.page_token, mine.page_token) == ("", "")


def test_shares_of_closed_account_are_unavailable_until_reopened(
    cluster: LocalCluster, alice: GrpcUser, bob: GrpcUser, letters: str
) -> None:
    alice.share(letters, bob.email)
    closing = pb.CloseAccountRequest(session_token=alice.token, verification_token=cluster.verify_email(alice.email))
    cluster.auth.CloseAccount(closing, timeout=CALL_S)
    assert bob.shared_with_me() == []
    with rejected("NOT_FOUND"):
        bob.ls(letters)
    cluster.auth.ReopenAccount(pb.ReopenAccountRequest(session_token=alice.token), timeout=CALL_S)
    assert bob.names(letters) == ["a.txt"]


def test_history_shows_each_user_only_their_own_details(alice: GrpcUser, bob: GrpcUser, letters: str) -> None:
    alice.share(letters, bob.email, "write")
    bob.upload("c.txt", b"", folder=letters)
    uploaded = alice.history()[0]
    assert json.loads(uploaded.details).keys() == {"path", "file_id", "version", "bytes"}
    (own,) = [item for item in alice.history() if item.event_type == "session.started"]
    assert json.loads(own.details)["from"] == "127.0.0.1"
    assert [item.event_type for item in bob.history()] == ["file.uploaded", "session.started", "account.enrolled"]
    assert {item.by_email for item in bob.history()} == {bob.email}
