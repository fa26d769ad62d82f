"""Tests for retried and concurrent uploads: a retry gets the original response, and the quota is charged once."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from typing import TYPE_CHECKING

import grpc
import pytest

from cloudgrpc.common.network import rpc
from cloudgrpc.pb import cloud_storage_pb2 as pb
from cloudgrpc.pb.cloud_storage_pb2_grpc import FileServiceStub
from support.clients.file_transfers import (
    CHUNK,
    assert_nothing_stored,
    content,
    count_versions,
    digest,
    gateway_proxy,
    new_user,
)
from support.clients.grpc_user import CALL_S, GrpcUser, rejected, upload_messages

if TYPE_CHECKING:
    from collections.abc import Iterator


@pytest.mark.both_databases
def test_retry_with_same_request_id_returns_original_response(anna: GrpcUser) -> None:
    first = anna.upload("notes", b"12345", request_id="once")
    assert anna.upload("notes", b"12345", request_id="once") == first
    assert count_versions(anna, "notes") == 1
    anna.upload("notes", b"newer")
    assert anna.upload("notes", b"12345", request_id="once") == first, "even when a newer version came"
    assert anna.download(first.file_id) == b"newer"
    assert anna.cluster.used_bytes(anna.email) == (10, 0)


def test_request_id_is_scoped_to_one_upload_and_one_user(user: GrpcUser) -> None:
    user.upload("notes", b"12345", request_id="once")
    folder = user.mkdir("other")
    with assert_nothing_stored(user):
        for name, sent, where in (("other name", b"12345", ""), ("notes", b"1", ""), ("notes", b"12345", folder)):
            with rejected("INVALID_ARGUMENT", "request_id_reused"):
                user.upload(name, sent, folder=where, request_id="once")
    assert new_user(user.cluster).upload("notes", b"x", request_id="once").success
    assert user.upload("other name", b"x", request_id="x" * 128).success


def test_request_id_of_failed_upload_can_be_reused(user: GrpcUser) -> None:
    with rejected("INVALID_ARGUMENT", "upload_size_wrong"):
        user.upload("notes", b"1234", size=5, request_id="once")
    response = user.upload("notes", b"12345", request_id="once")
    assert user.download(response.file_id) == b"12345"


def test_retry_after_lost_response_returns_that_response(anna: GrpcUser) -> None:
    sent = content(10_000)  # small enough not to need flow control replies, which the proxy drops too
    with gateway_proxy(anna.cluster) as proxy:

        def messages() -> Iterator[pb.UploadFileRequest]:
            first, *more = upload_messages(anna.token, "notes", sent, request_id="once")
            yield first
            anna.cluster.wait(lambda: anna.cluster.used_bytes(anna.email) == (0, 10_000), what="the upload to begin")
            proxy.swallows_replies = True
            yield from more

        with closing(grpc.insecure_channel(proxy.address, options=rpc.CHANNEL_OPTIONS)) as channel:
            call = FileServiceStub(channel).UploadFile.future(messages(), timeout=CALL_S)
            anna.cluster.wait(lambda: anna.names() == ["notes"], what="the upload to be committed")
            assert not call.done()
            proxy.cut()
            with rejected("UNAVAILABLE"):
                call.result()
    with assert_nothing_stored(anna):
        response = anna.upload("notes", sent, request_id="once")
    assert (response.file_id, response.checksum) == (anna.ls().files[0].file_id, digest(sent))
    assert count_versions(anna, "notes") == 1
    assert anna.cluster.used_bytes(anna.email) == (10_000, 0)


def test_retry_succeeds_after_client_cancels_near_last_message(anna: GrpcUser) -> None:
    sent = content(CHUNK + 1)
    for number in range(6):
        name = f"film{number}"
        messages = upload_messages(anna.token, name, sent, request_id=name)
        call = anna.cluster.files.UploadFile.future(messages, timeout=CALL_S)
        with suppress(grpc.FutureTimeoutError):
            call.result(timeout=0.02 * number)
        call.cancel()
        response = anna.upload(name, sent, request_id=name)
        assert response.checksum == digest(sent)
        assert count_versions(anna, name) == 1
    assert anna.download(response.file_id) == sent
    anna.cluster.wait(lambda: anna.cluster.used_bytes(anna.email) == (6 * len(sent), 0), what="every byte charged once")


@pytest.mark.both_databases
def test_concurrent_uploads_with_same_request_id_create_one_version(anna: GrpcUser) -> None:
    sent = content(100_000)
    for round_ in range(3):
        name = f"film{round_}"

        def upload(_: int, name: str = name) -> pb.UploadFileResponse | str:
            try:
                return anna.upload(name, sent, request_id=name)
            except grpc.RpcError as failure:
                return rpc.error_of(failure, "the gateway").code  # type: ignore[arg-type]

        with ThreadPoolExecutor(4) as pool:
            results = list(pool.map(upload, range(4)))
        responses = [response for response in results if isinstance(response, pb.UploadFileResponse)]
        assert {result for result in results if isinstance(result, str)} <= {"upload_ended"}
        assert len({response.file_id for response in responses}) == 1
        assert count_versions(anna, name) == 1
    assert anna.cluster.used_bytes(anna.email) == (3 * len(sent), 0)


@pytest.mark.both_databases
def test_concurrent_first_uploads_of_same_name_become_versions_of_one_file(anna: GrpcUser) -> None:
    with ThreadPoolExecutor(6) as pool:
        responses = list(pool.map(lambda number: anna.upload("notes", content(number)), range(1, 7)))
    assert len({response.file_id for response in responses}) == 1
    assert sorted(response.version for response in responses) == [1, 2, 3, 4, 5, 6]
    assert count_versions(anna, "notes") == 6
    assert anna.cluster.used_bytes(anna.email) == (21, 0)
