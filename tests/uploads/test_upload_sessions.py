"""Tests for resumable uploads: received chunks are kept, and the finished file is verified as a whole."""

from __future__ import annotations

import itertools
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.file_transfers import (
    CHUNK,
    PartialUpload,
    PausedUpload,
    content,
    digest,
    gateway_proxy,
    limit_quota,
    new_user,
)
from support.clients.grpc_user import CALL_S, GrpcUser, rejected
from support.clusters.settings import IDLE

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from support.clusters.cluster import LocalCluster

FILM = content(2 * CHUNK + 5)  # three chunks
UNKNOWN_UPLOAD_ID = "0" * 32


# Resuming


def test_chunks_sent_in_any_order_form_one_file(anna: GrpcUser) -> None:
    upload = PartialUpload(anna, "film", FILM)
    assert (upload.stored(), anna.names()) == ([], [])
    assert anna.cluster.used_bytes(anna.email) == (0, len(FILM))
    assert upload.put(2, 1) == 1
    assert upload.put(0, 1) == 1
    assert upload.stored() == [(0, 1), (2, 1)]
    with rejected("FAILED_PRECONDITION", "upload_unfinished") as errors:
        upload.finish()
    assert "1 of its 3 chunks" in str(errors[0])
    upload.put(1, 1)
    response = upload.finish()
    assert (response.chunks_stored, response.checksum, response.version) == (3, digest(FILM), 1)
    assert anna.download(response.file_id) == FILM
    assert anna.cluster.used_bytes(anna.email) == (len(FILM), 0)
    assert upload.finish() == response, "also when the first reply was lost"
    assert upload.status().file_id == response.file_id


def test_upload_interrupted_at_any_message_keeps_complete_chunks_and_resumes(user: GrpcUser) -> None:
    """Alternate between cancelling the call and dropping the connection."""
    message_count = len(list(PartialUpload(user, "film", FILM).messages(0, 2)))
    for count in range(message_count + 1):
        upload = PartialUpload(user, f"film{count}", FILM)
        with gateway_proxy(user.cluster) as proxy:
            messages = itertools.islice(upload.messages(0, 2), count)
            sending = PausedUpload(user, messages, proxy.address, resumable=True)
            assert sending.halted.wait(CALL_S)
            full_chunks = max(0, count - 1) // 4
            expected = [(0, full_chunks)] if full_chunks else []
            user.cluster.wait(lambda: upload.stored() == expected, what=f"{expected} to be stored")  # noqa: B023
            if count % 2:
                sending.call.cancel()
            proxy.cut()
            sending.end()
        assert upload.stored() == expected
        assert upload.put_missing() == 3 - full_chunks
        assert user.download(upload.finish().file_id) == FILM


def test_upload_accepts_concurrent_streams(user: GrpcUser) -> None:
    upload = PartialUpload(user, "film", FILM)
    with ThreadPoolExecutor(3) as pool:
        assert list(pool.map(lambda first: upload.put(first, 1), range(3))) == [1, 1, 1]
    assert user.download(upload.finish().file_id) == FILM


def test_chunk_can_be_resent_with_different_bytes(user: GrpcUser) -> None:
    upload = PartialUpload(user, "film", FILM)
    upload.put(0, 3, bytes(CHUNK) + FILM[CHUNK:])
    upload.put(0, 1)
    assert user.download(upload.finish().file_id) == FILM
    assert user.cluster.used_bytes(user.email) == (len(FILM), 0)


def test_request_id_returns_same_upload_until_it_is_cancelled(user: GrpcUser) -> None:
    upload = PartialUpload(user, "film", FILM, request_id="once")
    upload.put(1, 1)
    again = upload.begin()
    assert (again.upload_id, again.stored_bytes) == (upload.upload_id, CHUNK)
    with rejected("INVALID_ARGUMENT", "request_id_reused"):
        user.upload("film", FILM, request_id="once")
    upload.put_missing()
    file_id = upload.finish().file_id
    assert upload.begin().file_id == file_id
    assert user.upload("film", FILM, request_id="once").file_id == file_id
    other = PartialUpload(user, "other", FILM, request_id="twice")
    other.cancel()
    assert other.begin().upload_id != other.upload_id


def test_empty_file_finishes_without_chunks(user: GrpcUser) -> None:
    upload = PartialUpload(user, "empty", b"")
    with rejected("INVALID_ARGUMENT", "invalid_field"):
        upload.put(0, 1)
    assert user.download(upload.finish().file_id) == b""


# Resuming after a restart


@pytest.fixture(scope="module")
def killable_cluster(make_shared_cluster: Callable[..., LocalCluster]) -> LocalCluster:
    """A cluster whose gateway the tests are allowed to kill."""
    settings = {**IDLE, "upkeep_round_s": 0.3}  # so that uploads expire during the tests
    return make_shared_cluster(nodes=2, capacity_gb=20, **settings)


