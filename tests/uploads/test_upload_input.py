"""Tests that uploads with invalid names, wrong sizes or too little quota are rejected and leave nothing behind."""

from __future__ import annotations

import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from typing import TYPE_CHECKING, Any

import grpc
import pytest

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.file_transfers import (
    CHUNK,
    MIB,
    PartialUpload,
    assert_nothing_stored,
    content,
    data,
    limit_quota,
    metadata,
    send,
)
from support.clients.grpc_user import CALL_S, GrpcUser, rejected

if TYPE_CHECKING:
    from collections.abc import Iterator


BAD_NAMES = ["", ".", "..", "a/b", "/", "../../x", "a\0b", "a\nb", "\x1b[31m", "\x7f", "\x85", "x" * 256, "é" * 128]
BAD_NAMES += ["\u202egpj.exe", "x" * 100_000]
GOOD_NAMES = ["x" * 255, "é" * 127, "...", ".hidden", " ", "a\\b", "CON", "'; DROP TABLE entry; --", "%s{0}"]
GOOD_NAMES += ["李.txt", "👩‍👩‍👧"]


@pytest.mark.parametrize("name", BAD_NAMES, ids=range(len(BAD_NAMES)))
def test_invalid_names_are_rejected(zoe: GrpcUser, name: str) -> None:
    with assert_nothing_stored(zoe):
        with rejected("INVALID_ARGUMENT", "invalid_field") as errors:
            zoe.upload(name, b"x")
        assert str(errors[0]).startswith("filename:")
        with rejected("INVALID_ARGUMENT", "invalid_field") as errors:
            zoe.mkdir(name)
        assert str(errors[0]).startswith("folder_name:")


def test_valid_names_round_trip_unchanged(anna: GrpcUser) -> None:
    for name in GOOD_NAMES:
        file_id = anna.upload(name, name.encode()).file_id
        assert next(anna.pieces(file_id)).file_info.filename == name
    assert sorted(anna.names()) == sorted(GOOD_NAMES)


@pytest.mark.parametrize(
    ("field", "fields"),
    [
        ("file_size", {"size": -1}),
        ("file_size", {"size": -(2**63)}),
        ("request_id", {"request_id": "x" * 129}),
        ("request_id", {"request_id": "a\0b"}),
        ("mime_type", {"mime_type": "x" * 256}),
        ("mime_type", {"mime_type": "text/plain\0"}),
        ("mime_type", {"mime_type": "text/plain\r\nX: y"}),
    ],
)
def test_invalid_metadata_error_names_the_field(zoe: GrpcUser, field: str, fields: dict[str, Any]) -> None:
    with assert_nothing_stored(zoe), rejected("INVALID_ARGUMENT", "invalid_field") as errors:
        send(zoe, [metadata(zoe, **fields)])
    assert str(errors[0]).startswith(f"{field}:")


@pytest.mark.parametrize(
    ("announced", "sent"),
    [(1, 0), (0, 1), (CHUNK, CHUNK - 1), (CHUNK, CHUNK + 1), (CHUNK + 1, CHUNK), (9 * MIB, 1), (1, 9 * MIB)],
)
def test_wrong_declared_size_is_rejected(zoe: GrpcUser, announced: int, sent: int) -> None:
    zoe.upload("notes", b"old")
    with assert_nothing_stored(zoe), rejected("INVALID_ARGUMENT", "upload_size_wrong") as errors:
        zoe.upload("notes", content(sent), size=announced)
    assert str(announced) in str(errors[0])


def test_metadata_must_be_sent_first_and_only_once(zoe: GrpcUser) -> None:
    first, empty = metadata(zoe, size=2), pb.UploadFileRequest()
    streams: dict[str, list[pb.UploadFileRequest]] = {
        "nothing": [],
        "an empty message": [empty],
        "bytes first": [data(b"ab"), first],
        "no bytes, but twice": [first, first],
        "again between the bytes": [first, data(b"a"), first, data(b"b")],
        "again at the end": [first, data(b"ab"), first],
    }
    with assert_nothing_stored(zoe):
        for name, messages in streams.items():
            with rejected("INVALID_ARGUMENT", "invalid_field") as errors:
                send(zoe, messages)
                pytest.fail(f"accepted: {name}")
            assert str(errors[0]).startswith("metadata:")


