"""Test uploads, downloads, versions, deletion and quota over gRPC."""

from __future__ import annotations

import itertools
import random
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from typing import TYPE_CHECKING

import grpc
import pytest

from cloudgrpc.pb import cloud_storage_pb2 as pb
from cloudgrpc.pb.cloud_storage_pb2_grpc import FileServiceStub
from support.clients.file_transfers import (
    CHUNK,
    MIB,
    arrived,
    assert_nothing_stored,
    content,
    count_versions,
    data,
    digest,
    get_root_id,
    metadata,
    send,
)
from support.clients.grpc_user import CALL_S, GrpcUser, rejected, upload_messages

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator


THREE_CHUNKS = 2 * CHUNK + 1


# Round trips


@pytest.mark.parametrize("size", [0, 1, CHUNK - 1, CHUNK, CHUNK + 1])
def test_download_matches_upload_byte_for_byte(user: GrpcUser, size: int) -> None:
    check_round_trip(user, size)


@pytest.mark.both_databases
def test_multi_chunk_download_matches_upload_byte_for_byte(anna: GrpcUser) -> None:
    check_round_trip(anna, 9 * MIB)


def check_round_trip(user: GrpcUser, size: int) -> None:
    sent = content(size)
    response = user.upload("film.mp4", sent)
    chunks = -(-size // CHUNK)
    assert (response.success, response.chunks_stored, response.checksum) == (True, chunks, digest(sent))
    first, *pieces = user.pieces(response.file_id)
    info = first.file_info
    assert (info.filename, info.file_size, info.total_chunks, info.checksum) == ("film.mp4", size, chunks, digest(sent))
    assert b"".join(piece.chunk_data for piece in pieces) == sent
    assert max((piece.ByteSize() for piece in pieces), default=0) <= MIB + 16, "no message is larger than a mebibyte"
    assert len(pieces) <= -(-size // MIB), "nor are they needlessly small"
    details = user.metadata(response.file_id)
    assert (details.file.file_size, details.chunk_count, details.checksum) == (size, chunks, digest(sent))
    assert user.cluster.used_bytes(user.email) == (size, 0)


def test_every_chunk_is_on_two_nodes_when_upload_returns(user: GrpcUser) -> None:
    response = user.upload("film.mp4", content(THREE_CHUNKS))
    chunks = user.cluster.chunks_of(response.file_id)
    assert len(chunks) == 3
    assert [user.cluster.holders(chunk_id) for chunk_id in chunks] == [["node1", "node2"]] * 3


def test_upload_accepts_empty_and_arbitrarily_sized_messages(user: GrpcUser) -> None:
    sent = content(THREE_CHUNKS)
    rng, cuts = random.Random(7), [0]
    while cuts[-1] < len(sent):
        cuts.append(cuts[-1] + rng.choice([0, 1, 17, 4095, 65_537, 999_983, 3 * MIB]))
    response = user.upload("odd", (sent[start:end] for start, end in itertools.pairwise(cuts)), size=len(sent))
    assert user.download(response.file_id) == sent


def test_upload_accepts_4_mib_message(user: GrpcUser) -> None:
    sent = content(CHUNK + 10)
    parts = [sent[: CHUNK - 10], sent[CHUNK - 10 :]]
    assert data(parts[0]).ByteSize() <= CHUNK
    response = user.upload("big messages", iter(parts), size=len(sent))
    assert user.download(response.file_id) == sent


def test_upload_rejects_message_over_4_mib(user: GrpcUser) -> None:
    with assert_nothing_stored(user):
        with closing(grpc.insecure_channel(user.cluster.address)) as plain, rejected("RESOURCE_EXHAUSTED"):
            FileServiceStub(plain).UploadFile(
                iter([metadata(user, size=5 * MIB), data(content(5 * MIB))]), timeout=CALL_S
            )
        user.cluster.wait(lambda: user.cluster.used_bytes(user.email) == (0, 0), what="the quota as before")
    assert user.upload("after it", b"x").success


# Versions, trash, storage


def test_upload_to_existing_name_replaces_content_and_keeps_previous_version(anna: GrpcUser) -> None:
    first = anna.upload("notes", b"old")
    second = anna.upload("notes", b"newer")
    assert second.file_id == first.file_id
    assert anna.names() == ["notes"]
    assert anna.download(first.file_id) == b"newer"
    assert count_versions(anna, "notes") == 2
    assert anna.cluster.used_bytes(anna.email) == (8, 0), "what can be restored counts"


def test_trashed_file_counts_against_quota_until_permanently_deleted(anna: GrpcUser) -> None:
    file_id = anna.upload("notes", b"12345").file_id
    anna.delete(file_id)
    assert anna.names() == []
    (trashed,) = anna.ls(include_deleted=True).files
    assert (trashed.file_id, trashed.is_deleted) == (file_id, True)
    assert anna.metadata(file_id).file.is_deleted
    assert anna.storage().used_bytes == 5
    with rejected("NOT_FOUND", "not_found"):
        anna.download(file_id)
    with rejected("NOT_FOUND", "not_found"):
        anna.delete(file_id)
    with rejected("NOT_FOUND", "not_found"):
        anna.resolve("/notes")
    anna.delete(file_id, permanent=True)
    assert anna.storage().used_bytes == 0
    assert not anna.ls(include_deleted=True).files
    for permanent in (True, False):
        with rejected("NOT_FOUND", "not_found"):
            anna.delete(file_id, permanent=permanent)


def test_permanent_delete_frees_every_version(user: GrpcUser) -> None:
    for size in (3, 5, 7):
        file_id = user.upload("notes", content(size)).file_id
    user.delete(file_id, permanent=True)
    assert user.cluster.used_bytes(user.email) == (0, 0)
    with rejected("NOT_FOUND", "not_found"):
        user.metadata(file_id)


def test_trashed_file_name_can_be_reused(user: GrpcUser) -> None:
    old = user.upload("notes", b"old").file_id
    user.delete(old)
    new = user.upload("notes", b"new").file_id
    assert new != old
    assert user.download(new) == b"new"
    user.delete(old, permanent=True)
    assert user.names() == ["notes"]


@pytest.mark.both_databases
def test_concurrent_permanent_deletes_free_quota_once(anna: GrpcUser) -> None:
    anna.upload("other", b"123")
    file_id = anna.upload("notes", b"12345").file_id

    def delete(_: int) -> bool:
        with suppress(grpc.RpcError):
            anna.delete(file_id, permanent=True)
            return True
        return False

    with ThreadPoolExecutor(4) as pool:
        assert sorted(pool.map(delete, range(4))) == [False, False, False, True]
    assert anna.cluster.used_bytes(anna.email) == (3, 0)


def test_deleting_folder_deletes_its_contents(anna: GrpcUser) -> None:
    photos = anna.mkdir("photos")
    summer = anna.mkdir("summer", photos)
    inside = [anna.upload("a", b"12345", folder=photos).file_id, anna.upload("b", b"123", folder=summer).file_id]
    sibling_id = anna.upload("a", b"1").file_id
    anna.delete(photos)
    assert anna.ls().folders == []
    assert [folder.folder_name for folder in anna.ls(include_deleted=True).folders] == ["photos"]
    attempts = [lambda: anna.delete(photos), *folder_id_requests(anna, photos), *folder_id_requests(anna, summer)]
    for attempt in (*attempts, *(lambda entry_id=entry_id: anna.download(entry_id) for entry_id in inside)):
        with rejected("NOT_FOUND", "not_found"):
            attempt()
    assert anna.storage().used_bytes == 9
    anna.delete(photos, permanent=True)
    assert anna.storage().used_bytes == 1
    for entry_id in (photos, summer, *inside):
        with rejected("NOT_FOUND", "not_found"):
            anna.delete(entry_id, permanent=True)
    assert anna.download(sibling_id) == b"1"


@pytest.mark.parametrize("permanent", [False, True])
def test_root_folder_cannot_be_deleted(zoe: GrpcUser, permanent: bool) -> None:
    with rejected("INVALID_ARGUMENT", "invalid_field"):
        zoe.delete(get_root_id(zoe), permanent=permanent)


@pytest.mark.parametrize("permanent", [False, True], ids=["to the trash", "for good"])
def test_upload_aborts_and_frees_quota_when_its_folder_is_deleted(anna: GrpcUser, permanent: bool) -> None:
    folder = anna.mkdir("photos")

    def messages() -> Iterator[pb.UploadFileRequest]:
        first, *more = upload_messages(anna.token, "film.mp4", content(THREE_CHUNKS), folder=folder)
        yield from [first, *more[:5]]
        anna.cluster.wait(lambda: arrived(anna) == (THREE_CHUNKS, 2), what="the first chunk")
        anna.delete(folder, permanent=permanent)
        yield from more[5:]

    with rejected("ABORTED", "upload_ended"):
        send(anna, messages())
    assert anna.cluster.used_bytes(anna.email) == (0, 0)


def test_storage_reports_total_usage_and_usage_by_type(user: GrpcUser) -> None:
    send(user, upload_messages(user.token, "a.jpg", b"12345", mime_type="image/jpeg"))
    send(user, upload_messages(user.token, "b.jpg", b"123", mime_type="image/jpeg", folder=user.mkdir("photos")))
    send(user, upload_messages(user.token, "c", b"1", mime_type=""))
    info = user.storage()
    assert (info.allocated_bytes, info.used_bytes, info.available_bytes) == (1 << 30, 9, (1 << 30) - 9)
    assert info.usage_percentage == pytest.approx(100 * 9 / (1 << 30))
    usage = user.cluster.storage.GetStorageUsage(pb.StorageUsageRequest(session_token=user.token), timeout=CALL_S)
    assert dict(usage.usage_by_type) == {"image/jpeg": 8, "application/octet-stream": 1}
    assert (usage.total_files, usage.total_folders) == (3, 1)


# Nonexistent IDs. Other users' IDs are tested in test_isolation.py.


def file_id_requests(user: GrpcUser, file_id: str) -> list[Callable[[], object]]:
    """Return a callable for each request that takes a file ID."""
    return [
        lambda: user.download(file_id),
        lambda: user.metadata(file_id),
        lambda: user.delete(file_id),
        lambda: user.delete(file_id, permanent=True),
    ]


def folder_id_requests(user: GrpcUser, folder_id: str) -> list[Callable[[], object]]:
    """Return a callable for each request that takes a folder ID."""
    return [
        lambda: user.ls(folder_id),
        lambda: user.ls(folder_id, include_deleted=True),
        lambda: user.mkdir("mine", folder_id),
        lambda: user.upload("mine", b"x", folder=folder_id),
    ]


def test_file_and_folder_operations_reject_wrong_type(user: GrpcUser) -> None:
    folder, file_id = user.mkdir("photos"), user.upload("notes", b"x").file_id
    with assert_nothing_stored(user):
        for attempt in (
            lambda: user.download(folder),
            lambda: user.metadata(folder),
            *folder_id_requests(user, file_id)[:3],
        ):
            with rejected("NOT_FOUND", "not_found"):
                attempt()


BAD_IDS = ["0" * 32, "../../x", "/etc/passwd", "a\0b", "\0", "x" * 10_000, "é", "%", "' OR 1=1 --"]


@pytest.mark.parametrize("bad", BAD_IDS, ids=range(len(BAD_IDS)))
def test_invalid_id_returns_not_found(zoe: GrpcUser, bad: str) -> None:
    with assert_nothing_stored(zoe):
        for attempt in (*file_id_requests(zoe, bad), *folder_id_requests(zoe, bad)):
            with rejected("NOT_FOUND", "not_found"):
                attempt()


def test_empty_file_id_returns_not_found(zoe: GrpcUser) -> None:
    for attempt in file_id_requests(zoe, ""):
        with rejected("NOT_FOUND", "not_found"):
            attempt()