def test_upload_survives_killed_gateway_and_nodes(killable_cluster: LocalCluster) -> None:
    user = new_user(killable_cluster)
    upload = PartialUpload(user, "film", FILM)
    damaged = PartialUpload(user, "damaged", FILM)
    upload.put(0, 2)
    damaged.put(0, 3, FILM[:-1] + b"x")
    killable_cluster.kill("gateway", "node1", "node2")
    seen = len(killable_cluster.gateway.err.read_text())
    killable_cluster.start_gateway()
    for node in ("node1", "node2"):
        killable_cluster.start_node(node, ready=False)
    reset_channel(killable_cluster)
    assert upload.stored() == [(0, 2)]
    for node in ("node1", "node2"):
        words = f"{node} registered at"
        killable_cluster.wait(lambda words=words: words in killable_cluster.gateway.err.read_text()[seen:], what=words)
    assert upload.put_missing() == 1
    response = upload.finish()
    assert response.checksum == digest(FILM)
    assert user.download(response.file_id) == FILM
    with rejected("DATA_LOSS", "upload_differs"):
        damaged.finish()
    assert user.names() == ["film"]
    assert killable_cluster.used_bytes(user.email) == (len(FILM), 0)


def test_gateway_stops_during_upload_and_upload_resumes_after_restart(killable_cluster: LocalCluster) -> None:
    user = new_user(killable_cluster)
    upload = PartialUpload(user, "film", FILM)
    sending = PausedUpload(user, itertools.islice(upload.messages(0, 3), 6), resumable=True)
    killable_cluster.wait(lambda: upload.stored() == [(0, 1)], what="the first chunk")
    assert killable_cluster.stop_gateway() == 0
    sending.end()
    killable_cluster.start_gateway()
    reset_channel(killable_cluster)
    assert upload.put_missing() == 2
    assert user.download(upload.finish().file_id) == FILM


def test_idle_upload_expires(killable_cluster: LocalCluster) -> None:
    user = new_user(killable_cluster)
    upload = PartialUpload(user, "film", FILM)
    upload.put(0, 1)
    remaining = datetime.fromisoformat(upload.status().ends_at) - datetime.now(UTC)
    assert timedelta(days=1.9) < remaining <= timedelta(days=2)
    backdate = f"lease_until_at = lease_until_at - {2 * 86400 * 1_000_000}"
    killable_cluster.change(f"UPDATE upload SET {backdate} WHERE upload_id = '{upload.upload_id}'")
    killable_cluster.wait(lambda: killable_cluster.used_bytes(user.email) == (0, 0), what="the upload to end")
    for attempt in (upload.status, upload.finish, upload.cancel, lambda: upload.put(0, 1)):
        with rejected("ABORTED", "upload_ended"):
            attempt()
    assert list_uploads(user) == []
    assert killable_cluster.rows(
        f"SELECT kind FROM event WHERE account_id = '{user.user_id}' AND kind LIKE 'upload.%'"
    ) == [("upload.abandoned",)]


def reset_channel(cluster: LocalCluster) -> None:
    """Force a new connection, because the old one would back off before reconnecting after a restart."""
    cluster.channel.close()
    cluster._channel = None


@pytest.mark.parametrize(("sent", "stored"), [(CHUNK + 1, [(0, 1)]), (2 * CHUNK + 1, [(0, 2)]), (0, [])])
def test_wrong_stream_size_is_rejected_but_complete_chunks_are_kept(
    user: GrpcUser, sent: int, stored: list[tuple[int, int]]
) -> None:
    upload = PartialUpload(user, "film", FILM)
    with rejected("INVALID_ARGUMENT", "part_size_wrong"):
        upload.put(0, 2, FILM[:sent])
    assert upload.stored() == stored


# Cancelling and finishing


def test_a_cancelled_upload_frees_its_space(user: GrpcUser) -> None:
    upload = PartialUpload(user, "film", FILM)
    upload.put(0, 1)
    upload.cancel()
    assert user.cluster.used_bytes(user.email) == (0, 0)
    for attempt in (upload.status, upload.finish, upload.cancel, lambda: upload.put(0, 1)):
        with rejected("ABORTED", "upload_ended"):
            attempt()


def test_cancelling_upload_aborts_its_running_stream(user: GrpcUser) -> None:
    upload = PartialUpload(user, "film", FILM)

    def messages() -> Iterator[pb.PutChunksRequest]:
        sent = list(upload.messages(0, 3))
        yield from sent[:5]
        user.cluster.wait(lambda: upload.stored() == [(0, 1)], what="the first chunk")
        upload.cancel()
        yield from sent[5:]

    with rejected("ABORTED", "upload_ended"):
        user.cluster.uploads.PutChunks(messages(), timeout=CALL_S)
    assert user.cluster.used_bytes(user.email) == (0, 0)


def test_checksum_mismatch_discards_upload(user: GrpcUser) -> None:
    upload = PartialUpload(user, "film", FILM)
    upload.put(0, 3, FILM[:-1] + b"x")
    with rejected("DATA_LOSS", "upload_differs"):
        upload.finish()
    with rejected("ABORTED", "upload_ended"):
        upload.status()
    assert user.cluster.used_bytes(user.email) == (0, 0)
    unchecked = PartialUpload(user, "film", FILM)
    unchecked.put(0, 3, FILM[:-1] + b"x")
    assert unchecked.finish("").checksum == digest(FILM[:-1] + b"x"), "a client that knows no checksum is told it"