def test_upload_over_quota_is_rejected_up_front_with_both_sizes(user: GrpcUser) -> None:
    limit_quota(user, 10 * MIB)
    user.upload("notes", content(4 * MIB))
    ended = threading.Event()

    def only_metadata() -> Iterator[pb.UploadFileRequest]:
        yield metadata(user, "film.mp4", 7 * MIB)
        ended.wait(CALL_S)

    with assert_nothing_stored(user):
        with rejected("RESOURCE_EXHAUSTED", "quota_exceeded") as errors:
            send(user, only_metadata())
        ended.set()
        for size in (6 * MIB + 1, 2**62, 2**63 - 1):
            with rejected("RESOURCE_EXHAUSTED", "quota_exceeded"):
                send(user, [metadata(user, "film.mp4", size)])
    assert "7.0 MB" in str(errors[0])
    assert "6.0 MB of 10.0 MB" in str(errors[0])
    assert user.upload("fits", content(6 * MIB)).success
    assert user.download(user.upload("empty", b"").file_id) == b"", "nothing always fits"
    user.delete(user.ls().files[0].file_id, permanent=True)


@pytest.mark.both_databases
def test_concurrent_uploads_never_exceed_quota(anna: GrpcUser) -> None:
    limit_quota(anna, 1000)

    def upload(number: int) -> bool:
        with suppress(grpc.RpcError):
            return anna.upload(f"film{number}", content(300)).success
        return False

    with ThreadPoolExecutor(6) as pool:
        assert sum(pool.map(upload, range(6))) == 3
    assert anna.cluster.used_bytes(anna.email) == (900, 0)
    assert len(anna.names()) == 3


# Resumable uploads


@pytest.fixture(scope="module")
def film(zoe: GrpcUser) -> Iterator[PartialUpload]:
    """An unfinished upload for requests that must fail. Tests can share it because it never changes."""
    upload = PartialUpload(zoe, "film", content(2 * CHUNK + 5))
    yield upload
    upload.cancel()


@pytest.mark.parametrize(
    ("field", "first", "count"),
    [
        ("first", -1, 1),
        ("first", 3, 1),
        ("first", 2**31 - 1, 1),
        ("count", 0, 0),
        ("count", 0, -1),
        ("count", 0, 4),
        ("count", 2, 2**31 - 1),
    ],
)
def test_out_of_range_chunks_are_rejected(film: PartialUpload, field: str, first: int, count: int) -> None:
    with rejected("INVALID_ARGUMENT", "invalid_field") as errors:
        film.put(first, count, b"x")
    assert str(errors[0]).startswith(f"{field}:")


def test_header_must_be_sent_first_and_only_once(film: PartialUpload) -> None:
    header, *data = film.messages(2, 1)
    for messages in ([], [pb.PutChunksRequest()], [*data, header], [header, header], [header, *data, header]):
        with rejected("INVALID_ARGUMENT", "invalid_field") as errors:
            film.user.cluster.uploads.PutChunks(iter(messages), timeout=CALL_S)
            pytest.fail(f"accepted: {messages}")
        assert str(errors[0]).startswith("header:")


@pytest.mark.parametrize(
    ("field", "request_"),
    [
        ("fingerprint", {"fingerprint": "x" * 129}),
        ("fingerprint", {"fingerprint": "é" * 65}),
        ("fingerprint", {"fingerprint": "a\0b"}),
        ("fingerprint", {"fingerprint": "a\nb"}),
        ("filename", {"name": "a/b"}),
        ("request_id", {"request_id": "x" * 129}),
    ],
)
def test_upload_rejected_at_start_reserves_no_storage(
    film: PartialUpload, field: str, request_: dict[str, Any]
) -> None:
    with assert_nothing_stored(film.user):
        with rejected("INVALID_ARGUMENT", "invalid_field") as errors:
            PartialUpload(film.user, **{"name": "film", "data": b"x", **request_})
        assert str(errors[0]).startswith(f"{field}:")


@pytest.mark.parametrize("checksum", ["x", "blake3:", "blake3:" + "0" * 63, "blake3:" + "F" * 64, "a\0b"])
def test_malformed_checksum_is_rejected(film: PartialUpload, checksum: str) -> None:
    with rejected("INVALID_ARGUMENT", "invalid_field") as errors:
        film.finish(checksum)
    assert str(errors[0]).startswith("checksum:")


@pytest.mark.parametrize(
    ("field", "value"), [("page_size", -1), ("page_size", 101), ("page_token", "x"), ("page_token", "\0")]
)
def test_list_uploads_rejects_invalid_page_size_and_token(film: PartialUpload, field: str, value: Any) -> None:
    with rejected("INVALID_ARGUMENT", "invalid_field") as errors:
        request = pb.ListUploadsRequest(session_token=film.user.token, **{field: value})
        film.user.cluster.uploads.ListUploads(request, timeout=CALL_S)
    assert str(errors[0]).startswith(f"{field}:")