def test_finish_enforces_expected_version_if_given(user: GrpcUser) -> None:
    user.upload("film", b"old")
    with rejected("ABORTED", "version_moved"):
        PartialUpload(user, "film", FILM, expected_version=0)
    first, second = (PartialUpload(user, "film", FILM, expected_version=1) for _ in range(2))
    for upload in (first, second):
        upload.put(0, 3)
    assert first.finish().version == 2
    with rejected("ABORTED", "version_moved"):
        second.finish()
    assert second.stored() == [(0, 3)], "and nothing is lost"
    assert PartialUpload(user, "film", b"").finish().version == 3


# Access and quota


def test_upload_requests_require_valid_session(user: GrpcUser) -> None:
    nobody = PartialUpload.__new__(PartialUpload)
    nobody.user, nobody.data, nobody.upload_id = replace(user, token="x" * 43), FILM, UNKNOWN_UPLOAD_ID
    attempts: list[Callable[[], object]] = [nobody.status, nobody.finish, nobody.cancel, lambda: nobody.put(0, 1)]
    attempts += [lambda: list_uploads(nobody.user), lambda: PartialUpload(nobody.user, "film", FILM)]
    for attempt in attempts:
        with rejected("UNAUTHENTICATED", "session_ended"):
            attempt()


def test_uploads_of_other_users_are_not_found(user: GrpcUser) -> None:
    upload = PartialUpload(user, "film", FILM)
    upload.put(0, 3)
    bob = new_user(user.cluster)
    for upload_id in (upload.upload_id, UNKNOWN_UPLOAD_ID, "x", "a\0b", "", "é" * 1000):
        theirs = PartialUpload.__new__(PartialUpload)
        theirs.user, theirs.data, theirs.upload_id = bob, FILM, upload_id
        for attempt in (theirs.status, theirs.finish, theirs.cancel, lambda theirs=theirs: theirs.put(0, 1)):
            with rejected("NOT_FOUND", "upload_unknown"):
                attempt()
    assert list_uploads(bob) == []
    assert user.download(upload.finish().file_id) == FILM


def test_upload_to_shared_folder_charges_owner_and_needs_edit_permission(user: GrpcUser) -> None:
    bob = new_user(user.cluster)
    folder = user.mkdir("ours")
    user.share(folder, bob.email, "write")
    first, second = (PartialUpload(bob, name, FILM, parent_folder_id=folder) for name in ("film", "late"))
    assert user.cluster.used_bytes(user.email) == (0, 2 * len(FILM))
    for upload in (first, second):
        upload.put(0, 3)
    file_id = first.finish().file_id
    assert user.download(file_id) == FILM
    user.share(folder, bob.email, "read")
    with rejected("ABORTED", "upload_ended"):
        second.finish()
    with rejected("PERMISSION_DENIED", "read_only_share"):
        PartialUpload(bob, "late", FILM, parent_folder_id=folder)
    assert user.cluster.used_bytes(user.email) == (len(FILM), 0)
    assert user.cluster.used_bytes(bob.email) == (0, 0)


def test_beginning_upload_reserves_its_exact_size(user: GrpcUser) -> None:
    limit_quota(user, 2 * len(FILM))
    first = PartialUpload(user, "first", FILM)
    with rejected("RESOURCE_EXHAUSTED", "quota_exceeded"):
        PartialUpload(user, "second", FILM + b"x")
    PartialUpload(user, "second", FILM)
    with rejected("RESOURCE_EXHAUSTED", "quota_exceeded"):
        user.upload("third", b"x")
    first.cancel()
    assert user.upload("third", b"x").success


def test_list_uploads_paginates_unfinished_uploads(user: GrpcUser) -> None:
    uploads = [PartialUpload(user, f"film{n}", FILM, fingerprint=f"/home/alice/film{n}") for n in range(5)]
    uploads[3].put(1, 2)
    PartialUpload(user, "done", b"").finish()
    statuses = list_uploads(user, page_size=2)
    assert sorted(status.upload_id for status in statuses) == sorted(upload.upload_id for upload in uploads)
    (third,) = (status for status in statuses if status.upload_id == uploads[3].upload_id)
    assert third == uploads[3].status()
    assert (third.filename, third.fingerprint) == ("film3", "/home/alice/film3")
    assert (third.file_size, third.chunk_bytes, third.stored_bytes) == (len(FILM), CHUNK, CHUNK + 5)
    assert third.created_at < third.ends_at
    assert list_uploads(user) == statuses


def list_uploads(user: GrpcUser, page_size: int = 0) -> list[pb.UploadStatus]:
    statuses: list[pb.UploadStatus] = []
    token = ""
    while True:
        request = pb.ListUploadsRequest(session_token=user.token, page_size=page_size, page_token=token)
        page = user.cluster.uploads.ListUploads(request, timeout=CALL_S)
        assert len(page.uploads) <= (page_size or 100)
        statuses += page.uploads
        token = page.next_page_token
        if not token:
            return statuses
